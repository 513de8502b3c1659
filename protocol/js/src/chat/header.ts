// The bar above the list, and the banners below it: the site's notices, the pinned message and the paid ones.
import type { MessageCopy } from "../index.js";
import { Announcements } from "./announcements.js";
import { Banner } from "./banner.js";
import { button, create, iconButton, setText } from "./dom.js";
import { openFlyingSettings } from "./flying-settings.js";
import { contentOf, entryOf } from "./line.js";
import { PaidTicker } from "./paid.js";
import type { Desk } from "./panel.js";
import { openReview } from "./review.js";
import { fill } from "./strings.js";
import { openTools } from "./tools.js";
import type { Video } from "./video.js";

export class Header {
  readonly element: HTMLElement;
  /** What stands between the bar and the list. */
  readonly banners: HTMLElement;
  private readonly ticker: PaidTicker;
  private readonly announcements: Announcements;
  private readonly pinned: Banner;
  private readonly watching = create("span", { class: "note" });
  private readonly waiting = create("span", { class: "count" });
  private readonly raidLabel: HTMLElement;
  private readonly flyingButton: HTMLButtonElement;
  private readonly settingsButton: HTMLButtonElement;
  private readonly reviewButton: HTMLButtonElement;
  private readonly toolsButton: HTMLButtonElement;
  private readonly numbers: Intl.NumberFormat;
  /** What the pin was drawn for. */
  private drawn?: { message?: MessageCopy; moderates: boolean };

  constructor(
    private readonly desk: Desk,
    private readonly video: Video,
  ) {
    const { strings, locale } = desk;
    this.ticker = new PaidTicker(desk, video);
    this.announcements = new Announcements(desk);
    this.pinned = new Banner(create("div", { class: "pinned", part: "pinned" }), desk);
    this.banners = create("div", { class: "banners" }, this.announcements.element, this.pinned.element, this.ticker.element);
    this.numbers = new Intl.NumberFormat(locale);
    this.raidLabel = create("span", { class: "badge" }, strings.raidMode);
    this.toolsButton = iconButton("tools", strings.tools, () => openTools(desk));
    this.reviewButton = button(strings.review, () => openReview(desk));
    this.reviewButton.append(" ", this.waiting);
    this.flyingButton = iconButton("flying", strings.flying, () => video.change({ isOn: !video.settings.isOn }));
    this.settingsButton = button("Aa", () => openFlyingSettings(desk, video.settings, (chosen) => video.change(chosen)), "icon");
    this.settingsButton.title = strings.flyingSettings;
    this.settingsButton.setAttribute("aria-label", strings.flyingSettings);
    video.onChange = () => this.update();

    const title = create("div", { class: "title grow" }, create("strong", {}, strings.title), this.raidLabel, this.watching);
    const buttons = [this.reviewButton, this.toolsButton, this.settingsButton, this.flyingButton];
    this.element = create("div", { class: "header row", part: "header" }, title, ...buttons);
  }

  update(): void {
    const { room, strings } = this.desk;
    const { members, can, review, settings } = room.state;

    setText(this.watching, members > 0 ? fill(strings.watching, { count: this.numbers.format(members) }) : "");
    setText(this.waiting, review?.waiting ? `${review.waiting}` : "");
    this.raidLabel.hidden = !settings.raid;
    this.reviewButton.hidden = !can.moderate;
    this.toolsButton.hidden = !can.moderate;
    this.flyingButton.hidden = !this.video.isAttached;
    this.flyingButton.setAttribute("aria-pressed", `${this.video.settings.isOn}`);
    this.settingsButton.hidden = !this.video.isAttached || !this.video.settings.isOn;

    const { drawn } = this;
    if (!drawn || drawn.message !== settings.pinned || drawn.moderates !== can.moderate) this.drawPinned();
  }

  /** The site has changed how messages look. */
  redraw(): void {
    this.drawPinned();
    this.ticker.redraw();
  }

  close(): void {
    this.ticker.close();
    this.announcements.close();
  }

  private drawPinned(): void {
    const { room, strings, panel } = this.desk;
    const message = room.state.settings.pinned;
    const moderates = room.state.can.moderate;
    this.drawn = { message, moderates };

    // "Unpin" beside the previous message would now remove another one.
    const id = `${message?.epoch} ${message?.seq}`;
    this.pinned.conceal((shown) => shown !== id);

    // An ignored user's message stays, because a moderator has chosen it.
    // Moderators must be able to remove a pin that the site hides.
    const own = message?.sender === room.state.user;
    const drawn = message && contentOf(this.desk, entryOf({ ...message, epoch: message.epoch ?? "", value: undefined, own }));
    if (!message || (!drawn && !moderates)) return this.pinned.show([]);

    // A long message scrolls, which a keyboard can do only with the focus.
    const group = { class: "grow", role: "group", "aria-label": strings.pinned, tabindex: "0" };
    const children: HTMLElement[] = [create("div", group, create("div", { class: "label" }, strings.pinned), drawn)];
    if (moderates) children.push(panel.callButton(strings.unpin, () => room.pin(null), "link"));
    for (const child of children) child.dataset.id = id;
    this.pinned.show(children);
  }
}
