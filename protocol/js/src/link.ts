// The internal interfaces between the connection and its users: rooms, calls and the outbox.
import type { Author } from "./author.js";
import type { Log } from "./debug.js";
import type { BarrageError } from "./errors.js";
import type { Frame } from "./read.js";
import type { Session } from "./session.js";
import type { ConnectionState } from "./types.js";

/** The connection, as its users see it. */
export interface Link {
  readonly state: ConnectionState;
  /** The error that closed the client. */
  readonly endedBy?: BarrageError;
  /** The current session, and the previous one while it still has replies outstanding. */
  readonly session?: Session;
  readonly oldSession?: Session;
  /** The author of what the application does now. */
  readonly author: Author;
  /** The user of `author`. Unknown before the first connection, and after `reconnect()`. */
  readonly actingUser?: string;
  /** The previous user may have left, and no connection can tell who has the device now. */
  readonly isSignedOut?: boolean;
  readonly log?: Log;
  /** The server's wall-clock time. The device's clock may be off by a day. */
  time(): number;
  /** Checks all deadlines, sends what is waiting, and connects or disconnects as needed. */
  tick(): void;
}

/** A room, as the connection sees it. */
export interface OpenRoom {
  readonly epoch?: string;
  /** An attempt has sent `connect`, and a join may follow it. */
  connecting(attempt: Session): void;
  /** There is a new session. */
  connected(): void;
  disconnected(): void;
  /** The edge has accepted a new token on the current session. */
  tokenRenewed(): void;
  /** The application has called `reconnect()`, so the user or the rights may change. */
  restarted(): void;
  /** There is a new `author`, or a connection has named it. */
  authorChanged(): void;
  /** `isSignedOut` has become true. */
  signedOut(): void;
  /** The application has changed the list of ignored users. */
  ignoredChanged(): void;
  /** The client has stopped. */
  ended(error: BarrageError): void;
  receive(push: Frame): void;
}

/** Says why there is no connection, for the message of a timeout. */
export function offlineCause({ session, state }: Link): string | undefined {
  if (session) return undefined;
  return state.error ? `There is no connection: ${state.error.message}` : "There is no connection";
}
