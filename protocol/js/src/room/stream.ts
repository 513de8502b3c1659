// A lossless stream of a room's messages and gaps, for consumers of any speed.
import type { BarrageError } from "../errors.js";
import type * as wire from "../frames.js";
import { maxHistory } from "../limits.js";
import { maxRetryBackoff } from "../times.js";
import type { Arrival, Message, Page } from "../types.js";
import { type Position, positionAfter } from "./position.js";

/** Arrivals, and the position just before them. Without arrivals, it only wakes the stream. */
export interface Received<T> {
  readonly after?: Position;
  readonly arrivals: readonly Arrival<T>[];
  /** The room has lost its messages after `after`, and will give their seqs to others. */
  readonly rewound?: boolean;
}

export interface Source<T> {
  ended(): boolean;
  /** The last position that the room has received. */
  position(): Position | undefined;
  moderates(): boolean;
  /** Waits for the room to receive something. */
  next(): Promise<Received<T>>;
  page(query: wire.History): Promise<Page<T>>;
  unlessIgnored(message: Message<T>): Message<T>;
}

const isBehind = (at: Position, other: Position) => at.epoch !== other.epoch || at.seq < other.seq;

/**
 * Yields everything after `start`. While the consumer is waiting, arrivals come from `next`. Those that arrive while it is busy are
 * fetched from history later, so nothing is buffered.
 */
export async function* stream<T>(source: Source<T>, start?: Position): AsyncGenerator<Arrival<T>> {
  let at = start;
  while (!source.ended()) {
    const end = source.position();
    let arrivals: readonly Arrival<T>[];
    if (at && end && isBehind(at, end)) arrivals = await fetchMissed(source, at, end);
    else {
      const received = await source.next();
      if (received.rewound) at = received.after;
      at ??= received.after;
      arrivals = following(at, received);

      // A moderator's program must miss nothing, so it gets the messages of such a gap from history.
      const skipped = source.moderates() ? arrivals.findIndex(({ gap }) => gap?.reason === "slow") : -1;
      if (skipped >= 0) arrivals = arrivals.slice(0, skipped);
    }

    for (const arrival of arrivals) {
      if (source.ended()) return;
      at = positionAfter(arrival);
      yield arrival.message ? { message: source.unlessIgnored(arrival.message) } : arrival;
    }
  }
}

/**
 * Returns the arrivals after the stream's position `at`. After a join, they may begin before it or beyond it. If they
 * begin beyond it, none are returned, and the stream catches up from history instead.
 */
function following<T>(at: Position | undefined, { after, arrivals }: Received<T>): readonly Arrival<T>[] {
  if (!at || !after) return arrivals;
  return isBehind(at, after) ? [] : arrivals.filter((arrival) => isBehind(at, positionAfter(arrival)));
}

async function fetchMissed<T>(source: Source<T>, at: Position, { epoch, seq }: Position): Promise<Arrival<T>[]> {
  if (epoch !== at.epoch) return [{ gap: { first: 1, reason: "epoch", epoch } }];

  const first = at.seq + 1;
  const trimmed = (last: number) => [{ gap: { first, last, reason: "trimmed", epoch } }];
  try {
    const { messages } = await source.page({ from: first, limit: Math.min(seq - at.seq, maxHistory), epoch });
    return messages.length > 0 ? messages.map((message) => ({ message })) : trimmed(seq);
  } catch (thrown) {
    const error = thrown as BarrageError;
    if (source.ended()) return [];
    if (error.code === "trimmed") return trimmed(error.first ? error.first - 1 : seq);

    // `future`: the edge does not have these messages yet.
    if (!error.temporary && error.code !== "future") throw error;
    await new Promise((resolve) => setTimeout(resolve, error.retryAfter ?? maxRetryBackoff));
    return [];
  }
}
