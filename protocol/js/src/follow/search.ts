// Finds the messages around a moment.
import type { Screen } from "../delay.js";
import type { BarrageError, Page } from "../types.js";

/** How many messages from before the moment are shown. */
const contextMessages = 50;
export const pageSize = 200;
/** How often a read is repeated because the oldest messages have just left the history. */
const trimmedTries = 3;

/** Reads from a seq, or from the oldest message that viewers still get. */
export async function pageFrom<T>(screen: Screen<T>, seq: number, signal: AbortSignal, limit = pageSize): Promise<Page<T>> {
  let from = seq;
  for (let tries = 1; ; tries++) {
    try {
      const page = await screen.history({ from, limit, signal });
      if (!page.floor || page.floor <= from) return page;
      from = page.floor; // a moderator also gets the messages that a clearing has hidden
    } catch (thrown) {
      const { code, first } = thrown as BarrageError;
      if (code !== "trimmed" || !first || tries >= trimmedTries) throw thrown;
      from = first;
    }
  }
}

/** The time of the first message that can be ahead of the moment, as history takes it. */
export const firstTimeAfter = (moment: number) => Math.max(Math.floor(moment) + 1, 0);

/** Whether a read by time has failed because the server is too old for it. */
export const lacksHistoryByTime = (error: unknown) => ["unsupported", "bad_argument"].includes((error as BarrageError).code);

/** Reads a page that starts a little before the moment. */
export async function pageAround<T>(screen: Screen<T>, moment: number, signal: AbortSignal): Promise<Page<T>> {
  try {
    return await screen.history({ time: firstTimeAfter(moment), earlier: contextMessages, limit: pageSize, signal });
  } catch (thrown) {
    if (!lacksHistoryByTime(thrown)) throw thrown;
    return searchAround(screen, moment, signal);
  }
}

/** Older servers read history only by seq, so this takes a binary search. */
async function searchAround<T>(screen: Screen<T>, moment: number, signal: AbortSignal): Promise<Page<T>> {
  const newest = await screen.history({ limit: 1, signal });
  if (newest.messages.length === 0) return newest;

  // The first message after the moment is in low…high. The search leaves out the start, which the context covers anyway.
  let low = newest.first + contextMessages;
  let high = newest.head + 1;
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    const [message] = (await pageFrom(screen, middle, signal, 1)).messages;
    if (message && message.time > moment) high = middle;
    else low = middle + 1;
  }

  return pageFrom(screen, low - contextMessages, signal);
}
