// Reactions of a room: totals instead of messages (docs/reference/protocol.md, section 4.4).
import type { Extended } from "./extend.js";
import type { Frame } from "./read.js";
import type { Off, Room } from "./types.js";

export interface Reaction {
  readonly kind: string;
  /** Of all users, since the room was created. */
  readonly total: number;
  /** Since the last call; 0 in the first one. */
  readonly added: number;
}

/**
 * Adds `count` reactions, 1 to 20. It never retries, so nothing is counted twice. The result is true if the edge has counted
 * them, and false if the room is not joined or the connection broke. A refusal rejects with a `BarrageError`.
 */
export function react<T>(room: Room<T>, kind: string, count = 1): Promise<boolean> {
  const outcome = new Promise<boolean>((resolve, reject) => {
    if (room.state.phase !== "joined") return resolve(false);
    (room as Room<T> & Extended)._send({ react: { room: room.name, kind, count } }, (refused, reply) =>
      // Not joined: the client is moving to another connection.
      refused && refused.code !== "not_joined" ? reject(refused) : resolve(!!reply?.reacted),
    );
  });
  outcome.catch(() => {}); // nobody has to look at it
  return outcome;
}

/**
 * Calls `call` with all kinds that the room allows: once it is joined, and then when a total changes, at most twice a second.
 * The function that is returned ends it, and so does leaving the room.
 */
export function watchReactions<T>(room: Room<T>, call: (reactions: readonly Reaction[]) => void): Off {
  const extended = room as Room<T> & Extended;
  let epoch: string | undefined;
  let known: readonly Reaction[] = [];
  let stopped = false;

  const take = ({ reactions }: Frame = {}) => {
    if (!reactions || stopped || room.state.phase === "left") return;
    const was = epoch === reactions.epoch ? known : undefined;
    epoch = reactions.epoch;
    known = (reactions.totals ?? []).map(({ kind = "", total = 0 }) => {
      const before = was?.find((other) => other.kind === kind)?.total ?? total;
      const added = Math.max(0, total - before); // this edge may be behind the previous one
      return { kind, total: before + added, added };
    });
    if (was?.length !== known.length || known.some(({ kind, added }, i) => added || kind !== was[i]!.kind)) call(known);
  };
  const watch = () => {
    if (room.state.phase !== "joined") return;
    // Like an event, `call` runs after the client's own work.
    extended._send({ watch_reactions: { room: room.name } }, (_, reply) => Promise.resolve(reply).then(take));
  };
  const off = extended.on("push", (frame) => (frame.joined ? watch() : take(frame)));
  watch();
  return () => {
    stopped = true;
    off();
  };
}
