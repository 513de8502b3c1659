// What a refresh of the page finds again, and what it must not. A client says what it keeps when the page is hidden.
import assert from "node:assert/strict";
import { afterEach, test } from "node:test";
import { createClient } from "@barrage-im/client";
import { createServer } from "@barrage-im/client/testing";
import { until } from "./share-browser.mjs";
import { timeInSteps } from "./steps.mjs";

timeInSteps();

const clients = [];
afterEach(() => {
  for (const client of clients.splice(0)) client.close();
});

function storage(limit = Infinity) {
  const items = new Map();
  return {
    items,
    text: () => [...items.values()].join(),
    getItem: (name) => items.get(name) ?? null,
    setItem(name, value) {
      if (value.length > limit) throw new DOMException("full", "QuotaExceededError");
      items.set(name, value);
    },
    removeItem: (name) => void items.delete(name),
  };
}

function open(server, store, token = "ada") {
  const client = createClient({ endpoints: "ws://test/v1/ws", token, WebSocket: server.WebSocket, storage: store });
  clients.push(client);
  return { client, room: client.room("lobby") };
}

/** What a page leaves behind that has lost its connection before it wrote. */
async function left(server, store, ...drafts) {
  const { client, room } = open(server, store);
  await until(() => room.state.phase === "joined");
  server.down("ws://test/v1/ws");
  for (const draft of drafts) room.publish(draft).catch(() => {});
  client.background(true);
  const copy = new Map(store.items);
  client.close();
  server.up("ws://test/v1/ws");
  for (const [name, value] of copy) store.items.set(name, value);
}

const texts = (server) => server.room("lobby").messages.map((message) => message.text);

test("pending publishes are sent after a reload, in order and with all their fields", async () => {
  const [server, store] = [createServer(), storage()];
  await left(server, store, "one 👋", { text: "two", kind: "sticker", data: new Uint8Array([0, 200, 255]) });
  const { room } = open(server, store);
  assert.deepEqual([...store.text().matchAll(/one|two/g)], [], "they are not kept twice");
  await until(() => texts(server).length === 2 && room.messages.every((entry) => entry.status === "sent"));
  assert.deepEqual(texts(server), ["one 👋", "two"]);
  assert.deepEqual([server.room("lobby").messages[1].kind, server.room("lobby").messages[1].data], ["sticker", "AMj/"]);
});

test("expired publishes are neither sent nor kept", async (t) => {
  const [server, store] = [createServer(), storage()];
  await left(server, store, "old");
  const now = Date.now();
  t.mock.method(Date, "now", () => now + 86_400_000);
  const { client, room } = open(server, store);
  await until(() => room.state.phase === "joined");
  assert.deepEqual(texts(server), []);
  assert.deepEqual(room.messages, [], "nor is it shown as one that failed");
  client.background(true);
  assert.ok(!store.text().includes("old"));
});

test("full, blocked or missing storage only loses the saved state", async () => {
  const forbidden = new Proxy(
    {},
    {
      get: () => () => {
        throw new DOMException("no", "SecurityError");
      },
    },
  );
  for (const store of [storage(10), forbidden, false, undefined]) {
    const server = createServer();
    const { client, room } = open(server, store);
    client.background(true);
    await room.publish("works");
    client.background(false);
    assert.deepEqual(texts(server), ["works"]);
  }
});

test("stale state is removed if the new state does not fit", async () => {
  const [server, store] = [createServer(), storage(400)];
  const { client, room } = open(server, store);
  await until(() => room.state.phase === "joined");
  server.hold("publish");
  room.publish("short").catch(() => {});
  client.background(true);
  assert.ok(store.text().includes("short"));
  room.publish("x".repeat(500)).catch(() => {});
  client.background(false);
  assert.equal(store.text(), "");
});

test("garbage in storage is ignored", async () => {
  const probe = storage();
  open(createServer(), probe).client.background(true);
  const [name] = probe.items.keys();
  for (const text of ["", "null", "7", '"x"', "{", "{}", "[]", '["ada",null,{}]', '["ada","x",[null]]', "[null,null,[[]]]"]) {
    const [server, store] = [createServer(), storage()];
    store.items.set(name, text);
    const { room } = open(server, store);
    await room.publish("works");
    assert.deepEqual(texts(server), ["works"], text);
  }
});
