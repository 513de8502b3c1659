// Follows a video, and passes each comment to a renderer when playback reaches it.
import type { Off } from "../types.js";
import type { Track, TrackComment } from "./types.js";

/** In milliseconds of video. A comment that arrives later than this after its position waits until the video is there again. */
const maxLate = 5000;

/** A longer step between two frames is a seek, or the return of a hidden tab. In milliseconds at normal speed. */
const maxStep = 2000;

/** Browsers report positions that are a little off, in milliseconds. */
const tolerance = 250;

/** The part of a `<video>` element that is used. */
export interface VideoLike {
  readonly currentTime: number;
  readonly playbackRate: number;
}

export interface Renderer {
  /** Playback has reached the comment. It comes again only after `seek`. */
  show(comment: TrackComment): void;
  /** The comment must disappear, if it is on the screen. */
  remove(comment: TrackComment): void;
  /** Playback continues at another position. */
  seek?(): void;
}

/** Shows a track with a renderer of your own. Pass a function as `video` if the player replaces its element. */
export function attachRenderer(track: Track, video: VideoLike | (() => VideoLike), renderer: Renderer): Off {
  /** Where playback began, and where it was at the last frame. */
  let run: { start: number; last: number } | undefined;
  const shown = new Set<number>();

  let frame = requestAnimationFrame(function step() {
    frame = requestAnimationFrame(step);
    const { currentTime, playbackRate } = typeof video === "function" ? video() : video;
    const at = Math.round(currentTime * 1000);

    // The first frame begins a new run of playback, and so does a jump in either direction.
    if (!run || at < run.last - tolerance || at > run.last + maxStep * Math.max(1, playbackRate)) {
      if (run) renderer.seek?.();
      run = { start: at - tolerance, last: at };
      shown.clear();
    }
    run.last = at;

    track.load(at);
    for (const comment of track.between(Math.max(run.start, at - maxLate), at)) {
      if (shown.has(comment.seq)) continue;
      shown.add(comment.seq);
      renderer.show(comment);
    }
  });

  const off = track.on("remove", (comment) => {
    shown.delete(comment.seq);
    renderer.remove(comment);
  });
  return () => {
    cancelAnimationFrame(frame);
    off();
  };
}

/** The modes by the numbers that DPlayer and ArtPlayer give them. */
export const modes = ["scroll", "top", "bottom"] as const;
