// Reads the player's clock.
import { now } from "../clock.js";
import { BarrageError, warn } from "../errors.js";

/** A clock value below this is a playback position, not a date. */
const earliestDate = 1e11;

/** How many milliseconds chat waits for a player that has no date. Players have none while they start, and sometimes in a seek. */
const dateTimeout = 5000;

/** What `read` returns while it waits for the player's first date. No message is due at this time. */
export const notStarted = -Infinity;
/** What `read` returns once the player has had no date for `dateTimeout`. Every message is due at this time. */
export const noDate = Infinity;

export type Clock = () => Date | number | null | undefined;

export class Player {
  private moment = notStarted;
  /** When the clock last returned a date or, until then, when this object was created. */
  private datedAt = now();

  constructor(
    private readonly clock: Clock,
    private readonly offset: number,
  ) {}

  /** The wall-clock time of the current frame. */
  read(): number {
    const value = this.readClock();
    const date = Number(value);
    if (date > earliestDate) {
      this.moment = date + this.offset;
      this.datedAt = now();
    } else if (now() - this.datedAt >= dateTimeout) {
      // Warn only if there never was a date, which suggests a wrong clock function. Otherwise the player may just be destroyed.
      if (this.moment === notStarted && value !== null && value !== undefined) warnOf(value);
      this.moment = noDate;
    }
    return this.moment;
  }

  private readClock(): unknown {
    try {
      return this.clock();
    } catch (error) {
      return error;
    }
  }
}

function warnOf(value: unknown): void {
  const hint = "Return the wall-clock time of the current frame, as a Date or in Unix milliseconds.";
  warn(new BarrageError("bad_argument", `Messages are not delayed, because the clock of follow gave "${value}"`, { hint }));
}
