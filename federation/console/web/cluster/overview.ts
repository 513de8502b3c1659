// The first page: the health and the traffic of the whole cluster.
import { busiestPanel } from "../rooms.ts";
import { el } from "../ui/dom.ts";
import type { Activity } from "./activity.ts";
import { drillsPanel, watchDrill } from "./drills.ts";
import { graphsPanel } from "./graphs.ts";
import { problemsPanel, watchStatus } from "./problems.ts";
import { regionsPanel, watchRegions } from "./regions.ts";

export function overviewPage(life: AbortSignal, activity: Activity) {
  const regions = watchRegions(life);
  const drill = watchDrill(life);
  const status = watchStatus(life);
  const results = el("a", { href: "#/drills" }, "Results");
  return [
    regionsPanel(regions, activity, status, drill),
    problemsPanel(status),
    graphsPanel(activity),
    el("div", { class: "columns" }, busiestPanel(activity), drillsPanel("Drills", drill, regions, results)),
  ];
}
