// The review queue, for moderators: held and reported messages, oldest first.
import type { ReviewItem, ReviewQueue } from "../index.js";
import { button, create, hasFocus, setChildren, setText } from "./dom.js";
import { drawMessage } from "./message.js";
import type { Desk } from "./panel.js";
import { openSanction } from "./sanctions.js";
import { failureSentence } from "./sentences.js";
import { fill, isolate } from "./strings.js";

export function openReview(desk: Desk): void {
  const { room, strings, panel } = desk;
  const list = create("div", { class: "stack" });
  const note = create("p", { class: "note" }, strings.loading);

  // A card that has not changed is kept, so that it keeps the focus while the queue changes around it.
  let cards = new Map<string, HTMLElement>();

  const show = ({ items, waiting, error }: ReviewQueue) => {
    const previous = cards;
    cards = new Map();
    for (const item of items) {
      const key = `${item.id} ${item.reporters.length} ${item.message.gone}`;
      cards.set(key, previous.get(key) ?? drawItem(desk, item));
    }

    const hadFocus = hasFocus(list);
    setChildren(list, [...cards.values()]);
    if (hadFocus && !hasFocus(list)) panel.focus();

    if (error) setText(note, failureSentence(strings, error));
    else if (items.length === 0) setText(note, strings.reviewEmpty);
    else setText(note, waiting > items.length ? fill(strings.reviewMore, { count: waiting - items.length }) : "");
  };

  panel.open({
    title: strings.reviewQueue,
    content: [list, note],
    isTall: true,
    isAllowed: () => room.state.can.moderate,
    cleanups: [room.watchReview(show)],
  });
}

function drawItem(desk: Desk, item: ReviewItem): HTMLElement {
  const { room, strings, panel } = desk;
  const isHeld = item.source === "held";
  const decide = (action: "approve" | "deny") => () => room.moderate({ action, item: item.id });

  const source = isHeld
    ? fill(strings.heldBy, { rule: item.rule ?? "" })
    : fill(strings.reportedBy, { names: item.reporters.map(isolate).join(", ") });
  const details = [item.match, item.reason].filter((detail): detail is string => !!detail).map(isolate);

  const buttons = create(
    "div",
    { class: "buttons" },
    panel.callButton(isHeld ? strings.approve : strings.keep, decide("approve")),
    panel.callButton(isHeld ? strings.deny : strings.delete, decide("deny"), "danger"),
    button(strings.ban, () => openSanction(desk, "ban", item.message), "danger"),
  );
  const why = create("div", { class: "note content" }, [source, ...details].join(" · "));
  return create("div", { class: "card", part: "review-item" }, drawMessage(desk, item.message), why, buttons);
}
