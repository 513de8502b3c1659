// What each region runs, in the order of the waves, and how far a rollout has come.
import { get } from "../api.ts";
import { el } from "../ui/dom.ts";
import { capital, number, SECOND } from "../ui/format.ts";
import { panel, Source } from "../ui/live.ts";
import { note, table, tag } from "../ui/parts.ts";

interface Count {
  version: string;
  count: number;
}

interface Region {
  name: string;
  wave?: number;
  nodes: Count[];
  edges: Count[];
  rollout?: string;
}

interface Versions {
  regions: Region[];
  problem?: string;
  waves_problem?: string;
}

function counts(all: Count[]) {
  if (all.length === 0) return "none";
  return all.map((c) => el("div", {}, `${number(c.count)} × `, c.version || tag("not reported", "warn")));
}

function progress(region: Region, underWay: boolean) {
  if (region.rollout) return tag("reached", "accent");
  if (!region.nodes.some((n) => n.version)) return tag("unknown", "warn"); // only core nodes know of a rollout
  return underWay ? tag("not reached") : "–";
}

function draw({ regions, waves_problem }: Versions) {
  const rollouts = [...new Set(regions.flatMap((r) => r.rollout ?? []))];
  const rows = regions.map((r) => ({
    key: r.name,
    cells: [el("b", {}, r.name), number(r.wave), counts(r.nodes), counts(r.edges), progress(r, rollouts.length > 0)],
  }));
  return [
    rollouts.map((text) => el("p", {}, el("b", {}, `${capital(text)}.`))),
    rollouts.length === 0 && note("No core node reports a rollout."),
    waves_problem && el("p", { class: "warning" }, `The waves are not known: ${waves_problem}.`),
    table(["Region", "Wave", "Core nodes", "Edges", "Rollout"], rows, "There are no regions."),
  ];
}

export function versionsPage(life: AbortSignal) {
  const versions = new Source(
    life,
    2 * SECOND,
    () => get<Versions>("v1/versions"),
    ({ problem }) => problem && `${capital(problem)}.`,
  );
  return panel("What the regions run", versions, draw);
}
