// Time that only goes forward, in milliseconds. Timers are late by minutes in background tabs and by hours after sleep, and the
// time of day may be set back: so the SDK compares with this, and never counts on a timer. performance.now() will not do: in
// some browsers it stands still while the device sleeps.
let passed = 0;
let seen = 0;

export const now = (): number => {
  const day = Date.now();
  if (day > seen) passed += day - seen;
  seen = day;
  return passed;
};

export const never = Infinity;

/** Whether the time has come; if not, somebody looks again then. */
export type Due = (at: number) => boolean;

/** A random time between two: everybody else waits too. */
export const between = (low: number, high = 2 * low) => low + Math.random() * (high - low);

/** The time in `wait` milliseconds, or up to twice as many. */
export const after = (wait: number) => now() + between(wait);

/** A pause that doubles with each failure in a row. */
export const backOff = (first: number, longest: number, failures: number) => Math.min(first * 2 ** failures, longest);
