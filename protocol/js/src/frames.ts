// Code generated from protocol/wire/wire.proto; DO NOT EDIT.
// What is absent has its default: 0, "", false, an empty list. Bytes are standard base64.

export interface ClientFrame {
  id?: number;
  connect?: Connect;
  refresh?: Refresh;
  join?: Join;
  leave?: Leave;
  publish?: Publish;
  history?: History;
  members?: Members;
  ping?: Ping;
  heartbeat_ack?: HeartbeatAck;
  moderate?: Moderate;
  heartbeat_mode?: HeartbeatMode;
  heartbeat_trial?: HeartbeatTrial;
  react?: React;
  watch_reactions?: WatchReactions;
  configure?: Configure;
  review?: Review;
  sanctions?: Sanctions;
}

export interface ServerFrame {
  id?: number;
  error?: Error;
  connected?: Connected;
  refreshed?: Refreshed;
  joined?: Joined;
  left?: Left;
  published?: Published;
  messages?: Messages;
  members?: MembersPage;
  pong?: Pong;
  moderated?: Moderated;
  heartbeat_policy?: HeartbeatPolicy;
  reacted?: Reacted;
  reactions?: Reactions;
  batch?: Batch;
  gap?: Gap;
  presence?: Presence;
  room?: RoomState;
  heartbeat?: Heartbeat;
  reconnect?: Reconnect;
  close?: Close;
  sanction?: Sanction;
  configured?: Configured;
  review?: ReviewPage;
  sanctions?: SanctionsPage;
  denied?: Denied;
  features?: Features;
}

export interface Error {
  code?: number;
  name?: string;
  message?: string;
  temporary?: boolean;
  retry_after_ms?: number;
  seq?: number;
  first?: number;
  head?: number;
  epoch?: string;
  sanction?: Sanction;
  rule?: string;
  item?: ReviewItem;
  other_user?: boolean;
}

export interface Connect {
  token?: string;
  client?: string;
  network?: string;
  resume?: string;
  version?: number;
  heartbeat?: HeartbeatHello;
  if_cut_off?: string;
}

export interface HeartbeatHello {
  background?: boolean;
  memory?: HeartbeatMemory;
  lost?: HeartbeatLoss;
  trials?: boolean;
  trial_ms?: number;
}

export interface HeartbeatMemory {
  proven_ms?: number;
  dead_ms?: number;
  state?: number;
}

export interface HeartbeatLoss {
  how?: string;
  interval_ms?: number;
  away_ms?: number;
  moved?: boolean;
  server?: string;
}

export interface Connected {
  session?: string;
  user?: string;
  name?: string;
  region?: string;
  edge?: string;
  limits?: Limits;
  heartbeat?: HeartbeatPolicy;
  expires_ms?: number;
  endpoints?: string[];
  resume?: string;
  time_ms?: number;
  cut_off?: boolean;
  features?: string[];
}

export interface Features {
  features?: string[];
}

export interface Limits {
  frame_bytes?: number;
  message_bytes?: number;
  rooms?: number;
  outstanding?: number;
  history?: number;
  key_window_ms?: number;
  frame_rate?: number;
  frame_burst?: number;
}

export interface HeartbeatPolicy {
  interval_ms?: number;
  timeout_ms?: number;
  watchdog_ms?: number;
  memory?: HeartbeatMemory;
  server?: string;
  trial_ms?: number;
  cut_ms?: number;
}

export interface HeartbeatMode {
  background?: boolean;
}

export interface Refresh {
  token?: string;
}

export interface Refreshed {
  expires_ms?: number;
}

export interface Join {
  room?: string;
  epoch?: string;
  since?: number;
  recent?: number;
  samples?: boolean;
  deliver_rate?: number;
}

export interface Joined {
  room?: string;
  epoch?: string;
  head?: number;
  first?: number;
  members?: number;
  recovered?: boolean;
  gap?: Gap;
  survive?: string;
  state?: RoomState;
  role?: string;
  rights?: Rights;
  messages?: Message[];
}

export interface Leave {
  room?: string;
}

export interface Left {
  room?: string;
}

export interface Publish {
  room?: string;
  key?: string;
  kind?: string;
  text?: string;
  data?: string;
  order?: number;
  timeout_ms?: number;
  traceparent?: string;
  danmaku?: Danmaku;
  reply_to?: number;
  reply_epoch?: string;
}

export interface Published {
  room?: string;
  seq?: number;
  time_ms?: number;
  survive?: string;
  epoch?: string;
  duplicate?: boolean;
  verdict?: string;
  text?: string;
  rule?: string;
}

export interface History {
  room?: string;
  from?: number;
  limit?: number;
  reverse?: boolean;
  epoch?: string;
  time_ms?: number;
  earlier?: number;
  user?: string;
}

export interface Messages {
  room?: string;
  epoch?: string;
  first?: number;
  head?: number;
  more?: boolean;
  time_seq?: number;
  next_from?: number;
  floor?: number;
  messages?: Message[];
}

export interface Members {
  room?: string;
  cursor?: string;
  limit?: number;
}

export interface MembersPage {
  room?: string;
  members?: Member[];
  cursor?: string;
  total?: number;
  counts_only?: boolean;
}

export interface Member {
  user?: string;
  name?: string;
  sessions?: number;
  profile?: Profile;
}

export interface Profile {
  badges?: string[];
  color?: string;
  avatar?: string;
}

export type Ping = Record<string, never>;

export interface Pong {
  time_ms?: number;
}

export interface Message {
  seq?: number;
  time_ms?: number;
  sender?: string;
  name?: string;
  kind?: string;
  text?: string;
  data?: string;
  retracts?: number;
  gone?: string;
  reserved?: boolean;
  shadow?: boolean;
  purge?: string;
  moderator?: boolean;
  back_end?: boolean;
  profile?: Profile;
  danmaku?: Danmaku;
  reply_to?: number;
  cleared?: boolean;
  epoch?: string;
}

export interface Danmaku {
  at_ms?: number;
  mode?: string;
  color?: string;
  size?: number;
  written_ms?: number;
  id?: string;
}

export interface Batch {
  room?: string;
  epoch?: string;
  merged?: number;
  dropped?: number;
  messages?: Message[];
}

export interface Gap {
  room?: string;
  first?: number;
  last?: number;
  reason?: string;
  epoch?: string;
}

export interface Presence {
  room?: string;
  members?: number;
  joined?: Member[];
  left?: Member[];
}

export interface RoomState {
  room?: string;
  survive?: string;
  slow_mode_ms?: number;
  message_bytes?: number;
  role?: string;
  rights?: Rights;
  settings?: Settings;
  review?: ReviewState;
}

export interface Rights {
  role?: string;
  can?: string[];
  mute?: Sanction;
}

export interface Moderate {
  room?: string;
  action?: string;
  user?: string;
  seq?: number;
  duration_ms?: number;
  reason?: string;
  purge?: boolean;
  item?: number;
  epoch?: string;
  name?: string;
}

export interface Moderated {
  room?: string;
  action?: string;
  seq?: number;
  until_ms?: number;
  item?: ReviewItem;
  kept?: boolean;
}

export interface Sanction {
  room?: string;
  action?: string;
  until_ms?: number;
  reason?: string;
  code?: number;
}

export interface HeartbeatTrial {
  silence_ms?: number;
  outlived?: boolean;
}

export interface Heartbeat {
  interval_ms?: number;
  seq?: number;
  watchdog_ms?: number;
  memory?: HeartbeatMemory;
  trial_ms?: number;
}

export interface HeartbeatAck {
  seq?: number;
  late_ms?: number;
}

export interface Reconnect {
  reason?: string;
  wait_min_ms?: number;
  wait_max_ms?: number;
  endpoints?: string[];
}

export interface Close {
  code?: number;
  name?: string;
  message?: string;
  reconnect?: Reconnect;
}

export interface React {
  room?: string;
  kind?: string;
  count?: number;
}

export type Reacted = Record<string, never>;

export interface WatchReactions {
  room?: string;
}

export interface Reactions {
  room?: string;
  epoch?: string;
  totals?: ReactionTotal[];
}

export interface ReactionTotal {
  kind?: string;
  total?: number;
}

export interface Settings {
  version?: number;
  writers?: string;
  tags?: string[];
  slow_mode_ms?: number;
  pinned?: Message;
  data?: string;
  raid?: boolean;
  moderators?: string[];
  words?: string[];
  spam?: SpamRule[];
  locked?: string[];
  duration_ms?: number;
}

export interface SpamRule {
  rule?: string;
  action?: string;
  limit?: number;
  window_ms?: number;
  allow?: string[];
  mute_ms?: number;
}

export interface Configure {
  room?: string;
  set?: Settings;
  clear?: string[];
  if_version?: number;
}

export interface Configured {
  room?: string;
  settings?: Settings;
}

export interface Review {
  room?: string;
  state?: string;
  cursor?: string;
  limit?: number;
}

export interface ReviewPage {
  room?: string;
  items?: ReviewItem[];
  cursor?: string;
  waiting?: number;
}

export interface ReviewState {
  waiting?: number;
  version?: number;
}

export interface ReviewItem {
  id?: number;
  state?: string;
  source?: string;
  time_ms?: number;
  message?: Message;
  rule?: string;
  match?: string;
  categories?: string[];
  reason?: string;
  reporters?: string[];
  decided_by?: string;
  decided_ms?: number;
  decision_reason?: string;
}

export interface Denied {
  room?: string;
  key?: string;
  reason?: string;
}

export interface Sanctions {
  room?: string;
  cursor?: string;
  limit?: number;
}

export interface SanctionsPage {
  room?: string;
  sanctions?: UserSanction[];
  cursor?: string;
}

export interface UserSanction {
  user?: string;
  action?: string;
  until_ms?: number;
  reason?: string;
  by?: string;
  role?: string;
  rooms?: string;
  name?: string;
}
