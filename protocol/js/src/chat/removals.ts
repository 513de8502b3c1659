// Tells the parts that keep messages of their own which of them must no longer be shown.
import type { MessageCopy, Off, Room } from "../index.js";

export type IsRemoved = (message: MessageCopy) => boolean;

/** Calls `remove` after a deletion, a purge and a reset, and when the viewer ignores a user. */
export function onRemoval(room: Room, remove: (isRemoved: IsRemoved) => void): Off[] {
  return [
    room.on("retract", (retracted) => remove(({ seq }) => seq === retracted)),
    room.on("purge", (purge) => remove(({ seq, sender }) => seq < purge.seq && (purge.user === "*" || purge.user === sender))),
    room.on("hide", () => remove(({ sender }) => room.hides(sender))),
    room.on("reset", () => remove(() => true)),
  ];
}
