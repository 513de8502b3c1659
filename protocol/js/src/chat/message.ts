// Draws what a user has said: avatar, badges, name and text. The list, the pin and the panels all use it.
import type { MessageCopy, Room } from "../index.js";
import { Budget, budgetFor, nameUnits, shorten } from "./budget.js";
import { defaultColor, readable } from "./colors.js";
import { type Context, lookUp } from "./context.js";
import { button, create, image } from "./dom.js";
import { splitEmotes } from "./emotes.js";
import { freeHeight } from "./hold.js";
import { splitLinks } from "./links.js";
import { splitRoomMentions } from "./mentions.js";
import { withoutBidiControls } from "./strings.js";

/** The message that the viewer has opened last. It stays open when its line is drawn again. */
const opened = new WeakMap<Room, string>();

/**
 * A message that exceeds the budget is cut, and has a button that shows all of it. That button draws the message again, and lets
 * `customize` change it, so that it reveals nothing that the site has masked.
 */
export function drawMessage(context: Context, message: MessageCopy, customize?: (content: HTMLElement) => void): HTMLElement {
  const { room, strings, hold } = context;
  const { avatar } = message.profile ?? {};
  const budget = budgetFor(message, isPaid(message));
  const name = budget.take(shorten(withoutBidiControls(message.name), nameUnits));
  const text = message.gone
    ? create("span", { class: "note", part: "text" }, strings.deleted)
    : drawText(context, message, budget);

  const children = [
    avatar && image("avatar", avatar, ""),
    ...drawBadges(context, message),
    name && drawName(name, message),
    " ",
    text,
  ];
  if (!budget.isSpent) return create("div", { class: "content" }, ...children);

  // The button stands outside the excerpt, whose last rows may be hidden. It stays, so that it keeps the focus.
  const excerpt = create("div", { class: "excerpt" }, ...children);
  const key = `${message.sender} ${message.time}`;
  const toggle = (newText: Element) => {
    const showsAll = !excerpt.classList.toggle("excerpt");
    text.replaceChildren(...newText.childNodes);
    toggleButton.textContent = showsAll ? strings.showLess : strings.showAll;
  };
  const toggleOnClick = () => {
    opened.set(room, excerpt.matches(".excerpt") ? key : "");
    const fresh = drawMessage(context, message);
    const freshText = fresh.querySelector("[part~=text]") as Element;
    customize?.(fresh);
    toggle(freshText);

    // The pointer holds the line's height, but the viewer has asked for this change.
    const line = excerpt.closest<HTMLElement>(".message, .card > .content");
    if (line) freeHeight(line);
    hold.moved();
  };
  const toggleButton = button(strings.showAll, toggleOnClick, "link");
  if (opened.get(room) === key) toggle(drawText(context, message, new Budget(Infinity)));
  return create("div", { class: "content long" }, excerpt, toggleButton);
}

/** Any client can choose a kind, but only the site's back end can set `backEnd`. */
export function isPaid({ backEnd, reserved, kind }: MessageCopy & { reserved?: boolean }): boolean {
  return !!backEnd && (!!reserved || kind === "highlight");
}

function drawName(name: string, { sender, profile }: MessageCopy): HTMLElement {
  const element = create("span", { class: "name", part: "name" }, create("bdi", {}, name));
  const color = profile?.color ?? defaultColor(sender);

  // A Content Security Policy forbids the style attribute, but not these calls.
  element.style.setProperty("--on-light", readable(color, "light"));
  element.style.setProperty("--on-dark", readable(color, "dark"));
  return element;
}

function drawBadges({ site, strings }: Context, { moderator, profile }: MessageCopy): HTMLElement[] {
  const names = new Set([...(moderator ? ["moderator"] : []), ...(profile?.badges ?? [])]);
  return [...names].map((name) => {
    const badge = lookUp(site.badges, name);
    const defaultLabel = name === "moderator" ? strings.moderator : name;
    const { url, label = defaultLabel } = typeof badge === "object" ? badge : { url: badge };

    if (url) return image("badge", url, label);
    return create("span", { class: name === "moderator" ? "badge moderator" : "badge", part: "badge" }, label);
  });
}

function drawText(context: Context, message: MessageCopy, budget: Budget): HTMLElement {
  const { emotes, links } = context.site;
  const element = create("bdi", { class: "text", part: "text" });
  const addElement = (text: string, draw: () => HTMLElement) => budget.takeElement(text) && element.append(draw());

  const addWords = (text: string) => {
    for (const piece of splitEmotes(text, emotes)) {
      if (budget.isSpent) return;
      if (typeof piece === "string") element.append(budget.take(piece));
      else addElement(piece.code, () => image("emote", piece.url, piece.code));
    }
  };
  const addProse = (text: string) =>
    splitRoomMentions(context, text).forEach((piece, i) => {
      if (i % 2) addElement(piece, () => create("b", { part: "mention" }, piece));
      else addWords(piece);
    });

  // Each character costs at least one unit, so the rest need not be searched. One more character makes the budget notice the cut.
  const start = withoutBidiControls(message.text).slice(0, budget.units + 1);

  // A paid message comes from the back end, but a viewer has written it.
  const author = { moderator: message.moderator, backEnd: message.backEnd && !isPaid(message) };
  splitLinks(start, links, author).forEach((piece, i) => {
    if (i % 2) addElement(piece, () => drawLink(piece));
    else addProse(piece);
  });

  if (budget.isSpent) element.append("…");
  return element;
}

function drawLink(href: string): HTMLElement {
  return create("a", { part: "link", href, dir: "ltr", target: "_blank", rel: "noopener noreferrer nofollow ugc" }, href);
}
