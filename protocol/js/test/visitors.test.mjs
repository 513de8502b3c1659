// What stays on screen when the user changes. The frames are in protocol/testdata/behaviour/users.jsonl.
import assert from "node:assert/strict";
import { test } from "node:test";
import { TokenRefused } from "@barrage-im/client";
import { openTrack } from "@barrage-im/client/danmaku";
import { Player } from "./behaviour-player.mjs";
import { outcome, setup, url } from "./core-help.mjs";

test("a visitor with a new id keeps the list, without what the previous id tried to send", async (t) => {
  const player = new Player({});
  t.after(() => player.end());
  const play = async (...lines) => {
    for (const line of lines) await player.play(line);
    await player.clock.settle();
  };
  const rights = { role: "member", can: ["history"] };
  const enter = (user, seq) => [
    { dial: true, within: [0, 1000] },
    { client: { connect: {} } },
    { reply: { connected: { user, limits: { outstanding: 1 } } } },
    { client: { join: {} } },
    {
      reply: {
        joined: { epoch: "a", head: seq, rights, recovered: seq > 1, messages: [{ seq, sender: "bob", text: `${seq}` }] },
      },
    },
  ];
  const texts = () => player.app.rooms.get("lobby").messages.map(({ text }) => text);

  await play({ app: "join", room: "lobby" }, ...enter("ada", 1));
  await play(
    { app: "publish", room: "lobby", text: "private" },
    { client: { publish: {} } },
    { reply: { error: { code: 121, name: "forbidden" } } },
  );
  assert.deepEqual(texts(), ["1", "private"]);

  await play({ cut: true }, ...enter("eve", 2));
  assert.deepEqual(texts(), ["1", "2"]);
});

test("a refused token empties the list until the user is back", async (t) => {
  const { server, client, pass } = setup(t);
  let isSignedIn = true;
  const phone = client(() => {
    if (!isSignedIn) throw new TokenRefused("signed out");
    return "ada";
  });
  const room = phone.room("lobby");
  await room.publish("private");
  const delivered = [];
  await pass(100);
  room.on("message", ({ text }) => delivered.push(text));

  isSignedIn = false;
  server.down(url);
  await pass(1000);
  assert.equal(phone.state.error.code, "token_refused");
  assert.deepEqual(room.messages, []);

  isSignedIn = true;
  server.up(url);
  phone.reconnect();
  await pass(200);
  assert.deepEqual(
    room.messages.map(({ text }) => text),
    ["private"],
  );
  assert.deepEqual(delivered, []);
});

test("a user who signs in without a network sees nothing of the previous one", async (t) => {
  const { server, client, pass } = setup(t);
  server.room("lobby").role("ada", "moderator");
  let user = "ada";
  const phone = client(() => user);
  const room = phone.room("lobby");
  const closedRoom = phone.room("kitchen");
  await room.publish("sent by ada");

  server.down(url);
  await pass(100);
  outcome(room.publish("unsent by ada"));
  outcome(closedRoom.publish("unsent by ada"));
  closedRoom.leave();

  phone.reconnect();
  outcome(room.publish("by the next user"));
  await pass(10_000);

  assert.deepEqual(
    room.messages.map(({ sender, text }) => [sender, text]),
    [["", "by the next user"]],
  );
  assert.equal(room.state.can.moderate, false);
  assert.deepEqual(phone.room("kitchen").messages, []);

  // The writer may have left too.
  phone.reconnect();
  assert.deepEqual(room.messages, []);

  user = "eve";
  server.up(url);
  await pass(10_000);
  assert.deepEqual(
    room.messages.map(({ text }) => text),
    ["sent by ada"],
  );
});

test("a user whose reconnect() has failed gets the whole list back, with what was not sent", async (t) => {
  const { server, client, pass } = setup(t);
  const phone = client(() => "ada");
  const room = phone.room("lobby", { recent: 0 });
  await room.publish("sent");
  await pass(100);

  server.down(url);
  await pass(100);
  outcome(room.publish("failed before", { timeout: 100 }));
  outcome(room.publish("failed meanwhile", { timeout: 5000 }));
  await pass(200);

  phone.reconnect();
  await pass(10_000);
  assert.deepEqual(room.messages, []);

  outcome(room.publish("between two calls, by anybody"));
  server.up(url);
  phone.reconnect();
  await pass(200);

  assert.deepEqual(
    room.messages.map(({ text, status }) => [text, status]),
    [
      ["sent", "sent"],
      ["failed before", "failed"],
      ["failed meanwhile", "failed"],
    ],
  );
});

test("a visitor's concealed list does not pass to a user whose first join was not answered", async (t) => {
  const player = new Player({});
  t.after(() => player.end());
  const connect = (user) => [
    { dial: true, within: [0, 5000] },
    { client: { connect: {} } },
    { reply: { connected: { user } } },
    { client: { join: {} } },
  ];
  const joined = (can, more) => ({ reply: { joined: { epoch: "a", head: 1, rights: { role: "member", can }, ...more } } });
  const failedReconnect = [{ app: "reconnect" }, { closes: true }, { dial: true }, { client: { connect: {} } }, { cut: true }];

  for (const line of [
    { app: "join", room: "lobby" },
    ...connect("ada"),
    joined(["history"], { messages: [{ seq: 1, sender: "bob", text: "needs the right to read history" }] }),
    { app: "reconnect" },
    { closes: true },
    ...connect("eve"),
    ...failedReconnect,
    ...connect("eve"),
    joined([], { recovered: true }),
  ]) {
    await player.play(line);
  }
  await player.clock.settle();

  assert.deepEqual(player.app.rooms.get("lobby").messages, []);
});

test("a returning user's list waits for the whole backlog, also over a broken link", async (t) => {
  const player = new Player({});
  t.after(() => player.end());
  const play = async (...lines) => {
    for (const line of lines) await player.play(line);
    await player.clock.settle();
  };
  const message = (seq) => ({ seq, sender: "bob", text: `${seq}` });
  const enter = (joined) => [
    { dial: true, within: [0, 5000] },
    { client: { connect: {} } },
    { reply: { connected: { user: "ada" } } },
    { client: { join: {} } },
    { reply: { joined: { epoch: "a", rights: { role: "member", can: ["publish"] }, ...joined } } },
  ];

  await play({ app: "join", room: "lobby" }, ...enter({ head: 2, messages: [message(1), message(2)] }));
  await play({ app: "reconnect" }, { closes: true }, { dial: true }, { client: { connect: {} } }, { cut: true });
  const room = player.app.rooms.get("lobby");
  const texts = () => room.messages.map(({ text }) => text).filter(Boolean);

  await play(...enter({ head: 4, recovered: true, messages: [message(3)] }));
  assert.deepEqual(texts(), []);

  await play({ cut: true }, ...enter({ head: 5, recovered: true, messages: [message(4)] }));
  assert.deepEqual(texts(), []);

  await play({ server: { batch: { room: "lobby", messages: [{ seq: 5, retracts: 1 }] } } });
  assert.deepEqual(texts(), ["2", "3", "4"]);
});

test("a message that was retracted during a sign-out does not return with its reader", async (t) => {
  const { server, client, pass } = setup(t);
  const phone = client(() => "ada");
  const room = phone.room("lobby");
  const { seq } = await room.publish("regretted");
  await pass(100);

  server.down(url);
  phone.reconnect();
  await pass(200);
  server.room("lobby").retract(seq);

  server.up(url);
  phone.reconnect();
  await pass(200);

  assert.deepEqual(
    room.messages.map(({ text, status }) => [text, status]),
    [["", "gone"]],
  );
});

test("a stored message does not stay in the list of another user", async (t) => {
  const { server, client, pass } = setup(t);
  let saved = null;
  const storage = { getItem: () => saved, setItem: (_, value) => (saved = value), removeItem() {} };
  const before = client("ada", { storage });
  await before.room("lobby").join();

  server.down(url);
  await pass(100);
  outcome(before.room("lobby").publish("unsent by ada"));
  before.background(true);

  const room = client("eve", { storage }).room("lobby");
  before.close();
  server.up(url);
  await pass(5000);

  assert.equal(room.state.phase, "joined");
  assert.deepEqual(room.messages, []);
});

for (const [user, offlineFor, want] of [
  ["eve", 100, []],
  ["eve", 40_000, []],
  ["ada", 100, ["sent"]],
  ["ada", 40_000, ["failed"]],
]) {
  test(`a stored message is hidden until its author has joined: ${user}, ${offlineFor} ms offline`, async (t) => {
    const { server, client, pass } = setup(t);
    const publish = { room: "lobby", key: "k", text: "unsent by ada" };
    const saved = JSON.stringify(["ada", null, [[publish, Date.now() + 30_000]]]);
    const storage = { getItem: () => saved, setItem() {}, removeItem() {} };

    server.down(url);
    const reopened = client(user, { storage });
    const room = reopened.room("lobby");
    await pass(offlineFor);
    assert.deepEqual(room.messages, []);

    server.up(url);
    reopened.wake();
    await pass(5000);
    assert.deepEqual(
      room.messages.map(({ status }) => status),
      want,
    );
  });
}

test("a track drops the previous user's comments, which may be shadowed", async (t) => {
  const { client, pass } = setup(t);
  let user = "ada";
  const viewer = client(() => user);
  const track = openTrack("video:1", { url: "http://test", client: viewer });
  await track.send({ text: "by ada", at: 5 });
  assert.equal(track.between(0, 10).length, 1);

  user = "eve";
  viewer.reconnect();
  await pass(100);

  assert.deepEqual(track.between(0, 10), []);
  track.close();
});

test("the review queue is empty as soon as a moderator has signed out, even during a read", async (t) => {
  const { server, client, pass } = setup(t, { filter: () => "hold" });
  server.room("lobby").role("ada", "moderator");
  let user = "ada";
  const viewer = client(() => user);
  let shown;
  viewer.room("lobby").watchReview(({ items }) => (shown = items));
  const writer = client("bob").room("lobby");
  await outcome(writer.publish("first"));
  await pass(1000);
  assert.equal(shown.length, 1);

  const release = server.hold("review");
  await outcome(writer.publish("second"));
  await pass(1000);
  user = "eve";
  viewer.reconnect();
  await pass(100);
  release();

  assert.deepEqual(shown, []);
});
