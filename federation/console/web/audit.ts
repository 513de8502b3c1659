// The audit log. Its filters are part of the address, so that a search can be shared.
import { get, withQuery } from "./api.ts";
import { el } from "./ui/dom.ts";
import { SECOND } from "./ui/format.ts";
import { panel, Source } from "./ui/live.ts";
import { Pages } from "./ui/pages.ts";
import { field, input, table, time } from "./ui/parts.ts";

interface AuditRecord {
  time_ms: number;
  shard: number;
  index: number;
  actor: string;
  action: string;
  summary: string;
}

const PAGE = 100;
const ACTIONS = ["ban", "unban", "mute", "unmute", "retract", "purge", "approve", "deny", "configure", "put_region", "put_drill"];

export function auditPage(life: AbortSignal, query: URLSearchParams) {
  const box = (name: string, more = {}) => input({ name, value: query.get(name), ...more });
  const boxes = { room: box("room"), user: box("user"), actor: box("actor"), action: box("action", { list: "actions" }) };
  const read = () => Object.fromEntries(Object.values(boxes).map((b) => [b.name, b.value.trim()]));
  let filters = read();
  const pages = new Pages(() => source.restart());
  const source = new Source(life, 15 * SECOND, () =>
    get<{ records: AuditRecord[]; more: boolean }>("v1/audit", { ...filters, limit: PAGE, before_ms: pages.cursor }),
  );
  const onsubmit = (event: Event) => {
    event.preventDefault();
    filters = read();
    history.replaceState(null, "", withQuery("#/audit", filters));
    pages.reset();
  };
  const row = (r: AuditRecord) => ({
    key: `${r.shard}.${r.index}`,
    cells: [time(r.time_ms), el("bdi", { title: r.actor }, r.summary), el("code", {}, r.action)],
  });
  return [
    el(
      "form",
      { class: "panel filters", role: "search", onsubmit },
      field("Room", boxes.room),
      field("Affected user", boxes.user),
      field("Done by", boxes.actor),
      field("Action", boxes.action),
      el(
        "datalist",
        { id: "actions" },
        ACTIONS.map((value) => el("option", { value })),
      ),
      el("button", { type: "submit", class: "main" }, "Filter"),
    ),
    panel("Records", source, ({ records, more }) => [
      table(["Time", "What", "Action"], records.toReversed().map(row), "No record matches."),
      pages.controls(more ? `${records[0]?.time_ms}` : undefined, "Newer", "Older"),
    ]),
  ];
}
