// A sentence above the input that says what became of the viewer's last message or action.
import type { BarrageError } from "../index.js";
import { warn } from "./context.js";
import { button, create } from "./dom.js";
import type { Strings } from "./english.js";
import type { Hold } from "./hold.js";
import { failureSentence } from "./sentences.js";

/** Milliseconds for which a notice stays. */
const lifetime = 10_000;

export class Notice {
  readonly element = create("div", { class: "notice", part: "notice", role: "alert" });
  private timer?: ReturnType<typeof setTimeout>;

  constructor(
    private readonly strings: Strings,
    private readonly hold: Hold,
  ) {}

  /** With `undo`, the notice has a button that calls it. */
  inform(sentence: string, undo?: () => Promise<unknown>, label = this.strings.undo): void {
    this.show(sentence, false);
    if (undo) {
      const undoAndClear = () => {
        this.clear();
        void this.attempt(undo);
      };
      this.element.append(" ", button(label, undoAndClear, "link"));
      this.hold.moved(this.element);
    }
    this.timer = setTimeout(() => this.clear(), lifetime);
  }

  /** A problem stays until the viewer does something else, since they may have looked away. */
  complain(sentence: string): void {
    this.show(sentence, true);
  }

  clear(): void {
    this.show("", false);
  }

  /** Removes a sentence that is no longer true, unless another has replaced it. */
  withdraw(sentence: string): void {
    if (this.element.textContent === sentence) this.clear();
  }

  /** Runs a call, and resolves to whether it has succeeded. If it fails, the notice says why. */
  readonly attempt = async (call: () => Promise<unknown>): Promise<boolean> => {
    try {
      await call();
      return true;
    } catch (error) {
      warn(error);
      this.inform(failureSentence(this.strings, error as BarrageError));
      this.element.classList.add("problem");
      return false;
    }
  };

  private show(sentence: string, isProblem: boolean): void {
    clearTimeout(this.timer);
    this.element.textContent = sentence;
    this.element.classList.toggle("problem", isProblem);
  }
}
