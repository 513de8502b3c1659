// The sorted lines of a room's list: which of them are kept, which are shown, and where scrolling back continues.
import type { Author } from "../author.js";
import { maxDropped, maxEntries, maxNewer } from "../bounds.js";
import type { Entry } from "../types.js";

/** Where a line sorts. */
export interface Place {
  /** Infinity for pending messages, which come last. */
  readonly seq: number;
  /** 0 for the message with this seq. Gaps and failed messages follow it, in the order in which they were added. */
  readonly rank: number;
}

export interface Line<T> {
  readonly place: Place;
  /** Never changed, only replaced. */
  entry: Entry<T>;
  /** Added during a pause, and not shown until it ends. */
  hidden?: boolean;
  /** The application does not draw this line. Such lines are counted apart, so that they never displace the others. */
  undrawn: boolean;
}

export function compare(a: Place, b: Place): number {
  return a.seq === b.seq ? a.rank - b.rank : a.seq - b.seq;
}

type Dropped = Pick<Entry, "seq" | "sender">;

interface Pause {
  /** Lines after this place are hidden. */
  after: Place;
  /** The last hidden line that did not fit. */
  droppedUpTo?: Place;
  /** The first messages that did not fit. */
  dropped: Dropped[];
  /** How many more did not fit after `dropped` was full. */
  moreDropped: number;
}

export class Lines<T> {
  /** The lowest seq that the list covers, with a line or without one. Older history ends just before it. */
  cursor = 1;
  private lines: Line<T>[] = [];
  /** How many lines are kept at present. It exceeds `keep` after the user has scrolled back. */
  private limit: number;
  /** The cached result of `entries`; undefined after a change. */
  private shown?: readonly Entry<T>[] = [];
  private pause?: Pause;
  isConcealed = false;
  /** The authors of the lines that this client has published, by key. */
  private readonly authors = new Map<string | undefined, Author>();
  /** Whoever has the device now. */
  private reader?: Author;
  /** The user of the last connection. */
  private lastUser?: string;

  constructor(
    readonly keep: number,
    private readonly changed: () => void,
    private readonly isUndrawn: (entry: Entry<T>) => boolean,
  ) {
    this.limit = keep;
  }

  get all(): readonly Line<T>[] {
    return this.lines;
  }

  /** Built when it is read, since a busy room changes far more often than it is drawn. */
  get entries(): readonly Entry<T>[] {
    this.shown ??= this.lines.filter((line) => !line.hidden && this.mayShow(line)).map((line) => line.entry);
    return this.shown;
  }

  get paused(): boolean {
    return !!this.pause;
  }

  get unseen(): number {
    if (!this.pause) return 0;
    const hidden = this.lines.filter((line) => line.hidden && !line.undrawn && line.entry.status === "sent");
    return hidden.length + this.pause.dropped.length + this.pause.moreDropped;
  }

  /** The seqs that a pause has dropped between the shown lines and the hidden ones. */
  get hole(): { first: number; last: number } | undefined {
    if (!this.pause?.droppedUpTo) return undefined;

    const first = Math.max(this.pause.after.seq + 1, this.cursor);
    const last = this.pause.droppedUpTo.seq;
    return first <= last ? { first, last } : undefined;
  }

  get hidden(): Line<T>[] {
    return this.lines.filter((line) => line.hidden);
  }

  get full(): boolean {
    return this.lines.length >= maxEntries;
  }

  placeOf(seq: number): Place {
    return { seq, rank: 0 };
  }

  /** Whether the line is a message of the room, and not a gap or an unsent one. */
  isMessage({ place }: Line<T>): boolean {
    return place.rank === 0;
  }

  find(seq: number): Line<T> | undefined {
    const place = this.placeOf(seq);
    const line = this.lines[this.indexAfter(place) - 1];
    return line && compare(line.place, place) === 0 ? line : undefined;
  }

  /** The last place in use, not counting pending messages. */
  end(): Place {
    const pending = this.indexAfter(this.placeOf(Infinity));
    return this.lines[pending - 1]?.place ?? this.placeOf(this.cursor - 1);
  }

  add(place: Place, entry: Entry<T>): void {
    const { pause } = this;
    // A pause does not hide what this client has published, which has a key.
    const hidden = !!pause && !entry.key && compare(place, pause.after) > 0;
    // The line falls into the range that this pause has already dropped.
    if (hidden && pause.droppedUpTo && compare(place, pause.droppedUpTo) <= 0) return;

    const undrawn = this.isUndrawn(entry);
    this.lines.splice(this.indexAfter(place), 0, { place, entry, hidden, undrawn });
    if (hidden) return this.trimHidden(pause, undrawn);
    this.trim();
    this.touch();
  }

  update(line: Line<T>, entry: Entry<T>): void {
    line.entry = entry;
    if (entry.key) line.hidden = false;
    if (!line.hidden) this.touch();
  }

  /** The application may now draw other messages. */
  reconsider(): void {
    for (const line of this.lines) if (!line.entry.gone) line.undrawn = this.isUndrawn(line.entry);
  }

  /** Removes and returns the lines that match. */
  remove(matches: (line: Line<T>) => boolean): Line<T>[] {
    const removed = this.lines.filter(matches);
    if (removed.length === 0) return removed;

    this.lines = this.lines.filter((line) => !matches(line));
    if (removed.some((line) => !line.hidden)) this.touch();
    return removed;
  }

  /**
   * Whether the reader may see a line. What this client has published is only for its author: for the reader who has written it,
   * or for the same user after a connection has named both.
   */
  mayShow({ entry }: Line<T>): boolean {
    const author = this.authors.get(entry.key);
    if (!author) return !this.isConcealed;
    return author === this.reader || (author.user === this.lastUser && !this.isConcealed);
  }

  /** Notes the author of the line with this key, before that is added. */
  setAuthor(key: string, author: Author): void {
    const keysInUse = new Set(this.lines.map(({ entry }) => entry.key));
    for (const known of this.authors.keys()) if (!keysInUse.has(known)) this.authors.delete(known);
    this.authors.set(key, author);
  }

  /** Says who has the device now. Once a connection has named that user, what others have published here is removed. */
  setReader(reader: Author): void {
    const { user } = reader;
    const previouslyShown = this.lines.filter((line) => this.mayShow(line));
    this.reader = reader;
    this.lastUser = user ?? this.lastUser;

    const shown = this.lines.filter((line) => this.mayShow(line));
    if (shown.length !== previouslyShown.length || shown.some((line, i) => line !== previouslyShown[i])) this.touch();
    if (user === undefined) return;

    this.remove(({ entry }) => this.authors.has(entry.key) && this.authors.get(entry.key)?.user !== user);
  }

  /** Shows only what the reader has written, until `reveal`. The other lines are still kept up to date. */
  conceal(): void {
    this.isConcealed = true;
    this.touch();
  }

  reveal(): void {
    if (!this.isConcealed) return;
    this.isConcealed = false;
    this.touch();
  }

  /** Makes space for older lines, and keeps them while the next messages arrive. */
  grow(older: number): void {
    if (!this.full) this.limit = Math.max(this.keep, this.size + older + maxNewer);
  }

  /** Lets the list start to shrink with the next message. */
  stopGrowing(): void {
    this.limit = Math.max(this.keep, Math.min(this.limit, this.size));
  }

  startPause(): void {
    // The user's own messages may be ahead of the others, so they do not say how far the list has come.
    const others = this.lines.filter(({ entry }) => !entry.own);
    this.pause ??= { after: others[others.length - 1]?.place ?? this.placeOf(this.cursor - 1), dropped: [], moreDropped: 0 };
  }

  /** Moves the end of a paused list forward. The caller adds what the pause has dropped up to there. */
  showUpTo(place: Place): void {
    const { pause } = this;
    if (!pause) return;

    pause.after = place;
    for (const line of this.lines) line.hidden &&= compare(line.place, place) > 0;
    this.uncount(({ seq }) => seq <= place.seq);
    if (!this.hole) this.pause = { after: place, dropped: [], moreDropped: 0 };

    this.trim();
    this.touch();
  }

  /** Stops counting dropped messages as unseen. */
  uncount(matches: (message: Dropped) => boolean): void {
    if (this.pause) this.pause.dropped = this.pause.dropped.filter((message) => !matches(message));
  }

  /** Ends a pause, and shrinks the list to its normal size. */
  showNewest(): void {
    this.limit = this.keep;
    if (!this.pause && this.size <= this.keep) return;

    const droppedUpTo = this.pause?.droppedUpTo;
    this.pause = undefined;
    for (const line of this.lines) line.hidden = false;

    // The lines before the dropped ones must go too, or the list would have a hole.
    if (droppedUpTo) {
      this.dropOldest(this.indexAfter(droppedUpTo));
      this.cursor = Math.max(this.cursor, droppedUpTo.seq + 1);
    }

    this.trim();
    this.touch();
  }

  /** What `limit` bounds: the number of drawn lines, or of the others if there are more of them. */
  private get size(): number {
    let undrawn = 0;
    for (const line of this.lines) if (line.undrawn) undrawn++;
    return Math.max(undrawn, this.lines.length - undrawn);
  }

  private trim(): void {
    // During a pause the user is reading old lines, so only a hard limit applies.
    if (this.pause) return this.dropOldest(Math.max(0, this.lines.length - (maxEntries + maxNewer + this.keep)));
    if (this.lines.length <= this.limit || this.size <= this.limit) return;

    // A list that has grown returns to its size line by line.
    this.limit = Math.max(this.keep, this.limit - 1);

    // Undrawn lines may leave from the middle. Whatever precedes the first line that stays is older history.
    const drawnExcess = this.lines.filter(({ undrawn }) => !undrawn).length - this.limit;
    let undrawnExcess = this.lines.length - drawnExcess - 2 * this.limit;
    let start = 0;
    for (let excess = drawnExcess; excess > 0 || (undrawnExcess > 0 && this.lines[start]?.undrawn); start++) {
      if (this.lines[start]?.undrawn) undrawnExcess--;
      else excess--;
    }
    this.dropOldest(start);
    if (undrawnExcess > 0) this.lines = this.lines.filter(({ undrawn }) => !undrawn || undrawnExcess-- <= 0);
  }

  private dropOldest(count: number): void {
    for (const { entry } of this.lines.splice(0, count)) {
      if (entry.seq) this.cursor = Math.max(this.cursor, (entry.gap?.last ?? entry.seq) + 1);
    }
  }

  /** Drops the oldest hidden line of a sort if a pause has hidden more than `keep` of them. */
  private trimHidden(pause: Pause, undrawn: boolean): void {
    const start = this.indexAfter(pause.after);
    const hidden = this.lines.slice(start).filter((line) => line.hidden && line.undrawn === undrawn);
    const [oldest] = hidden;
    if (!oldest || hidden.length <= this.keep) return;

    this.lines.splice(this.lines.indexOf(oldest, start), 1);
    if (undrawn) return;
    pause.droppedUpTo = oldest.place;

    // A dropped message still counts as unseen.
    const { status, seq, sender } = oldest.entry;
    if (status !== "sent") return;
    if (pause.dropped.length < maxDropped) pause.dropped.push({ seq, sender });
    else pause.moreDropped++;
  }

  /** The index of the first line after a place. */
  private indexAfter(place: Place): number {
    let low = 0;
    let high = this.lines.length;
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      if (compare((this.lines[middle] as Line<T>).place, place) > 0) high = middle;
      else low = middle + 1;
    }
    return low;
  }

  private touch(): void {
    this.shown = undefined;
    this.changed();
  }
}
