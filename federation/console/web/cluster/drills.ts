// The running drill, and the dialog that starts one.
import { change, get } from "../api.ts";
import { may } from "../session.ts";
import { act, ask } from "../ui/dialog.ts";
import { type Child, el, fill } from "../ui/dom.ts";
import { capital, duration, SECOND } from "../ui/format.ts";
import { panel, Source } from "../ui/live.ts";
import { button, buttons, empty, field, input, note, select, tag } from "../ui/parts.ts";
import type { Region, Regions } from "./regions.ts";

/** How long a drill still explains an outage after its planned end, if the server stops answering. */
const RETURN_TIME = 5 * SECOND;

export interface Drill {
  part: string;
  name: string;
  other?: string;
  for_ms: number;
  delay_ms?: number;
  reason?: string;
}

const FAULTS = {
  region: "Take a region off the network",
  core: "Take a core node off the network",
  edge: "Take an edge off the network",
  partition: "Cut the link between two regions",
  slow: "Slow down the link between two regions",
};

export function describe({ part, name, other, delay_ms, for_ms, reason }: Drill) {
  const link = `The link between ${name} and ${other}`;
  const fault =
    { partition: `${link} cut`, slow: `${link} slowed by ${delay_ms} ms` }[part] ??
    `${part === "core" ? "Core node" : capital(part)} ${name} off the network`;
  return `${fault} for ${duration(for_ms)}${reason ? `: ${reason}` : ""}`;
}

function start(regions: Region[]) {
  const part = select(FAULTS);
  const name = select({}, { required: true });
  const other = select({});
  const seconds = input({ type: "number", required: true, min: 1, max: 120, value: 10 });
  const delay = input({ type: "number", required: true, min: 1, max: 2000, value: 300 });
  const reason = input({ maxlength: 200 });
  const otherField = field("Second region", other);
  const delayField = field("Added to each round trip, in ms", delay);

  const options = (names: string[]) => names.map((n) => el("option", {}, n));
  const names = regions.map((r) => r.name);
  function showFieldsForFault() {
    const core = regions.flatMap((r) => r.nodes.map((n) => n.id));
    const edge = regions.flatMap((r) => r.edges.map((e) => e.name));
    fill(name, options({ core, edge }[part.value] ?? names));
    otherField.hidden = !["partition", "slow"].includes(part.value);
    delay.disabled = part.value !== "slow";
    delayField.hidden = delay.disabled;
  }
  fill(other, options(names.toReversed()));
  part.onchange = showFieldsForFault;
  showFieldsForFault();

  ask({
    title: "Start a drill?",
    content: [
      el("p", { class: "warning" }, "This is a real outage, and real users are affected. You can end it early at any time."),
      field("Fault", part),
      field("Target", name),
      otherField,
      delayField,
      field("Length, in seconds", seconds),
      field("Reason", reason, "It is shown in the audit log."),
    ],
    action: {
      label: "Start the drill",
      danger: true,
      async run() {
        await change("POST", "v1/drill", {
          part: part.value,
          name: name.value,
          other: otherField.hidden ? undefined : other.value,
          for_ms: seconds.valueAsNumber * SECOND,
          delay_ms: delayField.hidden ? undefined : delay.valueAsNumber,
          reason: reason.value.trim(),
        } satisfies Drill);
      },
    },
  });
}

interface DrillStatus {
  running: boolean;
  left_ms: number;
  drill?: Drill;
  aborted?: string;
}

export type CurrentDrill = Source<DrillStatus>;

export const watchDrill = (life: AbortSignal): CurrentDrill => new Source(life, 2 * SECOND, () => get<DrillStatus>("v1/drill"));

/** Describes the running drill, if it affects the region. */
export function drillIn(region: Region, { data, at }: CurrentDrill): string | undefined {
  if (!data?.running || !data.drill || Date.now() > at + data.left_ms + RETURN_TIME) return undefined;

  const { part, name, other } = data.drill;
  const names = { core: region.nodes.map((n) => n.id), edge: region.edges.map((e) => e.name) }[part] ?? [region.name];
  return names.some((n) => n === name || n === other) ? describe(data.drill) : undefined;
}

export function drillsPanel(title: string, source: CurrentDrill, regions: Regions, link?: Child) {
  const end = () => act("The drill has ended.", change("DELETE", "v1/drill"));
  const tools = may("operator") && button("Start a drill", () => start(regions.data?.regions ?? []));
  return panel(
    title,
    source,
    ({ running, left_ms, drill, aborted }) => {
      if (!drill) return empty("There has been no drill yet.");
      if (aborted) return note(`The last drill was aborted: ${aborted}. ${describe(drill)}`);
      if (!running) return note(`No drill is running. The last one: ${describe(drill)}`);
      return [
        el("p", {}, tag(`running, ${duration(left_ms)} left`, "warn"), ` ${describe(drill)}`),
        may("operator") && buttons(button("End the drill", end)),
      ];
    },
    { tools: [link, tools] },
  );
}
