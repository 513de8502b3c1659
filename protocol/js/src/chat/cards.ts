// The cards that sheets show for a message and for a person.
import type { Entry, MessageCopy, Off } from "../index.js";
import { serverTime } from "./context.js";
import { type Child, create } from "./dom.js";
import { keepHeights } from "./hold.js";
import { contentOf } from "./line.js";
import { drawMessage } from "./message.js";
import type { Desk } from "./panel.js";
import { onRemoval } from "./removals.js";
import { formatTime, isolate } from "./strings.js";

/** Names are not unique, so moderators also see the id. */
export function messageCard(desk: Desk, message: MessageCopy, content: Child = drawMessage(desk, message)): HTMLElement {
  const { time, sender } = message;
  const details = [
    time && formatTime(desk.locale, time, serverTime(desk.client)),
    desk.room.state.can.moderate && isolate(sender),
  ];
  const note = create("div", { class: "note" }, details.filter(Boolean).join(" · "));
  return create("div", { class: "card" }, create("div", { class: "content" }, content), note);
}

/** The card of a line in the list. Moderators must judge what was written, but others get what the site has made of it. */
export function lineCard(desk: Desk, entry: Entry): HTMLElement {
  if (desk.room.state.can.moderate) return messageCard(desk, entry);
  return messageCard(desk, entry, contentOf(desk, entry) ?? false);
}

/** Removes the text from a `messageCard` if its message is deleted. The card keeps its size, so that no button moves. */
export function eraseWhenDeleted(desk: Desk, card: HTMLElement, message: MessageCopy, erased?: () => void): Off[] {
  return onRemoval(desk.room, (isRemoved) => {
    if (!isRemoved(message)) return;

    const body = card.firstChild as HTMLElement;
    keepHeights([body]);
    body.replaceChildren(drawMessage(desk, { ...message, gone: "retracted" }));
    erased?.();
  });
}

/** A user, with a button that ends what was done to them. The card stays afterwards, so that the next one does not move up. */
export function personCard(
  desk: Desk,
  person: { user: string; name: string },
  details: string[],
  lift: () => unknown,
): HTMLElement {
  const { strings, panel } = desk;
  const { user, name } = person;
  const note = create("div", { class: "note" }, [...(name === user ? [] : [isolate(user)]), ...details].join(" · "));

  const liftAndMark = async () => {
    await lift();
    markDone(card, true);
  };
  const description = create("div", { class: "grow content" }, create("b", {}, isolate(name)), note);
  const choice = choices(strings.lifted, panel.callButton(strings.lift, liftAndMark));
  const card = create("div", { class: "card row", tabindex: "-1" }, description, choice);
  return card;
}

/** Buttons that can be used once. `markDone` shows the outcome in their place. */
export function choices(outcome: string, ...buttons: HTMLElement[]): HTMLElement {
  return create("div", { class: "choices" }, ...buttons, create("span", { class: "note" }, outcome));
}

export function markDone(card: HTMLElement, isDone: boolean): void {
  if (isDone && card.querySelector(".choices :focus")) card.focus({ preventScroll: true });
  card.classList.toggle("done", isDone);
}
