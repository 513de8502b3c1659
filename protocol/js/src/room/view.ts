// What the application sees of a room's messages: the list and the events.
import type { Delayer, Delivery } from "../delay.js";
import type { Events } from "../events.js";
import type { Link } from "../link.js";
import type { Gap, Message, Reset, RoomEvents } from "../types.js";
import type { Line, Place } from "./lines.js";
import { MessageList } from "./list.js";
import { type Decode, hasContent, tombstone } from "./message.js";
import { type Position, positionAfter } from "./position.js";
import { allUsers, Delivered, Retractions } from "./retractions.js";

export interface ViewOptions<T> {
  link: Link;
  keep: number;
  decode: Decode<T>;
  emit: Events<RoomEvents<T>>["emit"];
  /** `paused` or `unseen` may have changed. */
  counted(): void;
  /** A purge may have left little to read. */
  purged(): void;
  /** The list may be out of date, for example because a gap may have contained retractions. */
  missed(): void;
}

/** The seqs from `first` to `last`. */
export interface Range {
  readonly first: number;
  readonly last: number;
}

export class View<T> {
  readonly list: MessageList<T>;
  delayer?: Delayer<T>;
  /** Whether the user may see the shadowed messages of others. */
  seesShadows = false;
  /** The ignored users whose messages are hidden in this room. */
  hiddenUsers: ReadonlySet<string> = new Set();
  /** Those of `hiddenUsers` whose messages were left out of the list. */
  private readonly leftOut = new Set<string>();
  /** The last seq that was shown in room order. Messages that were shown early do not count. */
  shownUpTo = 0;
  /** Incremented to invalidate the pages of history that are being read. */
  version = 0;
  /** Spans the gaps that have not been searched for retractions yet. */
  unchecked?: Range;
  /** The messages up to this seq may have been retracted unnoticed, so they are not shown. */
  private abandonedUpTo = 0;
  private delivered = new Delivered();
  /** Messages that were retracted and have not been reported yet. */
  private readonly retracted = new Set<number>();

  constructor(private readonly options: ViewOptions<T>) {
    this.list = new MessageList({
      keep: options.keep,
      decode: options.decode,
      user: () => (options.link.isSignedOut ? {} : options.link.state),
      changed: () => options.emit("messages", this.list.entries),
      erased: (seq) => this.retracted.add(seq),
      incomplete: options.missed,
    });
  }

  /** Takes what the room has received. */
  receive(deliveries: readonly Delivery<T>[]): void {
    // Only the first delivery can begin an epoch. That does not wait for the video, because retractions do not either.
    const gap = deliveries[0]?.gap;
    if (gap?.reason === "epoch") {
      this.restart(positionAfter({ gap }));
      this.reportReset("gap");
      this.show([{ gap, live: false }]);
      return this.receive(deliveries.slice(1));
    }

    if (this.delayer) this.delayer.take(deliveries);
    else this.show(deliveries);
  }

  /** Notes a gap that history may still be able to read. */
  doubt({ first, last = first }: Gap): void {
    this.unchecked = { first: this.unchecked?.first ?? first, last };
  }

  /** Stops showing the messages up to a seq, because nothing can tell any more whether they were retracted. */
  abandon(upTo: number): void {
    const { lines } = this.list;
    const wasDelivered = this.delivered.hasAny(this.abandonedUpTo + 1, upTo);
    const wasListed = this.list.removeBefore(upTo + 1).some((line) => lines.isMessage(line));
    this.abandonedUpTo = Math.max(this.abandonedUpTo, upTo);
    if (this.unchecked && this.unchecked.last <= upTo) this.unchecked = undefined;
    if (!wasDelivered && !wasListed) return;

    // A reader who has scrolled up has no place left to keep.
    if (!this.list.entries.some(({ own }) => !own)) lines.showNewest();
    this.reportReset("gap");
    this.options.counted();
  }

  show(deliveries: readonly Delivery<T>[]): void {
    for (const delivery of deliveries) {
      this.shownUpTo = positionAfter(delivery).seq;
      this.present(delivery);
    }
    this.options.counted();
  }

  showEarly(delivery: Delivery<T>): void {
    this.present(delivery);
    this.options.counted();
  }

  /** Shows a paused list's lines up to a place. */
  extendPause(place: Place): void {
    this.list.lines.showUpTo(place);
    this.options.counted();
  }

  /** Adds consecutive messages from history, without events for them. Returns whether the list can take more. */
  addPage(messages: readonly Message<T>[]): boolean {
    const hasSpace = this.list.addOlder(messages.map((message) => this.permitted(message)));
    this.reportRetracted();
    this.options.counted();
    return hasSpace;
  }

  /**
   * Returns the messages of a history page that may be added to the list now. Being at or below `shownUpTo` is not
   * enough: `follow` does not delay gaps and withheld messages, so the messages that they stand for may still be ahead
   * of the video. Those are left for `follow` to deliver.
   */
  reached(page: readonly Message<T>[]): Message<T>[] {
    const { lines } = this.list;
    const { user } = this.options.link.state;
    const covered = page.filter(({ seq }) => seq >= lines.cursor && seq <= this.shownUpTo);

    const delayable = covered.filter(({ retracts, gone, sender }) => !retracts && gone !== "withheld" && sender !== user);
    const firstEarly = this.delayer?.takeBack(delayable.filter(({ seq }) => !lines.find(seq))) ?? Infinity;
    return covered.filter(({ seq }) => seq < firstEarly);
  }

  /** Applies and reports the retractions in a page of history that the room has missed, and updates lines that were shown early. */
  catchUp(messages: readonly Message<T>[]): void {
    for (const message of messages) {
      const isShownEarly = message.seq > this.shownUpTo && !!this.list.lines.find(message.seq);
      if (isShownEarly) this.list.arrive([{ message: this.permitted(message) }]);

      if (message.purge) {
        if (!this.list.retractions.hasPurge(message.purge, message.seq)) this.purge(message.purge, message);
      } else if (message.gone === "retracted" || message.retracts) {
        const seq = message.retracts ?? message.seq;
        if (this.delivered.remove(seq)) this.retracted.add(seq);
        if (seq > this.shownUpTo) this.list.retractions.add(message); // `follow` may be delaying it
      }
    }
    this.reportRetracted();
  }

  /** Empties the list, except for unsent messages. It continues after `position`. */
  startAfter({ epoch, seq }: Position): void {
    this.version++;
    this.shownUpTo = seq;
    this.abandonedUpTo = 0;
    this.unchecked = undefined;
    if (epoch !== this.list.epoch) this.delivered = new Delivered();
    this.list.startAt(epoch, seq + 1);
    this.options.counted();
  }

  /** Like `startAfter`, and `follow` also discards what it is delaying. */
  restart(position: Position): void {
    this.startAfter(position);
    this.delayer?.restart(position.seq);
  }

  /** Shows nothing until the list is revealed, because the user may have changed. The room continues after `position`. */
  conceal(position?: Position): void {
    this.list.lines.conceal();
    this.list.lines.showNewest();

    // `follow` would go on delivering what it has delayed. It loads the messages again after the next join.
    if (position && this.delayer) {
      this.delivered = new Delivered();
      this.restart(position);
    }
    this.options.counted();
  }

  /** Forgets everything, because another user has signed in. */
  clear(): void {
    this.version++;
    this.list.clear();
    this.delivered = new Delivered();
    this.delayer?.restart(0);
    this.options.counted();
  }

  /** The room has lost its messages after this seq, and will give their seqs to others. */
  rewind(seq: number): void {
    const { lines } = this.list;
    lines.remove((line) => lines.isMessage(line) && line.entry.seq > seq);
    lines.cursor = Math.min(lines.cursor, seq + 1);
    this.shownUpTo = Math.min(this.shownUpTo, seq);
    this.abandonedUpTo = Math.min(this.abandonedUpTo, seq);
    this.list.retractions = new Retractions();
    this.delivered = new Delivered();
  }

  /** Removes the lines that only moderators may see. */
  hideShadows(): void {
    const { lines } = this.list;
    lines.remove(({ entry }) => !!entry.shadow && !entry.own);
    for (const line of lines.all) if (line.entry.shadow) lines.update(line, withoutShadow(line.entry));
    this.options.counted();
  }

  /** Replaces `hiddenUsers`. Returns whether that has removed lines, and whether history has lines that may return. */
  hideUsers(users: ReadonlySet<string>): { hasLostLines: boolean; lacksLines: boolean } {
    const { lines } = this.list;
    const previous = this.hiddenUsers;
    this.hiddenUsers = users;

    const returning = [...this.leftOut].filter((user) => !users.has(user));
    for (const user of returning) this.leftOut.delete(user);

    const removed = lines.remove((line) => lines.isMessage(line) && users.has(line.entry.sender));
    for (const { entry } of removed) this.leftOut.add(entry.sender);
    lines.uncount(({ sender }) => users.has(sender));
    this.options.counted();

    const seqs = this.delivered.seqsOf((user) => users.has(user) && !previous.has(user));
    this.options.emit("hide", seqs);
    return { hasLostLines: removed.length > 0, lacksLines: returning.length > 0 };
  }

  /** Returns a tombstone for the message of a hidden user. A retraction stays, because it still applies. */
  readonly unlessIgnored = (message: Message<T>): Message<T> =>
    hasContent(message) && this.hiddenUsers.has(message.sender) ? ignoredTombstone(message) : message;

  /**
   * Finds the first message of another user that is later than `time`, and removes other users' lines from there on.
   * Returns them, so that `follow` can show them when they are due.
   */
  withdraw(time: number): Delivery<T>[] {
    const { lines } = this.list;
    const isOthers = ({ entry }: Line<T>) => !entry.own;
    const firstSeq = lines.all.find((line) => isOthers(line) && lines.isMessage(line) && line.entry.time > time)?.entry.seq;
    if (!firstSeq) return [];

    const removed = lines.remove((line) => isOthers(line) && line.entry.seq >= firstSeq);
    this.shownUpTo = firstSeq - 1;
    this.reportReset("seek");
    this.options.counted();

    return removed.map(({ entry: { id, status, own, key, gap, ...message } }) =>
      gap ? { gap, live: false } : { message, live: true },
    );
  }

  reportReset(reason: Reset["reason"]): void {
    this.options.emit("reset", { reason });
  }

  private present({ message, gap, live }: Delivery<T>): void {
    if (gap) {
      this.list.arrive([{ gap }]);
      this.options.emit("gap", gap);
      if (mayHideRetractions(gap.reason)) this.options.missed();
    } else if (message.retracts) {
      this.retract(message.retracts, message);
    } else if (message.seq > this.abandonedUpTo) {
      this.add(this.permitted(message), live);
    }
    this.reportRetracted();
  }

  private add(message: Message<T>, live: boolean): void {
    const wasListed = !!this.list.lines.find(message.seq);
    // While `follow` delayed the message, the user's own messages may have pushed the start of the list beyond it.
    // Adding it then would leave a hole between it and the rest of the list.
    const isPassed = message.seq < this.list.lines.cursor;
    if (wasListed || !isPassed) this.list.arrive([{ message }]);
    if (this.list.retractions.apply(message).gone) return;

    const event = { ...message, live, own: message.sender === this.options.link.state.user };
    if (this.delivered.add(message)) this.options.emit("message", event);
    else if (live && !wasListed) this.options.emit("replay", event);
  }

  private retract(seq: number, retraction: Message<T>): void {
    // If a purge has no particular message as its target, `retracts` is its own seq, which is not reported.
    if (seq !== retraction.seq) this.retracted.add(seq);
    if (retraction.purge) this.purge(retraction.purge, retraction);
    else this.list.arrive([{ message: retraction }]);
  }

  private purge(user: string, purge: Message<T>): void {
    for (const seq of this.delivered.purge(user, purge.seq)) this.retracted.add(seq);
    this.list.arrive([{ message: purge }]);
    this.options.emit("purge", { user, seq: purge.seq, ...(purge.cleared && { cleared: true }) });
    if (user !== allUsers) this.options.purged(); // otherwise there are no older messages to fill the list with
  }

  private reportRetracted(): void {
    for (const seq of [...this.retracted].sort((a, b) => a - b)) {
      this.delivered.remove(seq);
      this.options.emit("retract", seq);
    }
    this.retracted.clear();
  }

  /** Returns the message as the list gets it. */
  private permitted(message: Message<T>): Message<T> {
    // Not even a deleted message of an ignored user leaves a line.
    if (this.hiddenUsers.has(message.sender) && !message.retracts) {
      this.leftOut.add(message.sender);
      return ignoredTombstone(message);
    }

    // The edge may have sent a shadowed message while the user was still a moderator.
    if (!message.shadow || this.seesShadows) return message;
    return message.sender === this.options.link.state.user ? withoutShadow(message) : tombstone(message, "withheld");
  }
}

/** Samples never omit retractions, and those of another epoch do not matter. */
export const mayHideRetractions = (reason: string) => reason !== "merged" && reason !== "epoch";

/** The display name is user content too. */
function ignoredTombstone<T>(message: Message<T>): Message<T> {
  return tombstone({ ...message, name: "" }, "ignored");
}

function withoutShadow<M extends Message<unknown>>({ shadow, ...message }: M): M {
  return message as M;
}
