// The time limit and the abort signal of one call of the application. A call that needs several commands has one deadline.
import { now } from "./clock.js";
import { BarrageError, temporary } from "./errors.js";
import { defaultTimeout } from "./times.js";
import type { CallOptions, Off } from "./types.js";

export interface Deadline {
  /** On the monotonic clock. */
  readonly at: number;
  readonly signal?: AbortSignal;
}

export function deadlineOf({ timeout, signal }: CallOptions = {}, maxTimeout = Infinity): Deadline {
  return { at: now() + Math.ceil(Math.min(timeout || defaultTimeout, maxTimeout)), signal };
}

/** Calls `call` when the signal is aborted. */
export function onAbort(signal: AbortSignal | undefined, call: () => void): Off {
  signal?.addEventListener("abort", call);
  return () => signal?.removeEventListener("abort", call);
}

export const aborted = (what: string) => new BarrageError("aborted", `The ${what} was aborted`);

/** `cause` says what the call was waiting for. */
export function timedOut(code: "timeout" | "publish_timeout", what: string, ...causes: (string | undefined)[]): BarrageError {
  return temporary(code, [`The ${what} timed out`, ...causes].filter(Boolean).join(". "));
}
