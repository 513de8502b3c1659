// What an application and the SDK say to each other.
import type { BarrageError } from "./errors.js";

export type { BarrageError };

/** Options of {@link createClient}. One of `endpoints` and `discover` is needed. */
export interface ClientOptions {
  /**
   * Addresses of edges, best first: `wss://chat.example.com/v1/ws`. `https://chat.example.com` means the same, and so does
   * a path such as `/` in a page that the edge itself serves.
   */
  endpoints?: string | readonly string[];
  /** Where to ask which endpoints there are: `https://api.example.com/v1/endpoints`. */
  discover?: string;
  /**
   * The token of the user, or a function that gets one. It is called before each connection and before a token ends, never
   * twice at once. Throw {@link TokenRefused} when there is none to be had; any other error is tried again.
   */
  token?: string | ((ask: TokenRequest) => string | Promise<string>);
  /** Where the runtime has no WebSocket (Node before 22): that of the package `ws`. Also: `share()` and the fake server. */
  WebSocket?: WebSocketLike;
  /** Name and version of the application, for the operator's logs. */
  app?: string;
  /** Where a refresh of the page finds its unanswered publishes. Default `sessionStorage`; false: nowhere. */
  storage?: StorageLike | false;
}

export interface TokenRequest {
  /** Ends when the answer is of no use any more. */
  signal: AbortSignal;
  /** The one before was refused or has expired: do not return it again. */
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
   * A handle of a room, which is joined at once. Handles of one room share it: it is left half a second after the last
   * `leave()`, so that a page may drop and take one again. Options are those of the first. A client without rooms disconnects.
   */
  room<T = undefined>(name: string, options?: RoomOptions<T>): Room<T>;
  /** Look now whether the connection still stands: the device has woken up, or has a network again. Pages do it by themselves. */
  wake(): void;
  /** Nobody looks at the application, or somebody does again. Pages say it by themselves. */
  background(hidden: boolean): void;
  /** Connect anew, with a new token: the user has signed in, or has another name or other rights. Also after an error that ended the client. */
  reconnect(): void;
  /** End everything. What waits to be sent is refused as `closed`. */
  close(): void;
}

export interface ClientEvents {
  state: ConnectionState;
}

export type Off = () => void;

export type Phase = "idle" | "connecting" | "online" | "waiting" | "closed";

export interface ConnectionState {
  readonly phase: Phase;
  /** Waiting: what ended the connection. Closed: why for good. */
  readonly error?: BarrageError;
  /** Waiting: when it is tried again, in milliseconds of `Date.now()`. */
  readonly retryAt?: number;
  /** Who and where we are, since the last connection. */
  readonly user?: string;
  readonly name?: string;
  readonly region?: string;
  readonly edge?: string;
  readonly endpoint?: string;
}

export interface RoomOptions<T> {
  /** How many earlier messages a first join brings. Default 50, at most 200. */
  recent?: number;
  /** How many entries `messages` keeps. Default 200. */
  keep?: number;
  /**
   * Messages a second above which the room sends a sample. Default: the `deliver_rate` of its policy. 0: every message. What is
   * left out is a gap with the reason `merged`.
   */
  deliverRate?: 0 | 5 | 10 | 20 | 50;
  /** Makes `value` of a message, once. One that throws leaves `value` undefined. */
  decode?: (message: Message) => T;
}

/** A room of a client. */
export interface Room<T = undefined> {
  readonly name: string;
  readonly state: RoomState;
  /**
   * What a page shows: the newest messages, oldest first, with one's own that are on their way, and gaps. It is the same
   * array until something has changed, and an entry is the same object until it has. It changes at most 20 times a second.
   */
  readonly messages: readonly Entry<T>[];
  on<K extends keyof RoomEvents<T>>(event: K, call: (value: RoomEvents<T>[K]) => void): Off;
  /**
   * Publishes a message: resolves once it is safe on disk, rejects with a {@link BarrageError}. Nobody has to look at the
   * promise: `messages` shows what became of it.
   */
  publish(message: string | Draft, options?: PublishOptions): Promise<Ack>;
  /** Sends a failed entry of `messages` once more, under its key. */
  retry(entry: Entry<T>): Promise<Ack>;
  /** Takes a failed entry off `messages`. */
  discard(entry: Entry<T>): void;
  /** Puts older messages in front of `messages`; resolves to whether there are more. */
  older(limit?: number): Promise<boolean>;
  /** A page of history, in ascending order. */
  history(options?: HistoryOptions): Promise<Page<T>>;
  /** Every message and gap from now on, or from `since`, one at a time: nothing is lost however slow the loop is. */
  stream(options?: StreamOptions): AsyncIterable<Arrival<T>>;
  /** Who is in the room, page by page. */
  members(): AsyncIterable<Member>;
  /** What moderators and owners may do. */
  moderate(action: Moderation): Promise<Moderated>;
  leave(): void;
}

export interface RoomEvents<T> {
  /** `messages` has changed. */
  messages: readonly Entry<T>[];
  /** A message to show, in order, each once: none that was taken back, and no retraction. `stream` has those too. */
  message: Message<T>;
  /** Messages that will not come. */
  gap: Gap;
  /** A message was taken back: its seq. */
  retract: number;
  presence: Presence;
  /** The user was muted, unmuted or banned. */
  sanction: Sanction;
  state: RoomState;
}

export interface RoomState {
  readonly phase: "joining" | "joined" | "away" | "lost" | "left";
  /** Lost: why the room cannot be entered or was taken away. Joining: what the last attempt said. */
  readonly error?: BarrageError;
  readonly members: number;
  readonly role?: "owner" | "moderator" | "member" | "muted";
  readonly survive?: string;
  /** Milliseconds between two messages of a user. */
  readonly slowMode: number;
  /** Bytes that text and data of a message may have together. */
  readonly messageBytes: number;
}

export interface Message<T = undefined> {
  readonly epoch: string;
  readonly seq: number;
  /** When it was committed, in milliseconds of the time of day. Never decides about order. */
  readonly time: number;
  /** Id of the user who wrote it. */
  readonly sender: string;
  /** Display name, or the id where there is none. */
  readonly name: string;
  /** Empty: plain text. */
  readonly kind: string;
  readonly text: string;
  readonly data?: Uint8Array;
  /** What `decode` made of it. */
  readonly value: T;
  /** The seq of a message that this one takes back; `text` is the reason. */
  readonly retracts?: number;
  /** Id of a user whose earlier messages this one takes back, all of them. `retracts` is then one of them, or its own seq. */
  readonly purge?: string;
  /** Why there is no content: `retracted`, or `withheld` for one that is for others. */
  readonly gone?: string;
  /** Only its author and moderators see it. */
  readonly shadow?: boolean;
  /** Its author was a moderator or an owner: every sample has it. */
  readonly moderator?: boolean;
}

/** A line of `messages`. */
export interface Entry<T = undefined> extends Message<T> {
  /** Stays the same for as long as the entry is shown: a key for lists. */
  readonly id: string;
  /** `gone`: taken back, without content. `gap`: messages that will not come, without a sender. */
  readonly status: "pending" | "sent" | "failed" | "gone" | "gap";
  readonly own: boolean;
  /** Own ones: the key they were published under. */
  readonly key?: string;
  /** Failed: why. */
  readonly error?: BarrageError;
  readonly gap?: Gap;
}

export interface Draft {
  text?: string;
  /** Up to 32 letters, digits and `-_.:/` that tell the receivers what `data` is. */
  kind?: string;
  data?: Uint8Array;
  /** W3C trace context of the caller. */
  traceparent?: string;
}

export interface PublishOptions {
  /** Milliseconds, retries included. Default 30 000, at most 60 000. */
  timeout?: number;
  /** One of your own makes it safe to send the same message again later. */
  key?: string;
}

export interface Ack {
  readonly key: string;
  readonly epoch: string;
  readonly seq: number;
  readonly time: number;
  /** What the message survives the loss of: `zone` or `region`. */
  readonly survive: string;
  /** An earlier attempt under this key had been accepted. */
  readonly duplicate: boolean;
  /** The room's filter has replaced words; `text` is what everybody got. */
  readonly masked: boolean;
  readonly text: string;
}

export interface Gap {
  readonly first: number;
  /** Absent: nobody knows how many there were. */
  readonly last?: number;
  readonly reason: "trimmed" | "slow" | "epoch" | "merged" | (string & {});
  /** The epoch from here on. */
  readonly epoch: string;
}

/** What arrives in a room, in its order. */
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
}

export interface Sanction {
  readonly action: "mute" | "unmute" | "ban";
  /** Milliseconds of the time of day; absent: until it is lifted. */
  readonly until?: number;
  readonly reason: string;
  /** Not a moderator: the token, the policy or the role of the user does not allow it any more. */
  readonly byRights: boolean;
}

export type Moderation =
  | { action: "retract"; seq: number; reason?: string }
  | { action: "mute" | "ban"; user: string; for?: number; reason?: string }
  | { action: "unmute" | "unban"; user: string }
  /** Takes back everything that the user has written. `seq`: the message that was clicked. */
  | { action: "purge"; user: string; seq?: number; reason?: string }
  | { action: "ban"; purge: true; user: string; seq?: number; for?: number; reason?: string }
  | { action: "slow"; for: number }
  | { action: "approve"; seq: number };

export interface Moderated {
  readonly seq?: number;
  readonly until?: number;
}

export interface HistoryOptions {
  /** Messages before this seq, newest first in the room but in ascending order in the page. Default: the newest. */
  before?: number;
  /** Messages from this seq on. */
  from?: number;
  /** Default 100, at most 1000. */
  limit?: number;
}

export interface Page<T = undefined> {
  readonly epoch: string;
  /** The oldest and the newest seq that there are. */
  readonly first: number;
  readonly head: number;
  readonly more: boolean;
  readonly messages: readonly Message<T>[];
}

export interface StreamOptions {
  since?: { epoch: string; seq: number };
  signal?: AbortSignal;
}

/** What no server has said. */
export type LocalCode =
  | "no_websocket"
  | "bad_endpoint"
  | "unreachable"
  | "not_barrage"
  | "token_failed"
  | "token_refused"
  | "publish_timeout"
  | "user_changed"
  | "closed";
