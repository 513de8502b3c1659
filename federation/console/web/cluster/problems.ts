// What users experience, and everything that needs an operator, as "barrage status" shows them.
import { get } from "../api.ts";
import { el } from "../ui/dom.ts";
import { capital, number, SECOND } from "../ui/format.ts";
import { panel, Source } from "../ui/live.ts";
import { note, type Tone, table, tag } from "../ui/parts.ts";

interface RegionService {
  region: string;
  state: "idle" | "good" | "unknown" | "degraded";
  users: number;
  entered: number;
  refused: number;
  shed: number;
  accepted: number;
  failed: number;
  ack_p90_ms?: number;
  age_p90_ms?: number;
}

interface Summary {
  service: RegionService[];
  survives: string;
  problems: { kind: string; region?: string; source?: string; cause: string; runbook: string }[];
}

const TONES: Record<RegionService["state"], Tone> = { idle: "plain", good: "good", unknown: "warn", degraded: "bad" };

function serviceRow(service: RegionService) {
  const sent = service.accepted + service.failed;
  const figures = [
    number(service.users),
    number(service.entered),
    number(service.refused),
    number(service.shed),
    number(sent ? Math.floor((100 * service.accepted) / sent) : null, " %"),
    number(service.ack_p90_ms, " ms"),
    number(service.age_p90_ms, " ms"),
  ];

  // Without any report, a zero would look like a measurement.
  const unmeasured = service.state === "unknown" && service.users === 0;
  const shown = figures.map((figure) => (unmeasured ? number(null) : figure));
  return { key: service.region, cells: [service.region, tag(service.state, TONES[service.state]), ...shown] };
}

function drawService({ service }: Summary) {
  const headings = ["Region", "Service", "Users", "Got in", "Refused", "Shed", "Messages accepted", "Ack p90", "Chat age p90"];
  return [table(headings, service.map(serviceRow), "Unknown: no edge is attached.")];
}

function drawProblems({ survives, problems }: Summary) {
  const rows = problems.map((p) => ({
    key: JSON.stringify(p),
    cells: [
      [p.source, p.region].filter(Boolean).join(", ") || "cluster",
      capital(p.cause),
      el("a", { href: p.runbook, target: "_blank", rel: "noreferrer" }, p.kind),
    ],
  }));
  return [note(`The cluster survives ${survives}.`), table(["Where", "Cause", "Runbook"], rows, "No problems.")];
}

export function statusPanels(life: AbortSignal) {
  const summary = new Source(life, 2 * SECOND, () => get<Summary>("v1/problems"));
  return { service: panel("What users experience", summary, drawService), problems: panel("Problems", summary, drawProblems) };
}
