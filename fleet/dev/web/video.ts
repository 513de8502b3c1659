// In a track, the stage plays a video, and comments appear at their positions.
import { attachCanvas, type Client, openTrack } from "/sdk/barrage.js";
import { info } from "./info.js";
import { at, notice } from "./page.js";
import { deliverRate } from "./sample.js";
import { token } from "./visitor.js";

export const SAMPLE_ROOM = info.video ?? "video:sample";

/** The dev server's policy makes these rooms tracks. */
export const isTrack = (room: string) => room.startsWith("video:");

const video = at<HTMLVideoElement>("video");

/** The position of the video, in milliseconds. */
export const position = () => video.currentTime * 1000;

/** Goes to a position, in milliseconds. */
export function seek(to: number): void {
  video.currentTime = to / 1000;
}

/** Plays the video with the comments of a track, until the returned function is called. */
export function play(room: string, client: Client): () => void {
  const track = openTrack(room, { url: "/", client, token, roomOptions: { deliverRate } });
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
