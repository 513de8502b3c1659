// Code generated from federation/console/web by "make gen". DO NOT EDIT.

// session.ts
var KEY = "barrage-admin-token";
var ROLES = ["viewer", "moderator", "operator", "admin"];
var session = {
  me: void 0,
  /** Called when the API refuses the token. */
  onExpired() {
  },
  get token() {
    return sessionStorage.getItem(KEY) ?? "";
  },
  set token(token) {
    if (token) sessionStorage.setItem(KEY, token);
    else sessionStorage.removeItem(KEY);
  }
};
var may = (role) => session.me !== void 0 && ROLES.indexOf(session.me.role) >= ROLES.indexOf(role);

// ui/format.ts
var SECOND = 1e3;
var MINUTE = 60 * SECOND;
var HOUR = 60 * MINUTE;
var DAY = 24 * HOUR;
function number(n, unit = "") {
  if (n === null || n === void 0) return "–";
  return n.toLocaleString("en", { maximumFractionDigits: n < 10 ? 1 : 0 }) + unit;
}
var short = (n) => n.toLocaleString("en", { notation: "compact", maximumFractionDigits: 1 });
var plural = (n, one) => `${number(n)} ${one}${n === 1 ? "" : "s"}`;
var capital = (text2) => text2.charAt(0).toUpperCase() + text2.slice(1);
function duration(ms) {
  if (ms >= 2 * DAY) return `${Math.floor(ms / DAY)} days`;
  if (ms >= 2 * HOUR) return `${Math.floor(ms / HOUR)} h`;
  if (ms >= 2 * MINUTE) return `${Math.floor(ms / MINUTE)} min`;
  return `${Math.max(0, Math.round(ms / SECOND))} s`;
}
var ago = (time2) => `${duration(Date.now() - new Date(time2).getTime())} ago`;
function clock(time2) {
  const date = new Date(time2);
  const today = date.toDateString() === (/* @__PURE__ */ new Date()).toDateString();
  return date.toLocaleString(void 0, { dateStyle: today ? void 0 : "medium", timeStyle: "medium", hourCycle: "h23" });
}
function actor(id) {
  const parts = id.split("/");
  return id.startsWith("spiffe://") ? parts.slice(6).join("/") || (parts.at(-1) ?? id) : id;
}
var words = (text2) => text2.split(/[\s,]+/).filter(Boolean);
var lines = (text2) => text2.split("\n").map((line) => line.trim()).filter(Boolean);

// api.ts
var READ_TIMEOUT = 12 * SECOND;
var CHANGE_TIMEOUT = 30 * SECOND;
var ApiError = class extends Error {
  constructor(status, code, message, hint) {
    super(message);
    this.status = status;
    this.code = code;
    this.hint = hint;
  }
  status;
  code;
  hint;
};
function explain(error) {
  const parts = error instanceof ApiError ? [error.message, error.hint] : [error instanceof Error ? error.message : `${error}`];
  return parts.flatMap((part) => part ? capital(part.replace(/\.?$/, ".")) : []).join(" ");
}
async function send(path3, init = {}, token = session.token) {
  const headers = { "Content-Type": "application/json", ...token && { Authorization: `Bearer ${token}` } };
  const response = await fetch(path3, { cache: "no-store", headers, ...init }).catch((error) => {
    const cause = error.name === "TimeoutError" ? "the server did not respond in time" : "the server cannot be reached";
    throw new ApiError(0, "unreachable", cause, init.method && token && "check whether the change was made before you try again");
  });
  if (response.ok) return response;
  const problem = await response.json().catch(() => ({}));
  if (response.status === 401 && token && token === session.token) session.onExpired();
  throw new ApiError(response.status, problem.code, problem.message ?? `the server returned ${response.status}`, problem.hint);
}
function withQuery(path3, query) {
  const given = Object.entries(query).flatMap(([name, value]) => [value].flat().flatMap((v) => v ? [[name, String(v)]] : []));
  return given.length ? `${path3}?${new URLSearchParams(given)}` : path3;
}
async function get(path3, query = {}, token) {
  return (await send(withQuery(path3, query), { signal: AbortSignal.timeout(READ_TIMEOUT) }, token)).json();
}
async function change(method, path3, body, token) {
  return (await send(path3, { method, body: JSON.stringify(body), signal: AbortSignal.timeout(CHANGE_TIMEOUT) }, token)).json();
}
var ifMissing = (value) => (error) => {
  if (error instanceof ApiError && error.status === 404) return value;
  throw error;
};
var roomPath = (room, part = "") => `v1/rooms/${encodeURIComponent(room)}${part && `/${part}`}`;

// oidc.ts
var ATTEMPT = "barrage-sign-in";
var SIGN_OUT = "barrage-sign-out";
var redirect_uri = location.origin + location.pathname;
var channel = new BroadcastChannel(ATTEMPT);
async function start(again) {
  return { ...await change("POST", "signin/start", { redirect_uri, again }, ""), hash: location.hash };
}
async function finish({ nonce, verifier }, answer) {
  if (answer.has("error")) {
    const cause = [answer.get("error"), answer.get("error_description")].filter(Boolean).join(": ");
    throw new Error(`The identity provider did not sign you in (${cause})`);
  }
  const body = { redirect_uri, nonce, verifier, code: answer.get("code"), iss: answer.get("iss") ?? "" };
  const { token, sign_out_url } = await change("POST", "signin/finish", body, "");
  if (sign_out_url) sessionStorage.setItem(SIGN_OUT, sign_out_url);
  return token;
}
async function signInHere(again) {
  const attempt = await start(again);
  sessionStorage.setItem(ATTEMPT, JSON.stringify(attempt));
  location.assign(attempt.url);
}
async function signInBeside() {
  const popup = window.open("", "_blank", "popup,width=520,height=680");
  if (!popup) throw new Error("The browser has blocked the sign-in window. Allow pop-ups for this page, or reload it");
  const attempt = await start(false).catch((error) => {
    popup.close();
    throw error;
  });
  popup.opener = null;
  popup.location.assign(attempt.url);
  return new Promise((resolve) => {
    channel.onmessage = ({ data: data2 }) => {
      const answer = new URLSearchParams(data2);
      if (answer.get("state") !== attempt.state) return;
      channel.onmessage = null;
      channel.postMessage(`taken ${attempt.state}`);
      resolve(finish(attempt, answer));
    };
  });
}
var TAB_TIMEOUT = 2e3;
async function returned() {
  const answer = new URLSearchParams(location.search);
  if (!answer.has("state")) return void 0;
  const attempt = JSON.parse(sessionStorage.getItem(ATTEMPT) ?? "null");
  sessionStorage.removeItem(ATTEMPT);
  history.replaceState(null, "", location.pathname + (attempt?.hash ?? ""));
  if (attempt && attempt.state === answer.get("state")) return finish(attempt, answer);
  channel.postMessage(answer.toString());
  const taken = await new Promise((resolve) => {
    channel.onmessage = ({ data: data2 }) => data2 === `taken ${answer.get("state")}` && resolve(true);
    setTimeout(resolve, TAB_TIMEOUT, false);
  });
  if (!taken) throw new Error("This sign-in was not started in this tab, or has expired. Sign in again");
  window.close();
  throw new Error("The sign-in continues in the console's first tab. You can close this window");
}
function takeSignOutAddress() {
  const address = sessionStorage.getItem(SIGN_OUT);
  sessionStorage.removeItem(SIGN_OUT);
  return address;
}

// ui/dom.ts
function nodes(child) {
  if (Array.isArray(child)) return child.flatMap(nodes);
  if (!child) return [];
  return [typeof child === "string" ? document.createTextNode(child) : child];
}
function build(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === "function") Object.assign(element, { [name]: value });
    else if (value === true) element.setAttribute(name, "");
    else if (value !== false && value !== null && value !== void 0) element.setAttribute(name, String(value));
  }
  element.append(...nodes(children));
  return element;
}
var el = (tag2, attributes = {}, ...children) => build(document.createElement(tag2), attributes, children);
var svg = (tag2, attributes = {}, ...children) => build(document.createElementNS("http://www.w3.org/2000/svg", tag2), attributes, children);
var fill = (parent, ...children) => parent.replaceChildren(...nodes(children));
function update(parent, ...children) {
  const focused = document.activeElement;
  const inside = focused instanceof HTMLElement && parent.contains(focused);
  patchChildren(parent, nodes(children));
  if (inside && document.activeElement !== focused) {
    (focused.isConnected ? focused : parent.closest("section"))?.focus({ preventScroll: true });
  }
}
var keyOf = (node) => `${node.nodeName} ${node instanceof Element ? node.getAttribute("data-key") ?? "" : ""}`;
function patchChildren(parent, wanted) {
  const unused = /* @__PURE__ */ new Map();
  for (const node of parent.childNodes) unused.set(keyOf(node), [...unused.get(keyOf(node)) ?? [], node]);
  const result = wanted.map((next) => {
    const old = unused.get(keyOf(next))?.shift();
    return old ? patch(old, next) : next;
  });
  for (const node of [...unused.values()].flat()) node.remove();
  for (const [i, node] of result.entries()) {
    if (parent.childNodes[i] !== node) parent.insertBefore(node, parent.childNodes[i] ?? null);
  }
}
function patch(old, next) {
  if (old.nodeValue !== next.nodeValue) old.nodeValue = next.nodeValue;
  if (!(old instanceof Element && next instanceof Element)) return old;
  for (const name of old.getAttributeNames()) if (!next.hasAttribute(name)) old.removeAttribute(name);
  for (const { name, value } of next.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  if (old instanceof HTMLElement && next instanceof HTMLElement) old.onclick = next.onclick;
  patchChildren(old, [...next.childNodes]);
  return old;
}

// ui/parts.ts
var button = (label, onclick, attributes = {}) => el("button", { type: "button", onclick, ...attributes }, label);
var tag = (text2, tone = "plain") => el("span", { class: `tag ${tone}` }, text2);
var note = (...text2) => el("p", { class: "soft" }, text2);
var empty = (text2) => el("p", { class: "empty" }, text2);
var buttons = (...all2) => el("div", { class: "buttons" }, all2);
var figure = (label, value) => el("div", {}, el("dt", {}, label), el("dd", {}, value));
var time = (at) => el("time", { datetime: new Date(at).toISOString() }, clock(at));
var userText = (text2, kind = "") => text2 ? el("bdi", { class: kind }, text2) : null;
var roomAddress = (room) => `#/rooms/${encodeURIComponent(room).replaceAll("%3A", ":")}`;
var roomLink = (room) => el("a", { href: roomAddress(room) }, room);
var field = (label, control, help) => el("div", { class: "field" }, el("label", {}, el("span", {}, label), control), help && el("small", {}, help));
var input = (attributes = {}) => el("input", { spellcheck: "false", autocomplete: "off", ...attributes });
var check = (label, box) => el("label", { class: "check" }, box, label);
var select = (options, attributes = {}) => el(
  "select",
  attributes,
  Object.entries(options).map(([value, label]) => el("option", { value }, label))
);
var list = (items, none) => items.length ? el("ol", { class: "list" }, items) : empty(none);
function table(headings, rows, none) {
  if (rows.length === 0) return empty(none);
  const columns = headings.map((h) => ({ label: h.replace("#", ""), kind: h.startsWith("#") && "number" }));
  const head = columns.map((c) => el("th", { scope: "col", class: c.kind }, c.label));
  const cell = (content2, i) => el("td", { class: columns[i]?.kind, "data-label": columns[i]?.label }, content2);
  const body = rows.map((row6) => el("tr", { "data-key": row6.key }, row6.cells.map(cell)));
  return el("table", {}, el("thead", {}, el("tr", {}, head)), el("tbody", {}, body));
}

// ui/live.ts
var GRACE = 5 * SECOND;
var sources = /* @__PURE__ */ new Set();
var painters = /* @__PURE__ */ new Set();
function refreshAll() {
  for (const source of sources) source.refresh();
}
function paintAll() {
  for (const paint of painters) paint();
}
setInterval(paintAll, SECOND);
document.addEventListener("visibilitychange", () => {
  paintAll();
  if (!document.hidden) refreshAll();
});
function register(set, item, life) {
  set.add(item);
  life.addEventListener("abort", () => set.delete(item));
}
var Source = class {
  constructor(life, every, load, outdated = () => void 0) {
    this.life = life;
    this.every = every;
    this.load = load;
    this.outdated = outdated;
    register(sources, this, life);
    queueMicrotask(() => this.refresh());
  }
  life;
  every;
  load;
  outdated;
  data;
  /** When data was current, by the wall clock, which also runs while the computer sleeps. */
  at = Date.now();
  failure = "";
  attempt = 0;
  timer = 0;
  listeners = [];
  /** Reads now. The answers to earlier requests are ignored. */
  async refresh() {
    clearTimeout(this.timer);
    if (this.life.aborted || document.hidden) return;
    const attempt = ++this.attempt;
    const began = Date.now();
    try {
      const data2 = await this.load();
      if (attempt !== this.attempt) return;
      this.data = data2;
      this.failure = this.outdated(data2) ?? "";
      if (!this.failure) this.at = Math.min(Date.now(), began + GRACE);
    } catch (error) {
      if (attempt !== this.attempt) return;
      this.failure = explain(error);
    }
    if (this.life.aborted) return;
    this.timer = setTimeout(() => this.refresh(), this.every);
    for (const listener of this.listeners) listener();
    paintAll();
  }
  /** Drops the data, which no longer answers the question, and reads again. */
  restart() {
    this.data = void 0;
    this.failure = "";
    this.at = Date.now();
    paintAll();
    this.refresh();
  }
  /** Calls listener after every request. */
  listen(listener) {
    this.listeners.push(listener);
  }
  /** Why the data is stale; empty if it is not. */
  get problem() {
    return this.failure || (Date.now() - this.at > this.every + GRACE ? "Waiting for the server to respond." : "");
  }
};
function frame({ title, sources: sources2, tools, kind = "" }, body, draw2 = () => {
}) {
  const age = el("span", { class: "age" });
  const reason = el("p", { class: "reason" });
  const head = el("header", {}, el("h2", {}, title), age, el("div", { class: "tools" }, tools));
  const content2 = el("div", { class: "body" }, body);
  const section = el("section", { class: `panel ${kind}`, "aria-label": title, tabindex: -1 }, head, reason, content2);
  function paint() {
    const stale = sources2.find((s) => s.problem);
    const loading = sources2.some((s) => s.data === void 0);
    section.dataset.fresh = stale ? "stale" : loading ? "loading" : "live";
    if (!stale) update(age, loading ? "Loading" : "Live");
    else update(age, stale.data === void 0 ? "No data" : `Stale: ${duration(Date.now() - stale.at)} old`);
    update(reason, stale?.problem);
    draw2();
  }
  register(painters, paint, sources2[0].life);
  paint();
  return section;
}
function panel(title, source, draw2, more = {}) {
  const body = el("div", { class: "content" });
  return frame(
    { title, sources: [source], ...more },
    body,
    () => update(body, source.data === void 0 ? empty(source.problem ? "Nothing to show." : "Loading…") : draw2(source.data))
  );
}

// ui/pages.ts
var Pages = class {
  constructor(changed) {
    this.changed = changed;
  }
  changed;
  cursors = [];
  get cursor() {
    return this.cursors.at(-1);
  }
  reset() {
    this.go([]);
  }
  /** next is the cursor of the following page, if there is one. */
  controls(next, back = "Previous", forward = "Next") {
    const { cursors } = this;
    if (!next && cursors.length === 0) return null;
    return buttons(
      cursors.length > 0 && button(back, () => this.go(cursors.slice(0, -1)), { "data-key": "back" }),
      next && button(forward, () => this.go([...cursors, next]), { "data-key": "forward" })
    );
  }
  go(cursors) {
    this.cursors = cursors;
    this.changed();
  }
};

// audit.ts
var KINDS = {
  "": "All",
  "ban unban": "Bans",
  "mute unmute": "Mutes",
  "retract retract_own purge clear": "Removed messages",
  "approve deny": "Review decisions",
  "out disconnect_user": "Disconnected users",
  "read_history read_members read_review export": "Reads and exports",
  "configure slow": "Room settings",
  "put_policies put_filter remove_filter filter_refused": "Policies and word lists",
  "put_region pause_rebalancing resume_rebalancing": "Regions",
  "change_placement remove_placement placement_confined pause_placements resume_placements": "Placements",
  "request_split cancel_split split hand_over reassign_shard move_shard": "Shards",
  "put_drill end_drill": "Drills",
  "put_webhook remove_webhook replay_webhook": "Webhooks",
  "put_event remove_event": "Announced events",
  "put_edge remove_edge edge_lapsed": "Edges",
  "init put_node remove_node raise_level backup restore": "Core nodes and backups"
};
var row = (r) => el("li", { "data-key": `${r.shard}.${r.index}` }, time(r.time_ms), el("bdi", { class: "grow", title: r.actor }, r.summary));
function auditPage(life, query) {
  const boxes = { room: input(), user: input(), actor: input(), action: select(KINDS) };
  for (const [name, box] of Object.entries(boxes)) box.value = query.get(name) ?? "";
  const read = () => Object.fromEntries(Object.entries(boxes).map(([name, box]) => [name, box.value.trim()]));
  let filters = read();
  const pages2 = new Pages(() => source.restart());
  const source = new Source(
    life,
    15 * SECOND,
    () => get("v1/audit", {
      ...filters,
      action: filters.action?.split(" "),
      before_ms: pages2.cursor
    })
  );
  const apply = (event) => {
    event.preventDefault();
    filters = read();
    history.replaceState(null, "", withQuery("#/audit", filters));
    pages2.reset();
  };
  boxes.action.onchange = apply;
  return [
    el(
      "form",
      { class: "panel filters", role: "search", onsubmit: apply },
      field("Room", boxes.room),
      field("Affected user", boxes.user),
      field("Done by", boxes.actor),
      field("Kind of action", boxes.action),
      el("button", { type: "submit", class: "main" }, "Filter")
    ),
    panel(
      "Records",
      source,
      ({ records, more }) => [
        list(records.toReversed().map(row), "No record matches."),
        pages2.controls(more ? `${records[0]?.time_ms}` : void 0, "Newer", "Older")
      ],
      { kind: "audit" }
    )
  ];
}

// cluster/activity.ts
var SAMPLE_EVERY = 2 * SECOND;
var SPAN = 5 * MINUTE;
function watchActivity(life) {
  const source = new Source(life, SAMPLE_EVERY, () => get("v1/activity"));
  const activity = { source, samples: [] };
  source.listen(() => {
    const sample = { at: Date.now(), regions: source.problem ? [] : source.data?.regions ?? [] };
    activity.samples = [...activity.samples.filter((s) => s.at > sample.at - SPAN), sample];
  });
  return activity;
}

// cluster/graphs.ts
var WIDTH = 300;
var HEIGHT = 100;
var COLORS = 7;
var LONGEST_STEP = 3 * SAMPLE_EVERY;
var GRAPHS = [
  { title: "Messages published", figure: "published_per_s", unit: "/s" },
  { title: "Messages delivered", figure: "delivered_per_s", unit: "/s" },
  { title: "Clients", figure: "clients", unit: "" },
  { title: "Publish latency, p99", figure: "latency_p99_ms", unit: " ms", worst: true },
  { title: "Errors", figure: "errors_per_s", unit: "/s" },
  { title: "Refused messages", figure: "refused_per_s", unit: "/s" }
];
function ceiling(n) {
  const power = 10 ** Math.floor(Math.log10(Math.max(n, 1)));
  return power * ([1, 2, 4, 6].find((step) => step * power >= n) ?? 10);
}
function graph({ title, figure: figure2, unit, worst }, regions, samples) {
  const now = Date.now();
  const shown = samples.filter((s) => s.at > now - SPAN);
  const span = Math.max(1, Math.ceil((now - (shown[0]?.at ?? now)) / MINUTE)) * MINUTE;
  const top = ceiling(Math.max(0, ...shown.flatMap((s) => s.regions.map((r) => r[figure2] ?? 0))));
  function line({ name }, i) {
    let d = "";
    let previous = 0;
    for (const { at, regions: regions2 } of shown) {
      const value = regions2.find((r) => r.name === name)?.[figure2] ?? null;
      if (value !== null) {
        const point = `${(WIDTH * (1 - (now - at) / span)).toFixed(1)} ${(HEIGHT * (1 - value / top)).toFixed(1)}`;
        d += at - previous > LONGEST_STEP ? `M${point}h0` : `L${point}`;
      }
      previous = value === null ? 0 : at;
    }
    return svg("path", { d, class: `series-${i % COLORS}`, "data-key": name });
  }
  const known = regions.flatMap((r) => r[figure2] ?? []);
  const headline = known.length ? known.reduce((a, b) => worst ? Math.max(a, b) : a + b) : null;
  const label = `${title} in the last ${duration(span)}, on a scale up to ${number(top, unit)}`;
  const entry = (r, i) => el("li", { class: `series-${i % COLORS}` }, `${r.name} `, el("b", {}, number(r[figure2])));
  return el(
    "figure",
    { "data-figure": figure2 },
    el("figcaption", {}, el("span", {}, title), el("b", {}, number(headline, unit))),
    el(
      "div",
      { class: "plot" },
      el(
        "div",
        { class: "scale", "aria-hidden": "true" },
        [top, top / 2, 0].map((n) => el("span", {}, short(n)))
      ),
      svg(
        "svg",
        { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: "none", role: "img", "aria-label": label },
        svg("path", { class: "grid", d: [0, HEIGHT / 2, HEIGHT].map((y) => `M0 ${y}H${WIDTH}`).join("") }),
        regions.map(line)
      ),
      el("div", { class: "times", "aria-hidden": "true" }, el("span", {}, `${span / MINUTE} min ago`), el("span", {}, "now"))
    ),
    el("ul", { class: "legend" }, regions.map(entry))
  );
}
var graphsPanel = (activity) => panel("Traffic", activity.source, ({ regions }) => GRAPHS.map((g) => graph(g, regions, activity.samples)), { kind: "graphs" });

// cluster/forecast.ts
var WIDTH2 = 600;
var HEIGHT2 = 100;
var timeOfDay = (ms) => new Date(ms).toLocaleTimeString(void 0, { timeStyle: "short", hourCycle: "h23" });
function plot({ history: history2, forecast, step_ms }, label) {
  const times = [...history2, ...forecast].map((p) => p.time_ms);
  if (times.length < 2) return null;
  const [from, to] = [Math.min(...times), Math.max(...times)];
  const top = ceiling(Math.max(...history2.map((p) => p.load), ...forecast.map((p) => p.high)));
  const x = (ms) => (WIDTH2 * (ms - from) / (to - from)).toFixed(1);
  const point = (ms, load) => `${x(ms)} ${(HEIGHT2 * (1 - load / top)).toFixed(1)}`;
  const past = history2.map(
    (p, i) => `${history2[i - 1]?.time_ms === p.time_ms - step_ms ? "L" : "M"}${point(p.time_ms, p.load)}h0`
  );
  const origin = history2.filter((p) => p.time_ms + step_ms === forecast[0]?.time_ms).map((p) => point(p.time_ms, p.load));
  const line = (key) => [...origin, ...forecast.map((p) => point(p.time_ms, p[key]))];
  return [
    el(
      "div",
      { class: "plot" },
      el(
        "div",
        { class: "scale", "aria-hidden": "true" },
        [top, top / 2, 0].map((n) => el("span", {}, short(n)))
      ),
      svg(
        "svg",
        { viewBox: `0 0 ${WIDTH2} ${HEIGHT2}`, preserveAspectRatio: "none", role: "img", "aria-label": label },
        svg("path", { class: "grid", d: [0, HEIGHT2 / 2, HEIGHT2].map((y) => `M0 ${y}H${WIDTH2}`).join("") }),
        svg("path", { class: "series-0", d: past.join("") }),
        forecast[0] && [
          svg("path", { class: "grid", d: `M${x(Math.max(from, forecast[0].time_ms - step_ms))} 0V${HEIGHT2}` }),
          svg("path", { class: "series-1 interval", d: `M${[...line("high"), ...line("low").reverse()].join("L")}Z` }),
          svg("path", { class: "series-1 median", d: `M${line("median").join("L")}` })
        ]
      ),
      el(
        "div",
        { class: "times", "aria-hidden": "true" },
        [from, (from + to) / 2, to].map((ms) => el("span", {}, timeOfDay(ms)))
      )
    ),
    el(
      "ul",
      { class: "legend" },
      el("li", { class: "series-0" }, "Load, in connections"),
      el("li", { class: "series-1" }, "Forecast"),
      el("li", { class: "series-1 interval" }, "90 % interval")
    )
  ];
}
function forecastGraph(p) {
  const last = p.forecast.at(-1);
  const headline = last ? `${number(last.median)} at ${timeOfDay(last.time_ms)} (${number(last.low)} to ${number(last.high)})` : "–";
  const wanted = p.wanted_edges ? plural(p.wanted_edges, "edge") : `capacity for ${plural(p.wanted_load, "connection")}`;
  return el(
    "figure",
    { class: p.problem ? "forecast outdated" : "forecast", "data-key": p.cluster },
    el(
      "figcaption",
      {},
      el("span", {}, p.cluster ? `Forecast for ${p.cluster} ` : "Forecast ", p.sample && tag("sample history", "warn")),
      el("b", {}, headline)
    ),
    p.problem && el("p", { class: "warning" }, `${capital(p.problem)}. Its last report was ${duration(p.age_ms)} ago.`),
    plot(p, `The recent load and its forecast: ${headline}`),
    !p.problem && note(
      p.mode === "publish" ? `The predictor asks for ${wanted}.` : `The predictor would ask for ${wanted}, but its mode is ${p.mode}.`
    )
  );
}

// cluster/capacity.ts
var MAX_EVENTS = 50;
function region({ name, state: state2, clients, edges, failover, obstacles, predictors }, down) {
  return el(
    "article",
    { class: "capacity", "aria-label": name, "data-key": name },
    el(
      "div",
      { class: `region ${down ? "bad" : failover.safe ? "good" : "warn"}` },
      el("header", {}, el("h3", {}, name), tag(down ? "down" : state2, down ? "bad" : "plain")),
      el(
        "dl",
        {},
        figure("Clients", number(down ? null : clients)),
        figure("Edges", number(down ? null : edges)),
        figure("Capacity elsewhere", failover.unlimited_edges ? "no limit" : number(failover.free))
      ),
      !down && el(
        "ul",
        {},
        el("li", { class: "problem" }, `Could we lose this region? ${failover.safe ? "Yes" : "No"}.`),
        [...obstacles, failover].map(({ message }) => el("li", {}, `${capital(message)}.`))
      )
    ),
    el(
      "div",
      {},
      predictors.length ? predictors.map(forecastGraph) : empty(
        "No predictor has reported yet. If this persists, check the setting “predictors” and the log of this region's federation processes."
      )
    )
  );
}
function eventTable({ events }) {
  const start4 = (e) => e.next ? Date.parse(e.next.start) : Number.MAX_SAFE_INTEGER;
  const row6 = (e) => ({
    key: e.name,
    cells: [
      userText(e.name),
      e.region ?? "every region",
      e.next ? time(e.next.start) : e.problem ?? "over",
      e.next ? time(e.next.end) : "–",
      number(e.size)
    ]
  });
  const next = events.toSorted((a, b) => start4(a) - start4(b)).slice(0, MAX_EVENTS);
  return [
    table(
      ["Event", "Region", "Starts", "Ends", "#Expected load"],
      next.map(row6),
      "No event is announced through the admin API or barrage event."
    ),
    events.length > next.length && note(`These are the next ${next.length} of ${number(events.length)} events.`)
  ];
}
function capacityPage(life, { source: live }) {
  const capacity = new Source(
    life,
    3 * SECOND,
    () => get("v1/capacity"),
    ({ problem }) => problem && `${capital(problem)}. This is the last known state.`
  );
  const events = new Source(life, 10 * SECOND, () => get("v1/events"));
  const isDown = (name) => live.data?.regions.find((r) => r.name === name)?.health === "down";
  return [
    panel("Load and forecast", capacity, ({ regions, unknown_regions }) => [
      unknown_regions?.map(
        (name) => el("p", { class: "warning" }, `A predictor reports for the unknown region ${name}. Check its setting region.`)
      ),
      regions.map((r) => region(r, isDown(r.name)))
    ]),
    panel("Announced events", events, eventTable)
  ];
}

// ui/dialog.ts
function ask(first) {
  const section = document.activeElement?.closest("section");
  const dialog = el("dialog", { "aria-labelledby": "dialog-title" });
  dialog.onclose = () => {
    dialog.remove();
    if (document.activeElement === document.body) section?.focus({ preventScroll: true });
  };
  document.body.append(dialog);
  function show({ title, content: content2, action }) {
    if (!dialog.isConnected) return;
    const failure = el("p", { class: "alarm", role: "alert" });
    const close = button(action ? "Cancel" : "Close", () => dialog.close());
    const submit = action && el("button", { type: "submit", class: action.danger ? "danger" : "main" }, action.label);
    const form = el("form", {}, el("h2", { id: "dialog-title" }, title), content2, failure, buttons(close, submit));
    form.onsubmit = async (event) => {
      event.preventDefault();
      if (!action || form.ariaBusy) return;
      form.ariaBusy = "true";
      failure.textContent = "";
      try {
        const next = await action.run();
        if (next) show(next);
        else dialog.close();
      } catch (error) {
        if (dialog.open) failure.textContent = explain(error);
        else announce(explain(error), "bad");
      }
      form.ariaBusy = null;
      refreshAll();
    };
    fill(dialog, form);
    if (!dialog.open) dialog.showModal();
    (form.querySelector("input, select, textarea") ?? close).focus();
  }
  if (typeof first !== "function") return show(first);
  show({ title: "One moment", content: note("Waiting for the server.") });
  first().then(show, (error) => show({ title: "That did not work", content: el("p", { class: "alarm" }, explain(error)) }));
}
function closeDialogs() {
  for (const dialog of document.querySelectorAll("dialog")) dialog.close();
}
var NOTICE_MS = { good: 4e3, bad: 12e3 };
function announce(text2, tone = "good") {
  const notice2 = el("p", { class: tone }, text2);
  document.getElementById("notices")?.replaceChildren(notice2);
  setTimeout(() => notice2.remove(), NOTICE_MS[tone]);
}
async function act(done, change2) {
  await change2.then(
    () => announce(done),
    (error) => announce(explain(error), "bad")
  );
  refreshAll();
}

// cluster/drills.ts
var RETURN_TIME = 5 * SECOND;
var FAULTS = {
  region: "Take a region off the network",
  core: "Take a core node off the network",
  edge: "Take an edge off the network",
  partition: "Cut the link between two regions",
  slow: "Slow down the link between two regions"
};
function describe({ part, name, other, delay_ms, for_ms, reason }) {
  const link = `The link between ${name} and ${other}`;
  const fault = { partition: `${link} cut`, slow: `${link} slowed by ${delay_ms} ms` }[part] ?? `${part === "core" ? "Core node" : capital(part)} ${name} off the network`;
  return `${fault} for ${duration(for_ms)}${reason ? `: ${reason}` : ""}`;
}
function start2(regions) {
  const part = select(FAULTS);
  const name = select({}, { required: true });
  const other = select({});
  const seconds = input({ type: "number", required: true, min: 1, max: 120, value: 10 });
  const delay = input({ type: "number", required: true, min: 1, max: 2e3, value: 300 });
  const reason = input({ maxlength: 200 });
  const otherField = field("Second region", other);
  const delayField = field("Added to each round trip, in ms", delay);
  const options = (names2) => names2.map((n) => el("option", {}, n));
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
      field("Reason", reason, "It is shown in the audit log.")
    ],
    action: {
      label: "Start the drill",
      danger: true,
      async run() {
        await change("POST", "v1/drill", {
          part: part.value,
          name: name.value,
          other: otherField.hidden ? void 0 : other.value,
          for_ms: seconds.valueAsNumber * SECOND,
          delay_ms: delayField.hidden ? void 0 : delay.valueAsNumber,
          reason: reason.value.trim()
        });
      }
    }
  });
}
var watchDrill = (life) => new Source(life, 2 * SECOND, () => get("v1/drill"));
function drillIn(region2, { data: data2, at }) {
  if (!data2?.running || !data2.drill || Date.now() > at + data2.left_ms + RETURN_TIME) return void 0;
  const { part, name, other } = data2.drill;
  const names = { core: region2.nodes.map((n) => n.id), edge: region2.edges.map((e) => e.name) }[part] ?? [region2.name];
  return names.some((n) => n === name || n === other) ? describe(data2.drill) : void 0;
}
function drillsPanel(title, source, regions, link) {
  const end = () => act("The drill has ended.", change("DELETE", "v1/drill"));
  const tools = may("operator") && button("Start a drill", () => start2(regions.data?.regions ?? []));
  return panel(
    title,
    source,
    ({ running, left_ms, drill, aborted }) => {
      if (!drill) return empty("There has been no drill yet.");
      if (aborted) return note(`The last drill was aborted: ${aborted}. ${describe(drill)}`);
      if (!running) return note(`No drill is running. The last one: ${describe(drill)}`);
      return [
        el("p", {}, tag(`running, ${duration(left_ms)} left`, "warn"), ` ${describe(drill)}`),
        may("operator") && buttons(button("End the drill", end))
      ];
    },
    { tools: [link, tools] }
  );
}

// cluster/problems.ts
var causeOf = ({ cause, drill }) => drill ? `${cause} (caused by the drill)` : cause;
var watchStatus = (life) => new Source(life, 2 * SECOND, () => get("v1/problems"));
function drawProblems({ survives: survives2, problems }) {
  const rows = problems.map((p) => ({
    key: JSON.stringify(p),
    cells: [
      [p.source, p.region].filter(Boolean).join(", ") || "cluster",
      capital(causeOf(p)),
      el("a", { href: p.runbook, target: "_blank", rel: "noreferrer" }, p.kind)
    ]
  }));
  return [note(`The cluster survives ${survives2}.`), table(["Where", "Cause", "Runbook"], rows, "No problems.")];
}
var problemsPanel = (status) => panel("Problems", status, drawProblems);

// cluster/regions.ts
var watchRegions = (life) => new Source(
  life,
  2 * SECOND,
  () => get("v1/regions"),
  ({ problem }) => problem && `${capital(problem)}. This is the last known state.`
);
var TONES = { good: "good", degraded: "warn", idle: "plain", unknown: "plain" };
function confirm(region2, verb, label, title, effect) {
  const obstacles = verb === "drain" ? region2.obstacles : [];
  const force = input({ type: "checkbox", required: true });
  const reason = input({ maxlength: 200, required: verb === "lose" });
  const path3 = `v1/regions/${encodeURIComponent(region2.name)}/${verb}`;
  ask({
    title,
    content: [
      note(effect),
      obstacles.map((o) => el("p", { class: "warning" }, capital(o.message))),
      field("Reason", reason, "It is shown in the audit log."),
      obstacles.length > 0 && check("Continue anyway", force)
    ],
    action: {
      label,
      danger: verb !== "return",
      async run() {
        await change("POST", path3, { reason: reason.value.trim(), force: force.checked || void 0 });
      }
    }
  });
}
function controls(r) {
  const drain = "Its clients and leaders move to other regions. No messages are lost.";
  const lose = "Use this when the region cannot be reached. Clients and leaders are no longer sent there, and nothing waits for it.";
  const back = "Clients and leaders may use this region again.";
  return buttons(
    r.state === "active" ? button("Drain", () => confirm(r, "drain", "Drain", `Drain ${r.name}?`, drain)) : button("Return", () => confirm(r, "return", "Return", `Return ${r.name} to service?`, back)),
    r.state !== "lost" && button("Mark as lost", () => confirm(r, "lose", "Mark as lost", `Mark ${r.name} as lost?`, lose))
  );
}
function turnout(people) {
  if (!people?.tried) return number(null);
  return [
    `${number(people.failed)} of ${number(people.tried)}`,
    people.failed > 0 && people.refusal && el("small", {}, people.refusal)
  ];
}
function figures(r, now, reported) {
  const service = reported?.state === "unknown" && reported.users === 0 ? void 0 : reported;
  const edges = reported?.edges ?? [];
  const reporting = edges.filter((e) => e.state !== "unknown");
  return el(
    "dl",
    {},
    figure("Users", number(service?.users)),
    figure("Cannot enter", turnout(service?.entering)),
    figure("Cannot speak", turnout(service?.speaking)),
    figure("Messages/s", number(now?.published_per_s)),
    figure("Ack p90", number(service?.ack_p90_ms, " ms")),
    figure("Chat age p90", number(service?.age_p90_ms, " ms")),
    figure("Edges", edges.length ? `${reporting.length} of ${edges.length}` : number(reported ? 0 : null)),
    figure("Core nodes", `${r.nodes.filter((n) => n.reachable).length} of ${r.nodes.length}`),
    figure("Shards led", number(r.leads))
  );
}
function card(r, now, summary, drill) {
  const service = summary?.service.find((s) => s.region === r.name);
  const problems = summary?.problems.filter((p) => p.region === r.name) ?? [];
  const verdict = service?.state ?? "unknown";
  const tone = verdict === "unknown" && problems.length > 0 ? "bad" : TONES[verdict];
  const remaining = `${plural(r.sessions, "client")} and ${plural(r.leads, "leader")} remain.`;
  return el(
    "article",
    { class: `region ${tone}`, "aria-label": r.name, "data-key": r.name, "data-service": verdict, "data-state": r.state },
    el(
      "header",
      {},
      el("h3", {}, r.name),
      tag(verdict, tone),
      drill && tag("drill", "warn"),
      tag(r.state, r.state === "active" ? "plain" : "accent")
    ),
    figures(r, now, service),
    el(
      "ul",
      {},
      drill && el("li", { class: "problem" }, `This is a drill. ${drill}`),
      problems.map((p) => el("li", { class: "problem" }, capital([p.source, causeOf(p)].filter(Boolean).join(": ")))),
      service?.state === "unknown" && problems.length === 0 && el("li", {}, "None of its edges is known, or one is too old to report."),
      r.state !== "active" && el("li", {}, capital(r.state), r.since && ` ${ago(r.since)}`, r.reason && `: ${r.reason}`),
      r.state === "draining" && el("li", {}, remaining)
    ),
    may("operator") && controls(r)
  );
}
function regionsPanel(regions, { source }, status, drill) {
  const summary = () => status.problem ? void 0 : status.data;
  const now = (r) => source.problem ? void 0 : source.data?.regions.find((a) => a.name === r.name);
  return panel("Regions", regions, (data2) => data2.regions.map((r) => card(r, now(r), summary(), drillIn(r, drill))), {
    kind: "regions",
    sources: [regions, source, status]
  });
}

// cluster/drill-records.ts
var TONES2 = {
  passed: "good",
  recovered: "accent",
  failed: "bad",
  not_recovered: "bad",
  inconclusive: "warn",
  aborted: "warn"
};
function limits({ verdict, test_clients, findings }) {
  if (verdict === "pending") return "The verdict and the whole timeline follow after the outage.";
  if (verdict === "aborted") return "The drill was ended early, so it proves nothing.";
  if (findings.length === 0) return "No process has reported on this drill.";
  return !test_clients && "No test clients have reported, so lost messages and waits are not known. The command barrage drill measures them.";
}
function record(r) {
  const event = ({ at_ms, text: text2 }) => el("li", {}, el("span", { class: "number soft" }, `${(at_ms / SECOND).toFixed(1)} s`), el("span", {}, capital(text2)));
  return el(
    "article",
    { class: "drill", "data-key": r.id, "data-verdict": r.verdict, "aria-label": `Drill ${r.id}` },
    el(
      "div",
      {},
      el("p", {}, tag(r.verdict.replace("_", " "), TONES2[r.verdict]), " ", time(r.began)),
      el("h3", {}, userText(describe(r.drill))),
      r.findings.map((text2) => el("p", {}, `${capital(text2)}.`)),
      note(limits(r))
    ),
    el("ol", { class: "timeline", "aria-label": "Timeline" }, r.timeline.map(event))
  );
}
function drillsPage(life) {
  const source = new Source(life, 3 * SECOND, () => get("v1/drills"));
  return [
    drillsPanel("Now", watchDrill(life), watchRegions(life)),
    panel("Results", source, ({ drills, kept }) => {
      if (!kept) return empty("Results are stored once the cluster has reached level 4: see barrage core level.");
      if (drills.length === 0) return empty("There are no results yet.");
      return [
        drills.map(record),
        note("A timeline shows when a change was seen, which can be several seconds after it happened.")
      ];
    })
  ];
}

// cluster/heartbeats.ts
var row2 = (c) => ({
  key: c.class,
  cells: [
    userText(c.class),
    c.survives_seconds ? number(c.survives_seconds, " s") : "still learning",
    number(c.outlived),
    number(c.broken)
  ]
});
function heartbeatsPage(life) {
  const search = input({ type: "search", placeholder: "Filter, such as cellular", "aria-label": "Filter the networks" });
  const source = new Source(
    life,
    10 * SECOND,
    () => get("v1/heartbeats", { contains: search.value.trim() })
  );
  search.onchange = () => source.restart();
  return panel(
    "Learnt intervals",
    source,
    ({ classes, total }) => [
      note(
        "Edges learn how long each network keeps a silent connection, so that phones wake up less often. They use a shorter interval while they have few observations."
      ),
      table(
        ["Network", "#Longest safe interval", "#Silences survived", "#Connections broken"],
        classes.map(row2),
        search.value ? "No network matches." : "No measurements yet. A network appears once its idle clients have tested a longer heartbeat interval."
      ),
      total > classes.length && note(`These are the ${classes.length} of ${number(total)} networks with the most observations.`)
    ],
    { tools: search }
  );
}

// cluster/machines.ts
var GIB = 1 << 30;
var BEHIND = SECOND;
function edgesPanel(regions, { source }) {
  function row6(edge) {
    const now = source.data?.edges.find((e) => e.name === edge.name);
    const reports = typeof now?.clients === "number";
    const state2 = !reports ? tag("no report", "bad") : edge.draining ? tag("draining", "warn") : tag("serving", "good");
    const age = typeof now?.age_ms === "number" ? `${duration(now.age_ms)} ago` : "–";
    const cells = [el("b", {}, edge.name), edge.region, state2, number(now?.clients), number(now?.published_per_s), age];
    return { key: edge.name, cells };
  }
  const headings = ["Edge", "Region", "State", "#Clients", "#Messages/s", "#Last report"];
  const draw2 = (data2) => table(headings, data2.regions.flatMap((r) => r.edges).map(row6), "No edge is attached.");
  return panel("Edges", regions, draw2, { sources: [regions, source] });
}
function lag({ lag_ms, state: state2 }) {
  if (lag_ms === void 0) return tag(state2 === "stopped" ? state2 : "no leader", "bad");
  return lag_ms > BEHIND ? tag(number(lag_ms, " ms"), "warn") : number(lag_ms, " ms");
}
function nodesPanel(regions, replicas) {
  function row6(node) {
    const now = replicas.data?.nodes?.find((n) => n.id === node.id);
    const problem = now?.problem ?? node.problem;
    const worst = now?.replicas.toSorted((a, b) => (b.lag_ms ?? Number.MAX_VALUE) - (a.lag_ms ?? Number.MAX_VALUE))[0];
    const state2 = !node.reachable ? tag("unreachable", "bad") : problem ? tag("has a problem", "warn") : tag("up", "good");
    const cells = [
      el("b", {}, node.id),
      node.region,
      [state2, problem && el("small", {}, capital(problem))],
      node.voter ? "voter" : "learner",
      node.version ?? "–",
      number(node.leads),
      worst ? lag(worst) : "–",
      number(now?.disk_total_bytes ? now.disk_free_bytes / GIB : null, " GiB")
    ];
    return { key: node.id, cells };
  }
  const headings = ["Node", "Region", "State", "Role", "Version", "#Shards led", "#Highest lag", "#Free disk"];
  const draw2 = (data2) => table(headings, data2.regions.flatMap((r) => r.nodes).map(row6), "No core nodes.");
  return panel("Core nodes", regions, draw2, { sources: [regions, replicas] });
}
function shardsPanel(shards2, replicas) {
  function row6({ shard }) {
    const all2 = (replicas.data?.nodes ?? []).flatMap((n) => n.replicas.map((r) => ({ ...r, node: n.id })));
    const own = all2.filter((r) => r.shard === shard);
    const leader = own.find((r) => r.state === "leader");
    const others = own.filter((r) => r !== leader);
    const cells = [
      el("b", {}, shard === 0 ? "0 (control)" : `${shard}`),
      leader?.node ?? tag("no reachable leader", "bad"),
      others.length ? others.map((r) => el("span", { class: "replica" }, `${r.node}: `, lag(r), r.problem && ` (${r.problem})`)) : "–"
    ];
    return { key: `${shard}`, cells };
  }
  const headings = ["Shard", "Leader", "Lag of the other replicas"];
  const draw2 = () => table(headings, shards2.data?.shards.map(row6) ?? [], "No shard is known.");
  return panel("Shards", replicas, draw2, { sources: [replicas, shards2] });
}
function machinesPage(life, activity) {
  const regions = watchRegions(life);
  const replicas = new Source(life, 4 * SECOND, () => get("v1/replicas"));
  const shards2 = new Source(life, 4 * SECOND, () => get("v1/shards"));
  return [edgesPanel(regions, activity), nodesPanel(regions, replicas), shardsPanel(shards2, replicas)];
}

// rooms.ts
var BUSIEST = 10;
var PAGE = 50;
var TYPING_PAUSE = 250;
var busiestPanel = ({ source }) => panel(
  "Busiest rooms",
  source,
  ({ rooms }) => table(
    ["Room", "#Messages/s", "#Members"],
    rooms.slice(0, BUSIEST).map((r) => ({ key: r.room, cells: [roomLink(r.room), number(r.messages_per_s), number(r.members)] })),
    "Nobody is writing now."
  )
);
function searchPanel(life) {
  const search = input({ type: "search", required: true, "aria-label": "Room name", placeholder: "Name, or a part of it" });
  const pages2 = new Pages(() => source.restart());
  const source = new Source(life, 5 * SECOND, () => {
    const name = search.value.trim();
    const pattern = name && !name.includes("*") ? `*${name}*` : name;
    return get("v1/rooms", { pattern, limit: PAGE, cursor: pages2.cursor });
  });
  let typing = 0;
  search.oninput = () => {
    clearTimeout(typing);
    typing = setTimeout(() => pages2.reset(), TYPING_PAUSE);
  };
  const onsubmit = (event) => {
    event.preventDefault();
    location.hash = roomAddress(search.value.trim());
  };
  const row6 = (r) => ({ key: r.room, cells: [roomLink(r.room), number(r.members), number(r.head), ago(r.active)] });
  const none = () => search.value ? "No such room exists now. You can still open it by its full name, for its settings and queue." : "No rooms yet.";
  return panel(
    "All rooms",
    source,
    ({ rooms, cursor }) => [
      table(["Room", "#Members", "#Messages", "#Last active"], rooms.map(row6), none()),
      pages2.controls(cursor)
    ],
    { tools: el("form", { role: "search", onsubmit }, search, el("button", { type: "submit" }, "Open")) }
  );
}
var roomsPage = (life, activity) => el("div", { class: "columns wide-first" }, searchPanel(life), busiestPanel(activity));

// cluster/overview.ts
function overviewPage(life, activity) {
  const regions = watchRegions(life);
  const drill = watchDrill(life);
  const status = watchStatus(life);
  const results = el("a", { href: "#/drills" }, "Results");
  return [
    regionsPanel(regions, activity, status, drill),
    problemsPanel(status),
    graphsPanel(activity),
    el("div", { class: "columns" }, busiestPanel(activity), drillsPanel("Drills", drill, regions, results))
  ];
}

// cluster/placements.ts
var MIB = 1 << 20;
var path = (name) => `v1/placements/${encodeURIComponent(name)}`;
function edit(old) {
  const name = input({ required: true });
  const home = input({ value: old?.home ?? "" });
  const survive = select({ region: "The loss of a region", zone: "The loss of a zone" });
  const regions = input({ value: old?.regions?.join(", ") ?? "" });
  const voters = select({ 3: "3", 5: "5", 7: "7", 0: "Every node" });
  const learners = input({ type: "number", min: 0, value: old?.learners ?? 0 });
  const shards2 = input({ type: "number", min: 0, value: old?.min_shards ?? 0 });
  survive.value = old?.goal ?? "region";
  voters.value = `${old?.voters ?? 3}`;
  const read = () => ({
    home: home.value.trim(),
    survive: survive.value,
    regions: words(regions.value),
    voters: Number(voters.value),
    learners: Number(learners.value),
    min_shards: Number(shards2.value)
  });
  const before = new Map(Object.entries(read()));
  ask({
    title: old ? `Change ${old.name}` : "Add a placement",
    content: [
      !old && field("Name", name, "A policy chooses the placement by this name."),
      field("Home region", home, "The region where its leaders run. Empty: any region."),
      field("Survive", survive, "With zone, all voters are in the home region."),
      may("admin") && field("Only these regions", regions, "Only these regions may store its rooms. Empty: all."),
      field(
        "Voters",
        voters,
        old?.voters === 0 ? "If you change Survive, the regions or Learners, each shard gets 3 voters." : void 0
      ),
      field("Learners", learners, "Copies outside the home region, without a vote."),
      field("Shards, at least", shards2, "Shards are never merged again.")
    ],
    action: {
      label: old ? "Change" : "Add",
      async run() {
        const edited = Object.entries(read()).filter(([key, value]) => `${value}` !== `${before.get(key)}`);
        if (old && edited.length === 0) return;
        if (!old && /^\.{0,2}$/.test(name.value.trim())) throw new Error("a name must begin with a letter or digit");
        await change(old ? "PATCH" : "POST", path(old?.name ?? name.value.trim()), Object.fromEntries(edited));
      }
    }
  });
}
function confirm2(label, title, effect, method, target) {
  const run = async () => void await change(method, target, method === "POST" ? {} : void 0);
  return button(label, () => ask({ title, content: note(effect), action: { label, danger: true, run } }));
}
function state(p) {
  const left = p.steps ?? (p.waiting ? [p.waiting] : []);
  const busy = p.paused || !p.steps ? tag("waiting", "warn") : tag("changing", "accent");
  return [
    p.blocked && !p.paused ? tag("blocked", "bad") : left.length ? busy : tag("in place", "good"),
    left.map((step) => el("small", {}, capital(step)))
  ];
}
function stored({ regions, confined_since }) {
  if (!regions) return "In any region";
  const where = regions.join(", ");
  return confined_since ? [`Only in ${where}`, el("small", {}, `since ${clock(confined_since)}`)] : tag(`Not yet only in ${where}`, "warn");
}
function survives(now, p) {
  const alone = p.voters === 0 && p.shard_details.every((s) => s.voters.length === 1 && s.learners.length === 0);
  if (!now) return "–";
  return now === p.goal || now === "region" || alone ? now : tag(`${now}, not ${p.goal}`, "warn");
}
function placements({ placements: all2 }) {
  const operator = may("operator");
  const rows = all2.map((p) => {
    const builtIn = p.name === "default";
    const remove2 = confirm2(
      "Remove",
      `Remove ${p.name}?`,
      "It must have no rooms, and no policy may refer to it.",
      "DELETE",
      path(p.name)
    );
    const controls3 = buttons(
      button("Change", () => edit(p)),
      may("admin") && !builtIn && remove2
    );
    const rooms = [...p.patterns, ...builtIn ? ["all without a policy"] : []].join(", ") || "No policy chooses it";
    const cells = [el("b", {}, p.name), rooms, p.home ?? "any", survives(p.survives, p), stored(p), state(p)];
    return { key: p.name, cells: operator ? [...cells, controls3] : cells };
  });
  const paused = all2.some((p) => p.paused);
  const pause = () => act(paused ? "Moves continue." : "Moves are paused.", change("PUT", "v1/moves", { paused: !paused }));
  return [
    table(["Placement", "Rooms", "Home", "Survives", "Stored", "State", ...operator ? [""] : []], rows, "No placements."),
    paused && note("No shard is split and no replica moves until an operator resumes."),
    operator && buttons(may("admin") && button("Add a placement", () => edit()), button(paused ? "Resume moves" : "Pause moves", pause))
  ];
}
var nodes2 = (all2) => all2.length ? all2.map((n) => el("div", {}, `${n.node} (${n.region})`)) : "–";
function shards({ placements: all2 }) {
  const operator = may("operator");
  const effect = "Half of its rooms move to a new shard, and all of them pause for a moment. Shards are never merged again.";
  const rows = all2.flatMap(
    (p) => p.shard_details.map((s) => {
      const cells = [
        el("b", {}, `${s.shard}`),
        p.name,
        s.voters.length ? number(s.rooms) : "?",
        // no replica answers
        s.voters.length ? number(s.bytes / MIB, " MiB") : "?",
        survives(s.survives, p),
        s.leader ?? tag("no leader", "bad"),
        nodes2(s.voters),
        nodes2(s.learners)
      ];
      const target = `v1/shards/${s.shard}/split`;
      const split = s.splits ? button("Cancel split", () => act("The split is cancelled, unless it had already finished.", change("DELETE", target))) : confirm2("Split", `Split shard ${s.shard}?`, effect, "POST", target);
      return { key: `${s.shard}`, cells: operator ? [...cells, split] : cells };
    })
  );
  const headings = ["Shard", "Placement", "#Rooms", "#Size", "Survives", "Leader", "Voters", "Learners"];
  return table(operator ? [...headings, ""] : headings, rows, "No shards.");
}
function placementsPage(life) {
  const source = new Source(life, 2 * SECOND, () => get("v1/placements"));
  return [panel("Placements", source, placements), panel("Shards", source, shards)];
}

// cluster/versions.ts
function counts(all2) {
  if (all2.length === 0) return "none";
  return all2.map((c) => el("div", {}, `${number(c.count)} × `, c.version || tag("not reported", "warn")));
}
function progress(region2, underWay) {
  if (region2.rollout) return tag("reached", "accent");
  if (!region2.nodes.some((n) => n.version)) return tag("unknown", "warn");
  return underWay ? tag("not reached") : "–";
}
function draw({ regions, waves_problem }) {
  const rollouts = [...new Set(regions.flatMap((r) => r.rollout ?? []))];
  const rows = regions.map((r) => ({
    key: r.name,
    cells: [el("b", {}, r.name), number(r.wave), counts(r.nodes), counts(r.edges), progress(r, rollouts.length > 0)]
  }));
  return [
    rollouts.map((text2) => el("p", {}, el("b", {}, `${capital(text2)}.`))),
    rollouts.length === 0 && note("No core node reports a rollout."),
    waves_problem && el("p", { class: "warning" }, `The waves are not known: ${waves_problem}.`),
    table(["Region", "Wave", "Core nodes", "Edges", "Rollout"], rows, "There are no regions.")
  ];
}
function versionsPage(life) {
  const versions = new Source(
    life,
    2 * SECOND,
    () => get("v1/versions"),
    ({ problem }) => problem && `${capital(problem)}.`
  );
  return panel("What the regions run", versions, draw);
}

// room/export.ts
function exportMessages(room) {
  const [from, to] = [input({ type: "datetime-local" }), input({ type: "datetime-local" })];
  const format = select({ csv: "CSV, for spreadsheets", jsonl: "JSON Lines" });
  const ms = (box) => box.value ? Date.parse(box.value) : void 0;
  async function run() {
    const response = await send(withQuery(roomPath(room, "export"), { from_ms: ms(from), to_ms: ms(to), format: format.value }));
    const file = await response.blob().catch(() => {
      throw new Error("The export was interrupted, so nothing was saved. Try again");
    });
    const href = URL.createObjectURL(file);
    el("a", { href, download: `${room.replace(/[^\p{L}\p{N}.-]/gu, "_")}.${format.value}` }).click();
    setTimeout(() => URL.revokeObjectURL(href), MINUTE);
  }
  ask({
    title: `Export the messages of ${room}`,
    content: [
      note("Times are in your time zone. Without them, you get the room's whole history."),
      field("From", from),
      field("To", to),
      field("Format", format)
    ],
    action: { label: "Export", run }
  });
}

// room/message.ts
var person = (user = "", name, profile) => el(
  "span",
  { class: "person" },
  profile?.color && svg("svg", { viewBox: "0 0 2 2", "aria-hidden": "true" }, svg("circle", { cx: 1, cy: 1, r: 1, fill: profile.color })),
  userText(name || user, "name"),
  name && name !== user && userText(user, "soft"),
  profile?.badges?.map((badge) => el("span", { class: "badge" }, badge))
);
var author = (m) => [
  person(m.sender, m.name, m.profile),
  m.back_end && tag("back end", "accent"),
  m.moderator && tag("moderator", "good"),
  m.shadow && tag("shadowed", "warn"),
  m.kind && el("code", {}, m.kind)
];
function content(m, match) {
  if (m.gone) return el("p", { class: "text gone" }, `The text is gone: ${m.gone}.`);
  if (!m.text) return el("p", { class: "text gone" }, m.data ? `No text, ${atob(m.data).length} bytes of data.` : "No text.");
  const at = match ? m.text.indexOf(match) : -1;
  const parts = match && at >= 0 ? [m.text.slice(0, at), el("mark", {}, match), m.text.slice(at + match.length)] : m.text;
  return el("p", { class: "text" }, el("bdi", {}, parts));
}

// room/moderate.ts
var LENGTHS = {
  [MINUTE]: "1 minute",
  [10 * MINUTE]: "10 minutes",
  [HOUR]: "1 hour",
  [DAY]: "1 day",
  [7 * DAY]: "1 week",
  "": "Until it is lifted"
};
var moderate = (room, body) => change("POST", roomPath(room, "moderation"), body);
var roomOf = (name) => name.replace(/^mod:(?!~)/, "");
function reasonField() {
  const box = input({ maxlength: 200 });
  return { box, field: field("Reason", box, "Users can see it.") };
}
function retract(room, m, epoch) {
  const reason = reasonField();
  async function run() {
    await moderate(room, { action: "retract", seq: m.seq, epoch, reason: reason.box.value });
    announce("The message is retracted.");
  }
  ask({
    title: "Retract this message?",
    content: [el("blockquote", {}, el("div", { class: "head" }, author(m)), content(m)), reason.field],
    action: { label: "Retract", danger: true, run }
  });
}
function purge(roomOrFeed, user) {
  const room = roomOf(roomOrFeed);
  const reason = reasonField();
  async function run() {
    await moderate(room, { action: "purge", user, reason: reason.box.value });
    announce(`The messages of ${user} are purged.`);
  }
  ask({
    title: `Purge the messages of ${user}?`,
    content: [note(`Everything that this user has written in ${room} is retracted. This cannot be undone.`), reason.field],
    action: { label: "Purge", danger: true, run }
  });
}
var LEVEL_OF_HIDING = 6;
var CLEARING_HIDES = [
  "All messages are hidden from viewers, and the pin is removed unless it is locked. This cannot be undone.",
  "Nothing is deleted: you, exports and the back end can still read the messages."
];
var CLEARING_DELETES = [
  "All messages, the pin and the moderation feed are deleted for everybody. This cannot be undone.",
  "When the cluster's upgrade is complete, clearing a room will only hide its messages."
];
function clear(room) {
  const reason = reasonField();
  async function run() {
    await moderate(room, { action: "clear", reason: reason.box.value });
    announce("The room is cleared.");
  }
  ask(async () => {
    const { level } = await get("/v1/level");
    return {
      title: `Clear ${room}?`,
      content: [...(level >= LEVEL_OF_HIDING ? CLEARING_HIDES : CLEARING_DELETES).map((text2) => note(text2)), reason.field],
      action: { label: "Clear", danger: true, run }
    };
  });
}
var SANCTIONS = {
  mute: { label: "Mute", effect: "can still read, but not write", done: "muted", length: `${10 * MINUTE}` },
  ban: { label: "Ban", effect: "has to leave, and cannot join", done: "banned", length: "" }
};
async function sanctionInSteps(room, { keep_longer, purge: purge2, ...terms }) {
  const { action, user, duration_ms, reason } = terms;
  const { sanctions } = await get(roomPath(room, "moderation"));
  const earlier = sanctions.find((s) => s.user === user && s.action === action);
  const endsLater = !!earlier && (!earlier.until || Date.parse(earlier.until) > Date.now() + duration_ms);
  const kept = keep_longer && endsLater;
  if (!kept) await moderate(room, terms);
  if (purge2) await moderate(room, { action: "purge", user, reason });
  return { kept };
}
function sanction(roomOrFeed, action, user) {
  const room = roomOf(roomOrFeed);
  const { label, effect, done, length } = SANCTIONS[action];
  const who = input({ required: true, value: user });
  const lasts = select(LENGTHS);
  const alsoPurge = input({ type: "checkbox" });
  const keepLonger = input({ type: "checkbox" });
  const reason = reasonField();
  keepLonger.checked = true;
  lasts.value = length;
  async function run() {
    const user2 = who.value.trim();
    const duration_ms = Number(lasts.value);
    const keep_longer = keepLonger.checked && duration_ms > 0;
    const body = { action, user: user2, duration_ms, keep_longer, purge: alsoPurge.checked, reason: reason.box.value };
    const { kept } = await moderate(room, body).catch((error) => {
      if (error instanceof ApiError && error.code === "unsupported") return sanctionInSteps(room, body);
      throw error;
    });
    announce(kept ? `User ${user2} was already ${done} for longer. That stays in force.` : `User ${user2} is ${done}.`);
  }
  ask({
    title: `${label} ${user ?? "a user"}?`,
    content: [
      note(`In ${room}, the user ${effect}.`),
      !user && field("User id", who),
      reason.field,
      field("For how long", lasts),
      check("Also purge the user's messages", alsoPurge),
      check(`Keep an earlier ${action} that lasts longer`, keepLonger)
    ],
    action: { label, danger: true, run }
  });
}

// room/messages.ts
var NEWEST = 100;
var MAX_PAUSED = 300;
var NEAR_END = 24;
function notice(m) {
  const emptied = m.cleared ? "cleared the room" : "deleted the room";
  const purged = m.purge === "*" ? emptied : `purged the messages of ${m.purge}`;
  const what = m.purge ? purged : `retracted message ${m.retracts}`;
  return el("p", { class: "text" }, userText(actor(m.sender ?? "")), ` ${what}`, m.text && [": ", userText(m.text)]);
}
var keyOf2 = ({ epoch }, m) => `${epoch} ${m.seq}`;
function row3(room, history2, m, current) {
  const { epoch, floor = 0 } = history2;
  const hidden = m.seq < floor;
  const tabindex = current ? 0 : -1;
  const attributes = { "data-key": keyOf2(history2, m), tabindex, title: `Message ${m.seq}` };
  if (m.retracts || m.purge) return el("li", { ...attributes, class: "notice" }, time(m.time_ms), notice(m));
  const control = (label, run) => button(label, run, { tabindex, "data-key": label });
  const pin = () => act("The message is pinned.", change("PATCH", roomPath(room, "settings"), { pinned: m.seq, pinned_epoch: epoch }));
  const countsDropped = room.startsWith("mod:") && m.kind === "dropped";
  const user = !countsDropped && m.sender;
  return el(
    "li",
    attributes,
    time(m.time_ms),
    el("div", { class: "head" }, author(m), hidden && tag("hidden from viewers", "warn")),
    content(m),
    el(
      "div",
      { class: "buttons" },
      !m.gone && control("Retract", () => retract(room, m, epoch)),
      !m.gone && !m.shadow && !hidden && control("Pin", pin),
      user && control("Mute", () => sanction(room, "mute", user)),
      user && control("Ban", () => sanction(room, "ban", user)),
      user && control("Purge", () => purge(room, user))
    )
  );
}
function moveFocus(list2, event) {
  const item = event.target.closest("li");
  const to = {
    ArrowUp: item?.previousElementSibling,
    ArrowDown: item?.nextElementSibling,
    Home: list2.firstElementChild,
    End: list2.lastElementChild
  }[event.key];
  if (!(to instanceof HTMLElement)) return;
  event.preventDefault();
  to.focus();
}
function messagesPanel(life, room) {
  const list2 = el("ol", { "aria-label": "Messages, the oldest first. Use the arrow keys." });
  const scroller = el("div", { class: "scroller", tabindex: -1 }, list2);
  const footer = el("div", { class: "buttons" });
  let from;
  let scrolledUp = false;
  let drawn;
  const inUse = () => scrolledUp || list2.matches(matchMedia("(hover: hover)").matches ? ":hover, :has(:focus-visible)" : ":focus-within") || document.querySelector("dialog") !== null;
  const hiddenBelow = () => scroller.scrollHeight - scroller.scrollTop - scroller.clientHeight;
  const source = new Source(life, SECOND, async () => {
    const path3 = roomPath(room, "history");
    const newest = () => get(path3, { limit: NEWEST }).catch(ifMissing({ first: 0, head: 0, messages: [] }));
    const latest = inUse() ? void 0 : await newest();
    from = inUse() ? from ?? drawn?.messages[0]?.seq : void 0;
    const paused = from && await get(path3, { from, limit: MAX_PAUSED }).catch(ifMissing(void 0));
    if (paused && paused.epoch === drawn?.epoch) return paused;
    from = void 0;
    return latest ?? newest();
  });
  function older() {
    from = Math.max(drawn?.first ?? 1, (drawn?.messages[0]?.seq ?? 1) - NEWEST);
    scrolledUp = true;
    source.refresh();
  }
  function follow() {
    scrolledUp = false;
    scroller.scrollTop = scroller.scrollHeight;
    source.refresh();
  }
  function drawList() {
    if (!drawn) return update(list2);
    const history2 = drawn;
    const { messages } = history2;
    const focused = list2.querySelector("li:focus-within")?.getAttribute("data-key");
    const current = messages.find((m) => keyOf2(history2, m) === focused) ?? messages.at(-1);
    update(
      list2,
      messages.map((m) => row3(room, history2, m, m === current))
    );
  }
  function draw2() {
    if (source.data !== drawn) {
      const before = drawn;
      const anchor = list2.firstElementChild;
      drawn = source.data;
      drawList();
      if (!inUse() || !before) scroller.scrollTop = scroller.scrollHeight;
      else if (anchor instanceof HTMLElement && anchor.previousElementSibling)
        scroller.scrollTop = anchor.offsetTop - scroller.clientHeight / 2;
    }
    if (!drawn) return;
    const newer = drawn.head - (drawn.messages.at(-1)?.seq ?? drawn.head);
    const behind = newer > 0 || hiddenBelow() > NEAR_END;
    const status = drawn.messages.length === 0 ? "No messages." : newer > 0 ? `Paused: ${plural(newer, "newer message")}` : behind && "Paused";
    update(
      footer,
      el("span", { class: "soft grow" }, status),
      (drawn.messages[0]?.seq ?? 0) > drawn.first && button("Older messages", older, { "data-key": "older" }),
      behind && button("Go to the newest", follow, { "data-key": "follow", class: "main" })
    );
  }
  scroller.onscroll = () => {
    scrolledUp = hiddenBelow() > NEAR_END;
  };
  list2.onkeydown = (event) => moveFocus(list2, event);
  list2.addEventListener("focusin", drawList);
  return frame({ title: "Messages", sources: [source], kind: "messages" }, [scroller, footer], draw2);
}

// room/people.ts
var PAGE2 = 50;
function membersPanel(life, room) {
  const pages2 = new Pages(() => source.restart());
  const source = new Source(
    life,
    3 * SECOND,
    () => get(roomPath(room, "members"), { limit: PAGE2, cursor: pages2.cursor }).catch(
      ifMissing({ members: [], total: 0 })
    )
  );
  const row6 = (m) => el(
    "li",
    { "data-key": m.user },
    el(
      "div",
      { class: "head grow" },
      person(m.user, m.name, m.profile),
      m.sessions > 1 && tag(plural(m.sessions, "connection"))
    ),
    buttons(
      button("Mute", () => sanction(room, "mute", m.user), { class: "quiet" }),
      button("Ban", () => sanction(room, "ban", m.user), { class: "quiet" })
    )
  );
  return panel("Members", source, ({ members, total, cursor, counted }) => [
    note(total > 0 && plural(total, "member")),
    list(members.map(row6), counted ? "This room only counts its members." : "Nobody is listed."),
    pages2.controls(cursor)
  ]);
}
function lift(room, { user, action, rooms }) {
  const run = () => moderate(rooms ?? room, { action: `un${action}`, user });
  if (!rooms) return act(`The ${action} of ${user} is lifted.`, run());
  ask({
    title: `Lift the ${action} of ${user}?`,
    content: note(`It applies to all rooms that match ${rooms}, and ends in all of them.`),
    action: { label: "Lift", run: () => run().then(() => void 0) }
  });
}
function sanctionsPanel(life, room) {
  const pages2 = new Pages(() => source.restart());
  const source = new Source(
    life,
    3 * SECOND,
    () => get(roomPath(room, "moderation"), { limit: PAGE2, cursor: pages2.cursor })
  );
  const row6 = (s) => el(
    "li",
    { "data-key": [s.user, s.action, s.rank, s.rooms].join(" ") },
    el(
      "div",
      { class: "grow" },
      el("div", { class: "head" }, person(s.user), s.action === "ban" ? tag("banned", "bad") : tag("muted", "warn")),
      note(
        `By ${actor(s.by) || s.rank}, until ${s.until ? clock(s.until) : "it is lifted"}`,
        s.rooms && `, in ${s.rooms}`,
        s.reason && [": ", userText(s.reason)]
      )
    ),
    button("Lift", () => lift(room, s))
  );
  const tools = [button("Mute a user", () => sanction(room, "mute")), button("Ban a user", () => sanction(room, "ban"))];
  return panel(
    "Sanctions",
    source,
    ({ sanctions, cursor }) => [list(sanctions.map(row6), "Nobody is muted or banned."), pages2.controls(cursor)],
    { tools }
  );
}

// room/queue.ts
var why = (item) => note(
  item.source === "report" ? `Reported by ${item.reporters?.join(", ") || "a member"}` : `Held by ${item.rule ?? "the filter"}`,
  item.categories && ` (${item.categories.join(", ")})`,
  item.match && [", matched “", userText(item.match), "”"],
  item.reason && [": ", userText(item.reason)]
);
var decision = (item) => note(
  tag(item.state, item.state === "approved" ? "good" : "bad"),
  ` by ${actor(item.decided_by || "an operator")}`,
  item.decided_ms ? [", ", time(item.decided_ms)] : null,
  item.decision_reason && [": ", userText(item.decision_reason)]
);
function controls2(room, { id, source, message }) {
  const decide = (label, action, title) => (
    // The second half of a double click would hit the item that has moved up.
    button(label, (click) => click.detail < 2 && act(`${title}.`, moderate(room, { action, item: id })), { title })
  );
  const [approve, deny] = source === "held" ? ["The message is published", "The message is not published"] : ["The message stays", "The message is retracted"];
  const user = message?.sender;
  return buttons(
    decide("Approve", "approve", approve),
    decide("Deny", "deny", deny),
    user && button("Mute", () => sanction(room, "mute", user), { class: "quiet" }),
    user && button("Ban", () => sanction(room, "ban", user), { class: "quiet" })
  );
}
var row4 = (room, item) => el(
  "li",
  { "data-key": item.id },
  el("div", { class: "head grow" }, item.message && author(item.message)),
  time(item.time_ms),
  item.message && content(item.message, item.match),
  why(item),
  item.state === "waiting" ? controls2(room, item) : decision(item)
);
function queuePanel(life, room) {
  const state2 = select({ waiting: "Waiting", decided: "Decided" }, { "aria-label": "Items to show" });
  const pages2 = new Pages(() => source.restart());
  const source = new Source(
    life,
    2 * SECOND,
    () => get(roomPath(room, "review"), {
      state: state2.value,
      cursor: pages2.cursor
    })
  );
  state2.onchange = () => pages2.reset();
  const none = () => state2.value === "waiting" ? "No messages are waiting for review." : "Nothing has been decided yet.";
  return panel(
    "Review queue",
    source,
    ({ items, cursor, waiting }) => [
      el("p", { class: "soft" }, waiting > 0 && `${number(waiting)} waiting`),
      list(
        items.map((item) => row4(room, item)),
        none()
      ),
      pages2.controls(cursor)
    ],
    { tools: state2, kind: "queue" }
  );
}

// room/editors.ts
function text(label, control, help, parse, show) {
  const write = (value) => {
    control.value = show(value);
  };
  return { label, view: field(label, control, help), read: () => parse(control.value), write };
}
var area = () => el("textarea", { spellcheck: "false", rows: 3 });
var secondsBox = (more = {}) => input({ type: "number", min: 0, step: "any", ...more });
var toMs = (seconds) => Math.round(Number(seconds) * SECOND);
var toSeconds = (ms) => ms ? `${ms / SECOND}` : "";
function raid() {
  const box = input({ type: "checkbox" });
  const view = el("div", { class: "field" }, check("Raid mode", box), el("small", {}, "Switches on the policy's raid rules."));
  const write = (on) => {
    box.checked = on;
  };
  return { label: "Raid mode", view, read: () => box.checked, write };
}
function data() {
  const box = area();
  const raw = input({ type: "checkbox" });
  return {
    label: "Application data",
    view: el(
      "div",
      { class: "field" },
      field("Application data", box, "Up to 4 KiB, for your clients."),
      check("This is base64", raw)
    ),
    read: () => raw.checked ? box.value.trim() : btoa(String.fromCharCode(...new TextEncoder().encode(box.value))),
    write(base64 = "") {
      const decoded = new TextDecoder("utf-8", { ignoreBOM: true }).decode(Uint8Array.from(atob(base64), (c) => c.charCodeAt(0)));
      raw.checked = /[\uFFFD\0-\x08\x0B-\x1F]/.test(decoded);
      box.value = raw.checked ? base64 : decoded;
    }
  };
}
var RULES = {
  repeats: "One user repeats a text",
  crowd: "Many users send one text",
  links: "Links",
  capitals: "Capitals",
  emoji: "Emoji",
  marks: "Combining marks",
  lines: "Line breaks",
  mentions: "Mentions",
  invisible: "Invisible text",
  hits: "Mute after many hits"
};
var INHERIT = { "": "As in the policy", pass: "Off" };
var ACTIONS = { ...INHERIT, flag: "Flag", mask: "Mask", shadow: "Shadow", hold: "Hold", block: "Block" };
function spamRule(rule, label) {
  const action = select(rule === "hits" ? { ...INHERIT, block: "Mute" } : ACTIONS);
  const limit = input({ type: "number", min: 0, placeholder: "default" });
  const span = secondsBox({ placeholder: "default" });
  const mute = secondsBox({ placeholder: "default" });
  const allow = input({ placeholder: "none" });
  const details2 = el(
    "div",
    { class: "details" },
    field("Number allowed", limit),
    ["repeats", "crowd", "hits"].includes(rule) && field("Within seconds", span),
    rule === "hits" && field("Mute for seconds", mute),
    rule === "links" && field("Allowed hosts", allow, "These replace the hosts that the policy allows.")
  );
  const adapt = () => {
    details2.hidden = action.value in INHERIT;
  };
  action.onchange = adapt;
  return {
    view: el("div", { class: "rule", role: "group", "aria-label": `Rule ${rule}` }, field(label, action), details2),
    read() {
      if (!action.value) return [];
      const verdict = rule === "hits" && action.value === "block" ? void 0 : action.value;
      return [
        {
          rule,
          action: verdict,
          limit: limit.value === "" ? void 0 : Number(limit.value),
          window_ms: toMs(span.value),
          mute_ms: toMs(mute.value),
          allow: words(allow.value)
        }
      ];
    },
    write(rules) {
      const r = rules.find((r2) => r2.rule === rule);
      action.value = r ? r.action || "block" : "";
      limit.value = `${r?.limit ?? ""}`;
      span.value = toSeconds(r?.window_ms);
      mute.value = toSeconds(r?.mute_ms);
      allow.value = r?.allow?.join(" ") ?? "";
      adapt();
    }
  };
}
function spam() {
  const rules = Object.entries(RULES).map(([rule, label]) => spamRule(rule, label));
  return {
    label: "Spam rules",
    view: el(
      "fieldset",
      {},
      el("legend", {}, "Spam rules"),
      rules.map((r) => r.view)
    ),
    read: () => rules.flatMap((r) => r.read()),
    write(all2) {
      for (const r of rules) r.write(all2);
    }
  };
}
var newEditors = () => ({
  writers: text(
    "Who may write",
    select({ everybody: "Everybody", tags: "Holders of a tag", moderators: "Moderators" }),
    "",
    String,
    String
  ),
  tags: text("Tags", input(), "Such as: subscriber vip", words, (tags) => tags.join(" ")),
  slow_mode_ms: text("Slow mode, in seconds", secondsBox({ placeholder: "as in the policy" }), "", toMs, toSeconds),
  raid: raid(),
  moderators: text("Moderators", area(), "One user id on each line.", lines, (users) => users.join("\n")),
  words: text("Blocked words", area(), "One word or phrase on each line.", lines, (all2) => all2.join("\n")),
  data: data(),
  spam: spam()
});

// room/settings.ts
var json = (value) => JSON.stringify(value ?? null);
var Field = class {
  constructor(name, editor) {
    this.name = name;
    this.editor = editor;
    this.shown = json(editor.read());
  }
  name;
  editor;
  /** What the server had, and what the editor showed, before the edit. */
  stored;
  shown;
  get edited() {
    return json(this.editor.read()) !== this.shown;
  }
  differsFrom(settings) {
    return json(settings[this.name]) !== this.stored;
  }
  /** Keeps the edit, as a change of these settings. */
  rebase(settings) {
    this.stored = json(settings[this.name]);
  }
  reset(settings) {
    this.rebase(settings);
    this.editor.write(settings[this.name]);
    this.shown = json(this.editor.read());
  }
};
function pinned(path3, m) {
  if (!m) return null;
  const unpin = button("Unpin", () => act("The message is no longer pinned.", change("PATCH", path3, { pinned: null })));
  return el("blockquote", {}, el("div", { class: "head" }, tag("pinned", "accent"), author(m), unpin), content(m));
}
function locks(path3, labels) {
  if (labels.length === 0)
    return el("p", { class: "soft" }, "A restriction that you save is locked, so that only staff can change it.");
  const unlock = button("Unlock", () => act("The settings are unlocked.", change("PATCH", path3, { locked: [] })));
  return el("p", {}, tag("locked", "accent"), ` Only staff can change: ${labels.join(", ")}. `, unlock);
}
function settingsPanel(life, room) {
  const path3 = roomPath(room, "settings");
  const source = new Source(life, 2 * SECOND, () => get(path3));
  const fields = Object.entries(newEditors()).map(([name, editor]) => new Field(name, editor));
  const pin = el("div");
  const locked = el("div");
  const status = el("div", { class: "grow", role: "status" });
  const failure = el("p", { class: "alarm", role: "alert" });
  let saving = false;
  const labelOf = (name) => fields.find((f) => f.name === name)?.editor.label ?? name;
  const conflicts = () => fields.filter((f) => source.data && f.edited && f.differsFrom(source.data));
  function each(step) {
    for (const f of fields) if (source.data) f[step](source.data);
    failure.textContent = "";
    draw2();
  }
  function draw2() {
    const settings = source.data;
    form.hidden = !settings;
    if (!settings || saving) return;
    for (const f of fields) if (!f.edited && f.differsFrom(settings)) f.reset(settings);
    const lost = conflicts().map((f) => f.editor.label);
    update(pin, pinned(path3, settings.pinned));
    update(locked, locks(path3, (settings.locked ?? []).map(labelOf)));
    update(
      status,
      lost.length > 0 ? el(
        "p",
        { class: "warning" },
        `Somebody else has changed: ${lost.join(", ")}. `,
        button("Keep my edit", () => each("rebase"))
      ) : el("span", { class: "soft" }, fields.some((f) => f.edited) && "Not saved yet.")
    );
  }
  async function save(event) {
    event.preventDefault();
    if (saving) return;
    const edited = fields.filter((f) => f.edited);
    failure.textContent = conflicts().length > 0 ? "Not saved. Keep your edit or discard it first." : "";
    if (failure.textContent) return;
    if (edited.length === 0) return announce("Nothing was changed.");
    const sent = new Map(edited.map((f) => [f, json(f.editor.read())]));
    const body = { ...Object.fromEntries(edited.map((f) => [f.name, f.editor.read()])), if_version: source.data?.version };
    saving = true;
    try {
      const saved = await change("PATCH", path3, body);
      source.data = saved;
      for (const [field2, value] of sent) {
        const editedMeanwhile = json(field2.editor.read()) !== value;
        if (editedMeanwhile) field2.rebase(saved);
        else field2.reset(saved);
      }
      announce("The settings are saved.");
    } catch (error) {
      failure.textContent = `Not saved. ${explain(error)}`;
    }
    saving = false;
    source.refresh();
  }
  const form = el(
    "form",
    { onsubmit: save, oninput: draw2 },
    pin,
    locked,
    el(
      "div",
      { class: "fields" },
      fields.map((f) => f.editor.view)
    ),
    failure,
    buttons(
      status,
      button("Discard", () => each("reset")),
      el("button", { type: "submit", class: "main" }, "Save")
    )
  );
  addEventListener("beforeunload", (event) => fields.some((f) => f.edited) && event.preventDefault(), { signal: life });
  return frame({ title: "Settings", sources: [source], kind: "settings" }, form, draw2);
}

// room/page.ts
function details(r) {
  if (!r)
    return note("This room does not exist now: it is created when a user joins. Its settings, queue and sanctions are kept.");
  const leader = r.leader ? `led by ${r.leader}` : "no leader";
  const all2 = [
    plural(r.members, "member"),
    plural(r.head, "message"),
    `active ${ago(r.active)}`,
    leader,
    r.placement !== "default" && r.placement && `placement ${r.placement}`,
    r.home && `home ${r.home}`,
    r.voters && r.voters < 3 ? `needs ${r.voters === 1 ? "its only voter" : "both its voters"}` : `survives the loss of a ${r.survive}`
  ];
  return note(all2.filter(Boolean).join(" · "));
}
function roomPage(life, room) {
  const source = new Source(life, 3 * SECOND, () => get(roomPath(room)).catch(ifMissing(null)));
  const tools = may("moderator") && [
    el("a", { href: withQuery("#/audit", { room }) }, "Its audit log"),
    button("Export", () => exportMessages(room)),
    button("Clear", () => clear(room))
  ];
  const top = [el("h1", {}, room), panel("Room", source, details, { tools })];
  if (!may("moderator")) return [top, empty("Messages, members and settings need the role moderator.")];
  return [
    top,
    el("div", { class: "columns wide-first even" }, messagesPanel(life, room), queuePanel(life, room)),
    el("div", { class: "columns wide-first people" }, membersPanel(life, room), sanctionsPanel(life, room)),
    settingsPanel(life, room)
  ];
}

// rules.ts
var isSet = (value) => Array.isArray(value) ? value.length > 0 : Boolean(value);
function textOf(value) {
  if (Array.isArray(value)) return value.map(textOf).join(",");
  return typeof value === "object" ? JSON.stringify(value) : String(value);
}
function drawPolicies({ version, policies }) {
  const rows = policies.map(({ pattern, ...all2 }) => {
    const settings = Object.entries(all2).filter(([, value]) => isSet(value));
    const lines2 = settings.map(([name, value]) => el("div", {}, `${name}: ${textOf(value)}`));
    return { key: pattern, cells: [el("b", {}, pattern), lines2.length ? lines2 : "defaults"] };
  });
  return [
    note(`Version ${version}. The first pattern that matches a room applies. Settings that are not shown have their defaults.`),
    table(["Rooms", "Settings"], rows, "There are no policies.")
  ];
}
function drawEdges(edges) {
  const behind = edges.filter((e) => e.state !== "in force");
  return [
    el("div", {}, `In force on ${number(edges.length - behind.length)} of ${number(edges.length)}`),
    behind.map(
      (e) => el(
        "div",
        {},
        tag(e.state, "warn"),
        ` ${e.edge} has ${e.version ? `version ${e.version}` : "no version"}. `,
        e.problem && capital(e.problem)
      )
    )
  ];
}
function drawFilters({ sets, edges }) {
  const rows = sets.map((set) => ({
    key: set.name,
    cells: [
      el("b", {}, set.name),
      set.rooms || "*",
      set.stages.map((s) => el("div", {}, `${s.version} (${s.mode}) in ${s.regions?.join(", ") || "all regions"}`)),
      drawEdges(edges.filter((e) => e.set === set.name && e.state !== "not for this region"))
    ]
  }));
  return table(["Set", "Rooms", "Version", "Edges"], rows, "There are no word lists.");
}
function rulesPage(life) {
  return [
    panel("Policies", new Source(life, 5 * SECOND, () => get("v1/policies")), drawPolicies),
    panel("Word lists", new Source(life, 5 * SECOND, () => get("v1/filters")), drawFilters)
  ];
}

// webhooks.ts
var KIB = 1 << 10;
var MIB2 = 1 << 20;
var path2 = (name) => `v1/webhooks/${encodeURIComponent(name)}`;
var all = async () => (await get("v1/webhooks")).webhooks;
var amount = (box, unit) => box.value ? Math.round(box.valueAsNumber * unit) : void 0;
function header(line) {
  const [name = "", ...rest] = line.split(":");
  return { name: name.trim(), value: rest.join(":").trim() };
}
async function amend(name, changes) {
  const { url, rooms, events, off } = await get(path2(name));
  await change("PUT", path2(name), { url, rooms, events, off, ...changes });
}
async function add(name, settings) {
  if ((await all()).some((w) => w.name === name)) throw new Error(`A webhook named ${name} already exists. Choose another name`);
  return keys(await change("PUT", path2(name), settings));
}
function edit2(w) {
  const size = (min, value) => input({ type: "number", min, step: "any", value, placeholder: "default" });
  const name = input({ required: true, pattern: "[\\w\\-]+" });
  const url = input({ required: true, value: w?.url, placeholder: "https://example.com/barrage" });
  const rooms = input({ value: w?.rooms.join(" "), placeholder: "all" });
  const events = input({ value: w?.events.join(" "), placeholder: "all but message.*" });
  const keep = size(1, w && w.keep_bytes / MIB2);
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
      field("Headers", headers, "One Name: value on each line. REDACTED keeps a value.")
    ],
    action: {
      label: "Save",
      run() {
        const settings = {
          url: url.value.trim(),
          rooms: words(rooms.value),
          events: words(events.value),
          keep_bytes: amount(keep, MIB2),
          replay_ms: amount(age, MINUTE),
          max_body_bytes: amount(body, KIB),
          headers: lines(headers.value).map(header)
        };
        return w ? amend(w.name, settings) : add(name.value, settings);
      }
    }
  };
}
var keys = (w) => ({
  title: `Keys for ${w.name}`,
  content: [
    note("The receiver verifies signatures with either key."),
    field("Public key", input({ readonly: true, value: w.public_key })),
    field("Secret", input({ readonly: true, value: w.secret }))
  ]
});
function switchOff(w) {
  const reason = input({ maxlength: 80 });
  return {
    title: `Switch ${w.name} off?`,
    content: [note("Its events wait for up to 24 hours, and are sent when you switch it on again."), field("Reason", reason)],
    action: { label: "Switch off", run: () => amend(w.name, { off: reason.value.trim() || "switched off in the console" }) }
  };
}
var switchOn = (w) => ({
  title: `Switch ${w.name} on?`,
  content: note("It will first receive the queued events."),
  action: { label: "Switch on", run: () => amend(w.name, { off: "" }) }
});
var remove = (w) => ({
  title: `Delete ${w.name}?`,
  content: note("Undelivered events will be lost."),
  action: { label: "Delete", danger: true, run: () => change("DELETE", path2(w.name)).then(() => void 0) }
});
function attempts(deliveryAttempts) {
  const item = (a) => el(
    "li",
    {},
    tag(`${a.status ?? "no response"}`, a.error ? "bad" : "good"),
    el("span", { class: "grow" }, `${plural(a.events, "event")} · ${a.took_ms} ms`),
    time(a.time),
    a.error && el("p", { class: "alarm" }, a.error)
  );
  return list(deliveryAttempts.map(item), "None yet.");
}
async function test(w) {
  const a = await change("POST", `${path2(w.name)}/test`);
  return { title: `The test event was ${a.error ? "not " : ""}delivered`, content: attempts([a]) };
}
async function deliveries(w) {
  const answer = await get(`${path2(w.name)}/deliveries`);
  return {
    title: `Deliveries to ${w.name}`,
    content: [note("The most recent requests from this federation process."), attempts(answer.deliveries)]
  };
}
function replay(w) {
  const last = input({ type: "number", required: true, min: 1, max: 24 * 60, value: 10 });
  async function run() {
    const body = { last_ms: amount(last, MINUTE) };
    const { since, missing } = await change("POST", `${path2(w.name)}/replay`, body);
    return {
      title: "Replay started",
      content: [el("p", {}, `Resending events since ${clock(since)}.`), missing && note(missing)]
    };
  }
  return {
    title: `Replay events to ${w.name}?`,
    content: [
      note("Events are resent with the same ids. New events are queued behind them."),
      field("How many minutes back?", last)
    ],
    action: { label: "Replay", run }
  };
}
function row5(w) {
  const control = (role, label, open) => may(role) && button(label, open, { "data-key": label.split(" ")[0] });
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
      note(`${w.rooms.join(" ") || "all rooms"} · ${w.events.join(" ") || "all events but message.*"}`)
    ),
    buttons(
      control("operator", "Test", () => ask(() => test(w))),
      control("operator", "Deliveries", () => ask(() => deliveries(w))),
      !w.off && control("operator", "Replay", () => ask(replay(w))),
      control("admin", "Keys", () => ask(async () => keys(await get(path2(w.name))))),
      control("admin", "Change", () => ask(edit2(w))),
      w.off ? control("admin", "Switch on", () => ask(switchOn(w))) : control("admin", "Switch off", () => ask(switchOff(w))),
      control("admin", "Delete", () => ask(remove(w)))
    )
  );
}
var webhooksPage = (life) => panel("Receivers", new Source(life, 3 * SECOND, all), (webhooks) => list(webhooks.map(row5), "No webhooks yet."), {
  tools: may("admin") && button("Add a webhook", () => ask(edit2()))
});

// routes.ts
function decode(text2) {
  try {
    return decodeURIComponent(text2);
  } catch {
    return text2;
  }
}
function showPages(nav2, main2, signedIn) {
  const activity = watchActivity(signedIn);
  const routes = [
    { path: "", title: "Overview", role: "viewer", page: (life) => overviewPage(life, activity) },
    { path: "capacity", title: "Capacity", role: "viewer", page: (life) => capacityPage(life, activity) },
    { path: "drills", title: "Drills", role: "viewer", page: drillsPage },
    { path: "machines", title: "Machines", role: "viewer", page: (life) => machinesPage(life, activity) },
    { path: "versions", title: "Versions", role: "viewer", page: versionsPage },
    { path: "placements", title: "Placements", role: "viewer", page: placementsPage },
    { path: "rooms", title: "Rooms", role: "viewer", page: (life) => roomsPage(life, activity) },
    { path: "rules", title: "Rules", role: "viewer", page: rulesPage },
    { path: "heartbeats", title: "Heartbeats", role: "operator", page: heartbeatsPage },
    { path: "audit", title: "Audit log", role: "moderator", page: auditPage },
    { path: "webhooks", title: "Webhooks", role: "operator", page: webhooksPage }
  ];
  let current = new AbortController();
  function show() {
    current.abort();
    current = new AbortController();
    closeDialogs();
    const [, path3 = "", name = "", query] = /^#?\/?([^/?]*)\/?([^?]*)\??(.*)$/.exec(location.hash) ?? [];
    const route = routes.find((r) => r.path === path3);
    const room = path3 === "rooms" && decode(name);
    const title = room || route?.title || "No such page";
    const link = (r) => el("a", { href: `#/${r.path}`, "aria-current": r === route && "page" }, r.title);
    update(nav2, routes.filter((r) => may(r.role)).map(link));
    document.title = `${title} · Barrage`;
    if (room) return fill(main2, roomPage(current.signal, room));
    const heading = el("h1", {}, title);
    if (!route) fill(main2, heading, empty("Choose a page above."));
    else if (!may(route.role)) fill(main2, heading, empty(`This page needs the role ${route.role}.`));
    else fill(main2, heading, route.page(current.signal, new URLSearchParams(query)));
  }
  function navigate() {
    show();
    scrollTo(0, 0);
    main2.focus({ preventScroll: true });
  }
  addEventListener("hashchange", navigate, { signal: signedIn });
  signedIn.addEventListener("abort", () => current.abort());
  navigate();
}

// signin.ts
function signInForm({ title, intro, refusal, mode, enter: enter2 }) {
  const failure = el("p", { class: "alarm", role: "alert" }, refusal);
  const provider = el("div", { class: "provider" });
  const token = input({ id: "token", type: "password", required: true, pattern: "\\s*[!-~]+\\s*" });
  async function attempt(step) {
    failure.textContent = "";
    await step().catch((error) => fill(failure, explain(error)));
  }
  const viaProvider = async () => mode === "beside" ? enter2(await signInBeside()) : signInHere(mode === "again");
  const onsubmit = (event) => {
    event.preventDefault();
    attempt(() => enter2(token.value.trim()));
  };
  offerProvider();
  async function offerProvider() {
    const { name } = await get("signin/provider", {}, "").catch(() => ({ name: void 0 }));
    if (!name) return token.focus();
    const go = button(`Sign in with ${name}`, () => attempt(viaProvider), { class: "main" });
    fill(provider, go, note("or"));
    if (!token.value) go.focus();
  }
  return el(
    "form",
    { class: "sign-in", onsubmit },
    el("h1", {}, title),
    intro,
    failure,
    provider,
    field("Admin token", token, "An operator creates one with: barrage token sign --admin ROLE --user NAME"),
    el("button", { type: "submit" }, "Sign in with the token")
  );
}

// ui/theme.ts
var KEY2 = "barrage-theme";
function themeChoice() {
  const choice = select({ "": "Auto", light: "Light", dark: "Dark" }, { "aria-label": "Theme", class: "theme" });
  choice.value = document.documentElement.dataset.theme = localStorage.getItem(KEY2) ?? "";
  choice.onchange = () => {
    document.documentElement.dataset.theme = choice.value;
    localStorage.setItem(KEY2, choice.value);
  };
  return choice;
}

// main.ts
var WARN_BEFORE_EXPIRY = 10 * MINUTE;
var nav = el("nav", { "aria-label": "Pages" });
var account = el("div", { class: "account" });
var main = el("main", { tabindex: -1 });
var pages = new AbortController();
var renewal;
async function enter(token) {
  const before = session.me;
  const me = await get("v1/me", {}, token);
  session.me = me;
  session.token = token;
  renewal?.close();
  drawAccount();
  if (before?.user === me.user && before.role === me.role) return refreshAll();
  pages.abort();
  pages = new AbortController();
  showPages(nav, main, pages.signal);
}
function leave(mode, refusal, intro) {
  session.me = void 0;
  pages.abort();
  closeDialogs();
  drawAccount();
  fill(nav);
  fill(main, signInForm({ title: "Sign in", intro, refusal, mode, enter }));
  document.title = "Sign in · Barrage";
}
function signOut() {
  const href = takeSignOutAddress();
  session.token = "";
  leave("again", "", note("You are signed out. ", href && el("a", { href }, "Sign out of the identity provider too")));
}
function renew(title) {
  if (renewal || !session.me) return;
  const intro = note("Sign in again to continue. This page keeps what you have typed.");
  const form = signInForm({ title, intro, mode: "beside", enter });
  form.append(button("Sign out", signOut));
  renewal = el("dialog", { "aria-label": title }, form);
  renewal.onclose = () => {
    renewal?.remove();
    renewal = void 0;
  };
  document.body.append(renewal);
  renewal.showModal();
}
function drawAccount() {
  const { me } = session;
  if (!me) return update(account);
  const left = Date.parse(me.expires) - Date.now();
  const warning = left > 0 ? `Session ends in ${duration(left)}` : "Session has ended";
  update(
    account,
    left < WARN_BEFORE_EXPIRY && button(warning, () => renew("Renew your session"), { class: "warn", "data-key": "renew" }),
    el("bdi", { title: me.user }, me.name || me.user),
    tag(me.role),
    button("Sign out", signOut)
  );
}
var isLocal = ["127.0.0.1", "localhost", "[::1]"].includes(location.hostname);
function takeTokenFromLink() {
  const token = new URLSearchParams(location.hash.slice(1)).get("token");
  if (!token) return void 0;
  history.replaceState(null, "", location.pathname);
  return isLocal ? token : void 0;
}
async function start3() {
  try {
    const token = takeTokenFromLink() ?? await returned() ?? session.token;
    if (token) await enter(token);
    else leave("first", "", isLocal && note("On a dev server, open the console link in its terminal. That link signs you in."));
  } catch (error) {
    const status = error instanceof ApiError ? error.status : 0;
    if (status === 401) session.token = "";
    leave(status === 403 ? "again" : "first", explain(error));
  }
}
session.onExpired = () => renew("Your session has ended");
document.body.prepend(
  button("Skip to the content", () => main.focus(), { class: "skip" }),
  el(
    "header",
    { class: "top" },
    el("a", { class: "brand", href: "#/" }, el("img", { src: "icon.svg", alt: "" }), el("span", {}, "Barrage")),
    nav,
    account,
    themeChoice()
  ),
  main
);
setInterval(drawAccount, SECOND);
addEventListener("hashchange", () => location.hash.startsWith("#token=") && start3());
start3();
