// Keeps a moderator's copy of the review queue up to date.
import type { BarrageError } from "../errors.js";
import type { Off, ReviewItem, ReviewQueue, Room } from "../types.js";

/** How many items are read. That is one page. */
const maxItems = 100;
/** Milliseconds between two reads. In a raid the queue changes far more often, and edges limit a user's reads. */
const minInterval = 250;
const retryDelay = 3000;

export function watchReview(room: Room<any>, call: (queue: ReviewQueue) => void): Off {
  let stopped = false;
  let items: ReviewItem[] = [];
  /** The state of the queue that `call` knows. */
  let reported: Room["state"]["review"];
  let busy = false;

  async function read(): Promise<ReviewItem[]> {
    const found = [];
    for await (const item of room.review()) {
      found.push(item);
      if (found.length === maxItems) break;
    }
    return found;
  }

  async function update(): Promise<void> {
    const { review } = room.state;
    // The queue must not stay on screen until the next read if the user no longer moderates.
    if (!review && busy && items.length > 0 && room.state.phase !== "left") {
      items = [];
      call({ items, waiting: 0 });
    }
    if (stopped || busy || review === reported) return;

    busy = true;
    let error: BarrageError | undefined;
    try {
      items = review?.waiting ? await read() : [];
      reported = review;
    } catch (thrown) {
      error = thrown as BarrageError;
    }
    if (stopped || room.state.phase === "left") return;

    const moderates = !!room.state.review;
    if (!moderates) items = [];

    // Stay busy for a while, then check whether the queue has changed in the meantime.
    setTimeout(
      () => {
        busy = false;
        void update();
      },
      error ? retryDelay : minInterval,
    );
    call({ items, waiting: moderates ? (review?.waiting ?? 0) : 0, error });
  }

  const off = room.on("state", update);
  void update();
  return () => {
    off();
    stopped = true;
  };
}
