// Small parts that all pages use.
import { type Attributes, type Child, el } from "./dom.ts";
import { clock } from "./format.ts";

export type Tone = "good" | "warn" | "bad" | "plain" | "accent";

export const button = (label: string, onclick: (click: MouseEvent) => unknown, attributes: Attributes = {}) =>
  el("button", { type: "button", onclick, ...attributes }, label);

export const tag = (text: string, tone: Tone = "plain") => el("span", { class: `tag ${tone}` }, text);
export const note = (...text: Child[]) => el("p", { class: "soft" }, text);
export const empty = (text: string) => el("p", { class: "empty" }, text);
export const buttons = (...all: Child[]) => el("div", { class: "buttons" }, all);
export const figure = (label: string, value: Child) => el("div", {}, el("dt", {}, label), el("dd", {}, value));
export const time = (at: string | number) => el("time", { datetime: new Date(at).toISOString() }, clock(at));

/** Text of a user. Its direction does not affect what is around it. */
export const userText = (text: string | undefined, kind = "") => (text ? el("bdi", { class: kind }, text) : null);

export const roomAddress = (room: string) => `#/rooms/${encodeURIComponent(room).replaceAll("%3A", ":")}`;
export const roomLink = (room: string) => el("a", { href: roomAddress(room) }, room);

export const field = (label: string, control: HTMLElement, help?: string) =>
  el("div", { class: "field" }, el("label", {}, el("span", {}, label), control), help && el("small", {}, help));

export const input = (attributes: Attributes = {}) => el("input", { spellcheck: "false", autocomplete: "off", ...attributes });
export const check = (label: string, box: HTMLInputElement) => el("label", { class: "check" }, box, label);

/** Options are labels by value. */
export const select = (options: Record<string, string>, attributes: Attributes = {}) =>
  el(
    "select",
    attributes,
    Object.entries(options).map(([value, label]) => el("option", { value }, label)),
  );

export const list = (items: Child[], none: string) => (items.length ? el("ol", { class: "list" }, items) : empty(none));

/** A heading that begins with # is that of a column of numbers. On a phone, each row becomes a card. */
export function table(headings: string[], rows: { key: string; cells: Child[] }[], none: string) {
  if (rows.length === 0) return empty(none);
  const columns = headings.map((h) => ({ label: h.replace("#", ""), kind: h.startsWith("#") && "number" }));
  const head = columns.map((c) => el("th", { scope: "col", class: c.kind }, c.label));
  const cell = (content: Child, i: number) => el("td", { class: columns[i]?.kind, "data-label": columns[i]?.label }, content);
  const body = rows.map((row) => el("tr", { "data-key": row.key }, row.cells.map(cell)));
  return el("table", {}, el("thead", {}, el("tr", {}, head)), el("tbody", {}, body));
}
