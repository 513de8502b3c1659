// Draws what a user has said: avatar, badges, name and text. The list, the pin and the panels all use it.
import type { MessageCopy } from "../index.js";
import { defaultColor, readable } from "./colors.js";
import { type Context, lookUp } from "./context.js";
import { create, image } from "./dom.js";
import { splitEmotes } from "./emotes.js";
import { splitMentions } from "./mentions.js";
import { withoutBidiControls } from "./strings.js";

export function drawMessage(context: Context, message: MessageCopy): HTMLElement {
  const { avatar } = message.profile ?? {};
  const text = message.gone
    ? create("span", { class: "note", part: "text" }, context.strings.deleted)
    : drawText(context, message.text);

  return create(
    "div",
    { class: "content" },
    avatar && image("avatar", avatar, ""),
    ...drawBadges(context, message),
    message.name && drawName(message),
    " ",
    text,
  );
}

/** Any client can choose a kind, but only the site's back end can set `backEnd`. */
export function isPaid({ backEnd, reserved, kind }: MessageCopy & { reserved?: boolean }): boolean {
  return !!backEnd && (!!reserved || kind === "highlight");
}

function drawName({ name, sender, profile }: MessageCopy): HTMLElement {
  const element = create("span", { class: "name", part: "name" }, create("bdi", {}, withoutBidiControls(name)));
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

function drawText({ site }: Context, text: string): HTMLElement {
  const element = create("bdi", { class: "text", part: "text" });
  for (const piece of splitEmotes(withoutBidiControls(text), site.emotes)) {
    if (typeof piece === "string") element.append(...drawMentions(piece));
    else element.append(image("emote", piece.url, piece.code));
  }
  return element;
}

function drawMentions(text: string): (Node | string)[] {
  return splitMentions(text).map((piece, i) => (i % 2 ? create("b", { part: "mention" }, piece) : piece));
}
