// Tells a screen reader about new messages, at a pace that leaves time to listen to the stream.
import type { Message } from "../index.js";
import type { Context } from "./context.js";
import { create } from "./dom.js";
import { isForViewer, isShown } from "./line.js";
import { countNew } from "./strings.js";

/** Milliseconds between two announcements, and between two that only say how many messages have arrived. */
const interval = 5000;
const summaryInterval = 30_000;

/** More messages than this in one interval are counted rather than read out. */
const maxRead = 2;
const maxLength = 200;

export class Announcer {
  readonly element = create("div", { class: "unseen", "aria-live": "polite" });
  /** The first of the messages that wait, and the latest one that mentions the viewer. */
  private waiting: Message[] = [];
  private mention?: Message;
  private count = 0;
  private nextSummary = 0;
  private timer?: ReturnType<typeof setTimeout>;

  constructor(private readonly context: Context) {
    context.room.on("message", (message) => this.add(message));
    context.room.on("retract", (seq) => this.remove(seq));
  }

  close(): void {
    clearTimeout(this.timer);
  }

  private add(message: Message): void {
    if (!message.live || message.own || !message.text) return;

    this.count++;
    if (this.waiting.length < maxRead) this.waiting.push(message);
    if (isForViewer(this.context, message)) this.mention = message;

    // Wait for the rest of the batch.
    this.timer ??= setTimeout(() => this.announce());
  }

  private remove(seq: number): void {
    this.waiting = this.waiting.filter((message) => message.seq !== seq);
    if (this.mention?.seq === seq) this.mention = undefined;
    this.element.textContent = "";
  }

  private announce(): void {
    this.timer = this.count > 0 ? setTimeout(() => this.announce(), interval) : undefined;
    this.element.textContent = this.nextAnnouncement();
  }

  private nextAnnouncement(): string {
    const { waiting, mention, count } = this;
    const isBusy = count > maxRead;
    this.mention = undefined;

    if (isBusy && mention) return this.spoken([mention]);
    if (isBusy && Date.now() < this.nextSummary) return "";

    this.waiting = [];
    this.count = 0;
    if (!isBusy) return this.spoken(waiting);

    this.nextSummary = Date.now() + summaryInterval;
    return countNew(this.context.strings, count);
  }

  /** Leaves out what the site's `renderMessage` hides. */
  private spoken(messages: Message[]): string {
    const shown = messages.filter((message) => isShown(this.context, message));
    return shown.map(({ name, text }) => [...`${name}: ${text}`].slice(0, maxLength).join("")).join(". ");
  }
}
