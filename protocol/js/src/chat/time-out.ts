// Times a user out, also on a cluster that is still being upgraded.
import type { BarrageError, Moderated, Room } from "../index.js";
import { type Context, serverTime } from "./context.js";

export interface Terms {
  readonly user: string;
  readonly name?: string;
  readonly reason: string;
  readonly for: number;
  readonly purge?: true;
}

/** A short timeout must not end a longer one that another moderator has given. The result then has `kept`. */
export async function timeOut({ client, room }: Context, terms: Terms): Promise<Moderated> {
  // The features do not tell whether this works: release 0.5.0 omits `keep_longer`, and lists `mute_purge` at any level.
  try {
    return await room.moderate({ action: "mute", ...terms, keepLonger: true });
  } catch (error) {
    if (!isUnsupported(error)) throw error;
  }

  const { purge, ...mute } = terms;
  const kept = await isMutedBeyond(room, terms.user, serverTime(client) + terms.for);
  const result = kept ? { kept } : await room.moderate({ action: "mute", ...mute });
  if (purge) await room.moderate({ action: "purge", user: terms.user, reason: terms.reason });
  return result;
}

/** An edge that does not know an action calls it a bad argument. */
function isUnsupported(error: unknown): boolean {
  return ["unsupported", "bad_argument"].includes((error as BarrageError).code);
}

/** Returns false if the server cannot list sanctions. */
async function isMutedBeyond(room: Room, user: string, time: number): Promise<boolean> {
  try {
    for await (const sanction of room.sanctions()) {
      if (sanction.user === user && sanction.action === "mute") return (sanction.until ?? Infinity) > time;
    }
  } catch (error) {
    if (!isUnsupported(error)) throw error;
  }
  return false;
}
