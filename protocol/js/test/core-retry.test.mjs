// What the client does when it is refused again and again, and what its errors tell a developer.
import assert from "node:assert/strict";
import { test } from "node:test";
import { follow } from "@barrage-im/client/follow";
import { outcome, record, settle, setup, url } from "./core-help.mjs";

const count = (server, command) => server.sent.filter((sent) => sent.command === command).length;

test("a join keeps its position while the edge lags", async (t) => {
  const { server, client, pass } = setup(t);
  server.room("lobby").publish("one");
  const room = client().room("lobby");
  await settle();
  server.refuse("join", "future", { times: 3 });
  server.cut();
  await pass(10_000, 100);
  assert.equal(room.state.phase, "joined");
  const positions = server.sent.filter(({ command }) => command === "join").map(({ body }) => body.since);
  assert.deepEqual(positions, [undefined, 1, 1, 1, 1], "the position is kept");
});

test("rejected joins back off", async (t) => {
  const { server, client, pass } = setup(t);
  server.refuse("join", "unavailable", { times: 1000 });
  client().room("lobby");
  await pass(15_000, 50);
  assert.ok(count(server, "join") > 5 && count(server, "join") < 16, `${count(server, "join")} joins`);
});

test("rejected publishes back off, and a success resets the backoff", async (t) => {
  const { server, client, pass } = setup(t);
  const room = client().room("lobby");
  await settle();
  server.refuse("publish", "unavailable", { times: 10 });
  const first = room.publish("first");
  await pass(5000, 50);
  assert.ok(count(server, "publish") < 10, `${count(server, "publish")} publishes`);
  await pass(10_000, 50);
  await first;
  server.refuse("publish", "unavailable");
  room.publish("second");
  await pass(250);
  assert.equal(server.room("lobby").messages.length, 2);
});

test("token renewal backs off while the token service is down", async (t) => {
  const { client, pass } = setup(t, { verify: (user) => ({ user, expires: Date.now() + 1_000_000 }) });
  let asked = 0;
  client(() => {
    if (asked++) throw new Error("down");
    return "ada";
  }).room("lobby");
  await settle();
  await pass(980_000, 1000);
  assert.ok(asked > 4 && asked < 14, `asked ${asked} times`);
});

test("a token renewal that hangs is aborted and retried", async (t) => {
  const { server, client, pass } = setup(t, { verify: (user) => ({ user, expires: Date.now() + 200_000 }) });
  const signals = [];
  client(({ signal }) => {
    signals.push(signal);
    return signals.length === 2 ? new Promise(() => {}) : "ada";
  }).room("lobby");
  await settle();

  await pass(190_000, 1000);

  assert.equal(count(server, "refresh"), 1);
  assert.equal(count(server, "connect"), 1);
  assert.ok(signals[1].aborted);
});

test("a token function that returns a cached token gets refused: true until it returns a new one", async (t) => {
  const ends = { old: 100_000, fresh: 200_000, last: 1_000_000 };
  const { client, pass } = setup(t, { verify: (token) => ({ user: "ada", expires: 1_700_000_000_000 + ends[token] }) });
  const tokens = ["old", "old", "fresh", "last"];
  const told = [];
  client(({ refused }) => tokens[told.push(refused) - 1]).room("lobby");
  await settle();
  await pass(195_000, 500);
  assert.deepEqual(told, [false, false, true, false]);
});

test("refetching after a gap does not reveal messages that follow is delaying", async (t) => {
  const { server, client, pass } = setup(t);
  const lobby = server.room("lobby");
  lobby.publish("kick-off");
  const room = client().room("lobby");
  await pass(1000);
  const picture = Date.now() - 500;
  t.after(follow(room, () => picture));
  lobby.publish("goal");
  await settle();
  lobby.skip(3);
  await pass(3000);
  assert.ok(count(server, "history") > 0);
  assert.deepEqual(
    room.messages.map((entry) => entry.text),
    ["kick-off"],
  );
});

test("the empty page before the first message has the room's epoch and bounds", async (t) => {
  const { server, client } = setup(t);
  const lobby = server.room("lobby");
  lobby.publish("one");
  lobby.publish("two");
  const { epoch, first, head, more, messages } = await client().room("lobby").history({ before: 1 });
  assert.deepEqual({ epoch, first, head, more, messages }, { epoch: lobby.epoch, first: 1, head: 2, more: false, messages: [] });
});

/** A WebSocket class that does one thing when it is open. */
const socketThat = (act) =>
  class {
    constructor() {
      setTimeout(() => act(this), 1);
    }
    send() {}
    close() {}
  };

const firstError = (client) => client.states.find((state) => state.error).error;

test("a WebSocket close code gets its name even without a close frame from the server", async (t) => {
  const { client, pass } = setup(t);
  for (const [status, code] of [
    [4301, "unauthenticated"],
    [4399, "closed_4399"],
  ]) {
    const ada = client("ada", { WebSocket: socketThat((socket) => socket.onclose({ code: status, reason: "" })) });
    const lines = record(ada.room("lobby"));
    await pass(50);
    assert.deepEqual([lines, ada.state.error.status], [[`lost ${code}`], status]);
  }
});

test("JSON that is not a frame gives not_barrage", async (t) => {
  const { client, pass } = setup(t);
  const ada = client("ada", { WebSocket: socketThat((socket) => socket.onmessage({ data: "null" })) });
  ada.room("lobby");
  await pass(50);
  assert.equal(firstError(ada).code, "not_barrage");
});

test("a timeout error names what timed out", async (t) => {
  const { client, pass } = setup(t);
  const [edge, token] = [client("ada", { WebSocket: socketThat(() => {}) }), client(() => new Promise(() => {}))];
  edge.room("lobby");
  token.room("lobby");
  await pass(16_000, 500);
  assert.ok(firstError(edge).message.includes(url));
  assert.match(firstError(token).message, /token function/);
  assert.match(firstError(token).hint, /called again/);
});

test("a discovery error includes its cause", async (t) => {
  const { client, pass } = setup(t);
  const answers = {
    "https://down/": [() => Promise.reject(new TypeError("no network")), /no network/],
    "https://other/": [async () => new Response("<html>", { status: 404 }), /status 404/],
    "https://tcp/": [async () => Response.json({ endpoints: ["tcp://eu:1"] }), /no WebSocket endpoint/],
  };
  t.mock.method(globalThis, "fetch", (address) => answers[address][0]());
  for (const [discover, [, why]] of Object.entries(answers)) {
    const ada = client("ada", { endpoints: undefined, discover });
    const failed = new Promise((resolve) => ada.on("state", ({ error }) => error && resolve(error)));
    ada.room("lobby");
    await pass(50);
    const { message, hint } = await failed;
    assert.match(message, why);
    assert.match(hint, /v1\/endpoints/);
  }
});

test("common refusals have a hint", async (t) => {
  const { server, client } = setup(t);
  const room = client().room("lobby");
  await settle();
  for (const code of ["forbidden", "too_large", "bad_room", "key_conflict"]) {
    server.refuse("publish", code);
    assert.notEqual((await outcome(room.publish("hello"))).hint, "", code);
  }
});

test("data of any length arrives intact, and data that is not bytes is rejected", async (t) => {
  const { server, client } = setup(t);
  const room = client().room("lobby");
  for (let length = 1; length < 8; length++) {
    const data = Uint8Array.from({ length }, (_, i) => 255 - 37 * i);
    await room.publish({ data });
    assert.equal(server.room("lobby").messages.at(-1).data, Buffer.from(data).toString("base64"));
    assert.deepEqual((await room.history({ limit: 1 })).messages[0].data, data);
  }
  for (const data of ['{"color":1}', { color: 1 }, new ArrayBuffer(3)]) {
    const { code, message } = await outcome(room.publish({ data }));
    assert.equal(code, "malformed");
    assert.match(message, /^Message data must be a Uint8Array, but is a value of type \w+/);
  }
});
