// Edges, core nodes with their lag, and shards.
import { get } from "../api.ts";
import { el } from "../ui/dom.ts";
import { capital, duration, number, SECOND } from "../ui/format.ts";
import { panel, Source } from "../ui/live.ts";
import { table, tag } from "../ui/parts.ts";
import type { Activity } from "./activity.ts";
import { type Region, type Regions, watchRegions } from "./regions.ts";

const GIB = 1 << 30;
const BEHIND = SECOND; // a replica with more lag is marked

interface Replica {
  shard: number;
  state: string;
  lag_ms?: number;
  problem?: string;
}

interface Replicas {
  nodes: { id: string; disk_free_bytes: number; disk_total_bytes: number; problem?: string; replicas: Replica[] }[] | null;
}

interface Shards {
  shards: { shard: number }[];
}

function edgesPanel(regions: Regions, { source }: Activity) {
  function row(edge: Region["edges"][number]) {
    const now = source.data?.edges.find((e) => e.name === edge.name);
    const reports = typeof now?.clients === "number";
    const state = !reports ? tag("no report", "bad") : edge.draining ? tag("draining", "warn") : tag("serving", "good");
    const age = typeof now?.age_ms === "number" ? `${duration(now.age_ms)} ago` : "–";
    const cells = [el("b", {}, edge.name), edge.region, state, number(now?.clients), number(now?.published_per_s), age];
    return { key: edge.name, cells };
  }
  const headings = ["Edge", "Region", "State", "#Clients", "#Messages/s", "#Last report"];
  const draw = (data: { regions: Region[] }) =>
    table(headings, data.regions.flatMap((r) => r.edges).map(row), "No edge is attached.");
  return panel("Edges", regions, draw, { sources: [regions, source] });
}

function lag({ lag_ms, state }: Replica) {
  if (lag_ms === undefined) return tag(state === "stopped" ? state : "no leader", "bad");
  return lag_ms > BEHIND ? tag(number(lag_ms, " ms"), "warn") : number(lag_ms, " ms");
}

function nodesPanel(regions: Regions, replicas: Source<Replicas>) {
  function row(node: Region["nodes"][number]) {
    const now = replicas.data?.nodes?.find((n) => n.id === node.id);
    const problem = now?.problem ?? node.problem;
    const worst = now?.replicas.toSorted((a, b) => (b.lag_ms ?? Number.MAX_VALUE) - (a.lag_ms ?? Number.MAX_VALUE))[0];
    const state = !node.reachable ? tag("unreachable", "bad") : problem ? tag("has a problem", "warn") : tag("up", "good");
    const cells = [
      el("b", {}, node.id),
      node.region,
      [state, problem && el("small", {}, capital(problem))],
      node.voter ? "voter" : "learner",
      node.version ?? "–",
      number(node.leads),
      worst ? lag(worst) : "–",
      number(now?.disk_total_bytes ? now.disk_free_bytes / GIB : null, " GiB"),
    ];
    return { key: node.id, cells };
  }
  const headings = ["Node", "Region", "State", "Role", "Version", "#Shards led", "#Highest lag", "#Free disk"];
  const draw = (data: { regions: Region[] }) => table(headings, data.regions.flatMap((r) => r.nodes).map(row), "No core nodes.");
  return panel("Core nodes", regions, draw, { sources: [regions, replicas] });
}

/** The rows come from shards, because replicas has nothing about a shard whose nodes are all down. */
function shardsPanel(shards: Source<Shards>, replicas: Source<Replicas>) {
  function row({ shard }: Shards["shards"][number]) {
    const all = (replicas.data?.nodes ?? []).flatMap((n) => n.replicas.map((r) => ({ ...r, node: n.id })));
    const own = all.filter((r) => r.shard === shard);
    const leader = own.find((r) => r.state === "leader");
    const others = own.filter((r) => r !== leader);
    const cells = [
      el("b", {}, shard === 0 ? "0 (control)" : `${shard}`),
      leader?.node ?? tag("no reachable leader", "bad"),
      others.length
        ? others.map((r) => el("span", { class: "replica" }, `${r.node}: `, lag(r), r.problem && ` (${r.problem})`))
        : "–",
    ];
    return { key: `${shard}`, cells };
  }
  const headings = ["Shard", "Leader", "Lag of the other replicas"];
  const draw = () => table(headings, shards.data?.shards.map(row) ?? [], "No shard is known.");
  return panel("Shards", replicas, draw, { sources: [replicas, shards] });
}

export function machinesPage(life: AbortSignal, activity: Activity) {
  const regions = watchRegions(life);
  const replicas = new Source(life, 4 * SECOND, () => get<Replicas>("v1/replicas"));
  const shards = new Source(life, 4 * SECOND, () => get<Shards>("v1/shards"));
  return [edgesPanel(regions, activity), nodesPanel(regions, replicas), shardsPanel(shards, replicas)];
}
