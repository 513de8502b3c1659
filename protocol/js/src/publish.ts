// The outbox. Each publish is retried with the same key, across reconnects, until it gets a final reply or times out. Publishes
// to the same room stay in order (docs/reference/protocol.md, section 5).
import { type Author, checkAuthor } from "./author.js";
import { maxPending } from "./bounds.js";
import { randomKey, size, toBase64 } from "./bytes.js";
import { checkCallOptions, checkedDraft, checkString } from "./check.js";
import { backOff, between, type Due, now } from "./clock.js";
import { aborted, type Deadline, deadlineOf, onAbort, timedOut } from "./deadline.js";
import { BarrageError, temporary, withDetails } from "./errors.js";
import { checkFeature } from "./features.js";
import type * as wire from "./frames.js";
import { maxClientFrame, maxPublishTimeout } from "./limits.js";
import { type Link, offlineCause } from "./link.js";
import type { Read } from "./read.js";
import type { Sequence, Session } from "./session.js";
import { maxRetryBackoff, minRetryBackoff } from "./times.js";
import type { Ack, Draft, PublishOptions } from "./types.js";

/** Bytes reserved in a frame for the id, order and timeout. */
const envelope = 99;

/** How many publishes may be in flight if the edge names no limit. */
const defaultOutstanding = 64;

/** Temporary errors after which the message may still have been stored. */
const inconclusiveCodes: readonly string[] = ["unavailable", "timeout", "draining"];

/** Temporary errors that say exactly how long to wait. */
const rateLimitCodes: readonly string[] = ["slow_mode", "rate_limited"];

/** The most milliseconds of jitter that are added to a wait that the server names. */
const maxJitter = 500;

/** One message on its way. */
export class Publish {
  readonly outcome: Promise<Ack>;
  draft: Draft = {};
  encoded: wire.Publish = {};
  deadline: Deadline = { at: 0 };
  /** Sent and awaiting a reply. */
  inFlight = false;
  /** An earlier attempt may have reached the server. */
  maybeSent = false;
  lastError?: string;
  /** Called when the publish has succeeded or failed; with true if it has failed, but may have been stored. */
  onSettled?: (inDoubt?: boolean) => void;
  /** Called when the publish has to wait for a limit, with the time of the next attempt in Unix milliseconds. */
  onDelayed?: (retryAt: number) => void;
  private resolve!: (ack: Ack) => void;
  private reject!: (error: BarrageError) => void;

  constructor(
    readonly room: string,
    readonly key: string,
    readonly author: Author,
  ) {
    this.outcome = new Promise((resolve, reject) => {
      this.resolve = resolve;
      this.reject = reject;
    });
    this.outcome.catch(() => {}); // callers may ignore the promise
  }

  /** Takes the content and the options. Throws if they cannot be sent. */
  prepare(message: string | Draft, options: PublishOptions, epoch?: string): void {
    this.draft = checkedDraft(message);
    if (this.draft.replyTo) this.draft.replyEpoch ??= epoch;
    checkCallOptions(options, "key");
    checkString("key", this.key);
    this.deadline = deadlineOf(options, maxPublishTimeout);

    const { replyTo, replyEpoch, ...content } = this.draft;
    const { text = "", data, danmaku } = content;
    this.encoded = { ...content, room: this.room, key: this.key, text, data: data && toBase64(data) };
    if (replyTo) this.encoded.reply_to = replyTo;
    if (replyEpoch) this.encoded.reply_epoch = replyEpoch;
    if (danmaku) this.encoded.danmaku = { at_ms: danmaku.at, mode: danmaku.mode, color: danmaku.color, size: danmaku.size };

    // The server closes the connection on an oversized frame.
    const bytes = size(JSON.stringify(this.encoded)) + envelope;
    if (bytes > maxClientFrame) {
      throw new BarrageError("too_large", `The message is ${bytes} bytes as JSON; the frame limit is ${maxClientFrame}`);
    }
  }

  succeed({ verdict, ...published }: Read<wire.Published>): void {
    const defaults = { epoch: "", seq: 0, time: 0, survive: "", duplicate: false, text: this.draft.text ?? "" };
    this.onSettled?.();
    this.resolve({ ...defaults, ...published, key: this.key, masked: !!verdict });
  }

  fail(error: BarrageError, outcome: BarrageError["outcome"] = "not_sent"): void {
    const inDoubt = this.maybeSent || this.inFlight;
    this.onSettled?.(inDoubt);
    this.reject(withDetails(error, { key: this.key, outcome: inDoubt ? "unknown" : outcome }));
  }
}

/** What the caller knows about a publish besides its content. */
export interface Circumstances {
  /** Who wrote it, if that was before a reload. */
  author?: Author;
  /** An earlier attempt may have reached the server. */
  maybeSent?: boolean;
  /** The publish fails with this error and is not sent. */
  refusal?: BarrageError;
  /** The epoch of `replyTo`, if the message names none. */
  epoch?: string;
}

function sequenceOf({ sequences }: Session, room: string): Sequence {
  const sequence = sequences.get(room) ?? { pausedUntil: 0, order: 0, open: 0, maxOpen: maxPending, refusals: 0 };
  sequences.set(room, sequence);
  return sequence;
}

/**
 * After a temporary error, the server also rejects the publishes that follow. Once all have their replies, back off and resend
 * from the rejected order number: one publish at first, with the window growing by one for each reply.
 */
function pauseSequence(sequence: Sequence, order: number, retryAfter?: number) {
  const pause = retryAfter ?? backOff(minRetryBackoff, maxRetryBackoff, sequence.refusals);
  const jitter = between(0, retryAfter === undefined ? pause : Math.min(pause, maxJitter));

  if (sequence.open === 0) sequence.refusals++;
  sequence.order = Math.min(sequence.order, order - 1);
  sequence.maxOpen = 1 - sequence.open; // reaches 1 only when no publish is in flight
  sequence.pausedUntil = Math.max(sequence.pausedUntil, now() + pause + jitter);
}

export class Outbox {
  /** Oldest first. */
  readonly pending = new Set<Publish>();
  /** The keys of the last publishes that failed with an unknown outcome. The refusal of a retry does not settle that. */
  private keysInDoubt: string[] = [];

  constructor(private readonly link: Link) {}

  /** Never throws: errors are the outcome of the result. */
  add(room: string, message: string | Draft, options: PublishOptions, circumstances: Circumstances): Publish {
    const { author = this.link.author, maybeSent = false, refusal, epoch } = circumstances;
    const publish = new Publish(room, options.key ?? randomKey(), author);
    publish.maybeSent = maybeSent || this.keysInDoubt.includes(publish.key);

    try {
      publish.prepare(message, options, epoch);
    } catch (error) {
      publish.fail(error instanceof BarrageError ? error : new BarrageError("malformed", `${error}`));
      return publish;
    }

    const full = this.pending.size >= maxPending;
    const error =
      this.link.endedBy ?? refusal ?? (full && temporary("overloaded", `${maxPending} publishes are already pending`));
    if (error) publish.fail(error);
    else this.enqueue(publish);
    return publish;
  }

  /** Sends the publishes that are ready, and fails those that have timed out or were aborted. */
  flush(due: Due): void {
    const { session, oldSession } = this.link;
    let freeSlots = session?.hello?.limits?.outstanding ?? defaultOutstanding;
    for (const publish of this.pending) {
      if (publish.deadline.signal?.aborted) {
        publish.fail(aborted("publish"));
      } else if (due(publish.deadline.at)) {
        publish.fail(timedOut("publish_timeout", "publish", publish.lastError, offlineCause(this.link)));
      } else if (publish.inFlight) {
        freeSlots--;
      } else if (session && !oldSession && freeSlots > 0) {
        // The old session must be gone: publishes to one room must never be in flight on two connections at once.
        const sequence = sequenceOf(session, publish.room);
        if (sequence.open >= sequence.maxOpen || !due(sequence.pausedUntil)) continue;

        freeSlots--;
        this.send(session, sequence, publish);
      }
    }
  }

  fail(error: BarrageError): void {
    for (const publish of this.pending) publish.fail(error);
  }

  pendingIn(room: string): Publish[] {
    return [...this.pending].filter((publish) => publish.room === room);
  }

  /** Fails the publishes that could otherwise go out in another user's name. */
  checkAuthors(): void {
    for (const publish of this.pending) {
      const error = checkAuthor(publish.author, this.link.actingUser);
      if (error) publish.fail(error);
    }
  }

  private enqueue(publish: Publish): void {
    const stopListening = onAbort(publish.deadline.signal, () => this.link.tick());
    publish.onSettled = (inDoubt) => {
      if (inDoubt) this.keysInDoubt = [...this.keysInDoubt.slice(1 - maxPending), publish.key];
      stopListening();
      this.pending.delete(publish);
    };
    this.pending.add(publish);
    this.link.tick();
  }

  private send(session: Session, sequence: Sequence, publish: Publish): void {
    const unsupported = checkFeature(session, { publish: publish.encoded });
    if (unsupported) return publish.fail(unsupported);

    sequence.order++;
    const { order } = sequence;
    sequence.open++;
    publish.inFlight = true;

    const timeout = Math.max(1, publish.deadline.at - now()); // 0 would mean the server's default
    session.send({ publish: { ...publish.encoded, order, timeout_ms: timeout } }, (error, reply) => {
      publish.inFlight = false;
      sequence.open--;

      const isFinal = error ? !error.temporary : !!reply?.published;
      if (isFinal) {
        sequence.maxOpen++;
        sequence.refusals = 0;
        if (error) publish.fail(error, error.code === "expired" ? "not_sent" : "refused");
        else publish.succeed(reply?.published ?? {});
      } else this.delay(publish, sequence, order, error);
      this.link.tick();
    });
  }

  /** Prepares the retry of a publish after a temporary error, or after a lost connection if `error` is absent. */
  private delay(publish: Publish, sequence: Sequence, order: number, error?: BarrageError): void {
    publish.maybeSent ||= !error || inconclusiveCodes.includes(error.code);

    // If a limit outlasts the deadline, the user should hear of it now.
    const wait = error && rateLimitCodes.includes(error.code) ? error.retryAfter : undefined;
    if (error && wait && now() + wait >= publish.deadline.at) {
      pauseSequence(sequence, order, 0);
      return publish.fail(error, "refused");
    }

    // After `settings_changed`, retry at once, because the edge has the new settings by now. If it refuses again, back
    // off.
    const atOnce = error?.code === "settings_changed" && sequence.refusals === 0;
    pauseSequence(sequence, order, atOnce ? 0 : error?.retryAfter);

    if (!error || error.code === "out_of_order") return; // the cause is the error of an earlier publish
    for (const waiting of this.pending) {
      if (waiting.room === publish.room) waiting.lastError = `The last error was: ${error.message}`;
    }
    if (wait) publish.onDelayed?.(Date.now() + wait);
  }
}
