// Tracks keep flying messages from overlapping. Wider messages fly slightly faster. A message may enter a
// track once the previous one has cleared the edge, provided that it cannot catch up.

const GAP = 28; // px between messages on a track

interface Flight {
  width: number;
  speed: number; // px/s
  startedAt: number; // seconds
}

export class Tracks {
  last: (Flight | undefined)[] = [];

  resize(count: number): void {
    this.last = Array.from({ length: count }, (_, i) => this.last[i]);
  }

  /**
   * Finds a track for a message `width` px wide that flies at `speed` px/s across a stage `stageWidth` px
   * wide, at time `now` in seconds. Returns its index, or -1 if all tracks are busy.
   */
  place(width: number, speed: number, stageWidth: number, now: number): number {
    const free = (before?: Flight) => {
      if (!before) return true;
      const tail = stageWidth - (now - before.startedAt) * before.speed + before.width + GAP;
      if (tail > stageWidth) return false;
      const gone = tail / before.speed; // seconds until the previous message has left
      return stageWidth / speed >= gone || speed <= before.speed;
    };
    const track = this.last.findIndex(free);
    if (track >= 0) this.last[track] = { width, speed, startedAt: now };
    return track;
  }
}
