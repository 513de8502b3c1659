// The page of the drills that core keeps, each with its verdict and timeline.
import { get } from "../api.ts";
import { el } from "../ui/dom.ts";
import { capital, SECOND } from "../ui/format.ts";
import { panel, Source } from "../ui/live.ts";
import { empty, note, type Tone, tag, time, userText } from "../ui/parts.ts";
import { type Drill, describe, drillsPanel, watchDrill } from "./drills.ts";
import { watchRegions } from "./regions.ts";

interface DrillRecord {
  id: number;
  drill: Drill;
  began: string;
  verdict: string;
  test_clients: boolean;
  findings: string[];
  timeline: { at_ms: number; text: string }[];
}

const TONES: Record<string, Tone> = {
  passed: "good",
  recovered: "accent",
  failed: "bad",
  not_recovered: "bad",
  inconclusive: "warn",
  aborted: "warn",
};

function limits({ verdict, test_clients, findings }: DrillRecord) {
  if (verdict === "pending") return "The verdict and the whole timeline follow after the outage.";
  if (verdict === "aborted") return "The drill was ended early, so it proves nothing.";
  if (findings.length === 0) return "No process has reported on this drill.";
  return (
    !test_clients &&
    "No test clients have reported, so lost messages and waits are not known. The command barrage drill measures them."
  );
}

function record(r: DrillRecord) {
  const event = ({ at_ms, text }: DrillRecord["timeline"][number]) =>
    el("li", {}, el("span", { class: "number soft" }, `${(at_ms / SECOND).toFixed(1)} s`), el("span", {}, capital(text)));
  return el(
    "article",
    { class: "drill", "data-key": r.id, "data-verdict": r.verdict, "aria-label": `Drill ${r.id}` },
    el(
      "div",
      {},
      el("p", {}, tag(r.verdict.replace("_", " "), TONES[r.verdict]), " ", time(r.began)),
      el("h3", {}, userText(describe(r.drill))),
      r.findings.map((text) => el("p", {}, `${capital(text)}.`)),
      note(limits(r)),
    ),
    el("ol", { class: "timeline", "aria-label": "Timeline" }, r.timeline.map(event)),
  );
}

export function drillsPage(life: AbortSignal) {
  const source = new Source(life, 3 * SECOND, () => get<{ drills: DrillRecord[]; kept: boolean }>("v1/drills"));
  return [
    drillsPanel("Now", watchDrill(life), watchRegions(life)),
    panel("Results", source, ({ drills, kept }) => {
      if (!kept) return empty("Results are stored once the cluster has reached level 4: see barrage core level.");
      if (drills.length === 0) return empty("There are no results yet.");
      return [
        drills.map(record),
        note("A timeline shows when a change was seen, which can be several seconds after it happened."),
      ];
    }),
  ];
}
