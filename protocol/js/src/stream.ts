// A lossless stream of a room's messages and gaps, for consumers of any speed.
import type * as wire from "./frames.js";
import { maxHistory } from "./limits.js";
import type { Arrival, Page } from "./types.js";

export interface Position {
  epoch: string;
  seq: number;
}

/** The position after an arrival. */
export const positionAfter = <T>(a: Arrival<T>): Position => a.message ?? { epoch: a.gap!.epoch, seq: a.gap!.last ?? 0 };

/**
 * Yields everything after `at`. While the consumer is waiting, arrivals come from `next`. Those that arrive while it is busy are
 * fetched from history later, so nothing is buffered. `last` returns the latest position, or null to end the stream.
 */
export async function* stream<T>(
  at: Position | undefined,
  last: () => Position | undefined | null,
  next: () => Promise<readonly Arrival<T>[]>,
  page: (query: wire.History) => Promise<Page<T>>,
): AsyncGenerator<Arrival<T>> {
  for (let end = last(); end !== null; end = last()) {
    let arrivals: readonly Arrival<T>[] = [];
    if (!at || !end || (end.epoch === at.epoch && end.seq <= at.seq)) arrivals = await next();
    else {
      const { epoch, seq } = end;
      const first = at.seq + 1;
      try {
        if (epoch !== at.epoch) arrivals = [{ gap: { first: 1, reason: "epoch", epoch } }];
        else {
          const { messages } = await page({ from: first, limit: Math.min(seq - at.seq, maxHistory), epoch });
          arrivals = messages[0]
            ? messages.map((message) => ({ message }))
            : [{ gap: { first, last: seq, reason: "trimmed", epoch } }];
        }
      } catch (error: any) {
        if (error.code === "trimmed") arrivals = [{ gap: { first, last: error.first - 1, reason: "trimmed", epoch } }];
        // `future`: the edge does not have these messages yet.
        else if (error.temporary || error.code === "future")
          await new Promise((resolve) => setTimeout(resolve, error.retryAfter ?? 1000));
        else throw error;
      }
    }
    for (const arrival of arrivals) {
      at = positionAfter(arrival);
      yield arrival;
    }
  }
}
