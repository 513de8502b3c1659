// The page of one room, where moderators work.
import { get, ifMissing, roomPath, withQuery } from "../api.ts";
import type { Room } from "../rooms.ts";
import { may } from "../session.ts";
import { el } from "../ui/dom.ts";
import { ago, plural, SECOND } from "../ui/format.ts";
import { panel, Source } from "../ui/live.ts";
import { button, empty, note } from "../ui/parts.ts";
import { exportMessages } from "./export.ts";
import { messagesPanel } from "./messages.ts";
import { clear } from "./moderate.ts";
import { membersPanel, sanctionsPanel } from "./people.ts";
import { queuePanel } from "./queue.ts";
import { settingsPanel } from "./settings.ts";

function details(r: Room | null) {
  if (!r)
    return note("This room does not exist now: it is created when a user joins. Its settings, queue and sanctions are kept.");
  const leader = r.leader ? `led by ${r.leader}` : "no leader";
  const all = [
    plural(r.members, "member"),
    plural(r.head, "message"),
    `active ${ago(r.active)}`,
    leader,
    r.placement !== "default" && r.placement && `placement ${r.placement}`,
    r.home && `home ${r.home}`,
    r.voters && r.voters < 3
      ? `needs ${r.voters === 1 ? "its only voter" : "both its voters"}`
      : `survives the loss of a ${r.survive}`,
  ];
  return note(all.filter(Boolean).join(" · "));
}

export function roomPage(life: AbortSignal, room: string) {
  const source = new Source(life, 3 * SECOND, () => get<Room>(roomPath(room)).catch(ifMissing(null)));
  const tools = may("moderator") && [
    el("a", { href: withQuery("#/audit", { room }) }, "Its audit log"),
    button("Export", () => exportMessages(room)),
    button("Clear", () => clear(room)),
  ];
  const top = [el("h1", {}, room), panel("Room", source, details, { tools })];
  if (!may("moderator")) return [top, empty("Messages, members and settings need the role moderator.")];
  return [
    top,
    el("div", { class: "columns wide-first even" }, messagesPanel(life, room), queuePanel(life, room)),
    el("div", { class: "columns wide-first people" }, membersPanel(life, room), sanctionsPanel(life, room)),
    settingsPanel(life, room),
  ];
}
