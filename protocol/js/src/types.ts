// The SDK's public types.
import type { MessageCopy, Profile } from "./copy.js";
import type { BarrageError, LocalCode, Sanction } from "./errors.js";
import type { ReviewItem } from "./review.js";

export type { BarrageError, LocalCode, MessageCopy, Profile, ReviewItem, Sanction };

/** Options for {@link createClient}. Either `endpoints` or `discover` is required. */
export interface ClientOptions {
  /**
   * Edge URLs in order of preference, such as `wss://chat.example.com/v1/ws`. `https://chat.example.com` is equivalent. On a page
   * served by the edge itself, a path such as `/` also works.
   */
  endpoints?: string | readonly string[];
  /** The URL for endpoint discovery, such as `https://api.example.com/v1/endpoints`. Of several, the first that responds is used. */
  discover?: string | readonly string[];
  /**
   * The user's token, or a function that fetches one. The function is called before each connection and before the token expires,
   * never concurrently. Throw {@link TokenRefused} if no token is available; any other error is retried.
   */
  token?: string | ((ask: TokenRequest) => string | Promise<string>);
  /** A WebSocket class: the one from the `ws` package (before Node 22), the result of `share()`, or the fake server's. */
  WebSocket?: WebSocketLike;
  /** The application's name and version, for the server's logs. */
  app?: string;
  /** Where pending publishes are saved so that they survive a page reload. Default `sessionStorage`; `false` disables this. */
  storage?: StorageLike | false;
  /** The ids of the users to ignore from the start. See {@link Client.ignore}. */
  ignored?: Iterable<string>;
  /** Logs commands, replies and changes of state, to the console or to a function. Tokens and message content are left out. */
  debug?: boolean | ((line: string) => void);
}

export interface TokenRequest {
  /** Aborted when the token is no longer needed. */
  signal: AbortSignal;
  /** The previous token was rejected or has expired, so do not return it again. */
  refused: boolean;
}

/** The part of the standard WebSocket class that the SDK uses. */
export type WebSocketLike = new (url: string, protocols: string) => SocketLike;

export interface SocketLike {
  readonly readyState: number;
  readonly bufferedAmount: number;
  onopen: ((event: any) => void) | null;
  onmessage: ((event: any) => void) | null;
  onclose: ((event: any) => void) | null;
  onerror: ((event: any) => void) | null;
  send(text: string): void;
  close(code?: number, reason?: string): void;
}

export interface StorageLike {
  getItem(key: string): string | null;
  setItem(key: string, value: string): void;
  removeItem(key: string): void;
}

export interface Client {
  readonly state: ConnectionState;
  on<K extends keyof ClientEvents>(event: K, call: (value: ClientEvents[K]) => void): Off;
  /**
   * Joins a room and returns a handle to it. Handles to the same room share its state and use the first handle's options. The
   * room is left half a second after the last `leave()`, so releasing a handle and taking a new one is cheap. A client with no
   * rooms disconnects.
   */
  room<T = undefined>(name: string, options?: RoomOptions<T>): Room<T>;
  /** The ids of the ignored users. The array keeps its identity until it changes. */
  readonly ignored: readonly string[];
  /**
   * Hides a user's messages, at once and in all rooms except those that the viewer moderates. The server is not told, and the list
   * is not stored: save it on the event `ignored`.
   */
  ignore(user: string): void;
  /** Shows a user's messages again. Earlier ones return to the lists if the viewer may read history. */
  unignore(user: string): void;
  /** Replaces the list of ignored users. Call it when a user signs in or out, because the client never clears the list. */
  setIgnored(users: Iterable<string>): void;
  /**
   * The server's present time, in Unix milliseconds. Compare a message's `time` with this, because a device's clock may be
   * minutes off. Before the first connection, it is the device's time.
   */
  serverTime(): number;
  /** Checks the connection now. Call it when the device wakes up or comes back online. Automatic in browsers. */
  wake(): void;
  /** Reports that the application has moved to the background (true) or the foreground (false). Automatic in browsers. */
  background(hidden: boolean): void;
  /**
   * Reports that the device has moved to another network, such as from Wi-Fi to cellular. The client reconnects, and forgets what
   * the heartbeat has learned about the previous network.
   */
  networkChanged(): void;
  /**
   * Reconnects with a new token. Call it when the user signs in, or their name or permissions change. It also restarts a client
   * that an error has closed. If the token is another user's, the rooms' lists are loaded anew, unless both may only read.
   * If the attempt fails, the lists are empty until a later one succeeds, unless its token was the same user's and was not refused.
   */
  reconnect(): void;
  /** Closes the client permanently. Pending publishes are rejected with the code `closed`. */
  close(): void;
}

export interface ClientEvents {
  state: ConnectionState;
  /** The list of ignored users has changed. */
  ignored: readonly string[];
}

export type Off = () => void;

export type Phase = "idle" | "connecting" | "online" | "waiting" | "closed";

export interface ConnectionState {
  readonly phase: Phase;
  /** When `waiting`: why the connection was lost. When `closed`: why the client stopped. */
  readonly error?: BarrageError;
  /** When `waiting`: the time of the next attempt, in Unix milliseconds. */
  readonly retryAt?: number;
  /** The user id. This field and the ones below describe the most recent connection. */
  readonly user?: string;
  readonly name?: string;
  readonly region?: string;
  readonly edge?: string;
  readonly endpoint?: string;
  /** The additions to the protocol that the server can do now, such as `reply_to` and `clear`. It changes during an upgrade. */
  readonly features?: readonly string[];
}

/** Options of every call that waits for the server. Nothing is sent after the timeout has passed or the signal is aborted. */
export interface CallOptions {
  /** In milliseconds, including the wait for a connection. Default 30,000. The call then rejects with the code `timeout`. */
  timeout?: number;
  /** Rejects the call with the code `aborted`. */
  signal?: AbortSignal;
}

export interface RoomOptions<T> {
  /** How many recent messages to load on the first join. Default 50, maximum 200. */
  recent?: number;
  /** How many entries `messages` keeps. Default 200. */
  keep?: number;
  /**
   * The rate, in messages per second, above which the room sends only a sample. Defaults to `deliver_rate` in the room's policy;
   * 0 requests every message. Omitted messages are reported as gaps with the reason `merged`.
   */
  deliverRate?: 0 | 5 | 10 | 20 | 50;
  /** Computes a message's `value`, once per message. If it throws, `value` is undefined. */
  decode?: (message: Message) => T;
  /**
   * Whether the page draws a message. Default: all. The others are in `messages` too, but they do not count towards `recent`,
   * `keep` or `unseen`, so they cannot empty the chat. Up to `keep` of them are kept besides.
   */
  shows?(message: Message<T>): boolean;
}

/** A handle to a room, returned by {@link Client.room}. */
export interface Room<T = undefined> {
  readonly name: string;
  readonly state: RoomState;
  /**
   * The list to render: the latest messages, oldest first, including gaps and the user's pending messages. The array and each
   * entry keep their identity until they change. Updates at most 20 times a second.
   */
  readonly messages: readonly Entry<T>[];
  on<K extends keyof RoomEvents<T>>(event: K, call: (value: RoomEvents<T>[K]) => void): Off;
  /**
   * Publishes a message. Resolves once it is durably stored, or rejects with a {@link BarrageError}. You can ignore the promise:
   * `messages` also shows the outcome.
   */
  publish(message: string | Draft, options?: PublishOptions): Promise<Ack>;
  /** Resends a failed entry from `messages` with the same key. */
  retry(entry: Entry<T>, options?: CallOptions): Promise<Ack>;
  /** Removes a failed entry from `messages`. */
  discard(entry: Entry<T>): void;
  /** Prepends older messages to `messages`, 50 by default. Reads past retracted and hidden ones. Resolves to whether there are more. */
  older(limit?: number, options?: CallOptions): Promise<boolean>;
  /**
   * For a reader who has scrolled up: `messages` keeps its entries, and new ones are counted in `state.unseen`. Retractions still
   * apply, the messages that this client publishes still appear, and events still fire.
   */
  pause(): void;
  /** Appends the next messages to a paused list, up to 50 by default. The list stays paused. Resolves to whether there are more. */
  newer(limit?: number, options?: CallOptions): Promise<boolean>;
  /** Ends the pause, and cuts the list back to the newest `keep` entries. */
  resume(): void;
  /**
   * Resolves once the room is joined. A lost room is tried again at once; if it is refused again, the call rejects. You do not have
   * to call this: rooms join, and come back, by themselves.
   */
  join(options?: CallOptions): Promise<void>;
  /** Fetches a page of history, oldest first. */
  history(options?: HistoryOptions): Promise<Page<T>>;
  /** Iterates over every message and gap from now on, or after `since`. Nothing is lost, however slow the consumer is. */
  stream(options?: StreamOptions): AsyncIterable<Arrival<T>>;
  /** Iterates over the room's members, fetching pages as needed. The timeout applies to each page. */
  members(options?: CallOptions): AsyncIterable<Member>;
  /** Performs a moderation action. Requires the moderator or owner role. */
  moderate(action: Moderation, options?: CallOptions): Promise<Moderated>;
  /** Retracts a message: the user's own if `state.can.retractOwn`, or anybody's if `state.can.moderate`. */
  retract(message: Address | number, options?: CallOptions): Promise<void>;
  /** Puts a message into the moderators' review queue. */
  report(message: Address | number, reason?: string, options?: CallOptions): Promise<void>;
  /** Whether the room hides this user's messages: the user is ignored, and the viewer is neither that user nor a moderator. */
  hides(user: string): boolean;
  /** Reads the room's settings. Only moderators get `moderators`, `words` and `spam`. `state` has the rest without a call. */
  settings(options?: CallOptions): Promise<Settings>;
  /** Changes the settings that `change` names, and resolves to all of them. For moderators. */
  configure(change: SettingsChange, options?: ConfigureOptions): Promise<Settings>;
  /** Pins a message, or with `null` removes the pin. For moderators. */
  pin(message: Address | number | null, options?: ConfigureOptions): Promise<Settings>;
  /** Iterates over the review queue, fetching pages as needed. For moderators. */
  review(options?: ReviewOptions): AsyncIterable<ReviewItem>;
  /** Calls `call` with the waiting items while the user moderates, and again when they change: at most four times a second. */
  watchReview(call: (queue: ReviewQueue) => void): Off;
  /** Iterates over the mutes and bans in force, by user. For moderators. */
  sanctions(options?: CallOptions): AsyncIterable<UserSanction>;
  leave(): void;
}

/**
 * Names a message. Every message, entry and copy is one. If the room has another epoch by now, the call rejects with the code
 * `epoch_changed`. Without an epoch, the seq is one of the messages that the room shows at the time of the call.
 */
export interface Address {
  readonly epoch?: string;
  readonly seq: number;
}

export interface RoomEvents<T> {
  /** `messages` has changed. */
  messages: readonly Entry<T>[];
  /** A message, delivered once and in order, with `live` set. Excludes retractions and retracted messages; `stream` includes them. */
  message: Message<T>;
  /** With `follow`: playback has reached a message again that `message` has already delivered. */
  replay: Message<T>;
  /** A range of messages that will not be delivered. */
  gap: Gap;
  /** The seq of a message that was retracted. After a purge, it fires for each of the user's messages among the last 10,000. */
  retract: number;
  /** All of a user's messages before `seq` were retracted. If `user` is `"*"`, the room was cleared or deleted. */
  purge: Purge;
  /** {@link Room.hides} has changed for some user. Remove what you have drawn of these seqs, which are among the last 10,000. */
  hide: readonly number[];
  /** `messages` was replaced. Remove what you have drawn from earlier events. */
  reset: Reset;
  presence: Presence;
  /** The user was muted, unmuted or banned. */
  sanction: Sanction;
  /** A held message of the user will not be published. Its entry in `messages` now has the error `blocked`. */
  denied: { readonly key: string; readonly reason: string };
  state: RoomState;
}

export interface Purge {
  readonly user: string;
  readonly seq: number;
  /** With the user `"*"`: the room was cleared, and not deleted. */
  readonly cleared?: boolean;
}

export interface Reset {
  /**
   * `user`: the user has changed or may have. `role`: the user may now see more or less. `gap`: the room has a new epoch, or missed
   * messages that history cannot read, so earlier messages can no longer be checked. `seek`: `follow` has moved to another time.
   */
  readonly reason: "user" | "role" | "gap" | "seek";
}

/** What the server would allow the user now. */
export interface Permissions {
  readonly publish: boolean;
  readonly react: boolean;
  readonly history: boolean;
  readonly members: boolean;
  readonly moderate: boolean;
  readonly report: boolean;
  readonly retractOwn: boolean;
}

export interface RoomState {
  /** `away`: the connection is down. `lost`: the user may not be in the room. Both end by themselves when their cause ends. */
  readonly phase: "joining" | "joined" | "away" | "lost" | "left";
  /** When `lost`: why the join failed or the user was removed. When `joining`: the last attempt's error. */
  readonly error?: BarrageError;
  readonly members: number;
  /** The user id, once the client has connected. */
  readonly user?: string;
  /** `muted` exactly while a mute is in force. */
  readonly role?: "owner" | "moderator" | "member" | "muted";
  /** All false unless the phase is `joined` or `away`. */
  readonly can: Permissions;
  /** The mute or ban in force. */
  readonly sanction?: Sanction & { readonly action: "mute" | "ban" };
  /** Whether {@link Room.pause} is in effect, and how many messages it has kept out of `messages`. */
  readonly paused: boolean;
  readonly unseen: number;
  readonly survive?: string;
  /** The minimum time between a user's messages, in milliseconds. */
  readonly slowMode: number;
  /** The maximum combined size of a message's text and data, in bytes. */
  readonly messageBytes: number;
  readonly settings: PublicSettings;
  /** Set while `can.moderate`. It is another object after each change of the review queue. */
  readonly review?: { readonly waiting: number; readonly version: number };
}

/** The settings of a room that every member sees. */
export interface PublicSettings {
  /** Grows with every change, also of the settings that only moderators see. */
  readonly version: number;
  /** Who may publish. With `tags`, the user's token needs one of `tags`. Moderators always may. */
  readonly writers: "everybody" | "tags" | "moderators";
  readonly tags: readonly string[];
  readonly pinned?: MessageCopy;
  /** The application's own data, up to 4 KiB. */
  readonly data?: Uint8Array;
  /** The policy's raid rules apply too. */
  readonly raid: boolean;
}

export interface Settings extends PublicSettings {
  /** The room's own slow mode, in milliseconds. With 0, that of the policy applies. */
  readonly slowMode: number;
  /** User ids. Only an owner may change them. */
  readonly moderators: readonly string[];
  /** Blocked in this room. */
  readonly words: readonly string[];
  /** Each replaces the policy's rule of that name. */
  readonly spam: readonly SpamRule[];
  /** The settings that only operators can change, such as `writers` or `slowMode`. Absent if there are none. */
  readonly locked?: readonly string[];
}

/** A field that is left out stays as it is. `null` resets it, and so do `false`, 0 and an empty list. */
export interface SettingsChange {
  writers?: Settings["writers"] | null;
  tags?: readonly string[] | null;
  slowMode?: number | null;
  /** A message, or its seq. */
  pinned?: Address | number | null;
  data?: Uint8Array | null;
  raid?: boolean | null;
  moderators?: readonly string[] | null;
  words?: readonly string[] | null;
  spam?: readonly SpamRule[] | null;
}

/** A field that is left out has the rule's default. */
export interface SpamRule {
  readonly rule: "repeats" | "crowd" | "links" | "capitals" | "emoji" | "marks" | "lines" | "mentions" | "invisible" | "hits";
  /** Default `block`. `pass` switches the rule off. */
  readonly action?: "pass" | "flag" | "mask" | "shadow" | "hold" | "block";
  /** How much is allowed. */
  readonly limit?: number;
  /** For `repeats`, `crowd` and `hits`: for how many milliseconds messages are counted. */
  readonly window?: number;
  /** For `links`: the allowed hosts, with their subdomains. */
  readonly allow?: readonly string[];
  /** For `hits`: for how many milliseconds the user is muted. */
  readonly mute?: number;
}

export interface ConfigureOptions extends CallOptions {
  /** Rejects with the code `settings_conflict` if the settings have another version. */
  ifVersion?: number;
}

export interface ReviewOptions extends CallOptions {
  /** `waiting` (the default) starts with the oldest item, and `decided` with the latest decision. */
  state?: "waiting" | "decided";
}

export interface ReviewQueue {
  /** The oldest 100 of the `waiting` items. */
  readonly items: readonly ReviewItem[];
  readonly waiting: number;
  /** The last read has failed, so `items` may be out of date. It is repeated after a few seconds. */
  readonly error?: BarrageError;
}

export interface UserSanction {
  readonly user: string;
  /** The user's display name, if it was given with the sanction. */
  readonly name?: string;
  readonly action: "mute" | "ban";
  /** When it ends, in Unix milliseconds. Undefined if it lasts until lifted. */
  readonly until?: number;
  readonly reason: string;
  /** Who gave it, and in which role. `by` is empty for an operator. */
  readonly by: string;
  readonly role: "moderator" | "owner" | "back_end" | "operator";
  /** The pattern, if it was given for many rooms. Only back ends get these. */
  readonly rooms?: string;
}

export interface Message<T = undefined> {
  readonly epoch: string;
  readonly seq: number;
  /** The commit time in Unix milliseconds. Order messages by `seq`, not by time. */
  readonly time: number;
  /** The author's user id. */
  readonly sender: string;
  /** The author's display name, or the user id if there is none. Empty if the message was purged. */
  readonly name: string;
  /** The application-defined message type. Empty for plain text. */
  readonly kind: string;
  readonly text: string;
  readonly data?: Uint8Array;
  /** The result of the room's `decode` option. Despite its type, it is undefined for gaps and for messages that are `gone`. */
  readonly value: T;
  /** The seq of the message that this one answers. That message may be retracted, or no longer in the history. */
  readonly replyTo?: number;
  /** The seq of the message that this one retracts. `text` is then the reason. */
  readonly retracts?: number;
  /**
   * The id of a user whose earlier messages are all retracted, or `"*"` if the room was cleared or deleted. `retracts` is then
   * one of those messages, or this message's own seq.
   */
  readonly purge?: string;
  /** With the purge of `"*"`: the room was cleared, and not deleted. */
  readonly cleared?: boolean;
  /** Why the content is missing: `retracted`, `withheld` if this user may not see it, or `ignored` if the room hides its sender. */
  readonly gone?: string;
  /** Visible only to its author and moderators. */
  readonly shadow?: boolean;
  /** The author was a moderator or an owner. Samples always include such messages. */
  readonly moderator?: boolean;
  /** The application's back end has published it, perhaps in a user's name. No client can set this. */
  readonly backEnd?: boolean;
  /** The back end has published it with a kind that the policy reserves. Samples always include such messages. */
  readonly reserved?: boolean;
  /** The author's badges, colour and avatar. The user's own entries get it when the room delivers the message. */
  readonly profile?: Profile;
  /** In a track: where and how the comment appears in the video. */
  readonly danmaku?: Danmaku;
  /**
   * Set in `message` events only. False for messages from before the join, those missed while offline, and those that `follow`
   * shows after their time.
   */
  readonly live?: boolean;
  /** Set in `message` and `replay` events: whether this user wrote it. */
  readonly own?: boolean;
}

/** An item in `room.messages`. */
export interface Entry<T = undefined> extends Message<T> {
  /** A stable id for the life of the entry. Use it as the key when rendering a list. */
  readonly id: string;
  /** `gone` is a retracted message, which has no content. `gap` marks missing messages and has no sender. */
  readonly status: "pending" | "sent" | "failed" | "gone" | "gap";
  readonly own: boolean;
  /** For the user's own messages: the idempotency key. */
  readonly key?: string;
  /** When `failed`: the reason. */
  readonly error?: BarrageError;
  /** When `pending` and waiting for slow mode or a rate limit: the time of the next attempt, in Unix milliseconds. */
  readonly retryAt?: number;
  readonly gap?: Gap;
}

export interface Draft {
  text?: string;
  /** Tells receivers how to interpret `data`. Up to 32 letters, digits and `-_.:/`. */
  kind?: string;
  data?: Uint8Array;
  /** The seq of the message that this one answers. No text is copied. */
  replyTo?: number;
  /** That message's epoch. See {@link Address}. */
  replyEpoch?: string;
  /** Required in a track, and refused in other rooms. */
  danmaku?: Danmaku;
  /** The caller's W3C trace context. */
  traceparent?: string;
}

/** Where and how a comment appears in a recorded video. The server leaves out the fields that have their default. */
export interface Danmaku {
  /** The position in the video, in milliseconds. At most 48 hours. */
  readonly at: number;
  /** Default `scroll`. */
  readonly mode?: "scroll" | "top" | "bottom";
  /** `#rrggbb`. Default white. */
  readonly color?: string;
  /** The font size in pixels, 12 to 64. Default 25. */
  readonly size?: number;
  /** Only imports set this: when the comment was written, in Unix milliseconds. */
  readonly written?: number;
  /** Only imports set this: the comment's id in its file. */
  readonly id?: string;
}

export interface PublishOptions extends CallOptions {
  /** In milliseconds, including retries. Default 30,000, maximum 60,000. The publish then rejects with `publish_timeout`. */
  timeout?: number;
  /** An idempotency key, random by default. Set your own to resend the same message safely later. */
  key?: string;
}

export interface Ack {
  readonly key: string;
  readonly epoch: string;
  readonly seq: number;
  readonly time: number;
  /** The largest failure that the message survives: the loss of a `zone` or a `region`. Empty with fewer than three voters. */
  readonly survive: string;
  /** An earlier attempt with this key was already accepted. */
  readonly duplicate: boolean;
  /** The room's filter masked some words; `text` is the published version. */
  readonly masked: boolean;
  readonly text: string;
  /** The spam rule that changed the text, if one did. */
  readonly rule?: string;
}

export interface Gap {
  readonly first: number;
  /** The last missing seq. Undefined if the number of missing messages is unknown. */
  readonly last?: number;
  readonly reason: "trimmed" | "slow" | "epoch" | "merged" | (string & {});
  /** The room's epoch after the gap. */
  readonly epoch: string;
}

/** A message or a gap, in room order. */
export type Arrival<T = undefined> = { message: Message<T>; gap?: undefined } | { gap: Gap; message?: undefined };

export interface Presence {
  readonly members: number;
  readonly joined: readonly Member[];
  readonly left: readonly Member[];
}

export interface Member {
  readonly user: string;
  readonly name: string;
  readonly sessions: number;
  readonly profile?: Profile;
}

/** `epoch` is that of the message `seq`. See {@link Address}. */
export type Moderation =
  | { action: "retract"; seq: number; epoch?: string; reason?: string }
  /** It replaces an earlier one, even a longer one, unless `keepLonger` is set. `name` is the user's, for `sanctions()`. */
  | { action: "mute" | "ban"; user: string; name?: string; for?: number; reason?: string; keepLonger?: boolean }
  | { action: "unmute" | "unban"; user: string }
  /** Retracts all of the user's messages. `seq` is the message that the moderator selected. */
  | { action: "purge"; user: string; seq?: number; epoch?: string; reason?: string }
  | {
      action: "mute" | "ban";
      purge: true;
      user: string;
      name?: string;
      seq?: number;
      epoch?: string;
      for?: number;
      reason?: string;
      keepLonger?: boolean;
    }
  /** Hides all messages from viewers, and removes the pin unless it is locked. Refused in tracks. */
  | { action: "clear"; reason?: string }
  | { action: "slow"; for: number }
  /** Decides an item of the review queue. Denying a reported message retracts it. */
  | { action: "approve" | "deny"; item: number; reason?: string }
  /** `seq` is that of a held message in the room's moderation feed. */
  | { action: "approve" | "deny"; seq: number; epoch?: string };

export interface Moderated {
  readonly seq?: number;
  readonly until?: number;
  /** With `keepLonger`: an earlier, longer sanction stays in force, and `until` is its end. */
  readonly kept?: boolean;
  /** After `approve` and `deny`. */
  readonly item?: ReviewItem;
}

export interface HistoryOptions extends CallOptions {
  /** Fetch the messages just before this seq. Default: the latest messages. */
  before?: number;
  /** Fetch messages starting at this seq. */
  from?: number;
  /** Fetch messages starting at this time, in Unix milliseconds. Servers of release 0.2.0 and earlier answer `unsupported`. */
  time?: number;
  /** With `time`: start this many messages earlier. Must be less than `limit`. */
  earlier?: number;
  /** For moderators: fetch only this user's messages. It goes with `before` and `limit`; continue with the page's `next`. */
  user?: string;
  /** Default 100, maximum 1000. */
  limit?: number;
}

export interface Page<T = undefined> {
  readonly epoch: string;
  /** The oldest (`first`) and newest (`head`) seq in the room's history. */
  readonly first: number;
  readonly head: number;
  /** Set if the user may read messages that a clearing has hidden: viewers see none before this seq. */
  readonly floor?: number;
  readonly more: boolean;
  /** With `user`: the `before` of the following call; absent at the end. While it is set, the page may be short or empty. */
  readonly next?: number;
  readonly messages: readonly Message<T>[];
}

export interface StreamOptions {
  since?: { epoch: string; seq: number };
  signal?: AbortSignal;
}
