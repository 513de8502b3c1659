// The public types of tracks.
import type { BarrageError, Client, ClientOptions, Danmaku, Off, PublishOptions, Room, RoomOptions } from "../types.js";

export interface TrackOptions {
  /** The edge's URL, such as `https://chat.example.com`, or that of a CDN in front of it. `/` on a page that the edge serves. */
  url: string;
  /** With a client, the track can send, and gets new comments and retractions at once. */
  client?: Client;
  /** How the client joins the room. If the page also calls `client.room` for it, pass the same options. Default `{ recent: 0 }`. */
  roomOptions?: RoomOptions<undefined>;
  /** For a track that is not public: the user's token, or a function that is called before each request. */
  token?: ClientOptions["token"];
  /** How many comments to load for two minutes of video. The server thins out evenly. Default 1000, maximum 10,000. */
  max?: number;
}

export interface TrackComment {
  readonly seq: number;
  /** The position in the video, in milliseconds. */
  readonly at: number;
  /** Plain text from a user. Never write it into HTML. */
  readonly text: string;
  readonly mode: "scroll" | "top" | "bottom";
  readonly color: string;
  readonly size: number;
  /** Eight hex digits that are the same for all comments of one user in this track. */
  readonly author: string;
  /** The client's user wrote it. */
  readonly own: boolean;
}

export interface CommentDraft extends Pick<Danmaku, "at" | "mode" | "color" | "size"> {
  readonly text: string;
}

export interface TrackEvents {
  /** A loaded comment was retracted or purged, its author was ignored, or its track was deleted. Thinning does not cause it. */
  remove: TrackComment;
  /** Loading has failed, or the room was lost. The track tries again by itself. */
  error: BarrageError;
}

export interface Counts {
  /** `counts[i]` is the number of comments from `i * step` to `(i + 1) * step` milliseconds. */
  readonly counts: readonly number[];
  readonly step: number;
  readonly total: number;
}

/** The comments of one video, returned by `openTrack`. */
export interface Track {
  readonly name: string;
  /** The track's room, if it has a client. Use it to retract, report and moderate. */
  readonly room?: Room;
  on<K extends keyof TrackEvents>(event: K, call: (value: TrackEvents[K]) => void): Off;
  /** Loads what playback from this position needs, unless it is loaded. Adapters call it. Failures go to the event `error`. */
  load(at: number): Promise<void>;
  /** The loaded comments from one position to another, both included, by position. */
  between(from: number, to: number): TrackComment[];
  /** Publishes a comment. Resolves once it is stored, with the text that the filter let through. */
  send(comment: CommentDraft, options?: PublishOptions): Promise<TrackComment>;
  /** Counts the comments of each stretch of `step` milliseconds, for a heat map. Default 10,000. `to` is the end of the video. */
  counts(step?: number, to?: number): Promise<Counts>;
  /** Stops loading, and leaves the room. */
  close(): void;
}
