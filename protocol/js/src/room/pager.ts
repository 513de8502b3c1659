// Completes a room's list from history: scrolling, the messages behind a wave of spam, and what a gap may have changed.
import { maxDelayed, maxPagesPerSearch } from "../bounds.js";
import { backOff, between, withJitter } from "../clock.js";
import { type Deadline, deadlineOf } from "../deadline.js";
import type { BarrageError } from "../errors.js";
import type * as wire from "../frames.js";
import { maxHistory } from "../limits.js";
import type { Link } from "../link.js";
import { maxRecheckDelay, maxRejoinDelay } from "../times.js";
import type { Message, Page } from "../types.js";
import type { History } from "./history.js";
import { hasContent } from "./message.js";
import type { Range, View } from "./view.js";

/** The end of a page that contains at most `wanted` of its readable messages. */
function newest<T>(messages: readonly Message<T>[], readable: readonly Message<T>[], wanted: number): readonly Message<T>[] {
  const first = readable.length > wanted ? readable[readable.length - wanted] : undefined;
  return first ? messages.slice(messages.indexOf(first)) : messages;
}

export class Pager<T> {
  private fillTimer?: ReturnType<typeof setTimeout>;
  private recheckTimer?: ReturnType<typeof setTimeout>;
  /** The list may be out of date, and a check is due as soon as the room is joined. */
  private needsRecheck = false;
  /** The list has lost lines, and is to be filled as soon as that is possible. */
  private needsFill = false;
  private failures = 0;
  private scrolledBack = false;

  constructor(
    private readonly link: Link,
    private readonly history: History<T>,
    private readonly view: View<T>,
    private readonly recent: number,
    /** The last seq received, or undefined while the room is not joined. */
    private readonly received: () => number | undefined,
    private readonly mayRead: () => boolean,
  ) {}

  /** Serves `room.older()`. */
  older(limit: number, deadline: Deadline): Promise<boolean> {
    this.scrolledBack = true;
    return this.readOlder(limit, 1, deadline);
  }

  /** Serves `room.newer()`. */
  async newer(limit: number, deadline: Deadline): Promise<boolean> {
    const { view } = this;
    const { lines } = view.list;
    const { version } = view;
    const { hole } = lines;

    if (!hole) {
      this.showHidden(limit);
    } else {
      const query = { from: hole.first, limit: Math.min(limit, hole.last - hole.first + 1), epoch: view.list.epoch };
      const page = this.mayRead() ? await this.history.pageIfKept(query, deadline) : undefined;

      // While the page was read, the hole may have grown, or the pause may have ended.
      const current = lines.hole;
      if (version === view.version && current?.first === hole.first) this.fillHole(current, page?.messages ?? [], limit);
    }
    return !!lines.hole || lines.hidden.length > 0;
  }

  /** Loads older messages if the list has little to read: after a wave of spam, or while `follow` delays the recent ones. */
  async fill(): Promise<void> {
    const { lines } = this.view.list;
    lines.reconsider();

    const wanted = Math.min(this.recent, lines.keep);
    const readable = lines.all.filter((line) => lines.isMessage(line) && !line.undrawn && hasContent(line.entry));
    // The user's own messages may be ahead of the video, and are no substitute for those of its moment.
    const missing = wanted - readable.filter(({ entry }) => !this.view.delayer?.isEarly(entry)).length;
    // The list is left alone while it has at least half of the wanted messages.
    if (missing <= wanted / 2 || lines.paused || this.received() === undefined) return;

    try {
      await this.readOlder(missing, missing, deadlineOf());
      this.failures = 0;
    } catch (thrown) {
      const error = thrown as BarrageError;
      this.link.log?.(`could not fill the list: ${error.message}`);
      this.needsFill = true;
      if (this.canRetry(error)) this.fillSoon(this.nextRetryDelay());
    }

    if (!this.scrolledBack) lines.stopGrowing();
  }

  /** Fills the list after a random delay, since all viewers have lost the same lines. */
  fillSoon(delay = between(0, maxRecheckDelay)): void {
    clearTimeout(this.fillTimer);
    this.needsFill = true;

    const run = () => {
      if (!this.mayRead() || this.view.list.lines.paused || this.received() === undefined) return;
      this.needsFill = false;
      this.fill();
    };
    this.fillTimer = setTimeout(run, delay);
  }

  /** Reads the list's messages again, after a random delay or at once. */
  recheck(delay = between(0, maxRecheckDelay)): void {
    this.needsRecheck = true;
    if (this.recheckTimer && delay > 0) return;
    clearTimeout(this.recheckTimer);
    this.recheckTimer = setTimeout(() => this.runRecheck(), delay);
  }

  /** The room is joined again, the user's rights have changed, or a pause has ended. */
  resume(): void {
    if (this.needsFill) this.fillSoon();
    if (this.needsRecheck) this.recheck();
  }

  stop(): void {
    clearTimeout(this.fillTimer);
    clearTimeout(this.recheckTimer);
    this.recheckTimer = undefined;
  }

  private showHidden(limit: number): void {
    const last = this.view.list.lines.hidden.slice(0, limit).pop();
    if (last) this.view.extendPause(last.place);
  }

  /** Continues a paused list with a page from the start of its hole. Without one, it continues after the hole, and says so. */
  private fillHole(hole: Range, page: readonly Message<T>[], limit: number): void {
    const { view } = this;
    const messages = view.reached(page);
    const lastSeq = messages[messages.length - 1]?.seq;
    view.extendPause(view.list.lines.placeOf(lastSeq ?? hole.last));

    if (lastSeq) {
      view.addPage(messages);
    } else {
      view.list.arrive([{ gap: { ...hole, reason: "trimmed", epoch: view.list.epoch } }]);
      this.showHidden(limit);
    }
  }

  /**
   * Adds up to `limit` older messages, and reads on until at least `atLeast` of them are readable. Returns whether there are more.
   */
  private async readOlder(limit: number, atLeast: number, deadline: Deadline): Promise<boolean> {
    const { view } = this;
    const { lines } = view.list;

    let found = 0;
    let delayed = 0;
    for (let pages = 0; pages < maxPagesPerSearch && found < atLeast && delayed < maxDelayed; pages++) {
      if (lines.cursor <= 1 || lines.full) return false;
      lines.grow(0); // in a busy room, the oldest lines would leave while the page is read

      const { version } = view;
      const { epoch } = view.list;
      const before = lines.cursor;
      const read = (query: wire.History) => this.history.pageIfKept({ ...query, epoch }, deadline);

      // Each page is twice as large as the one before, to get past a long run of removed messages.
      const query = { from: before - 1, limit: Math.min(limit * 2 ** pages, maxHistory), reverse: true };
      const page = await (view.delayer?.readToMoment({ before, limit, delayed, read }) ?? read(query));
      if (version !== view.version || before !== lines.cursor) continue; // the page no longer adjoins the list
      if (!page?.messages[0]) return false;

      // `follow` keeps the messages that are ahead of the video. If it keeps them all, the search continues before the page.
      const due = view.delayer?.delayOlder(page.messages, before) ?? page.messages;
      const readable = due.filter((message) => view.list.drawn.isReadable(view.unlessIgnored(message)));
      const messages = newest(due, readable, limit - found);
      const hasSpace = view.addPage(messages);
      if (due.length === 0) {
        lines.cursor = page.messages[0].seq;
        delayed += page.messages.length;
      }

      if (!hasSpace || (!page.more && messages.length === due.length)) return false;
      found += Math.min(readable.length, limit - found);
    }
    return true;
  }

  private async runRecheck(): Promise<void> {
    this.recheckTimer = undefined;
    if (this.received() === undefined) return;

    this.needsRecheck = false;
    try {
      await this.readAgain();
      this.failures = 0;
    } catch (thrown) {
      const error = thrown as BarrageError;
      this.link.log?.(`could not check the list: ${error.message}`);
      this.needsRecheck = true;
      if (this.canRetry(error)) this.recheck(this.nextRetryDelay());
      else if (this.received() !== undefined && this.view.unchecked) this.view.abandon(this.view.unchecked.last);
    }
  }

  /** Whether a failed read is repeated after a delay. Otherwise it waits for `resume`. */
  private canRetry(error: BarrageError): boolean {
    return (error.temporary || error.code === "future") && this.received() !== undefined;
  }

  private nextRetryDelay(): number {
    return withJitter(backOff(maxRecheckDelay, maxRejoinDelay, this.failures++));
  }

  /** Reads the list's range of history again, to apply the retractions and add the messages that the list has missed. */
  private async readAgain(): Promise<void> {
    const { view } = this;
    const { lines } = view.list;
    const { unchecked, version } = view;

    const read: Range[] = [];
    let from: number | undefined = Math.min(lines.cursor, unchecked?.first ?? Infinity);
    for (let pages = 0; pages < maxPagesPerSearch && from !== undefined; pages++) {
      const { messages = [] } = (await this.pageFrom(from)) ?? {};
      if (version !== view.version) return this.recheck();
      if (!messages[0]) break;

      view.catchUp(messages);
      view.addPage(view.reached(messages));

      const first = messages[0].seq;
      const last = first + messages.length - 1;
      read.push({ first, last });
      from = this.nextToCheck(last);
    }

    if (!unchecked) return;
    if (view.unchecked === unchecked) view.unchecked = undefined;
    this.abandonUnread(unchecked, read);
  }

  /**
   * A message from before the end of a gap is up to date if history has shown either the message itself, or the whole gap with
   * its retractions. So a short retention alone removes no line.
   */
  private abandonUnread(gap: Range, read: readonly Range[]): void {
    const { view } = this;
    const { lines } = view.list;

    let next = gap.first;
    for (const { first, last } of read) if (first <= next) next = Math.max(next, last + 1);
    if (next > gap.last) return;

    const wasRead = (seq: number) => read.some(({ first, last }) => first <= seq && seq <= last);
    const unread = lines.all.filter((line) => lines.isMessage(line) && line.place.seq <= gap.last && !wasRead(line.place.seq));
    const beforeRead = (read[0]?.first ?? Infinity) - 1;
    view.abandon(Math.min(gap.last, Math.max(beforeRead, unread.pop()?.place.seq ?? 0)));
    view.delayer?.reload();
  }

  /** The seq to read next: the one after `checked` if the rest fits into one page, and otherwise that of the list's next line. */
  private nextToCheck(checked: number): number | undefined {
    const { lines } = this.view.list;
    if ((this.received() ?? 0) - checked <= maxHistory) return checked + 1;
    return lines.all.find((line) => lines.isMessage(line) && line.entry.seq > checked)?.entry.seq;
  }

  /** Reads from a seq, or from the oldest message that is kept, up to the last one received. */
  private async pageFrom(from: number): Promise<Page<T> | undefined> {
    const limit = Math.min((this.received() ?? 0) - from + 1, maxHistory);
    if (limit <= 0) return undefined;

    const { epoch } = this.view.list;
    // If `from` has left the history, there is no page. `from: 0` then asks for the oldest messages that are kept.
    const page = await this.history.pageIfKept({ from, limit, epoch }, deadlineOf());
    // A moderator also gets the messages that a clearing has hidden. The list continues with its notice instead.
    if (page?.floor && page.floor > from) return this.pageFrom(page.floor);
    return page ?? this.history.pageIfKept({ from: 0, limit, epoch }, deadlineOf());
  }
}
