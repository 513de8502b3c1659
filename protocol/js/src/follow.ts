// Syncs chat with the video: each message is delayed until playback reaches the time at which it was published.
import { type Delayable, delay } from "./delay.js";
import { Follower } from "./follow/follower.js";
import { Player } from "./follow/player.js";
import type { Off, Room } from "./types.js";

export interface FollowOptions {
  /** Milliseconds to add to the player's date, to correct for a slow encoder clock. */
  offset?: number;
}

/**
 * Delays each of a room's messages until `clock` reaches its time. This applies to `room.messages`, events and React.
 *
 * `clock` returns the wall-clock time of the current video frame, as a Date or in Unix milliseconds: for example `() =>
 * hls.playingDate` or `() => player.getPlayheadTimeAsDate()`. If it returns no date for five seconds, messages are not delayed
 * until it does. The user's own messages and retractions are never delayed.
 *
 * Returns a function that stops following.
 */
export function follow<T>(room: Room<T>, clock: () => Date | number | null | undefined, { offset = 0 }: FollowOptions = {}): Off {
  const attach = (room as Room<T> & Partial<Delayable<T>>)?.[delay];
  if (!attach) throw new TypeError("follow needs a room from client.room(), of the same version of the package");
  if (typeof clock !== "function")
    throw new TypeError("follow needs a function that returns the date, such as () => hls.playingDate");
  if (!Number.isFinite(offset)) throw new TypeError("The offset of follow must be a number of milliseconds");

  const follower = new Follower(room, new Player(clock, offset), attach);
  return () => follower.stop();
}
