// The client side of the adaptive heartbeat (docs/reference/protocol.md, section 8.2). The server sends heartbeats and the client
// acknowledges them from `onmessage`, which browsers do not throttle.
import { now } from "./clock.js";
import type * as wire from "./frames.js";
import type { Frame, Read } from "./read.js";
import type { Session } from "./session.js";

export class Heartbeat {
  policy: Read<wire.HeartbeatPolicy> = {};
  /** The previous session, if it ended without a close code from the server. */
  broken?: Session;
  background = false;
  private networkChangedAt = 0;

  /** The heartbeat part of `connect`. It reports the previous session if that went silent or broke unexpectedly. */
  hello(previous = this.broken): wire.HeartbeatHello {
    const { memory, watchdog } = this.policy;
    return {
      background: this.background,
      memory: memory && { proven_ms: memory.proven, dead_ms: memory.dead, state: memory.state },
      lost: previous && watchdog ? this.lossOf(previous) : undefined,
    };
  }

  /** Takes the policy of a new session, and reports a change of visibility that happened during its handshake. */
  connected(session: Session): void {
    this.policy = session.hello?.heartbeat ?? {};
    if (session.openedInBackground !== !!this.background) this.setBackground(session, this.background);
  }

  /** Acknowledges a heartbeat and applies policy updates. */
  listen(session: Session, { heartbeat, heartbeatPolicy }: Frame): void {
    if (heartbeat) {
      // Only adaptive heartbeats have a seq. Their ack says how much longer than the interval the connection was idle.
      const late = heartbeat.seq ? Math.max(0, session.quiet - (this.policy.interval ?? 0)) : undefined;
      session.send({ heartbeat_ack: { seq: heartbeat.seq, late_ms: late } });
    }
    Object.assign(this.policy, heartbeat, heartbeatPolicy);
  }

  setBackground(session: Session | undefined, background: boolean): void {
    this.background = background;
    if (this.policy.watchdog) session?.send({ heartbeat_mode: { background } });
  }

  networkChanged(): void {
    this.networkChangedAt = now();
    this.policy.memory = undefined;
  }

  /** Describes how a session was lost. Returns undefined if the loss says nothing about the network's idle timeout. */
  private lossOf({ pingedAt, lastAt, receivedAt, endedAt }: Session): wire.HeartbeatLoss | undefined {
    const { interval = 0, timeout = 0, server, cut } = this.policy;
    const quiet = (endedAt || now()) - lastAt;
    const common = { server, away_ms: endedAt ? now() - endedAt : 0, moved: this.networkChangedAt >= receivedAt };

    // The session had an unanswered ping. An end before the timeout is reported as a reset.
    if (pingedAt) return { ...common, how: endedAt && quiet < timeout ? "reset" : "silent", interval_ms: interval };

    // Any other end matters only after a change of network, or after a long idle time. `cut` is the idle time from
    // which the edge assumes that the network has cut the connection.
    const matters = common.moved || quiet >= (cut || interval / 2);
    if (endedAt && matters) return { ...common, how: "closed", interval_ms: Math.min(quiet, interval) };
    return undefined;
  }
}
