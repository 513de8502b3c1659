// The server's time, which a device's clock may miss by minutes.
//
// It is counted from the server's last reading with performance.now(), which does not jump when the device's clock is corrected.
// Some browsers pause that during sleep, but the client pings when it wakes, and the pong has a new reading.

/** Some mini programs lack `performance`. */
const uptime = (): number => (typeof performance === "undefined" ? Date.now() : performance.now());

export class ServerClock {
  private offset?: number;

  /** Takes the time in a frame that has just arrived, if it has one. */
  set(time: number | undefined): void {
    if (time) this.offset = time - uptime();
  }

  /** In Unix milliseconds. It is the device's time until the server has told its own. */
  now(): number {
    return this.offset === undefined ? Date.now() : Math.round(uptime() + this.offset);
  }
}
