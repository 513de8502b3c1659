// Publishes: once, in order, and with an outcome, whatever happens on the way.
import assert from "node:assert/strict";
import { test } from "node:test";
import { outcome, settle, setup, url } from "./core-help.mjs";

const publishes = (server) => server.sent.filter((sent) => sent.command === "publish");
const log = (server) => server.room("lobby").messages.map((m) => m.text);
const tokenOf = (sub) => `e30.${Buffer.from(JSON.stringify({ sub })).toString("base64url")}.c2ln`;

test("a publish resolves to its ack", async (t) => {
  const { server, client } = setup(t, {
    filter: (text) => (text.includes("damn") ? { mask: text.replace("damn", "****") } : undefined),
  });
  const room = client().room("lobby");
  const ack = await room.publish("hello");
  const { epoch } = server.room("lobby");
  assert.deepEqual(
    { ...ack, key: typeof ack.key, time: typeof ack.time },
    { ...ack, key: "string", epoch, seq: 1, time: "number", duplicate: false, masked: false, text: "hello" },
  );
});

test("a lost ack does not duplicate the message", async (t) => {
  const { server, client, pass } = setup(t);
  const room = client().room("lobby");
  await settle();
  server.lose("publish");
  const sent = room.publish("once");
  await pass(500);
  assert.equal((await sent).duplicate, true);
  assert.deepEqual(log(server), ["once"]);
  const [first, second] = publishes(server);
  assert.equal(first.body?.key ?? first.key, second.body?.key ?? second.key);
});

test("publishes are pipelined, and stay in order after a rejection", async (t) => {
  const { server, client, pass } = setup(t);
  const room = client().room("lobby");
  await settle();
  server.refuse("publish", "rate_limited", { retryAfter: 300 });
  const all = Array.from({ length: 30 }, (_, i) => room.publish(`${i}`));
  await pass(5000);
  const acks = await Promise.all(all);
  assert.deepEqual(
    acks.map((ack) => ack.seq),
    Array.from({ length: 30 }, (_, i) => i + 1),
  );
  assert.deepEqual(
    log(server),
    Array.from({ length: 30 }, (_, i) => `${i}`),
  );
});

test("a permanent rejection does not block later publishes", async (t) => {
  const { server, client, pass } = setup(t);
  const room = client().room("lobby");
  await settle();
  server.refuse("publish", "blocked", { message: "not here" });
  const [refused, accepted] = await Promise.all([outcome(room.publish("bad")), room.publish("good")]);
  assert.equal(refused.code, "blocked");
  assert.equal(refused.message, "not here");
  assert.equal(refused.outcome, "refused");
  assert.equal(accepted.seq, 1);
  await pass(10);
});

test("a publish that cannot be sent in time fails with a timeout", async (t) => {
  const { server, client, pass } = setup(t);
  const room = client().room("lobby");
  await settle();
  server.down("ws://test/v1/ws");
  await settle();
  const failed = outcome(room.publish("late", { timeout: 3000 }));
  await pass(3100);
  const { code, outcome: what, temporary, key } = await failed;
  assert.deepEqual({ code, what, temporary }, { code: "publish_timeout", what: "not_sent", temporary: true });
  server.up("ws://test/v1/ws");
  await pass(40_000);
  assert.deepEqual(log(server), []);
  assert.ok(key);
});

test("an unknown outcome is reported, and resolved by retrying with the same key", async (t) => {
  const { server, client, pass } = setup(t);
  const room = client().room("lobby");
  await settle();
  server.lose("publish");
  const failed = outcome(room.publish("maybe", { timeout: 1000 }));
  await settle();
  server.down("ws://test/v1/ws");
  await pass(1100);
  const error = await failed;
  assert.equal(error.outcome, "unknown");
  server.up("ws://test/v1/ws");
  const again = room.publish("maybe", { key: error.key });
  await pass(40_000);
  assert.equal((await again).duplicate, true);
});

test("ignoring a publish's promise causes no unhandled rejection", async (t) => {
  const { server, client } = setup(t);
  const seen = [];
  const listen = (error) => seen.push(error);
  process.on("unhandledRejection", listen);
  const ada = client();
  const room = ada.room("lobby");
  server.refuse("publish", "muted");
  room.publish("nobody looks");
  await settle();
  room.publish("nor here");
  ada.close();
  room.publish("nor there");
  await settle(10);
  process.off("unhandledRejection", listen);
  assert.deepEqual(seen, []);
});

test("invalid messages are rejected with a hint, and the connection stays open", async (t) => {
  const { client } = setup(t);
  const room = client().room("lobby");
  await settle();
  const half = await outcome(room.publish("half an emoji \ud83d"));
  assert.equal(half.code, "malformed");
  assert.match(half.hint, /emoji/);
  const large = await outcome(room.publish("x".repeat(40_000)));
  assert.equal(large.code, "too_large");
  const huge = await outcome(room.publish("語".repeat(30_000)));
  assert.equal(huge.code, "too_large");
  assert.notEqual(huge.outcome, "unknown");
  const odd = await outcome(room.publish({ data: { no: "bytes" } }));
  assert.equal(odd.code, "malformed");
  assert.equal((await room.publish({ text: "😀", data: Uint8Array.of(1, 2) })).seq, 1);
});

test("pending publishes survive a page reload, for the same user only", async (t) => {
  const { server, client, pass } = setup(t);
  const kept = new Map();
  const storage = {
    getItem: (k) => kept.get(k) ?? null,
    setItem: (k, v) => void kept.set(k, v),
    removeItem: (k) => void kept.delete(k),
  };
  const before = client("ada", { storage });
  const room = before.room("lobby");
  await settle();
  server.down("ws://test/v1/ws");
  room.publish({ text: "unsent", data: Uint8Array.of(7) });
  before.background(true);
  await settle();
  const copy = new Map(kept);
  before.close();
  server.up("ws://test/v1/ws");
  kept.clear();
  for (const [k, v] of copy) kept.set(k, v);
  const after = client("ada", { storage });
  await pass(500);
  assert.deepEqual(log(server), ["unsent"]);
  after.close();
  kept.clear();
  for (const [k, v] of copy) kept.set(k, v);
  client("eve", { storage });
  await pass(500);
  assert.deepEqual(log(server), ["unsent"]);
});

test("one user's messages are never sent as another user", async (t) => {
  const { server, client, pass } = setup(t);
  let user = "ada";
  const ada = client(() => user);
  const room = ada.room("lobby");
  await settle();
  server.freeze();
  const failed = outcome(room.publish("from ada"));
  user = "eve";
  ada.reconnect();
  await pass(200);
  assert.equal((await failed).code, "user_changed");
  assert.equal((await room.publish("from eve")).seq, 1);
  assert.equal(server.room("lobby").messages[0].sender, "eve");
});

/** A phone whose app knows `phone.user`. Without a network, it has a token only if `hasTokensOffline`. */
function phoneOf({ server, client, pass }, hasTokensOffline, options) {
  const phone = {
    user: "ada",
    isOnline: true,
    start() {
      phone.client = client(() => {
        if (!phone.isOnline && !hasTokensOffline) throw Error("offline");
        return tokenOf(phone.user);
      }, options);
      phone.room = phone.client.room("lobby");
      return pass(100);
    },
    setOnline(isOnline) {
      phone.isOnline = isOnline;
      server[isOnline ? "up" : "down"](url);
    },
    signIn(user) {
      phone.user = user;
      phone.client.reconnect();
      return pass(100);
    },
  };
  return phone;
}

const senders = (server) => server.room("lobby").messages.map(({ sender, text }) => `${sender}: ${text}`);
const texts = (room) => room.messages.map(({ text }) => text);

// The first user connects, unless it is "-". The second one writes without a network, and the third one connects.
const handovers = [
  ["ada", "ada", "ada"],
  ["-", "ada", "ada"],
  ["ada", "zoë~~~", "zoë~~~"],
  ["ada", "bob", "eve"],
  ["ada", "ada", "eve"],
  ["ada", "bob", "ada"],
  ["-", "ada", "eve"],
];

for (const users of handovers) {
  const [first, writer, last] = users;

  for (const hasTokensOffline of [true, false]) {
    // Without a token, nothing tells these cases apart.
    const isSent = hasTokensOffline && writer === last;
    const circumstances = `${users.join(", ")}, ${hasTokensOffline ? "with" : "without"} tokens`;

    const goOffline = async (phone) => {
      phone.setOnline(first !== "-");
      await phone.start();
      phone.setOnline(false);
      await phone.signIn(writer);
    };

    test(`a command from before reconnect() is sent only for its author: ${circumstances}`, async (t) => {
      const world = setup(t);
      const phone = phoneOf(world, hasTokensOffline);
      await goOffline(phone);
      const published = outcome(phone.room.publish("hello"));
      const reported = outcome(phone.room.report(1));

      phone.setOnline(true);
      await phone.signIn(last);
      await world.pass(200);

      assert.deepEqual(senders(world.server), isSent ? [`${writer}: hello`] : []);
      assert.equal((await published)?.code === "user_changed", !isSent);
      assert.equal((await reported)?.code === "user_changed", !isSent);

      assert.deepEqual(texts(phone.room), isSent ? ["hello"] : []);
    });

    test(`a failed line is shown only to its author: ${circumstances}`, async (t) => {
      const world = setup(t);
      const phone = phoneOf(world, hasTokensOffline);
      await goOffline(phone);
      outcome(phone.room.publish("hello", { timeout: 100 }));
      await world.pass(200);
      assert.deepEqual(texts(phone.room), ["hello"]);

      await phone.signIn(last);
      if (!isSent) assert.deepEqual(texts(phone.room), []);

      phone.setOnline(true);
      phone.client.wake();
      await world.pass(2000);
      assert.deepEqual(
        phone.room.messages.map(({ sender, status }) => [sender, status]),
        isSent ? [[writer, "failed"]] : [],
      );
    });

    test(`a stored message is sent only for its author: ${circumstances}`, async (t) => {
      const world = setup(t);
      let saved = null;
      const storage = { getItem: () => saved, setItem: (_, value) => (saved = value), removeItem() {} };
      const phone = phoneOf(world, hasTokensOffline, { storage });
      await goOffline(phone);
      outcome(phone.room.publish("hello"));

      // The app is killed in the background.
      phone.client.background(true);
      const savedInBackground = saved;
      phone.client.close();
      saved = savedInBackground;

      phone.user = last;
      phone.setOnline(true);
      await phone.start();
      await world.pass(200);

      assert.deepEqual(senders(world.server), isSent ? [`${writer}: hello`] : []);
    });
  }
}

test("wake() retries for the same user, and loses nothing", async (t) => {
  const world = setup(t);
  const phone = phoneOf(world, false);
  phone.setOnline(false);
  await phone.start();
  outcome(phone.room.publish("hello"));

  phone.setOnline(true);
  phone.client.wake();
  await world.pass(200);

  assert.deepEqual(senders(world.server), ["ada: hello"]);
});

test("a failed line of a user who never connected does not return with the previous user", async (t) => {
  const world = setup(t);
  const phone = phoneOf(world, true);
  await phone.start();

  phone.setOnline(false);
  outcome(phone.room.publish("from ada", { timeout: 100 }));
  await phone.signIn("bob");
  outcome(phone.room.publish("from bob", { timeout: 100 }));
  await world.pass(200);

  phone.setOnline(true);
  await phone.signIn("ada");
  await world.pass(200);

  assert.deepEqual(
    phone.room.messages.map(({ text, status }) => [text, status]),
    [["from ada", "failed"]],
  );
});

for (const first of ["-", "ada", "eve"]) {
  test(`a failed line stays with the user who connects next, without any token before: ${first}, ada`, async (t) => {
    const world = setup(t);
    const phone = phoneOf(world, false);
    phone.user = first;
    phone.setOnline(first !== "-");
    await phone.start();

    phone.setOnline(false);
    await phone.signIn("ada");
    outcome(phone.room.publish("hello", { timeout: 100 }));
    await world.pass(200);

    phone.setOnline(true);
    phone.client.wake();
    await world.pass(2000);
    await phone.room.retry(phone.room.messages[0]);

    assert.deepEqual(senders(world.server), ["ada: hello"]);
  });
}

test("a line is hidden from the next user before any attempt has failed", async (t) => {
  const world = setup(t);
  const phone = phoneOf(world, true);
  await phone.start();
  await phone.room.publish("from ada");

  world.server.hold("connect");
  await phone.signIn("bob");
  outcome(phone.room.publish("from bob"));
  await phone.signIn("ada");

  assert.deepEqual(texts(phone.room), ["from ada"]);
});

test("a token of another user ends an author's turn, even without reconnect()", async (t) => {
  const world = setup(t);
  const phone = phoneOf(world, true);
  phone.user = "bob";
  phone.setOnline(false);
  await phone.start();
  outcome(phone.room.publish("failed", { timeout: 100 }));
  outcome(phone.room.publish("pending"));
  await world.pass(200);

  phone.user = "ada";
  phone.setOnline(true);
  phone.client.wake();
  await world.pass(2000);

  assert.equal(phone.room.state.phase, "joined");
  assert.deepEqual(texts(phone.room), []);
});

test("with a fixed token, reconnect() loses nothing", async (t) => {
  const { server, client, pass } = setup(t);
  const ada = client(tokenOf("ada"));
  const room = ada.room("lobby");

  ada.reconnect();
  outcome(room.publish("hello"));
  ada.reconnect();
  await pass(200);

  assert.deepEqual(senders(server), ["ada: hello"]);
});

test("a failed reconnect() leaves the list alone if the new token is the same user's", async (t) => {
  const world = setup(t);
  const phone = phoneOf(world, true);
  await phone.start();
  await phone.room.publish("hello");

  phone.setOnline(false);
  await phone.signIn("ada");
  assert.equal(phone.client.state.phase, "waiting");
  assert.equal(phone.room.messages.length, 1);

  await phone.signIn("bob");
  assert.equal(phone.room.messages.length, 0);
});

test("a failed reconnect() hides the list if the edge refuses the same user's token", async (t) => {
  const world = setup(t);
  const phone = phoneOf(world, true);
  await phone.start();
  await phone.room.publish("hello");

  world.server.refuse("connect", "unauthenticated");
  await phone.signIn("ada");

  assert.equal(phone.client.state.error.code, "unauthenticated");
  assert.deepEqual(phone.room.messages, []);
});

test("a failed reconnect() hides the list once a later attempt has another user's token", async (t) => {
  const world = setup(t);
  const phone = phoneOf(world, true);
  await phone.start();
  await phone.room.publish("hello");

  phone.setOnline(false);
  await phone.signIn("ada");
  phone.user = "bob";
  await world.pass(5000);

  assert.deepEqual(phone.room.messages, []);
});

/** A storage that a page of `user` has left behind. `kill` ends a client as a phone ends an app in the background. */
function storageOf(user) {
  let saved = JSON.stringify([user, null, []]);
  return {
    getItem: () => saved,
    setItem: (_, value) => (saved = value),
    removeItem() {},
    kill(client) {
      client.background(true);
      const savedInBackground = saved;
      client.close();
      saved = savedInBackground;
    },
  };
}

test("what a reopened page writes without a connection survives the next reload", async (t) => {
  const { server, client, pass } = setup(t);
  const storage = storageOf("ada");

  server.down(url);
  const reopened = client(tokenOf("ada"), { storage });
  outcome(reopened.room("lobby").publish("from ada"));
  storage.kill(reopened);

  server.up(url);
  client(tokenOf("ada"), { storage });
  await pass(500);

  assert.deepEqual(senders(server), ["ada: from ada"]);
});

test("a fixed token names the author while discovery is unreachable", async (t) => {
  const { server, client, pass } = setup(t);
  const storage = storageOf(null);
  t.mock.method(globalThis, "fetch", () => Promise.reject(Error("offline")));

  const offline = client(tokenOf("ada"), { storage, endpoints: undefined, discover: "http://test/v1/discover" });
  outcome(offline.room("lobby").publish("from ada"));
  await pass(100);
  storage.kill(offline);

  client(tokenOf("ada"), { storage });
  await pass(500);

  assert.deepEqual(senders(server), ["ada: from ada"]);
});

// Bob writes on a page that never connects. It is the first page, or follows that of `previous`.
for (const [previous, hasTokensOffline, last, wantList] of [
  [null, true, "bob", ["sent"]],
  ["ada", true, "bob", ["sent"]],
  ["ada", true, "ada", []],
  [null, false, "bob", []],
  ["bob", false, "bob", []],
  ["ada", false, "ada", []],
  ["bob", false, "eve", []],
]) {
  const circumstances = `${previous}, bob, ${last}, ${hasTokensOffline ? "with" : "without"} tokens`;

  for (const offlineReloads of [0, 1]) {
    test(`a page that never connected sends nothing as another user: ${circumstances}, ${offlineReloads} more reloads`, async (t) => {
      const world = setup(t);
      const storage = storageOf(previous);
      const phone = phoneOf(world, hasTokensOffline, { storage });
      phone.user = "bob";
      phone.setOnline(false);
      await phone.start();
      outcome(phone.room.publish("hello"));
      storage.kill(phone.client);

      phone.user = last;
      for (let i = 0; i < offlineReloads; i++) {
        await phone.start();
        assert.deepEqual(phone.room.messages, []);
        storage.kill(phone.client);
      }

      phone.setOnline(true);
      await phone.start();
      await world.pass(200);

      assert.deepEqual(senders(world.server), wantList.includes("sent") ? ["bob: hello"] : []);
      assert.deepEqual(
        phone.room.messages.map(({ status }) => status),
        wantList,
      );
    });
  }
}

test("setting the clock back does not change a publish's timeout", async (t) => {
  const { server, client, pass } = setup(t);
  const room = client().room("lobby");
  await settle();
  server.down("ws://test/v1/ws");
  await settle();
  const sent = room.publish("late");
  const { now } = Date;
  t.mock.method(Date, "now", () => now.call(Date) - 86_400_000);
  server.up("ws://test/v1/ws");
  await pass(500);
  assert.equal((await sent).seq, 1);
  const { timeout_ms: patience } = publishes(server).at(-1).body;
  assert.ok(patience > 0 && patience <= 30_000, `${patience}`);
});

test("a rejection may arrive before the replies to earlier publishes", async (t) => {
  const { client, pass } = setup(t);
  const orders = [];
  class Server {
    constructor() {
      setTimeout(() => this.onopen({}), 1);
    }
    close() {}
    send(text) {
      const { id, connect, join, publish } = JSON.parse(text);
      const answer = (frame, ms = 0) => setTimeout(() => this.onmessage({ data: JSON.stringify({ id, ...frame }) }), ms);
      if (connect) answer({ connected: { user: "ada", time_ms: Date.now(), limits: { outstanding: 100 } } });
      if (join) answer({ joined: { room: "lobby", epoch: "e", head: 0 } });
      if (!publish) return;
      const { order } = publish;
      orders.push(order);
      if (orders.length > 5 || order < 3) answer({ published: { seq: order, epoch: "e", time_ms: 1 } }, 50);
      else answer({ error: { code: order === 3 ? 200 : 202, name: "later", temporary: true, retry_after_ms: 200 } });
    }
  }
  const room = client("ada", { WebSocket: Server }).room("lobby");
  await pass(20);
  const all = ["a", "b", "c", "d", "e"].map((text) => room.publish(text));
  await pass(1500);
  assert.deepEqual(
    (await Promise.all(all)).map((ack) => ack.seq),
    [1, 2, 3, 4, 5],
  );
  assert.deepEqual(orders, [1, 2, 3, 4, 5, 3, 4, 5]);
});
