// Every call has a deadline, takes a signal, and checks its arguments.
import assert from "node:assert/strict";
import { test } from "node:test";
import { react } from "@barrage-im/client/reactions";
import { outcome, settle, setup, url } from "./core-help.mjs";

const commands = (server, ...kinds) => server.sent.filter(({ command }) => kinds.includes(command));

const calls = {
  history: (room, options) => room.history(options),
  older: (room, options) => room.older(10, options),
  members: (room, options) => room.members(options).next(),
  moderate: (room, options) => room.moderate({ action: "ban", user: "eve" }, options),
  join: (room, options) => room.join(options),
  publish: (room, options) => room.publish("hello", options),
};

for (const [name, call] of Object.entries(calls)) {
  test(`${name} ends with its timeout or its signal, and is not sent later`, async (t) => {
    const { server, client, pass } = setup(t);
    for (const text of ["one", "two"]) server.room("lobby").publish(text);
    const room = client().room("lobby", { recent: 1 });
    await settle();
    server.down(url);
    await settle();
    const controller = new AbortController();
    const ends = [];
    const start = (options) => call(room, options).catch(({ code, message }) => ends.push(`${code}: ${message}`));
    for (const options of [undefined, { timeout: 1000 }, { signal: controller.signal }, { signal: AbortSignal.abort() }])
      start(options);
    await settle();
    assert.equal(ends.length, 1);
    controller.abort();
    await settle();
    assert.match(ends[1], /^aborted/);
    await pass(1100);
    assert.match(ends[2], /timeout: .*There is no connection: .*ws:/);
    await pass(29_000);
    assert.equal(ends.length, 4);
    server.up(url);
    await pass(40_000);
    assert.equal(room.state.phase, "joined");
    assert.deepEqual(commands(server, "history", "members", "moderate", "publish"), []);
  });
}

test("a call without a reply has an unknown outcome", async (t) => {
  const { server, client, pass } = setup(t);
  const room = client().room("lobby");
  await settle();
  for (const command of ["moderate", "react"]) server.hold(command);
  const errors = [calls.moderate(room, { timeout: 500 }), react(room, "heart", 1, { timeout: 500 })].map(outcome);
  await pass(600);
  for (const error of await Promise.all(errors)) assert.deepEqual([error.code, error.outcome], ["timeout", "unknown"]);
});

test("only a few pages are requested at once, and an overloaded edge is asked again", async (t) => {
  const { server, client, pass } = setup(t);
  const ada = client();
  const rooms = Array.from({ length: 12 }, (_, i) => ada.room(`room${i}`));
  await settle();
  const release = server.hold("history");
  const pages = Promise.all(rooms.map((room) => room.history()));
  await settle();
  assert.equal(commands(server, "history").length, 4);
  server.refuse("history", "overloaded", { times: 5 });
  release();
  await pass(2000);
  assert.equal((await pages).length, 12);
});

test("what would be stored or done as something else is refused by name", async (t) => {
  const { server, client } = setup(t);
  const room = client().room("lobby");
  const mistakes = [
    [room.publish({ text: { a: 1 } }), /text must be a string/],
    [room.publish({ data: Uint16Array.of(300) }), /Uint16Array/],
    [room.publish({ data: [1.5] }), /Uint8Array/],
    [room.publish(undefined), /string or an object/],
    [room.publish(null), /string or an object/],
    [room.publish("hi", { timeout: "5s" }), /"timeout"/],
    [room.moderate({ action: "ban", user: "eve", for: Number.NaN }), /"for".*NaN/],
    [room.moderate({ action: "ban", user: "eve", duration: 1000 }), /"duration"/],
    [room.history({ after: 5 }), /"after"/],
    [room.history({ before: 5, from: 1 }), /not both/],
    [room.publish("hi", { key: 5 }), /"key"/],
    [room.retry({ text: "somebody else's", status: "sent" }), /this client has published/],
    [client().room(42).join(), /"name"/],
    [react("lobby", "heart"), /need a room/],
    [room.older(-1), /"limit"/],
    [react(room, "heart", Number.NaN), /"count"/],
  ];
  await Promise.all(mistakes.map(([call, message]) => assert.rejects(call, { name: "BarrageError", message })));
  await settle();
  assert.deepEqual(commands(server, "publish", "moderate", "history", "react"), []);
});

test("a message with an unknown field or option is sent, with a warning", async (t) => {
  const { client } = setup(t);
  const warned = t.mock.method(console, "warn", () => {});
  const room = client().room("lobby");
  assert.equal((await room.publish({ text: "hi", colour: "red" }, { retries: 3 })).seq, 1);
  const warnings = warned.mock.calls.map((call) => call.arguments.join(" ")).join("\n");
  assert.match(warnings, /"colour".*It is not sent/);
  assert.match(warnings, /"retries"/);
});

test("a message is sent as it was when publish() was called", async (t) => {
  const { client } = setup(t);
  const room = client().room("lobby");
  const data = Uint8Array.of(1);
  const sent = room.publish({ data });
  data[0] = 2;
  await sent;
  assert.deepEqual(room.messages[0].data, Uint8Array.of(1));
  await room.publish(room.messages[0]); // a received message may be forwarded
});

test("options of a room are obeyed, refused or warned about", async (t) => {
  const { server, client } = setup(t);
  server.room("lobby").publish("hello");
  const ada = client();
  const { phase, error } = ada.room("lobby", { keep: "all" }).state;
  assert.deepEqual([phase, error.code], ["lost", "bad_argument"]);

  const first = ada.room("lobby", { decode: ({ text }) => text.length, kepe: 5 });
  const second = ada.room("lobby", { decode: ({ text }) => text.toUpperCase() });
  second.on("mesages", () => {});
  const warnings = console.warn.mock.calls.map((call) => call.arguments.join(" ")).join("\n");
  assert.match(warnings, /"keep".*\n.*"kepe".*\n.*another decode.*\n.*"mesages"/);
  await settle();
  first.leave();
  second.leave();
  const next = ada.room("lobby", { decode: ({ text }) => text.toUpperCase() });
  await next.join();
  assert.equal(next.messages[0].value, "HELLO");
});

test("the debug log tells what happens, without tokens or content", async (t) => {
  const { server, client } = setup(t);
  const log = [];
  await client("ada/secret", { debug: (line) => log.push(line) })
    .room("lobby")
    .publish("private");
  server.room("lobby").sanction("ban", "ada");
  await settle();
  const text = log.join("\n");
  assert.match(
    text,
    /connecting to ws:.*sent #2 join lobby.*client: online.*received #3 published lobby.*room lobby: lost \(banned/s,
  );
  assert.doesNotMatch(text, /secret|private/);
});

test("a publish waits for slow mode if there is time, and otherwise fails at once", async (t) => {
  const { server, client, pass } = setup(t);
  server.room("lobby").slow(25_000);
  const room = client().room("lobby");
  await room.publish("first");
  const hasty = await outcome(room.publish("hasty", { timeout: 10_000 }));
  assert.deepEqual([hasty.code, hasty.retryAfter, hasty.outcome], ["slow_mode", 25_000, "refused"]);

  const [second, third] = ["second", "third"].map((text) => outcome(room.publish(text)));
  await settle();
  assert.equal(room.messages.at(-2).retryAt, Date.now() + 25_000);
  await pass(25_600, 100);
  assert.deepEqual([(await second).seq, (await third).code], [2, "slow_mode"]);
});

test("an empty or aborted publish leaves no entry", async (t) => {
  const { client } = setup(t);
  const room = client().room("lobby");
  await Promise.all([room.publish(""), room.publish("no", { signal: AbortSignal.abort() })].map((call) => assert.rejects(call)));
  assert.deepEqual(room.messages, []);
});

test("a mute with keepLonger keeps a longer one, and says so", async (t) => {
  const { server, client } = setup(t);
  server.room("lobby").role("ada", "moderator");
  const room = client().room("lobby");
  const mute = { action: "mute", user: "eve" };
  const { until } = await room.moderate({ ...mute, for: 600_000 });

  const kept = await room.moderate({ ...mute, for: 1000, keepLonger: true });
  assert.deepEqual([kept.kept, kept.until], [true, until]);

  const replaced = await room.moderate({ ...mute, for: 1000, keepLonger: false });
  assert.ok(replaced.until < until);
});

test("a reply has its seq while it is pending, after a retry, and for readers", async (t) => {
  const { server, client } = setup(t);
  const seq = server.room("lobby").publish("well?");
  const room = client().room("lobby");
  await room.join();
  server.refuse("publish", "blocked");

  const refused = outcome(room.publish({ text: "yes", replyTo: seq }));
  assert.deepEqual([room.messages.at(-1).status, room.messages.at(-1).replyTo], ["pending", seq]);
  await refused;
  await settle();
  await room.retry(room.messages.at(-1));

  assert.equal((await room.history()).messages.at(-1).replyTo, seq);
  assert.deepEqual([room.messages.at(-1).status, room.messages.at(-1).replyTo], ["sent", seq]);
  for (const replyTo of [0, "1", 99]) assert.equal((await outcome(room.publish({ text: "no", replyTo }))).code, "bad_argument");
});

test("clearing empties the list, and causes no read of history", async (t) => {
  const { server, client, pass } = setup(t);
  server.room("lobby").role("ada", "moderator");
  server.room("lobby").publish("spam", "eve");
  const room = client().room("lobby");
  await room.join();
  const purges = [];
  room.on("purge", (purge) => purges.push(purge));

  await room.moderate({ action: "clear" });
  await pass(60_000);

  assert.deepEqual(room.messages, []);
  assert.deepEqual(purges, [{ user: "*", seq: 2, cleared: true }]);
  assert.deepEqual(commands(server, "history"), []);
});

test("a clear whose reply is lost is not sent again, so later messages stay", async (t) => {
  const { server, client, pass } = setup(t);
  server.room("lobby").role("ada", "moderator");
  server.room("lobby").publish("spam", "eve");
  const room = client().room("lobby");
  await room.join();

  server.lose("moderate");
  const result = room.moderate({ action: "clear" }).catch((error) => error);
  await pass(60_000);

  assert.equal(commands(server, "moderate").length, 1);
  assert.equal((await result).outcome, "unknown");
});

test("a moderator pages through one user's messages", async (t) => {
  const { server, client } = setup(t);
  server.room("lobby").role("ada", "moderator");
  for (const sender of ["eve", "eve", "bob", "eve"]) server.room("lobby").publish("hi", sender);
  const room = client().room("lobby");

  const first = await room.history({ user: "eve", limit: 2 });
  const second = await room.history({ user: "eve", limit: 2, before: first.next });

  const seqs = [first, second].map((page) => page.messages.map(({ seq }) => seq));
  assert.deepEqual(seqs, [[2, 4], [1]]);
  assert.equal(second.next, undefined);
  for (const options of [{ user: "" }, { user: "eve", from: 1 }])
    await assert.rejects(room.history(options), { code: "bad_argument" });
});

test("nothing is sent that an older edge would ignore", async (t) => {
  const { server, client } = setup(t);
  class OlderSocket extends server.WebSocket {
    constructor(...args) {
      super(...args);
      let listener;
      const withoutFeatures = ({ data }) => listener?.({ data: data.replace('"features"', '"unknown"') });
      Object.defineProperty(this, "onmessage", { get: () => withoutFeatures, set: (call) => (listener = call) });
    }
  }
  const room = client("ada", { WebSocket: OlderSocket }).room("lobby");
  await room.publish("well?");

  const errors = await Promise.all(
    [
      room.publish({ text: "yes", replyTo: 1 }),
      room.history({ user: "eve" }),
      room.moderate({ action: "clear" }),
      room.moderate({ action: "mute", user: "eve", purge: true, keepLonger: true }),
    ].map(outcome),
  );

  for (const { code, outcome } of errors) assert.deepEqual([code, outcome], ["unsupported", "not_sent"]);
  assert.equal((await room.publish("later ones are not blocked")).seq, 2);
});
