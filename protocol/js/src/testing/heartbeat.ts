// A connection's heartbeat, fixed or adaptive: docs/reference/protocol.md, section 8.
import type { HeartbeatPolicy, ServerFrame } from "../frames.js";

export interface Heartbeat {
  readonly policy: HeartbeatPolicy;
  /** Called when a frame arrives from the client. */
  received(): void;
  /** Called when a frame is sent to the client. */
  sent(): void;
  stop(): void;
}

/**
 * Sends a heartbeat after each `interval` milliseconds of silence, and calls `silent` if the client does not answer it.
 * Only the adaptive heartbeat has sequence numbers and a watchdog.
 */
export function startHeartbeat(
  interval: number,
  adaptive: boolean,
  send: (frame: ServerFrame) => void,
  silent: () => void,
): Heartbeat {
  const timeout = 10_000;
  const policy: HeartbeatPolicy = { interval_ms: interval, timeout_ms: timeout };
  if (adaptive) Object.assign(policy, { watchdog_ms: interval + 5000, server: "fake" });

  let received = Date.now();
  let sent = received;
  let pingedAt = 0;
  let seq = 0;
  let timer: ReturnType<typeof setTimeout> | undefined;

  const check = () => {
    const now = Date.now();
    // The previous heartbeat was not answered in time.
    if (pingedAt) {
      silent();
      return;
    }

    const quietSince = adaptive ? received : Math.min(received, sent);
    if (now - quietSince < interval) {
      wait(quietSince + interval - now);
      return;
    }

    pingedAt = now;
    const { watchdog_ms } = policy;
    seq++;
    send({ heartbeat: adaptive ? { interval_ms: interval, watchdog_ms, seq } : { interval_ms: interval } });
    wait(timeout);
  };

  const wait = (ms: number) => {
    clearTimeout(timer);
    timer = setTimeout(check, ms);
    (timer as { unref?: () => void }).unref?.(); // do not keep a Node test process alive
  };

  wait(interval);
  return {
    policy,
    received: () => {
      received = Date.now();
      if (pingedAt) {
        pingedAt = 0;
        sent = received;
        wait(interval);
      }
    },
    sent: () => {
      sent = Date.now();
    },
    stop: () => clearTimeout(timer),
  };
}
