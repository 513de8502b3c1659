// Draws one line of the list: a message with its quote and its fate, or a gap.
import type { Entry, Message } from "../index.js";
import { shorten } from "./budget.js";
import { type Context, warn } from "./context.js";
import { button, type Child, create, windowOf } from "./dom.js";
import { mentionsViewer } from "./mentions.js";
import { drawMessage, isPaid } from "./message.js";
import type { Quote } from "./quotes.js";
import { maySendAgain, refusalSentence } from "./sentences.js";
import { fill, isolate } from "./strings.js";

export interface LineOptions {
  /** The message that this one replies to. */
  readonly quote?: Quote;
  readonly hasActions: boolean;
  fetchQuote(seq: number): void;
}

/** The markup with which each line was last drawn. */
const drawnAs = new WeakMap<HTMLElement, string>();

/** Returns undefined if the entry is not shown. The list handles clicks and keys. */
export function drawLine(context: Context, entry: Entry, options: LineOptions): HTMLElement | undefined {
  const { strings } = context;
  if (entry.gap) return create("div", { class: "gap", part: "gap", tabindex: "-1" }, strings.gap);

  // A line can outlast its entry in the room's list.
  if (context.room.hides(entry.sender)) return undefined;

  const shown = contentOf(context, entry);
  const content = shown === false ? drawPlaceholder(context, entry) : shown;
  if (!content) return undefined;

  const { quote } = options;
  const paid = isPaid(entry);
  const mentioned = isForViewer(context, entry, quote);
  const states = [entry.status, entry.own && "own", paid && "paid", mentioned && "mentioned", entry.shadow && "shadowed"];
  const names = ["message", ...states].filter(Boolean).join(" ");

  const line = create(
    "div",
    { class: names, part: names, role: "article", tabindex: "-1" },
    paid && create("div", { class: "label" }, strings.paid),
    quote && drawQuote(context, quote, () => options.fetchQuote(entry.replyTo as number)),
    content,
    drawNote(context, entry),
    options.hasActions && actionsButton(context, entry, "-1"),
  );

  drawnAs.set(line, line.innerHTML);

  // A screen reader says the label of what has the focus. On other lines, a label would repeat the text.
  line.onfocus = () => line.setAttribute("aria-label", spokenText(line));
  line.onblur = () => line.removeAttribute("aria-label");
  return line;
}

/** Gives a line the state and the content of a fresh one. Without that, the line becomes empty. */
export function updateLine({ site }: Context, line: HTMLElement, fresh: HTMLElement | undefined): void {
  line.className = fresh?.className ?? "";
  line.setAttribute("part", line.className);

  // The viewer may have changed the line, for example with "Show all". So it is compared by what it was drawn as.
  const nodes = [...(fresh?.childNodes ?? [])];
  const markup = fresh?.innerHTML ?? "";
  const isEqual = markup === drawnAs.get(line) && nodes.length === line.childNodes.length;
  drawnAs.set(line, markup);

  // Equal nodes from the site's hook may have other listeners. So they are replaced too, unless the viewer is using them.
  const isInUse = !!line.querySelector(":focus") || `${windowOf(line).getSelection()}` !== "";
  if (isEqual && (!site.renderMessage || isInUse)) return;

  line.replaceChildren(...nodes);
  if (line.hasAttribute("aria-label")) line.setAttribute("aria-label", spokenText(line));
}

export function actionsButton({ strings }: Context, { name, sender }: Entry, tabindex?: string): HTMLButtonElement {
  const label = fill(strings.actionsFor, { name: isolate(name || sender) });
  return create("button", { type: "button", class: "more", tabindex, "aria-label": label });
}

/** The text of a node, with the names of its emotes and badges. */
function spokenText(node: Node): string {
  const text = node.nodeValue ?? (node as HTMLImageElement).alt ?? [...node.childNodes].map(spokenText).join(" ");
  return text.replace(/\s+/g, " ").trim();
}

/** Moderators must be able to act on a member who sends only messages without text. The list fills in how many there are. */
function drawPlaceholder(context: Context, entry: Entry): Child {
  if (!context.room.state.can.moderate || entry.backEnd || entry.own) return undefined;

  const content = drawMessage(context, entry);
  content.append(create("i", { class: "note" }, context.strings.noText, create("span", { class: "repeats" })));
  return content;
}

/** Whether another user mentions the viewer, or replies to them. */
export function isForViewer(context: Context, { own, text }: Message, quote?: Quote): boolean {
  if (own) return false;
  return mentionsViewer(context, text) || (typeof quote === "object" && quote.sender === context.client.state.user);
}

export function entryOf(message: Message): Entry {
  return { ...message, id: `${message.epoch} ${message.seq}`, status: "sent", own: !!message.own };
}

/** What the list shows of a message that has just arrived, if anything. */
export function drawArrival(context: Context, message: Message): Node | false | undefined {
  return context.room.hides(message.sender) ? undefined : contentOf(context, entryOf(message));
}

/** Whether the list shows the message's content. What the site or the viewer hides there must not appear anywhere else. */
export function isShown(context: Context, message: Message): boolean {
  if (context.site.renderMessage) return !!drawArrival(context, message);
  return !context.room.hides(message.sender) && (!!message.gone || hasText(message));
}

/**
 * The text for the places that cannot show a line: over the video, in a quote or a chip, and for a screen reader. It is undefined if
 * the list hides the message.
 *
 * Only a string or the part `text` replaces the original. Other markup may hold more than the text, or may be filled in later.
 */
export function plainText(context: Context, message: Message): string | undefined {
  if (!context.site.renderMessage) return isShown(context, message) ? message.text : undefined;

  const content = !context.room.hides(message.sender) && render(context, entryOf(message));
  if (typeof content === "string") return content;
  if (!content) return undefined;

  // The hook may return any node, and only an element has both methods.
  const node = content as Partial<Element>;
  const part = node.matches?.("[part~=text]") ? node : node.querySelector?.("[part~=text]");
  if (!part) return message.text;

  // A word filter may leave nothing of what the element has drawn. But the site's own markup may be filled in later.
  const hasSiteMarkup = !part.matches?.("bdi.text") || part.querySelector?.(":not([part])");
  return textWithEmotes(part as Element).trim() || (hasSiteMarkup ? message.text : "");
}

function textWithEmotes(node: Node): string {
  if (node.nodeName === "#text") return node.nodeValue as string;
  return (node as HTMLImageElement).alt ?? [...node.childNodes].map(textWithEmotes).join("");
}

/** A message without text is the site's own data, such as a vote. A paid one is shown all the same. */
function hasText(message: Message): boolean {
  return !!message.text.trim() || isPaid(message);
}

/** Returns undefined if the message is hidden on purpose, and false if it only has nothing to show. */
export function contentOf(context: Context, entry: Entry): Node | false | undefined {
  const content = render(context, entry);
  return typeof content === "string" ? create("bdi", { class: "content" }, content) : content;
}

/** Like `contentOf`, but a string from the site's hook stays a string. */
function render(context: Context, entry: Entry): Node | string | false | undefined {
  if (entry.gone) return drawMessage(context, entry);

  const customize = (content: HTMLElement) => {
    try {
      return context.site.renderMessage?.(entry, content);
    } catch (error) {
      warn("renderMessage threw", error);
      return undefined;
    }
  };
  const content = drawMessage(context, entry, customize);
  const custom = customize(content);

  if (custom === null) return undefined;
  return custom ?? (hasText(entry) && content);
}

export function quoteSentence(context: Context, quote: Quote): string {
  const { strings } = context;
  if (quote === "deleted") return strings.deletedMessage;
  if (quote === "unknown") return strings.earlierMessage;

  const text = plainText(context, quote);
  if (text === undefined) return strings.earlierMessage;
  return `${fill(strings.replyingTo, { name: isolate(shorten(quote.name)) })}: ${isolate(shorten(text))}`;
}

function drawQuote(context: Context, quote: Quote, fetchQuote: () => void): HTMLElement {
  const sentence = quoteSentence(context, quote);
  const canFetch = quote === "unknown" && context.room.state.can.history;
  if (!canFetch) return create("div", { class: "quote", part: "reply" }, sentence);

  const element = create("button", { type: "button", class: "quote", part: "reply", tabindex: "-1" }, sentence);
  element.onclick = fetchQuote;
  return element;
}

function drawNote({ strings, room }: Context, entry: Entry): Child {
  const { error } = entry;
  if (error) {
    const retry = () => void room.retry(entry).catch(() => {}); // the entry shows the outcome
    const sentence = refusalSentence(strings, error);
    return create("div", { class: "note" }, sentence, " ", maySendAgain(error) && button(strings.sendAgain, retry, "link"));
  }

  if (entry.retryAt) return create("div", { class: "note" }, strings.waiting);
  return entry.shadow && create("div", { class: "note" }, strings.shadowed);
}
