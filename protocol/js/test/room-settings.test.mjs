// A room's settings, profiles, reports and the review queue, as an application sees them.
import assert from "node:assert/strict";
import { test } from "node:test";
import { outcome, settle, setup } from "./core-help.mjs";

const profile = { badges: ["sub"], color: "#aa00ff" };
const options = {
  verify: (user) => ({ user, ...(user === "sue" && { profile, tags: ["sub"] }) }),
  filter: (text) => (text.startsWith("odd") ? "hold" : undefined),
};

/** The lobby on the pages of some users. Mia and Max moderate it. */
async function pages(t, ...users) {
  const { server, client, pass } = setup(t, options);
  const lobby = server.room("lobby");
  for (const user of ["mia", "max"]) lobby.role(user, "moderator");
  const open = (user) => client(user).room("lobby");
  const rooms = Object.fromEntries(users.map((user) => [user, open(user)]));
  await settle();
  return { server, lobby, pass, open, ...rooms };
}

async function all(iterable) {
  const list = [];
  for await (const item of iterable) list.push(item);
  return list;
}

const sent = (server, name) => server.sent.filter(({ command }) => command === name).map(({ body }) => body);

test("members get a change of settings at once, and latecomers with their join", async (t) => {
  const { mia, ada, sue, open } = await pages(t, "mia", "ada", "sue");
  const data = Uint8Array.of(0, 255);
  await mia.configure({ writers: "tags", tags: ["sub"], data, words: ["secret"], slowMode: 2000 });
  const late = open("bob");
  await settle();
  for (const room of [ada, late]) {
    assert.deepEqual(room.state.settings, { version: 1, writers: "tags", tags: ["sub"], pinned: undefined, data, raid: false });
    assert.deepEqual([room.state.can.publish, room.state.sanction.byRights, room.state.slowMode], [false, true, 2000]);
  }
  assert.deepEqual([(await ada.settings()).words, (await mia.settings()).words], [[], ["secret"]]);
  await assert.rejects(sue.publish("a secret"), { code: "blocked", rule: "words" });
  await sue.publish("hello");
  await assert.rejects(ada.configure({ writers: null }), { code: "forbidden" });

  await mia.configure({ writers: null });
  await settle();
  assert.deepEqual([ada.state.can.publish, ada.state.settings.writers, ada.state.settings.tags], [true, "everybody", ["sub"]]);
});

test("null and empty values clear a setting, and the others are left alone", async (t) => {
  const { server, mia } = await pages(t, "mia");
  const spam = [{ rule: "hits", window: 5000, mute: 60_000 }];
  assert.deepEqual((await mia.configure({ spam, raid: true, tags: undefined })).spam, spam);
  await mia.configure({ raid: false, words: [], slowMode: 0, data: new Uint8Array(), pinned: null });
  const [first, second] = sent(server, "configure");
  assert.deepEqual(first.set, { raid: true, spam: [{ rule: "hits", window_ms: 5000, mute_ms: 60_000 }] });
  assert.deepEqual([second.set, second.clear.sort()], [undefined, ["data", "pinned", "raid", "slow_mode_ms", "words"]]);

  const conflict = await outcome(mia.configure({ raid: true }, { ifVersion: 0 }));
  assert.equal(conflict.code, "settings_conflict");
  assert.match(conflict.hint, /room\.settings\(\)/);
  assert.equal((await mia.configure({ raid: true }, { ifVersion: 2 })).version, 3);
});

test("a wrong value is refused before it can reset a setting", async (t) => {
  const { server, mia } = await pages(t, "mia");
  const changes = [{ slowMode: NaN }, { raid: "" }, { words: "" }, { pinned: 0 }, { data: "x" }, { slow: 1 }, { writers: false }];
  for (const change of [...changes, { spam: [{ rule: "repeats", window_ms: 1 }] }, undefined])
    await assert.rejects(mia.configure(change), { code: "bad_argument" }, JSON.stringify(change));
  for (const call of ["pin", "retract", "report"]) await assert.rejects(mia[call](undefined), { code: "bad_argument" });
  assert.deepEqual([...sent(server, "configure"), ...sent(server, "moderate")], []);
});

test("a pin keeps its identity, and goes when its author retracts the message", async (t) => {
  const { lobby, mia, ada, sue } = await pages(t, "mia", "ada", "sue");
  const { seq } = await sue.publish("read this");
  await mia.pin(seq);
  await settle();
  const { settings } = ada.state;
  assert.deepEqual([settings.pinned.text, settings.pinned.name, settings.pinned.profile], ["read this", "sue", profile]);
  await assert.rejects(sue.retract(seq), { code: "forbidden" });
  lobby.policy({ retractOwn: true });
  await settle();
  assert.equal(ada.state.settings, settings);
  assert.equal(sue.state.can.retractOwn, true);
  await assert.rejects(ada.retract(seq), { code: "forbidden" });
  await sue.retract(seq);
  await settle();
  assert.deepEqual([ada.state.settings.pinned, ada.messages[0].status, ada.messages[0].profile], [undefined, "gone", undefined]);
});

test("messages and members have their profile, also the user's own entries", async (t) => {
  const { lobby, ada, sue } = await pages(t, "ada", "sue");
  await sue.publish("one"); // the fake server sends one ack before its message, and one after
  await sue.publish("two");
  lobby.policy({ reservedKinds: ["paid"] });
  await assert.rejects(ada.publish({ kind: "paid" }), { code: "forbidden" });
  lobby.publishAsBackEnd({ kind: "paid" }, { id: "sue", profile: { color: "#000000" } });
  await settle();
  const senderAttributes = (room) => room.messages.filter(({ seq }) => seq).map(({ profile, backEnd }) => [profile, backEnd]);
  const want = [
    [profile, undefined],
    [profile, undefined],
    [{ badges: [], color: "#000000" }, true],
  ];
  for (const room of [ada, sue]) assert.deepEqual(senderAttributes(room), want);
  assert.deepEqual(
    (await all(ada.members())).map((member) => member.profile),
    [undefined, profile],
  );
});

test("a publish that meets new settings is sent again at once, and only then backs off", async (t) => {
  const { server, ada, pass } = await pages(t, "ada");
  server.refuse("publish", "settings_changed");
  ada.publish("hello");
  await settle(20);
  assert.equal(ada.messages[0].status, "sent");
  server.refuse("publish", "settings_changed", { times: 100 });
  ada.publish("again");
  await pass(200);
  assert.ok(sent(server, "publish").length < 10);
});

test("two moderators work on one queue, and the first decision stays", async (t) => {
  const { mia, max, ada, sue, lobby } = await pages(t, "mia", "max", "ada", "sue");
  assert.deepEqual([mia.state.review, ada.state.review], [{ waiting: 0, version: 0 }, undefined]);
  await assert.rejects(ada.publish("odd"), { code: "held" });
  await ada.report((await sue.publish("rude")).seq, "not nice");
  lobby.slow(1); // a push without rights says nothing about the queue
  await settle();
  assert.equal(max.state.review.waiting, 2);
  const [held, reported] = await all(max.review());
  assert.deepEqual([held.source, held.message.text, held.decision], ["held", "odd", undefined]);
  assert.deepEqual([reported.source, reported.reason, reported.reporters], ["report", "not nice", ["ada"]]);

  const { seq, item } = await mia.moderate({ action: "approve", item: held.id });
  assert.deepEqual([seq, item.state], [2, "approved"]);
  const late = await outcome(max.moderate({ action: "deny", item: held.id }));
  assert.deepEqual([late.code, late.item.state, late.item.decision.by], ["decided", "approved", "mia"]);
  await max.moderate({ action: "deny", item: reported.id, reason: "rules" });
  await settle();
  assert.deepEqual(
    ada.messages.map(({ status }) => status),
    ["gone", "sent"],
  );
  const [latest] = await all(mia.review({ state: "decided" }));
  assert.deepEqual([latest.decision.reason, latest.message.text, mia.state.review.waiting], ["rules", "rude", 0]);
  await mia.moderate({ action: "purge", user: "sue" });
  assert.equal((await all(mia.review({ state: "decided" })))[0].message.gone, "retracted");
  await assert.rejects(all(ada.review()), { code: "forbidden" });
});

test("watchReview reads a flood a few times, survives an error, and ends with the role", async (t) => {
  const { server, lobby, mia, ada, pass } = await pages(t, "mia", "ada");
  const seen = [];
  mia.watchReview(({ items, waiting, error }) => seen.push(error?.code ?? `${items.length} of ${waiting}`));
  for (let i = 0; i < 120; i++) await outcome(ada.publish(`odd ${i}`));
  await pass(1000);
  assert.deepEqual([seen, sent(server, "review").length], [["0 of 0", "100 of 120"], 1]);
  assert.equal((await all(mia.review())).length, 120);

  server.refuse("review", "unavailable");
  await mia.moderate({ action: "deny", item: 1 });
  await pass(4000);
  lobby.role("mia", "member");
  await pass(1000);
  assert.deepEqual(seen.slice(2), ["unavailable", "100 of 119", "0 of 0"]);
});

test("a moderator whom the settings name lists the sanctions", async (t) => {
  const { lobby, ada } = await pages(t, "ada");
  lobby.configure({ moderators: ["ada"] });
  await ada.moderate({ action: "mute", user: "eve", for: 1000, reason: "spam" });
  await ada.moderate({ action: "ban", user: "bob" });
  assert.deepEqual(await all(ada.sanctions()), [
    { user: "bob", action: "ban", reason: "", by: "ada", role: "moderator" },
    { user: "eve", action: "mute", until: Date.now() + 1000, reason: "spam", by: "ada", role: "moderator" },
  ]);
});

test("only the author is told that a held message was denied", async (t) => {
  const { mia, ada, pass } = await pages(t, "mia", "ada");
  const told = [];
  for (const room of [mia, ada]) room.on("denied", (denial) => told.push(denial));
  await outcome(ada.publish("odd offer"));
  await mia.moderate({ action: "deny", item: 1, reason: "advertising" });
  await pass(1000);
  const [{ key, error }] = ada.messages;
  assert.deepEqual([told, error.code], [[{ key, reason: "advertising" }], "blocked"]);
});
