// Moderation on the fake server: docs/reference/protocol.md, section 7.
import type { Message, Moderate, ServerFrame } from "../frames.js";
import { maxReason, maxSanction, maxSlowMode } from "../limits.js";
import { badUser, bytes, feedPrefix } from "./names.js";
import { refusal } from "./refusal.js";
import type { Role, Room, User } from "./room.js";
import type { Service, Session } from "./service.js";
import { after } from "./timer.js";

export type SanctionOf = "mute" | "unmute" | "ban" | "unban";

const ranks: readonly Role[] = ["muted", "member", "moderator", "owner"];
const ofUser = ["mute", "unmute", "ban", "unban", "purge"];

export function moderate({ service, user = { id: "" } }: Session, m: Moderate): ServerFrame {
  const { room: name = "", action = "", user: target = "", seq = 0, duration_ms = 0, reason = "" } = m;
  const room = service.room(name);
  if (!service.moderates(user.id, room)) return refusal(121, "the token does not allow moderate in this room");
  const invalid = validate(m);
  if (invalid) return refusal(108, invalid);
  const moderated = { room: name, action };
  switch (action) {
    case "retract": {
      const result = retract(service, room, seq, user, reason);
      return result
        ? { moderated: { ...moderated, seq: result } }
        : refusal(131, "the room's history does not have this message");
    }
    case "approve": {
      const result = approve(service, room, seq);
      return result
        ? { moderated: { ...moderated, seq: result } }
        : refusal(108, `message ${seq} of the moderation feed was not held`);
    }
    case "purge":
      return { moderated: { ...moderated, seq: purge(service, room, m, user) } };
    case "slow":
      slow(service, room, duration_ms);
      return { moderated };
  }
  const rank = (id: string) => ranks.indexOf(room.roles.get(id) ?? "member");
  if (rank(target) >= rank(user.id)) return refusal(121, "sanctions reach only users of a lower role");
  const until_ms = sanction(service, room, action as SanctionOf, target, duration_ms, reason);
  return { moderated: { ...moderated, until_ms, ...(m.purge && { seq: purge(service, room, m, user) }) } };
}

function validate({ action = "", user = "", seq = 0, duration_ms = 0, reason = "", purge }: Moderate): string | undefined {
  const ofMessage = action === "retract" || action === "approve";
  const limit = action === "slow" ? maxSlowMode : action === "mute" || action === "ban" ? maxSanction : 0;
  if (bytes(reason) > maxReason) return `a reason must have at most ${maxReason} bytes`;
  if (!ofUser.includes(action) && !ofMessage && action !== "slow") {
    return "the action must be retract, mute, unmute, ban, unban, slow, approve or purge";
  }
  if (ofUser.includes(action) ? badUser(user) : user) return `${action} ${user ? "takes no such user" : "needs a user id"}`;
  if (purge && action !== "ban") return "purge can only be combined with the action ban";
  if (ofMessage !== seq > 0 && !purge && action !== "purge")
    return "retract and approve need the seq of a message; other actions take none";
  return duration_ms > limit ? `duration_ms must be at most ${limit} for ${action}` : undefined;
}

/** Returns the seq of the retraction, or 0 if the message does not exist. */
export function retract(service: Service, room: Room, seq: number, by: User, reason: string): number {
  if (!room.tombstone(seq)) return 0;
  const result = room.append({ sender: by.id, name: by.name ?? "", text: reason, retracts: seq });
  service.deliver(room, [result]);
  return result.seq ?? 0;
}

/** Retracts all of a user's messages. Returns the seq of the purge message. */
function purge(service: Service, room: Room, { user, seq, reason = "" }: Moderate, by: User): number {
  const next = room.first + room.log.length;
  for (const m of room.log) if (m.sender === user) room.tombstone(m.seq!, false);
  const result = room.append({ sender: by.id, name: by.name ?? "", text: reason, retracts: seq || next, purge: user });
  service.deliver(room, [result]);
  return next;
}

function approve(service: Service, room: Room, seq: number): number {
  const feed = service.room(feedPrefix + room.name);
  const held = feed.log[seq - feed.first];
  if (held?.kind !== "held") return 0;
  const about = JSON.parse(new TextDecoder().decode(Uint8Array.from(atob(held.data ?? ""), (c) => c.charCodeAt(0))));
  const { key, kind, data } = about;
  const author: User = { id: held.sender ?? "", name: held.name };
  const p = { key, kind, data, text: held.text ?? "" };
  const was = room.known(author.id, p);
  if (was) return "seq" in was ? was.seq : 0;
  const message: Message = room.publish(author, p, {});
  service.deliver(room, [message]);
  return message.seq ?? 0;
}

export function slow(service: Service, room: Room, ms: number): void {
  room.slowMode = ms;
  service.broadcast(room, { room: room.state });
}

/** Applies or lifts a sanction and notifies the user. Returns its end time, or 0 if it has none. */
export function sanction(service: Service, room: Room, action: SanctionOf, user: string, ms: number, reason: string): number {
  const until = ms ? Date.now() + ms : 0;
  const what = action.replace("un", "");
  const key = `${what} ${user}`;
  clearTimeout(room.sanctions.get(key)?.timer);
  if (action !== what) room.sanctions.delete(key);
  else {
    const timer = action === "mute" && ms ? after(ms, () => sanction(service, room, "unmute", user, 0, "")) : undefined;
    room.sanctions.set(key, { until, reason, timer });
  }
  if (action === "ban") service.expel(room, user, { until_ms: until, reason });
  if (what === "mute") {
    service.broadcast(room, { sanction: { room: room.name, action, until_ms: until, reason } }, user);
    service.tellRights(user, room);
  }
  return until;
}
