// The input and its buttons. The viewer can always type; only sending depends on the room's state.
import type { Address, BarrageError } from "../index.js";
import { commandIn, runCommand, withoutEscape } from "./commands.js";
import { serverTime } from "./context.js";
import { create, iconButton, setText } from "./dom.js";
import type { Draft, Unsent } from "./draft.js";
import { quoteSentence } from "./line.js";
import type { Notice } from "./notice.js";
import type { Desk } from "./panel.js";
import { peopleOf } from "./people.js";
import type { Quotes } from "./quotes.js";
import { refusalSentence, signedInUser, slowModeOf } from "./sentences.js";
import { second } from "./strings.js";
import { Suggestions } from "./suggestions.js";

export interface ComposerOptions {
  readonly draft: Draft;
  readonly quotes: Quotes;
  readonly notice: Notice;
  /** `wait` has changed. */
  counted(): void;
  sent(): void;
  pickEmote(): void;
}

/** The key code of every key that an input method handles. Safari ends the composition before it reports the Enter key. */
const composingKeyCode = 229;

/** The counter appears at this many bytes, or at half of a lower limit. */
const countedBytes = 200;

export class Composer {
  readonly element: HTMLElement;
  private readonly input: HTMLInputElement;
  private readonly sendButton: HTMLButtonElement;
  private readonly emoteButton: HTMLButtonElement;
  private readonly replyBar: HTMLElement;
  private readonly replyText = create("span", { class: "quote grow" });
  private readonly counter: HTMLElement;
  private readonly suggestions: Suggestions;
  /** The draft's text when it was last in step with the input. Setting the input's value would end a composition. */
  private shownText = "";
  /** When the viewer may send again, by `serverTime`. */
  private readyAt = 0;
  /** The slow mode that `readyAt` was computed for. */
  private slowMode = 0;
  /** The emotes that the button was shown or hidden for. Listing thousands at each update would be slow. */
  private emotes?: object;
  private timer?: ReturnType<typeof setTimeout>;
  /** Set while an input method is composing. Refused messages wait here, because a change of the input would end the composition. */
  private refusedWhileComposing?: Unsent[];

  constructor(
    private readonly context: Desk,
    private readonly options: ComposerOptions,
  ) {
    const { strings } = context;
    this.input = create("input", {
      part: "input",
      dir: "auto",
      autocomplete: "off",
      enterkeyhint: "send",
      placeholder: strings.placeholder,
      "aria-label": strings.input,
      "aria-describedby": "counter",
    });
    this.counter = create("span", { id: "counter", class: "note", part: "counter", title: strings.counter });
    this.suggestions = new Suggestions(context, this.input, () => this.edited());
    this.input.onkeydown = (event) => this.keyPressed(event);
    this.input.oninput = () => {
      this.edited();
      this.suggestions.update();
      if (!this.input.value) options.notice.clear(); // the viewer has given up a refused message
    };

    this.input.addEventListener("compositionstart", () => {
      this.refusedWhileComposing ??= [];
    });
    this.input.addEventListener("compositionend", () => {
      this.edited(); // some browsers send the last input event after this one
      this.endComposition();
    });

    this.emoteButton = iconButton("emote", strings.emotes, options.pickEmote);
    this.sendButton = iconButton("send", strings.send, () => {
      this.focus(); // the button is about to be disabled, and a phone's keyboard should stay open
      this.send();
    });
    this.sendButton.classList.add("primary");
    this.sendButton.setAttribute("part", "send");

    const cancelButton = iconButton("close", strings.cancelReply, () => this.replyTo(undefined));
    this.replyBar = create("div", { class: "row" }, this.replyText, cancelButton);
    const controls = create("div", { class: "row" }, this.input, this.counter, this.emoteButton, this.sendButton);
    this.element = create("div", { class: "composer", part: "composer" }, this.suggestions.element, this.replyBar, controls);

    // Names are collected from the start, and not from the first mention.
    peopleOf(context.room);

    // After a reload, the message that the draft replies to arrives later than the draft.
    context.room.on("messages", () => options.draft.value.replyTo && this.update());

    // A moderator has approved the held message.
    context.room.on("message", ({ own }) => own && options.notice.withdraw(strings.held));

    options.draft.onReturn = () => this.update();
  }

  /** Milliseconds until the viewer may send again. */
  get wait(): number {
    return Math.max(0, this.readyAt - serverTime(this.context.client));
  }

  update(): void {
    const { client, room, site } = this.context;
    const { draft, quotes } = this.options;
    draft.setAuthor(signedInUser(client.state, room.state, draft.author));

    const { text, replyTo, replyEpoch } = draft.value;
    if (text !== this.shownText) this.input.value = text;
    this.shownText = text;

    // A moderator has shortened or ended slow mode during the countdown.
    const slowMode = slowModeOf(room.state);
    if (slowMode < this.slowMode) this.readyAt -= this.slowMode - slowMode;
    this.slowMode = slowMode;

    if (site.emotes !== this.emotes) this.emoteButton.hidden = Object.keys(site.emotes).length === 0;
    this.emotes = site.emotes;

    this.updateLimit();
    this.replyBar.hidden = !replyTo;
    setText(this.replyText, replyTo ? quoteSentence(this.context, quotes.find({ seq: replyTo, epoch: replyEpoch })) : "");
  }

  replyTo(message: Address | undefined): void {
    const { draft } = this.options;
    draft.set({ text: draft.value.text, replyTo: message?.seq, replyEpoch: message?.epoch });
    this.update();
    this.focus();
  }

  /** Inserts a word at the caret, with spaces around it. */
  insert(word: string): void {
    const { value, selectionStart, selectionEnd } = this.input;
    const start = selectionStart ?? value.length;
    const space = /\S$/.test(value.slice(0, start)) ? " " : "";

    this.input.setRangeText(`${space}${word} `, start, selectionEnd ?? start, "end");
    this.edited();
    this.focus();
  }

  focus(): void {
    this.input.focus();
  }

  close(): void {
    clearTimeout(this.timer);
    this.options.draft.onReturn = undefined;
    this.endComposition();
  }

  private takeBack(refused: Unsent): void {
    if (this.refusedWhileComposing) this.refusedWhileComposing.push(refused);
    else this.options.draft.takeBack(refused);
  }

  private endComposition(): void {
    const waiting = this.refusedWhileComposing ?? [];
    this.refusedWhileComposing = undefined;
    for (const refused of waiting) this.takeBack(refused);
  }

  /** The size of the message in the input. */
  private get bytes(): number {
    return new TextEncoder().encode(withoutEscape(this.input.value)).length;
  }

  private maySend(): boolean {
    const { can, messageBytes } = this.context.room.state;
    const { bytes } = this;
    return can.publish && this.wait === 0 && bytes > 0 && bytes <= messageBytes;
  }

  /** The input has no `maxlength`, which would cut pasted text without a word. */
  private updateLimit(): void {
    const { messageBytes } = this.context.room.state;
    const { bytes } = this;

    this.counter.hidden = bytes < Math.min(countedBytes, messageBytes / 2);
    setText(this.counter, this.counter.hidden ? "" : `${bytes}/${messageBytes}`);
    this.input.setAttribute("aria-invalid", `${bytes > messageBytes}`);
    this.sendButton.disabled = !this.maySend() && commandIn(this.input.value) === undefined;
  }

  private edited(): void {
    const { draft } = this.options;
    const { replyTo, replyEpoch } = draft.value;
    this.shownText = this.input.value;
    draft.set({ text: this.shownText, replyTo, replyEpoch });
    this.updateLimit();
  }

  private keyPressed(event: KeyboardEvent): void {
    if (event.isComposing || event.keyCode === composingKeyCode) return;

    if (this.suggestions.handle(event.key)) event.preventDefault();
    else if (event.key === "Escape" && this.options.draft.value.replyTo) this.replyTo(undefined);
    else if (event.key === "Enter") {
      event.preventDefault(); // a command moves the focus, and the same key must not press a button there
      this.send();
    }
  }

  private send(): void {
    const { room, strings } = this.context;
    const { notice } = this.options;
    const command = commandIn(this.input.value);

    if (command !== undefined) {
      // A command that was not understood stays in the input, to be corrected.
      const problem = runCommand(this.context, command);
      if (problem) notice.complain(problem);
      else this.clear();
    } else if (this.maySend()) {
      this.publish();
      this.clear();
      this.countDown(slowModeOf(room.state));
      this.options.sent();
    } else if (this.bytes > room.state.messageBytes) {
      notice.complain(strings.tooLong);
    }
  }

  private publish(): void {
    const { room, strings } = this.context;
    const { draft, notice } = this.options;
    const { author } = draft;
    const { replyTo, replyEpoch, key } = draft.value;
    const text = this.input.value.trim();

    const published = room.publish({ text: withoutEscape(text), replyTo, replyEpoch }, { key });
    // The line is looked up now, because a sign-out may conceal it before it fails.
    const line = room.messages[room.messages.length - 1];

    published.catch((error: BarrageError) => {
      if (error.code === "held") return notice.inform(strings.held);

      // This code does not prove that the user has changed: a site may call `reconnect()` twice for the same one.
      const hasAuthorLeft = error.code === "user_changed" && (!author || author !== draft.author);

      // In front of a command, the text would turn the command into a message. So it stays in the list.
      if (!hasAuthorLeft && commandIn(draft.value.text) !== undefined) return;

      // The text moves from the list back into the input. In a busy room, its line would be gone within seconds.
      if (line && line.key === error.key) room.discard(line);

      // A draft without an author would go to the next user.
      if (hasAuthorLeft && !author) return;

      const reply = error.code === "epoch_changed" ? {} : { replyTo, replyEpoch };
      this.takeBack({ text, ...reply, author, key: error.outcome === "unknown" ? error.key : undefined });
      if (hasAuthorLeft) return;

      notice.complain(refusalSentence(strings, error));
      this.countDown(error.retryAfter ?? 0);
    });
  }

  private clear(): void {
    this.options.draft.set({ text: "" });
    this.input.value = "";
    this.update();
    this.endComposition(); // clearing the input ends it, but not always with an event
    this.suggestions.hide();
    this.options.notice.clear();
  }

  private countDown(wait: number): void {
    this.readyAt = serverTime(this.context.client) + wait;
    this.tick();
  }

  private tick(): void {
    clearTimeout(this.timer);

    // A wait that has ended must not return if the clock steps back a little.
    if (this.wait > 0) this.timer = setTimeout(() => this.tick(), this.wait % second || second);
    else this.readyAt = 0;

    this.update();
    this.options.counted();
  }
}
