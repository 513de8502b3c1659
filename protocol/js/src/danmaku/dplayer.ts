// The adapter for DPlayer. DPlayer only draws; its own list of comments has only those of `danmaku.addition`.
import type { Off } from "../types.js";
import { oneLine } from "./appearance.js";
import { attachRenderer, modes, type VideoLike } from "./playback.js";
import type { Track } from "./types.js";

interface Item {
  text: string;
  color: number | string;
  type: number | string;
}

/** The part of a DPlayer that is used. */
export interface DPlayerLike {
  readonly video: VideoLike;
  /** `any`, because DPlayer's published types leave out much of it. */
  readonly danmaku?: any;
  notice(text: string, time: number, opacity: number): void;
  on(event: any, call: () => void): void;
}

/** DPlayer's option `apiBackend`. It keeps DPlayer from making requests of its own. */
export const dplayerBackend = {
  // DPlayer calls this in its constructor, and is not ready for the answer yet.
  read: ({ success }: { success(items: never[]): void }) => void Promise.resolve([]).then(success),
  send: ({ error }: { error(message: string): void }) => error("No track is attached"),
};

const noticeTime = 4000;
const noticeOpacity = 0.8;

/** DPlayer writes a comment into `innerHTML`. */
const escapeHtml = (text: string) => text.replace(/[&<>]/g, (character) => `&#${character.charCodeAt(0)};`);

const colorOf = (color: number | string) => (typeof color === "string" ? color : `#${color.toString(16).padStart(6, "0")}`);

/** Loads an address of `danmaku.addition`. Its texts are HTML already, so entities stay and only tags are escaped. */
async function readAddition(url: string, signal: AbortSignal) {
  const response = await fetch(url, { signal });
  if (!response.ok) throw new Error(`status ${response.status}`);

  const { code, msg, data } = (await response.json()) as { code: number; msg?: string; data?: unknown[][] };
  if (code !== 0 || !data) throw new Error(msg ?? "the response is not in DPlayer's format");

  return data.map(([time, type, color, author, text]) => ({
    time,
    type,
    color,
    author,
    text: oneLine(`${text}`).replace(/</g, "&lt;"),
  }));
}

/** Puts the comments of `danmaku.addition` into DPlayer's own list. `dplayerBackend` cannot tell their addresses from the track's. */
function showAdditions(player: DPlayerLike): Off {
  const layer = player.danmaku;
  const loading = new AbortController();
  const failed = (error: Error) => {
    if (!loading.signal.aborted) player.notice(`Cannot load additional comments: ${error.message}`, noticeTime, noticeOpacity);
    return [];
  };

  const urls: string[] = layer.options?.api?.addition ?? [];
  Promise.all(urls.map((url) => readAddition(url, loading.signal).catch(failed))).then((lists) => {
    if (loading.signal.aborted || lists.length === 0) return;

    const items = lists.flat().sort((a, b) => Number(a.time) - Number(b.time));
    // `dan` is DPlayer's list of comments by time, and `danIndex` is the next one to show.
    layer.dan = items;
    layer.danIndex = items.filter(({ time }) => Number(time) < player.video.currentTime).length;
  });
  return () => loading.abort();
}

/** Shows a track in a DPlayer that has the options `danmaku: {}` and `apiBackend: dplayerBackend`, and sends what users type. */
export function attachDPlayer(track: Track, player: DPlayerLike): Off {
  const layer = player.danmaku;
  if (!layer) throw new TypeError("Create the DPlayer with the options danmaku: {} and apiBackend: dplayerBackend");
  const container: HTMLElement = layer.container;

  // DPlayer's own `send` shows a comment before the server has accepted it, and after a seek shows it again unescaped.
  const { send } = layer;
  layer.send = ({ text, color, type }: Item, sent?: () => void) => {
    const mode = modes[Number(type)] ?? modes.find((name) => name === type);
    const time = player.video.currentTime;

    track.send({ text, at: time * 1000, mode, color: colorOf(color) }).then(
      (stored) => {
        sent?.();
        const { token, id, user } = layer.options?.api ?? {};
        layer.events?.trigger("danmaku_send", { token, id, author: user, time, text: stored.text, color, type });
      },
      (error: Error) => player.notice(error.message, noticeTime, noticeOpacity),
    );
  };

  const stop = attachRenderer(track, () => player.video, {
    show({ seq, text, color, mode, own }) {
      const before = container.lastElementChild;
      const rgb = Number.parseInt(color.slice(1), 16) || 1; // DPlayer draws 0 in white
      layer.draw({ text: escapeHtml(oneLine(text)), color: rgb, type: modes.indexOf(mode), border: own && "2px solid" });
      // If DPlayer has added an element, tag it so that `remove` can find it.
      if (container.lastElementChild !== before) container.lastElementChild?.setAttribute("data-seq", `${seq}`);
    },
    remove({ seq }) {
      // The element stays, because the end of its animation frees its lane.
      for (const element of container.querySelectorAll(`[data-seq="${seq}"]`)) element.textContent = "";
    },
    seek: () => layer.clear(),
  });
  const stopAdditions = showAdditions(player);

  const detach = () => {
    stopAdditions();
    stop();
    layer.send = send;
  };
  player.on("destroy", detach);
  return detach;
}
