// The audit log. Its filters are part of the address, so that a search can be shared.
import { get, withQuery } from "./api.ts";
import { el } from "./ui/dom.ts";
import { SECOND } from "./ui/format.ts";
import { panel, Source } from "./ui/live.ts";
import { Pages } from "./ui/pages.ts";
import { field, input, list, select, time } from "./ui/parts.ts";

interface AuditRecord {
  time_ms: number;
  shard: number;
  index: number;
  actor: string;
  summary: string;
}

/** The choices of the filter, by the actions that they stand for. */
const KINDS = {
  "": "All",
  "ban unban": "Bans",
  "mute unmute": "Mutes",
  "retract retract_own purge clear": "Removed messages",
  "approve deny": "Review decisions",
  "out disconnect_user": "Disconnected users",
  "read_history read_members read_review export": "Reads and exports",
  "configure slow": "Room settings",
  "put_policies put_filter remove_filter filter_refused": "Policies and word lists",
  "put_region pause_rebalancing resume_rebalancing": "Regions",
  "change_placement remove_placement placement_confined pause_placements resume_placements": "Placements",
  "request_split cancel_split split hand_over reassign_shard move_shard": "Shards",
  "put_drill end_drill": "Drills",
  "put_webhook remove_webhook replay_webhook": "Webhooks",
  "put_event remove_event": "Announced events",
  "put_edge remove_edge edge_lapsed": "Edges",
  "init put_node remove_node raise_level backup restore": "Core nodes and backups",
};

const row = (r: AuditRecord) =>
  el("li", { "data-key": `${r.shard}.${r.index}` }, time(r.time_ms), el("bdi", { class: "grow", title: r.actor }, r.summary));

export function auditPage(life: AbortSignal, query: URLSearchParams) {
  const boxes = { room: input(), user: input(), actor: input(), action: select(KINDS) };
  for (const [name, box] of Object.entries(boxes)) box.value = query.get(name) ?? "";
  const read = () => Object.fromEntries(Object.entries(boxes).map(([name, box]) => [name, box.value.trim()]));
  let filters = read();

  const pages = new Pages(() => source.restart());
  const source = new Source(life, 15 * SECOND, () =>
    get<{ records: AuditRecord[]; more: boolean }>("v1/audit", {
      ...filters,
      action: filters.action?.split(" "),
      before_ms: pages.cursor,
    }),
  );

  const apply = (event: Event) => {
    event.preventDefault();
    filters = read();
    history.replaceState(null, "", withQuery("#/audit", filters));
    pages.reset();
  };
  boxes.action.onchange = apply;

  return [
    el(
      "form",
      { class: "panel filters", role: "search", onsubmit: apply },
      field("Room", boxes.room),
      field("Affected user", boxes.user),
      field("Done by", boxes.actor),
      field("Kind of action", boxes.action),
      el("button", { type: "submit", class: "main" }, "Filter"),
    ),
    panel(
      "Records",
      source,
      ({ records, more }) => [
        list(records.toReversed().map(row), "No record matches."),
        pages.controls(more ? `${records[0]?.time_ms}` : undefined, "Newer", "Older"),
      ],
      { kind: "audit" },
    ),
  ];
}
