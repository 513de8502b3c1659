// The scrolling list of messages. It is in one of three states:
//
//   - Running: it stays at the newest line, at a pace that can be read.
//   - Held: a pointer is on it, and its lines keep their places.
//   - Browsed: the viewer has scrolled up, or chosen a line with the keyboard. It is paused, and the lines in view keep their
//     places. So the lines that the pace has left out are added only outside the view, unless the viewer asks for all of them.
//     At its end it continues with the lines that have arrived since, until the viewer has caught up with the room.
//
// The scroller is a reversed flex box: `scrollTop` is 0 at the bottom and negative above it. So the browser keeps the newest line
// in view by itself. Only the newest lines are in the document, since laying them out is most of what a busy room costs.
import type { Entry } from "../index.js";
import type { Arrival } from "./arrivals.js";
import { type Context, serverTime } from "./context.js";
import { button, create, hasFocus, setText, windowOf } from "./dom.js";
import { freeHeight } from "./hold.js";
import { olderThan, Pace } from "./pace.js";
import { onRemoval } from "./removals.js";
import { type DrawnRow, type RowOptions, Rows } from "./rows.js";
import { countNew } from "./strings.js";

/** Milliseconds from one draw to the request for the next. A busy list stands still for longer, so that it can be read. */
const calmInterval = 200;
const busyInterval = 500;

/** In pixels: no line is lower than this. */
const minLineHeight = 24;
/** How many lines are drawn above the visible ones, so that there is something to scroll to. */
const spareLines = 6;

/** In pixels: how far from the bottom the list pauses and resumes, and how close to the top it loads older messages. */
const pauseDistance = 24;
const resumeDistance = 2;
const loadDistance = 200;

/** A viewer who is back at the end within this many milliseconds has only glanced up, and wants to follow the room again. */
const glanceTime = 3000;

/** Milliseconds before its end at which a line starts to fade. The style sheet's transition is a little shorter. */
const fadeTime = 700;

export interface ListOptions extends RowOptions {
  openActions(entry: Entry): void;
  /** The pace has left lines out. */
  leftOut(): void;
  /** Milliseconds after its message's time at which a line leaves. */
  lifetime?(): number | undefined;
}

export class List {
  readonly element: HTMLElement;
  private readonly scroller: HTMLElement;
  private readonly rows: Rows;
  private readonly pace: Pace;
  private readonly olderButton: HTMLButtonElement;
  private readonly resumeButton: HTMLButtonElement;
  private readonly heldNote = create("div", { class: "held" });
  private readonly emptyNote: HTMLElement;
  /** The window whose frames and timers draw the list. */
  private window?: Window;
  private resizes?: ResizeObserver;
  /** How many lines fill the list. */
  private pageSize = spareLines;
  /** The list's width, and its lower edge within the frame, in pixels. */
  private bounds = { width: 0, bottom: 0 };
  /** How many lines are drawn while the list is browsed. It grows to a page more than the viewer has scrolled to. */
  private lineCount = 0;
  private browsedBy?: "scrolling" | "keyboard";
  /** Until when browsing counts as a glance. */
  private glanceUntil = 0;
  /** The last seq of the browsed list before it first continued. No line after it was left out. */
  private continuedAfter = Infinity;
  /** The viewer has asked for the omitted lines, so they are also added between those in view. */
  private showsAll = false;
  /** Whether this list has paused the room. A site that shares the client can do that too. */
  private hasPaused = false;
  private cancelWait?: () => void;
  private isDrawDue = false;
  private isRedrawDue = false;
  private isLoadingOlder = false;
  private isLoadingNewer = false;
  /** How old messages are when they arrive, in milliseconds. They may have waited for the video. */
  private arrivalAge = 0;
  /** The id of the first entry when history had nothing before it. */
  private startOfHistory?: string;
  /** The lowest seq that history can have. It rises when the room is cleared. */
  private firstSeq = 1;

  constructor(
    private readonly context: Context,
    private readonly options: ListOptions,
  ) {
    const { strings, room, hold } = context;
    this.rows = new Rows(context, options);
    this.pace = new Pace(options.leftOut);
    this.olderButton = button(strings.older, () => this.loadOlder(), "older link");
    this.olderButton.tabIndex = -1; // on the way to the input, Tab would scroll to the top
    this.resumeButton = button("", () => this.resume(), "resume primary");
    this.emptyNote = create("p", { class: "empty" }, strings.empty);

    // The announcer speaks for the log, which would otherwise read out every message.
    const log = { role: "log", "aria-live": "off", "aria-label": strings.messages, tabindex: "0" };
    const content = create("div", {}, this.olderButton, this.rows.element);
    this.scroller = create("div", { class: "list", part: "list", ...log }, content);
    this.element = create("div", { class: "viewport" }, this.scroller, this.emptyNote, this.heldNote, this.resumeButton);

    this.scroller.onscroll = () => this.scrolled();
    this.scroller.onkeydown = (event) => this.keyPressed(event);
    this.scroller.onclick = (event) => this.clicked(event);
    hold.onChange(() => (this.browsedBy ? this.requestDraw() : this.draw()));

    room.on("messages", () => this.requestDraw());
    onRemoval(room, (isRemoved) => {
      this.pace.remove(isRemoved);
      this.rows.erase(isRemoved);
      this.requestDraw();
    });
    room.on("reset", () => this.restart());
    room.on("purge", ({ user, seq }) => {
      if (user !== "*") return;
      this.firstSeq = seq + 1;
      this.restart();
    });
    this.draw();
  }

  add(arrival: Arrival): void {
    if (!arrival.isLive) return;
    this.arrivalAge = serverTime(this.context.client) - arrival.entry.time;

    // Moderators get every line as it comes.
    if (!this.context.room.state.can.moderate) this.pace.add(arrival, performance.now());
  }

  /** Draws in the next frame, or when the interval since the last draw has passed. */
  requestDraw(): void {
    this.isDrawDue = true;
    const { window } = this;
    if (this.cancelWait || !window) return;

    const drawAndRest = () => {
      this.isDrawDue = false;
      this.draw();

      const timer = window.setTimeout(endRest, this.pace.isBusy(performance.now()) ? busyInterval : calmInterval);
      this.cancelWait = () => window.clearTimeout(timer);
    };
    const endRest = () => {
      this.cancelWait = undefined;
      if (this.isDrawDue) this.requestDraw();
    };

    const frame = window.requestAnimationFrame(drawAndRest);
    this.cancelWait = () => window.cancelAnimationFrame(frame);
  }

  /** Draws every line's content anew, because the site has changed how they look. */
  redraw(): void {
    this.isRedrawDue = true;
    this.requestDraw();
  }

  /** Follows the element to its window, and updates the controls around the lines. */
  update(): void {
    const window = windowOf(this.element);
    if (window !== this.window) {
      this.close();
      this.window = window;
      this.resizes = new window.ResizeObserver(() => this.resized());
      this.resizes.observe(this.element);
      this.requestDraw();
    }
    this.updateControls();

    // "Show all" pauses the list at its end, where scrolling down causes no event until there are lines below.
    const isStuck = this.browsedBy && this.showsAll && this.continuedAfter === Infinity && this.isAtEnd();
    if (isStuck && this.context.room.state.unseen > spareLines) void this.loadNewer();
  }

  resume(): void {
    const { room, hold } = this.context;
    const hadFocus = hasFocus(this.resumeButton) || hasFocus(this.rows.element);
    this.browsedBy = undefined;
    room.resume();
    if (hold.isHeld) hold.release();
    else this.draw();

    this.scroller.scrollTop = 0;
    if (hadFocus) this.focus();
  }

  /** Resumes a list that the keyboard has paused, because the viewer has turned to something else. */
  endKeyboardPause(): void {
    if (this.browsedBy === "keyboard") this.resume();
  }

  /** Pauses the list, and adds every line that the pace has left out. */
  showAll(): void {
    this.browse();
    this.showsAll = true;
    this.glanceUntil = 0;
    this.draw();
    this.focus();
  }

  focus(): void {
    this.scroller.focus({ preventScroll: true });
  }

  close(): void {
    this.cancelWait?.();
    this.cancelWait = undefined;
    this.resizes?.disconnect();
    this.window = undefined;
  }

  private updateControls(): void {
    const { room, strings } = this.context;
    const { paused, unseen, phase, can } = room.state;
    const [first] = room.messages;
    const isOnlyHeld = this.hasPaused && !this.browsedBy;
    const news = unseen > 0 ? countNew(strings, unseen) : "";

    this.resumeButton.hidden = !paused || isOnlyHeld;
    this.element.classList.toggle("keyboard", this.browsedBy === "keyboard");
    setText(this.resumeButton, news || strings.paused);
    this.heldNote.hidden = !isOnlyHeld;
    setText(this.heldNote, news ? `${strings.standsStill} · ${news}` : strings.standsStill);
    this.emptyNote.hidden = phase !== "joined" || this.rows.drawn.length > 0;

    const hasHistory = can.history && first && first.seq > this.firstSeq && first.id !== this.startOfHistory;
    this.olderButton.hidden = !this.rows.hasUndrawn && !hasHistory;
  }

  private resized(): void {
    const { hold } = this.context;
    const box = this.element.getBoundingClientRect();
    const bottom = box.bottom - (this.element.closest(".frame")?.getBoundingClientRect().top ?? 0);

    // The lines hang on the list's lower edge, which the footer moves. Scrolling makes up for that, as far as the list stays paused.
    const scrollTop = this.scroller.scrollTop + bottom - this.bounds.bottom;
    if (this.browsedBy && -scrollTop > resumeDistance) this.scroller.scrollTop = scrollTop;

    // At another width, the lines wrap differently.
    if (box.width !== this.bounds.width) for (const { element } of this.rows.drawn) freeHeight(element);

    this.bounds = { width: box.width, bottom };
    this.pageSize = Math.ceil(box.height / minLineHeight) + spareLines;
    this.requestDraw();

    // A banner or the footer has taken space, which also moves an open sheet.
    if (!hold.isHeld) hold.moved();
  }

  /** The room's list has started again, so no line has a place to keep. */
  private restart(): void {
    const hadFocus = hasFocus(this.rows.element);
    this.browsedBy = undefined;
    this.pace.reset();
    this.rows.draw([], 0);
    if (hadFocus) this.focus();
  }

  private draw(): void {
    const { hold } = this.context;
    const { rows } = this;
    const hadFocus = hasFocus(rows.element);

    if (this.isRedrawDue && !hold.isPressed) {
      this.isRedrawDue = false;
      rows.invalidate();
    }

    this.applyPause();
    if (this.browsedBy) this.drawAroundView();
    else if (this.hasPaused) rows.refresh();
    else this.advance();
    this.applyPause();

    this.updateControls();
    if (hadFocus && !hasFocus(rows.element)) this.focus();

    // The room reports changes in the first window's frames, which stop while that window is hidden.
    const isPoppedOut = !!this.window && this.window !== window;
    if (this.isRedrawDue || isPoppedOut) this.requestDraw();
  }

  /** An empty list has no targets and nothing to scroll, so it never pauses. */
  private applyPause(): void {
    const { room, hold } = this.context;
    const hasLines = this.rows.drawn.length > 0;
    const hadPaused = this.hasPaused;
    if (!hasLines) this.browsedBy = undefined;

    this.hasPaused = hasLines && (hold.isHeld || !!this.browsedBy);
    if (this.hasPaused) room.pause();
    else if (hadPaused) room.resume();
  }

  /** Draws the next step of a running list. */
  private advance(): void {
    const { room, hold } = this.context;
    const { rows, pace } = this;
    const now = performance.now();
    const before = rows.drawn;

    const entries = pace.step(room.messages, this.drawnEntries(), this.spaceLeft(now), now);

    const lifetime = this.options.lifetime?.() ?? Infinity;
    const oldest = serverTime(this.context.client) - this.arrivalAge - lifetime;
    rows.draw(
      entries.filter(({ time }) => time > oldest),
      this.pageSize,
    );
    for (const { entry, element } of rows.drawn) element.classList.toggle("fading", entry.time < oldest + fadeTime);

    if (rows.drawn.some(({ entry, element }, i) => element !== before[i]?.element || entry !== before[i].entry))
      hold.moved(this.scroller);
    if (pace.hasWaiting || (lifetime < Infinity && rows.drawn.length > 0)) this.requestDraw();
  }

  /** While an important line is being read, the list goes on line by line, and waits when that line is in its upper half. */
  private spaceLeft(now: number): number {
    const beingRead = this.rows.drawn.filter(({ entry }) => this.pace.isBeingRead(entry, now));
    if (beingRead.length === 0) return Infinity;

    const { top, height } = this.scroller.getBoundingClientRect();
    const boxes = beingRead.map(({ element }) => element.getBoundingClientRect());
    return boxes.some((box) => box.bottom > top && box.top < top + height / 2) ? 0 : 1;
  }

  private drawnEntries(): Entry[] {
    return this.rows.drawn.map(({ entry }) => entry);
  }

  /** The lines whose messages the room's list no longer has. */
  private droppedEntries(): Entry[] {
    return olderThan(this.context.room.messages, this.drawnEntries());
  }

  /** Draws a browsed list: the lines in view as they are, and every line above and below them. */
  private drawAroundView(): void {
    const { room, hold } = this.context;
    const { rows, scroller } = this;
    const view = scroller.getBoundingClientRect();
    const inView = rows.drawn
      .map(({ entry, element }) => ({ seq: entry.seq, element, box: element.getBoundingClientRect() }))
      .filter(({ box }) => box.bottom >= view.top && box.top <= view.bottom);

    // A message that is not sent yet has no seq. A list that cannot scroll has no space below the view.
    const canScroll = scroller.scrollHeight > scroller.clientHeight;
    const firstSeq = inView.find(({ seq }) => seq > 0)?.seq ?? 0;
    const lastSeq = (canScroll && inView[inView.length - 1]?.seq) || this.continuedAfter;
    const wouldIntrude = ({ seq }: Entry) => seq > firstSeq && seq < lastSeq && !rows.has(seq);
    const entries = [...this.droppedEntries(), ...room.messages].filter((entry) => this.showsAll || !wouldIntrude(entry));

    this.lineCount = Math.max(this.lineCount, this.pageSize + entries.filter(({ seq }) => seq >= firstSeq).length);
    const fixed = inView.map(({ element }) => element);
    rows.draw(entries, this.lineCount, fixed);

    // Lines that were added below have pushed the others up.
    const shifts = inView
      .filter(({ element }) => element.isConnected)
      .map(({ element, box }) => element.getBoundingClientRect().top - box.top);
    const lowestShift = shifts.pop() ?? 0;
    if (Math.abs(lowestShift) >= 1) scroller.scrollTop += lowestShift;
    if (shifts.some((shift) => Math.abs(shift - lowestShift) > 1)) hold.moved(scroller);
  }

  private browse(): void {
    if (this.browsedBy) return;

    this.browsedBy = "scrolling";
    this.lineCount = 0;
    this.showsAll = false;
    this.glanceUntil = performance.now() + glanceTime;
    this.continuedAfter = Infinity;
    this.draw();
    if (this.context.room.state.can.history && this.droppedEntries().length > 0) void this.loadOlder();
  }

  private scrolled(): void {
    const { scrollTop, scrollHeight, clientHeight } = this.scroller;
    const fromBottom = -scrollTop;

    // A gap that has left the view can be filled.
    if (this.browsedBy) this.requestDraw();

    if (fromBottom > pauseDistance) {
      this.browse();
      if (scrollHeight - clientHeight - fromBottom < loadDistance && !this.olderButton.hidden) void this.loadOlder();
    } else if (this.browsedBy && fromBottom < resumeDistance) {
      // A few more lines arrive between any two turns of a wheel. They are in view after resuming, so none is skipped.
      void (this.browsedBy === "scrolling" ? this.passEnd(spareLines) : this.loadNewer());
    }
  }

  private isAtEnd(): boolean {
    return -this.scroller.scrollTop <= pauseDistance;
  }

  /** Resumes if at most `maxUnseen` messages follow the list's end, and otherwise continues with them. */
  private async passEnd(maxUnseen: number): Promise<void> {
    if (this.isLoadingNewer) return;

    const isGlance = performance.now() < this.glanceUntil;
    if (!this.browsedBy || isGlance || this.context.room.state.unseen <= maxUnseen) this.resume();
    else await this.loadNewer();
  }

  /** Adds lines below the view. That can take several pages, because a page of purged or ignored messages takes no space. */
  private async loadNewer(): Promise<void> {
    const { room } = this.context;
    if (this.isLoadingNewer || room.state.unseen === 0) return;

    this.isLoadingNewer = true;
    this.continuedAfter = Math.min(this.continuedAfter, Math.max(0, ...room.messages.map(({ seq }) => seq)));
    await this.options.attempt(async () => {
      let hasMore: boolean;
      do {
        hasMore = await room.newer();
        await this.nextFrame();
        this.draw();
      } while (hasMore && this.window && this.browsedBy && this.isAtEnd());
    });
    this.isLoadingNewer = false;
  }

  /** Chromium scrolls on another thread. If the list grows between two frames while it is being scrolled, it jumps by that much. */
  private nextFrame(): Promise<unknown> {
    return new Promise((resolve) => windowOf(this.element).requestAnimationFrame(resolve));
  }

  /** Reads history until the room's list reaches back to the first line, or else one page more. */
  private async readHistory(): Promise<void> {
    const { room } = this.context;
    do {
      const hasMore = await room.older();
      if (!hasMore) {
        this.startOfHistory = room.messages[0]?.id;
        return;
      }
    } while (this.browsedBy && this.droppedEntries().length > 0);
  }

  private async loadOlder(): Promise<void> {
    this.browse();
    if (this.isLoadingOlder) return;

    if (!this.rows.hasUndrawn || this.droppedEntries().length > 0) {
      this.isLoadingOlder = true;
      await this.options.attempt(() => this.readHistory());
      await this.nextFrame();
      this.isLoadingOlder = false;
    }

    const hadFocus = hasFocus(this.olderButton);
    this.draw();
    if (hadFocus && this.olderButton.hidden) this.focus();
  }

  private openActions(row: DrawnRow): void {
    if (!row.isBlank && this.options.hasActions(row.entry)) this.options.openActions(row.entry);
  }

  private clicked(event: MouseEvent): void {
    const target = event.target as Element;
    const row = this.rows.drawn.find(({ element }) => element.contains(target));
    if (!row) return;

    // Other controls have their own job, which may need more space. A drag selects text.
    const control = target.closest("a, button, input, select, textarea, summary");
    if (control && !control.matches(".more")) freeHeight(row.element);
    else if (control || `${windowOf(target).getSelection()}` === "") this.openActions(row);
  }

  private keyPressed(event: KeyboardEvent): void {
    const { key, target } = event;
    const row = this.rows.drawn.find(({ element }) => element === target);

    // Without a chosen line, the browser scrolls a browsed list down.
    if (key === "ArrowDown" && target === this.scroller && this.browsedBy && !this.isAtEnd()) return;

    if (key === "End" || (key === "Escape" && this.context.room.state.paused)) this.resume();
    else if (key === "ArrowUp" || key === "ArrowDown") void this.moveFocus(target as HTMLElement, key === "ArrowUp" ? -1 : 1);
    else if (row && (key === "Enter" || key === " ")) this.openActions(row);
    else return;
    event.preventDefault();
  }

  /** The arrow keys move between the lines, so that the whole list is a single tab stop. */
  private async moveFocus(from: HTMLElement, step: number): Promise<void> {
    // The first key chooses the newest line that the viewer has seen, before browsing adds newer ones.
    const stops = () => [...this.scroller.querySelectorAll<HTMLElement>("[tabindex]:not([hidden]):not(.more)")];
    const neighbor = () => {
      const all = stops();
      const index = all.indexOf(from);
      return all[(index < 0 ? all.length : index) + step];
    };

    if (step > 0 && !neighbor()) {
      await this.passEnd(0);
      if (!this.browsedBy) return;
    }
    const next = neighbor();
    if (!next) return;

    this.browse();
    this.browsedBy = "keyboard";
    this.updateControls();

    // By itself, the focus would scroll its line to the middle.
    const stop = next.isConnected ? next : stops().pop();
    stop?.focus({ preventScroll: true });
    stop?.scrollIntoView({ block: "nearest" });
  }
}
