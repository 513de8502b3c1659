// Buffers a room's messages in a queue until the player reaches their time. Near the live edge, the queue is fed by what the room
// receives. After a seek, and while the queue is behind the room, it is fed from history. A live viewer who arrives far behind
// has both: a page from the video's moment, then a hole that history fills as the video approaches it, then what the room receives.
import type { Delayer, Delivery, OlderSearch, Screen } from "../delay.js";
import { temporary } from "../errors.js";
import { afterRetraction } from "../room/message.js";
import type { Range } from "../room/view.js";
import { maxLiveDelay, maxSceneDelay } from "../times.js";
import type { BarrageError, Message, Page, Room } from "../types.js";
import { pageBeforeList, pageFromMoment } from "./older.js";
import { noDate, notStarted, type Player } from "./player.js";
import { pageAround, pageFrom, pageSize } from "./search.js";

/** How often the player's clock is polled, in milliseconds. */
const pollInterval = 100;
/** A jump of more than this many milliseconds counts as a seek. */
const seekBack = 2000;
const seekForward = 10_000;
/** The delay before a failed history request is retried, in milliseconds. */
const historyRetryDelay = 10_000;
/** The queue length at which the next page is fetched. */
const lowWater = 50;
/** The maximum queue length. Later messages are read from history when there is space for them. */
const maxWaiting = 5000;

const lastSeqOf = ({ message, gap }: Delivery<unknown>) => (message ? message.seq : (gap.last ?? 0));

export class Follower<T> implements Delayer<T> {
  private readonly screen: Screen<T>;
  private readonly timer = setInterval(() => this.poll(), pollInterval);
  private queue: Delivery<T>[] = [];
  /** The last seq that is queued or shown. */
  private queuedUpTo: number;
  /** The seqs below `queuedUpTo` that are still to be read. What is queued after them waits for them. */
  private hole?: Range;
  /** The newest seq in the room. */
  private head: number;
  /**
   * The player's time at the last poll, in Unix milliseconds. It is `notStarted` (-Infinity, so nothing is due) until
   * the player reports a date, and `noDate` (Infinity, so everything is due) if it reports none for a while.
   */
  private playerTime = notStarted;
  /** The viewer has chosen a time in the past. Otherwise a player that falls behind delays chat for a minute at most. */
  private playsRecording = false;
  /** The queue must be loaded again from history, around the player's time. */
  private seekWanted = false;
  /** Some messages are neither shown nor queued, and only the wanted seek will bring them. */
  private lacksMessages = false;
  /** The list must be topped up with older messages. */
  private fillWanted = true;
  /** Cancels the history request in progress, if there is one. */
  private loading?: AbortController;
  /** The earliest server time for the next history request. */
  private loadAt = 0;
  private stopped = false;

  constructor(
    private readonly room: Room<T>,
    private readonly player: Player,
    attach: (delayer: Delayer<T>) => Screen<T>,
  ) {
    this.screen = attach(this);
    this.head = this.screen.received();
    this.queuedUpTo = this.head;
    this.poll();
  }

  take(deliveries: readonly Delivery<T>[]): void {
    this.readPlayer();
    for (const delivery of deliveries) this.receive(delivery);
    this.poll();
  }

  readToMoment(search: OlderSearch<T>): Promise<Page<T> | undefined> | undefined {
    if (!this.lacksMoment(search.before)) return undefined;

    return pageFromMoment(this.dueUntil(), search).then((page) => {
      // If the list has started to show messages during the read, it is too late to leave a hole before them.
      const adjoins = page?.messages.some(({ seq }) => seq === search.before - 1);
      return page && (adjoins || this.lacksMoment(search.before)) ? page : pageBeforeList(search);
    });
  }

  /** Queues the messages of an older page that are ahead of the video, and returns the others. */
  delayOlder(older: readonly Message<T>[], before: number): readonly Message<T>[] {
    const next = (older[0]?.seq ?? before) + older.length;
    if (next < before) this.hole = { first: next, last: before - 1 };

    const due = this.dueUntil();
    const firstEarly = older.findIndex((message) => this.isEarly(message, due));
    if (firstEarly < 0) return older;

    // What lies beyond the queue will be read in its turn.
    this.enqueue(older.slice(firstEarly).filter(({ seq }) => seq <= this.queuedUpTo));
    return older.slice(0, firstEarly);
  }

  /**
   * Whether the message is ahead of the video. A timestamp far in the future comes from a server with a wrong clock,
   * and is not waited for.
   */
  isEarly({ time }: Message<T>, due = this.dueUntil()): boolean {
    return time > due && time < this.screen.now() + maxLiveDelay;
  }

  /** If a message that the list has skipped is ahead of the video, plans to reload the queue, and returns its seq. */
  takeBack(passed: readonly Message<T>[]): number | undefined {
    const due = this.dueUntil();
    const early = passed.find((message) => this.isEarly(message, due));
    if (!early) return undefined;

    if (!this.seekWanted) this.wantSeek();
    this.lacksMessages = true;
    return early.seq;
  }

  restart(seq: number): void {
    this.cancelLoading();
    this.queue = [];
    this.hole = undefined;
    this.queuedUpTo = seq;
    this.head = seq;
    this.playerTime = notStarted;
    this.playsRecording = false;
    this.seekWanted = false;
    this.fillWanted = true;
    this.loadAt = 0;
  }

  reload(): void {
    if (this.queue.length === 0 && !this.loading) return;
    this.wantSeek();
    this.lacksMessages = true;
  }

  stop(): void {
    if (this.stopped) return;

    this.stopped = true;
    clearInterval(this.timer);
    this.cancelLoading();
    this.screen.release();

    const queueHasHoles = !!this.hole || this.queuedUpTo < this.head || (this.seekWanted && this.lacksMessages);
    if (queueHasHoles) this.screen.showNewest();
    else this.screen.show(this.queue.map((delivery) => ({ ...delivery, live: false })));
  }

  /** Whether a live viewer has nothing from before this seq, which is ahead of the video. In a recording, a seek finds the moment. */
  private lacksMoment(before: number): boolean {
    if (this.stopped || this.hole || this.playsRecording || this.playerTime === notStarted) return false;

    const oldest = this.queue[0]?.message;
    return oldest?.seq === before && this.isEarly(oldest);
  }

  private receive(delivery: Delivery<T>): void {
    const { message } = delivery;
    const seq = lastSeqOf(delivery);
    // A delivery is queued only if it continues the queue without a hole. Otherwise it is read from history later.
    const isNext = this.queuedUpTo >= this.head && seq > this.queuedUpTo && this.queue.length < maxWaiting;
    this.head = Math.max(this.head, seq);
    if (isNext) this.queuedUpTo = seq;

    // Retractions and the user's own messages never wait for the player.
    if (message?.retracts) {
      this.queue = this.queue.map((waiting) =>
        waiting.message ? { ...waiting, message: afterRetraction(waiting.message, message) } : waiting,
      );
      this.screen.showEarly(delivery);
    } else if (message && message.sender === this.screen.user()) {
      this.screen.showEarly(delivery);
    } else if (isNext) {
      this.queue.push({ ...delivery, live: delivery.live || (!!message && message.time > this.playerTime) });
    }
  }

  private poll(): void {
    if (this.room.state.phase === "left") return this.stop();

    this.readPlayer();
    const isBehind = this.queuedUpTo < this.head;
    const isBackAtLive = !isBehind && !this.seekWanted && this.playerTime > this.liveEdge();
    if (isBackAtLive) this.playsRecording = false;

    if (this.canLoad()) {
      if (this.seekWanted) this.load({ seek: true });
      else if ((isBehind || this.hole) && this.runsLow()) this.load({ seek: false });
    }

    // A seek that is being loaded will replace the queue.
    if (!(this.seekWanted && this.loading)) this.showDue();

    if (this.fillWanted && !this.seekWanted && this.canLoad() && this.room.state.can.history) {
      this.fillWanted = false;
      this.screen.fill();
    }
  }

  /** Whether few messages are left before the hole, or before the end of the queue. */
  private runsLow(): boolean {
    const waiting = this.queue[lowWater];
    return !waiting || this.waitsForHole(waiting);
  }

  private waitsForHole(waiting: Delivery<T>): boolean {
    return !!this.hole && lastSeqOf(waiting) >= this.hole.first;
  }

  private canLoad(): boolean {
    if (this.loading || this.playerTime === notStarted) return false;
    return this.room.state.phase === "joined" && this.screen.now() >= this.loadAt;
  }

  /** Takes the player's time, and reacts if it has jumped. */
  private readPlayer(): void {
    const previous = this.playerTime;
    this.playerTime = this.player.read();
    if (this.playerTime === previous) return;

    if (this.playerTime === noDate) {
      if (this.playsRecording) this.wantSeek();
      return this.markLive();
    }

    const isFirstDate = !Number.isFinite(previous);
    const jumpedBack = !isFirstDate && this.playerTime < previous - seekBack;
    const jumpedForward = !isFirstDate && this.playerTime > previous + seekForward;
    const leftLive = !this.playsRecording && this.playerTime < this.liveEdge();

    // The screen may show messages that the player has not reached.
    if (isFirstDate || jumpedBack || leftLive) this.queue = [...this.screen.withdraw(this.playerTime), ...this.queue];

    if (isFirstDate || jumpedForward) this.markLive();
    else if (this.playerTime > previous + maxSceneDelay) this.markSkipped();

    // The messages of the new position may be only in the history.
    if (jumpedBack || leftLive || (this.playsRecording && (jumpedForward || isFirstDate))) this.wantSeek();
  }

  /** Sets `live` on the queued messages that are ahead of the player, and clears it on all others. */
  private markLive(): void {
    this.queue = this.queue.map((waiting) => ({ ...waiting, live: !!waiting.message && waiting.message.time > this.playerTime }));
  }

  /** After a short skip, or a late timer in a hidden tab, the messages about scenes that have passed are not live. */
  private markSkipped(): void {
    const sceneStart = this.playerTime - maxSceneDelay;
    const isSkipped = ({ message }: Delivery<T>) => !!message && message.time < sceneStart;
    this.queue = this.queue.map((waiting) => (isSkipped(waiting) ? { ...waiting, live: false } : waiting));
  }

  private wantSeek(): void {
    this.cancelLoading();
    // Keep the flag only if it belongs to a seek that is still pending.
    this.lacksMessages &&= this.seekWanted;
    this.seekWanted = true;
    this.playsRecording = true;
  }

  private cancelLoading(): void {
    this.loading?.abort();
    this.loading = undefined;
  }

  /** Reads one page of history: around the player's time for a seek, and otherwise the first messages that the queue lacks. */
  private async load({ seek }: { seek: boolean }): Promise<void> {
    const loading = new AbortController();
    const { signal } = loading;
    this.loading = loading;

    const hole = seek ? undefined : this.hole;
    const { first, last } = hole ?? { first: this.queuedUpTo + 1, last: Infinity };
    try {
      const page = await (seek
        ? pageAround(this.screen, this.playerTime, signal)
        : pageFrom(this.screen, first, signal, Math.min(pageSize, last - first + 1)));
      if (signal.aborted) return;
      if (page.epoch !== this.screen.epoch()) throw temporary("unavailable", "The page is of another epoch than the room");
      if (seek) this.seekTo(page);
      if (hole) this.fillHole(hole, page);
      else this.append(page);
    } catch (error) {
      if (signal.aborted) return;
      this.loadAt = this.screen.now() + historyRetryDelay;
      if (!(error as BarrageError).temporary) this.continueWithoutHistory();
    }

    this.loading = undefined;
    this.poll();
  }

  private seekTo({ epoch, head, messages }: Page<T>): void {
    const next = messages[0]?.seq ?? head + 1;
    this.seekWanted = false;
    this.queue = [];
    this.hole = undefined;
    this.queuedUpTo = next - 1;
    this.fillWanted = true;
    this.screen.seekTo(epoch, next);
  }

  private append({ epoch, head, messages }: Page<T>): void {
    const next = messages[0]?.seq ?? head + 1;
    if (next > this.queuedUpTo + 1) this.skipTo(next - 1, epoch, "trimmed");

    this.queue.push(...this.fromHistory(messages));
    this.queuedUpTo = next - 1 + messages.length;
    this.head = Math.max(this.head, this.queuedUpTo);
    if (messages.length === 0) this.loadAt = this.screen.now() + historyRetryDelay; // this edge is behind
  }

  private fillHole({ first, last }: Range, { head, messages }: Page<T>): void {
    const start = Math.min(messages[0]?.seq ?? head + 1, last + 1);
    if (start > first) this.insertGap({ first, last: start - 1 }, "trimmed");

    const next = Math.max(first, start + messages.length);
    this.hole = next <= last ? { first: next, last } : undefined;
    this.enqueue(messages.filter(({ seq }) => seq <= last));
    if (next === first) this.loadAt = this.screen.now() + historyRetryDelay; // this edge is behind
  }

  /** The user may not read history, so only what the room receives from now on can be shown. */
  private continueWithoutHistory(): void {
    this.seekWanted = false;
    if (this.hole) this.insertGap(this.hole, "slow");
    this.hole = undefined;
    if (this.queuedUpTo < this.head) this.skipTo(this.head, this.screen.epoch(), "slow");
  }

  private skipTo(last: number, epoch: string, reason: string): void {
    this.queue.push({ gap: { first: this.queuedUpTo + 1, last, reason, epoch }, live: false });
    this.queuedUpTo = last;
  }

  private insertGap({ first, last }: Range, reason: string): void {
    const index = this.queue.filter((waiting) => lastSeqOf(waiting) < first).length;
    this.queue.splice(index, 0, { gap: { first, last, reason, epoch: this.screen.epoch() }, live: false });
  }

  /** Retractions are left out: they were reported when they arrived, and history has applied them. */
  private fromHistory(messages: readonly Message<T>[]): Delivery<T>[] {
    return messages.filter(({ retracts }) => !retracts).map((message) => ({ message, live: message.time > this.playerTime }));
  }

  /** Inserts consecutive messages into the queue by seq, replacing any that it has. The queue may also contain earlier ones. */
  private enqueue(messages: readonly Message<T>[]): void {
    const [first] = messages;
    if (!first) return;

    const isBefore = (seq: number) => (waiting: Delivery<T>) => lastSeqOf(waiting) < seq;
    const isUpToLast = isBefore(first.seq + messages.length);
    const later = this.queue.filter((waiting) => !isUpToLast(waiting));
    this.queue = [...this.queue.filter(isBefore(first.seq)), ...this.fromHistory(messages), ...later];
    this.limitQueue();
  }

  private limitQueue(): void {
    const last = this.queue[maxWaiting - 1];
    if (!last || this.queue.length === maxWaiting) return;

    // A page that is being loaded would continue from the old end of the queue, and leave a hole.
    if (!this.seekWanted) this.cancelLoading();
    this.queue.length = maxWaiting;
    this.queuedUpTo = lastSeqOf(last);
    if (!this.waitsForHole(last)) this.hole = undefined;
  }

  private showDue(): void {
    const due = this.dueUntil();
    const mustWait = (waiting: Delivery<T>) =>
      this.waitsForHole(waiting) || (waiting.message && this.isEarly(waiting.message, due));
    const firstWaiting = this.queue.findIndex(mustWait);
    const ready = this.queue.splice(0, firstWaiting < 0 ? this.queue.length : firstWaiting);
    if (ready.length > 0) this.screen.show(ready);
  }

  /** The time up to which messages are due. */
  private dueUntil(): number {
    return this.playsRecording || this.playerTime === notStarted ? this.playerTime : Math.max(this.playerTime, this.liveEdge());
  }

  /** A player that is further behind than this time is not live. */
  private liveEdge(): number {
    return this.screen.now() - maxLiveDelay;
  }
}
