// Tabs that share a connection, each with a bare client: what the server would have said to it, and what the server gets.
import assert from "node:assert/strict";
import { afterEach, mock, test } from "node:test";
import { createServer } from "@barrage-im/client/testing";
import { browser, until } from "./share-browser.mjs";
import { connect, settle } from "./testing-help.mjs";
import { timeInSteps } from "./steps.mjs";

timeInSteps();

const opened = [];
afterEach(() => {
  for (const { socket } of opened.splice(0)) socket.close();
});

/** Tabs with a connected client each. */
async function tabs(count, { server = createServer(), hello = { token: "ada" } } = {}) {
  const one = browser(server);
  const list = [];
  for (let i = 0; i < count; i++) {
    const tab = one.tab();
    list.push(Object.assign(await open(tab, hello), { tab }));
  }
  return { server, one, list };
}

/** A connected client of a tab. */
async function open(tab, hello = { token: "ada" }, url) {
  const client = await connect(tab, null, url);
  opened.push(client);
  client.socket.send(JSON.stringify({ id: 1000, connect: hello }));
  await until(() => client.closed || client.frames.some((frame) => frame.id === 1000), "an answer to connect");
  const ask = client.ask;
  client.ask = async (command, body) => {
    const reply = ask(command, body);
    const id = client.id;
    await until(() => client.closed || client.frames.some((frame) => frame.id === id), `a reply to ${command}`);
    return (await reply) ?? client.frames.find((frame) => frame.id === id);
  };
  return client;
}

const texts = (joined) => (joined.messages ?? []).map((m) => m.text);

test("tabs use one connection, and each gets its own replies", async () => {
  const { server, list } = await tabs(3);
  assert.equal(server.connections.length, 1);
  const [a, b, c] = list;
  for (const client of list) assert.equal(client.frames[0].connected.user, "ada");
  const pongs = await Promise.all([a, b, c].map((client) => client.ask("ping")));
  assert.deepEqual(
    pongs.map((pong) => [pong.id, !!pong.pong]),
    [1, 1, 1].map((id) => [id, true]),
  );
  assert.equal(a.frames.length, 2, "no tab sees the replies of another");
});

test("messages come to the tabs that are in the room, and to no other", async () => {
  const { server, list } = await tabs(3);
  const [a, b, c] = list;
  await a.ask("join", { room: "lobby" });
  await b.ask("join", { room: "lobby" });
  await c.ask("join", { room: "kitchen" });
  server.room("lobby").publish("hello");
  await until(() => b.texts().length);
  assert.deepEqual([a.texts(), b.texts(), c.texts()], [["hello"], ["hello"], []]);
  assert.deepEqual(
    server.sent.filter((sent) => sent.command === "join").map((sent) => sent.body.room),
    ["lobby", "kitchen"],
  );
});

test("a tab that comes later gets the recent messages, as from the server", async () => {
  const { server, list } = await tabs(2);
  const room = server.room("lobby");
  for (let i = 1; i <= 10; i++) room.publish(`m${i}`);
  const [a, b] = list;
  const { joined: real } = await a.ask("join", { room: "lobby", recent: 4 });
  room.publish("m11");
  await until(() => a.texts().length);
  const { joined } = await b.ask("join", { room: "lobby", recent: 4 });
  assert.deepEqual(texts(joined), ["m8", "m9", "m10", "m11"]);
  const { messages: _, head, ...rest } = joined;
  assert.equal(head, 11);
  const { messages: __, head: ___, ...expected } = real;
  assert.deepEqual(rest, expected);
});

test("a tab that resumes gets exactly what it has missed", async () => {
  const { server, list } = await tabs(3);
  const room = server.room("lobby");
  const [a, b, c] = list;
  for (let i = 1; i <= 10; i++) room.publish(`m${i}`);
  const { joined: own } = await a.ask("join", { room: "lobby", epoch: room.epoch, since: 9 });
  assert.deepEqual([own.recovered, own.gap, texts(own)], [true, undefined, ["m10"]]);
  room.publish("m11");
  await until(() => a.texts().length);
  const { joined } = await b.ask("join", { room: "lobby", epoch: room.epoch, since: 7 });
  assert.deepEqual([joined.recovered, joined.gap, texts(joined)], [true, undefined, ["m8", "m9", "m10", "m11"]]);
  const { joined: same } = await c.ask("join", { room: "lobby", epoch: room.epoch, since: 11 });
  assert.ok(!("messages" in same), "what is empty is left out, as by the server");
  assert.deepEqual([same.recovered, same.gap, texts(same)], [true, undefined, []]);
  room.publish("m12");
  await until(() => list.every((client) => client.texts().at(-1) === "m12"));
  assert.deepEqual([a.texts(), b.texts(), c.texts()], [["m11", "m12"], ["m12"], ["m12"]]);
});

test("tabs that join at the same time join once", async () => {
  const { server, list } = await tabs(3);
  const room = server.room("lobby");
  for (let i = 1; i <= 5; i++) room.publish(`m${i}`);
  const replies = await Promise.all(list.map((client) => client.ask("join", { room: "lobby", recent: 3 })));
  for (const { joined } of replies) assert.deepEqual(texts(joined), ["m3", "m4", "m5"]);
  assert.equal(server.sent.filter((sent) => sent.command === "join").length, 1);
});

test("the first tab's join is sent before the server has answered connect", async () => {
  const server = createServer();
  const tab = browser(server).tab();
  const traffic = [];
  tab.env.WebSocket.prototype.send = function (text) {
    const { connect, join } = JSON.parse(text);
    if (connect || join) traffic.push(join ? "join" : "connect");
    if (connect) {
      const { onmessage } = this;
      this.onmessage = (event) => {
        if (event.data.includes('"connected"')) traffic.push("connected");
        onmessage(event);
      };
    }
    server.WebSocket.prototype.send.call(this, text);
  };
  const client = await connect(tab, null);
  opened.push(client);

  client.socket.send(JSON.stringify({ id: 1, connect: { token: "ada" } }));
  client.socket.send(JSON.stringify({ id: 2, join: { room: "lobby" } }));
  await until(() => client.frames.length >= 2);

  assert.deepEqual(traffic, ["connect", "join", "connected"]);
  assert.deepEqual(
    client.frames.slice(0, 2).map(({ id, connected, joined }) => [id, connected?.user ?? joined.room]),
    [
      [1, "ada"],
      [2, "lobby"],
    ],
  );
});

test("a rejected join is reported to each tab", async () => {
  const { server, list } = await tabs(2);
  server.room("lobby").revoke("ada");
  const replies = await Promise.all(list.map((client) => client.ask("join", { room: "lobby" })));
  for (const { error } of replies) assert.equal(error.name, "forbidden");
  server.room("lobby").admit("ada");
  assert.ok((await list[1].ask("join", { room: "lobby" })).joined);
});

test("a tab that has missed more than is cached gets a gap", async () => {
  const { server, list } = await tabs(2);
  const room = server.room("lobby");
  const [a, b] = list;
  for (let i = 1; i <= 10; i++) room.publish(`m${i}`);
  await a.ask("join", { room: "lobby", recent: 5 });
  const { joined } = await b.ask("join", { room: "lobby", epoch: room.epoch, since: 2 });
  assert.deepEqual(joined.gap, { room: "lobby", first: 3, last: 5, reason: "slow", epoch: room.epoch });
  assert.ok(!joined.recovered);
  assert.deepEqual(texts(joined), ["m6", "m7", "m8", "m9", "m10"]);
});

test("a gap is never hidden from a tab that comes later", async () => {
  const { server, list } = await tabs(2);
  const room = server.room("lobby");
  const [a, b] = list;
  for (let i = 1; i <= 3; i++) room.publish(`m${i}`);
  await a.ask("join", { room: "lobby", recent: 3 });
  room.skip(4);
  room.publish("m8");
  await until(() => a.texts().includes("m8"));
  assert.deepEqual(a.pushes("gap")[0].last, 7);
  const { joined } = await b.ask("join", { room: "lobby", epoch: room.epoch, since: 2 });
  assert.deepEqual([joined.gap.first, joined.gap.last, texts(joined)], [3, 7, ["m8"]]);
});

test("a re-created room is reported to the tabs", async () => {
  const { server, list } = await tabs(2);
  const room = server.room("lobby");
  const [a, b] = list;
  const epoch = room.epoch;
  for (let i = 1; i <= 5; i++) room.publish(`old${i}`);
  await a.ask("join", { room: "lobby" });
  room.renew();
  room.publish("new1");
  await until(() => a.texts().includes("new1"));
  const { joined } = await b.ask("join", { room: "lobby", epoch, since: 5, recent: 50 });
  assert.deepEqual(joined.gap, { room: "lobby", first: 6, reason: "epoch", epoch: room.epoch });
  assert.equal(joined.epoch, room.epoch);
  assert.deepEqual(texts(joined), ["new1"]);
});

test("the room is left when the last tab leaves it", async () => {
  const { server, list } = await tabs(2);
  const [a, b] = list;
  for (const client of list) await client.ask("join", { room: "lobby" });
  assert.deepEqual((await a.ask("leave", { room: "lobby" })).left, { room: "lobby" });
  assert.deepEqual(server.room("lobby").members, ["ada"]);
  server.room("lobby").publish("for b");
  await until(() => b.texts().length);
  assert.deepEqual(a.texts(), []);
  await b.ask("leave", { room: "lobby" });
  assert.deepEqual(server.room("lobby").members, []);
});

test("a tab that is closed or has crashed leaves its rooms", async () => {
  const { server, list } = await tabs(3);
  const [, b, c] = list;
  await b.ask("join", { room: "b" });
  await c.ask("join", { room: "c" });
  b.socket.close();
  c.tab.crash();
  await until(() => !server.room("b").members.length && !server.room("c").members.length);
  assert.equal(server.connections.length, 1);
});

test("publishes of several tabs do not disturb each other", async () => {
  const { server, list } = await tabs(3);
  for (const client of list) {
    assert.equal(client.frames[0].connected.limits.outstanding, 1);
    await client.ask("join", { room: "lobby" });
  }
  server.refuse("publish", "rate_limited", { retryAfter: 10 });
  const first = await Promise.all(
    list.map((client, i) => client.ask("publish", { room: "lobby", key: `k${i}`, text: `t${i}`, order: 1 })),
  );
  assert.equal(first.filter((reply) => reply.error?.name === "rate_limited").length, 1);
  assert.equal(first.filter((reply) => reply.published).length, 2);
  for (const [i, client] of list.entries()) {
    if (first[i].published)
      assert.ok((await client.ask("publish", { room: "lobby", key: `l${i}`, text: "more", order: 2 })).published);
  }
});

test("when the tab with the connection is closed, the others connect through the next one", async () => {
  const { server, list } = await tabs(4);
  list[0].socket.close();
  await until(() => list.every((client) => client.closed));
  for (const client of list.slice(1)) {
    assert.equal(client.closed.code, 4000);
  }
  const again = await Promise.all(list.slice(1).map(({ tab }) => open(tab)));
  assert.ok(again.every((client) => client.frames[0].connected));
  assert.equal(server.connections.length, 1);
});

test("when the tab with the connection crashes, the others connect through the next one", async () => {
  const { server, list } = await tabs(4);
  list[0].tab.crash();
  await until(() => list.slice(1).every((client) => client.closed?.code === 4000));
  await Promise.all(list.slice(1).map(({ tab }) => open(tab)));
  assert.equal(server.connections.length, 1);
});

test("when the tab with the connection hangs, a tab that needs to send opens its own", async () => {
  const { server, list } = await tabs(2);
  const [a, b] = list;
  a.tab.hangs = true;
  b.socket.send('{"id":1,"ping":{}}');
  mock.timers.tick(3000);
  await until(() => b.closed?.code === 4000);
  const opening = open(b.tab);
  await settle();
  mock.timers.tick(3000);
  const again = await opening;
  assert.ok(again.frames[0].connected);
  assert.equal(server.connections.length, 2);
  assert.ok((await again.ask("ping")).pong);
  // The other one was only busy: then they share again.
  a.tab.goOn();
  await until(() => again.closed?.code === 4000);
  await until(() => server.connections.length === 1);
  assert.ok((await open(b.tab)).frames[0].connected);
  assert.equal(server.connections.length, 1);
});

test("tabs of different users, rights, endpoints, applications and names do not mix", async () => {
  const server = createServer();
  const one = browser(server);
  const jwt = (claims) => `h.${Buffer.from(JSON.stringify(claims)).toString("base64url")}.s`;
  const hellos = [
    { token: jwt({ sub: "ada", exp: 2e9 }), client: "x/1" },
    { token: jwt({ sub: "ada", exp: 3e9, iat: 5, jti: "other" }), client: "x/1" }, // the same
    { token: jwt({ sub: "bob", exp: 2e9 }), client: "x/1" },
    { token: jwt({ sub: "ada", name: "Ada", exp: 2e9 }), client: "x/1" },
    { token: jwt({ sub: "ada", exp: 2e9 }), client: "x/2" },
  ];
  for (const hello of hellos) await open(one.tab(), hello);
  assert.equal(server.connections.length, 4);
  await open(one.tab(), hellos[0], "ws://other/v1/ws");
  const named = one.tab();
  named.WebSocket = named.share("widget");
  await open(named, hellos[0]);
  assert.equal(server.connections.length, 6);
});

test("the server's close code reaches all tabs", async () => {
  const { server, list } = await tabs(3);
  server.close("token_expired", "get a new one");
  await until(() => list.every((client) => client.closed));
  for (const client of list) {
    const { code, name } = client.frames.at(-1).close;
    assert.deepEqual([code, name], [4200, "token_expired"]);
  }
});

test("a rejected token affects only its own tab", async () => {
  let tries = 0;
  const server = createServer({
    verify: (token) => {
      if (!tries++) throw new Error("no");
      return { sub: token };
    },
  });
  const one = browser(server);
  const [a, b] = [await connect(one.tab(), null), await connect(one.tab(), null)];
  for (const client of [a, b]) client.socket.send(JSON.stringify({ id: 1, connect: { token: "ada" } }));
  await until(() => a.closed && b.frames.length);
  assert.equal(a.frames.at(-1).close.code, 4301);
  assert.ok(b.frames[0].connected, "its own attempt, with its own token");
});

test("a ping timeout closes the connection for all tabs", async () => {
  const { server, list } = await tabs(2);
  server.freeze();
  list[1].socket.send('{"id":1,"ping":{}}');
  await settle();
  mock.timers.tick(3000);
  await until(() => list.every((client) => client.closed?.code === 1006));
});

test("heartbeats are acknowledged once, and forwarded to all tabs", async () => {
  const { server, list } = await tabs(3, { server: createServer({ heartbeat: 50 }) });
  await until(() => list.every((client) => client.pushes("heartbeat").length > 1));
  for (const client of list) client.socket.send('{"heartbeat_ack":{"seq":1}}');
  await settle();
  const acks = server.sent.filter((sent) => sent.command === "heartbeat_ack").length;
  assert.ok(Math.abs(acks - list[0].pushes("heartbeat").length) <= 1, `${acks} answers`);
  assert.equal(list[0].closed, undefined);
});

test("the server never sees background mode while a tab is visible", async () => {
  const { server, one, list } = await tabs(1, { hello: { token: "ada", heartbeat: { background: true } } });
  const modes = () => server.sent.filter((sent) => sent.command === "heartbeat_mode").map((sent) => !!sent.body.background);
  await open(one.tab(), { token: "ada", heartbeat: { background: true } });
  assert.deepEqual(modes(), []);
  await open(one.tab(), { token: "ada", heartbeat: {} });
  await until(() => modes().length === 1);
  assert.ok((await list[0].ask("heartbeat_mode", { background: true })).heartbeat_policy);
  assert.ok((await list[0].ask("heartbeat_mode", { background: false })).heartbeat_policy);
  assert.deepEqual(modes(), [false, false]);
});

test("a tab that joins later gets the server's time and the token's expiry", async () => {
  const jwt = (claims) => `h.${Buffer.from(JSON.stringify(claims)).toString("base64url")}.s`;
  const soon = Math.floor(Date.now() / 1000) + 60;
  const { one, list } = await tabs(1, { hello: { token: jwt({ sub: "ada", exp: soon }) } });
  await list[0].ask("refresh", { token: jwt({ sub: "ada", exp: soon + 100 }) });
  await new Promise((done) => setTimeout(done, 50));
  const { connected } = (await open(one.tab(), { token: jwt({ sub: "ada", exp: soon + 50 }) })).frames[0];
  assert.ok(Math.abs(connected.time_ms - Date.now()) < 40, "by its own clock");
  assert.equal(connected.expires_ms, (soon + 100) * 1000);
});

test("an unreachable server is reported to all tabs", async () => {
  const server = createServer();
  server.down("ws://test/v1/ws");
  const one = browser(server);
  const clients = [await connect(one.tab(), null), await connect(one.tab(), null)];
  for (const client of clients) client.socket.send('{"id":1,"connect":{"token":"ada"}}');
  await until(() => clients.every((client) => client.closed?.code === 1006));
});

test("closed sockets leave no lock and no channel behind", async () => {
  const { server, one, list } = await tabs(5);
  for (const client of list) client.socket.close();
  await until(() => !one.channels.size && !one.locks() && !server.connections.length);
});

test("where a browser has no locks, each tab has a connection of its own", async (t) => {
  const { share } = await import("@barrage-im/client/share");
  class WebSocket {}
  assert.equal(share("", { WebSocket, navigator: {} }), WebSocket);
  assert.equal(share("", { WebSocket, BroadcastChannel: class {}, navigator: {} }), WebSocket);
  t.mock.getter(globalThis, "navigator", () => ({})); // Node has locks
  assert.equal(share(), globalThis.WebSocket);
});
