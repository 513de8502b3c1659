// The regions: their health, what their users experience, their state, and the dialogs that change the state.
import { change, get } from "../api.ts";
import { may } from "../session.ts";
import { ask } from "../ui/dialog.ts";
import { el } from "../ui/dom.ts";
import { ago, capital, number, plural, SECOND } from "../ui/format.ts";
import { panel, Source } from "../ui/live.ts";
import { button, buttons, check, field, figure, input, note, type Tone, tag } from "../ui/parts.ts";
import type { Activity, RegionActivity } from "./activity.ts";
import { type CurrentDrill, drillIn } from "./drills.ts";
import type { RegionService, Status } from "./problems.ts";

export interface Region {
  name: string;
  state: "active" | "draining" | "drained" | "lost";
  since?: string;
  reason?: string;
  sessions: number;
  leads: number;
  obstacles: { message: string }[];
  nodes: { id: string; region: string; version?: string; reachable: boolean; voter: boolean; leads: number; problem?: string }[];
  edges: { name: string; region: string; endpoints: string[]; draining?: boolean }[];
}

export type Regions = Source<{ regions: Region[]; problem?: string }>;

export const watchRegions = (life: AbortSignal): Regions =>
  new Source(
    life,
    2 * SECOND,
    () => get<{ regions: Region[]; problem?: string }>("v1/regions"),
    ({ problem }) => problem && `${capital(problem)}. This is the last known state.`,
  );

type Health = RegionActivity["health"];

const TONES: Record<Health, Tone> = { healthy: "good", degraded: "warn", down: "bad", unknown: "plain" };

function confirm(region: Region, verb: "drain" | "return" | "lose", label: string, title: string, effect: string) {
  const obstacles = verb === "drain" ? region.obstacles : [];
  const force = input({ type: "checkbox", required: true });
  const reason = input({ maxlength: 200, required: verb === "lose" });
  const path = `v1/regions/${encodeURIComponent(region.name)}/${verb}`;
  ask({
    title,
    content: [
      note(effect),
      obstacles.map((o) => el("p", { class: "warning" }, capital(o.message))),
      field("Reason", reason, "It is shown in the audit log."),
      obstacles.length > 0 && check("Continue anyway", force),
    ],
    action: {
      label,
      danger: verb !== "return",
      async run() {
        await change("POST", path, { reason: reason.value.trim(), force: force.checked || undefined });
      },
    },
  });
}

function controls(r: Region) {
  const drain = "Its clients and leaders move to other regions. No messages are lost.";
  const lose =
    "Use this when the region cannot be reached. Clients and leaders are no longer sent there, and nothing waits for it.";
  const back = "Clients and leaders may use this region again.";
  return buttons(
    r.state === "active"
      ? button("Drain", () => confirm(r, "drain", "Drain", `Drain ${r.name}?`, drain))
      : button("Return", () => confirm(r, "return", "Return", `Return ${r.name} to service?`, back)),
    r.state !== "lost" && button("Mark as lost", () => confirm(r, "lose", "Mark as lost", `Mark ${r.name} as lost?`, lose)),
  );
}

/** A region's single verdict: the worse of its health and of its service to users. */
function verdict(now: RegionActivity | undefined, service: RegionService | undefined): Health {
  const health = now?.health ?? "unknown";
  if (health === "down" || health === "degraded") return health;
  if (service?.state === "degraded" || service?.state === "unknown") return service.state;
  return health;
}

function acceptedPercent(service: RegionService | undefined) {
  if (!service) return null;
  const sent = service.accepted + service.failed;
  return sent ? Math.floor((100 * service.accepted) / sent) : null;
}

function figures(r: Region, now: RegionActivity | undefined, reported: RegionService | undefined) {
  // Without any report, a zero would look like a measurement. The last reports of a region that is down are out of date.
  const unmeasured = reported?.state === "unknown" && reported.users === 0;
  const service = unmeasured || now?.health === "down" ? undefined : reported;

  return el(
    "dl",
    {},
    figure("Users", number(service?.users ?? now?.clients)),
    figure("Messages/s", number(now?.published_per_s)),
    figure("Messages accepted", number(acceptedPercent(service), " %")),
    figure("New connections", number(service?.entered)),
    figure("Refused", number(service?.refused)),
    figure("Shed", number(service?.shed)),
    figure("Ack p50", number(now?.latency_p50_ms, " ms")),
    figure("Ack p90", number(service?.ack_p90_ms, " ms")),
    figure("Chat age p90", number(service?.age_p90_ms, " ms")),
    figure("Edges", number(now?.edges)),
    figure("Core nodes", `${r.nodes.filter((n) => n.reachable).length} of ${r.nodes.length}`),
    figure("Shards led", number(r.leads)),
  );
}

function card(r: Region, now: RegionActivity | undefined, service: RegionService | undefined, drill: string | undefined) {
  const health = verdict(now, service);
  const onlyServiceIsUnknown = now?.health === "healthy" && health === "unknown";
  const remaining = `${plural(r.sessions, "client")} and ${plural(r.leads, "leader")} remain.`;
  return el(
    "article",
    { class: `region ${TONES[health]}`, "aria-label": r.name, "data-key": r.name, "data-health": health, "data-state": r.state },
    el(
      "header",
      {},
      el("h3", {}, r.name),
      tag(health, TONES[health]),
      drill && tag("drill", "warn"),
      tag(r.state, r.state === "active" ? "plain" : "accent"),
    ),
    figures(r, now, service),
    el(
      "ul",
      {},
      drill && el("li", { class: "problem" }, `This is a drill. ${drill}`),
      now?.problems?.map((problem) => el("li", { class: "problem" }, capital(problem))),
      onlyServiceIsUnknown && el("li", {}, "Its service is unknown: an edge does not report, or none is attached."),
      r.state !== "active" && el("li", {}, capital(r.state), r.since && ` ${ago(r.since)}`, r.reason && `: ${r.reason}`),
      r.state === "draining" && el("li", {}, remaining),
    ),
    may("operator") && controls(r),
  );
}

export function regionsPanel(regions: Regions, { source }: Activity, status: Status, drill: CurrentDrill) {
  // Without a fresh report, health is unknown: a card must not stay green.
  const now = (r: Region) => (source.problem ? undefined : source.data?.regions.find((a) => a.name === r.name));
  const service = (r: Region) => (status.problem ? undefined : status.data?.service.find((s) => s.region === r.name));
  return panel("Regions", regions, (data) => data.regions.map((r) => card(r, now(r), service(r), drillIn(r, drill))), {
    kind: "regions",
    sources: [regions, source, status],
  });
}
