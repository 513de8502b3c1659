// Commands that are safe to repeat, such as `history` and `moderate`. Each waits for a connection, and is sent again after a
// reconnect, until it gets a reply or its deadline passes.
import { type Author, checkAuthor } from "./author.js";
import { maxPagesInFlight } from "./bounds.js";
import { after, backOff, type Due } from "./clock.js";
import { aborted, type Deadline, onAbort, timedOut } from "./deadline.js";
import { type BarrageError, withDetails } from "./errors.js";
import { checkFeature } from "./features.js";
import type * as wire from "./frames.js";
import { type Link, offlineCause } from "./link.js";
import type { Frame } from "./read.js";
import type { Session } from "./session.js";
import { maxRetryBackoff, minRetryBackoff } from "./times.js";

interface Call {
  readonly command: wire.ClientFrame;
  readonly deadline: Deadline;
  /** The command is not safe to repeat. If the connection breaks, the call resolves to an empty frame. */
  readonly once: boolean;
  readonly author: Author;
  inFlight: boolean;
  /** An earlier attempt may have reached the server. */
  maybeSent: boolean;
  /** The earliest time for the next attempt, after the server has asked the client to slow down. */
  retryAt: number;
  /** How often the server has asked the client to slow down without naming a delay. Each time doubles the backoff. */
  refusals: number;
  lastError?: string;
  settle(result: { reply: Frame } | { error: BarrageError }): void;
}

/** Errors that only ask a reader to slow down. */
const slowDownCodes: readonly string[] = ["overloaded", "rate_limited"];

const nameOf = ({ command }: Call) => `${Object.keys(command)[0]} call`;

/** Whether the call only reads a page of a list. */
const isPage = ({ command }: Call) => !!(command.history ?? command.members ?? command.review ?? command.sanctions);

export class Calls {
  private readonly pending = new Set<Call>(); // oldest first
  private pagesInFlight = 0;

  constructor(private readonly link: Link) {}

  get size(): number {
    return this.pending.size;
  }

  add(command: wire.ClientFrame, deadline: Deadline, { once = false } = {}): Promise<Frame> {
    return new Promise((resolve, reject) => {
      const stopListening = onAbort(deadline.signal, () => this.link.tick());
      const call: Call = {
        command,
        deadline,
        once,
        author: this.link.author,
        inFlight: false,
        maybeSent: false,
        retryAt: 0,
        refusals: 0,
        settle: (result) => {
          this.pending.delete(call);
          stopListening();
          if ("reply" in result) resolve(result.reply);
          else reject(result.error);
        },
      };

      this.pending.add(call);
      if (this.link.endedBy) this.giveUp(call, this.link.endedBy);
      this.link.tick();
    });
  }

  /** Sends the calls that are ready, and fails those that have timed out or were aborted. */
  flush(due: Due): void {
    const { session } = this.link;
    for (const call of this.pending) {
      if (call.deadline.signal?.aborted) this.giveUp(call, aborted(nameOf(call)));
      else if (due(call.deadline.at))
        this.giveUp(call, timedOut("timeout", nameOf(call), call.lastError, offlineCause(this.link)));
      else if (session && this.isReady(call, due)) this.send(session, call);
    }
  }

  fail(error: BarrageError): void {
    for (const call of this.pending) this.giveUp(call, error);
  }

  /** Fails the calls that could otherwise be carried out in another user's name. Page reads continue. */
  checkAuthors(): void {
    for (const call of this.pending) {
      const error = checkAuthor(call.author, this.link.actingUser);
      if (error && !isPage(call)) this.giveUp(call, error);
    }
  }

  private isReady(call: Call, due: Due): boolean {
    if (call.inFlight || (isPage(call) && this.pagesInFlight >= maxPagesInFlight)) return false;
    return due(call.retryAt);
  }

  private send(session: Session, call: Call): void {
    const unsupported = checkFeature(session, call.command);
    if (unsupported) return this.giveUp(call, unsupported);

    call.inFlight = true;
    if (isPage(call)) this.pagesInFlight++;

    session.send(call.command, (error, reply) => {
      call.inFlight = false;
      if (isPage(call)) this.pagesInFlight--;

      if (error && isPage(call) && slowDownCodes.includes(error.code)) this.retryLater(call, error);
      else if (error) call.settle({ error });
      else if (reply || call.once) call.settle({ reply: reply ?? {} });
      else call.maybeSent = true; // the connection broke, so `flush` will send it again
      this.link.tick();
    });
  }

  private retryLater(call: Call, error: BarrageError): void {
    call.lastError = `The last error was: ${error.message}`;
    const wait = error.retryAfter ?? backOff(minRetryBackoff, maxRetryBackoff, call.refusals);
    if (error.retryAfter === undefined) call.refusals++;
    call.retryAt = after(wait);
  }

  private giveUp(call: Call, error: BarrageError): void {
    call.settle({ error: withDetails(error, { outcome: call.inFlight || call.maybeSent ? "unknown" : "not_sent" }) });
  }
}
