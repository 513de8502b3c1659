// The heartbeat of one connection, by both rules of docs/reference/protocol.md, section 8.
import type { HeartbeatPolicy, ServerFrame } from "../frames.js";

export interface Heart {
  readonly policy: HeartbeatPolicy;
  /** The client has sent a frame. */
  heard(): void;
  /** It was sent one. */
  spoke(): void;
  stop(): void;
}

/** Only the adaptive rule has heartbeats with numbers and a watchdog. */
export function beat(interval: number, adaptive: boolean, send: (frame: ServerFrame) => void, silent: () => void): Heart {
  const timeout = 10_000;
  const policy: HeartbeatPolicy = { interval_ms: interval, timeout_ms: timeout };
  if (adaptive) Object.assign(policy, { watchdog_ms: interval + 5000, server: "fake" });
  let heard = Date.now();
  let spoke = heard;
  let asked = 0;
  let seq = 0;
  let timer: ReturnType<typeof setTimeout> | undefined;

  const look = () => {
    const now = Date.now();
    if (asked) {
      silent();
      return;
    }
    const quietSince = adaptive ? heard : Math.min(heard, spoke);
    if (now - quietSince < interval) {
      wait(quietSince + interval - now);
      return;
    }
    asked = now;
    const { watchdog_ms } = policy;
    send({ heartbeat: adaptive ? { interval_ms: interval, watchdog_ms, seq: ++seq } : { interval_ms: interval } });
    wait(timeout);
  };
  const wait = (ms: number) => {
    clearTimeout(timer);
    timer = setTimeout(look, ms);
    (timer as { unref?: () => void }).unref?.(); // a test in Node ends without waiting for it
  };
  wait(interval);
  return {
    policy,
    heard: () => {
      heard = Date.now();
      if (asked) {
        asked = 0;
        spoke = heard;
        wait(interval);
      }
    },
    spoke: () => {
      spoke = Date.now();
    },
    stop: () => clearTimeout(timer),
  };
}
