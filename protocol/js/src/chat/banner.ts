// A row above the list. It changes only while nobody aims at a target, and is hidden while it is empty.
import { type Context, serverTime } from "./context.js";
import { setChildren } from "./dom.js";
import { second } from "./strings.js";

export class Banner {
  private wanted: readonly HTMLElement[] = [];
  private timer?: ReturnType<typeof setTimeout>;

  constructor(
    readonly element: HTMLElement,
    private readonly context: Context,
  ) {
    element.hidden = true;
  }

  /** Each child needs a `data-id` that says what it stands for, because a child that equals a shown one does not replace it. */
  show(children: readonly HTMLElement[]): void {
    this.wanted = children;
    this.context.hold.run(this.draw);
  }

  /** What was deleted must not wait for the pointer to leave. It becomes invisible now, and keeps its place. */
  conceal(matches: (id: string | undefined) => boolean): void {
    for (const child of this.shown) if (matches(child.dataset.id)) child.classList.add("concealed");
  }

  /** Calls `update` when the first of these items ends. Replaces the previous request. */
  updateAtEnd(items: readonly { endsAt: number }[], update: () => void): void {
    clearTimeout(this.timer);
    if (items.length === 0) return;

    const end = Math.min(...items.map(({ endsAt }) => endsAt));
    const timeLeft = () => end - serverTime(this.context.client);
    const check = () => (timeLeft() > 0 ? this.updateAtEnd(items, update) : update());
    this.timer = setTimeout(check, Math.min(timeLeft(), second));
  }

  close(): void {
    clearTimeout(this.timer);
  }

  private get shown(): HTMLElement[] {
    return [...this.element.children] as HTMLElement[];
  }

  private readonly draw = () => {
    // A click is lost if its element is replaced between press and release, and frameworks cause a redraw with each render.
    const { shown } = this;
    const children = this.wanted.map((child) => shown.find((other) => other.isEqualNode(child)) ?? child);
    if (children.length === shown.length && children.every((child, i) => child === shown[i])) return;

    const { element } = this;
    const previousHeight = element.offsetHeight;
    setChildren(element, children);
    element.hidden = children.length === 0;

    // A finger may be on its way. Another height also moves the rows below.
    this.context.hold.moved(element.offsetHeight === previousHeight ? element : undefined);
  };
}
