// What the chat and the moderator's tools share. Users' texts only ever become text nodes.
import type { MessageCopy } from "@barrage-im/client";

export const at = <E extends HTMLElement = HTMLInputElement>(id: string) => document.getElementById(id) as E;

export function element(tag: string, className: string, ...children: (Node | string)[]): HTMLElement {
  const made = Object.assign(document.createElement(tag), { className });
  made.append(...children);
  return made;
}

/** Runs an action, and shows the reason if it fails. */
export async function attempt(action: () => unknown): Promise<void> {
  at("notice").value = "";
  try {
    await action();
  } catch (error) {
    at("notice").value = (error as Error).message;
  }
}

export const button = (label: string, action: () => unknown) =>
  Object.assign(element("button", "", label), { onclick: () => attempt(action) });

export function said({ name, text, profile, gone }: MessageCopy): HTMLElement {
  const badges = (profile?.badges ?? []).map((badge) => element("span", `badge ${badge}`, badge.slice(0, 3)));
  const author = element("bdi", "name", name);
  author.style.color = profile?.color ?? "";
  return element("p", "", ...badges, author, gone ? element("i", "", "Message removed") : element("bdi", "text", text));
}

/** Returns a function that updates a list. It leaves a row alone while its key is the same, so no click or focus is lost. */
export function listOf<T>(id: string, draw: (item: T) => HTMLElement, keyOf: (item: T) => unknown) {
  let rows = new Map<unknown, HTMLElement>();
  return (items: readonly T[]) => {
    const next = new Map(items.map((item) => [keyOf(item), rows.get(keyOf(item)) ?? draw(item)]));
    for (const [key, row] of rows) if (!next.has(key)) row.remove();
    for (const [i, row] of [...next.values()].entries())
      if (!row.isConnected) at(id).insertBefore(row, at(id).children[i] ?? null);
    rows = next;
  };
}
