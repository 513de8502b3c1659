// Ties the chat to the site's video: messages wait for the picture, and fly over it.
import { follow } from "../follow.js";
import type { Off } from "../index.js";
import { type Context, warnOnce } from "./context.js";
import { Danmaku } from "./danmaku.js";
import { type FlyingSettings, loadSettings, saveSettings } from "./flying-settings.js";

export type PlayingDate = () => Date | null | undefined;

/** Returns the site's video, if it is in a document now. */
export type FindVideo = () => HTMLVideoElement | undefined;

export class Video {
  settings = loadSettings();
  /** Called when the video has appeared or gone, or the settings have changed. */
  onChange?: () => void;
  readonly danmaku: Danmaku;
  private find?: FindVideo;
  private element?: HTMLVideoElement;
  /** The element's document when it was found. A player may move to a pop-out window. */
  private document?: Document;
  private playingDate?: PlayingDate;
  private stopFollowing?: Off;

  constructor(private readonly context: Context) {
    // Players appear late, and replace their elements. This listener comes first, so that the same message can fly.
    context.room.on("message", ({ live }) => {
      this.look();
      if (!live || !this.find || this.element) return;
      warnOnce("no messages fly, because video is not a <video> in the document, nor the id of one or of its player");
    });
    this.danmaku = new Danmaku(context);
  }

  get isAttached(): boolean {
    return !!this.element;
  }

  /** Whether the list has yet to reach this seq, because it waits for the video. The viewer's own messages never wait. */
  isAhead(seq: number): boolean {
    return !!this.playingDate && !this.context.room.messages.some((entry) => entry.seq >= seq && !entry.own);
  }

  set(find: FindVideo | undefined, playingDate: PlayingDate | undefined): void {
    // Frameworks pass a new function on each render, which must not restart anything.
    this.playingDate = playingDate;
    if (playingDate) {
      this.stopFollowing ??= follow(this.context.room, () => this.playingDate?.());
    } else {
      this.stopFollowing?.();
      this.stopFollowing = undefined;
    }

    this.find = find;
    this.look();
  }

  change(chosen: Partial<FlyingSettings>): void {
    this.settings = { ...this.settings, ...chosen };
    saveSettings(this.settings);
    this.restart();
  }

  private look(): void {
    const element = this.find?.();
    if (element === this.element && element?.ownerDocument === this.document) return;

    this.element = element;
    this.document = element?.ownerDocument;
    this.restart();
  }

  private restart(): void {
    this.danmaku.flyOver(this.settings.isOn ? this.element : undefined, this.settings);
    this.onChange?.();
  }
}
