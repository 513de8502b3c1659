// The items of a room's review queue. They come in pages, in results and in errors.
import { copyOf, type MessageCopy } from "./copy.js";
import type * as wire from "./frames.js";
import type { Read } from "./read.js";

/** A message that waits for a moderator, or was decided by one. */
export interface ReviewItem {
  readonly id: number;
  readonly state: "waiting" | "approved" | "denied";
  /** `held`: the filter keeps it back. `report`: it is in the room, and members have reported it. */
  readonly source: "held" | "report";
  /** When it entered the queue, in Unix milliseconds. */
  readonly time: number;
  readonly message: MessageCopy;
  /** Why it was held: the spam rule, the set of word lists, or `hook`. `match` is the part of the text that matched. */
  readonly rule?: string;
  readonly match?: string;
  readonly categories: readonly string[];
  /** The reason of the moderation hook, or of the first report. */
  readonly reason: string;
  /** The first users who reported it. */
  readonly reporters: readonly string[];
  /** Undefined while it waits. */
  readonly decision?: { readonly by: string; readonly time: number; readonly reason: string };
}

export function itemOf(item: Read<wire.ReviewItem>): ReviewItem {
  const { id = 0, time = 0, rule, match, categories = [], reason = "", reporters = [] } = item;
  const state = item.state as ReviewItem["state"];
  const source = item.source as ReviewItem["source"];
  const decision =
    state === "waiting" ? undefined : { by: item.decidedBy ?? "", time: item.decided ?? 0, reason: item.decisionReason ?? "" };
  return { id, state, source, time, message: copyOf(item.message), rule, match, categories, reason, reporters, decision };
}
