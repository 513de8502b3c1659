// Keeps the connection in a room: joins on each new session, retries after errors, and returns to a lost room when it may. No push
// tells of the end of a ban or of new rights, so only another join finds that out.
import { backOff, between, type Due, Ticker, withJitter } from "../clock.js";
import { aborted, type Deadline, onAbort, timedOut } from "../deadline.js";
import type { BarrageError } from "../errors.js";
import type * as wire from "../frames.js";
import { type Link, offlineCause } from "../link.js";
import type { Read } from "../read.js";
import type { Session } from "../session.js";
import { maxRejoinDelay, maxRetryBackoff, minJoinBackoff, minRejoinDelay } from "../times.js";

/** How often a join is retried while the edge's replica is behind this client. The retries take at most 15 s. */
const maxFutureErrors = 8;

/** Errors whose cause can end without the application doing anything. */
const rejoinableCodes: readonly string[] = ["forbidden", "banned"];

/** How much a rejoin may be late, as a factor. Users who lost a room together should not return together. */
const rejoinJitter = 1.25;

/** What the membership needs from the room. */
export interface Member {
  /** With `rewind`, the room has lost its newest messages, and the join must not name the position. */
  joinRequest(rewind: boolean): wire.Join;
  /** Returns false if the reply is of no use, because the user has changed and must not keep the position. */
  continuesWith(reply: Read<wire.Joined>): boolean;
  joined(reply: Read<wire.Joined>, rewind: boolean): void;
  /** A join failed and will be retried shortly. */
  delayed(error: BarrageError): void;
  lost(error: BarrageError): void;
}

/** A call of `room.join()`. */
interface Waiter {
  readonly deadline: Deadline;
  settle(error?: BarrageError): void;
}

export class Membership {
  /** The session on which a join is in flight. */
  private sentOn?: Session;
  /** The session on which the room is joined. */
  private joinedOn?: Session;
  /** Something has changed since the join in flight was sent, so its refusal would be out of date. */
  private outdated = false;
  /** The join in flight names the position of the previous user, so its reply is of no use. */
  private isForOtherUser = false;
  private closedBy?: BarrageError;
  private timer?: ReturnType<typeof setTimeout>;
  /** Consecutive temporary errors that named no delay. Each doubles the wait before the retry. */
  private temporaryErrors = 0;
  /** How often the edge has answered `future`, which means that it lacks messages that this client has seen. */
  private futureErrors = 0;
  /** Consecutive errors that lost the room. Each doubles the wait before the rejoin. */
  private finalErrors = 0;
  private lastError?: BarrageError;
  private readonly waiters = new Set<Waiter>();
  private readonly ticker = new Ticker((due) => this.expireWaiters(due));

  constructor(
    private readonly link: Link,
    private readonly room: string,
    private readonly member: Member,
  ) {}

  get isJoined(): boolean {
    return !!this.joinedOn && this.joinedOn === this.link.session;
  }

  /** There is a new session. The join may have been sent on it already, directly behind `connect`. */
  connected(isOtherUser: boolean): void {
    if (this.sentOn === this.link.session) this.isForOtherUser = isOtherUser;
    else this.join();
  }

  /** Joins now, unless the room is joined or there is no connection. */
  join(session = this.link.session): void {
    if (!session || this.closedBy || this.isJoined) return;

    // Only one join is in flight at a time. If the join in flight is refused, `refused` sends another.
    if (this.sentOn === session) {
      this.outdated = true;
      return;
    }

    clearTimeout(this.timer);
    this.outdated = false;
    this.isForOtherUser = false;
    this.sentOn = session;
    const rewind = this.futureErrors > maxFutureErrors;
    session.send({ join: this.member.joinRequest(rewind) }, (error, reply) => {
      const joined = reply?.joined;
      // An older edge, or a connection that tabs share, completes a pending join even after `leave`.
      if (this.closedBy && joined && !session.pendingLeaves.has(this.room)) session.leave(this.room);
      if (this.closedBy || session !== this.link.session) return;

      const isOfNoUse = this.isForOtherUser || (joined && !this.member.continuesWith(joined));
      // A listener may have closed the client or called `reconnect()` meanwhile.
      if (this.closedBy || session !== this.link.session) return;

      this.sentOn = undefined;
      if (isOfNoUse) {
        if (joined) session.leave(this.room);
        this.join();
      } else if (error) this.refused(error);
      else if (joined) this.accepted(session, joined, rewind);
      this.link.tick();
    });
    this.link.tick();
  }

  /** Joins now, and resolves when the room is joined. */
  wait(deadline: Deadline): Promise<void> {
    return new Promise((resolve, reject) => {
      const stopListening = onAbort(deadline.signal, () => this.ticker.run());
      const waiter: Waiter = {
        deadline,
        settle: (error) => {
          this.waiters.delete(waiter);
          stopListening();
          if (error) reject(error);
          else resolve();
        },
      };

      this.waiters.add(waiter);
      this.ticker.run();
      if (!this.waiters.has(waiter)) return; // it was aborted already, or its time was up

      const error = this.closedBy ?? this.link.endedBy;
      if (this.isJoined || error) this.settleWaiters(error);
      else this.join();
    });
  }

  /** The edge has refused the join or removed the user, or the client has stopped. */
  lose(error: BarrageError): void {
    this.joinedOn = undefined;
    this.temporaryErrors = 0;
    clearTimeout(this.timer);

    if (rejoinableCodes.includes(error.code) && !this.link.endedBy) this.joinIn(this.rejoinDelay(error));
    this.member.lost(error);
    this.settleWaiters(error);
  }

  close(error: BarrageError): void {
    // A second `leave` would hit a newer room of this name.
    if (this.closedBy) return;

    (this.isJoined ? this.joinedOn : this.sentOn)?.leave(this.room);
    this.closedBy = error;
    this.joinedOn = undefined;
    clearTimeout(this.timer);
    this.settleWaiters(error);
  }

  private accepted(session: Session, reply: Read<wire.Joined>, rewind: boolean): void {
    this.joinedOn = session;
    this.temporaryErrors = 0;
    this.futureErrors = 0;
    this.finalErrors = 0;
    this.lastError = undefined;

    this.member.joined(reply, rewind);
    this.settleWaiters();
  }

  private refused(error: BarrageError): void {
    // `future`: the edge is lagging, or the room has lost its newest messages. Only waiting tells which.
    // `already_joined`: an older edge has not finished a join that was given up.
    if (error.temporary || error.code === "future" || error.code === "already_joined") {
      if (error.code === "future") this.futureErrors++;
      this.lastError = error;

      const wait = error.retryAfter ?? backOff(minJoinBackoff, maxRetryBackoff, this.temporaryErrors);
      if (error.retryAfter === undefined) this.temporaryErrors++;
      this.joinIn(withJitter(wait));
      this.member.delayed(error);
    } else if (this.outdated) this.join();
    else this.lose(error);
  }

  /** Backs off even during a ban, since it may be lifted early. If the ban ends before the next try, waits only for its end. */
  private rejoinDelay({ sanction }: BarrageError): number {
    const minDelay = backOff(minRejoinDelay, maxRejoinDelay / rejoinJitter, this.finalErrors);
    const maxDelay = minDelay * rejoinJitter;
    this.finalErrors++;

    const banTimeLeft = (sanction?.until ?? Infinity) - this.link.time();
    if (banTimeLeft <= 0 || banTimeLeft > maxDelay) return between(minDelay, maxDelay);

    this.finalErrors = 0; // if the edge's clock is a little behind, the next try follows soon
    return banTimeLeft + between(minJoinBackoff / 2, minJoinBackoff);
  }

  private joinIn(delay: number): void {
    clearTimeout(this.timer);
    this.timer = setTimeout(() => this.join(), delay);
  }

  private settleWaiters(error?: BarrageError): void {
    for (const waiter of this.waiters) waiter.settle(error);
    this.ticker.run();
  }

  private expireWaiters(due: Due): void {
    for (const { deadline, settle } of this.waiters) {
      const lastError = this.lastError && `The last error was: ${this.lastError.message}`;
      if (deadline.signal?.aborted) settle(aborted("join"));
      else if (due(deadline.at)) settle(timedOut("timeout", "join", lastError, offlineCause(this.link)));
    }
  }
}
