// In a track, the stage plays a video, and comments appear at their positions.
import { attachCanvas, type Client, type Entry, openTrack } from "/sdk/barrage.js";
import { info } from "./info.js";
import { at, button, notice } from "./page.js";
import { token } from "./visitor.js";

export const SAMPLE_ROOM = info.video ?? "video:sample";

/** The dev server's policy makes these rooms tracks. */
export const isTrack = (room: string) => room.startsWith("video:");

const video = at<HTMLVideoElement>("video");

/** The position of the video, in milliseconds. */
export const position = () => video.currentTime * 1000;

/** Puts a button in front of a comment, which goes to its position in the video. */
export function withPosition({ danmaku }: Entry, content: HTMLElement): undefined {
  if (!danmaku) return;

  const seconds = Math.floor(danmaku.at / 1000);
  const label = `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, "0")}`;
  const link = button(label, () => {
    video.currentTime = danmaku.at / 1000;
  });
  link.part.add("position");
  content.prepend(link);
}

/** Plays the video with the comments of a track, until the returned function is called. */
export function play(room: string, client: Client): () => void {
  // The chat has the same room open, so the track must not ask for other options.
  const track = openTrack(room, { url: "/", client, token, roomOptions: {} });
  track.on("error", (error) => notice(`The comments cannot be loaded: ${error.message}`));
  const detach = attachCanvas(track, at<HTMLCanvasElement>("flying"), video, { top: () => at("bar").offsetHeight + 10 });
  video.autoplay = !matchMedia("(prefers-reduced-motion: reduce)").matches;
  video.src = "sample.webm";
  at("stage").classList.add("recorded");
  notice("Send a comment. It stays at its position in the video.");
  return () => {
    detach();
    track.close();
    video.pause();
    at("stage").classList.remove("recorded");
  };
}
