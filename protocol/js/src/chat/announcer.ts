// Tells a screen reader about new messages, at a pace that leaves time to listen to the stream.
import type { Arrival } from "./arrivals.js";
import { type Context, serverTime } from "./context.js";
import { create, windowOf } from "./dom.js";
import { plainText } from "./line.js";
import { onRemoval } from "./removals.js";
import { countNew } from "./strings.js";

/** Milliseconds between two announcements, and between two that say how many messages were not read out. */
const interval = 5000;
const summaryInterval = 30_000;

/** Milliseconds for which the first message waits for the rest of its batch. */
const batchDelay = 50;

/** With more messages than this in one interval, the room is busy. Only mentions, replies and paid messages are then read out. */
const maxRead = 8;
const maxLength = 200;

const isUrgent = ({ importance }: Arrival) => importance === "mention" || importance === "paid";

export class Announcer {
  readonly element = create("div", { class: "unseen", "aria-live": "polite" });
  /** The messages of this interval that will be read out, and how many it has had in all. */
  private waiting: Arrival[] = [];
  private arrived = 0;
  private spoken: Arrival[] = [];
  /** How many messages were not read out since the last summary. */
  private skipped = 0;
  private nextSummary = 0;
  private cancelWait?: () => void;

  constructor(private readonly context: Context) {
    onRemoval(context.room, (isRemoved) => {
      this.waiting = this.waiting.filter(({ entry }) => !isRemoved(entry));
      if (this.spoken.some(({ entry }) => isRemoved(entry))) this.element.textContent = "";
    });
  }

  add(arrival: Arrival): void {
    if (!arrival.isLive || arrival.entry.own) return;

    this.waiting.push(arrival);
    if (++this.arrived > maxRead) this.waiting = this.waiting.filter(isUrgent).slice(-maxRead);

    if (!this.cancelWait) this.announceIn(batchDelay);
  }

  /** Also called when the element moves, since its timer may belong to a window that has closed. */
  stop(): void {
    this.cancelWait?.();
    this.cancelWait = undefined;
  }

  private announceIn(delay: number): void {
    const window = windowOf(this.element);
    const timer = window.setTimeout(() => this.announce(), delay);
    this.cancelWait = () => window.clearTimeout(timer);
  }

  private announce(): void {
    const { strings, client } = this.context;
    const { arrived } = this;
    this.spoken = this.waiting.splice(0);
    this.arrived = 0;
    if (arrived > maxRead) this.skipped += arrived - this.spoken.length;

    const sentences = this.spoken.flatMap(({ entry, importance }) => {
      const text = plainText(this.context, entry);
      if (text === undefined) return [];

      const label = importance === "paid" ? `${strings.paid}, ` : "";
      const author = entry.name && `${entry.name}: `;
      return [...`${label}${author}${text}`].slice(0, maxLength).join("");
    });
    if (this.skipped > 0 && serverTime(client) >= this.nextSummary) {
      sentences.push(countNew(strings, this.skipped));
      this.skipped = 0;
      this.nextSummary = serverTime(client) + summaryInterval;
    }
    this.element.textContent = sentences.join(". ");

    this.stop();
    if (arrived > 0 || this.skipped > 0) this.announceIn(interval);
  }
}
