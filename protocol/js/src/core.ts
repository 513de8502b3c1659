// What the parts of a client know of one another.
import type { Due } from "./clock.js";
import type { BarrageError } from "./errors.js";
import type * as wire from "./frames.js";
import type { Frame } from "./read.js";
import type { Session } from "./session.js";
import type { Ack, ConnectionState, Draft, PublishOptions, Room } from "./types.js";

export interface Core {
  state: ConnectionState;
  /** Why the client has ended. */
  endedBy?: BarrageError;
  /** The connection, and the one before it until nothing is lost by its end. */
  currentSession?: Session;
  old?: Session;
  readonly openRooms: Map<string, SharedRoom>;
  outbox: Outbox;
  /** The server's time of day: ours may be wrong by a day. */
  time(): number;
  /** Looks at the connections, and makes one if there is a need. */
  tick(): void;
  /** Sends a command that is harmless to repeat until it has its reply. */
  call(command: wire.ClientFrame): Promise<Frame>;
}

/** A message on its way. */
export interface Publish {
  readonly room: string;
  readonly key: string;
  readonly draft: Draft;
  /** How it is sent. */
  readonly asSent: wire.Publish;
  readonly outcome: Promise<Ack>;
  /** The time of day until which it is tried. */
  readonly triedUntil: number;
}

export interface Outbox {
  /** The publishes without an outcome, oldest first. */
  readonly unanswered: ReadonlySet<Publish>;
  /** `doubtful`: it may have been sent before. */
  add(room: string, draft: Draft, options?: PublishOptions, doubtful?: boolean): Publish;
  /** Sends what may be sent, and ends what has had its time. */
  pump(due: Due): void;
  fail(error: BarrageError): void;
}

/** A room as its connection sees it. */
export interface SharedRoom<T = any> {
  /** Joins on the present connection, if that is still to be done. */
  joinAgain(): void;
  /** The connection is lost. */
  interrupt(): void;
  receive(frame: Frame): void;
  lose(error: BarrageError): void;
  /** What an application holds. */
  newHandle(): Room<T>;
}
