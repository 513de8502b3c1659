// Who is in a room, and who is muted or banned there.
import { get, ifMissing, roomPath } from "../api.ts";
import { act, ask } from "../ui/dialog.ts";
import { el } from "../ui/dom.ts";
import { actor, clock, plural, SECOND } from "../ui/format.ts";
import { panel, Source } from "../ui/live.ts";
import { Pages } from "../ui/pages.ts";
import { button, buttons, list, note, tag, userText } from "../ui/parts.ts";
import { type Profile, person } from "./message.ts";
import { moderate, sanction } from "./moderate.ts";

const PAGE = 50;

interface Members {
  members: { user: string; name?: string; sessions: number; profile?: Profile }[];
  total: number;
  cursor?: string;
  counted?: boolean;
}

interface Sanction {
  user: string;
  action: "mute" | "ban";
  until?: string;
  by: string;
  rank: string;
  reason?: string;
  /** The pattern, if the sanction is for more than this room. */
  rooms?: string;
}

export function membersPanel(life: AbortSignal, room: string) {
  const pages = new Pages(() => source.restart());
  const source = new Source(life, 3 * SECOND, () =>
    get<Members>(roomPath(room, "members"), { limit: PAGE, cursor: pages.cursor }).catch(
      ifMissing<Members>({ members: [], total: 0 }),
    ),
  );
  const row = (m: Members["members"][number]) =>
    el(
      "li",
      { "data-key": m.user },
      el(
        "div",
        { class: "head grow" },
        person(m.user, m.name, m.profile),
        m.sessions > 1 && tag(plural(m.sessions, "connection")),
      ),
      buttons(
        button("Mute", () => sanction(room, "mute", m.user), { class: "quiet" }),
        button("Ban", () => sanction(room, "ban", m.user), { class: "quiet" }),
      ),
    );
  return panel("Members", source, ({ members, total, cursor, counted }) => [
    note(total > 0 && plural(total, "member")),
    list(members.map(row), counted ? "This room only counts its members." : "Nobody is listed."),
    pages.controls(cursor),
  ]);
}

function lift(room: string, { user, action, rooms }: Sanction) {
  const run = () => moderate(rooms ?? room, { action: `un${action}`, user });
  if (!rooms) return act(`The ${action} of ${user} is lifted.`, run());
  ask({
    title: `Lift the ${action} of ${user}?`,
    content: note(`It applies to all rooms that match ${rooms}, and ends in all of them.`),
    action: { label: "Lift", run: () => run().then(() => undefined) },
  });
}

export function sanctionsPanel(life: AbortSignal, room: string) {
  const pages = new Pages(() => source.restart());
  const source = new Source(life, 3 * SECOND, () =>
    get<{ sanctions: Sanction[]; cursor?: string }>(roomPath(room, "moderation"), { limit: PAGE, cursor: pages.cursor }),
  );
  const row = (s: Sanction) =>
    el(
      "li",
      { "data-key": [s.user, s.action, s.rank, s.rooms].join(" ") },
      el(
        "div",
        { class: "grow" },
        el("div", { class: "head" }, person(s.user), s.action === "ban" ? tag("banned", "bad") : tag("muted", "warn")),
        note(
          `By ${actor(s.by) || s.rank}, until ${s.until ? clock(s.until) : "it is lifted"}`,
          s.rooms && `, in ${s.rooms}`,
          s.reason && [": ", userText(s.reason)],
        ),
      ),
      button("Lift", () => lift(room, s)),
    );
  const tools = [button("Mute a user", () => sanction(room, "mute")), button("Ban a user", () => sanction(room, "ban"))];
  return panel(
    "Sanctions",
    source,
    ({ sanctions, cursor }) => [list(sanctions.map(row), "Nobody is muted or banned."), pages.controls(cursor)],
    { tools },
  );
}
