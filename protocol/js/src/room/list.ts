// The list behind `room.messages`. It turns messages, gaps, retractions and the user's own publishes into lines. The result does
// not depend on the order in which they arrive.
import type { Author } from "../author.js";
import { maxNewer } from "../bounds.js";
import { globals } from "../globals.js";
import { renderInterval } from "../times.js";
import type { Ack, Arrival, BarrageError, Draft, Entry, Gap, Message } from "../types.js";
import { Drawn } from "./drawn.js";
import { compare, type Line, Lines, type Place } from "./lines.js";
import { contentOf, type Decode, messageOf, noValue, tombstone } from "./message.js";
import { allUsers, Retractions } from "./retractions.js";

export interface ListOptions<T> {
  keep: number;
  user(): { readonly user?: string; readonly name?: string };
  decode: Decode<T>;
  /** Called when `entries` has changed: at most 20 times a second, and never while the page is hidden. */
  changed(): void;
  /** Called when a line loses its content. */
  erased?(seq: number): void;
  /**
   * Called when a line was built from the ack of a duplicate publish. An ack lacks fields such as the profile, and the
   * full message may not be delivered again.
   */
  incomplete?(): void;
}

/** Returns a function that schedules `call` for the next render. Requests that come before then are combined. */
function throttled(call: () => void): () => void {
  let scheduled = false;
  const run = () => {
    scheduled = false;
    call();
  };
  return () => {
    // Animation frames do not fire while the page is hidden.
    if (!scheduled) setTimeout(() => (globals().requestAnimationFrame ?? setTimeout)(run), renderInterval);
    scheduled = true;
  };
}

const isUnsent = ({ entry }: Line<unknown>) => entry.status === "pending" || entry.status === "failed";

/** Whether a publish that was held, or whose outcome is unknown, has become this message. */
function hasBecome(failed: Entry<unknown>, message: Message<unknown>): boolean {
  if (failed.error?.outcome !== "unknown" && failed.error?.code !== "held") return false;

  const written = [...failed.text];
  const published = [...message.text];
  // The filter may have masked letters with asterisks.
  const sameText = written.length === published.length && published.every((letter, i) => letter === "*" || letter === written[i]);
  const sameReply = failed.replyTo === message.replyTo;
  return sameText && sameReply && failed.kind === message.kind && `${failed.data ?? ""}` === `${message.data ?? ""}`;
}

export class MessageList<T> {
  readonly lines: Lines<T>;
  readonly drawn = new Drawn<T>();
  retractions = new Retractions();
  epoch = "";
  private lastRank = 0;
  /** Pending messages will get places after this one. */
  private pendingAfter: Place = { seq: 0, rank: 0 };
  /**
   * The user's own message may arrive in a batch, without its key, before its ack. So while a publish is pending, messages from
   * that user wait here until the ack identifies the right one by seq. Acks arrive in room order.
   */
  private undecided: Message<T>[] = [];
  /** The user's messages whose acks have named another epoch. An ack can overtake the join that brings its epoch. */
  private ofOtherEpoch: Entry<T>[] = [];

  constructor(private readonly options: ListOptions<T>) {
    const isUndrawn = (entry: Entry<T>) => entry.status === "sent" && !this.drawn.isReadable(entry);
    this.lines = new Lines(options.keep, throttled(options.changed), isUndrawn);
  }

  get entries(): readonly Entry<T>[] {
    return this.lines.entries;
  }

  /** The lowest seq that has a line, or 0 if there is none. */
  get oldest(): number {
    return this.lines.all.find((line) => this.lines.isMessage(line))?.entry.seq ?? 0;
  }

  /** Starts anew at the seq `next`. What this client has published stays, unless it lies before that. */
  startAt(epoch: string, next: number): void {
    this.enterEpoch(epoch);
    const isAhead = ({ entry }: Line<T>) => !!entry.key && entry.seq >= next;
    this.lines.remove((line) => !isUnsent(line) && !isAhead(line));
    this.lines.showNewest();
    this.lines.cursor = next;
  }

  /** Removes and returns the messages and gaps before a seq. No tombstones stay. */
  removeBefore(seq: number): Line<T>[] {
    const { lines } = this;
    this.undecided = this.undecided.filter((message) => message.seq >= seq);
    lines.uncount((dropped) => dropped.seq < seq);
    lines.cursor = Math.max(lines.cursor, seq);
    return lines.remove((line) => !isUnsent(line) && line.place.seq < seq);
  }

  /** Removes everything but the unsent messages, which are shown only to their authors. */
  clear(): void {
    this.lines.remove((line) => !isUnsent(line));
    this.lines.reveal();
    this.lines.showNewest();
    this.undecided = [];
    this.ofOtherEpoch = [];
  }

  /** Adds live messages and gaps in room order. The user's own messages may arrive early. */
  arrive(arrivals: readonly Arrival<T>[]): void {
    for (const { message, gap } of arrivals) {
      if (message) this.add(message);
      else this.addGap(gap);
    }
  }

  /** Adds consecutive messages from history. Returns whether the list can take more. */
  addOlder(messages: readonly Message<T>[]): boolean {
    const { lines } = this;
    const first = messages[0]?.seq;
    if (first === undefined) return !lines.full;

    // The page replaces the gaps that end within it.
    const fills = (gap?: Gap) => !!gap?.last && gap.last >= first && gap.last < first + messages.length;
    lines.remove(({ entry }) => fills(entry.gap));

    if (first < Math.max(this.oldest, lines.cursor)) lines.grow(messages.length);
    lines.cursor = Math.min(lines.cursor, first);

    for (const message of messages) this.add(message);
    this.decide();
    return !lines.full;
  }

  /** Adds a message that the user is sending or retrying. */
  pending(key: string, draft: Draft, author: Author = {}): void {
    this.takeUnsent(key);
    if (this.lines.all.some(({ entry }) => entry.key === key)) return;

    this.lines.setAuthor(key, author);
    if (!this.hasPending()) this.pendingAfter = this.lines.end();
    // The entry keeps the epoch of the message that it answers, so that a retry cannot answer another one.
    const message = this.byUser({ ...this.blank(), ...contentOf(draft), epoch: draft.replyEpoch ?? this.epoch });
    this.lines.add({ seq: Infinity, rank: this.nextRank() }, { ...message, id: key, key, status: "pending", own: true });
  }

  /** Shows a concealed list again. */
  reveal(): void {
    if (!this.lines.isConcealed) return;
    this.lines.reveal();
    this.signUnsent();
  }

  /** Updates the sender of the unsent messages that are shown. The user may have been unknown when they were written. */
  signUnsent(): void {
    const { lines } = this;
    const { user = "" } = this.options.user();
    for (const line of lines.all) {
      const isOutdated = isUnsent(line) && lines.mayShow(line) && line.entry.sender !== user;
      if (isOutdated) lines.update(line, { ...line.entry, ...this.byUser(line.entry) });
    }
  }

  delayed(key: string, retryAt: number): void {
    const line = this.lines.all.find(({ entry }) => entry.key === key && entry.status === "pending");
    if (line) this.lines.update(line, { ...line.entry, retryAt });
  }

  /** Turns the pending line with this key into a sent message, at the seq that its ack names. */
  accepted(key: string, { epoch, seq, time, text, duplicate }: Ack): void {
    const unsent = this.takeUnsent(key);
    if (!this.epoch) this.enterEpoch(epoch);
    const sent = unsent && this.byUser({ ...this.blank(), ...contentOf(unsent), epoch, seq, time, text });

    // A duplicate may have been accepted so long ago that its place is no longer in the list.
    const start = Math.max(this.oldest, this.lines.cursor);
    const hasArrived = this.undecided.some((message) => message.seq === seq);
    if (sent && epoch !== this.epoch) {
      this.ofOtherEpoch = [...this.ofOtherEpoch, this.entryOf(sent, key)].slice(-maxNewer);
    } else if (sent && (seq >= start || hasArrived)) {
      if (duplicate && !hasArrived && !this.lines.find(seq)) this.options.incomplete?.();

      this.pendingAfter = this.lines.placeOf(seq);

      // If the message has arrived before its ack, its line only needs the key.
      const line = this.lines.find(seq);
      if (line && (duplicate || line.entry.time === time)) this.lines.update(line, { ...line.entry, id: key, key });
      else this.put(sent, key);
    }

    this.decide();
  }

  failed(key: string, error: BarrageError): void {
    const unsent = this.takeUnsent(key);
    if (unsent)
      this.lines.add({ ...this.lines.end(), rank: this.nextRank() }, { ...unsent, status: "failed", error, retryAt: undefined });
    this.decide();
  }

  /** Replaces the error of a held message. */
  denied(key: string, error: BarrageError): void {
    const line = this.lines.all.find(({ entry }) => entry.key === key && entry.status === "failed");
    if (line) this.lines.update(line, { ...line.entry, error });
  }

  /** Removes an unsent message. */
  discard(key: string): void {
    this.takeUnsent(key);
    this.decide();
  }

  /** Applies a retraction or a purge to the lines, and to messages that arrive later. */
  private retract(message: Message<T>): void {
    this.retractions.add(message);
    if (message.purge === allUsers) {
      const removed = this.removeBefore(message.seq);
      for (const { entry } of removed) if (entry.status === "sent") this.options.erased?.(entry.seq);
      return;
    }

    this.lines.uncount(({ seq, sender }) => seq === message.retracts || sender === message.purge);
    for (const line of this.lines.all) {
      const updated = this.lines.isMessage(line) ? this.retractions.apply(line.entry) : line.entry;
      if (updated !== line.entry) this.replace(line, updated);
    }
  }

  private add(message: Message<T>): void {
    this.enterEpoch(message.epoch);
    if (message.retracts) return this.retract(message);

    const line = this.lines.find(message.seq);
    if (message.gone === "withheld" || message.gone === "ignored") {
      if (line) this.lines.remove((other) => other === line);
    } else if (line?.entry.time === message.time) {
      // The times are compared because a room that has lost its newest messages reuses their seqs.
      this.correct(line, message);
    } else if (message.sender !== this.options.user().user) {
      this.put(message);
    } else if (this.hasPending() && compare(this.lines.placeOf(message.seq), this.pendingAfter) > 0) {
      // It may be a pending publish, whose ack will tell.
      this.postpone(message);
    } else {
      // It may be a publish that is shown as failed.
      const key = this.lines.all.find(({ entry }) => hasBecome(entry, message))?.entry.key;
      if (key) this.takeUnsent(key);
      this.put(message, key);
    }
  }

  /** A message has arrived again. It may have been retracted since, and the server knows more about it than an ack says. */
  private correct(line: Line<T>, message: Message<T>): void {
    const known = line.entry;
    if (known.gone) {
      const name = known.name && message.name; // a name that a purge has removed never returns
      const differs = name !== known.name || message.shadow !== known.shadow;
      if (message.gone && differs) this.replace(line, tombstone({ ...message, name }));
      return;
    }

    const fields = ["gone", "name", "text", "shadow", "moderator", "backEnd"] as const;
    const hasChanged = fields.some((field) => known[field] !== message[field]);
    const gainsProfile = message.profile && !known.profile;
    if (hasChanged || gainsProfile) this.replace(line, message);
  }

  private put(message: Message<T>, key?: string): void {
    if (this.retractions.hasPurge(allUsers, message.seq)) return;

    // A room that has lost its newest messages reuses their seqs.
    const reused = this.lines.find(message.seq);
    if (reused) this.lines.remove((line) => line === reused);
    this.lines.add(this.lines.placeOf(message.seq), this.entryOf(this.retractions.apply(message), key));
  }

  private replace(line: Line<T>, message: Message<T>): void {
    if (message.gone && !line.entry.gone) this.options.erased?.(message.seq);
    this.lines.update(line, this.entryOf(message, line.entry.key));
  }

  private entryOf(message: Message<T>, key?: string): Entry<T> {
    const own = !!key || message.sender === this.options.user().user;
    return { ...message, id: key ?? `${message.epoch} ${message.seq}`, key, status: message.gone ? "gone" : "sent", own };
  }

  private addGap(gap: Gap): void {
    this.enterEpoch(gap.epoch);
    if (gap.reason === "epoch") this.lines.cursor = (gap.last ?? 0) + 1;
    if (gap.reason === "merged") return; // very busy rooms merge messages constantly

    // The gap's line follows the message before it. A gap without a known end goes to the start of the epoch.
    const seq = gap.last ? gap.first : 0;
    const place = { ...this.lines.placeOf(Math.max(0, seq - 1)), rank: this.nextRank() };
    this.lines.add(place, { ...this.blank(), seq, id: `${gap.epoch} ${seq}-`, status: "gap", own: false, gap });
  }

  /** No retraction will reach the messages of the previous epoch, so only unsent ones stay. */
  private enterEpoch(epoch: string): void {
    if (epoch === this.epoch) return;

    const { lines } = this;
    const removed = lines.remove(({ entry }) => entry.status !== "pending");
    lines.showNewest();
    lines.cursor = 1;
    this.epoch = epoch;
    this.retractions = new Retractions();
    this.pendingAfter = lines.placeOf(0);
    this.undecided = [];

    for (const { entry } of removed.filter(isUnsent)) lines.add({ seq: 0, rank: this.nextRank() }, entry);
    for (const entry of this.ofOtherEpoch.splice(0)) if (entry.epoch === epoch) lines.add(lines.placeOf(entry.seq), entry);
  }

  private postpone(message: Message<T>): void {
    const index = this.undecided.findIndex(({ seq }) => seq === message.seq);
    if (index < 0) this.undecided = [...this.undecided, message].slice(-maxNewer);
    else if (message.gone) this.undecided[index] = message;
  }

  /** Tries the undecided messages again. */
  private decide(): void {
    for (const message of this.undecided.splice(0)) this.add(message);
  }

  private nextRank(): number {
    return ++this.lastRank;
  }

  private hasPending(): boolean {
    const { all } = this.lines;
    return all[all.length - 1]?.entry.status === "pending";
  }

  private takeUnsent(key: string): Entry<T> | undefined {
    return this.lines.remove((line) => line.entry.key === key && isUnsent(line))[0]?.entry;
  }

  private blank(): Message<T> {
    return messageOf({ time: Date.now() }, this.epoch, () => noValue);
  }

  /** Sets the sender. The user may have been unknown when the message was written. */
  private byUser(message: Message<T>): Message<T> {
    const { user = "", name = "" } = this.options.user();
    const signed = { ...message, sender: user, name, value: undefined };
    return { ...signed, value: this.options.decode(signed) };
  }
}
