// Time that is counted in steps, so that a slow or stalled machine cannot make a timeout fire.
import { afterEach, beforeEach, mock } from "node:test";
import { setImmediate } from "node:timers/promises";

/** In each test of the calling file, one turn of the event loop takes one millisecond. */
export function timeInSteps() {
  let running;
  let ticking;
  beforeEach(() => {
    mock.timers.enable({ apis: ["setTimeout", "setInterval", "Date"], now: 1_700_000_000_000 });
    // The mock of Node 20 never fires a timer that has no delay.
    const mocked = globalThis.setTimeout;
    globalThis.setTimeout = (call, ms = 0, ...rest) => mocked(call, ms, ...rest);
    running = true;
    ticking = (async () => {
      while (running) {
        await setImmediate();
        mock.timers.tick(1);
      }
    })();
  });
  afterEach(async () => {
    running = false;
    await ticking;
    mock.timers.reset();
  });
}
