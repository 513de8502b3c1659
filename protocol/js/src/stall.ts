// Decides when a client that only reads should check its edge (docs/reference/protocol.md, section 8.4). The limits apply across
// sessions.
import { between, type Due, never, now } from "./clock.js";
import type { Session } from "./session.js";
import { failoverAfter } from "./times.js";

/** A client is busy after three batches within the window. Batches less than a step apart count as one. */
const busyWindow = 5000;
const busyStep = 500;
/** A busy client pings after a random silence in this range, so that a room's viewers do not ping at once. */
const minSilence = 1500;
const maxSilence = 2500;
/** A token bucket limits these pings to about the rate of heartbeats. */
const pingBurst = 5;
const pingInterval = 30_000;
/** If batches flow for this long, with no pause as long as `minSilence`, an empty bucket is given one token. */
const steadyFlow = 10_000;
/** The timeout of a ping doubles each time it runs out, so that clients do not keep moving between slow edges. */
const maxTimeout = 32_000;
/** The timeout returns to its initial value after this long without running out. */
const timeoutReset = 120_000;

export class StallDetector {
  /** The times of the last two batches that counted, oldest first. */
  private batches: [number, number] = [-never, -never];
  /** The time of the first batch after the last pause. */
  private flowSince = 0;
  /** The silence after which to ping; 0 if the client is not busy. */
  private silence = 0;
  /** When the token bucket is full again. */
  private refilledAt = 0;
  private timeout = failoverAfter;
  private timedOutAt = 0;
  private deadline = never;

  /** Records a batch of messages. Returns true if the next ping may now be due earlier, so that `check` must run again. */
  batch(): boolean {
    const [older, newer] = this.batches;
    if (now() - newer < busyStep) return false;

    this.batches = [newer, now()];
    if (now() - newer >= minSilence) this.flowSince = now();

    // A steady flow earns a token if the bucket is empty. Moving `refilledAt` back makes `allowedAt()` the present.
    const earnedToken = now() - this.flowSince >= steadyFlow && this.allowedAt() > now();
    if (earnedToken) this.refilledAt -= this.allowedAt() - now();

    // The client becomes busy now, unless it already is, or the last three batches span more than the window.
    if (this.silence || now() - older > busyWindow) return earnedToken;
    this.silence = between(minSilence, maxSilence);
    return true;
  }

  /** Pings a busy session that has gone silent, and marks it if that times out. */
  check(due: Due, session: Session, hidden: boolean): void {
    if (this.silence && due(Math.max(session.receivedAt + this.silence, this.allowedAt()))) {
      this.silence = 0;
      if (!hidden && !session.pingedAt) this.ping(session);
    }

    if (session.stall === "pinged" && due(this.deadline)) {
      session.stall = "timedOut";
      this.timedOutAt = now();
      this.timeout = Math.min(2 * this.timeout, maxTimeout);
    }
  }

  /** Returns the earliest time at which the bucket has a token. */
  private allowedAt(): number {
    return this.refilledAt - (pingBurst - 1) * pingInterval;
  }

  private ping(session: Session): void {
    this.refilledAt = Math.max(this.refilledAt, now()) + pingInterval;
    if (now() - this.timedOutAt > timeoutReset) this.timeout = failoverAfter;
    this.deadline = now() + this.timeout;
    session.pingStalled();
  }
}
