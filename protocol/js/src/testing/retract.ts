// Retractions and purges on the fake server.
import type { Moderate } from "../frames.js";
import type { Room, User } from "./room.js";
import type { Service } from "./service.js";

/** Returns the seq of the retraction, or 0 if the message does not exist. */
export function retract(service: Service, room: Room, seq: number, by: User, reason: string): number {
  if (!room.tombstone(seq)) return 0;
  const result = room.append({ sender: by.id, name: by.name ?? "", text: reason, retracts: seq });
  service.deliver(room, [result]);
  dropCopies(service, room);
  return result.seq ?? 0;
}

/** Retracts all of a user's messages. Returns the seq of the purge message. */
export function purge(service: Service, room: Room, { user, seq, reason = "" }: Moderate, by: User): number {
  const next = room.first + room.log.length;
  for (const m of room.log) if (m.sender === user) room.tombstone(m.seq!, false);
  const result = room.append({ sender: by.id, name: by.name ?? "", text: reason, retracts: seq || next, purge: user });
  service.deliver(room, [result]);
  dropCopies(service, room);
  return next;
}

/** The pin and the review queue keep no copy of a retracted message. */
function dropCopies(service: Service, room: Room): void {
  const isRetracted = (seq = 0) => !!room.log[seq - room.first]?.gone;
  const { pinned, version = 0, ...settings } = room.settings;
  const unpins = isRetracted(pinned?.seq);
  if (unpins) room.settings = { ...settings, version: version + 1 };
  const items = room.queue.map(({ item }) => item).filter(({ message }) => !message?.gone && isRetracted(message?.seq));
  for (const item of items) item.message = { seq: item.message?.seq, sender: item.message?.sender, gone: "retracted" };
  room.queueVersion += items.length;
  if (unpins || items.length > 0) service.tellState(room);
}
