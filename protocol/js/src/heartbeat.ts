// The client side of the adaptive heartbeat (docs/reference/protocol.md, section 8.2). The server sends heartbeats and the client
// acknowledges them from `onmessage`, which browsers do not throttle.
import { now } from "./clock.js";
import type * as wire from "./frames.js";
import type { Session } from "./session.js";
import type { Frame, Read } from "./read.js";

export interface Heartbeat {
  /** The current heartbeat policy. */
  policy: Read<wire.HeartbeatPolicy>;
  /** The previous session, if it ended without a close code from the server. */
  broken?: Session;
  /** The heartbeat part of `connect`. It reports the previous session if that went silent or broke unexpectedly. */
  hello(before?: Session): wire.HeartbeatHello;
  /** Acknowledges a heartbeat and applies policy updates. */
  listen(session: Session, frame: Frame): void;
  /** Called when the application moves to the background or the foreground. */
  hide(session: Session | undefined, hidden: boolean): void;
  /** Called when the device may have changed networks. */
  moved(): void;
}

export const heartbeat = (): Heartbeat => {
  let background = false;
  let moved = 0;

  const self: Heartbeat = {
    policy: {},
    hello({ pingedAt, lastAt, endedAt } = self.broken ?? ({} as Session)) {
      const { interval = 0, timeout = 0, watchdog, server, memory } = self.policy;
      const quiet = (endedAt || now()) - lastAt;
      return {
        background,
        memory: memory && { proven_ms: memory.proven, dead_ms: memory.dead, state: memory.state },
        // The server probes at most twice the last proven interval.
        lost:
          watchdog && (pingedAt || (endedAt && quiet > interval / 2))
            ? {
                how: !pingedAt ? "closed" : !endedAt || quiet >= timeout ? "silent" : "reset",
                server,
                interval_ms: pingedAt ? interval : Math.min(quiet, interval),
                away_ms: endedAt && now() - endedAt,
                moved: moved > lastAt,
              }
            : undefined,
      };
    },
    listen(session, { heartbeat, heartbeatPolicy }) {
      if (heartbeat)
        session.send({
          heartbeat_ack: {
            seq: heartbeat.seq,
            late_ms: heartbeat.seq && Math.max(0, session.quiet - self.policy.interval!),
          },
        });
      Object.assign(self.policy, heartbeat, heartbeatPolicy);
    },
    hide(session, hidden) {
      background = hidden;
      if (self.policy.watchdog) session?.send({ heartbeat_mode: { background } });
    },
    moved() {
      moved = now();
      self.policy.memory = undefined;
    },
  };
  return self;
};
