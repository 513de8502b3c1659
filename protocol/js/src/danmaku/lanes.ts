// Lanes keep flying messages from overlapping. Wider messages fly slightly faster. A message may enter a lane once the previous
// one has cleared the edge, provided that it cannot catch up.

/** Pixels between messages in a lane. */
const gap = 28;

export interface Flight {
  readonly lane: number;
  /** In pixels. */
  readonly width: number;
  /** In pixels a second. 0 for a message that stays in place. */
  readonly speed: number;
  /** In seconds. */
  readonly startedAt: number;
}

/** The flights that a new message of this speed would meet in their lanes. */
export function blockers<F extends Flight>(flights: readonly F[], speed: number, stageWidth: number, now: number): F[] {
  return flights.filter((ahead) => {
    if (!ahead.speed) return true;

    // Messages fly from right to left. `tail` is the x of the right end of the message ahead, including the gap.
    const tail = stageWidth - (now - ahead.startedAt) * ahead.speed + ahead.width + gap;
    const isStillEntering = tail > stageWidth;
    const wouldCatchUp = speed > ahead.speed && stageWidth / speed < tail / ahead.speed;
    return isStillEntering || wouldCatchUp;
  });
}

/** The first of `count` lanes that has none of `flights`, or -1. */
export function freeLane(flights: readonly Flight[], count: number): number {
  const taken = new Set(flights.map(({ lane }) => lane));
  for (let lane = 0; lane < count; lane++) if (!taken.has(lane)) return lane;
  return -1;
}
