// Everything that happens in a room, for a loop that takes its time.
import type * as wire from "./frames.js";
import { maxHistory } from "./limits.js";
import type { Arrival, Page } from "./types.js";

export interface Position {
  epoch: string;
  seq: number;
}

/** Where one goes on behind an arrival. */
export const behind = <T>(a: Arrival<T>): Position => a.message ?? { epoch: a.gap!.epoch, seq: a.gap!.last ?? 0 };

/**
 * Yields what follows `at`. What arrives while the loop waits is handed over by `next`; what arrives while it works is read from
 * history when its turn has come, so nothing has to be kept. `last` is the place of what has arrived, or null when that is to end.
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
        // Future: the edge has not heard of them yet.
        else if (error.temporary || error.code === "future")
          await new Promise((resolve) => setTimeout(resolve, error.retryAfter ?? 1000));
        else throw error;
      }
    }
    for (const arrival of arrivals) {
      at = behind(arrival);
      yield arrival;
    }
  }
}
