// Flies a room's chat over a video element of the page.
import { createVideoLayer, type FlyingLayer } from "../danmaku.js";
import type { Message, Room } from "../types.js";
import { defaultColor, readable } from "./colors.js";
import type { Context } from "./context.js";
import { splitEmotes } from "./emotes.js";
import type { FlyingSettings } from "./flying-settings.js";
import { plainText } from "./line.js";

/** The layer shows 60 letters, or 20 emotes. Their codes fit into this many characters. */
const maxText = 500;

/** More messages than this are never over the video at once. */
const maxPainted = 200;

/** Leaving the room removes its listeners. */
export class Danmaku {
  private layer?: FlyingLayer;
  /** The latest messages that the layer has painted, and with which text. */
  private painted: { message: Message; text: string }[] = [];
  private readonly images = new Map<string, HTMLImageElement>();

  constructor(private readonly context: Context) {
    const { room } = context;
    room.on("message", (message) => message.live && !message.own && this.fly(message));
    watchOwnMessages(room, this.fly);
    room.on("replay", this.fly);
    room.on("retract", (seq) => this.layer?.remove(seq));
    room.on("hide", (seqs) => {
      for (const seq of seqs) this.layer?.remove(seq);
    });
    room.on("purge", ({ user }) => user === "*" && this.layer?.clear());
    room.on("reset", () => {
      this.layer?.clear();
      this.painted = [];
    });
  }

  /** Removes what flies. New messages then fly over this video, if there is one. */
  flyOver(video: HTMLVideoElement | undefined, { opacity, area, scale }: FlyingSettings): void {
    this.layer?.close();
    this.layer = video && createVideoLayer(video, { opacity, area: area || undefined, scale });
  }

  /** Removes the flying messages that the site now hides, or draws with another text. */
  redraw(): void {
    for (const { message, text } of this.painted) {
      if (this.textOf(message) !== text) this.layer?.remove(message.seq);
    }
  }

  private textOf(message: Message): string {
    return plainText(this.context, message) ?? "";
  }

  private readonly fly = (message: Message): void => {
    const { context, layer } = this;
    const { seq, time, text, sender, own, shadow, profile } = message;

    // Moderators see shadowed messages in the list, where they are marked. Here they would look published.
    if (!layer || !text || (shadow && !own) || !plainText(context, message)) return;

    // Most messages of a busy room never find a lane. The layer reads `parts` and `color` only of those that it paints.
    const partsOf = this.partsOf;
    layer.add({
      seq,
      time,
      text: "",
      own,
      get parts() {
        return partsOf(message);
      },
      get color() {
        return readable(profile?.color ?? defaultColor(sender), "video");
      },
    });
  };

  private readonly partsOf = (message: Message): (string | HTMLImageElement)[] => {
    const text = this.textOf(message);
    this.painted = [...this.painted, { message, text }].slice(-maxPainted);

    return splitEmotes(text.slice(0, maxText), this.context.site.emotes).map((part) => {
      if (typeof part === "string") return part;

      const image = this.images.get(part.url) ?? Object.assign(new Image(), { src: part.url, alt: part.code });
      this.images.set(part.url, image);
      return image;
    });
  };
}

/** Reports each new message of the viewer once. If a sample leaves one out, it has no event, and appears only in the list. */
function watchOwnMessages(room: Room, report: (message: Message) => void): void {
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

  room.on("message", (message) => message.live && message.own && reportOnce(message));
  room.on("messages", searchList);
  room.on("gap", (gap) => {
    if (gap.reason !== "merged" || sampled?.epoch === gap.epoch) return;
    sampled = gap;
    searchList();
  });
  room.on("reset", () => {
    sampled = undefined;
  });
}
