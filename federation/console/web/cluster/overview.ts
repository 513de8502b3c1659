// The first page: the health and the traffic of the whole cluster.
import { busiestPanel } from "../rooms.ts";
import { el } from "../ui/dom.ts";
import type { Activity } from "./activity.ts";
import { drillsPanel } from "./drills.ts";
import { graphsPanel } from "./graphs.ts";
import { regionsPanel, watchRegions } from "./regions.ts";

export function overviewPage(life: AbortSignal, activity: Activity) {
  const regions = watchRegions(life);
  return [
    regionsPanel(regions, activity),
    graphsPanel(activity),
    el("div", { class: "columns" }, busiestPanel(activity), drillsPanel(life, regions)),
  ];
}
