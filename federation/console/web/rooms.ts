// The busiest rooms, and the search for a room.
import { get } from "./api.ts";
import type { Activity } from "./cluster/activity.ts";
import { el } from "./ui/dom.ts";
import { ago, number, SECOND } from "./ui/format.ts";
import { panel, Source } from "./ui/live.ts";
import { Pages } from "./ui/pages.ts";
import { input, roomAddress, roomLink, table } from "./ui/parts.ts";

export interface Room {
  room: string;
  leader?: string;
  head: number;
  members: number;
  active: string;
  survive: string;
  voters?: number;
  placement?: string;
  home?: string;
}

const BUSIEST = 10;
const PAGE = 50;
const TYPING_PAUSE = 250; // ms

export const busiestPanel = ({ source }: Activity) =>
  panel("Busiest rooms", source, ({ rooms }) =>
    table(
      ["Room", "#Messages/s", "#Members"],
      rooms
        .slice(0, BUSIEST)
        .map((r) => ({ key: r.room, cells: [roomLink(r.room), number(r.messages_per_s), number(r.members)] })),
      "Nobody is writing now.",
    ),
  );

function searchPanel(life: AbortSignal) {
  const search = input({ type: "search", required: true, "aria-label": "Room name", placeholder: "Name, or a part of it" });
  const pages = new Pages(() => source.restart());
  const source = new Source(life, 5 * SECOND, () => {
    const name = search.value.trim();
    const pattern = name && !name.includes("*") ? `*${name}*` : name;
    return get<{ rooms: Room[]; cursor?: string }>("v1/rooms", { pattern, limit: PAGE, cursor: pages.cursor });
  });

  let typing = 0;
  search.oninput = () => {
    clearTimeout(typing);
    typing = setTimeout(() => pages.reset(), TYPING_PAUSE);
  };
  const onsubmit = (event: Event) => {
    event.preventDefault();
    location.hash = roomAddress(search.value.trim());
  };

  const row = (r: Room) => ({ key: r.room, cells: [roomLink(r.room), number(r.members), number(r.head), ago(r.active)] });
  const none = () =>
    search.value
      ? "No such room exists now. You can still open it by its full name, for its settings and queue."
      : "No rooms yet.";
  return panel(
    "All rooms",
    source,
    ({ rooms, cursor }) => [
      table(["Room", "#Members", "#Messages", "#Last active"], rooms.map(row), none()),
      pages.controls(cursor),
    ],
    { tools: el("form", { role: "search", onsubmit }, search, el("button", { type: "submit" }, "Open")) },
  );
}

export const roomsPage = (life: AbortSignal, activity: Activity) =>
  el("div", { class: "columns wide-first" }, searchPanel(life), busiestPanel(activity));
