// Keeps paid messages within reach for a while. In a busy room, their lines are gone within seconds.
import type { Message } from "../index.js";
import { button, create, setChildren } from "./dom.js";
import { drawArrival } from "./line.js";
import { isPaid } from "./message.js";
import type { Desk } from "./panel.js";
import { isolate, minute } from "./strings.js";

const lifetime = minute;
const maxShown = 10;

export class PaidTicker {
  readonly element: HTMLElement;
  /** By seq, oldest first. */
  private readonly shown = new Map<number, { chip: HTMLElement; timer: ReturnType<typeof setTimeout> }>();

  constructor(private readonly desk: Desk) {
    const { room, strings } = desk;
    this.element = create("div", { class: "ticker", part: "ticker", role: "group", "aria-label": strings.paid, hidden: true });

    room.on("message", (message) => message.live && isPaid(message) && !message.shadow && this.add(message));
    room.on("retract", (seq) => this.remove(seq));
    room.on("reset", () => this.close());
  }

  close(): void {
    for (const seq of this.shown.keys()) this.remove(seq);
  }

  private add(message: Message): void {
    const { room, strings, panel } = this.desk;
    const { seq } = message;
    const content = drawArrival(this.desk, message);
    if (!content) return;

    const open = () =>
      panel.open({
        title: strings.paid,
        content: [create("div", { class: "message paid" }, content)],
        cleanups: [room.on("retract", (retracted) => retracted === seq && panel.close()), room.on("reset", () => panel.close())],
      });
    this.shown.set(seq, { chip: button(isolate(message.name), open), timer: setTimeout(() => this.remove(seq), lifetime) });

    const [oldest] = this.shown.keys();
    if (oldest && this.shown.size > maxShown) this.remove(oldest);
    this.draw();
  }

  private remove(seq: number): void {
    clearTimeout(this.shown.get(seq)?.timer);
    if (this.shown.delete(seq)) this.draw();
  }

  private draw(): void {
    setChildren(this.element, [...this.shown.values()].map(({ chip }) => chip).reverse());
    this.element.hidden = this.shown.size === 0;
  }
}
