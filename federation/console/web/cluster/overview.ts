// The first page: the health and the traffic of the whole cluster.
import { busiestPanel } from "../rooms.ts";
import { el } from "../ui/dom.ts";
import type { Activity } from "./activity.ts";
import { drillsPanel, watchDrill } from "./drills.ts";
import { graphsPanel } from "./graphs.ts";
import { statusPanels } from "./problems.ts";
import { regionsPanel, watchRegions } from "./regions.ts";

export function overviewPage(life: AbortSignal, activity: Activity) {
  const regions = watchRegions(life);
  const drill = watchDrill(life);
  const status = statusPanels(life);
  const results = el("a", { href: "#/drills" }, "Results");
  return [
    status.service,
    regionsPanel(regions, activity, drill),
    status.problems,
    graphsPanel(activity),
    el("div", { class: "columns" }, busiestPanel(activity), drillsPanel("Drills", drill, regions, results)),
  ];
}
