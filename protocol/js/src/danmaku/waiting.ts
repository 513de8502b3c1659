// The messages that wait for a lane. Only the flying layer leaves messages out: the room delivers them all.
import { maxSceneDelay } from "../times.js";
import type { FlyingMessage } from "./sprite.js";

/** Bounds memory while no frames are drawn, as in a hidden tab. */
const maxWaiting = 150;

export interface Waiting {
  readonly message: FlyingMessage;
  /** When it was added, in seconds of the layer's clock. */
  readonly since: number;
  sprite?: HTMLCanvasElement;
}

export class WaitingList {
  private own: Waiting[] = [];
  private others: Waiting[] = [];

  get length(): number {
    return this.own.length + this.others.length;
  }

  add(message: FlyingMessage, now: number): void {
    // A frozen tab or a stalled connection receives its backlog at once, so only the timestamps show what is old.
    // The viewer's own messages say nothing about that, because `follow` shows them ahead of the others.
    if (message.time && !message.own) {
      const sceneStart = message.time - maxSceneDelay;
      this.others = this.others.filter(({ message: { time } }) => !time || time >= sceneStart);
    }

    const queue = message.own ? this.own : this.others;
    queue.push({ message, since: now });
    if (queue.length > maxWaiting) queue.shift();
  }

  /** Offers the messages of the current scene, the viewer's own first. Those for which `launch` returns false keep waiting. */
  offer(now: number, launch: (waiting: Waiting) => boolean): void {
    // A video's clock can also jump back.
    this.remove(({ since }) => Math.abs(now - since) * 1000 > maxSceneDelay);
    this.remove(launch);
  }

  remove(matches: (waiting: Waiting) => boolean): void {
    this.own = this.own.filter((waiting) => !matches(waiting));
    this.others = this.others.filter((waiting) => !matches(waiting));
  }
}
