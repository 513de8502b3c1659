// Shows the site's events that have a text, until they end or the viewer closes them.
import type { Off } from "../index.js";
import { Banner } from "./banner.js";
import type { Context, SiteEvent } from "./context.js";
import { create, iconButton } from "./dom.js";

/** More would leave a phone no space for the chat. */
const maxShown = 2;

const idOf = ({ room, epoch, seq }: SiteEvent) => `${room} ${epoch} ${seq}`;

export class Announcements {
  /** A screen reader speaks only what is added to a live region, so this one is never hidden. */
  readonly element = create("div", { role: "status", "aria-atomic": "false" }, create("div", { class: "announcements" }));
  private readonly banner: Banner;
  private readonly unwatch: Off;

  constructor(private readonly context: Context) {
    this.banner = new Banner(this.element.firstChild as HTMLElement, context);
    this.unwatch = context.events.onChange(this.update);
    this.update();
  }

  close(): void {
    this.unwatch();
    this.banner.close();
  }

  private readonly update = (): void => {
    const { events } = this.context;
    const current = events.current.filter((event) => event.text.trim() && !events.dismissed.has(idOf(event)));

    // The newest comes first, because a short chat has space for only one.
    const shown = current
      .sort((a, b) => a.time - b.time)
      .slice(-maxShown)
      .reverse();
    this.banner.conceal((id) => !current.some((event) => idOf(event) === id));
    this.banner.show(shown.map((event) => this.draw(event)));
    this.banner.updateAtEnd(shown, this.update);
  };

  private draw(event: SiteEvent): HTMLElement {
    const id = idOf(event);
    const closeButton = iconButton("close", this.context.strings.dismiss, () => {
      this.context.events.dismissed.add(id);
      this.update();
    });

    // A long text scrolls, which a keyboard can do only with the focus.
    const text = create("div", { class: "grow", dir: "auto", tabindex: "0" }, event.text);
    return create("div", { class: "announcement row", part: "announcement", "data-id": id }, text, closeButton);
  }
}
