// The internal interfaces between the connection, the rooms and the outbox.
import type { Due } from "./clock.js";
import type { BarrageError } from "./errors.js";
import type * as wire from "./frames.js";
import type { Frame } from "./read.js";
import type { Session } from "./session.js";
import type { Ack, ConnectionState, Draft, PublishOptions, Room } from "./types.js";

export interface Core {
  state: ConnectionState;
  /** The error that closed the client. */
  endedBy?: BarrageError;
  /** The current session, and the previous one while it still has replies outstanding. */
  currentSession?: Session;
  old?: Session;
  readonly openRooms: Map<string, SharedRoom>;
  outbox: Outbox;
  /** The server's wall-clock time. The device's clock may be off by a day. */
  time(): number;
  /** Checks all deadlines, and connects or disconnects as needed. */
  tick(): void;
  /** Sends an idempotent command, and resends it after each reconnect until it gets a reply. */
  call(command: wire.ClientFrame): Promise<Frame>;
}

/** A pending publish. */
export interface Publish {
  readonly room: string;
  readonly key: string;
  readonly draft: Draft;
  /** The publish in wire format. */
  readonly encoded: wire.Publish;
  readonly outcome: Promise<Ack>;
  /** The wall-clock time at which retries stop. */
  readonly triedUntil: number;
}

export interface Outbox {
  /** Pending publishes, oldest first. */
  readonly pending: ReadonlySet<Publish>;
  /** `maybeSent`: an earlier attempt may have reached the server. */
  add(room: string, draft: Draft, options?: PublishOptions, maybeSent?: boolean): Publish;
  /** Sends ready publishes and fails those that have timed out. */
  flush(due: Due): void;
  fail(error: BarrageError): void;
}

/** The connection's view of a room. */
export interface SharedRoom<T = any> {
  /** Joins on the current session, unless a join has already been sent on it. */
  joinAgain(): void;
  /** Called when the connection is lost. */
  interrupt(): void;
  receive(frame: Frame): void;
  lose(error: BarrageError): void;
  /** Creates a handle for the application. */
  newHandle(): Room<T>;
}
