// Reads the player's clock.
import { now } from "../clock.js";

/** A clock value below this is a playback position, not a date. */
const earliestDate = 1e11;

/** How many milliseconds chat waits for a player that has no date. Players have none while they start, and sometimes in a seek. */
const dateTimeout = 5000;

/** The moment while the first date is awaited: nothing is due. */
export const notStarted = -Infinity;
/** The moment of a player without a date: everything is due. */
export const noDate = Infinity;

export type Clock = () => Date | number | null | undefined;

export class Player {
  private moment = notStarted;
  private datedAt = now();

  constructor(
    private readonly clock: Clock,
    private readonly offset: number,
  ) {}

  /** The wall-clock time of the current frame. */
  read(): number {
    const date = this.date();
    if (date > earliestDate) {
      this.moment = date + this.offset;
      this.datedAt = now();
    } else if (now() - this.datedAt >= dateTimeout) this.moment = noDate;
    return this.moment;
  }

  private date(): number {
    try {
      return Number(this.clock());
    } catch {
      return Number.NaN; // the player was destroyed
    }
  }
}
