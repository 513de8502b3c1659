// The hook through which `follow` delays a room's messages. Symbol.for lets two copies of the package work together.
import type { History } from "./frames.js";
import type { Arrival, HistoryOptions, Message, Page } from "./types.js";

export const delay: unique symbol = Symbol.for("barrage.delay") as never;

/** An arrival on its way to the application. */
export type Delivery<T> = Arrival<T> & { readonly live: boolean };

export interface Delayable<T> {
  /** Routes the room's arrivals to the delayer, which shows them when they are due. Stops any earlier delayer. */
  [delay](delayer: Delayer<T>): Screen<T>;
}

/** A step in the search for the messages before a room's list. */
export interface OlderSearch<T> {
  /** The lowest seq that the list covers. */
  before: number;
  /** How many messages the list asks for. */
  limit: number;
  /** How many messages the earlier steps have read without reaching the video's moment. */
  delayed: number;
  /** Reads a page of the list's epoch. Returns undefined if history no longer has it. */
  read(query: History): Promise<Page<T> | undefined>;
}

/** What a room asks of `follow`. */
export interface Delayer<T> {
  /** Takes what the room has just received, in order to show it when the video reaches it. */
  take(deliveries: readonly Delivery<T>[]): void;
  /** If the list starts ahead of the video, reads an older page, which need not reach the list. Otherwise returns undefined. */
  readToMoment(search: OlderSearch<T>): Promise<Page<T> | undefined> | undefined;
  /**
   * Takes the messages of an older page that are not due yet, and returns the others. The delayer will also deliver those
   * between the page and the seq `before`.
   */
  delayOlder(older: readonly Message<T>[], before: number): readonly Message<T>[];
  /** Whether the message is from a moment that the video has not reached. */
  isEarly(message: Message<T>): boolean;
  /**
   * Checks messages that the list has skipped, for example in a gap. If one is ahead of the video, returns its seq: the
   * delayer will deliver the messages from there on when they are due. Otherwise returns undefined.
   */
  takeBack(passed: readonly Message<T>[]): number | undefined;
  /** The list now starts after this seq. The delayer must discard the messages that it has buffered. */
  restart(seq: number): void;
  /** What is waiting may be incomplete or out of date, so it must be read again. */
  reload(): void;
  stop(): void;
}

/** What `follow` asks of a room. */
export interface Screen<T> {
  show(deliveries: readonly Delivery<T>[]): void;
  /** Shows a message ahead of its turn. */
  showEarly(delivery: Delivery<T>): void;
  /** Takes the messages from after this time off the list, and returns them. The user's own messages stay. */
  withdraw(time: number): Delivery<T>[];
  /** Empties the list after a seek. It continues with the seq `next`. */
  seekTo(epoch: string, next: number): void;
  /** Like `room.history()`, but with the messages of ignored users, who may no longer be ignored when those are due. */
  history(options: HistoryOptions): Promise<Page<T>>;
  /** Loads older messages if the list has little to read. */
  fill(): void;
  /** Empties the list and loads the newest messages. */
  showNewest(): void;
  /** Ends the delay. */
  release(): void;
  /** The last seq that the room has received. */
  received(): number;
  epoch(): string;
  user(): string | undefined;
  /** The server's wall-clock time. */
  now(): number;
}
