// The connection: found, kept, moved, returned, and given up when that is all that is left.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient, TokenRefused } from "@barrage-im/client";
import { outcome, record, settle, setup, url } from "./core-help.mjs";

const eu = "ws://eu/v1/ws";
const us = "ws://us/v1/ws";
const phases = (client) => client.states.map((state) => state.phase);
const connects = (server) => server.sent.filter((sent) => sent.command === "connect");

test("a client connects when there is a room, and disconnects when there is none", async (t) => {
  const { server, client, pass } = setup(t);
  const ada = client();
  await pass(100);
  assert.equal(ada.state.phase, "idle");
  assert.deepEqual(server.dials, []);
  const room = ada.room("lobby");
  await settle();
  const { phase, user, endpoint, region } = ada.state;
  assert.deepEqual({ phase, user, endpoint, region }, { phase: "online", user: "ada", endpoint: url, region: "local" });
  room.leave();
  await pass(3000);
  assert.deepEqual(phases(ada), ["connecting", "online", "idle"]);
  assert.deepEqual(server.connections, []);
  ada.room("lobby");
  await settle();
  assert.equal(ada.state.phase, "online");
});

test("endpoints may be given in short forms", async (t) => {
  const { server, client } = setup(t);
  for (const endpoints of ["http://a", ["ws://b/"], "https://c/chat/v1/ws", "wss://d"])
    client("ada", { endpoints }).room("lobby");
  await settle();
  assert.deepEqual(server.dials, ["ws://a/v1/ws", "ws://b/v1/ws", "wss://c/chat/v1/ws", "wss://d/v1/ws"]);
});

test("the backoff grows while nothing responds, and ends when the device wakes", async (t) => {
  const { server, client, pass } = setup(t);
  server.down(url);
  const ada = client();
  const room = ada.room("lobby");
  await pass(60_000, 20);
  const tries = server.dials.length;
  assert.ok(tries > 7 && tries < 16, `${tries} attempts in a minute`);
  assert.equal(ada.state.phase, "waiting");
  assert.equal(ada.state.error.code, "unreachable");
  assert.ok(ada.state.error.hint);
  assert.ok(ada.state.retryAt > Date.now());
  server.up(url);
  ada.wake();
  await pass(1000);
  assert.equal(room.state.phase, "joined");
});

test("the backoff grows although each refusal has a short hint", async (t) => {
  const { server, client, pass } = setup(t);
  server.refuse("connect", "edge_full", { times: 1000, retryAfter: 400 });
  client().room("lobby");

  await pass(100_000, 20);

  const tries = server.dials.length;
  assert.ok(tries > 7 && tries < 30, `${tries} attempts in 100 s`);
});

test("the next endpoint is tried at once", async (t) => {
  const { server, client, pass } = setup(t);
  server.down(eu);
  const ada = client("ada", { endpoints: [eu, us] });
  ada.room("lobby");
  await pass(100);
  assert.equal(ada.state.endpoint, us);
});

/** A WebSocket of the server that connects to some endpoints only after a delay. `open` has those that are not closed. */
function delayed(server, delays) {
  const open = new Set();
  class Socket {
    constructor(endpoint, protocol) {
      open.add(this);
      this.timer = setTimeout(() => {
        this.inner = new server.WebSocket(endpoint, protocol);
        for (const on of ["onopen", "onmessage", "onerror", "onclose"]) this.inner[on] = this[on];
      }, delays[endpoint] ?? 0);
    }
    send = (data) => this.inner.send(data);
    close() {
      if (!open.delete(this)) return;
      if (this.inner) this.inner.close();
      else clearTimeout(this.timer);
    }
  }
  return { Socket, open };
}

const ap = "ws://ap/v1/ws";
for (const [name, delays, down, endpoint, within] of [
  ["silent endpoints do not delay the others", { [eu]: 1e6, [us]: 1e6 }, [], ap, 3300],
  ["on a slow network the first attempt wins", { [eu]: 4000, [us]: 4000, [ap]: 4000 }, [], eu, 4300],
  ["a slow endpoint is not given up for those that refuse", { [eu]: 4000 }, [us, ap], eu, 4300],
]) {
  test(name, async (t) => {
    const { server, client, pass } = setup(t);
    const { Socket, open } = delayed(server, delays);
    for (const url of down) server.down(url);
    const ada = client("ada", { endpoints: [eu, us, ap], WebSocket: Socket });
    ada.room("lobby");
    await pass(within, 50);
    assert.deepEqual([ada.state.phase, ada.state.endpoint, open.size], ["online", endpoint, 1]);
  });
}

test("the client reports an error if no endpoint responds", async (t) => {
  const { server, client, pass } = setup(t);
  const { Socket, open } = delayed(server, { [eu]: 1e6, [us]: 1e6 });
  const ada = client("ada", { endpoints: [eu, us], WebSocket: Socket });
  ada.room("lobby");
  await pass(7000, 50);
  assert.equal(ada.state.error.code, "unreachable");
  await pass(60_000, 100);
  assert.ok(open.size <= 2, `${open.size} attempts at a time`);
});

test("an edge that accepts connections and then drops them is tried last", async (t) => {
  const { server, client, pass } = setup(t);
  const ada = client("ada", { endpoints: [eu, us] });
  ada.room("lobby");
  await settle();
  for (let i = 0; i < 3; i++) {
    server.cut(eu);
    await pass(2000);
  }
  assert.equal(ada.state.endpoint, us);
});

test("a client that is told to reconnect moves without interruption, and returns to its region", async (t) => {
  const { server, client, pass } = setup(t, { regions: { [eu]: "eu", [us]: "us" } });
  const ada = client("ada", { endpoints: [eu, us] });
  const room = ada.room("lobby");
  const lines = record(room);
  await settle();
  server.drain(eu, [us], 1000);
  server.room("lobby").publish("before");
  await pass(400);
  server.room("lobby").publish("between");
  const ack = room.publish("own");
  await pass(2000);
  server.room("lobby").publish("after");
  await settle();
  assert.ok(await ack);
  assert.equal(ada.state.region, "us");
  assert.ok(!lines.includes("away"), lines.join());
  assert.deepEqual(
    lines.filter((line) => line !== "joined"),
    ["before", "between", "own", "after"],
  );
  assert.deepEqual(server.connections, [us]);
  server.up(eu);
  await pass(11 * 60_000, 1000);
  assert.equal(ada.state.region, "eu");
  assert.ok(!lines.includes("away"), lines.join());
});

test("publishes go on during a move, each once and in order", async (t) => {
  const { server, client, pass } = setup(t);
  const room = client("ada", { endpoints: [eu, us] }).room("lobby");
  await settle();
  server.latency = 30;
  const all = [];
  server.drain(eu, [us], 100);
  for (let i = 0; i < 40; i++) {
    all.push(room.publish(`${i}`));
    await pass(10);
  }
  await pass(3000);
  await Promise.all(all);
  assert.deepEqual(
    server.room("lobby").messages.map((m) => m.text),
    all.map((_, i) => `${i}`),
  );
});

test("a silent server with replies outstanding is pinged, and another one takes over", async (t) => {
  const { server, client, pass } = setup(t);
  const room = client("ada", { endpoints: [eu, us] }).room("lobby");
  await settle();
  server.freeze(eu);
  const ack = room.publish("hello");
  await pass(5000, 50);
  assert.equal((await ack).seq, 1);
  assert.ok(server.sent.length);
});

test("a silent connection is noticed by its missing heartbeat", async (t) => {
  const { server, client, pass } = setup(t, { heartbeat: 25_000 });
  const ada = client();
  const room = ada.room("lobby");
  await pass(120_000, 500);
  assert.deepEqual(phases(ada), ["connecting", "online"]);
  server.freeze();
  await pass(60_000, 500);
  assert.ok(server.dials.length > 1);
  assert.equal(room.state.phase, "joined");
});

test("wake() checks the connection", async (t) => {
  const { server, client, pass } = setup(t, { heartbeat: 25_000 });
  const ada = client();
  ada.room("lobby");
  await settle();
  server.freeze();
  await pass(2000);
  ada.wake();
  await pass(5500, 50);
  assert.equal(ada.state.phase, "online");
  assert.equal(server.dials.length, 2);
});

test("a token is fetched before each connection, and renewed before it expires", async (t) => {
  const { server, client, pass } = setup(t, {
    verify: (token) => ({ user: token.split(":")[0], expires: Date.now() + 100_000 }),
  });
  const asks = [];
  const ada = client(({ signal, refused }) => {
    assert.ok(signal instanceof AbortSignal);
    asks.push(refused);
    return `ada:${asks.length}`;
  });
  ada.room("lobby");
  await settle();
  assert.deepEqual(asks, [false]);
  await pass(64_000, 500);
  assert.equal(asks.length, 1);
  await pass(17_000, 500);
  assert.equal(asks.length, 2);
  assert.equal(server.dials.length, 1);
  server.expire("ada");
  await pass(1000);
  assert.deepEqual(asks, [false, false, true]);
  assert.equal(ada.state.phase, "online");
});

test("a token function that throws, hangs or returns nothing is reported and retried", async (t) => {
  const { client, pass } = setup(t);
  let answer = () => {
    throw new Error("the back end is away");
  };
  const ada = client((ask) => answer(ask));
  ada.room("lobby");
  await settle();
  assert.equal(ada.state.phase, "waiting");
  assert.equal(ada.state.error.code, "token_failed");
  assert.match(ada.state.error.message, /back end is away/);
  answer = () => undefined;
  await pass(500);
  assert.match(ada.state.error.message, /undefined/);
  let aborted = false;
  answer = ({ signal }) => new Promise(() => signal.addEventListener("abort", () => (aborted = true)));
  await pass(30_000, 200);
  assert.equal(ada.state.error.code, "token_failed");
  assert.ok(aborted);
  answer = () => "ada\n";
  await pass(60_000, 200);
  assert.equal(ada.state.user, "ada");
});

test("TokenRefused closes the client until reconnect()", async (t) => {
  const { client, pass } = setup(t);
  let user;
  const ada = client(() => {
    if (!user) throw new TokenRefused("signed out");
    return user;
  });
  const room = ada.room("lobby");
  await settle();
  assert.equal(ada.state.phase, "closed");
  assert.equal(ada.state.error.code, "token_refused");
  assert.match(ada.state.error.message, /signed out/);
  assert.equal(room.state.phase, "lost");
  assert.equal((await outcome(room.publish("no"))).code, "token_refused");
  await pass(60_000, 1000);
  user = "ada";
  ada.reconnect();
  await pass(200);
  assert.equal(room.state.phase, "joined");
  assert.equal((await room.publish("yes")).seq, 1);
});

test("a permanent error closes the client with a hint", async (t) => {
  const { server, client, pass } = setup(t);
  const builtIn = Object.getOwnPropertyDescriptor(globalThis, "WebSocket");
  delete globalThis.WebSocket;
  t.after(() => Object.defineProperty(globalThis, "WebSocket", builtIn));
  const cases = [
    [client("ada", { endpoints: [] }), "bad_endpoint"],
    [client("ada", { endpoints: undefined }), "bad_endpoint"],
    [client("ada", { endpoints: "nonsense" }), "bad_endpoint"],
    [client("ada", { WebSocket: undefined }), "no_websocket"],
  ];
  for (const [ada] of cases) ada.room("lobby");
  await pass(100);
  for (const [ada, code] of cases) {
    assert.equal(ada.state.phase, "closed", code);
    assert.equal(ada.state.error.code, code);
    assert.ok(ada.state.error.hint, code);
  }
  const old = client();
  old.room("lobby");
  await settle();
  server.close("unsupported_version");
  await pass(100);
  assert.equal(old.state.error.code, "unsupported_version");
  assert.match(old.state.error.hint, /[Uu]pdate/);
  assert.doesNotThrow(() => createClient().close());
});

test("a server that is not Barrage is reported and retried", async (t) => {
  const { client, pass } = setup(t);
  class Echo {
    constructor() {
      setTimeout(() => {
        this.onopen?.({});
        this.onmessage?.({ data: "<html>" });
      }, 1);
    }
    send() {}
    close() {}
  }
  const ada = client("ada", { WebSocket: Echo });
  ada.room("lobby");
  await pass(20);
  assert.ok(ada.states.some((state) => state.error?.code === "not_barrage"));
});

test("the server's reconnect delay is respected, even after wake()", async (t) => {
  const { server, client, pass } = setup(t);
  const ada = client();
  ada.room("lobby");
  await settle();
  server.push({
    close: { code: 4003, name: "overloaded", message: "later", reconnect: { wait_min_ms: 20_000, wait_max_ms: 30_000 } },
  });
  await settle();
  ada.wake();
  await pass(19_000, 200);
  assert.equal(server.dials.length, 1);
  await pass(12_000, 200);
  assert.equal(server.dials.length, 2);
});

test("close() is final", async (t) => {
  const { server, client, pass } = setup(t);
  const ada = client();
  const room = ada.room("lobby");
  await settle();
  ada.close();
  ada.reconnect();
  ada.wake();
  await pass(10_000, 500);
  assert.equal(ada.state.phase, "closed");
  assert.equal(ada.state.error.code, "closed");
  assert.equal((await outcome(room.publish("no"))).code, "closed");
  assert.equal((await outcome(room.history())).code, "closed");
  assert.equal(server.dials.length, 1);
});

test("the resume token continues a session, and keeps a guest's identity", async (t) => {
  const { server, client, pass } = setup(t);
  const guest = client(undefined);
  const room = guest.room("lobby");
  await settle();
  const { user } = guest.state;
  server.cut();
  await pass(500);
  assert.equal(guest.state.user, user);
  assert.equal(room.state.phase, "joined");
  assert.equal(connects(server).length, 2);
});

test("changing the system clock does no harm", async (t) => {
  const { server, client, pass } = setup(t, { verify: (token) => ({ user: token }) });
  const ada = client();
  const room = ada.room("lobby");
  await settle();
  const { now } = Date;
  t.mock.method(Date, "now", () => now.call(Date) - 86_400_000);
  server.cut();
  await pass(1000);
  assert.equal(room.state.phase, "joined");
  assert.equal((await room.publish("hello")).seq, 1);
});

test("an expired token that cannot be renewed closes the client with a hint", async (t) => {
  const { server, client, pass } = setup(t);
  const ada = client("ada");
  ada.room("lobby");
  await settle();
  server.expire("ada");
  await pass(100);
  assert.equal(ada.state.phase, "closed");
  assert.equal(ada.state.error.code, "token_expired");
  assert.match(ada.state.error.hint, /function/);
});

test("discovery that hangs is not blamed on the token", async (t) => {
  const { client, pass } = setup(t);
  t.mock.method(globalThis, "fetch", () => new Promise(() => {}));
  const ada = client("ada", { endpoints: undefined, discover: "https://api/v1/endpoints" });
  ada.room("lobby");
  await pass(16_000, 500);
  assert.equal(ada.states.find(({ error }) => error).error.code, "unreachable");
});

test("silent discovery has only a head start over the configured endpoints", async (t) => {
  const { client, pass } = setup(t);
  t.mock.method(globalThis, "fetch", () => new Promise(() => {}));
  const ada = client("ada", { endpoints: us, discover: "https://api/v1/endpoints" });
  ada.room("lobby");

  await pass(1400, 100);
  assert.equal(ada.state.phase, "connecting");

  await pass(300, 100);
  assert.equal(ada.state.endpoint, us);
});

test("a late answer of discovery is used if the configured endpoints fail", async (t) => {
  const { client, pass, server } = setup(t);
  const WebSocket = new Proxy(server.WebSocket, {
    construct: (Socket, [url, protocol]) => (url === us ? new Socket(url, protocol) : { close() {} }),
  });
  const response = { json: async () => ({ endpoints: [us] }) };
  t.mock.method(globalThis, "fetch", () => new Promise((resolve) => setTimeout(resolve, 3000, response)));
  const ada = client("ada", { endpoints: eu, WebSocket, discover: "https://api/v1/endpoints" });
  ada.room("lobby");

  await pass(7000, 100); // the head start, and the timeout of the first attempt
  assert.equal(ada.state.endpoint, us);
});

test("discovery provides the endpoints, and may fail", async (t) => {
  const { client, pass } = setup(t);
  let answer = async () => {
    throw new TypeError("no network");
  };
  t.mock.method(globalThis, "fetch", (address) => answer(address));
  const ada = client("ada", { endpoints: undefined, discover: "https://api/v1/endpoints" });
  ada.room("lobby");
  await pass(100);
  assert.equal(ada.state.phase, "waiting");
  assert.equal(ada.state.error.code, "unreachable");
  answer = async () => ({ json: async () => ({ something: "else" }) });
  await pass(1000);
  assert.equal(ada.state.phase, "waiting");
  answer = async () => ({ json: async () => ({ endpoints: ["tcp://eu:1", eu, us] }) });
  await pass(10_000, 100);
  assert.equal(ada.state.endpoint, eu);
});

test("a failed attempt without a close event is reported at once, and in publish errors", async (t) => {
  const { client, pass } = setup(t);
  class Refused {
    constructor() {
      queueMicrotask(() => this.onerror({ message: "refused" }));
    }
    close() {}
  }
  const c = client("ada", { WebSocket: Refused });
  const outcome = c
    .room("lobby")
    .publish("hello", { timeout: 2000 })
    .catch((error) => error);
  await pass(20);
  assert.equal(c.states.find((state) => state.error)?.error.message, "Cannot connect to ws://test/v1/ws: refused");
  await pass(2000);
  assert.match((await outcome).message, /There is no connection/);
});

test("a viewer stays if its slow edge responds before another one", async (t) => {
  const { server, client, pass } = setup(t);
  const ada = client();
  const lines = record(ada.room("lobby"));
  for (let i = 0; i < 3; i++) {
    await pass(1000);
    server.room("lobby").publish("goal");
  }
  server.hold("ping");
  const accept = server.hold("connect");
  await pass(3600);
  const states = ada.states.length;
  server.room("lobby").publish("late");
  await pass(100);
  accept();
  await pass(1000);
  assert.equal(ada.states.length, states);
  assert.equal(server.connections.length, 1);
  assert.equal(lines.at(-1), "late");
});
