// The fake server's paginated queries: history and members.
import type { History, Member, Members, ServerFrame } from "../frames.js";
import { maxHistory, maxMembers } from "../limits.js";
import { readError } from "./join.js";
import { badEpoch } from "./names.js";
import { refusal } from "./refusal.js";
import { notFound } from "./room.js";
import type { Session } from "./service.js";

export function history(session: Session, query: History): ServerFrame {
  const { room: name = "", from = 0, limit = 0, reverse, epoch, time_ms: time = 0, earlier = 0 } = query;
  const count = limit || maxHistory;
  const refused = readError(session, name) ?? badEpoch(epoch);
  if (refused) return refused;
  if (limit > maxHistory) return refusal(108, `limit must be at most ${maxHistory}`);
  if (time && from) return refusal(108, "give either from or time_ms, not both");
  if (earlier && (!time || reverse)) return refusal(108, "earlier needs a time_ms above 0, and does not work with reverse");
  if (earlier >= count) return refusal(108, `earlier must be less than limit, which is ${count}`);
  const { service, user } = session;
  const id = user?.id ?? "";
  const room = service.room(name);
  if (!room.exists) return notFound();
  const { first, head } = room;
  if (epoch && epoch !== room.epoch) return refusal(133, "the room has been re-created since then", { epoch: room.epoch });
  if (from && from < first)
    return refusal(131, "history no longer has these messages; first is the oldest one that it has", { first, head });
  if (from > head + 1) return refusal(132, "no message with this number has been published yet", { first, head });
  const timeSeq = time ? (room.log.find((message) => (message.time_ms ?? 0) >= time)?.seq ?? head + 1) : 0;
  const end = time ? timeSeq - 1 : Math.min(from || head, head);
  const low = Math.max(first, reverse ? end - count + 1 : from || timeSeq - earlier);
  const high = reverse ? end : Math.min(head, low + count - 1);
  const messages = room.read(low, high, id, service.moderates(id, room));
  const more = reverse ? low > first : high < head;
  return { messages: { room: name, epoch: room.epoch, first, head, more, ...(time ? { time_seq: timeSeq } : {}), messages } };
}

export function members(session: Session, { room: name = "", cursor = "", limit = 0 }: Members): ServerFrame {
  const refused = readError(session, name);
  if (refused) return refused;
  if (limit > maxMembers) return refusal(108, `limit must be at most ${maxMembers}`);
  const room = session.service.room(name);
  if (!room.exists) return notFound();
  const byUser = new Map<string, Member>();
  const sessions = session.service.members(room);
  for (const { user } of sessions) {
    if (!user) continue;
    const member = byUser.get(user.id) ?? { user: user.id, name: user.name ?? "", profile: user.profile, sessions: 0 };
    byUser.set(user.id, { ...member, sessions: (member.sessions ?? 0) + 1 });
  }
  const rest = [...byUser.keys()].sort().filter((id) => id > cursor);
  const ids = rest.slice(0, limit || maxMembers);
  const next = ids.length < rest.length ? ids[ids.length - 1] : "";
  return {
    members: { room: name, members: ids.map((id) => byUser.get(id) as Member), cursor: next ?? "", total: sessions.length },
  };
}
