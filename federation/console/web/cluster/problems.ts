// What users experience, and everything that needs an operator, as "barrage status" shows them.
import { get } from "../api.ts";
import { el } from "../ui/dom.ts";
import { capital, SECOND } from "../ui/format.ts";
import { panel, Source } from "../ui/live.ts";
import { note, table } from "../ui/parts.ts";

/** The people who have lately tried to do something, and those of them who have not succeeded since. */
export interface Turnout {
  tried: number;
  failed: number;
  refusal?: string;
}

/** What the users of a region experience. A federation process of 0.5.0 sends no turnouts. */
export interface RegionService {
  region: string;
  state: "idle" | "good" | "unknown" | "degraded";
  users: number;
  entering?: Turnout;
  speaking?: Turnout;
  ack_p90_ms?: number;
  age_p90_ms?: number;
  edges: { state: RegionService["state"] }[];
}

interface Problem {
  kind: string;
  region?: string;
  source?: string;
  cause: string;
  runbook: string;
  drill?: boolean;
}

/** Tells a drill's problems from a real failure that happens at the same time. */
export const causeOf = ({ cause, drill }: Problem) => (drill ? `${cause} (caused by the drill)` : cause);

export interface Summary {
  service: RegionService[];
  survives: string;
  problems: Problem[];
}

export type Status = Source<Summary>;

export const watchStatus = (life: AbortSignal): Status => new Source(life, 2 * SECOND, () => get<Summary>("v1/problems"));

function drawProblems({ survives, problems }: Summary) {
  const rows = problems.map((p) => ({
    key: JSON.stringify(p),
    cells: [
      [p.source, p.region].filter(Boolean).join(", ") || "cluster",
      capital(causeOf(p)),
      el("a", { href: p.runbook, target: "_blank", rel: "noreferrer" }, p.kind),
    ],
  }));
  return [note(`The cluster survives ${survives}.`), table(["Where", "Cause", "Runbook"], rows, "No problems.")];
}

export const problemsPanel = (status: Status) => panel("Problems", status, drawProblems);
