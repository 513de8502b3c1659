// Webhooks. Operators can list, test and replay them; admins can also edit them.
import { change, get } from "./api.ts";
import { may, type Role } from "./session.ts";
import { ask, type Sheet } from "./ui/dialog.ts";
import { el } from "./ui/dom.ts";
import { clock, lines, MINUTE, plural, SECOND, words } from "./ui/format.ts";
import { panel, Source } from "./ui/live.ts";
import { button, buttons, field, input, list, note, tag, time } from "./ui/parts.ts";

interface Webhook {
  name: string;
  url: string;
  rooms: string[];
  events: string[];
  keep_bytes: number;
  replay_ms: number;
  max_body_bytes: number;
  headers: { name: string; value: string }[];
  skipped?: { id: string; reason: string }[];
  off?: string;
  public_key?: string;
  secret?: string;
}

interface Attempt {
  time: string;
  status?: number;
  took_ms: number;
  events: number;
  error?: string;
}

const KIB = 1 << 10;
const MIB = 1 << 20;

const path = (name: string) => `v1/webhooks/${encodeURIComponent(name)}`;
const all = async () => (await get<{ webhooks: Webhook[] }>("v1/webhooks")).webhooks;
const amount = (box: HTMLInputElement, unit: number) => (box.value ? Math.round(box.valueAsNumber * unit) : undefined);

function header(line: string) {
  const [name = "", ...rest] = line.split(":");
  return { name: name.trim(), value: rest.join(":").trim() };
}

/** Reads the webhook again first, to keep what others have changed since the list was drawn. */
async function amend(name: string, changes: object) {
  const { url, rooms, events, off } = await get<Webhook>(path(name));
  await change("PUT", path(name), { url, rooms, events, off, ...changes });
}

async function add(name: string, settings: object) {
  if ((await all()).some((w) => w.name === name)) throw new Error(`A webhook named ${name} already exists. Choose another name`);
  return keys(await change<Webhook>("PUT", path(name), settings));
}

function edit(w?: Webhook): Sheet {
  const size = (min: number, value?: number) => input({ type: "number", min, step: "any", value, placeholder: "default" });
  const name = input({ required: true, pattern: "[\\w\\-]+" });
  const url = input({ required: true, value: w?.url, placeholder: "https://example.com/barrage" });
  const rooms = input({ value: w?.rooms.join(" "), placeholder: "all" });
  const events = input({ value: w?.events.join(" "), placeholder: "all but message.*" });
  const keep = size(1, w && w.keep_bytes / MIB);
  const age = size(0, w && w.replay_ms / MINUTE);
  const body = size(4, w && w.max_body_bytes / KIB);
  const headers = el("textarea", { spellcheck: "false" }, w?.headers.map((h) => `${h.name}: ${h.value}`).join("\n"));

  return {
    title: w ? `Change ${w.name}` : "Add a webhook",
    content: [
      !w && field("Name", name, "Letters, digits, - and _"),
      field("Receiver URL", url),
      field("Rooms", rooms, "Such as: live:* lobby"),
      field("Event types", events, "Such as: member.left message.published"),
      field("Events kept per shard, in MiB", keep),
      field("Replay window, in minutes", age),
      field("Largest request, in KiB", body),
      field("Headers", headers, "One Name: value on each line. REDACTED keeps a value."),
    ],
    action: {
      label: "Save",
      run() {
        const settings = {
          url: url.value.trim(),
          rooms: words(rooms.value),
          events: words(events.value),
          keep_bytes: amount(keep, MIB),
          replay_ms: amount(age, MINUTE),
          max_body_bytes: amount(body, KIB),
          headers: lines(headers.value).map(header),
        };
        return w ? amend(w.name, settings) : add(name.value, settings);
      },
    },
  };
}

const keys = (w: Webhook): Sheet => ({
  title: `Keys for ${w.name}`,
  content: [
    note("The receiver verifies signatures with either key."),
    field("Public key", input({ readonly: true, value: w.public_key })),
    field("Secret", input({ readonly: true, value: w.secret })),
  ],
});

function switchOff(w: Webhook): Sheet {
  const reason = input({ maxlength: 80 });
  return {
    title: `Switch ${w.name} off?`,
    content: [note("Its events wait for up to 24 hours, and are sent when you switch it on again."), field("Reason", reason)],
    action: { label: "Switch off", run: () => amend(w.name, { off: reason.value.trim() || "switched off in the console" }) },
  };
}

const switchOn = (w: Webhook): Sheet => ({
  title: `Switch ${w.name} on?`,
  content: note("It will first receive the queued events."),
  action: { label: "Switch on", run: () => amend(w.name, { off: "" }) },
});

const remove = (w: Webhook): Sheet => ({
  title: `Delete ${w.name}?`,
  content: note("Undelivered events will be lost."),
  action: { label: "Delete", danger: true, run: () => change("DELETE", path(w.name)).then(() => undefined) },
});

function attempts(deliveryAttempts: Attempt[]) {
  const item = (a: Attempt) =>
    el(
      "li",
      {},
      tag(`${a.status ?? "no response"}`, a.error ? "bad" : "good"),
      el("span", { class: "grow" }, `${plural(a.events, "event")} · ${a.took_ms} ms`),
      time(a.time),
      a.error && el("p", { class: "alarm" }, a.error),
    );
  return list(deliveryAttempts.map(item), "None yet.");
}

async function test(w: Webhook): Promise<Sheet> {
  const a = await change<Attempt>("POST", `${path(w.name)}/test`);
  return { title: `The test event was ${a.error ? "not " : ""}delivered`, content: attempts([a]) };
}

async function deliveries(w: Webhook): Promise<Sheet> {
  const answer = await get<{ deliveries: Attempt[] }>(`${path(w.name)}/deliveries`);
  return {
    title: `Deliveries to ${w.name}`,
    content: [note("The most recent requests from this federation process."), attempts(answer.deliveries)],
  };
}

function replay(w: Webhook): Sheet {
  const last = input({ type: "number", required: true, min: 1, max: 24 * 60, value: 10 });
  async function run(): Promise<Sheet> {
    const body = { last_ms: amount(last, MINUTE) };
    const { since, missing } = await change<{ since: string; missing?: string }>("POST", `${path(w.name)}/replay`, body);
    return {
      title: "Replay started",
      content: [el("p", {}, `Resending events since ${clock(since)}.`), missing && note(missing)],
    };
  }
  return {
    title: `Replay events to ${w.name}?`,
    content: [
      note("Events are resent with the same ids. New events are queued behind them."),
      field("How many minutes back?", last),
    ],
    action: { label: "Replay", run },
  };
}

function row(w: Webhook) {
  const control = (role: Role, label: string, open: () => void) =>
    may(role) && button(label, open, { "data-key": label.split(" ")[0] });
  const skipped = w.skipped?.[0];
  return el(
    "li",
    { "data-key": w.name },
    el(
      "div",
      { class: "grow" },
      el("p", {}, el("b", {}, w.name), " ", w.off ? [tag("off", "warn"), ` ${w.off}`] : tag("on", "good")),
      el("p", {}, w.url),
      skipped && el("p", { class: "alarm" }, `Last skipped event: ${skipped.id} (${skipped.reason})`),
      note(`${w.rooms.join(" ") || "all rooms"} · ${w.events.join(" ") || "all events but message.*"}`),
    ),
    buttons(
      control("operator", "Test", () => ask(() => test(w))),
      control("operator", "Deliveries", () => ask(() => deliveries(w))),
      !w.off && control("operator", "Replay", () => ask(replay(w))),
      control("admin", "Keys", () => ask(async () => keys(await get(path(w.name))))),
      control("admin", "Change", () => ask(edit(w))),
      w.off ? control("admin", "Switch on", () => ask(switchOn(w))) : control("admin", "Switch off", () => ask(switchOff(w))),
      control("admin", "Delete", () => ask(remove(w))),
    ),
  );
}

export const webhooksPage = (life: AbortSignal) =>
  panel("Receivers", new Source(life, 3 * SECOND, all), (webhooks) => list(webhooks.map(row), "No webhooks yet."), {
    tools: may("admin") && button("Add a webhook", () => ask(edit())),
  });
