// What the cluster is doing: the latest figures, and those of the last minutes for the graphs.
import { get } from "../api.ts";
import { MINUTE, SECOND } from "../ui/format.ts";
import { Source } from "../ui/live.ts";

export const SAMPLE_EVERY = 2 * SECOND;
export const SPAN = 5 * MINUTE;

/** null: unknown. */
type Figure = number | null;

export interface RegionActivity {
  name: string;
  health: "healthy" | "degraded" | "down" | "unknown";
  problems: string[] | null;
  edges: Figure;
  clients: Figure;
  published_per_s: Figure;
  delivered_per_s: Figure;
  errors_per_s: Figure;
  refused_per_s: Figure;
  latency_p50_ms: Figure;
  latency_p99_ms: Figure;
}

interface Report {
  regions: RegionActivity[];
  edges: { name: string; region: string; clients: Figure; published_per_s: Figure; age_ms: Figure }[];
  rooms: { room: string; messages_per_s: Figure; members: Figure }[];
}

export interface Sample {
  at: number;
  regions: RegionActivity[];
}

export interface Activity {
  source: Source<Report>;
  samples: Sample[];
}

export function watchActivity(life: AbortSignal): Activity {
  const source = new Source(life, SAMPLE_EVERY, () => get<Report>("v1/activity"));
  const activity: Activity = { source, samples: [] };
  source.listen(() => {
    const sample = { at: Date.now(), regions: source.problem ? [] : (source.data?.regions ?? []) };
    activity.samples = [...activity.samples.filter((s) => s.at > sample.at - SPAN), sample];
  });
  return activity;
}
