// How a message and its sender look.
import { el, svg } from "../ui/dom.ts";
import { tag, userText } from "../ui/parts.ts";

export interface Profile {
  badges?: string[];
  color?: string;
}

export interface Message {
  seq: number;
  time_ms: number;
  sender?: string;
  name?: string;
  kind?: string;
  text?: string;
  data?: string;
  retracts?: number;
  purge?: string;
  cleared?: boolean;
  gone?: string;
  shadow?: boolean;
  moderator?: boolean;
  back_end?: boolean;
  profile?: Profile;
}

/** The user id is always shown, because anybody can choose any name. The colour is a dot, so that the name stays readable. */
export const person = (user = "", name?: string, profile?: Profile) =>
  el(
    "span",
    { class: "person" },
    profile?.color &&
      svg("svg", { viewBox: "0 0 2 2", "aria-hidden": "true" }, svg("circle", { cx: 1, cy: 1, r: 1, fill: profile.color })),
    userText(name || user, "name"),
    name && name !== user && userText(user, "soft"),
    profile?.badges?.map((badge) => el("span", { class: "badge" }, badge)),
  );

export const author = (m: Message) => [
  person(m.sender, m.name, m.profile),
  m.back_end && tag("back end", "accent"),
  m.moderator && tag("moderator", "good"),
  m.shadow && tag("shadowed", "warn"),
  m.kind && el("code", {}, m.kind),
];

export function content(m: Message, match?: string) {
  if (m.gone) return el("p", { class: "text gone" }, `The text is gone: ${m.gone}.`);
  if (!m.text) return el("p", { class: "text gone" }, m.data ? `No text, ${atob(m.data).length} bytes of data.` : "No text.");
  const at = match ? m.text.indexOf(match) : -1;
  const parts = match && at >= 0 ? [m.text.slice(0, at), el("mark", {}, match), m.text.slice(at + match.length)] : m.text;
  return el("p", { class: "text" }, el("bdi", {}, parts));
}
