// The adapter for the npm package `danmaku`. It keeps each comment that it is given, shows it again after a seek, and cannot
// remove one. So it gets each comment once, and a removed one loses its text.
import type { Off } from "../types.js";
import { oneLine, scaleOf } from "./appearance.js";
import { defaultSize } from "./comments.js";
import { attachRenderer, type VideoLike } from "./playback.js";
import type { Track } from "./types.js";

/** The part of a `Danmaku` that its types declare and that is used. */
export interface DanmakuLike {
  emit(comment: { text: string; time: number; mode: "rtl" | "top" | "bottom"; style: any }): unknown;
}

interface Internals {
  media?: VideoLike;
  engine: string;
  /** null after `destroy`. */
  comments: { text: string; style?: object; node?: Element; canvas?: HTMLCanvasElement }[] | null;
}

/** Shows a track in a `Danmaku` that has the option `media`. Both of its engines work. */
export function attachDanmaku(track: Track, danmaku: DanmakuLike): Off {
  const internals = danmaku as DanmakuLike & Internals;
  const { media, engine } = internals;
  if (!media) throw new TypeError("Create the Danmaku with the option media, which is the video element");

  /** By seq. The package copies a comment but not its style, so the style identifies the copy. */
  const styles = new Map<number, object>();

  const remove = ({ seq }: { seq: number }) => {
    const style = styles.get(seq);
    const copy = style && internals.comments?.find((comment) => comment.style === style);
    styles.delete(seq);
    if (!copy) return;

    copy.text = "";
    if (copy.node) copy.node.textContent = "";
    copy.canvas?.getContext("2d")?.clearRect(0, 0, copy.canvas.width, copy.canvas.height);
  };

  const stop = attachRenderer(track, media, {
    show({ seq, text, mode, color, size, own }) {
      if (styles.has(seq) || !internals.comments) return;

      const font = `${Math.round(defaultSize * scaleOf(size))}px sans-serif`;
      const style =
        engine === "canvas"
          ? { font, fillStyle: color, strokeStyle: "#000", lineWidth: 2 }
          : { font, color, textShadow: "0 0 2px #000, 0 0 2px #000", border: own ? "1px solid" : "" };
      styles.set(seq, style);
      danmaku.emit({ text: oneLine(text), time: media.currentTime, mode: mode === "scroll" ? "rtl" : mode, style });
    },
    remove,
  });

  return () => {
    stop();
    for (const seq of styles.keys()) remove({ seq });
  };
}
