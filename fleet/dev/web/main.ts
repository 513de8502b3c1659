// The dev server's page: a room's messages fly over an animated scene, and any visitor can send one. It uses
// only the public SDK.
import { type Ack, type ConnectionState, createClient, type Message, type Room, type RoomState } from "/sdk/barrage.js";
import { showDemo } from "./demo.js";
import { Desk } from "./desk.js";
import { info } from "./info.js";
import { Lines } from "./lines.js";
import { at, button, hueOf, make, memory, notice } from "./page.js";
import { showReactions } from "./reactions.js";
import { remember, roomDialog, roomInUrl, suggest } from "./rooms.js";
import { deliverRate, showSample } from "./sample.js";
import { explain } from "./sanctions.js";
import { stage } from "./stage.js";
import { isTrack, play, position, SAMPLE_ROOM, seek } from "./video.js";
import { request, randomName, token, visitor } from "./visitor.js";

const OWN_WINDOW = 12_000; // ms between the ack of the visitor's own message and its arrival, at most

const flying = stage();
const client = createClient({ endpoints: "/", token, app: "barrage-dev/1" });
const desk = new Desk(client);
let room: Room;
/** Set while the room is a track. */
let stopVideo: (() => void) | undefined;

const lines = new Lines({
  retry: (entry) => sending(room.retry(entry)),
  discard: (entry) => room.discard(entry),
  moderate: (entry) => desk.tools(entry),
  seek,
  older: () => room.older(),
  pause: (paused) => (paused ? room.pause() : room.resume()),
});

// Errors need no handling here: the list shows each message's status.
const ignore = () => {};

// Latency varies, so the page shows a moving average.
let latency = 0;
const measure = (began: number) => () => {
  const took = performance.now() - began;
  latency = latency ? latency * 0.7 + took * 0.3 : took;
  at("latency").textContent = latency < 10 ? `${latency.toFixed(1)} ms` : `${Math.round(latency)} ms`;
};

// A sample may omit the visitor's own message, so launch it on its ack or its arrival, whichever comes first.
const ownFlown = new Set<number>();

function launch(message: Pick<Message, "seq" | "sender" | "name" | "text" | "time">): void {
  if (!message.text || stopVideo) return;
  if (message.sender === visitor.user) {
    if (ownFlown.has(message.seq)) return;
    ownFlown.add(message.seq);
    setTimeout(() => ownFlown.delete(message.seq), OWN_WINDOW);
  }
  const name = message.name || message.sender;
  flying.add({
    seq: message.seq,
    time: message.time,
    name,
    text: message.text,
    color: `hsl(${hueOf(message.sender)} 95% 78%)`,
    own: message.sender === visitor.user,
  });
}

function enter(name: string): void {
  desk.show(undefined);
  room?.leave();
  stopVideo?.();
  flying.clear();
  ownFlown.clear();
  lines.clear();
  notice("");
  at("room-label").textContent = name;
  at("members").textContent = "–";
  document.title = `#${name} · barrage`;
  showHome(name).catch(ignore); // the page works without it
  // A handle that was left fires no more events.
  room = client.room(name, { deliverRate });
  room.on("messages", (entries) => lines.show(entries));
  room.on("message", (message) => message.live && launch(message));
  room.on("retract", (seq) => flying.remove(seq));
  room.on("reset", () => {
    flying.clear();
    lines.clear();
    lines.show(room.messages);
  });
  room.on("state", showState);
  stopVideo = isTrack(name) ? play(name, client) : undefined;
  connection(client.state);
  showReactions(room);
  showSample(room);
  lines.show(room.messages);
  shownState = undefined;
  showState(room.state);
}

let shownState: RoomState | undefined;

function showState(state: RoomState): void {
  const before = shownState;
  shownState = state;
  at("members").textContent = state.members ? String(state.members) : "–";
  at("pause").textContent = state.slowMode ? `One message every ${state.slowMode / 1000} s` : "";
  lines.showUnseen(state.unseen);
  if (state.phase === "joined" && before?.phase !== "joined") remember(room.name);
  explain(room.name, state, before);
  if (state.can.moderate !== desk.open) {
    desk.show(state.can.moderate ? room : undefined);
    lines.redraw();
  } else if (desk.open && state.slowMode !== before?.slowMode) {
    desk.rules(room);
  }
}

let clock: ReturnType<typeof setInterval> | undefined;
function connection(state: ConnectionState): void {
  const live = document.querySelector<HTMLElement>(".live");
  if (live) live.dataset.phase = state.phase;
  at("phase").textContent = {
    idle: "connecting",
    connecting: "connecting",
    online: stopVideo ? "online" : "live",
    waiting: "reconnecting",
    closed: "closed",
  }[state.phase];
  at("edge").textContent = [state.region, state.edge].filter(Boolean).join(" · ") || "–";
  clearInterval(clock);
  const banner = at("away");
  banner.hidden = state.phase !== "waiting" && state.phase !== "closed";
  if (banner.hidden) return;
  if (state.phase === "closed") {
    banner.replaceChildren(
      make("span", "", state.error?.message ?? "The connection was closed."),
      button("Try again", () => location.reload()),
    );
    if (state.error?.code === "token_refused") at<HTMLDialogElement>("enter").showModal();
    return;
  }
  const wait = make("span");
  const tell = () => {
    const seconds = Math.ceil(((state.retryAt ?? 0) - Date.now()) / 1000);
    wait.textContent = seconds > 1 ? `No connection. Trying again in ${seconds} s.` : "No connection. Trying again …";
  };
  tell();
  clock = setInterval(tell, 1000);
  banner.replaceChildren(
    wait,
    button("Retry now", () => client.wake()),
  );
}

function say(text: string): void {
  sending(room.publish(stopVideo ? { text, danmaku: { at: position() } } : text));
}

function sending(outcome: Promise<Ack>): void {
  const here = room;
  outcome.then(measure(performance.now()), ignore);
  outcome.then((ack) => room === here && launch({ ...ack, sender: visitor.user, name: visitor.name }), ignore);
}

function showVisitor(): void {
  at("swatch").style.setProperty("--hue", String(hueOf(visitor.user)));
  at<HTMLInputElement>("name").value = visitor.name;
  at("moderate").setAttribute("aria-pressed", String(visitor.moderator));
}

at<HTMLFormElement>("form").addEventListener("submit", (event) => {
  event.preventDefault();
  const input = at<HTMLInputElement>("text");
  const text = input.value.trim();
  input.value = "";
  if (text) say(text);
});

at("quick").append(
  ...["hello!", "bravo!", "encore!", "+1", "did you see that?", "good night"].map((words) => button(words, () => say(words))),
);

at("name").addEventListener("change", () => {
  visitor.name = at<HTMLInputElement>("name").value.trim() || randomName();
  memory.set("name", visitor.name);
  showVisitor();
  client.reconnect();
});

at("moderate").addEventListener("click", () => {
  visitor.moderator = !visitor.moderator;
  showVisitor();
  client.reconnect();
});

// The visitor has no access token.
at<HTMLFormElement>("enter-form").addEventListener("submit", () => {
  const given = at<HTMLInputElement>("access").value.trim();
  location.hash = `token=${encodeURIComponent(given.replace(/^.*#token=/, ""))}`;
  location.reload();
});

// The home region of a room, if there are several regions.
async function showHome(name: string): Promise<void> {
  at("home").hidden = true;
  if (at("regions").childElementCount === 0) return;
  const { home } = (await (await request(`/dev/home?${new URLSearchParams({ room: name })}`)).json()) as { home: string };
  if (name !== roomInUrl()) return;
  at("home").textContent = `home: ${home}`;
  at("home").hidden = !home;
}

// Links to the other simulated regions.
async function regions(): Promise<void> {
  const { region, regions: all = [] } = info;
  if (all.length < 2) return;
  for (const { name, url } of all) {
    const link = make("a", "", name);
    const target = new URL(url, location.href);
    target.search = location.search;
    link.href = target.href;
    if (name === region) link.setAttribute("aria-current", "true");
    at("regions").append(link);
  }
  suggest(all.map(({ name }) => `${name}-lobby`));
  await showHome(roomInUrl());
}

showVisitor();
client.on("state", connection);
suggest([SAMPLE_ROOM]);
roomDialog(enter);
enter(roomInUrl());
if (info.demo) showDemo(client, say);
regions().catch(ignore); // the page works without them
