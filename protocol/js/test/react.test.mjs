// The hooks in real React: in a small DOM, twice in StrictMode, and on a server.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { createClient } from "@barrage-im/client";
import { follow } from "@barrage-im/client/follow";
import { createServer } from "@barrage-im/client/testing";
import { Window } from "happy-dom";
import { source, tool } from "./source.mjs";
import { timeInSteps } from "./steps.mjs";

timeInSteps();

const { useConnection, useIgnored, useReview, useRoom } = await source("react");
const { act, createElement: h, StrictMode, useEffect, useState } = tool("react");
const { renderToString } = tool("react-dom/server");

const page = new Window({ url: "http://localhost/" });
after(() => page.happyDOM.close());

/** React looks for a page when it is loaded. Until then this is a server. */
function dom() {
  const globals = { window: page, document: page.document, navigator: page.navigator, IS_REACT_ACT_ENVIRONMENT: true };
  for (const [name, value] of Object.entries(globals)) Object.defineProperty(globalThis, name, { value, configurable: true });
  return tool("react-dom/client");
}

const wait = (ms) => new Promise((done) => setTimeout(done, ms));

/** Waits until a condition holds, a second at most. */
async function until(holds) {
  for (let i = 0; i < 100 && !holds(); i++) await act(() => wait(10));
  assert.ok(holds(), `not within a second: ${holds}\n${page.document.body.innerHTML}`);
}

function setup(t) {
  const server = createServer();
  const client = createClient({ endpoints: "ws://test/v1/ws", token: "ada", WebSocket: server.WebSocket, storage: false });
  t.after(() => act(async () => client.close()));
  return { server, client, joins: () => server.sent.filter((s) => s.command === "join").map((s) => s.body.room) };
}

async function mount(t, element) {
  const { createRoot } = await dom();
  const root = createRoot(page.document.body.appendChild(page.document.createElement("main")));
  t.after(() => act(() => root.unmount()));
  await act(() => root.render(element));
  return root;
}

const text = () => page.document.body.textContent;

function Chat({ client, name = "lobby", seen = {} }) {
  const room = useRoom(client, name, { recent: 10, decode: (m) => m.text.toUpperCase() }); // inline, anew each time
  seen.renders = (seen.renders ?? 0) + 1;
  Object.assign(seen, room);
  return h(
    "ul",
    null,
    room.messages.map((m) => h("li", { key: m.id }, `${m.value}:${m.status} `)),
  );
}

test("ignoring a user renders the room and the list of ignored users again", async (t) => {
  const { server, client } = setup(t);
  server.room("lobby").publish("spam", "eve");
  const Ignored = () => useIgnored(client).join();
  await mount(t, [h(Chat, { client, key: 1 }), h(Ignored, { key: 2 })]);
  await until(() => text() === "SPAM:sent ");

  await act(async () => client.ignore("eve"));

  await until(() => text() === "eve");
});

test("a room in StrictMode: messages, one's own at once, and one join", async (t) => {
  const { server, client, joins } = setup(t);
  server.room("lobby").publish("hello", "bob");
  const seen = {};
  await mount(t, h(StrictMode, null, h(Chat, { client, seen })));
  await until(() => text() === "HELLO:sent ");
  assert.equal(seen.state.phase, "joined");

  const { publish, messages } = seen;
  const go = server.hold("publish");
  let sent;
  await act(() => {
    sent = publish("hi");
  });
  await until(() => text() === "HELLO:sent HI:pending ");
  const item = page.document.querySelectorAll("li")[1];
  go();
  await until(() => text() === "HELLO:sent HI:sent ");
  assert.equal((await sent).seq, 2);
  assert.equal(page.document.querySelectorAll("li")[1], item, "the same line, not a new one");
  assert.equal(seen.publish, publish, "functions are stable, for effects and memo");
  assert.equal(seen.messages[0], messages[0]);
  assert.deepEqual(joins(), ["lobby"]);
  assert.ok(seen.renders <= 20, `${seen.renders} renders`);
});

test("changing the name joins the new room and leaves the old one", async (t) => {
  const { server, client, joins } = setup(t);
  server.room("a").publish("in a", "bob");
  server.room("b").publish("in b", "bob");
  const root = await mount(t, h(Chat, { client, name: "a" }));
  await until(() => text() === "IN A:sent ");
  await act(() => root.render(h(Chat, { client, name: "b" })));
  assert.ok(!text().includes("IN A"));
  await until(() => text() === "IN B:sent ");
  await act(() => root.render(h(Chat, { client, name: "a" }))); // back at once
  await until(() => text() === "IN A:sent ");
  assert.deepEqual(joins(), ["a", "b"]);
  await until(() => server.room("b").members.length === 0);
  assert.deepEqual(server.room("a").members, ["ada"]);
  await act(() => root.render(null));
  await until(() => server.room("a").members.length === 0);
});

test("quick remounts neither leave the room nor join it twice", async (t) => {
  const { server, client, joins } = setup(t);
  const root = await mount(t, h(Chat, { client }));
  await until(() => server.room("lobby").members.length === 1);
  for (let i = 0; i < 10; i++) {
    await act(() => root.render(null));
    await act(() => root.render(h(StrictMode, null, h(Chat, { client }))));
  }
  server.room("lobby").publish("still here", "bob");
  await until(() => text() === "STILL HERE:sent ");
  assert.deepEqual(joins(), ["lobby"]);
});

test("a child can publish on mount, and a callback after unmount", async (t) => {
  const { server, client } = setup(t);
  const Child = ({ publish }) => {
    useEffect(() => {
      publish("I am here");
    }, [publish]);
  };
  let late;
  const Parent = () => {
    const { publish } = useRoom(client, "lobby");
    late = publish;
    return h(Child, { publish });
  };
  const root = await mount(t, h(Parent));
  await until(() => server.room("lobby").messages.length === 1);
  await act(() => root.render(null));
  const { seq } = await late("and gone");
  assert.equal(seq, 2);
  await until(() => server.room("lobby").members.length === 0);
});

test("follow() in an effect delays what the hook returns", async (t) => {
  const { server, client } = setup(t);
  const Player = () => {
    const { room, messages } = useRoom(client, "lobby");
    const [now] = useState(() => Date.now() - 300);
    useEffect(() => room && follow(room, () => now + (globalThis.played ?? 0)), [room, now]);
    return messages.map((m) => m.text).join();
  };
  await mount(t, h(StrictMode, null, h(Player)));
  await until(() => server.room("lobby").members.length === 1);
  server.room("lobby").publish("goal", "bob");
  await act(() => wait(200));
  assert.equal(text(), "");
  globalThis.played = 5000;
  await until(() => text() === "goal");
  delete globalThis.played;
});

test("the connection's state", async (t) => {
  const { server, client } = setup(t);
  const Banner = () => useConnection(client).phase;
  await mount(t, h(StrictMode, null, h(Banner), h(Chat, { client })));
  await until(() => text() === "online");
  server.down("ws://test/v1/ws");
  await until(() => text() === "waiting" || text() === "connecting");
  server.up("ws://test/v1/ws");
});

test("server-side rendering does not connect, and hydrates without a mismatch", async (t) => {
  const { server, client } = setup(t);
  const Page = () => {
    const { phase } = useConnection(client);
    const { messages, state } = useRoom(client, "lobby");
    return h("p", null, `${phase} ${state.phase} ${messages.length}`);
  };
  const html = renderToString(h(StrictMode, null, h(Page)));
  assert.equal(html, "<p>idle joining 0</p>");
  await wait(20);
  assert.deepEqual(server.dials, []);

  const { hydrateRoot } = await dom();
  server.room("lobby").publish("hello", "bob");
  const main = page.document.body.appendChild(page.document.createElement("main"));
  main.innerHTML = html;
  const problems = [];
  const root = await act(() => hydrateRoot(main, h(StrictMode, null, h(Page)), { onRecoverableError: (e) => problems.push(e) }));
  t.after(() => act(() => root.unmount()));
  await until(() => text() === "online joined 1");
  assert.deepEqual(problems, []);
});

test("an undefined name joins nothing", async (t) => {
  const { server, client, joins } = setup(t);
  let view;
  const Page = ({ name }) => {
    view = useRoom(client, name);
    return view.state.phase;
  };
  const root = await mount(t, h(Page));
  await assert.rejects(view.publish("too early"), { code: "not_joined" });
  assert.deepEqual([text(), server.dials], ["joining", []]);
  await act(() => root.render(h(Page, { name: "lobby" })));
  await until(() => text() === "joined");
  assert.deepEqual(joins(), ["lobby"]);
});

test("a lost room comes back, and changed options are obeyed", async (t) => {
  const { server, client } = setup(t);
  const paid = server.room("paid");
  for (const text of ["one", "two"]) paid.publish(text);
  paid.revoke("ada");
  const Page = ({ recent }) => {
    const { state, messages } = useRoom(client, "paid", { recent });
    return `${state.phase} ${state.can.publish} ${messages.length}`;
  };
  const root = await mount(t, h(Page, { recent: 1 }));
  await until(() => text() === "lost false 0");
  paid.admit("ada");
  await act(() => client.reconnect());
  await until(() => text() === "joined true 1");
  await act(() => root.render(h(Page, { recent: 2 })));
  await until(() => text() === "joined true 2");
});

test("useReview follows the queue, and useRoom's calls decide an item", async (t) => {
  const { server, client } = setup(t);
  server.room("lobby").role("ada", "moderator");
  const seq = server.room("lobby").publish("rude");
  const seen = {};
  function Queue() {
    Object.assign(seen, useRoom(client, "lobby"));
    return `waiting: ${useReview(seen.room).items.map(({ message }) => message.text)}.`;
  }
  await mount(t, h(StrictMode, null, h(Queue)));
  await act(() => seen.report(seq));
  await until(() => text().endsWith("waiting: rude."));
  await act(() => seen.moderate({ action: "deny", item: 1 }));
  await until(() => text().endsWith("waiting: ."));
});

test("a moderator's view ends with signing out, and a visitor's outlasts a new id", async (t) => {
  const server = createServer({
    verify: (user) => ({ user, readOnly: user !== "ada" }),
    filter: (text) => (text === "rude" ? "shadow" : undefined),
  });
  server.room("lobby").role("ada", "moderator");
  let user = "ada";
  const client = createClient({ endpoints: "ws://test/v1/ws", token: () => user, WebSocket: server.WebSocket, storage: false });
  t.after(() => act(async () => client.close()));
  const seen = {};
  const becomes = async (next) => {
    user = next;
    await act(async () => client.reconnect());
    await until(() => seen.state.user === next && seen.state.phase === "joined");
  };

  await mount(t, h(StrictMode, null, h(Chat, { client, seen })));
  await act(() => seen.publish("rude"));
  await until(() => text() === "RUDE:sent ");
  await becomes("visitor1");
  assert.equal(text(), "");

  // These are more than a new join would load.
  await act(async () => {
    for (let i = 0; i < 15; i++) server.room("lobby").publish(`${i}`, "bob");
  });
  await until(() => seen.messages.length === 15);
  await becomes("visitor2");
  assert.equal(seen.messages.length, 15);
  await act(() => assert.rejects(seen.publish("hello"), { code: "forbidden" }));
});
