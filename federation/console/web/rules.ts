// The policies and the word lists that are in force.
import { get } from "./api.ts";
import { el } from "./ui/dom.ts";
import { capital, number, SECOND } from "./ui/format.ts";
import { panel, Source } from "./ui/live.ts";
import { note, table, tag } from "./ui/parts.ts";

interface Policies {
  version: number;
  policies: { pattern: string; [setting: string]: unknown }[];
}

interface Filters {
  sets: { name: string; rooms: string; stages: { version: number; mode: string; regions: string[] | null }[] }[];
  edges: { edge: string; set: string; state: string; version: number; problem?: string }[];
}

const isSet = (value: unknown) => (Array.isArray(value) ? value.length > 0 : Boolean(value));

/** Spam rules are objects, which have no text of their own. */
function textOf(value: unknown): string {
  if (Array.isArray(value)) return value.map(textOf).join(",");
  return typeof value === "object" ? JSON.stringify(value) : String(value);
}

function drawPolicies({ version, policies }: Policies) {
  const rows = policies.map(({ pattern, ...all }) => {
    const settings = Object.entries(all).filter(([, value]) => isSet(value));
    const lines = settings.map(([name, value]) => el("div", {}, `${name}: ${textOf(value)}`));
    return { key: pattern, cells: [el("b", {}, pattern), lines.length ? lines : "defaults"] };
  });
  return [
    note(`Version ${version}. The first pattern that matches a room applies. Settings that are not shown have their defaults.`),
    table(["Rooms", "Settings"], rows, "There are no policies."),
  ];
}

function drawEdges(edges: Filters["edges"]) {
  const behind = edges.filter((e) => e.state !== "in force");
  return [
    el("div", {}, `In force on ${number(edges.length - behind.length)} of ${number(edges.length)}`),
    behind.map((e) =>
      el(
        "div",
        {},
        tag(e.state, "warn"),
        ` ${e.edge} has ${e.version ? `version ${e.version}` : "no version"}. `,
        e.problem && capital(e.problem),
      ),
    ),
  ];
}

function drawFilters({ sets, edges }: Filters) {
  const rows = sets.map((set) => ({
    key: set.name,
    cells: [
      el("b", {}, set.name),
      set.rooms || "*",
      set.stages.map((s) => el("div", {}, `${s.version} (${s.mode}) in ${s.regions?.join(", ") || "all regions"}`)),
      drawEdges(edges.filter((e) => e.set === set.name && e.state !== "not for this region")),
    ],
  }));
  return table(["Set", "Rooms", "Version", "Edges"], rows, "There are no word lists.");
}

export function rulesPage(life: AbortSignal) {
  return [
    panel("Policies", new Source(life, 5 * SECOND, () => get<Policies>("v1/policies")), drawPolicies),
    panel("Word lists", new Source(life, 5 * SECOND, () => get<Filters>("v1/filters")), drawFilters),
  ];
}
