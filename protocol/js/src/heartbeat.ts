// The client's part in the adaptive heartbeat (docs/reference/protocol.md, section 8.2). The server asks and the client answers, from
// `onmessage`, which no browser throttles.
import { now } from "./clock.js";
import type * as wire from "./frames.js";
import type { Session } from "./session.js";
import type { Frame, Read } from "./read.js";

export interface Heartbeat {
  /** The present rule. */
  presentRule: Read<wire.HeartbeatPolicy>;
  /** The last connection, if it broke without a word of the server. */
  broken?: Session;
  /** What a new connection tells the server: also of the one before, if that is silent, or broke without a word. */
  hello(before?: Session): wire.HeartbeatHello;
  /** Answers a heartbeat, and takes a new rule. */
  listen(session: Session, frame: Frame): void;
  /** Nobody looks at the application, or somebody does again. */
  hide(session: Session | undefined, hidden: boolean): void;
  /** The device may have come to another network. */
  moved(): void;
}

export const heartbeat = (): Heartbeat => {
  let background = false;
  let moved = 0;

  const self: Heartbeat = {
    presentRule: {},
    hello({ asked, lastAt, brokeAt } = self.broken ?? ({} as Session)) {
      const { interval = 0, timeout = 0, watchdog, server, memory } = self.presentRule;
      const quiet = (brokeAt || now()) - lastAt;
      return {
        background,
        memory: memory && { proven_ms: memory.proven, dead_ms: memory.dead, state: memory.state },
        // The next interval that a server tries is at most twice a proven one.
        lost:
          watchdog && (asked || (brokeAt && quiet > interval / 2))
            ? {
                how: !asked ? "closed" : !brokeAt || quiet >= timeout ? "silent" : "reset",
                server,
                interval_ms: asked ? interval : Math.min(quiet, interval),
                away_ms: brokeAt && now() - brokeAt,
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
            late_ms: heartbeat.seq && Math.max(0, session.quiet - self.presentRule.interval!),
          },
        });
      Object.assign(self.presentRule, heartbeat, heartbeatPolicy);
    },
    hide(session, hidden) {
      background = hidden;
      if (self.presentRule.watchdog) session?.send({ heartbeat_mode: { background } });
    },
    moved() {
      moved = now();
      self.presentRule.memory = undefined;
    },
  };
  return self;
};
