// What users experience, and everything that needs an operator, as "barrage status" shows them.
import { get } from "../api.ts";
import { el } from "../ui/dom.ts";
import { capital, SECOND } from "../ui/format.ts";
import { panel, Source } from "../ui/live.ts";
import { note, table } from "../ui/parts.ts";

/** What the users of a region experience. The counts cover the last 15 s. */
export interface RegionService {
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

export type Status = Source<Summary>;

export const watchStatus = (life: AbortSignal): Status => new Source(life, 2 * SECOND, () => get<Summary>("v1/problems"));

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

export const problemsPanel = (status: Status) => panel("Problems", status, drawProblems);
