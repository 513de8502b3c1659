// Keeps paid messages within reach for as long as the site says. In a busy room, their lines are gone within seconds.
//
// A newcomer gets only the room's last messages. So the site publishes a reminder with the seq in one of its rooms for events,
// and the message is read from history. Unlike a copy, a reminder cannot bring back what a moderator has deleted.
import type { Message, Off, Room } from "../index.js";
import { Banner } from "./banner.js";
import { serverTime, warn } from "./context.js";
import { button, create } from "./dom.js";
import { drawArrival, plainText } from "./line.js";
import { isPaid } from "./message.js";
import type { Desk } from "./panel.js";
import { isolate } from "./strings.js";
import { type Terms, termsOf } from "./terms.js";
import type { Video } from "./video.js";

const maxShown = 10;
/** The others wait for a free place. */
const maxKept = 100;
/** A chip has space for fewer letters than this. */
const maxExcerpt = 60;

interface Paid extends Terms {
  readonly message: Message;
}

/** Sites sell time, so the longest stay is the largest gift. Among equals, the newest comes first. */
const byRank = (a: Terms, b: Terms) => b.seconds - a.seconds || b.seq - a.seq;

export class PaidTicker {
  readonly element: HTMLElement;
  private readonly banner: Banner;
  private readonly unwatch: Off;
  /** In the order of `byRank`. */
  private kept: Paid[] = [];
  /** The seqs that were received or requested. */
  private known = new Set<number>();
  /** The seqs in the reminders that the viewer has found on joining. */
  private reminded: number[] = [];

  constructor(
    private readonly desk: Desk,
    private readonly video: Video,
  ) {
    const { room, strings, events } = desk;
    this.element = create("div", { class: "ticker", part: "ticker", role: "group", "aria-label": strings.paid });
    this.banner = new Banner(this.element, desk);

    room.on("message", (message) => this.add(message));
    room.on("messages", () => this.addMissing());
    room.on("retract", (seq) => this.remove((message) => message.seq === seq));
    room.on("purge", ({ user, seq }) => this.remove((message) => message.seq < seq && [message.sender, "*"].includes(user)));
    room.on("reset", () => {
      this.remove(() => true);
      this.known = new Set();
      this.restore();
    });

    // The join's messages follow its state, and save reading them.
    let { phase } = room.state;
    room.on("state", (state) => {
      if (state.phase !== phase) queueMicrotask(() => this.restore());
      phase = state.phase;
    });

    // Viewers who were there have received the message itself.
    this.unwatch = events.onChange((event) => event?.kind === "paid" && !event.live && this.restore());
    this.restore();
  }

  readonly redraw = (): void => {
    this.kept = this.kept.filter(({ endsAt }) => endsAt > serverTime(this.desk.client));

    const chips: HTMLElement[] = [];
    for (const paid of this.kept) {
      const chip = chips.length < maxShown && this.drawChip(paid);
      if (chip) chips.push(chip);
    }
    this.banner.show(chips);
    this.banner.updateAtEnd(this.kept, this.redraw);
  };

  close(): void {
    this.unwatch();
    this.banner.close();
    this.known = new Set();
  }

  private add(message: Message): void {
    if (!isPaid(message) || message.shadow || this.kept.some((paid) => paid.message.seq === message.seq)) return;

    this.known.add(message.seq);
    this.kept = [...this.kept, { ...termsOf(message, this.desk.client), seq: message.seq, message }]
      .sort(byRank)
      .slice(0, maxKept);
    this.redraw();
  }

  private remove(matches: (message: Message) => boolean): void {
    const removed = this.kept.filter(({ message }) => matches(message));
    if (removed.length === 0) return;

    this.kept = this.kept.filter((paid) => !removed.includes(paid));
    this.banner.conceal((id) => removed.some(({ message }) => `${message.seq}` === id));
    this.redraw();
  }

  /** Finds the paid messages from before the join: among the room's last messages, and by the site's reminders. */
  private restore(): void {
    const { client, events, room } = this.desk;
    const reminders = events.current.filter(({ kind }) => kind === "paid").map((event) => termsOf(event, client));
    const largest = reminders.sort(byRank).slice(0, maxShown);
    this.reminded = largest.map(({ seq }) => seq);
    if (room.state.phase === "joined") this.addMissing();
  }

  private addMissing(): void {
    const { room } = this.desk;
    const { known } = this;

    // What history adds to the list has no event, for example when a user returns after a sign-out.
    for (const entry of room.messages) if (!known.has(entry.seq)) this.add(entry);
    if (room.state.phase !== "joined") return;

    // Reminders do not wait for the video, but their messages must, or they give away what happens next.
    for (const seq of this.reminded) {
      if (known.has(seq) || this.video.isAhead(seq)) continue;
      known.add(seq);

      // A reset replaces `known`, and makes the response useless.
      readMessage(room, seq).then(
        (message) => message && known === this.known && this.add(message),
        (error) => warn(`cannot read the paid message ${seq} of ${room.name}:`, error.message),
      );
    }
  }

  private drawChip(paid: Paid): HTMLElement | undefined {
    const { message, label } = paid;
    const text = plainText(this.desk, message);
    if (text === undefined) return undefined;

    const excerpt = text.trim().slice(0, maxExcerpt);
    const chip = button("", () => this.open(paid));
    chip.dataset.id = `${message.seq}`;
    chip.append(create("b", {}, isolate(label), label && " ", isolate(message.name)), excerpt ? ` ${isolate(excerpt)}` : "");
    return chip;
  }

  private open({ message, label }: Paid): void {
    const { room, strings, panel } = this.desk;
    const content = create("div", { class: "message paid" }, drawArrival(this.desk, message));

    // Its line may have left the list long ago.
    const deleteButton = room.state.can.moderate && panel.finalButton(strings.delete, () => room.retract(message), "danger");
    const closeIfRemoved = () => this.kept.some((paid) => paid.message === message) || panel.close();
    panel.open({
      title: `${strings.paid} ${isolate(label)}`.trim(),
      content: [content, deleteButton],
      cleanups: (["retract", "purge", "reset"] as const).map((event) => room.on(event, closeIfRemoved)),
    });
  }
}

/** Returns undefined if viewers must not see the message any more. */
async function readMessage(room: Room, seq: number): Promise<Message | undefined> {
  // A deletion may overtake the response.
  const deleted = new Set<number | string>();
  const cleanups = [room.on("retract", (seq) => deleted.add(seq)), room.on("purge", ({ user }) => deleted.add(user))];

  try {
    const { messages, floor = 0 } = await room.history({ from: seq, limit: 1 });
    const [message] = messages;
    const isVisible = message?.seq === seq && seq >= floor && ![seq, message.sender, "*"].some((name) => deleted.has(name));
    return isVisible ? message : undefined;
  } finally {
    for (const cleanup of cleanups) cleanup();
  }
}
