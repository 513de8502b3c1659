// Reactions, which are delivered as totals rather than messages (docs/reference/protocol.md, section 4.4).
import { checkCount } from "./check.js";
import { BarrageError } from "./errors.js";
import type { Extended } from "./extend.js";
import type { Frame } from "./read.js";
import type { CallOptions, Off, Room } from "./types.js";

export interface Reaction {
  readonly kind: string;
  /** The count across all users since the room was created. */
  readonly total: number;
  /** The increase since the previous callback; 0 in the first. */
  readonly added: number;
}

function extendedOf<T>(room: Room<T>): Extended {
  const extended = room as Room<T> & Partial<Extended>;
  if (extended?._sendOnce) return extended as Extended;
  throw new BarrageError("bad_argument", "Reactions need a room from client.room(), of the same version of the package");
}

/**
 * Adds `count` reactions (1 to 20). Never retries, so nothing is counted twice. Resolves to true if the edge counted them, and to
 * false if the room is not joined or the connection was lost. Rejects with a `BarrageError` if the server refuses, or
 * does not reply in time.
 */
export function react<T>(room: Room<T>, kind: string, count = 1, options?: CallOptions): Promise<boolean> {
  const send = async () => {
    checkCount("count", count);
    try {
      const { reacted } = await extendedOf(room)._sendOnce({ react: { room: room.name, kind, count } }, options);
      return !!reacted;
    } catch (error) {
      if ((error as BarrageError).code === "not_joined") return false; // the edge has just removed the user
      throw error;
    }
  };

  const outcome = send();
  outcome.catch(() => {}); // callers may ignore the promise
  return outcome;
}

/**
 * Calls `call` with the totals for every kind that the room allows: once the room is joined, then whenever a total changes, at
 * most twice a second. To stop, call the returned function or leave the room.
 */
export function watchReactions<T>(room: Room<T>, call: (reactions: readonly Reaction[]) => void): Off {
  const extended = extendedOf(room);
  let epoch: string | undefined;
  let known: readonly Reaction[] = [];
  let stopped = false;

  const take = ({ reactions }: Frame) => {
    if (!reactions || stopped || room.state.phase === "left") return;

    const previous = epoch === reactions.epoch ? known : undefined;
    epoch = reactions.epoch;
    known = (reactions.totals ?? []).map(({ kind = "", total = 0 }) => {
      const before = previous?.find((other) => other.kind === kind)?.total ?? total;
      const added = Math.max(0, total - before); // this edge may be behind the previous one
      return { kind, total: before + added, added };
    });

    const hasChanged =
      previous?.length !== known.length || known.some(({ kind, added }, i) => added || kind !== previous[i]?.kind);
    if (hasChanged) call(known);
  };

  // The reply arrives like a push. An edge that refuses has no totals to report, and the next join asks again.
  const watch = () => extended._sendOnce({ watch_reactions: { room: room.name } }).catch(() => {});
  const off = extended._onPush((frame) => (frame.joined ? watch() : take(frame)));
  watch();
  return () => {
    stopped = true;
    off();
  };
}
