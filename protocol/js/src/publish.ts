// Publishes on their way. Each is sent under its key until it is answered for good or its time is over, over however many
// connections that takes; those to one room keep their order (docs/reference/protocol.md, section 5).
import { maxPending } from "./bounds.js";
import { randomKey, size, toBase64 } from "./bytes.js";
import { after, backOff, now } from "./clock.js";
import type { Core, Outbox, Publish } from "./core.js";
import { BarrageError, temporary } from "./errors.js";
import type * as wire from "./frames.js";
import { maxClientFrame, maxPublishTimeout } from "./limits.js";
import type { Sequence, Session } from "./session.js";
import { firstPublishPause, longestRetryPause } from "./times.js";
import type { Ack, Draft } from "./types.js";

/** Bytes that a frame needs besides the publish: its id, order and timeout. */
const envelope = 99;

/** Temporary refusals after which the message may be stored nevertheless. */
const inconclusive: readonly string[] = ["unavailable", "timeout", "draining"];

interface Pending extends Publish {
  outcome: Promise<Ack>;
  asSent: wire.Publish;
  endsAt: number; // `triedUntil`, by a clock that nobody sets
  underWay?: boolean; // and not answered
  doubtful: boolean; // what became of an earlier attempt is not known
  lastWord?: string; // what the last temporary refusal said
  succeed(ack: Ack): void;
  end(error: BarrageError, outcome?: BarrageError["outcome"]): void;
}

/** The publish as it is sent. Throws if it cannot be sent. */
function encode(room: string, key: string, draft: Draft): wire.Publish {
  const { text, data } = draft;
  if (data && (typeof data !== "object" || typeof data.length !== "number")) {
    throw new BarrageError("malformed", "The data of a message must be a Uint8Array", {
      hint: "Encode it first, for example with new TextEncoder().encode(JSON.stringify(value)).",
    });
  }
  const publish = { ...draft, room, key, text: `${text ?? ""}`, data: data && toBase64(data) };
  // A frame that is too large would end the connection.
  const bytes = size(JSON.stringify(publish)) + envelope;
  if (bytes > maxClientFrame) {
    throw new BarrageError("too_large", `The message takes ${bytes} bytes as JSON, and a frame may have ${maxClientFrame}`);
  }
  return publish;
}

function sequenceOf({ sequences }: Session, room: string): Sequence {
  const sequence = sequences.get(room) ?? { heldUntil: 0, order: 0, open: 0, maxOpen: maxPending, refusals: 0 };
  sequences.set(room, sequence);
  return sequence;
}

/**
 * After a temporary refusal, the publishes behind it are refused too. When all have their answers, and after a pause, they are sent
 * again from its number on: one first, and one more at once with each answer.
 */
function holdBack(sequence: Sequence, order: number, retryAfter?: number) {
  const pause = retryAfter ?? backOff(firstPublishPause, longestRetryPause, sequence.refusals);
  if (!sequence.open) sequence.refusals++;
  sequence.order = Math.min(sequence.order, order - 1);
  sequence.maxOpen = 1 - sequence.open;
  sequence.heldUntil = Math.max(sequence.heldUntil, after(pause));
}

export const outbox = (core: Core): Outbox => {
  const queue = new Set<Pending>(); // oldest first

  const send = (session: Session, sequence: Sequence, p: Pending) => {
    const order = ++sequence.order;
    sequence.open++;
    p.underWay = true;
    session.send({ publish: { ...p.asSent, order, timeout_ms: p.endsAt - now() } }, (refused, { published } = {}) => {
      p.underWay = false;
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
            text: p.asSent.text,
            ...published,
            key: p.key,
            masked: !!published?.verdict,
          } as Ack);
        }
      } else {
        // Without a refusal, the connection has ended.
        p.lastWord = refused?.message;
        p.doubtful ||= !refused || inconclusive.includes(refused.code);
        holdBack(sequence, order, refused?.retryAfter);
      }
      core.tick();
    });
  };

  const expire = (p: Pending) => {
    const last = p.lastWord ? `. The last answer was: ${p.lastWord}` : "";
    const offline = core.currentSession ? "" : ". There is no connection";
    const cause = core.state.error ? `: ${core.state.error.message}` : "";
    p.end(temporary("publish_timeout", `The publish got no final answer in time${last}${offline && offline + cause}`));
  };

  return {
    unanswered: queue,
    add(room, draft, { timeout, key = randomKey() } = {}, doubtful) {
      const patience = Math.min(timeout || 30_000, maxPublishTimeout);
      const p = { room, key, draft, doubtful, triedUntil: Date.now() + patience, endsAt: now() + patience } as Pending;
      p.outcome = new Promise((resolve, reject) => {
        p.succeed = resolve;
        p.end = (error, outcome = "not_sent") => {
          queue.delete(p);
          reject(
            new BarrageError(error.code, error.message, {
              ...error,
              key,
              outcome: p.doubtful || p.underWay ? "unknown" : outcome,
            }),
          );
        };
      });
      p.outcome.catch(() => {}); // nobody has to look at it
      queue.add(p);
      try {
        if (core.endedBy) throw core.endedBy;
        if (queue.size > maxPending) throw temporary("overloaded", `${maxPending} publishes already wait for an answer`);
        p.asSent = encode(room, key, draft);
        core.tick();
      } catch (error) {
        p.end(error instanceof BarrageError ? error : new BarrageError("malformed", `${error}`));
      }
      return p;
    },
    pump(due) {
      const { currentSession: session, old } = core;
      let free = session?.hello!.limits?.outstanding ?? 64; // places for unanswered ones
      for (const p of queue) {
        if (due(p.endsAt)) expire(p);
        else if (p.underWay) free--;
        // Publishes to one room must never travel on two connections at once.
        else if (session && !old && free > 0) {
          const sequence = sequenceOf(session, p.room);
          if (sequence.open >= sequence.maxOpen || !due(sequence.heldUntil)) continue;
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
