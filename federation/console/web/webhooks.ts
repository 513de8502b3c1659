// The console's webhooks section. Operators can list, test and replay webhooks; admins can also edit them.
// "make gen" builds page/webhooks.js from this file.

/** What the rest of the console provides. */
interface Page {
  api<T>(method: string, path: string, body?: object): Promise<T>;
  el(tag: string, attributes?: object, ...children: (Node | string | null)[]): HTMLElement;
  fill(list: HTMLElement, items: HTMLElement[], none: string): void;
  may(role: string): boolean;
  plural(n: number, one: string): string;
  audit(): void;
}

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

/** The dialog's content. Its action may return another sheet; otherwise the dialog closes. */
interface Sheet {
  title: string;
  content: (HTMLElement | null)[];
  action?: { label: string; run(): Promise<Sheet | undefined> };
}

const KIB = 1 << 10;
const MIB = 1 << 20;
const MINUTE = 60_000;

const $ = <T extends HTMLElement>(id: string) => document.getElementById(id) as T;
const path = (name: string) => `/v1/webhooks/${encodeURIComponent(name)}`;
const value = (name: string) => $<HTMLInputElement>(`hook-${name}`).value.trim();
const words = (name: string) => value(name).split(/\s+/).filter(Boolean);
const amount = (name: string, unit: number) => (value(name) ? Math.round(Number(value(name)) * unit) : undefined);
const clock = (time: string) => new Date(time).toLocaleString();
const header = (line: string) => {
  const [name = "", ...rest] = line.split(":");
  return { name: name.trim(), value: rest.join(":").trim() };
};
const explain = (e: unknown) => [(e as Error).message, (e as { hint?: string }).hint].filter(Boolean).join(". ");

export function webhookSection({ api, el, fill, may, plural, audit }: Page) {
  const dialog = $<HTMLDialogElement>("hook-dialog");
  const submit = $<HTMLButtonElement>("hook-do");
  let sheet: Sheet | undefined; // currently in the dialog
  let shown = ""; // the data of the list currently on the page

  const note = (text: string) => el("p", { class: "soft" }, text);
  const field = (name: string, label: string, attributes: object) =>
    el(
      "label",
      {},
      el("span", { class: "soft" }, label),
      el("input", { id: `hook-${name}`, spellcheck: "false", ...attributes }),
    );

  function show(next?: Sheet) {
    sheet = next;
    $("hook-title").textContent = next?.title ?? "";
    $("hook-content").replaceChildren(...(next?.content.filter((e) => e !== null) ?? []));
    $("hook-failure").textContent = "";
    $("hook-close").textContent = next?.action ? "cancel" : "close";
    submit.hidden = !next?.action;
    submit.disabled = false;
    submit.textContent = next?.action?.label ?? "";
    if (!next) dialog.close();
    else if (!dialog.open) dialog.showModal();
    dialog.querySelector("input")?.focus();
  }

  // advance shows the result of a step, unless the dialog was closed in the meantime.
  async function advance(step: () => Promise<Sheet | undefined> | Sheet) {
    const from = sheet;
    submit.disabled = true;
    try {
      const next = await step();
      if (sheet === from) show(next);
    } catch (e) {
      if (sheet !== from) return;
      $("hook-failure").textContent = explain(e);
      submit.disabled = false;
    }
  }

  // change rereads the webhook first, to preserve edits that others made since the list was drawn.
  async function change(name: string, changes: object): Promise<undefined> {
    const { url, rooms, events, off } = await api<Webhook>("GET", path(name));
    await api("PUT", path(name), { url, rooms, events, off, ...changes });
  }

  async function add(name: string, settings: object) {
    const { webhooks } = await api<{ webhooks: Webhook[] }>("GET", "/v1/webhooks");
    if (webhooks.some((w) => w.name === name)) throw new Error(`A webhook named ${name} already exists. Choose another name.`);
    return keys(await api("PUT", path(name), settings));
  }

  const edit = (w?: Webhook): Sheet => ({
    title: w ? `Change ${w.name}` : "Add a webhook",
    content: [
      w ? null : field("name", "Name: letters, digits, - and _", { required: "", pattern: "[\\w\\-]+" }),
      field("url", "Receiver URL", { required: "", value: w?.url, placeholder: "https://example.com/barrage" }),
      field("rooms", "Rooms, such as live:* lobby", { value: w?.rooms.join(" "), placeholder: "all" }),
      field("events", "Events, such as member.left message.published", {
        value: w?.events.join(" "),
        placeholder: "all but message.*",
      }),
      field("keep", "Events kept per shard, in MiB", {
        type: "number",
        min: 1,
        step: "any",
        value: w && w.keep_bytes / MIB,
        placeholder: "default",
      }),
      field("age", "Replay window, in minutes", {
        type: "number",
        min: 0,
        step: "any",
        value: w && w.replay_ms / MINUTE,
        placeholder: "default",
      }),
      field("body", "Largest request, in KiB", {
        type: "number",
        min: 4,
        step: "any",
        value: w && w.max_body_bytes / KIB,
        placeholder: "default",
      }),
      el(
        "label",
        {},
        el("span", { class: "soft" }, "Headers, one Name: value per line. REDACTED keeps a value"),
        el(
          "textarea",
          { id: "hook-headers", spellcheck: "false" },
          w?.headers.map((h) => `${h.name}: ${h.value}`).join("\n") ?? null,
        ),
      ),
    ],
    action: {
      label: "save",
      run() {
        const settings = {
          url: value("url"),
          rooms: words("rooms"),
          events: words("events"),
          keep_bytes: amount("keep", MIB),
          replay_ms: amount("age", MINUTE),
          max_body_bytes: amount("body", KIB),
          headers: value("headers")
            .split(/\s*\n\s*/)
            .filter(Boolean)
            .map(header),
        };
        return w ? change(w.name, settings) : add(value("name"), settings);
      },
    },
  });

  const keys = (w: Webhook): Sheet => ({
    title: `Keys for ${w.name}`,
    content: [
      note("The receiver verifies signatures with either key."),
      field("public", "Public key", { readonly: "", value: w.public_key }),
      field("secret", "Secret", { readonly: "", value: w.secret }),
    ],
  });

  const switchOff = (w: Webhook): Sheet => ({
    title: `Switch ${w.name} off?`,
    content: [
      note("Its events wait for up to 24 hours, and are sent when you switch it on again."),
      field("off", "Why?", { maxlength: 80 }),
    ],
    action: { label: "switch off", run: () => change(w.name, { off: value("off") || "switched off in the console" }) },
  });

  const switchOn = (w: Webhook): Sheet => ({
    title: `Switch ${w.name} on?`,
    content: [note("It will first receive the events that have waited.")],
    action: { label: "switch on", run: () => change(w.name, { off: "" }) },
  });

  const remove = (w: Webhook): Sheet => ({
    title: `Delete ${w.name}?`,
    content: [note("Undelivered events will be lost.")],
    action: { label: "delete", run: () => api("DELETE", path(w.name)).then(() => undefined) },
  });

  function attempts(all: Attempt[]) {
    const list = el("ol", { class: "list" });
    const item = (a: Attempt) =>
      el(
        "li",
        {},
        el("b", {}, `${a.status ?? "no response"}`),
        el("span", { class: "soft" }, `${plural(a.events, "event")} · ${a.took_ms} ms`),
        el("time", { class: "right", datetime: a.time }, clock(a.time)),
        a.error ? el("span", { class: "detail alarm" }, a.error) : null,
      );
    fill(list, all.map(item), "None yet.");
    return list;
  }

  async function test(w: Webhook): Promise<Sheet> {
    const a = await api<Attempt>("POST", `${path(w.name)}/test`);
    return { title: `The test event was ${a.error ? "not " : ""}delivered`, content: [attempts([a])] };
  }

  async function deliveries(w: Webhook): Promise<Sheet> {
    const answer = await api<{ deliveries: Attempt[] }>("GET", `${path(w.name)}/deliveries`);
    return {
      title: `Deliveries to ${w.name}`,
      content: [note("The most recent requests from this federation process."), attempts(answer.deliveries)],
    };
  }

  const replay = (w: Webhook): Sheet => ({
    title: `Replay events to ${w.name}?`,
    content: [
      note("Events are resent with the same ids. New events are queued behind them."),
      field("last", "How many minutes back?", { type: "number", required: "", min: 1, max: 24 * 60, value: 10 }),
    ],
    action: {
      label: "replay",
      async run() {
        const r = await api<{ since: string; missing?: string }>("POST", `${path(w.name)}/replay`, {
          last_ms: amount("last", MINUTE),
        });
        return {
          title: "Replay started",
          content: [el("p", {}, `Resending events since ${clock(r.since)}.`), r.missing ? note(r.missing) : null],
        };
      },
    },
  });

  function row(w: Webhook) {
    const button = (role: string, label: string, open: (w: Webhook) => Promise<Sheet> | Sheet) => {
      const onclick = () => {
        show({ title: `${w.name}: ${label} …`, content: [] });
        advance(() => open(w));
      };
      return may(role) ? el("button", { type: "button", onclick }, label) : null;
    };
    const state = w.off ? "off" : "on";
    return el(
      "li",
      { "data-webhook": w.name, "data-state": state },
      el(
        "div",
        { class: "about" },
        el("b", {}, w.name),
        el("span", { class: "state" }, state),
        w.off ? el("span", { class: "soft" }, w.off) : null,
        el("span", { class: "detail" }, w.url),
        w.skipped?.[0]
          ? el("span", { class: "detail alarm" }, `Last skipped event: ${w.skipped[0].id} (${w.skipped[0].reason})`)
          : null,
        el(
          "span",
          { class: "wide" },
          `${w.rooms.join(" ") || "all rooms"} · ${w.events.join(" ") || "all events but message.*"}`,
        ),
      ),
      el(
        "div",
        { class: "buttons" },
        button("operator", "test", test),
        button("operator", "deliveries", deliveries),
        w.off ? null : button("operator", "replay", replay),
        button("admin", "keys", async () => keys(await api("GET", path(w.name)))),
        button("admin", "change", edit),
        w.off ? button("admin", "switch on", switchOn) : button("admin", "switch off", switchOff),
        button("admin", "delete", remove),
      ),
    );
  }

  function draw(webhooks: Webhook[], none: string) {
    const text = JSON.stringify([webhooks, none, may("admin")]);
    if (text === shown) return; // redrawing could replace a button while the user clicks it
    shown = text;
    $("hook-add").hidden = !may("admin");
    fill($("webhooks"), webhooks.map(row), none);
  }

  async function refresh() {
    if (!may("operator")) return draw([], "This needs the role operator.");
    try {
      const { webhooks } = await api<{ webhooks: Webhook[] }>("GET", "/v1/webhooks");
      if (may("operator")) draw(webhooks, "No webhooks yet."); // the user may have signed out in the meantime
    } catch (e) {
      draw([], explain(e));
    }
  }

  // clear removes data that the next user may not be allowed to see.
  function clear() {
    show();
    draw([], "");
  }

  $("hook-add").addEventListener("click", () => show(edit()));
  $("hook-close").addEventListener("click", () => show());
  dialog.addEventListener("cancel", () => show());
  $("hook-form").addEventListener("submit", async (event) => {
    event.preventDefault();
    if (!sheet?.action) return;
    await advance(sheet.action.run);
    refresh();
    audit();
  });
  return { refresh, clear };
}
