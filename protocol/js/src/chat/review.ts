// The review queue, for moderators: held and reported messages, oldest first.
//
// A card keeps its place, also after another moderator has decided it. It never shrinks, and grows only while nobody aims. New cards
// are added at the end.
import type { ReviewItem, ReviewQueue } from "../index.js";
import { choices, markDone } from "./cards.js";
import { button, create, hasFocus, setText } from "./dom.js";
import { keepHeights } from "./hold.js";
import { drawMessage } from "./message.js";
import type { Desk } from "./panel.js";
import { Reporters } from "./reporters.js";
import { openSanction } from "./sanctions.js";
import { failureSentence } from "./sentences.js";
import { fill, isolate } from "./strings.js";

/** With more cards than this, the decided ones leave by themselves as soon as nobody aims. */
const maxCards = 300;

export function openReview(desk: Desk): void {
  const { room, strings, panel, hold } = desk;
  const list = create("div", { class: "stack" });
  const note = create("p", { class: "note" }, strings.loading);
  const cards = new Map<string, { element: HTMLElement; version: string }>();
  let queue: ReviewQueue | undefined;
  const reporters = new Reporters(room, () => queue && show(queue));

  const removeDecided = () => {
    for (const [key, { element }] of cards) {
      if (!element.matches(".done")) continue;
      if (hasFocus(element)) panel.focus();
      element.remove();
      cards.delete(key);
    }
    hold.moved(list);
  };

  // More or longer names may need another row.
  const letCardsGrow = () => {
    const previousHeight = list.offsetHeight;
    for (const { element } of cards.values()) {
      const { style } = element.firstChild as HTMLElement;
      style.minHeight = style.height || style.minHeight;
      style.height = "";
    }
    if (list.offsetHeight !== previousHeight) hold.moved(list);
  };

  const showItem = (item: ReviewItem) => {
    // After a restore, another item may have the same id.
    const key = `${item.id} ${item.time}`;
    const names = item.reporters.map((user) => reporters.nameOf(user));
    const version = `${names} ${item.message.gone}`;
    const known = cards.get(key);
    const element = known?.element ?? list.appendChild(drawItem(desk, item, names));
    cards.set(key, { element, version });

    if (known && known.version !== version) {
      const body = element.firstChild as HTMLElement;
      keepHeights([body]);
      body.replaceChildren(...describe(desk, item, names));
      hold.run(letCardsGrow);
    }
    return element;
  };

  const show = (latest: ReviewQueue) => {
    const { items, waiting, error } = latest;
    queue = latest;

    const undecided = new Set(items.map(showItem));
    void reporters.search();
    for (const { element } of cards.values()) markDone(element, !undecided.has(element));
    if (cards.size > maxCards) hold.run(removeDecided);

    if (error) setText(note, failureSentence(strings, error));
    else if (items.length === 0) setText(note, strings.reviewEmpty);
    else setText(note, waiting > items.length ? fill(strings.reviewMore, { count: waiting - items.length }) : "");
  };

  panel.open({
    title: strings.reviewQueue,
    content: [list, note],
    control: button(strings.hideDecided, removeDecided, "link"),
    isTall: true,
    isAllowed: () => room.state.can.moderate,
    cleanups: [room.watchReview(show), () => (queue = undefined)],
  });
}

function drawItem(desk: Desk, item: ReviewItem, reporterNames: string[]): HTMLElement {
  const { room, strings, panel } = desk;
  const isHeld = item.source === "held";

  // A click just after a colleague's decision finds no button, and must not seem to have worked.
  const decide = (action: "approve" | "deny") => async () => {
    await room.moderate({ action, item: item.id });
    setText(decisions.lastChild as HTMLElement, strings.reviewDoneByYou);
  };

  const decisions: HTMLElement = choices(
    strings.reviewDone,
    panel.callButton(isHeld ? strings.approve : strings.keep, decide("approve")),
    panel.callButton(isHeld ? strings.deny : strings.delete, decide("deny"), "danger"),
  );
  const banButton = button(strings.ban, () => openSanction(desk, "ban", item.message), "danger");

  const body = create("div", { class: "content" }, ...describe(desk, item, reporterNames));
  const buttons = create("div", { class: "buttons" }, decisions, banButton);
  return create("div", { class: "card", part: "review-item", tabindex: "-1" }, body, buttons);
}

function describe(desk: Desk, item: ReviewItem, reporterNames: string[]): HTMLElement[] {
  const { strings } = desk;
  const source =
    item.source === "held"
      ? fill(strings.heldBy, { rule: item.rule ?? "" })
      : fill(strings.reportedBy, { names: reporterNames.map(isolate).join(", ") });
  const details = [item.match, item.reason].filter((detail): detail is string => !!detail).map(isolate);

  // Names are not unique, so the tooltip has the ids.
  const note = create("div", { class: "note", title: item.reporters.join(", ") || undefined }, [source, ...details].join(" · "));
  return [drawMessage(desk, item.message), note];
}
