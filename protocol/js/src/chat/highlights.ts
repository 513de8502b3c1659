// Keeps the lines that the viewer must not miss, so that they can be found after they have left the list.
import type { Entry } from "../index.js";
import type { Arrival } from "./arrivals.js";
import { eraseWhenDeleted, messageCard } from "./cards.js";
import { button, create, iconButton } from "./dom.js";
import { openIgnored } from "./ignoring.js";
import { actionsButton, drawArrival } from "./line.js";
import type { Desk } from "./panel.js";
import { onRemoval } from "./removals.js";

/** How many are kept of each importance, so that a talkative moderator does not displace the mentions. */
const maxKept = 25;
/** Nor does one member displace the mentions of others. */
const maxMentionsOfSender = 5;

export class Highlights {
  readonly button: HTMLButtonElement;
  /** Newest first. */
  private kept: Arrival[] = [];

  constructor(
    private readonly desk: Desk,
    private readonly openActions: (entry: Entry) => void,
  ) {
    this.button = iconButton("mentions", desk.strings.highlights, () => this.open());
    onRemoval(desk.room, (isRemoved) => {
      this.kept = this.kept.filter(({ entry }) => !isRemoved(entry));
      if (!this.kept.some(({ importance }) => importance === "mention")) this.button.classList.remove("unread");
    });
  }

  add(arrival: Arrival): void {
    const { importance, isLive } = arrival;
    if (!importance) return;

    let ofSender = 0;
    let ofImportance = 0;
    const isMentionOfSender = (other: Arrival) => other.importance === "mention" && other.entry.sender === arrival.entry.sender;
    this.kept = [arrival, ...this.kept]
      .filter((other) => !isMentionOfSender(other) || ++ofSender <= maxMentionsOfSender)
      .filter((other) => other.importance !== importance || ++ofImportance <= maxKept);
    if (isLive && importance === "mention") this.button.classList.add("unread");
  }

  private open(): void {
    const { desk } = this;
    const { client, room, strings, panel } = desk;
    const cleanups = [room.on("reset", () => panel.close())];
    this.button.classList.remove("unread");

    const cards = this.kept.flatMap(({ entry }) => {
      const content = drawArrival(desk, entry);
      if (!content) return [];

      const card = messageCard(desk, entry, content);
      const more = card.appendChild(actionsButton(desk, entry));
      more.onclick = () => this.openActions(entry);
      cleanups.push(...eraseWhenDeleted(desk, card, entry, () => more.remove()));
      return [card];
    });

    const ignoredButton = client.ignored.length > 0 && button(strings.ignoredUsers, () => openIgnored(desk));
    const note = cards.length === 0 && create("p", { class: "note" }, strings.noMessages);
    panel.open({ title: strings.highlights, content: [ignoredButton, ...cards, note], isTall: true, cleanups });
  }
}
