// The graph of one predictor: the recent load, and the forecast with its interval.
import { el, svg } from "../ui/dom.ts";
import { capital, duration, number, plural, short } from "../ui/format.ts";
import { note, tag } from "../ui/parts.ts";
import { ceiling } from "./graphs.ts";

const WIDTH = 600;
const HEIGHT = 100;

export interface Predictor {
  cluster?: string;
  mode: string;
  sample: boolean;
  wanted_load: number;
  wanted_edges?: number;
  step_ms: number;
  history: { time_ms: number; load: number }[];
  forecast: { time_ms: number; median: number; low: number; high: number }[];
  age_ms: number;
  problem?: string;
}

const timeOfDay = (ms: number) => new Date(ms).toLocaleTimeString(undefined, { timeStyle: "short", hourCycle: "h23" });

function plot({ history, forecast, step_ms }: Predictor, label: string) {
  const times = [...history, ...forecast].map((p) => p.time_ms);
  if (times.length < 2) return null;

  const [from, to] = [Math.min(...times), Math.max(...times)];
  const top = ceiling(Math.max(...history.map((p) => p.load), ...forecast.map((p) => p.high)));
  const x = (ms: number) => ((WIDTH * (ms - from)) / (to - from)).toFixed(1);
  const point = (ms: number, load: number) => `${x(ms)} ${(HEIGHT * (1 - load / top)).toFixed(1)}`;

  // A step that was not measured leaves a gap.
  const past = history.map(
    (p, i) => `${history[i - 1]?.time_ms === p.time_ms - step_ms ? "L" : "M"}${point(p.time_ms, p.load)}h0`,
  );

  // The forecast's lines begin at the last measurement, if that is the step before them.
  const origin = history.filter((p) => p.time_ms + step_ms === forecast[0]?.time_ms).map((p) => point(p.time_ms, p.load));
  const line = (key: "median" | "low" | "high") => [...origin, ...forecast.map((p) => point(p.time_ms, p[key]))];

  return [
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
        svg("path", { class: "series-0", d: past.join("") }),
        forecast[0] && [
          svg("path", { class: "grid", d: `M${x(Math.max(from, forecast[0].time_ms - step_ms))} 0V${HEIGHT}` }),
          svg("path", { class: "series-1 interval", d: `M${[...line("high"), ...line("low").reverse()].join("L")}Z` }),
          svg("path", { class: "series-1 median", d: `M${line("median").join("L")}` }),
        ],
      ),
      el(
        "div",
        { class: "times", "aria-hidden": "true" },
        [from, (from + to) / 2, to].map((ms) => el("span", {}, timeOfDay(ms))),
      ),
    ),
    el(
      "ul",
      { class: "legend" },
      el("li", { class: "series-0" }, "Load, in connections"),
      el("li", { class: "series-1" }, "Forecast"),
      el("li", { class: "series-1 interval" }, "90 % interval"),
    ),
  ];
}

export function forecastGraph(p: Predictor) {
  const last = p.forecast.at(-1);
  const headline = last
    ? `${number(last.median)} at ${timeOfDay(last.time_ms)} (${number(last.low)} to ${number(last.high)})`
    : "–";
  const wanted = p.wanted_edges ? plural(p.wanted_edges, "edge") : `capacity for ${plural(p.wanted_load, "connection")}`;

  return el(
    "figure",
    { class: p.problem ? "forecast outdated" : "forecast", "data-key": p.cluster },
    el(
      "figcaption",
      {},
      el("span", {}, p.cluster ? `Forecast for ${p.cluster} ` : "Forecast ", p.sample && tag("sample history", "warn")),
      el("b", {}, headline),
    ),
    p.problem && el("p", { class: "warning" }, `${capital(p.problem)}. Its last report was ${duration(p.age_ms)} ago.`),
    plot(p, `The recent load and its forecast: ${headline}`),
    !p.problem &&
      note(
        p.mode === "publish"
          ? `The predictor asks for ${wanted}.`
          : `The predictor would ask for ${wanted}, but its mode is ${p.mode}.`,
      ),
  );
}
