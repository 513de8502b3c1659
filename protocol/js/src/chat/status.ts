// The line above the input that says what state the chat is in.
import { type Context, serverTime } from "./context.js";
import { button, create, setText } from "./dom.js";
import { statusOf } from "./sentences.js";
import { fill, formatDuration } from "./strings.js";

/** Milliseconds after the last skipped message for which the room still counts as sampled. */
const sampleLinger = 10_000;

export class StatusLine {
  readonly element: HTMLElement;
  private readonly sentence = create("span", { role: "status" });
  /** A timer is not announced at each change. */
  private readonly countdown = create("span", { role: "timer" });
  private readonly sample = create("div", { role: "status" });
  private readonly signInLink: HTMLAnchorElement;
  private readonly retryButton: HTMLButtonElement;
  private readonly showAllButton: HTMLButtonElement;
  private sampleTimer?: ReturnType<typeof setTimeout>;

  /** `showAll` adds the lines that the list has left out. */
  constructor(
    private readonly context: Context,
    showAll?: () => void,
  ) {
    const { strings, client, room } = context;
    this.signInLink = create("a", { class: "button primary", part: "sign-in" }, strings.signIn);
    this.retryButton = button(strings.tryAgain, () => client.reconnect());

    const showAllAndClear = () => {
      showAll?.();
      this.clearSample();
    };
    this.showAllButton = button(strings.showLeftOut, showAllAndClear, "link");
    this.showAllButton.hidden = true;

    const sentences = create("div", { class: "grow" }, this.sample, this.sentence, " ", this.countdown);
    const controls = [this.showAllButton, this.signInLink, this.retryButton];
    this.element = create("div", { class: "status", part: "status" }, sentences, ...controls);

    // A site that signs in without leaving the page cancels this event.
    this.signInLink.onclick = (click) => {
      const event = new CustomEvent("signin", { bubbles: true, composed: true, cancelable: true });
      if (!this.element.dispatchEvent(event)) click.preventDefault();
    };

    room.on("gap", ({ reason }) => reason === "merged" && this.noteSample());
  }

  /** The list's pace has left messages out. Unlike those that the edge has skipped, they can be shown. */
  noteLeftOut(): void {
    this.showAllButton.hidden = false;
    this.noteSample();
  }

  /** `wait` is the time in milliseconds until the viewer may send again. */
  update(wait: number): void {
    const { strings, client, room, site } = this.context;
    const { sentence, remedy, stopped } = statusOf(this.context, client.state, room.state, serverTime(client));
    const { can, phase } = room.state;
    const isCounting = wait > 0 && can.publish;

    setText(this.sentence, sentence);
    setText(this.countdown, isCounting ? fill(strings.countdown, { duration: formatDuration(strings, wait) }) : "");
    this.element.classList.toggle("speaking", !!sentence || isCounting);
    this.element.classList.toggle("prominent", !can.publish || phase !== "joined");
    this.element.classList.toggle("stopped", !!stopped);

    this.retryButton.hidden = remedy !== "tryAgain";
    this.signInLink.hidden = remedy !== "signIn" || !site.signInUrl;
    if (site.signInUrl) this.signInLink.href = site.signInUrl;
  }

  close(): void {
    clearTimeout(this.sampleTimer);
  }

  private noteSample(): void {
    const { strings, room } = this.context;
    setText(this.sample, strings.sample);

    // A paused list still has its gaps.
    clearTimeout(this.sampleTimer);
    this.sampleTimer = setTimeout(() => (room.state.paused ? this.noteSample() : this.clearSample()), sampleLinger);
  }

  private clearSample(): void {
    clearTimeout(this.sampleTimer);
    setText(this.sample, "");
    this.showAllButton.hidden = true;
  }
}
