// Time that is counted in steps, so that a slow or stalled machine cannot make a timeout fire.
import { afterEach, beforeEach, mock } from "node:test";
import { setImmediate } from "node:timers/promises";

const real = { setTimeout, clearTimeout, setInterval, clearInterval };

/**
 * In each test of the calling file, one turn of the event loop takes one millisecond. The timers are not those of Node's mock:
 * there, clearing a timer of an earlier test removes another one.
 */
export function timeInSteps() {
  const timers = new Set();
  const start = (repeats, call, ms = 0, ...args) => {
    const timer = { at: Date.now() + ms, every: repeats && Math.max(ms, 1), fire: () => call(...args), unref: () => timer };
    timers.add(timer);
    return timer;
  };
  const clear = (timer) => void timers.delete(timer);
  let steps = 0;
  const step = () => {
    steps++;
    mock.timers.tick(1);
    for (const timer of [...timers].sort((a, b) => a.at - b.at)) {
      if (timer.at > Date.now() || !timers.has(timer)) continue;
      if (timer.every) timer.at += timer.every;
      else timers.delete(timer);
      timer.fire();
    }
  };

  let running;
  let ticking;
  let uptime;
  beforeEach(() => {
    mock.timers.enable({ apis: ["Date"], now: 1_700_000_000_000 });
    uptime = mock.method(performance, "now", () => steps);
    Object.assign(globalThis, {
      setTimeout: start.bind(null, false),
      setInterval: start.bind(null, true),
      clearTimeout: clear,
      clearInterval: clear,
    });
    running = true;
    ticking = (async () => {
      while (running) {
        await setImmediate();
        step();
      }
    })();
  });
  afterEach(async () => {
    running = false;
    await ticking;
    timers.clear();
    Object.assign(globalThis, real);
    mock.timers.reset();
    uptime.mock.restore();
  });
}
