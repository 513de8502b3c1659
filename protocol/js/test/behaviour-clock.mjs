// Timers and a wall clock that only a test sets forward.
const real = { setTimeout, clearTimeout, setImmediate, dayNow: Date.now };

export class Clock {
  now = 1_790_000_000_000;
  #timers = new Map();
  #last = 0;

  constructor() {
    globalThis.setTimeout = (call, ms = 0, ...rest) => {
      this.#timers.set(++this.#last, { at: this.now + Math.max(1, Math.trunc(ms)), call: () => call(...rest) });
      return this.#last;
    };
    globalThis.clearTimeout = (id) => this.#timers.delete(id);
    Date.now = () => this.now;
  }

  restore() {
    Object.assign(globalThis, { setTimeout: real.setTimeout, clearTimeout: real.clearTimeout });
    Date.now = real.dayNow;
  }

  /** Lets promises run. */
  settle() {
    return new Promise((done) => real.setImmediate(done));
  }

  /** Goes on to the next timer, or to `limit` if none is due before. Returns whether there was one. */
  async step(limit) {
    let next;
    for (const [id, timer] of this.#timers) if (timer.at <= limit && !(next?.at <= timer.at)) next = { id, ...timer };
    this.now = Math.max(this.now, next?.at ?? limit);
    if (next) {
      this.#timers.delete(next.id);
      next.call();
    }
    await this.settle();
    return !!next;
  }
}
