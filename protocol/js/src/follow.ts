// Syncs chat with the video: each message is delayed until playback reaches the time at which it was published.
import { type Delayable, delay } from "./delay.js";
import { maxLiveDelay } from "./times.js";
import type { Arrival, Off, Room } from "./types.js";

/** How often the player's clock is polled, in milliseconds. */
const pollInterval = 100;
/** A jump of more than this many milliseconds counts as a seek. Forward jumps count only in a recording. */
const seekBack = 2000;
const seekForward = 10_000;
/** The delay before a failed history request is retried, in milliseconds. */
const historyRetryDelay = 10_000;
/** A clock value below this is a playback position, not a date. */
const earliestDate = 1e11;
/** How many messages from before the seek target are shown. */
const context = 50;
/** The history page size, and the queue length at which the next page is fetched. */
const pageSize = 200;
const lowWater = 50;
/** The maximum queue length. Above it, the oldest messages are shown early. */
const maxWaiting = 5000;

export interface FollowOptions {
  /** Milliseconds to add to the player's date, to correct for a slow encoder clock. */
  offset?: number;
}

/**
 * Delays each of a room's messages until `clock` reaches its time. This applies to `room.messages`, events and React.
 *
 * `clock` returns the wall-clock time of the current video frame, as a Date or in Unix milliseconds: for example `() =>
 * hls.playingDate` or `() => player.getPlayheadTimeAsDate()`. While it returns null or undefined, messages are not delayed. The
 * user's own messages and retractions are never delayed.
 *
 * Returns a function that stops following.
 */
export function follow<T>(room: Room<T>, clock: () => Date | number | null | undefined, { offset = 0 }: FollowOptions = {}): Off {
  let queue: Arrival<T>[] = [];
  /** The last seq that is queued or shown, and the newest seq in the room. */
  let at = 0;
  let head = 0;
  /** The player is far behind live. Messages beyond the queue are fetched from history when they are due. */
  let recorded = false;
  /** The earliest server time for the next history request. */
  let nextFetchAt = 0;
  let last = Infinity;

  const setDelayer = (room as Room<T> & Delayable<T>)[delay];
  const read = (from?: number, limit = 1) => room.history({ from, limit });
  const shown = setDelayer((arrivals) => {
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
    poll();
  });

  /** Fetches the next page of history or, after a seek, the page around `moment`. */
  async function load(moment?: number) {
    nextFetchAt = Infinity;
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
      if (!nextFetchAt) return;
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
      nextFetchAt = 0;
      poll();
    } catch {
      // If history is unavailable, fall back to live messages.
      recorded = false;
      nextFetchAt = shown.now() + historyRetryDelay;
    }
  }

  /** Whether the player has jumped to a time that the queue does not cover. Infinity means that the player has no date. */
  function hasJumped(moment: number, live: number) {
    const ahead = moment - last;
    if (Number.isFinite(ahead) && ahead < -seekBack) return true;
    if (recorded) return ahead > seekForward;
    return moment < live && moment !== last;
  }

  function poll() {
    let moment = Infinity;
    try {
      const time = +clock()! + offset;
      if (time > earliestDate) moment = time;
    } catch {} // the player was destroyed
    const now = shown.now();
    const live = now - maxLiveDelay;
    if (now > nextFetchAt) {
      const jumped = hasJumped(moment, live);
      last = moment;
      if (jumped) load(moment);
      else if (at < head) {
        if (queue.length <= lowWater) load();
      } else if (moment > live) recorded = false;
    }
    const due = recorded || moment > live ? moment : live;
    for (const { message } of [...queue]) {
      // A timestamp far in the future comes from a server with a wrong clock; do not wait for it.
      if (message?.time! > due && message!.time < now + maxLiveDelay && queue.length <= maxWaiting) break;
      shown.show([queue.shift()!]);
    }
  }

  const timer = setInterval(poll, pollInterval);
  return () => {
    clearInterval(timer);
    nextFetchAt = 0;
    setDelayer();
    if (recorded) {
      shown.replace([]);
      room.older().catch(() => {});
    } else shown.show(queue);
  };
}
