// The race between WebTransport and WebSocket, in time that the test controls. fleet/test/e2e/web/webtransport.mjs has a real
// browser and a real edge.
import assert from "node:assert/strict";
import { test } from "node:test";
import { webTransport } from "@barrage-im/client/webtransport";
import { settle, setup, url } from "./core-help.mjs";
import { fakeUDP } from "./webtransport-help.mjs";

function racing(t, options) {
  const world = setup(t);
  const udp = fakeUDP(t, world.server);
  const tcp = { sockets: [], refused: false, stalled: false };
  function WebSocket(endpoint, protocol) {
    const fake = { close: () => (fake.isClosed = true) };
    const socket = tcp.stalled || tcp.refused ? fake : new world.server.WebSocket(endpoint, protocol);
    if (tcp.refused) queueMicrotask(() => fake.onerror({ message: "connection refused" }));
    tcp.sockets.push(socket);
    return socket;
  }
  const connections = [];
  const Socket = webTransport({ WebSocket, onConnect: (info) => connections.push(info), ...options });
  return {
    ...world,
    udp,
    tcp,
    Socket,
    connections,
    transports: () => connections.map(({ transport }) => transport),
    async join(more) {
      const client = world.client("ada", { WebSocket: Socket, ...more });
      const room = client.room("lobby");
      await settle();
      return { client, room };
    },
  };
}

test("where WebTransport works, no WebSocket is opened", async (t) => {
  const { join, pass, connections, tcp } = racing(t);
  const { room } = await join();
  assert.equal((await room.publish("hello")).seq, 1);
  await pass(1000);
  assert.deepEqual(connections, [{ transport: "webtransport", url: "https://test/v1/wt" }]);
  assert.equal(tcp.sockets.length, 0);
});

test("blocked UDP costs 200 ms once, and is tried again after five minutes", async (t) => {
  const { join, pass, udp, connections, transports } = racing(t);
  udp.blocked = true;
  const { client } = await join();
  await pass(200);
  assert.equal(client.state.phase, "online");
  assert.match(connections[0].reason, /UDP may be blocked/);
  assert.ok(udp.sessions[0].isClosed);

  udp.blocked = false;
  client.reconnect();
  await settle();
  assert.deepEqual(connections[1], connections[0]);
  await pass(300_000);
  client.reconnect();
  await settle();
  assert.deepEqual(transports(), ["websocket", "websocket", "webtransport"]);
});

test("a refused session falls back without delay, and says why", async (t) => {
  const { join, udp, connections } = racing(t);
  udp.refused = true;
  await join();
  assert.deepEqual(connections, [{ transport: "websocket", url, reason: "https://test/v1/wt: Opening handshake failed." }]);
});

test("a browser without WebTransport, or one that refuses its options, uses WebSocket without delay", async (t) => {
  const { join, connections } = racing(t);
  delete globalThis.WebTransport;
  await join();
  globalThis.WebTransport = function () {
    throw new Error("hashes are not supported");
  };
  await join();
  assert.match(connections[0].reason, /no WebTransport/);
  assert.match(connections[1].reason, /hashes are not supported/);
});

test("the loser is closed and gets no token, even if it opens too", async (t) => {
  const { Socket, pass, udp, tcp } = racing(t);
  tcp.stalled = true;
  const socket = new Socket(url, "barrage.v1.json");
  const opened = t.mock.fn(() => socket.send('{"id":1,"connect":{"token":"ada"}}'));
  socket.onopen = opened;
  t.mock.timers.tick(200); // both are connecting
  await settle();
  tcp.sockets[0].onopen({}); // it has no `send`
  await pass(100);
  assert.ok(tcp.sockets[0].isClosed);
  assert.equal(opened.mock.callCount(), 1);
  assert.equal(udp.sessions[0].sent.length, 1);
});

test("closing during the race closes both, and is not held against WebTransport", async (t) => {
  const { join, pass, udp, tcp, transports } = racing(t);
  udp.blocked = tcp.stalled = true;
  const { client } = await join();
  await pass(200);
  client.close();
  assert.ok(udp.sessions[0].isClosed && tcp.sockets[0].isClosed);
  udp.blocked = false;
  await join();
  assert.deepEqual(transports(), ["webtransport"]);
});

for (const fault of ["refused", "stalled"])
  test(`while WebSocket is ${fault}, WebTransport is tried although it has failed`, async (t) => {
    const { join, pass, udp, tcp, transports } = racing(t);
    udp.refused = true;
    const { client } = await join();
    tcp[fault] = true;
    client.reconnect();
    await pass(1000);
    udp.refused = false;
    await pass(6000);
    assert.deepEqual(transports(), ["websocket", "webtransport"]);
  });

test("a firewall that passes only handshakes does not keep the client offline", async (t) => {
  const { join, pass, udp, transports } = racing(t);
  udp.mute = true;
  await join();
  await pass(6000);
  assert.deepEqual(transports(), ["websocket"]);
});

test("a session that breaks early counts against WebTransport, and one that has lasted does not", async (t) => {
  const { join, pass, server, transports } = racing(t);
  await join();
  await pass(61_000, 500);
  server.cut();
  await pass(2000);
  server.cut();
  await pass(2000);
  assert.deepEqual(transports(), ["webtransport", "webtransport", "websocket"]);
});

test("a client that is asked to move uses WebTransport at the other edge", async (t) => {
  const { join, pass, udp, connections } = racing(t, { port: 8445 });
  const { room } = await join();
  udp.sessions[0].push({ reconnect: { endpoints: ["https://other:8445/v1/wt", "quic://other:8445", "ws://other/v1/ws"] } });
  await pass(3000);
  assert.equal((await room.publish("hello")).seq, 1);
  assert.deepEqual(
    connections.map(({ url }) => url),
    ["https://test:8445/v1/wt", "https://other:8445/v1/wt"],
  );
  assert.ok(udp.sessions[0].isClosed);
});

for (const [code, name, sessions] of [
  [4100, "edge_full", 1],
  [4200, "token_expired", 2],
])
  test(`${name} is the close code, and ${sessions > 1 ? "is not" : "is"} held against WebTransport`, async (t) => {
    const { Socket, udp } = racing(t);
    const closed = new Promise((resolve) => (new Socket(url, "barrage.v1.json").onclose = resolve));
    udp.sessions[0].push({ close: { code, name, message: "why" } });
    udp.sessions[0].incoming.close();
    assert.deepEqual(await closed, { code, reason: "why" });
    new Socket(url, "barrage.v1.json").close();
    assert.equal(udp.sessions.length, sessions);
  });

test("a stream that is not one of frames ends the session", async (t) => {
  const { join, pass, udp, connections } = racing(t);
  await join();
  udp.sessions[0].incoming.enqueue(Uint8Array.of(0xff, 0xff, 0x7f));
  await pass(1000);
  assert.ok(udp.sessions[0].isClosed);
  assert.match(connections[1].reason, /a frame has 2097151 bytes/);
});

test("bufferedAmount counts the bytes that the browser has not accepted", async (t) => {
  const { Socket, udp } = racing(t);
  const socket = new Socket(url, "barrage.v1.json");
  assert.throws(() => socket.send("{}"), /not open yet/);
  await settle();
  let release;
  udp.sessions[0].window = new Promise((resolve) => (release = resolve));
  socket.send('{"id":1,"connect":{}}\n{"id":2,"ping":{}}');
  await settle();
  assert.equal(socket.bufferedAmount, 10);
  release();
  await settle();
  assert.equal(socket.bufferedAmount, 0);
});

test("the WebTransport URL follows from the endpoint and the options", (t) => {
  const { udp, server } = racing(t);
  udp.blocked = true;
  for (const [endpoint, options, expected] of [
    ["wss://chat.test/v1/ws", {}, "https://chat.test/v1/wt"],
    ["ws://[::1]:8080/proxied/ws?a=b", {}, "https://[::1]:8080/v1/wt"],
    ["wss://chat.test:8443/v1/ws", { port: 443 }, "https://chat.test/v1/wt"],
    ["wss://chat.test/v1/ws", { url: (ws) => `https://udp.${new URL(ws).host}/v1/wt` }, "https://udp.chat.test/v1/wt"],
    ["wss://chat.test/v1/ws", { url: () => undefined }, undefined],
  ]) {
    new (webTransport({ WebSocket: server.WebSocket, ...options }))(endpoint, "barrage.v1.json").close();
    assert.equal(udp.sessions.pop()?.url, expected);
  }
});

test("mistakes in options are named", async (t) => {
  for (const [options, problem] of [
    [{ port: "8445" }, /port option must be a number/],
    [{ url: "https://chat.test/v1/wt" }, /url option must be a function/],
    [{ url: () => undefined, port: 443 }, /replaces port/],
    [{ certificateHashes: "ab".repeat(32) }, /must be a list/],
    [{ certificateHashes: ["ab:cd"] }, /64 hexadecimal digits/],
  ])
    assert.throws(() => webTransport(options), problem);

  const { join } = racing(t, { url: (endpoint) => endpoint });
  const { error } = (await join()).client.state;
  assert.equal(error.code, "bad_endpoint");
  assert.match(error.message, /url option returned ws:/);
  assert.equal((await join({ endpoints: "tcp://test:1" })).client.state.error.code, "bad_endpoint");
});
