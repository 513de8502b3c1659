// Reactions on the fake server: docs/reference/protocol.md, section 4.4. Every change is pushed immediately.
import type { React, ServerFrame, WatchReactions } from "../frames.js";
import { maxReactionCount } from "../limits.js";
import { refusal } from "./refusal.js";
import type { Room } from "./room.js";
import type { Service, Session } from "./service.js";

const notJoined = () => refusal("not_joined", "this connection is not in the room; join it first");

export function react({ service, rooms, user }: Session, { room: name, kind = "", count = 0 }: React): ServerFrame {
  const room = [...rooms].find((r) => r.name === name);
  if (!room || !user) return notJoined();
  if (service.onlyReads(user, room)) return refusal("forbidden", "the token does not allow react in this room");

  const sanctioned = room.sanctioned(user, "ban", "mute");
  if (sanctioned) return sanctioned;
  if (!room.reactions.has(kind)) {
    return refusal(
      "bad_argument",
      `this room does not allow that kind of reaction; use one of: ${[...room.reactions.keys()].join(", ")}`,
    );
  }
  if (count > maxReactionCount) return refusal("bad_argument", `count must be at most ${maxReactionCount}`);

  addReactions(service, room, kind, count || 1);
  return { reacted: {} };
}

export function watch({ rooms, watched }: Session, { room: name }: WatchReactions): ServerFrame {
  const room = [...rooms].find((r) => r.name === name);
  if (!room) return notJoined();
  watched.add(room);
  return totals(room);
}

export function addReactions(service: Service, room: Room, kind: string, count: number): void {
  room.reactions.set(kind, (room.reactions.get(kind) ?? 0) + count);
  for (const session of service.members(room)) if (session.watched.has(room)) session.send(totals(room));
}

function totals({ name, epoch, reactions }: Room): ServerFrame {
  return { reactions: { room: name, epoch, totals: [...reactions].map(([kind, total]) => ({ kind, total })) } };
}
