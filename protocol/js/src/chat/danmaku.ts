// Flies a room's chat over a video element of the page.
import { createFlyingLayer } from "../danmaku.js";
import { follow } from "../follow.js";
import type { Message, Off, Room } from "../types.js";
import { splitEmotes } from "./emotes.js";

/** Flying text has a dark outline, so a colour below this brightness (0 to 255) cannot be read. */
const minBrightness = 110;

export interface FlyChatOptions {
  room: Room;
  video: HTMLVideoElement;
  /** Returns the site's map from codes to URLs. */
  emotes: () => Record<string, string>;
  /** The wall-clock time of the current frame. With it, the room's list and the flying messages both wait for the video. */
  playingDate?: () => Date | null | undefined;
}

/** Puts a canvas over the video, and flies the room's new messages on it. Returns the function that removes it. */
export function flyChat({ room, video, emotes, playingDate }: FlyChatOptions): Off {
  const cover = new Cover(video);
  const layer = createFlyingLayer(cover.canvas, { beforeFrame: cover.place });
  const images = new Map<string, HTMLImageElement>();

  function imageOf(code: string, url: string): HTMLImageElement {
    const image = images.get(url) ?? Object.assign(new Image(), { src: url, alt: code });
    images.set(url, image);
    return image;
  }

  function fly({ seq, time, text, own, shadow, profile }: Message): void {
    // Moderators see shadowed messages in the list, where they are marked. Here they would look published.
    if (!text || (shadow && !own)) return;

    const parts = splitEmotes(text, emotes()).map((part) => (typeof part === "string" ? part : imageOf(part.code, part.url)));
    layer.add({ seq, time, text, parts, own, color: readable(profile?.color) });
  }

  const cleanups = [
    room.on("message", (message) => message.live && fly(message)),
    room.on("replay", fly),
    room.on("retract", (seq) => layer.remove(seq)),
    room.on("purge", ({ user }) => user === "*" && layer.clear()),
    room.on("reset", () => layer.clear()),
  ];
  if (playingDate) cleanups.push(follow(room, playingDate));

  return () => {
    for (const cleanup of cleanups) cleanup();
    layer.close();
    cover.remove();
  };
}

/** Returns a colour of the form #rrggbb if it is bright enough. */
function readable(color = ""): string | undefined {
  const channel = (start: number) => Number.parseInt(color.slice(start, start + 2), 16);
  const brightness = 0.299 * channel(1) + 0.587 * channel(3) + 0.114 * channel(5);
  return brightness >= minBrightness ? color : undefined;
}

/** A canvas that lies exactly over a video. It is the video's next sibling, so a player's controls stay above it. */
class Cover {
  readonly canvas = document.createElement("canvas");
  private readonly resizes = new ResizeObserver(() => this.place());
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
    this.resizes.disconnect();
    document.removeEventListener("fullscreenchange", this.followFullscreen);
    this.canvas.remove();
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
