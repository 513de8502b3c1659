// The outbox. Each publish is retried with the same key, across reconnects, until it gets a final reply or times out. Publishes
// to the same room stay in order (docs/reference/protocol.md, section 5).
import { maxPending } from "./bounds.js";
import { randomKey, size, toBase64 } from "./bytes.js";
import { after, backOff, now } from "./clock.js";
import type { Core, Outbox, Publish } from "./core.js";
import { BarrageError, temporary } from "./errors.js";
import type * as wire from "./frames.js";
import { maxClientFrame, maxPublishTimeout } from "./limits.js";
import type { Sequence, Session } from "./session.js";
import { minPublishBackoff, maxRetryBackoff } from "./times.js";
import type { Ack, Draft } from "./types.js";

/** Bytes reserved in a frame for the id, order and timeout. */
const envelope = 99;

/** Temporary errors after which the message may still have been stored. */
const inconclusive: readonly string[] = ["unavailable", "timeout", "draining"];

interface Pending extends Publish {
  outcome: Promise<Ack>;
  encoded: wire.Publish;
  endsAt: number; // `triedUntil` on the monotonic clock
  inFlight?: boolean; // sent and awaiting a reply
  maybeSent: boolean; // an earlier attempt has an unknown outcome
  lastError?: string; // the message of the last temporary error
  succeed(ack: Ack): void;
  end(error: BarrageError, outcome?: BarrageError["outcome"]): void;
}

/** Converts a draft to wire format. Throws if it cannot be sent. */
function encode(room: string, key: string, draft: Draft): wire.Publish {
  const { text, data } = draft;
  if (data && (typeof data !== "object" || typeof data.length !== "number")) {
    throw new BarrageError("malformed", "Message data must be a Uint8Array", {
      hint: "Encode it first, for example with new TextEncoder().encode(JSON.stringify(value)).",
    });
  }
  const publish = { ...draft, room, key, text: `${text ?? ""}`, data: data && toBase64(data) };
  // The server closes the connection on an oversized frame.
  const bytes = size(JSON.stringify(publish)) + envelope;
  if (bytes > maxClientFrame) {
    throw new BarrageError("too_large", `The message is ${bytes} bytes as JSON; the frame limit is ${maxClientFrame}`);
  }
  return publish;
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
  const pause = retryAfter ?? backOff(minPublishBackoff, maxRetryBackoff, sequence.refusals);
  if (!sequence.open) sequence.refusals++;
  sequence.order = Math.min(sequence.order, order - 1);
  sequence.maxOpen = 1 - sequence.open;
  sequence.pausedUntil = Math.max(sequence.pausedUntil, after(pause));
}

export const outbox = (core: Core): Outbox => {
  const queue = new Set<Pending>(); // oldest first

  const send = (session: Session, sequence: Sequence, p: Pending) => {
    const order = ++sequence.order;
    sequence.open++;
    p.inFlight = true;
    session.send({ publish: { ...p.encoded, order, timeout_ms: p.endsAt - now() } }, (refused, { published } = {}) => {
      p.inFlight = false;
      sequence.open--;
      if (published || (refused && !refused.temporary)) {
        sequence.maxOpen++;
        sequence.refusals = 0;
        if (refused) p.end(refused, refused.code === "expired" ? "not_sent" : "refused");
        else {
          queue.delete(p);
          p.succeed({
            duplicate: false,
            time: 0,
            text: p.encoded.text,
            ...published,
            key: p.key,
            masked: !!published?.verdict,
          } as Ack);
        }
      } else {
        // No error means that the connection was lost.
        p.lastError = refused?.message;
        p.maybeSent ||= !refused || inconclusive.includes(refused.code);
        pauseSequence(sequence, order, refused?.retryAfter);
      }
      core.tick();
    });
  };

  const expire = (p: Pending) => {
    const last = p.lastError ? `. The last error was: ${p.lastError}` : "";
    const offline = core.currentSession ? "" : ". There is no connection";
    const cause = core.state.error ? `: ${core.state.error.message}` : "";
    p.end(temporary("publish_timeout", `The publish timed out${last}${offline && offline + cause}`));
  };

  return {
    pending: queue,
    add(room, draft, { timeout, key = randomKey() } = {}, maybeSent) {
      const timeoutMs = Math.min(timeout || 30_000, maxPublishTimeout);
      const p = { room, key, draft, maybeSent, triedUntil: Date.now() + timeoutMs, endsAt: now() + timeoutMs } as Pending;
      p.outcome = new Promise((resolve, reject) => {
        p.succeed = resolve;
        p.end = (error, outcome = "not_sent") => {
          queue.delete(p);
          reject(
            new BarrageError(error.code, error.message, {
              ...error,
              key,
              outcome: p.maybeSent || p.inFlight ? "unknown" : outcome,
            }),
          );
        };
      });
      p.outcome.catch(() => {}); // callers may ignore the promise
      queue.add(p);
      try {
        if (core.endedBy) throw core.endedBy;
        if (queue.size > maxPending) throw temporary("overloaded", `${maxPending} publishes are already pending`);
        p.encoded = encode(room, key, draft);
        core.tick();
      } catch (error) {
        p.end(error instanceof BarrageError ? error : new BarrageError("malformed", `${error}`));
      }
      return p;
    },
    flush(due) {
      const { currentSession: session, old } = core;
      let free = session?.hello!.limits?.outstanding ?? 64; // free slots for in-flight publishes
      for (const p of queue) {
        if (due(p.endsAt)) expire(p);
        else if (p.inFlight) free--;
        // Publishes to one room must never be in flight on two connections at once.
        else if (session && !old && free > 0) {
          const sequence = sequenceOf(session, p.room);
          if (sequence.open >= sequence.maxOpen || !due(sequence.pausedUntil)) continue;
          free--;
          send(session, sequence, p);
        }
      }
    },
    fail(error) {
      queue.forEach((p) => p.end(error));
    },
  };
};
