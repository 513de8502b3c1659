// Small helpers for the page's elements.

/** Returns the element with this id, which must exist in the page. */
export function at<T extends HTMLElement = HTMLElement>(id: string): T {
  return document.getElementById(id) as T;
}

/** Creates an element. Children are elements or plain text, never HTML. */
export function make<K extends keyof HTMLElementTagNameMap>(
  tag: K,
  className = "",
  ...children: (Node | string)[]
): HTMLElementTagNameMap[K] {
  const element = document.createElement(tag);
  if (className) element.className = className;
  element.append(...children);
  return element;
}

export function button(text: string, click: () => void, className = ""): HTMLButtonElement {
  const element = make("button", className, text);
  element.type = "button";
  element.addEventListener("click", click);
  return element;
}

/** A wrapper for localStorage that does nothing if storage is disabled. */
export const memory = {
  get(key: string): string {
    try {
      return localStorage.getItem(`barrage-${key}`) ?? "";
    } catch {
      return "";
    }
  },
  set(key: string, value: string): void {
    try {
      localStorage.setItem(`barrage-${key}`, value);
    } catch {
      // The value is only kept for this visit.
    }
  },
};

let hiding: number | undefined;

/** Shows a notice with an optional action button. It hides after a few seconds unless `stay` is set. */
export function notice(text: string, action?: { label: string; run: () => void }, stay = false): void {
  const box = at("notice");
  clearTimeout(hiding);
  box.replaceChildren();
  if (!text) return;
  box.append(make("span", "", text));
  if (action) {
    box.append(
      button(action.label, () => {
        notice("");
        action.run();
      }),
    );
  }
  if (!stay) hiding = setTimeout(() => notice(""), 7000);
}
