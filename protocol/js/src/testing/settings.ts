// A room's own settings on the fake server. Spam rules and raid mode are stored, but not applied.
import type { Configure, ServerFrame, Settings } from "../frames.js";
import { readError } from "./join.js";
import { type Refusal, refusal } from "./refusal.js";
import type { Room } from "./room.js";
import type { Service, Session } from "./service.js";

const names = ["writers", "tags", "slow_mode_ms", "pinned", "data", "raid", "moderators", "words", "spam"];

export function configure(session: Session, command: Configure): ServerFrame {
  const { room: name = "", set, clear = [] } = command;
  const { service, user = { id: "" } } = session;
  const refused = readError(session, name);
  if (refused) return refused;
  const room = service.room(name);
  const moderates = service.moderates(user.id, room);
  const changed = [...Object.keys(set ?? {}), ...clear];
  if (changed.length > 0) {
    if (!moderates) return refusal(121, "the token does not allow moderate in this room");
    if (changed.includes("moderators") && room.roleOf(user.id) !== "owner")
      return refusal(121, "only an owner may change the moderators");
    const failed = change(service, room, command);
    if (failed) return failed;
  }
  return { configured: { room: name, settings: moderates ? room.wholeSettings : room.publicSettings } };
}

/** Applies a change, and tells the members. */
export function change(service: Service, room: Room, { set = {}, clear = [], if_version }: Configure): Refusal | undefined {
  const { version = 0 } = room.settings;
  if (set.version) return refusal(108, "the version cannot be set; give it as if_version");
  const unknown = clear.find((name) => !names.includes(name));
  if (unknown) return refusal(108, `clear: there is no setting "${unknown}"; use some of ${names.join(", ")}`);
  if (if_version !== undefined && if_version !== version)
    return refusal(143, `the settings have version ${version}; read them again`);

  const next: Settings = { ...room.wholeSettings, ...set, version: version + 1 };
  for (const name of clear) delete next[name as keyof Settings];
  if (!["everybody", "tags", "moderators"].includes(next.writers ?? "everybody"))
    return refusal(108, `writers "${next.writers}": use everybody, tags or moderators`);
  if (next.writers === "tags" && !next.tags?.length) return refusal(108, "writers is tags, so tags must name at least one");
  if (set.pinned) {
    next.pinned = room.content(set.pinned.seq ?? 0);
    if (!next.pinned || next.pinned.shadow) return refusal(131, "the room's history does not have this message");
  }

  const { slow_mode_ms = 0, ...settings } = next;
  const mutes = service.members(room).map((session) => ({ session, before: service.rights(session.user!, room).mute }));
  room.slowMode = slow_mode_ms;
  room.settings = settings;
  for (const { session, before } of mutes) {
    const { mute } = service.rights(session.user!, room);
    if (!mute !== !before) session.send({ sanction: mute ?? { room: room.name, action: "unmute" } });
  }
  service.tellState(room);
  return undefined;
}
