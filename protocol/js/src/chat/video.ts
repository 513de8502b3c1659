// Ties the chat to the site's video: messages wait for the picture, and fly over it.
import { follow } from "../follow.js";
import type { Off } from "../index.js";
import type { Context } from "./context.js";
import { flyChat } from "./danmaku.js";
import { isShown } from "./line.js";

export type PlayingDate = () => Date | null | undefined;

/** The viewer's choice is kept in localStorage, and applies to all rooms of the site. */
const storageKey = "barrage-chat danmaku";

function loadChoice(): boolean {
  try {
    const stored = localStorage.getItem(storageKey);
    if (stored) return stored === "on";
  } catch {
    // Storage is blocked.
  }
  return !matchMedia("(prefers-reduced-motion: reduce)").matches;
}

function saveChoice(isFlying: boolean): void {
  try {
    localStorage.setItem(storageKey, isFlying ? "on" : "off");
  } catch {
    // Storage is blocked or full, so the choice lasts only as long as this view.
  }
}

export class Video {
  /** The viewer's choice. Those who prefer reduced motion can still switch it on. */
  isFlying = loadChoice();
  private element?: HTMLVideoElement;
  private playingDate?: PlayingDate;
  private stopFlying?: Off;
  private stopFollowing?: Off;

  constructor(private readonly context: Context) {}

  get isAttached(): boolean {
    return !!this.element;
  }

  set(element: HTMLVideoElement | undefined, playingDate: PlayingDate | undefined): void {
    // Frameworks pass a new function on each render, which must not restart anything.
    this.playingDate = playingDate;
    if (playingDate) {
      this.stopFollowing ??= follow(this.context.room, () => this.playingDate?.());
    } else {
      this.stopFollowing?.();
      this.stopFollowing = undefined;
    }

    if (element === this.element) return;
    this.element = element;
    this.restartFlying();
  }

  toggle(): void {
    this.isFlying = !this.isFlying;
    saveChoice(this.isFlying);
    this.restartFlying();
  }

  private restartFlying(): void {
    const { context } = this;
    const { room, site } = context;
    const video = this.isFlying ? this.element : undefined;
    this.stopFlying?.();
    this.stopFlying =
      video && flyChat({ room, video, emotes: () => site.emotes, isShown: (message) => isShown(context, message) });
  }
}
