// A clock in milliseconds that never goes back. Timers fire minutes late in background tabs and hours late after sleep, and the
// system clock can be set back, so the SDK checks deadlines against this clock instead of trusting timers. performance.now() is
// not an option: some browsers pause it while the device sleeps.
let elapsed = 0;
let lastSystemTime = 0;

export const now = (): number => {
  const systemTime = Date.now();
  if (systemTime > lastSystemTime) elapsed += systemTime - lastSystemTime;
  lastSystemTime = systemTime;
  return elapsed;
};

export const never = Infinity;

/** Reports whether a deadline has passed. If not, schedules another check for that time. */
export type Due = (at: number) => boolean;

/** A random delay in a range. The jitter keeps clients from retrying in lockstep. */
export const between = (low: number, high: number) => low + Math.random() * (high - low);

/** A random delay between `wait` and twice `wait`. */
export const withJitter = (wait: number) => between(wait, 2 * wait);

/** A deadline between `wait` and twice `wait` milliseconds from now. */
export const after = (wait: number) => now() + withJitter(wait);

/** Exponential backoff: the delay doubles with each consecutive failure. */
export const backOff = (first: number, longest: number, failures: number) => Math.min(first * 2 ** failures, longest);

/** A timer with a longer delay would fire immediately. */
const maxTimerDelay = 2 ** 31 - 1;

/** Runs a function on demand, and again at the earliest deadline that the function has asked about. Runs never overlap. */
export class Ticker {
  private timer?: ReturnType<typeof setTimeout>;
  /** A run or a change is in progress, so no run may start. */
  private isDeferring = false;
  /** A run has been requested and has not started yet. */
  private wanted = false;

  constructor(private readonly work: (due: Due) => void) {}

  run(): void {
    this.wanted = true;
    if (this.isDeferring) return;

    this.wanted = false;
    this.defer(() => this.runOnce());
  }

  /** Postpones runs until `change` is done, so that they never see half of it. */
  defer(change: () => void): void {
    if (this.isDeferring) return change();

    this.isDeferring = true;
    try {
      change();
    } finally {
      this.isDeferring = false;
    }

    if (this.wanted) this.run();
  }

  private runOnce(): void {
    const time = now();
    let nextDeadline = never;
    clearTimeout(this.timer);

    this.work((at) => {
      if (at > time) nextDeadline = Math.min(nextDeadline, at);
      return at <= time;
    });

    if (nextDeadline < never) this.timer = setTimeout(() => this.run(), Math.min(nextDeadline - time, maxTimerDelay));
  }
}
