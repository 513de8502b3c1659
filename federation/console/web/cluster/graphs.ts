// Graphs of the last minutes, with a line for each region. An unknown figure leaves a gap.
import { el, svg } from "../ui/dom.ts";
import { duration, MINUTE, number, short } from "../ui/format.ts";
import { panel } from "../ui/live.ts";
import { type Activity, type RegionActivity, SAMPLE_EVERY, type Sample, SPAN } from "./activity.ts";

const WIDTH = 300;
const HEIGHT = 100;
const COLORS = 7; // classes series-0 and up
const LONGEST_STEP = 3 * SAMPLE_EVERY; // samples that are further apart are not joined

interface Graph {
  title: string;
  figure: Exclude<keyof RegionActivity, "name" | "health" | "problems">;
  unit: string;
  /** The headline is the highest figure of a region, and not their sum. */
  worst?: boolean;
}

const GRAPHS: Graph[] = [
  { title: "Messages published", figure: "published_per_s", unit: "/s" },
  { title: "Messages delivered", figure: "delivered_per_s", unit: "/s" },
  { title: "Clients", figure: "clients", unit: "" },
  { title: "Publish latency, p99", figure: "latency_p99_ms", unit: " ms", worst: true },
  { title: "Errors", figure: "errors_per_s", unit: "/s" },
  { title: "Refused messages", figure: "refused_per_s", unit: "/s" },
];

/** The next round number at or above n. */
export function ceiling(n: number): number {
  const power = 10 ** Math.floor(Math.log10(Math.max(n, 1)));
  return power * ([1, 2, 4, 6].find((step) => step * power >= n) ?? 10);
}

function graph({ title, figure, unit, worst }: Graph, regions: RegionActivity[], samples: Sample[]) {
  const now = Date.now();
  const shown = samples.filter((s) => s.at > now - SPAN);
  const span = Math.max(1, Math.ceil((now - (shown[0]?.at ?? now)) / MINUTE)) * MINUTE;
  const top = ceiling(Math.max(0, ...shown.flatMap((s) => s.regions.map((r) => r[figure] ?? 0))));

  // Builds an SVG path such as "M0.0 80.0h0L10.0 75.0": M begins a stretch, and L continues it.
  function line({ name }: RegionActivity, i: number) {
    let d = "";
    let previous = 0;
    for (const { at, regions } of shown) {
      const value = regions.find((r) => r.name === name)?.[figure] ?? null;
      if (value !== null) {
        const point = `${(WIDTH * (1 - (now - at) / span)).toFixed(1)} ${(HEIGHT * (1 - value / top)).toFixed(1)}`;
        d += at - previous > LONGEST_STEP ? `M${point}h0` : `L${point}`; // h0 draws a single sample as a dot
      }
      previous = value === null ? 0 : at;
    }
    return svg("path", { d, class: `series-${i % COLORS}`, "data-key": name });
  }

  const known = regions.flatMap((r) => r[figure] ?? []);
  const headline = known.length ? known.reduce((a, b) => (worst ? Math.max(a, b) : a + b)) : null;
  const label = `${title} in the last ${duration(span)}, on a scale up to ${number(top, unit)}`;
  const entry = (r: RegionActivity, i: number) =>
    el("li", { class: `series-${i % COLORS}` }, `${r.name} `, el("b", {}, number(r[figure])));

  return el(
    "figure",
    { "data-figure": figure },
    el("figcaption", {}, el("span", {}, title), el("b", {}, number(headline, unit))),
    el(
      "div",
      { class: "plot" },
      el(
        "div",
        { class: "scale", "aria-hidden": "true" },
        [top, top / 2, 0].map((n) => el("span", {}, short(n))),
      ),
      svg(
        "svg",
        { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: "none", role: "img", "aria-label": label },
        svg("path", { class: "grid", d: [0, HEIGHT / 2, HEIGHT].map((y) => `M0 ${y}H${WIDTH}`).join("") }),
        regions.map(line),
      ),
      el("div", { class: "times", "aria-hidden": "true" }, el("span", {}, `${span / MINUTE} min ago`), el("span", {}, "now")),
    ),
    el("ul", { class: "legend" }, regions.map(entry)),
  );
}

export const graphsPanel = (activity: Activity) =>
  panel("Traffic", activity.source, ({ regions }) => GRAPHS.map((g) => graph(g, regions, activity.samples)), { kind: "graphs" });
