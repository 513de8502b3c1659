// The regions: what their users experience, their state, and the dialogs that change the state.
import { change, get } from "../api.ts";
import { may } from "../session.ts";
import { ask } from "../ui/dialog.ts";
import { el } from "../ui/dom.ts";
import { ago, capital, number, plural, SECOND } from "../ui/format.ts";
import { panel, Source } from "../ui/live.ts";
import { button, buttons, check, field, figure, input, note, type Tone, tag } from "../ui/parts.ts";
import type { Activity, RegionActivity } from "./activity.ts";
import { type CurrentDrill, drillIn } from "./drills.ts";
import { causeOf, type RegionService, type Status, type Summary, type Turnout } from "./problems.ts";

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

type Verdict = RegionService["state"];

const TONES: Record<Verdict, Tone> = { good: "good", degraded: "warn", idle: "plain", unknown: "plain" };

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

/** As in "7 of 20", with the commonest refusal below. */
function turnout(people: Turnout | undefined) {
  if (!people?.tried) return number(null);
  return [
    `${number(people.failed)} of ${number(people.tried)}`,
    people.failed > 0 && people.refusal && el("small", {}, people.refusal),
  ];
}

function figures(r: Region, now: RegionActivity | undefined, reported: RegionService | undefined) {
  // Without any report, a zero would look like a measurement.
  const service = reported?.state === "unknown" && reported.users === 0 ? undefined : reported;
  const edges = reported?.edges ?? [];
  const reporting = edges.filter((e) => e.state !== "unknown");

  return el(
    "dl",
    {},
    figure("Users", number(service?.users)),
    figure("Cannot enter", turnout(service?.entering)),
    figure("Cannot speak", turnout(service?.speaking)),
    figure("Messages/s", number(now?.published_per_s)),
    figure("Ack p90", number(service?.ack_p90_ms, " ms")),
    figure("Chat age p90", number(service?.age_p90_ms, " ms")),
    figure("Edges", edges.length ? `${reporting.length} of ${edges.length}` : number(reported ? 0 : null)),
    figure("Core nodes", `${r.nodes.filter((n) => n.reachable).length} of ${r.nodes.length}`),
    figure("Shards led", number(r.leads)),
  );
}

/** summary is undefined while there is no fresh one. */
function card(r: Region, now: RegionActivity | undefined, summary: Summary | undefined, drill: string | undefined) {
  const service = summary?.service.find((s) => s.region === r.name);
  const problems = summary?.problems.filter((p) => p.region === r.name) ?? [];

  const verdict = service?.state ?? "unknown";
  // An upgrade also makes the service unknown, but it causes no problem.
  const tone = verdict === "unknown" && problems.length > 0 ? "bad" : TONES[verdict];

  const remaining = `${plural(r.sessions, "client")} and ${plural(r.leads, "leader")} remain.`;
  return el(
    "article",
    { class: `region ${tone}`, "aria-label": r.name, "data-key": r.name, "data-service": verdict, "data-state": r.state },
    el(
      "header",
      {},
      el("h3", {}, r.name),
      tag(verdict, tone),
      drill && tag("drill", "warn"),
      tag(r.state, r.state === "active" ? "plain" : "accent"),
    ),
    figures(r, now, service),
    el(
      "ul",
      {},
      drill && el("li", { class: "problem" }, `This is a drill. ${drill}`),
      problems.map((p) => el("li", { class: "problem" }, capital([p.source, causeOf(p)].filter(Boolean).join(": ")))),
      service?.state === "unknown" &&
        problems.length === 0 &&
        el("li", {}, "None of its edges is known, or one is too old to report."),
      r.state !== "active" && el("li", {}, capital(r.state), r.since && ` ${ago(r.since)}`, r.reason && `: ${r.reason}`),
      r.state === "draining" && el("li", {}, remaining),
    ),
    may("operator") && controls(r),
  );
}

export function regionsPanel(regions: Regions, { source }: Activity, status: Status, drill: CurrentDrill) {
  // Without a fresh status, the service is unknown: a card must not stay green.
  const summary = () => (status.problem ? undefined : status.data);
  const now = (r: Region) => (source.problem ? undefined : source.data?.regions.find((a) => a.name === r.name));
  return panel("Regions", regions, (data) => data.regions.map((r) => card(r, now(r), summary(), drillIn(r, drill))), {
    kind: "regions",
    sources: [regions, source, status],
  });
}
