// Timers of the fake server.

/** The longest delay that timers support, about 25 days. */
const maxDelay = 2 ** 31 - 1;

/** Starts a timer that does not keep Node running. */
export function after(ms: number, act: () => void): ReturnType<typeof setTimeout> {
  const timer = setTimeout(act, Math.min(ms, maxDelay));
  (timer as { unref?: () => void }).unref?.();
  return timer;
}
