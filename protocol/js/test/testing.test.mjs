// The fake server keeps the rules of docs/reference/protocol.md, and does what tests order.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createServer } from "@barrage-im/client/testing";
import { connect, settle, url } from "./testing-help.mjs";
import { timeInSteps } from "./steps.mjs";

timeInSteps();

const say = (text, order, more) => ({ room: "lobby", key: `k-${text}`, text, order, ...more });

test("two clients see one log", async () => {
  const server = createServer();
  const [ada, bob] = [await connect(server), await connect(server, { token: "bob" })];
  assert.equal(ada.frames[0].connected.user, "ada");
  const joined = (await ada.ask("join", { room: "lobby" })).joined;
  assert.equal(joined.role, "member");
  assert.equal("head" in joined, false, "the server leaves defaults out");
  await bob.ask("join", { room: "lobby" });
  assert.deepEqual(ada.pushes("presence"), [{ room: "lobby", members: 2, joined: [{ user: "bob", sessions: 1 }] }]);
  const { seq, epoch } = (await ada.ask("publish", say("hi", 1))).published;
  assert.deepEqual([seq, epoch], [1, joined.epoch]);
  server.room("lobby").publish("hello", "eve");
  await settle();
  assert.deepEqual(
    [ada.texts(), bob.texts()],
    [
      ["hi", "hello"],
      ["hi", "hello"],
    ],
  );
  assert.deepEqual(
    (await bob.ask("members", { room: "lobby" })).members.members.map((m) => m.user),
    ["ada", "bob"],
  );
});

test("reusing a key gives a duplicate or a conflict", async () => {
  const server = createServer();
  server.lose("publish");
  const before = await connect(server);
  assert.equal(await before.ask("publish", say("hi", 1)), undefined);
  assert.equal(before.closed.code, 1006);
  const ada = await connect(server);
  const { seq, duplicate } = (await ada.ask("publish", say("hi", 1))).published;
  assert.deepEqual([seq, duplicate], [1, true]);
  const { error } = await ada.ask("publish", { ...say("hi", 2), text: "other" });
  assert.deepEqual([error.name, error.seq, error.temporary], ["key_conflict", 1, undefined]);
  assert.equal(server.room("lobby").messages.length, 1);
});

test("publishes are taken in their order", async () => {
  const server = createServer();
  const ada = await connect(server);
  server.refuse("publish", "rate_limited", { retryAfter: 300 });
  const answers = [];
  for (const n of [1, 2, 3]) answers.push((await ada.ask("publish", say(`${n}`, n))).error);
  assert.deepEqual(
    answers.map((e) => e.name),
    ["rate_limited", "out_of_order", "out_of_order"],
  );
  assert.deepEqual([answers[0].temporary, answers[0].retry_after_ms], [true, 300]);
  assert.equal((await ada.ask("publish", say("1", 1))).published.seq, 1);
  assert.equal((await ada.ask("publish", { ...say("2", 2), key: "" })).error.name, "bad_key");
  assert.equal((await ada.ask("publish", say("3", 3))).published.seq, 2, "the number of a refusal for good is used up");
});

test("a resume delivers the missed messages, or reports a gap", async () => {
  const server = createServer();
  const room = server.room("lobby");
  for (let i = 1; i <= 250; i++) room.publish(`m${i}`);
  const ada = await connect(server);
  const join = async (since, epoch = room.epoch) => {
    const reply = await ada.ask("join", { room: "lobby", epoch, since });
    if (reply.joined) await ada.ask("leave", { room: "lobby" });
    return reply;
  };
  const { joined } = await join(20);
  assert.deepEqual([joined.recovered, joined.messages[0].seq, joined.messages.length], [true, 21, 100]);
  assert.deepEqual(ada.texts().at(0), "m121");
  assert.deepEqual(ada.texts().length, 130);
  const { error } = await join(251);
  assert.deepEqual([error.name, error.head], ["future", 250]);
  room.trim(100);
  assert.deepEqual((await join(20)).joined.gap, { room: "lobby", first: 21, last: 99, reason: "trimmed", epoch: room.epoch });
  const was = room.epoch;
  room.renew();
  room.publish("anew");
  const anew = (await ada.ask("join", { room: "lobby", epoch: was, since: 250, recent: 5 })).joined;
  assert.deepEqual(
    [anew.gap.reason, anew.gap.last, anew.messages[0].text, anew.recovered],
    ["epoch", undefined, "anew", undefined],
  );
});

test("history reads in both directions, and reports what it lacks", async () => {
  const server = createServer();
  const room = server.room("lobby");
  for (let i = 1; i <= 10; i++) room.publish(`m${i}`);
  room.trim(3);
  const ada = await connect(server);
  const read = async (options) => {
    const { messages: page, error } = await ada.ask("history", { room: "lobby", ...options });
    return error?.name ?? [page.messages?.map((m) => m.seq), page.more];
  };
  assert.deepEqual(await read({ limit: 2 }), [[3, 4], true]);
  assert.deepEqual(await read({ limit: 2, reverse: true }), [[9, 10], true]);
  assert.deepEqual(await read({ from: 4, limit: 9, reverse: true }), [[3, 4], undefined]);
  assert.deepEqual(await read({ from: 2 }), "trimmed");
  assert.deepEqual(await read({ from: 12 }), "future");
  assert.deepEqual(await read({ from: 4, epoch: "zz" }), "epoch_changed");
  assert.deepEqual(await read({ from: 4, epoch: "Z-" }), "bad_argument");
  assert.deepEqual(await read({ room: "unknown" }), "not_found");
});

test("moderators retract, sanction and approve", async () => {
  const server = createServer({
    filter: (text) => ({ darn: { mask: "****" }, spam: "hold", bomb: "block", psst: "shadow" })[text],
  });
  const room = server.room("lobby");
  room.role("mia", "moderator");
  const [mia, eve, bob] = [
    await connect(server, { token: "mia" }),
    await connect(server, { token: "eve" }),
    await connect(server, { token: "bob" }),
  ];
  for (const who of [mia, eve, bob]) await who.ask("join", { room: "lobby" });
  const does = async (action, more) => (await mia.ask("moderate", { room: "lobby", action, ...more })).moderated;

  assert.deepEqual((await eve.ask("publish", say("darn", 1))).published.text, "****");
  assert.equal((await eve.ask("publish", say("spam", 2))).error.name, "held");
  assert.equal((await eve.ask("publish", say("bomb", 3))).error.name, "blocked");
  assert.equal((await eve.ask("publish", say("psst", 4))).published.seq, 2);
  assert.equal((await does("approve", { seq: 1 })).seq, 3);
  assert.equal((await does("approve", { seq: 1 })).seq, 3, "approved once");
  assert.deepEqual(bob.texts(), ["****", undefined, "spam"]);
  assert.deepEqual(eve.texts(), ["****", "psst", "spam"]);

  assert.equal((await does("retract", { seq: 1, reason: "rude" })).seq, 4);
  const { messages } = (await bob.ask("history", { room: "lobby" })).messages;
  assert.deepEqual(
    messages.map((m) => m.gone ?? m.retracts ?? m.text),
    ["retracted", "withheld", "spam", 1],
  );

  await does("mute", { user: "eve", duration_ms: 60_000, reason: "spam" });
  assert.deepEqual([eve.pushes("sanction")[0].action, (await eve.ask("publish", say("so", 5))).error.name], ["mute", "muted"]);
  await does("ban", { user: "eve" });
  assert.equal((await eve.ask("join", { room: "lobby" })).error.name, "banned");
  assert.deepEqual(room.members, ["mia", "bob"]);
  assert.equal((await bob.ask("moderate", { room: "lobby", action: "slow" })).error.name, "forbidden");
  assert.equal((await mia.ask("moderate", { room: "lobby", action: "ban" })).error.name, "bad_argument");

  await does("slow", { duration_ms: 5000 });
  assert.equal((await bob.ask("publish", say("one", 1))).published.seq, 5);
  const { name, retry_after_ms } = (await bob.ask("publish", say("two", 2))).error;
  assert.ok(name === "slow_mode" && retry_after_ms > 4000);
});

test("a purge retracts all of a user's messages", async () => {
  const server = createServer();
  server.room("lobby").role("mia", "moderator");
  const [mia, eve, bob] = [
    await connect(server, { token: "mia" }),
    await connect(server, { token: "eve" }),
    await connect(server, { token: "bob" }),
  ];
  for (const who of [mia, eve, bob]) await who.ask("join", { room: "lobby" });
  for (const [i, who] of [eve, bob, eve].entries()) await who.ask("publish", say(`text${i}`, i === 2 ? 2 : 1));
  const does = (action, more) => mia.ask("moderate", { room: "lobby", action, ...more });
  const left = async () =>
    (await bob.ask("history", { room: "lobby" })).messages.messages.map(
      (m) => m.gone ?? (m.purge ? [m.purge, m.retracts] : m.text),
    );

  assert.equal((await does("unmute", { user: "eve", purge: true })).error.name, "bad_argument");
  assert.equal((await does("ban", { user: "eve", purge: true, seq: 3 })).moderated.seq, 4);
  assert.deepEqual(await left(), ["retracted", "text1", "retracted", ["eve", 3]]);
  assert.equal((await eve.ask("join", { room: "lobby" })).error.name, "banned");
  assert.equal((await does("purge", { user: "bob" })).moderated.seq, 5);
  assert.deepEqual(await left(), ["retracted", "retracted", "retracted", ["eve", 3], ["bob", 5]]);
});

test("access can be revoked and restored", async () => {
  const server = createServer();
  const room = server.room("lobby");
  const ada = await connect(server);
  await ada.ask("join", { room: "lobby" });
  room.role("ada", "muted");
  room.revoke("ada");
  await settle();
  assert.deepEqual(
    ada.pushes("sanction").map((s) => [s.action, s.code]),
    [
      ["mute", 121],
      ["ban", 121],
    ],
  );
  assert.equal((await ada.ask("join", { room: "lobby" })).error.name, "forbidden");
  room.admit("ada");
  assert.equal((await ada.ask("join", { room: "lobby" })).joined.role, "muted");
});

test("tokens name the user, expire, and are renewed", async () => {
  const server = createServer();
  const claims = Buffer.from(JSON.stringify({ sub: "ada", name: "Ada L.", exp: Date.now() / 1000 + 60 })).toString("base64url");
  const ada = await connect(server, { token: `e30.${claims}.c2ln` });
  assert.deepEqual([ada.frames[0].connected.name, ada.frames[0].connected.expires_ms > Date.now()], ["Ada L.", true]);
  assert.equal((await ada.ask("refresh", { token: "bob" })).error.name, "token_invalid");
  assert.deepEqual((await ada.ask("refresh", { token: "ada" })).refreshed, {});
  server.expire("ada");
  await settle();
  assert.equal(ada.closed.code, 4200);
  assert.equal((await connect(server)).closed.code, 4200, "the same token again");
  assert.equal((await connect(server, { token: "ada/2" })).frames[0].connected.user, "ada");
  server.refuse("connect", "edge_full");
  assert.equal((await connect(server, { token: "ada/3" })).closed.code, 4100);
  assert.throws(() => server.refuse("publish", "edge_full"), /unknown error code edge_full/);
  assert.equal((await connect(server, { token: "not a user" })).closed.code, 4301);
  const guest = (await connect(server, {})).frames[0].connected;
  assert.equal((await connect(server, { resume: guest.resume })).frames[0].connected.user, guest.user);
});

test("edges go down, are drained, and fall silent", async () => {
  const [a, b] = [url, "ws://b/v1/ws"];
  const server = createServer({ endpoints: [a, b], regions: { [b]: "us" } });
  const ada = await connect(server);
  assert.deepEqual(ada.frames[0].connected.endpoints, [b]);
  server.down(a);
  await settle();
  assert.equal(ada.closed.code, 1006);
  assert.equal((await connect(server, null)).closed.code, 1006);
  server.up(a);
  const again = await connect(server);
  server.drain(a, [b], 1000);
  await settle();
  assert.deepEqual(again.pushes("reconnect"), [{ reason: "draining", wait_max_ms: 1000, endpoints: [b] }]);
  assert.equal((await connect(server, null)).closed.code, 4000);
  const there = await connect(server, { token: "ada" }, b);
  assert.equal(there.frames[0].connected.region, "us");
  server.freeze(b);
  assert.equal(await there.ask("ping"), undefined);
  there.socket.close();
  await settle();
  assert.equal(there.closed, undefined, "a browser waits for an answer that does not come");
  assert.deepEqual([server.connections, server.dials.length], [[a], 5]);
});

test("commands can be paused, inspected and delayed", async () => {
  const server = createServer();
  const ada = await connect(server);
  const release = server.hold("publish");
  const sent = server.next("publish");
  assert.equal(await ada.ask("publish", say("hi", 1)), undefined);
  assert.equal((await sent).body.text, "hi");
  release();
  await settle();
  assert.equal(ada.frames.at(-1).published.seq, 1);
  server.latency = 40;
  const began = Date.now();
  assert.equal(await ada.ask("ping"), undefined);
  while (!ada.frames.at(-1).pong) await settle();
  assert.ok(Date.now() - began >= 39);
});

test("a gap is sent to the room's members", async () => {
  const server = createServer();
  const room = server.room("lobby");
  const ada = await connect(server);
  await ada.ask("join", { room: "lobby" });
  const was = room.epoch;
  room.skip(5);
  room.renew();
  room.publish("first");
  await settle();
  assert.deepEqual(ada.pushes("gap"), [
    { room: "lobby", first: 1, last: 5, reason: "slow", epoch: was },
    { room: "lobby", first: 6, reason: "epoch", epoch: room.epoch },
  ]);
  assert.equal(ada.pushes("batch")[0].messages[0].seq, 1);
});
