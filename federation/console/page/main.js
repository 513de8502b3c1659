// The console shows the cluster, as the admin API reports it, and has buttons for
// draining regions and returning them.
import { webhookSection } from "./webhooks.js";

const $ = (id) => document.getElementById(id);
const KEY = "barrage-admin-token";
const ROLES = ["viewer", "moderator", "operator", "admin"];
const LOOK = 3000; // ms between two requests for the regions
const AUDIT = 15_000; // ms; the audit log is more expensive for core
const RECORDS = 50; // records of the audit log that are shown

let me = null; // user and role of the token
let shown = null; // data of the regions that are on the page

// el makes an element; text is text, never markup.
const el = (tag, attributes = {}, ...children) => {
  const e = document.createElement(tag);
  for (const [k, v] of Object.entries(attributes)) {
    if (k === "onclick") e.addEventListener("click", v);
    else if (v !== false && v != null) e.setAttribute(k, v);
  }
  e.append(...children.filter((c) => c != null));
  return e;
};

const api = async (method, path, body) => {
  const response = await fetch(path, {
    method,
    body: body && JSON.stringify(body),
    cache: "no-store",
    headers: { Authorization: `Bearer ${sessionStorage.getItem(KEY)}` },
  });
  const answer = await response.json().catch(() => ({ code: "unavailable", message: `the server answered ${response.status}` }));
  if (response.ok) return answer;
  if (response.status === 401) leave(answer.message);
  throw Object.assign(new Error(answer.message), answer);
};

const may = (role) => ROLES.indexOf(me?.role) >= ROLES.indexOf(role);
const number = (n) => n.toLocaleString("en");
const plural = (n, one) => `${number(n)} ${one}${n === 1 ? "" : "s"}`;
const ago = (time) => {
  const s = Math.max(0, (Date.now() - new Date(time)) / 1000);
  for (const [unit, size] of [
    ["d", 86400],
    ["h", 3600],
    ["min", 60],
  ])
    if (s >= size) return `${Math.floor(s / size)} ${unit} ago`;
  return "just now";
};

// Regions.

const IN_SHORT = {
  last_active: "the last active region",
  no_edge: "no other region has an edge for its clients",
  no_leader: "some shards can only have a leader here",
  no_majority: "needed for a majority: its core nodes must keep running",
};

const notes = (r) => {
  const list = [];
  if (r.reason) list.push(["plain", r.reason]);
  if (r.state === "draining") {
    const left = [r.sessions && plural(r.sessions, "client"), r.leads && plural(r.leads, "leader")].filter(Boolean);
    list.push(["plain", `remaining: ${left.join(", ") || "nothing; its edges still accept clients"}`]);
  }
  for (const n of r.nodes) {
    if (!n.reachable) list.push(["bad", `core node ${n.id} does not answer`]);
    else if (n.problem) list.push(["bad", `core node ${n.id}: ${n.problem}`]);
  }
  if (r.state === "active" && r.edges.length === 0) list.push(["bad", "no edge is attached: no client can connect"]);
  for (const o of r.obstacles) list.push(["", IN_SHORT[o.kind] ?? o.message]);
  return list;
};

const drawRegions = ({ regions, problem }) => {
  $("alarm").hidden = !problem;
  $("alarm").textContent = problem ? `${problem}. The page shows the last known state.` : "";
  $("status").dataset.phase = problem ? "away" : "live";
  $("phase").textContent = problem ? "core not reachable" : "live";
  const total = regions.reduce((sum, r) => sum + r.sessions, 0);
  $("total").textContent = `${plural(total, "client")} in ${plural(regions.length, "region")}`;
  const text = JSON.stringify([regions, me?.role, Math.floor(Date.now() / 60_000)]);
  if (text === shown) return; // redrawing could replace a button while the user clicks it
  shown = text;
  $("regions").replaceChildren(
    ...regions.map((r) => {
      const away = r.nodes.filter((n) => !n.reachable).length;
      const value = (label, v, wrong = false) => el("div", { class: wrong ? "wrong" : "" }, el("dt", {}, label), el("dd", {}, v));
      return el(
        "article",
        { class: "panel region", "data-state": r.state, "data-region": r.name },
        el(
          "div",
          { class: "top" },
          el("h3", {}, r.name),
          el("span", { class: "state" }, r.state),
          r.since ? el("time", { class: "soft", datetime: r.since, title: r.since }, ago(r.since)) : null,
        ),
        el(
          "dl",
          { class: "numbers" },
          value("clients", number(r.sessions)),
          value("leads", number(r.leads)),
          value("edges", number(r.edges.length), r.state === "active" && r.edges.length === 0),
          value("core nodes", away ? `${r.nodes.length - away}/${r.nodes.length}` : number(r.nodes.length), away > 0),
        ),
        el("meter", {
          min: 0,
          max: Math.max(total, 1),
          value: r.sessions,
          title: "share of all clients",
          "aria-label": "share of all clients",
        }),
        el("ul", { class: "notes" }, ...notes(r).map(([kind, text]) => el("li", { class: kind }, text))),
        may("operator")
          ? el(
              "div",
              { class: "buttons" },
              r.state === "active"
                ? el("button", { type: "button", onclick: () => ask(r, "drain") }, "drain")
                : el("button", { type: "button", onclick: () => ask(r, "return") }, "return"),
            )
          : null,
      );
    }),
  );
};

// The dialog asks for confirmation before each change.

const QUESTIONS = {
  drain: (r) => [
    `Drain ${r.name}?`,
    `${plural(r.sessions, "client")} will be moved to other regions${r.leads ? `, and so will the leaders of ${plural(r.leads, "shard")}` : ""}.`,
  ],
  return: (r) => [`Return ${r.name}?`, "Clients and leaders may use this region again."],
};
let todo = null;

const ask = (region, verb) => {
  todo = { region, verb };
  const [question, effect] = QUESTIONS[verb](region);
  const obstacles = verb === "drain" ? region.obstacles : [];
  $("question").textContent = question;
  $("effect").textContent = effect;
  $("obstacles").replaceChildren(...obstacles.map((o) => el("li", {}, o.message)));
  $("force").checked = false;
  $("force-label").hidden = obstacles.length === 0;
  $("reason").value = "";
  $("failure").textContent = "";
  $("do").textContent = verb;
  $("do").disabled = obstacles.length > 0;
  $("dialog").showModal();
  $("reason").focus();
};
$("force").addEventListener("change", () => {
  $("do").disabled = !$("force").checked;
});
$("cancel").addEventListener("click", () => $("dialog").close());
$("confirm").addEventListener("submit", async (event) => {
  event.preventDefault();
  const { region, verb } = todo;
  $("do").disabled = true;
  try {
    const body = { reason: $("reason").value.trim() };
    if ($("force").checked) body.force = true;
    await api("POST", `/v1/regions/${encodeURIComponent(region.name)}/${verb}`, body);
    $("dialog").close();
    look();
    audit();
  } catch (e) {
    $("failure").textContent = [e.message, e.hint].filter(Boolean).join(". ");
    $("do").disabled = false;
  }
});

// Rooms and the audit log.

const fill = (list, items, none) => list.replaceChildren(...(items.length ? items : [el("li", { class: "soft" }, none)]));

const rooms = async () => {
  const name = $("pattern").value.trim();
  const pattern = name && !name.includes("*") ? `*${name}*` : name;
  try {
    const page = await api("GET", `/v1/rooms?limit=50&pattern=${encodeURIComponent(pattern)}`);
    if ($("pattern").value.trim() !== name) return; // the user has typed more in the meantime
    const items = page.rooms.map((r) =>
      el(
        "li",
        {},
        el("b", {}, r.room),
        el("span", { class: "right" }, plural(r.members, "member")),
        el(
          "span",
          { class: "wide" },
          `${plural(r.head, "message")} · ${r.leader ? `led by ${r.leader}` : "no leader"} · survives the loss of a ${r.survive} · active ${ago(r.active)}`,
        ),
      ),
    );
    if (page.cursor) items.push(el("li", { class: "soft" }, "There are more rooms: type more of the name."));
    fill($("rooms"), items, name ? "No room of this name now." : "No rooms yet.");
  } catch (e) {
    fill($("rooms"), [], e.message);
  }
};
let typing;
$("pattern").addEventListener("input", () => {
  clearTimeout(typing);
  typing = setTimeout(rooms, 250);
});

const audit = async () => {
  if (!may("moderator")) return fill($("audit"), [], "This needs the role moderator.");
  try {
    const { records } = await api("GET", "/v1/audit?limit=500");
    // Edges connect and disconnect all the time, and would hide the actions of users.
    const wanted = records
      .reverse()
      .filter((r) => $("edges").checked || !r.action.includes("edge"))
      .slice(0, RECORDS);
    fill(
      $("audit"),
      wanted.map((r) =>
        el(
          "li",
          {},
          el("b", { title: r.actor }, r.actor.split("/").pop()),
          el("span", { class: "soft" }, r.action.replaceAll("_", " ")),
          el("time", { class: "right", datetime: r.time, title: r.time }, ago(r.time)),
          r.detail ? el("span", { class: "detail" }, r.detail) : null,
        ),
      ),
      "Nothing yet.",
    );
  } catch (e) {
    fill($("audit"), [], e.message);
  }
};

$("edges").addEventListener("change", audit);

const webhooks = webhookSection({ api, el, fill, may, plural, audit });

// Signing in and out.

const look = async () => {
  try {
    drawRegions(await api("GET", "/v1/regions"));
  } catch (e) {
    if (!me) return;
    $("alarm").hidden = false;
    $("alarm").textContent = e.message;
    $("status").dataset.phase = "away";
    $("phase").textContent = "away";
  }
};

const leave = (why = "") => {
  sessionStorage.removeItem(KEY);
  me = shown = null;
  webhooks.clear();
  $("refusal").textContent = why;
  if ($("dialog").open) $("dialog").close();
  for (const id of ["main", "me", "leave", "status"]) $(id).hidden = true;
  $("enter").hidden = false;
  $("token").focus();
};

const enter = async () => {
  try {
    me = await api("GET", "/v1/me");
  } catch (e) {
    return leave(e.message);
  }
  $("enter").hidden = true;
  $("token").value = "";
  for (const id of ["main", "me", "leave", "status"]) $(id).hidden = false;
  $("me").textContent = `${me.name || me.user} · ${me.role}`;
  await look();
  rooms();
  audit();
  webhooks.refresh();
};

$("enter").addEventListener("submit", (event) => {
  event.preventDefault();
  sessionStorage.setItem(KEY, $("token").value.trim());
  enter();
});
$("leave").addEventListener("click", () => leave());
const every = (pause, what) => setInterval(() => me && !document.hidden && what(), pause);
every(LOOK, look);
every(LOOK, webhooks.refresh);
every(AUDIT, audit);
// On the same machine, a link may contain the token, as the one of "barrage dev"
// does. Elsewhere, a malicious link could sign a user in with another user's token.
const brought = new URLSearchParams(location.hash.slice(1)).get("token");
if (brought && ["127.0.0.1", "localhost", "[::1]"].includes(location.hostname)) {
  sessionStorage.setItem(KEY, brought);
  history.replaceState(null, "", location.pathname);
}
if (sessionStorage.getItem(KEY)) enter();
else leave();
