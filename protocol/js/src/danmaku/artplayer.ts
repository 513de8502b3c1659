// The adapter for ArtPlayer's plugin artplayer-plugin-danmuku. The plugin keeps each comment that it is given, shows it
// again after a seek, and cannot remove one. So the adapter passes each comment only once, and uses the plugin's
// `beforeVisible` hook to hide those that were removed.
import { type BarrageError, warn } from "../errors.js";
import { maxSceneDelay } from "../times.js";
import type { Off } from "../types.js";
import { oneLine, scaleOf } from "./appearance.js";
import { attachRenderer, modes, type VideoLike } from "./playback.js";
import type { Counts, Track } from "./types.js";

interface Item {
  id?: string;
  text: string;
  time?: number;
  mode?: number;
  color?: string;
  border?: boolean;
  style?: { fontSize?: string };
}

interface Plugin {
  emit(item: Item): unknown;
  readonly option: {
    heatmap: unknown;
    fontSize: number | string;
    filter(item: Item): boolean;
    beforeEmit(item: Item): boolean | Promise<boolean>;
    beforeVisible(item: Item): boolean | Promise<boolean>;
  };
}

/** The part of an ArtPlayer that is used. */
export interface ArtPlayerLike {
  readonly video: VideoLike;
  readonly duration: number;
  readonly plugins: object;
  readonly controls: object;
  readonly template: { readonly $danmuku: Element };
  readonly notice: { show: unknown };
  on(event: string, call: () => void): unknown;
  off(event: string, call: () => void): unknown;
  emit(event: string, ...values: unknown[]): unknown;
}

/** The plugin shows a comment while the video is within this many seconds of its time. */
const showWithin = 0.1;

/** The plugin queues a comment for as long as it finds no lane. After this many seconds of video, it is left out. */
const maxWait = maxSceneDelay / 1000;

/** The plugin's smallest font, in pixels. */
const minFontSize = 12;

let lastId = 0;

/** Shows a track in an ArtPlayer that has the danmuku plugin, sends what users type, and feeds the heat map if it is on. */
export function attachArtPlayer(track: Track, art: ArtPlayerLike): Off {
  const plugin = (art.plugins as { artplayerPluginDanmuku?: Plugin }).artplayerPluginDanmuku;
  if (!plugin) throw new TypeError("Create the ArtPlayer with plugins: [artplayerPluginDanmuku({ danmuku: [] })]");

  /** The ids of the comments that the plugin has and may show, by seq. */
  const ids = new Map<number, string>();
  /** The font scale of each comment, by id. A comment without an entry has been removed, and must not be shown. */
  const fontScales = new Map<string, number>();
  // Each attachment has its own prefix, because the `beforeVisible` hook of an earlier attachment stays installed.
  lastId++;
  const prefix = `barrage-${lastId}-`;
  const sent = new WeakSet<Item>();

  // The hooks are assigned directly, because `plugin.config` ignores an update that changes only functions.
  const { filter, beforeEmit, beforeVisible } = plugin.option;
  plugin.option.beforeVisible = (item) => {
    if (!item.id?.startsWith(prefix)) return beforeVisible(item);

    const scale = fontScales.get(item.id);
    const secondsLate = art.video.currentTime - (item.time ?? 0);
    if (!scale || secondsLate < -2 * showWithin || secondsLate > maxWait) return false;

    // The viewer can change the size at any time.
    if (scale !== 1) item.style = { ...item.style, fontSize: `${Math.round(scale * fontSizeOf(plugin, art))}px` };
    return beforeVisible(item);
  };

  plugin.option.filter = (item) => !sent.has(item) && filter(item); // the track shows the user's comment, as it was stored
  plugin.option.beforeEmit = async (item) => {
    if ((await beforeEmit(item)) !== true) return false;

    try {
      await track.send({ text: item.text, at: (item.time ?? 0) * 1000, mode: modes[item.mode ?? 0], color: item.color });
    } catch (error) {
      art.notice.show = (error as Error).message;
      return false;
    }
    sent.add(item);
    return true;
  };

  const remove = ({ seq }: { seq: number }) => {
    const id = ids.get(seq);
    if (!id) return;

    ids.delete(seq);
    fontScales.delete(id);
    for (const element of art.template.$danmuku.children) {
      if ((element as HTMLElement).dataset.id === id) element.textContent = "";
    }
  };

  const stop = attachRenderer(track, art.video, {
    show({ seq, text, mode, color, size, own }) {
      if (ids.has(seq)) return;

      lastId++;
      const id = `${prefix}${lastId}`;
      ids.set(seq, id);
      fontScales.set(id, scaleOf(size));
      plugin.emit({
        id,
        text: oneLine(text),
        time: art.video.currentTime + showWithin,
        mode: modes.indexOf(mode),
        color,
        border: own,
      });
    },
    remove,
  });
  const stopHeatMap = plugin.option.heatmap ? feedHeatMap(track, art) : undefined;

  const detach = () => {
    stop();
    stopHeatMap?.();
    for (const seq of ids.keys()) remove({ seq });
    Object.assign(plugin.option, { filter, beforeEmit });
    art.off("destroy", detach);
  };
  art.on("destroy", detach);
  return detach;
}

/** The font size that the viewer has chosen, in pixels. A string is a percentage of the player's height. */
function fontSizeOf({ option: { fontSize } }: Plugin, art: ArtPlayerLike): number {
  const pixels =
    typeof fontSize === "number" ? fontSize : (Number.parseFloat(fontSize) * art.template.$danmuku.clientHeight) / 100;
  return Math.max(minFontSize, pixels);
}

/** How many stretches the heat map has at most, and the height of the highest in the plugin's units. */
const heatMapPoints = 100;
const heatMapHeight = 96;

/** Draws the heat map from the server's counts. By itself, the plugin would count only the comments that it has shown. */
function feedHeatMap(track: Track, art: ArtPlayerLike): Off {
  let loaded: Promise<Counts> | undefined;
  const draw = async () => {
    const duration = art.duration * 1000;
    if (!duration) return;

    try {
      loaded ??= track.counts(Math.ceil(duration / heatMapPoints / 1000) * 1000, duration);
      const { counts, step } = await loaded;

      const width = (art.controls as { heatmap?: HTMLElement }).heatmap?.offsetWidth ?? 0;
      const shown = Array.from({ length: Math.ceil(duration / step) }, (_, i) => counts[i] ?? 0);
      const maxCount = Math.max(1, ...shown);
      const points = shown.map((count, i) => [(width * i * step) / duration, (heatMapHeight * count) / maxCount]);
      art.emit("artplayerPluginDanmuku:points", points);
    } catch (error) {
      loaded = undefined;
      warn(error as BarrageError);
    }
  };

  const events = ["ready", "resize", "artplayerPluginDanmuku:loaded"];
  for (const event of events) art.on(event, draw);
  draw();
  return () => {
    for (const event of events) art.off(event, draw);
  };
}
