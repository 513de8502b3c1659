// webhooks.ts
var KIB = 1 << 10;
var MIB = 1 << 20;
var MINUTE = 6e4;
var $ = (id) => document.getElementById(id);
var path = (name) => `/v1/webhooks/${encodeURIComponent(name)}`;
var value = (name) => $(`hook-${name}`).value.trim();
var words = (name) => value(name).split(/\s+/).filter(Boolean);
var amount = (name, unit) => value(name) ? Math.round(Number(value(name)) * unit) : void 0;
var clock = (time) => new Date(time).toLocaleString();
var header = (line) => {
  const [name = "", ...rest] = line.split(":");
  return { name: name.trim(), value: rest.join(":").trim() };
};
var explain = (e) => [e.message, e.hint].filter(Boolean).join(". ");
function webhookSection({ api, el, fill, may, plural, audit }) {
  const dialog = $("hook-dialog");
  const submit = $("hook-do");
  let sheet;
  let shown = "";
  const note = (text) => el("p", { class: "soft" }, text);
  const field = (name, label, attributes) => el(
    "label",
    {},
    el("span", { class: "soft" }, label),
    el("input", { id: `hook-${name}`, spellcheck: "false", ...attributes })
  );
  function show(next) {
    sheet = next;
    $("hook-title").textContent = next?.title ?? "";
    $("hook-content").replaceChildren(...next?.content.filter((e) => e !== null) ?? []);
    $("hook-failure").textContent = "";
    $("hook-close").textContent = next?.action ? "cancel" : "close";
    submit.hidden = !next?.action;
    submit.disabled = false;
    submit.textContent = next?.action?.label ?? "";
    if (!next) dialog.close();
    else if (!dialog.open) dialog.showModal();
    dialog.querySelector("input")?.focus();
  }
  async function advance(step) {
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
  async function change(name, changes) {
    const { url, rooms, events, off } = await api("GET", path(name));
    await api("PUT", path(name), { url, rooms, events, off, ...changes });
  }
  async function add(name, settings) {
    const { webhooks } = await api("GET", "/v1/webhooks");
    if (webhooks.some((w) => w.name === name)) throw new Error(`A webhook named ${name} already exists. Choose another name.`);
    return keys(await api("PUT", path(name), settings));
  }
  const edit = (w) => ({
    title: w ? `Change ${w.name}` : "Add a webhook",
    content: [
      w ? null : field("name", "Name: letters, digits, - and _", { required: "", pattern: "[\\w\\-]+" }),
      field("url", "Receiver URL", { required: "", value: w?.url, placeholder: "https://example.com/barrage" }),
      field("rooms", "Rooms, such as live:* lobby", { value: w?.rooms.join(" "), placeholder: "all" }),
      field("events", "Events, such as member.left message.published", {
        value: w?.events.join(" "),
        placeholder: "all but message.*"
      }),
      field("keep", "Events kept per shard, in MiB", {
        type: "number",
        min: 1,
        step: "any",
        value: w && w.keep_bytes / MIB,
        placeholder: "default"
      }),
      field("age", "Replay window, in minutes", {
        type: "number",
        min: 0,
        step: "any",
        value: w && w.replay_ms / MINUTE,
        placeholder: "default"
      }),
      field("body", "Largest request, in KiB", {
        type: "number",
        min: 4,
        step: "any",
        value: w && w.max_body_bytes / KIB,
        placeholder: "default"
      }),
      el(
        "label",
        {},
        el("span", { class: "soft" }, "Headers, one Name: value per line. REDACTED keeps a value"),
        el(
          "textarea",
          { id: "hook-headers", spellcheck: "false" },
          w?.headers.map((h) => `${h.name}: ${h.value}`).join("\n") ?? null
        )
      )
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
          headers: value("headers").split(/\s*\n\s*/).filter(Boolean).map(header)
        };
        return w ? change(w.name, settings) : add(value("name"), settings);
      }
    }
  });
  const keys = (w) => ({
    title: `Keys for ${w.name}`,
    content: [
      note("The receiver verifies signatures with either key."),
      field("public", "Public key", { readonly: "", value: w.public_key }),
      field("secret", "Secret", { readonly: "", value: w.secret })
    ]
  });
  const switchOff = (w) => ({
    title: `Switch ${w.name} off?`,
    content: [
      note("Its events wait for up to 24 hours, and are sent when you switch it on again."),
      field("off", "Why?", { maxlength: 80 })
    ],
    action: { label: "switch off", run: () => change(w.name, { off: value("off") || "switched off in the console" }) }
  });
  const switchOn = (w) => ({
    title: `Switch ${w.name} on?`,
    content: [note("It will first receive the events that have waited.")],
    action: { label: "switch on", run: () => change(w.name, { off: "" }) }
  });
  const remove = (w) => ({
    title: `Delete ${w.name}?`,
    content: [note("Undelivered events will be lost.")],
    action: { label: "delete", run: () => api("DELETE", path(w.name)).then(() => void 0) }
  });
  function attempts(all) {
    const list = el("ol", { class: "list" });
    const item = (a) => el(
      "li",
      {},
      el("b", {}, `${a.status ?? "no response"}`),
      el("span", { class: "soft" }, `${plural(a.events, "event")} · ${a.took_ms} ms`),
      el("time", { class: "right", datetime: a.time }, clock(a.time)),
      a.error ? el("span", { class: "detail alarm" }, a.error) : null
    );
    fill(list, all.map(item), "None yet.");
    return list;
  }
  async function test(w) {
    const a = await api("POST", `${path(w.name)}/test`);
    return { title: `The test event was ${a.error ? "not " : ""}delivered`, content: [attempts([a])] };
  }
  async function deliveries(w) {
    const answer = await api("GET", `${path(w.name)}/deliveries`);
    return {
      title: `Deliveries to ${w.name}`,
      content: [note("The most recent requests from this federation process."), attempts(answer.deliveries)]
    };
  }
  const replay = (w) => ({
    title: `Replay events to ${w.name}?`,
    content: [
      note("Events are resent with the same ids. New events are queued behind them."),
      field("last", "How many minutes back?", { type: "number", required: "", min: 1, max: 24 * 60, value: 10 })
    ],
    action: {
      label: "replay",
      async run() {
        const r = await api("POST", `${path(w.name)}/replay`, {
          last_ms: amount("last", MINUTE)
        });
        return {
          title: "Replay started",
          content: [el("p", {}, `Resending events since ${clock(r.since)}.`), r.missing ? note(r.missing) : null]
        };
      }
    }
  });
  function row(w) {
    const button = (role, label, open) => {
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
        w.skipped?.[0] ? el("span", { class: "detail alarm" }, `Last skipped event: ${w.skipped[0].id} (${w.skipped[0].reason})`) : null,
        el(
          "span",
          { class: "wide" },
          `${w.rooms.join(" ") || "all rooms"} · ${w.events.join(" ") || "all events but message.*"}`
        )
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
        button("admin", "delete", remove)
      )
    );
  }
  function draw(webhooks, none) {
    const text = JSON.stringify([webhooks, none, may("admin")]);
    if (text === shown) return;
    shown = text;
    $("hook-add").hidden = !may("admin");
    fill($("webhooks"), webhooks.map(row), none);
  }
  async function refresh() {
    if (!may("operator")) return draw([], "This needs the role operator.");
    try {
      const { webhooks } = await api("GET", "/v1/webhooks");
      if (may("operator")) draw(webhooks, "No webhooks yet.");
    } catch (e) {
      draw([], explain(e));
    }
  }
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
export {
  webhookSection
};
