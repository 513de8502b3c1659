// Chat in step with the picture: messages wait until the player shows the moment at which they were written.
import { type Paced, pace } from "./pace.js";
import { longestHold } from "./times.js";
import type { Arrival, Off, Room } from "./types.js";

/** Milliseconds between two looks at the player's clock. */
const lookEvery = 100;
/** A jump of that clock by more milliseconds than these is a seek. Forward, that holds only in a recording. */
const seekBack = 2000;
const seekForward = 10_000;
/** Milliseconds until history is tried again after an error. */
const historyPause = 10_000;
/** A smaller value of the clock is a position in the video, and not a date. */
const earliestDate = 1e11;
/** Messages from before a seek's target that are shown too. */
const context = 50;
/** Messages that are read from history at once, and how few may be waiting before the next ones are read. */
const pageSize = 200;
const lowWater = 50;
/** Messages that may wait. Above that, the oldest are shown early. */
const maxWaiting = 5000;

export interface FollowOptions {
  /** Milliseconds that are added to the player's date, where the encoder's clock is slow. */
  offset?: number;
}

/**
 * Holds the messages of a room until `clock` has come to their time: in `room.messages`, in the events, and in React. `clock` is
 * the time of day that the player shows, as `() => hls.playingDate` or `() => player.getPlayheadTimeAsDate()`, as a Date or in
 * milliseconds; while it is nothing, messages are not held. One's own are shown at once, and retractions act at once. The
 * function that is returned ends it.
 */
export function follow<T>(room: Room<T>, clock: () => Date | number | null | undefined, { offset = 0 }: FollowOptions = {}): Off {
  let queue: Arrival<T>[] = [];
  /** The seq up to which messages wait or are shown, and the newest that there is. */
  let at = 0;
  let head = 0;
  /** The player is far behind. What does not follow on the queue is read from history when its time comes. */
  let recorded = false;
  /** When history may be read, in the server's time. */
  let free = 0;
  let last = Infinity;

  const paced = (room as Room<T> & Paced<T>)[pace];
  const read = (from?: number, limit = 1) => room.history({ from, limit });
  const shown = paced((arrivals) => {
    for (const arrival of arrivals) {
      const { seq, sender, retracts = 0, purge = 0 } = arrival.message ?? { seq: arrival.gap!.last ?? 0 };
      const next = at >= head && (seq > at || !seq);
      head = seq;
      if (next) at = seq;
      if (retracts || sender === shown.user()) {
        queue = queue.filter(({ message }) => message?.seq !== retracts && message?.sender !== purge);
        shown.show([arrival]);
      } else if (next) queue.push(arrival);
    }
    look();
  });

  /** Reads on in history; after a seek from around that moment. */
  async function load(moment?: number) {
    free = Infinity;
    try {
      let from = at + 1;
      if (moment) {
        ({ first: from, head } = await read());
        from += context;
        for (let end = head + 1; from < end; ) {
          const middle = from + ((end - from) >> 1);
          const [message] = (await read(middle)).messages;
          if (message?.time! > moment) end = middle;
          else from = middle + 1;
        }
        from -= context;
      }
      const { messages } = await read(from, pageSize);
      if (!free) return;
      if (moment) {
        recorded = true;
        queue = [];
        shown.replace([]);
      }
      at = head;
      for (const message of messages) {
        queue.push({ message });
        at = message.seq;
      }
      free = 0;
      look();
    } catch {
      // Without history, what comes live is better than nothing.
      recorded = false;
      free = shown.now() + historyPause;
    }
  }

  /** Whether the player has gone to a moment that the queue does not cover. Infinity stands for a player without a date. */
  function hasJumped(moment: number, live: number) {
    const ahead = moment - last;
    if (Number.isFinite(ahead) && ahead < -seekBack) return true;
    if (recorded) return ahead > seekForward;
    return moment < live && moment !== last;
  }

  function look() {
    let moment = Infinity;
    try {
      const time = +clock()! + offset;
      if (time > earliestDate) moment = time;
    } catch {} // the player is gone
    const now = shown.now();
    const live = now - longestHold;
    if (now > free) {
      const jumped = hasJumped(moment, live);
      last = moment;
      if (jumped) load(moment);
      else if (at < head) {
        if (queue.length <= lowWater) load();
      } else if (moment > live) recorded = false;
    }
    const due = recorded || moment > live ? moment : live;
    for (const { message } of [...queue]) {
      // What is from the future has the time of a server whose clock is wrong.
      if (message?.time! > due && message!.time < now + longestHold && queue.length <= maxWaiting) break;
      shown.show([queue.shift()!]);
    }
  }

  const timer = setInterval(look, lookEvery);
  return () => {
    clearInterval(timer);
    free = 0;
    paced();
    if (recorded) {
      shown.replace([]);
      room.older().catch(() => {});
    } else shown.show(queue);
  };
}
