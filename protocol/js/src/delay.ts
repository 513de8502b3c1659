// The hook through which `follow` delays a room's messages. Symbol.for lets two copies of the package work together.
import type { Arrival, Message } from "./types.js";

export const delay: unique symbol = Symbol.for("barrage.pace") as never;

export interface Delayable<T> {
  /**
   * Routes arrivals to `take`, in order, which shows them when they are due. Without `take`, they are shown immediately again.
   */
  [delay](take?: (arrivals: readonly Arrival<T>[]) => void): Shown<T>;
}

export interface Shown<T> {
  show(arrivals: readonly Arrival<T>[]): void;
  /** Replaces the visible messages after a seek. */
  replace(messages: readonly Message<T>[]): void;
  /** The user's id. The user's own messages are shown immediately. */
  user(): string | undefined;
  /** The server's wall-clock time. */
  now(): number;
}
