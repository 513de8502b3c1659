// Tracks keep flying messages from touching. Wide messages are a little faster. A
// message may enter a track after the previous one has left the edge, if it cannot
// catch up with it.

const GAP = 28; // px between two messages of a track

interface Flight {
  width: number;
  speed: number; // px/s
  began: number; // seconds
}

export class Tracks {
  last: (Flight | undefined)[] = [];

  resize(count: number): void {
    this.last = Array.from({ length: count }, (_, i) => this.last[i]);
  }

  /**
   * Finds a track for something width wide at speed px/s, in a picture of the given breadth,
   * at now seconds: its number, or -1 when all are taken.
   */
  place(width: number, speed: number, breadth: number, now: number): number {
    const free = (before?: Flight) => {
      if (!before) return true;
      const tail = breadth - (now - before.began) * before.speed + before.width + GAP;
      if (tail > breadth) return false;
      const gone = tail / before.speed; // until the previous one has left
      return breadth / speed >= gone || speed <= before.speed;
    };
    const track = this.last.findIndex(free);
    if (track >= 0) this.last[track] = { width, speed, began: now };
    return track;
  }
}
