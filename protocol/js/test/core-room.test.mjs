// What an application sees of a room: every message once and in order, or an honest gap.
import assert from "node:assert/strict";
import { test } from "node:test";
import { record, settle, setup } from "./core-help.mjs";

const texts = (lines) => lines.filter((line) => !/^(joining|joined|away|lost)/.test(line));

test("a room delivers recent messages, then live ones", async (t) => {
  const { server, client } = setup(t);
  for (const text of ["one", "two", "three"]) server.room("lobby").publish(text, { id: "bob", name: "Bob" });
  const room = client().room("lobby", { recent: 2 });
  const seen = [];
  room.on("message", (m) => seen.push(m));
  await settle();
  server.room("lobby").publish({ text: "four", kind: "sticker", data: Uint8Array.of(0, 1, 254, 255) }, "eve");
  await settle();
  assert.deepEqual(
    seen.map((m) => [m.seq, m.sender, m.name, m.text, m.kind]),
    [
      [2, "bob", "Bob", "two", ""],
      [3, "bob", "Bob", "three", ""],
      [4, "eve", "eve", "four", "sticker"],
    ],
  );
  assert.deepEqual(seen[2].data, Uint8Array.of(0, 1, 254, 255));
  assert.ok(seen[2].time > 1_600_000_000_000);
  assert.equal(room.state.phase, "joined");
  assert.equal(room.state.members, 1);
});

test("nothing is lost or duplicated across a reconnect", async (t) => {
  const { server, client, pass } = setup(t);
  const lobby = server.room("lobby");
  const lines = record(client().room("lobby"));
  await settle();
  lobby.publish("one");
  await settle();
  server.cut();
  lobby.publish("two");
  lobby.publish("three");
  await pass(200);
  lobby.publish("four");
  await settle();
  assert.deepEqual(lines, ["joined", "one", "away", "joined", "two", "three", "four"]);
});

test("messages trimmed from history are reported as a gap", async (t) => {
  const { server, client, pass } = setup(t);
  const lobby = server.room("lobby");
  const lines = record(client().room("lobby"));
  lobby.publish("one");
  await settle();
  server.cut();
  for (let i = 2; i < 9; i++) lobby.publish(`${i}`);
  lobby.trim(7);
  await pass(200);
  assert.deepEqual(texts(lines), ["one", "gap trimmed 2-6", "7", "8"]);
});

test("a re-created room is reported, both live and after a reconnect", async (t) => {
  const { server, client, pass } = setup(t);
  const lobby = server.room("lobby");
  const lines = record(client().room("lobby"));
  lobby.publish("one");
  await settle();
  lobby.renew();
  lobby.publish("first");
  await settle();
  server.cut();
  lobby.renew();
  lobby.publish("anew");
  await pass(200);
  lobby.publish("more");
  await settle();
  assert.deepEqual(texts(lines), ["one", "gap epoch 1-", "first", "gap epoch 1-", "anew", "more"]);
});

test("a skipped seq causes a reconnect, which recovers the missing messages", async (t) => {
  const { server, client, pass } = setup(t);
  const lobby = server.room("lobby");
  const lines = record(client().room("lobby"));
  lobby.publish("one");
  await settle();
  const { epoch } = lobby;
  server.push({ batch: { room: "lobby", epoch, messages: [{ seq: 4, text: "too early" }] } });
  await settle();
  lobby.publish("two");
  await pass(200);
  assert.deepEqual(texts(lines), ["one", "two"]);
  server.push({ batch: { room: "lobby", epoch, merged: 2, messages: [{ seq: 5, text: "five" }] } });
  await settle();
  assert.deepEqual(texts(lines), ["one", "two", "gap merged 3-4", "five"]);
});

test("after a gap, visible messages are refetched and retracted ones are erased", async (t) => {
  const { server, client, pass } = setup(t);
  const lobby = server.room("lobby");
  const room = client().room("lobby");
  const lines = record(room);
  lobby.publish("bad");
  lobby.publish("good");
  await settle();
  await pass(100);
  assert.deepEqual(
    room.messages.map((entry) => entry.text),
    ["bad", "good"],
  );
  lobby.skip(3);
  const { epoch } = lobby;
  lobby.messages[0].gone = "retracted";
  lobby.messages[0].text = "";
  await pass(2500);
  void epoch;
  assert.ok(lines.includes("gap slow 3-5"), lines.join());
  assert.ok(lines.includes("retract 1"), lines.join());
  assert.equal(room.messages.find((entry) => entry.seq === 1).status, "gone");
});

test("retractions emit retract, and tombstones emit nothing", async (t) => {
  const { server, client } = setup(t);
  const lobby = server.room("lobby");
  lobby.publish("gone before");
  lobby.retract(1);
  const lines = record(client().room("lobby"));
  lobby.publish("bad");
  await settle();
  lobby.retract(3, "rude");
  await settle();
  assert.deepEqual(texts(lines), ["retract 1", "bad", "retract 3"]);
});

test("decode computes values, and may throw", async (t) => {
  const { server, client } = setup(t);
  const room = client().room("lobby", { decode: (m) => JSON.parse(m.text) });
  const values = [];
  room.on("message", (m) => values.push(m.value));
  server.room("lobby").publish('{"a":1}');
  server.room("lobby").publish("{");
  await settle();
  assert.deepEqual(values, [{ a: 1 }, undefined]);
});

test("presence, roles and rules are in the room's state", async (t) => {
  const { server, client } = setup(t);
  const room = client().room("lobby");
  await settle();
  assert.equal(room.state.slowMode, 0);
  server.push({ room: { room: "lobby", slow_mode_ms: 3000, message_bytes: 100, role: "moderator" } });
  server.push({ presence: { room: "lobby", members: 9, joined: [{ user: "bob", sessions: 1 }] } });
  const presence = [];
  room.on("presence", (p) => presence.push(p));
  await settle();
  const { slowMode, messageBytes, role, members, phase } = room.state;
  assert.deepEqual(
    { slowMode, messageBytes, role, members, phase },
    { slowMode: 3000, messageBytes: 100, role: "moderator", members: 9, phase: "joined" },
  );
  assert.deepEqual(presence, [{ members: 9, joined: [{ user: "bob", name: "bob", sessions: 1 }], left: [] }]);
});

test("a ban ends the room, a mute does not", async (t) => {
  const { server, client } = setup(t);
  const room = client().room("lobby");
  const lines = record(room);
  await settle();
  server.room("lobby").sanction("mute", "ada", { for: 1000 });
  server.room("lobby").sanction("ban", "ada", { reason: "spam" });
  await settle();
  assert.deepEqual(lines, ["joined", "mute", "joined", "ban", "lost banned"]);
  assert.match(room.state.error.message, /spam/);
});

test("a permanent join error loses the room, and a temporary one is retried", async (t) => {
  const { server, client, pass } = setup(t);
  server.room("secret").revoke("ada");
  server.refuse("join", "unavailable", { retryAfter: 500 });
  const ada = client();
  const later = ada.room("lobby");
  const secret = ada.room("secret");
  await settle();
  assert.equal(secret.state.phase, "lost");
  assert.equal(secret.state.error.code, "forbidden");
  assert.equal(later.state.phase, "joining");
  assert.equal(later.state.error.code, "unavailable");
  await pass(800);
  assert.equal(later.state.phase, "joined");
  assert.equal(later.state.error, undefined);
});

test("handles share a room, which is left half a second after the last leave()", async (t) => {
  const { server, client, pass } = setup(t);
  const ada = client();
  const first = ada.room("lobby");
  ada.room("other");
  await settle();
  first.leave();
  first.leave();
  const second = ada.room("lobby");
  const third = ada.room("lobby");
  third.leave();
  await pass(1000);
  assert.deepEqual(server.room("lobby").members, ["ada"]);
  assert.equal(server.sent.filter((sent) => sent.command === "join").length, 2);
  assert.equal(first.state.phase, "left");
  second.leave();
  await pass(400);
  assert.deepEqual(server.room("lobby").members, ["ada"]);
  await pass(200);
  assert.deepEqual(server.room("lobby").members, []);
});

test("quick swipes during a pending join do not take a later handle out of the room", async (t) => {
  const { server, client, pass } = setup(t);
  const ada = client();
  ada.room("other");
  await settle();

  // Nothing arrives during these ticks, so the first join stays pending.
  ada.room("lobby").leave();
  t.mock.timers.tick(200);
  ada.room("lobby").leave();
  t.mock.timers.tick(300);
  ada.room("lobby");
  await pass(1000);

  assert.deepEqual(server.room("lobby").members, ["ada"]);
});

test("a room that is replaced during its pending join does not leave its successor", async (t) => {
  const { server, client, pass } = setup(t);
  const ada = client();
  ada.room("other");
  await settle();

  // Other options cannot share the lingering room.
  ada.room("lobby").leave();
  ada.room("lobby", { recent: 5 });
  await pass(1000);

  assert.deepEqual(server.room("lobby").members, ["ada"]);
});

test("no events fire after leave(), even those already queued", async (t) => {
  const { server, client } = setup(t);
  const room = client().room("lobby");
  const seen = [];
  room.on("message", (m) => {
    seen.push(m.text);
    room.leave();
  });
  await settle();
  server.room("lobby").publish("one");
  server.room("lobby").publish("two");
  await settle();
  assert.deepEqual(seen, ["one"]);
});

test("history is read in pages, in ascending order", async (t) => {
  const { server, client, pass } = setup(t);
  const lobby = server.room("lobby");
  for (let i = 1; i < 10; i++) lobby.publish(`${i}`);
  const room = client().room("lobby", { recent: 2 });
  const seqs = (page) => page.messages.map((m) => m.seq);
  const newest = await room.history({ limit: 3 });
  assert.deepEqual([seqs(newest), newest.more, newest.first, newest.head], [[7, 8, 9], true, 1, 9]);
  assert.deepEqual(seqs(await room.history({ before: 7, limit: 3 })), [4, 5, 6]);
  assert.deepEqual(seqs(await room.history({ from: 2, limit: 3 })), [2, 3, 4]);
  assert.deepEqual(seqs(await room.history({ before: 1 })), []);
  await pass(100);
  assert.equal(await room.older(3), true);
  await pass(100);
  assert.deepEqual(
    room.messages.map((entry) => entry.seq),
    [5, 6, 7, 8, 9],
  );
  assert.equal(await room.older(100), false);
  assert.equal(await room.older(100), false);
  await pass(100);
  assert.equal(room.messages.length, 9);
});

test("a stream loses nothing, however slow the loop is", async (t) => {
  const { server, client } = setup(t);
  const lobby = server.room("lobby");
  const room = client().room("lobby");
  await settle();
  const stop = new AbortController();
  const seen = [];
  const done = (async () => {
    for await (const { message } of room.stream({ signal: stop.signal })) {
      seen.push(message.seq);
      if (seen.length % 100 === 0) await settle(3);
    }
    return "ended";
  })();
  for (let i = 0; i < 2500; i++) {
    lobby.publish(`${i}`);
    if (i % 50 === 0) await settle(1);
  }
  for (let i = 0; i < 100 && seen.length < 2500; i++) await settle();
  assert.deepEqual(
    seen,
    Array.from({ length: 2500 }, (_, i) => i + 1),
  );
  stop.abort();
  assert.equal(await done, "ended");
});

test("a stream starts at since, and reports gaps", async (t) => {
  const { server, client } = setup(t);
  const lobby = server.room("lobby");
  for (let i = 1; i < 10; i++) lobby.publish(`${i}`);
  lobby.trim(6);
  const room = client().room("lobby", { recent: 1 });
  await settle();
  const seen = [];
  for await (const { message, gap } of room.stream({ since: { epoch: lobby.epoch, seq: 2 } })) {
    seen.push(gap ? `${gap.reason} ${gap.first}-${gap.last}` : message.seq);
    if (message?.seq === 9) break;
  }
  assert.deepEqual(seen, ["trimmed 3-5", 6, 7, 8, 9]);
});

test("leaving ends a stream, and a ban fails it", async (t) => {
  const { server, client } = setup(t);
  const read = async (room) => {
    for await (const _ of room.stream());
    return "ended";
  };
  const ada = client();
  const left = ada.room("left");
  const banned = ada.room("banned");
  const outcomes = [read(left), read(banned).catch((error) => error.code)];
  await settle();
  left.leave();
  server.room("banned").sanction("ban", "ada");
  assert.deepEqual(await Promise.all(outcomes), ["ended", "banned"]);
});

test("members are listed one by one", async (t) => {
  const { client } = setup(t);
  client("bob").room("lobby");
  client("eve").room("lobby");
  await settle();
  const users = [];
  for await (const member of client().room("lobby").members()) users.push(member.user);
  assert.deepEqual(users.sort().slice(-2), ["bob", "eve"]);
});

test("moderators can perform moderation actions", async (t) => {
  const { server, client } = setup(t);
  server.room("lobby").role("mia", "moderator");
  const room = client("mia").room("lobby");
  server.room("lobby").publish("bad");
  assert.deepEqual((await room.moderate({ action: "retract", seq: 1, reason: "rude" })).seq, 2);
  const { until } = await room.moderate({ action: "mute", user: "eve", for: 60_000 });
  assert.equal(until, 1_700_000_060_000);
  const refused = await client("eve")
    .room("lobby")
    .moderate({ action: "unmute", user: "eve" })
    .catch((error) => error);
  assert.equal(refused.code, "forbidden");
});

test("a stream waits for a lagging edge, and does not spin on empty history", async (t) => {
  const { server, client, pass } = setup(t);
  const lobby = server.room("lobby");
  for (let i = 1; i < 4; i++) lobby.publish(`${i}`);
  const room = client().room("lobby");
  await settle();
  server.refuse("history", "future");
  const { epoch } = lobby;
  const seen = [];
  const done = (async () => {
    for await (const { message } of room.stream({ since: { epoch, seq: 0 } })) if (seen.push(message.seq) === 3) return;
  })();
  await pass(1500);
  await done;
  assert.deepEqual(seen, [1, 2, 3]);
});
