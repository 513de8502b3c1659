// The adapter for DPlayer. DPlayer only draws; its own list of comments stays empty.
import type { Off } from "../types.js";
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

/** Shows a track in a DPlayer that has the options `danmaku: {}` and `apiBackend: dplayerBackend`, and sends what users type. */
export function attachDPlayer(track: Track, player: DPlayerLike): Off {
  const layer = player.danmaku;
  if (!layer) throw new TypeError("Create the DPlayer with the options danmaku: {} and apiBackend: dplayerBackend");
  const container: HTMLElement = layer.container;

  // DPlayer's own `send` shows a comment before the server has accepted it, and after a seek shows it again unescaped.
  const { send } = layer;
  layer.send = ({ text, color, type }: Item, sent?: () => void) => {
    const mode = modes[Number(type)] ?? modes.find((name) => name === type);
    track.send({ text, at: player.video.currentTime * 1000, mode, color: colorOf(color) }).then(
      () => sent?.(),
      (error: Error) => player.notice(error.message, noticeTime, noticeOpacity),
    );
  };

  const stop = attachRenderer(track, () => player.video, {
    show({ seq, text, color, mode, own }) {
      const before = container.lastElementChild;
      const rgb = Number.parseInt(color.slice(1), 16) || 1; // DPlayer draws 0 in white
      layer.draw({ text: escapeHtml(text), color: rgb, type: modes.indexOf(mode), border: own && "2px solid" });
      if (container.lastElementChild !== before) container.lastElementChild?.setAttribute("data-seq", `${seq}`);
    },
    remove({ seq }) {
      // The element stays, because the end of its animation frees its lane.
      for (const element of container.querySelectorAll(`[data-seq="${seq}"]`)) element.textContent = "";
    },
    seek: () => layer.clear(),
  });
  const detach = () => {
    stop();
    layer.send = send;
  };
  player.on("destroy", detach);
  return detach;
}
