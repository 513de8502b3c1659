// Completes `@na` to the name of someone who has written recently, and `:ka` to an emote.
import type { Context } from "./context.js";
import { create, image } from "./dom.js";
import { findEmotes } from "./emotes.js";
import { isShown } from "./line.js";
import { mentionSigns } from "./mentions.js";
import { fold, peopleOf } from "./people.js";
import { withoutBidiControls } from "./strings.js";

const maxSuggestions = 5;

interface Suggestion {
  readonly word: string;
  /** The index in the input from which the word replaces what was typed. */
  readonly start: number;
  readonly url?: string;
}

/** `typed` is what stands before the caret. `namesWith` returns the names that begin with a folded prefix. */
export function suggest(typed: string, namesWith: (prefix: string) => string[], emotes: Record<string, string>): Suggestion[] {
  // An emote needs two letters, so that `:D` and `:p` stay as they are.
  const lastWord = typed.split(/\s/).pop() as string;
  const codes = /^:../.test(lastWord) ? findEmotes(emotes, lastWord.slice(1)) : [];
  let found: Suggestion[] = codes.map((word) => ({ word, start: typed.length - lastWord.length, url: emotes[word] }));

  // A name may contain spaces. Directly after one, nothing is offered, so that Enter sends.
  const start = mentionSigns(typed).pop();
  if (start !== undefined && lastWord && found.length === 0) {
    found = namesWith(fold(typed.slice(start + 1))).map((name) => ({ word: `@${withoutBidiControls(name)}`, start }));
  }

  // Enter must send a word that is already complete.
  return found.some(({ word, start }) => word === typed.slice(start)) ? [] : found.slice(0, maxSuggestions);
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
    const typed = this.input.value.slice(0, this.input.selectionStart ?? 0);
    const found = suggest(typed, (prefix) => this.namesWith(prefix), this.context.site.emotes);
    this.show(found, 0);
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

  /** A name that is typed in full comes first, and then the most recent authors. */
  private namesWith(prefix: string): string[] {
    const { context } = this;
    const messages = [...peopleOf(context.room).latest.values()].reverse();

    // Enter takes the first name. It must not turn Bob into Bobby, even if Bob's message is old, hidden or deleted.
    const names = new Set(messages.map(({ name }) => name).filter((name) => name && fold(name) === prefix));

    for (const message of messages) {
      if (names.size >= maxSuggestions) break;

      const isOther = message.sender !== context.room.state.user;
      if (isOther && !message.gone && fold(message.name).startsWith(prefix) && isShown(context, message)) names.add(message.name);
    }
    return [...names];
  }

  private accept({ word, start }: Suggestion): void {
    this.input.setRangeText(`${word} `, start, this.input.selectionStart ?? 0, "end");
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
