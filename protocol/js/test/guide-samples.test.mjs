// Runs the guide's samples against the fake server, through gaps, retractions and errors. fleet/test/e2e also runs the first
// ones in a browser.
import assert from "node:assert/strict";
import { after, afterEach, beforeEach, test } from "node:test";
import { pathToFileURL } from "node:url";
import { createClient } from "@barrage-im/client";
import { createServer } from "@barrage-im/client/testing";
import { build } from "esbuild";
import { Window } from "happy-dom";
import { blocks } from "../scripts/guide.mjs";
import { until } from "./share-browser.mjs";
import { tool } from "./source.mjs";
import { timeInSteps } from "./steps.mjs";

timeInSteps();

const page = new Window({ url: "http://localhost/" });
const { document } = page;
after(() => page.happyDOM.close());

/** What the samples import from other projects. */
const standIns = {
  "hls.js": "export default class { loadSource() {} attachMedia() {} get playingDate() { return new Date(Date.now() - 500); } }",
  "react-native": "export const AppState = { addEventListener: (_, listener) => (globalThis.appChanged = listener) };",
  ws: "export const { WebSocket } = globalThis;",
};

function locate(path) {
  if (standIns[path]) return `data:text/javascript,${encodeURIComponent(standIns[path])}`;
  if (path.startsWith("react")) return pathToFileURL(tool.resolve(path)).href;
  return import.meta.resolve(path);
}

const imports = {
  name: "imports",
  setup(build) {
    build.onResolve({ filter: /^[^.]/ }, ({ path }) => ({ path: locate(path), external: true }));
  },
};

// Compiled before the tests, whose time passes with each turn of the event loop.
const modules = new Map();
for (const { language, name, code } of blocks) {
  if (!/^(js|tsx?)$/.test(language) || /^(main|token|token-es256|chat\.test)\.mjs$/.test(name)) continue;
  const options = { bundle: true, format: "esm", jsx: "automatic", write: false, plugins: [imports], tsconfigRaw: {} };
  const { outputFiles } = await build({ stdin: { contents: code, loader: "tsx" }, ...options });
  modules.set(name, `data:text/javascript,${encodeURIComponent(outputFiles[0].text)}`);
}

let server;
let lobby;
let shown;
let rendered;

function provide(globals) {
  for (const [name, value] of Object.entries(globals)) Object.defineProperty(globalThis, name, { value, configurable: true });
}

beforeEach((t) => {
  t.mock.method(console, "warn", () => {});
  server = createServer({ filter: (text) => (text === "rude" ? "block" : undefined) });
  lobby = server.room("lobby");
  shown = [];
  rendered = [];
  const client = createClient({ endpoints: "ws://test/v1/ws", token: "ada", WebSocket: server.WebSocket });
  document.body.innerHTML = "";
  provide({
    client,
    room: client.room("lobby"),
    WebSocket: server.WebSocket,
    document,
    window: page,
    navigator: { userAgent: "" },
    fetch: async () => new Response("bob"),
    show: (...what) => shown.push(what.filter((part) => part !== undefined).join(" ")),
    render: (entries) => (rendered = entries.map(({ status, text }) => `${status} ${text}`.trim())),
  });
});
afterEach(() => globalThis.client.close());

const tested = new Set();

/** `run` imports the sample. Each test gets its own instance, which connects to that test's server. */
function sample(name, what, check) {
  tested.add(name);
  test(`${name} ${what}`, () => check(() => import(`${modules.get(name)}#${encodeURIComponent(what)}`)));
}

const says = (pattern) => until(() => shown.some((line) => pattern.test(line)), pattern);
const joined = () => globalThis.room.join();

/** A message that stays, one that is retracted, and a gap that history cannot fill yet. */
async function trouble(room, visible) {
  room.publish("fine", { id: "bob", name: "Bob" });
  const seq = room.publish("secret", "eve");
  await until(() => visible().includes("secret"));
  room.retract(seq);
  server.refuse("history", "unavailable", { times: 10 });
  room.skip(2);
}

sample("readme.mjs", "renders each status and shows a ban", async (run) => {
  await run();
  const room = server.room("live:42");
  await until(() => `${rendered}` === "sent hello");
  await trouble(room, () => `${rendered}`);
  await until(() => `${rendered}` === "sent hello,sent fine,gone,gap");
  room.sanction("ban", "bob", { reason: "enough" });
  await says(/^lost enough/);
});

sample("client.ts", "retries a failed token request, and stops for a user who is signed out", async (run) => {
  const responses = [new Response("", { status: 502, statusText: "Bad Gateway" }), new Response("bob")];
  provide({ fetch: async () => responses.shift() ?? new Response("", { status: 401 }) });
  const { client } = await run();
  client.room("lobby");
  await says(/^waiting .*Bad Gateway/);
  await says(/^online/);
  client.reconnect();
  await says(/^closed .*signed out/);
});

sample("room.ts", "disables the input during a mute", async (run) => {
  const input = { disabled: true };
  provide({ input });
  await run();
  const room = server.room("live:42");
  await until(() => `${rendered}` === "sent hello" && !input.disabled);
  room.sanction("mute", "ada", { for: 300, reason: "spam" });
  await until(() => input.disabled);
  await until(() => !input.disabled);
});

sample("stream.ts", "archives what is not retracted, and ends with a ban", async (run) => {
  await joined();
  let kept = [];
  const archive = {
    add: (message) => kept.push(message),
    remove: (seq) => (kept = kept.filter((message) => message.seq !== seq)),
    clear: () => (kept = []),
    removeAllOf: (user) => (kept = kept.filter((message) => message.sender !== user)),
  };
  const { room } = globalThis;
  let reading = false;
  provide({ archive, room: { stream: () => ((reading = true), room.stream()) } });
  const done = run();
  await until(() => reading, "the sample", Infinity);
  const texts = () => kept.map(({ text }) => text);
  lobby.publish("fine", "bob");
  lobby.publish("spam", "mallory");
  const seq = lobby.publish("secret", "eve");
  await until(() => kept.length === 3);
  lobby.retract(seq);
  lobby.role("ada", "moderator");
  await room.moderate({ action: "purge", user: "mallory" });
  await until(() => `${texts()}` === "fine");
  await room.moderate({ action: "clear" });
  await says(/^the chat was cleared/);
  assert.deepEqual(texts(), ["fine"]);
  lobby.delete();
  await until(() => kept.length === 0);
  lobby.skip(2);
  lobby.trim(10); // or the stream would read them from history
  await says(/^messages are missing from 8 on: trimmed/);
  lobby.sanction("ban", "ada", { reason: "enough" });
  await done;
  assert.match(shown.at(-1), /^the stream has ended: .*enough/);
});

sample("errors.ts", "counts down in slow mode", async (run) => {
  provide({ countdown: (ms) => shown.push(ms) });
  server.refuse("publish", "slow_mode", { retryAfter: 10_000 });
  await run();
  assert.deepEqual(shown, [10_000]);
});

sample("follow.ts", "delays messages", async (run) => {
  await joined();
  const { stop } = await run();
  const sentAt = Date.now();
  lobby.publish("goal");
  await until(() => globalThis.room.messages.length === 1);
  assert.ok(Date.now() - sentAt >= 500);
  stop();
});

sample("reactions.ts", "shows totals and refusals", async (run) => {
  const heart = {};
  provide({ heart });
  await joined();
  await run();
  await says(/^heart 0 0/);
  await heart.onclick();
  await says(/^heart 1 1/);
  lobby.sanction("mute", "ada");
  await heart.onclick();
  await says(/muted/);
});

sample("Chat.tsx", "renders on a server", async (run) => {
  const { Chat } = await run();
  const html = tool("react-dom/server").renderToString(Chat({ room: "lobby" }));
  assert.match(html, /^<barrage-chat .*room="lobby"/);
});

for (const name of ["share.ts", "node.ts"]) {
  sample(name, "connects", async (run) => {
    const { client } = await run();
    assert.equal((await client.room("lobby").publish("hello")).seq, 1);
    client.close();
  });
}

sample("settings.ts", "switches to subscribers only, and shows the pin", async (run) => {
  lobby.role("ada", "moderator");
  const seq = lobby.publish("read this");
  await run();
  await globalThis.room.pin(seq);
  await says(/^tags read this/);
  assert.deepEqual((await globalThis.room.settings()).words, ["spoiler"]);
});

sample("ignoring.ts", "reports a message, and adds its sender to the stored list", async (run) => {
  provide({ localStorage: page.localStorage });
  localStorage.setItem("ignored", '["bob"]');
  lobby.publish("spam", "eve");
  const { reportAndIgnore } = await run();
  await until(() => globalThis.room.messages.length > 0);

  await reportAndIgnore(globalThis.room.messages[0], "rude");

  assert.equal(server.sent.find(({ command }) => command === "moderate").body.reason, "rude");
  await until(() => localStorage.getItem("ignored") === '["bob","eve"]');
});

sample("native.ts", "checks the connection when the app becomes active", async (run) => {
  await run();
  await joined();
  const ping = server.next("ping");
  globalThis.appChanged("active");
  await ping;
});

test("every sample is run", () => {
  const elsewhere = ["webtransport.mjs"]; // fleet/test/e2e runs it, main.mjs and the samples for tokens
  assert.deepEqual(
    [...modules.keys()].filter((name) => !tested.has(name) && !elsewhere.includes(name)),
    [],
  );
});
