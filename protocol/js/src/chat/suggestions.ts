// Completes `@na` to the name of someone who has written recently, and `:ka` to an emote.
import type { Context } from "./context.js";
import { create, image } from "./dom.js";
import { withoutBidiControls } from "./strings.js";

const maxSuggestions = 5;

interface Suggestion {
  readonly word: string;
  readonly url?: string;
}

/** `word` is what stands before the caret. An emote needs two letters, so that `:D` and `:p` stay as they are. */
export function suggest(word: string, names: readonly string[], emotes: Record<string, string>): Suggestion[] {
  const typed = word.slice(1).toLowerCase();

  if (word.startsWith("@")) {
    const matching = [...new Set(names)].filter((name) => name.toLowerCase().startsWith(typed));
    return matching.slice(0, maxSuggestions).map((name) => ({ word: `@${withoutBidiControls(name)}` }));
  }
  if (word.startsWith(":") && typed.length >= 2) {
    const matching = Object.keys(emotes).filter((code) => code.toLowerCase().includes(typed));
    return matching.slice(0, maxSuggestions).map((code) => ({ word: code, url: emotes[code] }));
  }
  return [];
}

export class Suggestions {
  readonly element: HTMLElement;
  private shown: Suggestion[] = [];
  private selected = 0;

  constructor(
    private readonly context: Context,
    private readonly input: HTMLInputElement,
    private readonly edited: () => void,
  ) {
    const label = context.strings.suggestions;
    this.element = create("div", { id: "suggestions", class: "suggestions", role: "listbox", "aria-label": label, hidden: true });
    this.element.onmousedown = (event) => event.preventDefault(); // the input keeps the focus

    input.setAttribute("aria-autocomplete", "list");
    input.setAttribute("aria-controls", this.element.id);
    input.onblur = () => this.hide();
    input.onclick = () => this.hide();
  }

  update(): void {
    const { room, site } = this.context;
    const word = this.wordAtCaret();
    const others = word.startsWith("@") ? room.messages.filter(({ own, status }) => !own && status === "sent") : [];
    const found = suggest(word, others.map(({ name }) => name).reverse(), site.emotes);

    // Enter must send a word that is already complete.
    this.show(found.some((suggestion) => suggestion.word === word) ? [] : found, 0);
  }

  hide(): void {
    this.show([], 0);
  }

  /** Returns whether the key was meant for the suggestions. */
  handle(key: string): boolean {
    const { shown, selected } = this;
    if (shown.length === 0) return false;

    if (key === "ArrowDown") this.show(shown, (selected + 1) % shown.length);
    else if (key === "ArrowUp") this.show(shown, (selected + shown.length - 1) % shown.length);
    else if (key === "Enter" || key === "Tab") this.accept(shown[selected] as Suggestion);
    else this.hide();
    return ["ArrowDown", "ArrowUp", "Enter", "Tab", "Escape"].includes(key);
  }

  private wordAtCaret(): string {
    const beforeCaret = this.input.value.slice(0, this.input.selectionStart ?? 0);
    return beforeCaret.slice(beforeCaret.lastIndexOf(" ") + 1);
  }

  private accept({ word }: Suggestion): void {
    const caret = this.input.selectionStart ?? 0;
    this.input.setRangeText(`${word} `, caret - this.wordAtCaret().length, caret, "end");
    this.hide();
    this.edited();
  }

  private show(suggestions: Suggestion[], selected: number): void {
    if (suggestions.length === 0 && this.shown.length === 0) return;
    this.shown = suggestions;
    this.selected = selected;

    const options = suggestions.map((suggestion, i) => {
      const attributes = { id: `suggestion-${i}`, role: "option", "aria-selected": `${i === selected}` };
      const option = create("div", attributes, suggestion.url && image("emote", suggestion.url, ""), suggestion.word);
      option.onclick = () => this.accept(suggestion);
      return option;
    });
    this.element.replaceChildren(...options);
    this.element.hidden = options.length === 0;

    if (options.length > 0) this.input.setAttribute("aria-activedescendant", `suggestion-${selected}`);
    else this.input.removeAttribute("aria-activedescendant");
  }
}
