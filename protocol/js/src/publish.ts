// Publishes on their way. Each is sent under its key until it is answered for good or its time is over, over however many
// connections that takes; those to one room keep their order (docs/protocol.md, section 5).
import { maxPending } from "./bounds.js";
import { randomKey, size, toBase64 } from "./bytes.js";
import { after, now } from "./clock.js";
import type { Core, Outbox, Publish } from "./core.js";
import { BarrageError, temporary as passing } from "./errors.js";
import type * as wire from "./frames.js";
import { maxClientFrame, maxPublishTimeout } from "./limits.js";
import type { Ack } from "./types.js";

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

export const outbox = (core: Core): Outbox => {
  const queue = new Set<Pending>(); // oldest first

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
        if (queue.size > maxPending) throw passing("overloaded");
        p.asSent = { ...draft, room, key, text: `${draft.text ?? ""}`, data: draft.data && toBase64(draft.data) };
        // A frame that is too large would end the connection.
        if (size(JSON.stringify(p.asSent)) > maxClientFrame - 99) throw new BarrageError("too_large");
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
        if (due(p.endsAt)) p.end(passing("publish_timeout", `No answer. ${p.lastWord ?? ""}`));
        // Publishes to one room must never travel on two connections at once.
        else if (p.underWay) free--;
        else if (session && !old && free > 0) {
          const sequence = (session.sequences[`${p.room} `] ??= { heldUntil: 0, order: 0, open: 0, maxOpen: maxPending });
          if (sequence.open >= sequence.maxOpen || !due(sequence.heldUntil)) continue;
          const order = ++sequence.order;
          sequence.open++;
          free--;
          p.underWay = true;
          session.send({ publish: { ...p.asSent, order, timeout_ms: p.endsAt - now() } }, (refused, { published } = {}) => {
            const { status = 0, temporary = !published, retryAfter = 100, message } = refused ?? {};
            p.underWay = false;
            sequence.open--;
            if (temporary) {
              p.lastWord = message;
              // It may have been accepted.
              p.doubtful ||= !refused || (status > 203 && status < 207);
              // Those behind it are refused too. When all have their answers, and after a pause, they are sent again with it,
              // from its number on: one first, and one more at once with each answer.
              sequence.order = Math.min(sequence.order, order - 1);
              sequence.maxOpen = 1 - sequence.open;
              sequence.heldUntil = Math.max(sequence.heldUntil, after(retryAfter));
            } else {
              sequence.maxOpen++;
              if (refused) p.end(refused, status === 110 ? "not_sent" : "refused");
              else {
                queue.delete(p);
                p.succeed({
                  duplicate: false,
                  time: 0,
                  text: p.asSent.text,
                  ...published,
                  key: p.key,
                  masked: !!published!.verdict,
                } as Ack);
              }
            }
            core.tick();
          });
        }
      }
    },
    fail(error) {
      queue.forEach((p) => p.end(error));
    },
  };
};
