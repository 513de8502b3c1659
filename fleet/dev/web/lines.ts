// The message list, for screen readers and for messages that have flown past. It mirrors room.messages, whose
// entries keep their identity until they change.
import type { Entry, Gap } from "/sdk/barrage.js";
import { at, button, hueOf, make } from "./page.js";

const NEAR_END = 90; // px; within this distance of the bottom, the list scrolls automatically
const BUSY = 8; // larger bursts of new messages are not read aloud

export interface LineActions {
  retry(entry: Entry): void;
  discard(entry: Entry): void;
  /** The moderation buttons for a message, or undefined if the user is not a moderator. */
  moderate(entry: Entry): HTMLElement | undefined;
  /** Goes to the position of a comment. */
  seek(at: number): void;
  /** Shows older messages; resolves to whether there are more. */
  older(): Promise<boolean>;
  /** The reader has scrolled up, or is back at the end. */
  pause(paused: boolean): void;
}

export class Lines {
  private list = at<HTMLOListElement>("lines");
  private down = at<HTMLButtonElement>("down");
  private shown = new Map<string, { entry: Entry; line: HTMLLIElement }>();
  private reading = false; // older messages are being loaded
  private more = true;

  constructor(private actions: LineActions) {
    this.list.addEventListener("scroll", () => this.scrolled(), { passive: true });
    this.down.addEventListener("click", () => {
      this.actions.pause(false);
      this.list.scrollTop = this.list.scrollHeight;
      this.list.focus({ preventScroll: true });
    });

    // On a phone, the keyboard and the demo's board shrink the list. Its end must stay in view, or it would stop scrolling.
    let previousHeight = 0;
    new ResizeObserver(() => {
      this.list.scrollTop += Math.max(0, previousHeight - this.list.clientHeight);
      previousHeight = this.list.clientHeight;
    }).observe(this.list);
  }

  /** Starts anew: in another room, or because the room's list was replaced. */
  clear(): void {
    this.list.replaceChildren();
    this.shown.clear();
    this.more = true;
    this.showUnseen(0);
  }

  /** Redraws every line after the user's moderation rights have changed. */
  redraw(): void {
    const entries = [...this.shown.values()].map((s) => s.entry);
    this.shown.clear();
    this.list.replaceChildren();
    this.show(entries);
  }

  showUnseen(unseen: number): void {
    this.down.hidden = unseen === 0;
    this.down.textContent = unseen === 1 ? "1 new message" : `${unseen > 99 ? "99+" : unseen} new messages`;
  }

  show(entries: readonly Entry[]): void {
    const following = this.atEnd();
    const anchor = following ? undefined : this.firstVisible();
    const before = anchor?.offsetTop ?? 0;
    const kept = new Set(entries.map((e) => e.id));
    for (const [id, { line }] of this.shown) {
      if (kept.has(id)) continue;
      line.remove();
      this.shown.delete(id);
    }
    const first = this.shown.size === 0;
    const known = (e: Entry) => this.shown.has(e.id);
    const fresh = entries.length - Math.max(0, entries.findLastIndex(known) + 1);
    this.list.setAttribute("aria-live", first || fresh > BUSY ? "off" : "polite");
    let next = this.list.firstElementChild;
    for (const entry of entries) {
      const old = this.shown.get(entry.id);
      if (old?.entry === entry) {
        if (old.line === next) next = next.nextElementSibling;
        else this.list.insertBefore(old.line, next);
        continue;
      }
      const line = this.draw(entry);
      if (old) {
        if (old.line === next) next = next.nextElementSibling;
        old.line.replaceWith(line);
      }
      this.list.insertBefore(line, next);
      this.shown.set(entry.id, { entry, line });
    }
    if (following) this.list.scrollTop = this.list.scrollHeight;
    else if (anchor?.isConnected) this.list.scrollTop += anchor.offsetTop - before;
  }

  private draw(entry: Entry): HTMLLIElement {
    const line = make("li", entry.own ? `${entry.status} own` : entry.status);
    if (entry.gap) {
      line.append(gapText(entry.gap));
      return line;
    }
    const author = make("b", "", make("bdi", "", entry.name || "somebody"));
    if (entry.name) author.title = entry.sender;
    author.style.setProperty("--hue", String(hueOf(entry.sender)));
    const text = make(
      "span",
      "text",
      entry.status === "gone" ? "retracted" : entry.text || (entry.kind ? `(${entry.kind})` : ""),
    );
    text.dir = "auto";
    const { danmaku } = entry;
    if (danmaku) line.append(button(clockTime(danmaku.at), () => this.actions.seek(danmaku.at), "position"));
    line.append(author, " ", text);
    if (entry.seq) line.dataset.seq = String(entry.seq);
    if (entry.time) line.title = new Date(entry.time).toLocaleTimeString();
    if (entry.shadow) line.append(make("small", "", "only its author and moderators can see this"));
    if (entry.status === "pending") line.append(make("small", "", "sending …"));
    if (entry.status === "failed") line.append(this.failure(entry));
    if (entry.status === "sent") {
      const tools = this.actions.moderate(entry);
      if (tools) line.append(...openable(tools, `Moderate: ${entry.name || entry.sender}`));
    }
    return line;
  }

  private failure(entry: Entry): HTMLElement {
    const held = entry.error?.code === "held";
    const why = held ? "Waiting for a moderator's approval." : `Not sent: ${entry.error?.message ?? "no answer"}`;
    const box = make("div", "failure", make("small", "", why));
    if (!held) box.append(button("Send again", () => this.actions.retry(entry)));
    box.append(button(held ? "Hide" : "Discard", () => this.actions.discard(entry)));
    return box;
  }

  private atEnd(): boolean {
    return this.list.scrollHeight - this.list.scrollTop - this.list.clientHeight < NEAR_END;
  }

  private firstVisible(): HTMLElement | undefined {
    const top = this.list.scrollTop;
    return [...this.list.children].find(
      (line): line is HTMLElement => line instanceof HTMLElement && line.offsetTop + line.offsetHeight > top,
    );
  }

  private async scrolled(): Promise<void> {
    this.actions.pause(!this.atEnd());
    if (this.list.scrollTop > 40 || this.reading || !this.more || this.atEnd()) return;
    this.reading = true;
    try {
      this.more = await this.actions.older();
    } catch {
      // There is no connection; the next scroll tries again.
    }
    this.reading = false;
  }
}

function gapText(gap: Gap): string {
  if (gap.reason === "epoch") return "The room was re-created here.";
  const count = gap.last === undefined ? 0 : gap.last - gap.first + 1;
  if (!count) return "Some messages are missing here.";
  return count === 1 ? "One message is missing here." : `${count} messages are missing here.`;
}

/** Returns a button that toggles `tools`, followed by `tools`. */
function openable(tools: HTMLElement, label: string): [HTMLButtonElement, HTMLElement] {
  tools.hidden = true;
  const more = button(
    "⋯",
    () => {
      tools.hidden = !tools.hidden;
      more.setAttribute("aria-expanded", String(!tools.hidden));
      if (!tools.hidden) tools.scrollIntoView({ block: "nearest" });
    },
    "more",
  );
  more.setAttribute("aria-label", label);
  more.setAttribute("aria-expanded", "false");
  return [more, tools];
}

/** A position in the video as minutes and seconds. */
function clockTime(at: number): string {
  const seconds = Math.floor(at / 1000);
  return `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, "0")}`;
}
