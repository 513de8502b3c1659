// Flies a room's chat over a video element of the page.
import { createFlyingLayer } from "../danmaku.js";
import type { Message, Off, Room } from "../types.js";
import { defaultColor, readable } from "./colors.js";
import { splitEmotes } from "./emotes.js";

export interface FlyChatOptions {
  room: Room;
  video: HTMLVideoElement;
  /** Returns the site's map from codes to URLs. */
  emotes: () => Record<string, string>;
  /** Default: every message flies. */
  isShown?: (message: Message) => boolean;
}

/** Puts a canvas over the video, and flies the room's new messages on it. Returns the function that removes it. */
export function flyChat({ room, video, emotes, isShown = () => true }: FlyChatOptions): Off {
  const cover = new Cover(video);
  const layer = createFlyingLayer(cover.canvas, { beforeFrame: cover.place });
  const images = new Map<string, HTMLImageElement>();

  function imageOf(code: string, url: string): HTMLImageElement {
    const image = images.get(url) ?? Object.assign(new Image(), { src: url, alt: code });
    images.set(url, image);
    return image;
  }

  function fly(message: Message): void {
    const { seq, time, text, sender, own, shadow, profile } = message;

    // Moderators see shadowed messages in the list, where they are marked. Here they would look published.
    if (!text || (shadow && !own) || !isShown(message)) return;

    const parts = splitEmotes(text, emotes()).map((part) => (typeof part === "string" ? part : imageOf(part.code, part.url)));
    layer.add({ seq, time, text, parts, own, color: readable(profile?.color ?? defaultColor(sender), "video") });
  }

  const cleanups = [
    room.on("message", (message) => message.live && !message.own && fly(message)),
    ...watchOwnMessages(room, fly),
    room.on("replay", fly),
    room.on("retract", (seq) => layer.remove(seq)),
    room.on("purge", ({ user }) => user === "*" && layer.clear()),
    room.on("reset", () => layer.clear()),
  ];

  return () => {
    for (const cleanup of cleanups) cleanup();
    layer.close();
    cover.remove();
  };
}

/** Reports each new message of the viewer once. If a sample leaves one out, it has no event, and appears only in the list. */
function watchOwnMessages(room: Room, report: (message: Message) => void): Off[] {
  let reported = { epoch: "", seq: 0 };
  let sampled: { epoch: string; first: number } | undefined;

  const reportOnce = (message: Message) => {
    if (message.epoch === reported.epoch && message.seq <= reported.seq) return;
    reported = message;
    report(message);
  };

  const searchList = () => {
    if (!sampled) return;
    for (const entry of room.messages) {
      if (entry.own && entry.status === "sent" && entry.epoch === sampled.epoch && entry.seq >= sampled.first) reportOnce(entry);
    }
  };

  return [
    room.on("message", (message) => message.live && message.own && reportOnce(message)),
    room.on("messages", searchList),
    room.on("gap", (gap) => {
      if (gap.reason !== "merged" || sampled?.epoch === gap.epoch) return;
      sampled = gap;
      searchList();
    }),
    room.on("reset", () => {
      sampled = undefined;
    }),
  ];
}

/** A canvas that lies exactly over a video. It is the video's next sibling, so a player's controls stay above it. */
class Cover {
  readonly canvas = document.createElement("canvas");
  private readonly resizes = new ResizeObserver(() => this.placeSoon());
  private frame = 0;
  private left = 0;
  private top = 0;

  constructor(private readonly video: HTMLVideoElement) {
    this.canvas.className = "barrage-danmaku";
    this.canvas.setAttribute("aria-hidden", "true");

    // A strict Content Security Policy forbids the style attribute, but not these properties. Most undo the style of a popover.
    Object.assign(this.canvas.style, {
      position: "absolute",
      inset: "0 auto auto 0",
      margin: "0",
      padding: "0",
      border: "0",
      maxWidth: "none",
      background: "none",
      pointerEvents: "none",
    });

    // An empty canvas draws no frames, but must not stick out of a page that has become narrower.
    this.resizes.observe(video);
    this.resizes.observe(document.documentElement);
    document.addEventListener("fullscreenchange", this.followFullscreen);
    this.place();
    this.followFullscreen();
  }

  /** No event tells that an element has moved, so this also runs before each frame. */
  readonly place = () => {
    const { canvas, video } = this;
    if (canvas.parentNode !== video.parentNode) video.after(canvas);

    canvas.style.width = `${video.offsetWidth}px`;
    canvas.style.height = `${video.offsetHeight}px`;
    canvas.style.zIndex = getComputedStyle(video).zIndex;
    if (video.offsetWidth === 0) return;

    // Moving by the difference works in any containing block, also in one that is scrolled or scaled.
    const wanted = video.getBoundingClientRect();
    const actual = canvas.getBoundingClientRect();
    const scale = actual.width / video.offsetWidth;
    if (scale === 0) return;

    this.left += Math.round((wanted.left - actual.left) / scale);
    this.top += Math.round((wanted.top - actual.top) / scale);
    canvas.style.left = `${this.left}px`;
    canvas.style.top = `${this.top}px`;
  };

  remove(): void {
    cancelAnimationFrame(this.frame);
    this.resizes.disconnect();
    document.removeEventListener("fullscreenchange", this.followFullscreen);
    this.canvas.remove();
  }

  /** Resizing the canvas can remove a scroll bar. Inside an observer's callback, the browser would report that as an error. */
  private placeSoon(): void {
    cancelAnimationFrame(this.frame);
    this.frame = requestAnimationFrame(this.place);
  }

  /** A player that goes fullscreen takes the canvas along. Above a bare video, only a popover can be shown. */
  private readonly followFullscreen = () => {
    const { canvas, video } = this;
    const { fullscreenElement } = video.getRootNode() as Partial<DocumentOrShadowRoot>;

    canvas.removeAttribute("popover");
    if (fullscreenElement !== video || !canvas.showPopover) return;

    canvas.popover = "manual";
    canvas.showPopover();
  };
}
