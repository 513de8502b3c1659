// A room's state and list follow mutes, bans, roles and the user.
import assert from "node:assert/strict";
import { test } from "node:test";
import { outcome, record, settle, setup } from "./core-help.mjs";

const lines = (room) => room.messages.map(({ status, text }) => text || status);
const joins = (server) => server.sent.filter(({ command }) => command === "join");
const allowed = (room) => Object.keys(room.state.can).filter((verb) => room.state.can[verb]);
const shadowEve = { filter: (_text, _room, user) => (user === "eve" ? "shadow" : undefined) };

function resets(room) {
  const reasons = [];
  room.on("reset", ({ reason }) => reasons.push(reason));
  return reasons;
}

/** The fake server's WebSocket, without the fields that release 0.2.0 did not send. */
const oldEdge = (server) =>
  class {
    constructor(...args) {
      this.socket = new server.WebSocket(...args);
      for (const event of ["onopen", "onclose", "onerror"]) this.socket[event] = (value) => this[event](value);
      this.socket.onmessage = ({ data }) => {
        for (const frame of data.split("\n").map((line) => JSON.parse(line))) {
          delete frame.joined?.rights;
          delete frame.error?.sanction;
          if (!frame.room?.rights && frame.sanction?.action !== "unmute") this.onmessage({ data: JSON.stringify(frame) });
        }
      };
    }
    send = (text) => this.socket.send(text);
    close = () => this.socket.close();
  };

test("a mute is the same on an open page and on a new one, and so is its end", async (t) => {
  const { server, client, pass } = setup(t);
  const open = client().room("lobby");
  assert.deepEqual(allowed(open), []);
  await settle();
  assert.deepEqual([open.state.user, allowed(open)], ["ada", ["publish", "react", "history", "members", "report"]]);
  server.room("lobby").sanction("mute", "ada", { for: 5000, reason: "spam" });
  const fresh = client().room("lobby");
  await settle();
  assert.deepEqual(open.state, fresh.state);
  assert.deepEqual(open.state.sanction, { action: "mute", until: Date.now() + 5000, reason: "spam", byRights: false });
  assert.deepEqual([open.state.role, allowed(open)], ["muted", ["history", "members", "report"]]);
  assert.equal((await outcome(open.publish("hi"))).sanction.reason, "spam");
  await pass(5100);
  assert.deepEqual(open.state, fresh.state);
  assert.deepEqual([open.state.role, open.state.sanction, open.state.can.publish], ["member", undefined, true]);
});

test("with an edge that sends no rights, a mute is inferred and ends on time", async (t) => {
  const { server, client, pass } = setup(t);
  server.room("lobby").role("ada", "moderator");
  const room = client("ada", { WebSocket: oldEdge(server) }).room("lobby");
  await settle();
  server.room("lobby").sanction("mute", "ada", { for: 20_000 });
  await pass(19_000);
  assert.deepEqual([room.state.role, room.state.can.publish], ["muted", false]);
  await pass(2000);
  assert.deepEqual([room.state.role, room.state.can.publish, room.state.can.moderate], ["moderator", true, true]);
});

test("a ban ends by itself, and what was retracted meanwhile is not shown", async (t) => {
  const { server, client, pass } = setup(t);
  const lobby = server.room("lobby");
  const seq = lobby.publish("secret");
  const room = client().room("lobby");
  await settle();
  const told = record(room);
  lobby.sanction("ban", "ada", { for: 40_000, reason: "spam" });
  lobby.retract(seq);
  lobby.publish("meanwhile");
  const fresh = client().room("lobby");
  await settle();
  assert.deepEqual({ ...room.state, error: room.state.error.code }, { ...fresh.state, error: "banned" });
  assert.deepEqual([room.state.sanction.until, allowed(room)], [Date.now() + 40_000, []]);

  const refused = await outcome(room.publish("hello?"));
  assert.deepEqual([refused.code, refused.outcome], ["banned", "not_sent"]);
  assert.ok(!server.sent.some(({ command }) => command === "publish"));
  room.discard(room.messages.at(-1));

  await pass(39_900, 100);
  assert.equal(room.state.phase, "lost");
  assert.ok(told.length <= 3, `refusals of the same kind are no news: ${told}`);
  await pass(400);
  assert.deepEqual([room.state.phase, room.state.sanction, room.state.error], ["joined", undefined, undefined]);
  assert.deepEqual(lines(room), ["gone", "meanwhile"]);
});

test("a room that comes back too late to resume starts a new list", async (t) => {
  const { server, client } = setup(t);
  const lobby = server.room("lobby");
  const seq = lobby.publish("secret");
  const room = client().room("lobby");
  const reasons = resets(room);
  await settle();
  lobby.sanction("ban", "ada");
  lobby.retract(seq);
  lobby.trim(lobby.publish("kept"));
  lobby.sanction("unban", "ada");
  await settle();
  await room.join();
  await settle();
  assert.deepEqual([lines(room), reasons], [["gap", "kept"], ["gap"]]);
});

test("a refused room is tried less and less often, and not after it is left", async (t) => {
  const { server, client, pass } = setup(t);
  server.room("paid").revoke("ada");
  const room = client().room("paid");
  await pass(70_000, 100);
  const times = joins(server).map(({ at }) => at);
  const pauses = times.slice(1).map((at, i) => Math.round((at - times[i]) / 1000));
  assert.deepEqual(pauses.slice(0, 4), [1, 2, 5, 9]);
  assert.ok(pauses.length > 5 && pauses.every((pause) => pause <= 15), `${pauses}`);
  room.leave();
  await pass(1000);
  const before = joins(server).length;
  await pass(60_000);
  assert.deepEqual([joins(server).length, server.connections], [before, []]);
});

test("a lost room is tried at once by join(), by reconnect() and after a new token", async (t) => {
  const { server, client, pass } = setup(t, { verify: () => ({ user: "ada", expires: Date.now() + 100_000 }) });
  const paid = server.room("paid");
  const ada = client(() => "token");
  const room = ada.room("paid");
  const lose = async () => {
    paid.revoke("ada");
    await settle();
    assert.deepEqual([room.state.error.code, room.state.sanction], ["forbidden", undefined]);
  };
  await lose();
  assert.equal((await outcome(room.join())).code, "forbidden");
  paid.admit("ada");
  await room.join();

  await lose();
  paid.admit("ada");
  ada.reconnect();
  await room.publish("with a ticket");
  assert.equal(room.state.phase, "joined");

  t.mock.method(Math, "random", () => 1); // the latest time for the renewal
  ada.reconnect();
  await settle();
  await pass(79_500);
  await lose();
  paid.admit("ada");
  await pass(600);
  assert.equal(room.state.phase, "joined");
});

test("a retry on a lost room does not claim that the message was not sent", async (t) => {
  const { server, client, pass } = setup(t);
  const room = client().room("lobby");
  await settle();
  server.hold("publish");
  room.publish("maybe", { timeout: 500 });
  await pass(600);
  server.room("lobby").sanction("ban", "ada");
  await settle();
  const error = await outcome(room.retry(room.messages[0]));
  assert.deepEqual([error.code, error.outcome], ["banned", "unknown"]);
});

test("a join that went out with the previous user's position is replaced", async (t) => {
  const { server, client, pass } = setup(t, shadowEve);
  server.room("lobby").role("mia", "moderator");
  await client("eve").room("lobby").publish("shadowed");
  let user = "mia";
  const room = client(() => user).room("lobby");
  await room.publish("by mia");
  await settle();

  user = "bob";
  server.cut();
  await pass(1000);

  assert.equal(room.state.phase, "joined");
  assert.deepEqual(lines(room), ["by mia"]);
  assert.deepEqual([...server.room("lobby").members].sort(), ["bob", "eve"]);
});

test("after another user signs in, nothing of the first one's view or actions remains", async (t) => {
  const { server, client, pass } = setup(t, shadowEve);
  server.room("lobby").role("mia", "moderator");
  await client("eve").room("lobby").publish("shadowed");
  let user = "mia";
  const page = client(() => user);
  const room = page.room("lobby");
  const reasons = resets(room);
  await room.publish("by mia");
  await settle();
  assert.deepEqual(lines(room), ["shadowed", "by mia"]);

  server.freeze();
  const unsent = [room.publish("unsent"), room.moderate({ action: "ban", user: "eve" })].map(outcome);
  user = "bob";
  page.reconnect();
  const sent = room.publish("by bob");
  await pass(200);
  assert.deepEqual(
    (await Promise.all(unsent)).map(({ code }) => code),
    ["user_changed", "user_changed"],
  );
  await sent;
  assert.deepEqual(
    room.messages.map(({ text, sender, own }) => [text, sender, own]),
    [
      ["by mia", "mia", false],
      ["by bob", "bob", true],
    ],
  );
  assert.deepEqual([room.state.user, room.state.role, reasons], ["bob", "member", ["user"]]);
});

test("shadowed lines come and go with the role", async (t) => {
  const { server, client, pass } = setup(t, shadowEve);
  const lobby = server.room("lobby");
  await client("eve").room("lobby").publish("shadowed");
  lobby.publish("public");
  lobby.retract((await client("eve").room("lobby").publish("shadowed and retracted")).seq);
  const room = client().room("lobby");
  const reasons = resets(room);
  await settle();
  assert.deepEqual(lines(room), ["public"]);
  lobby.role("ada", "moderator");
  await pass(100);
  assert.deepEqual(lines(room), ["shadowed", "public", "gone"]);
  lobby.role("ada", "member");
  await settle();
  assert.deepEqual([lines(room), reasons], [["public"], ["role", "role"]]);
});

for (const meanwhile of ["watching", "paused", "banned"]) {
  test(`a list of shadowed lines is filled again when the moderator's role ends while ${meanwhile}`, async (t) => {
    const { server, client, pass } = setup(t, shadowEve);
    const lobby = server.room("lobby");
    lobby.role("ada", "moderator");
    lobby.publish("public");
    const eve = client("eve").room("lobby");
    for (let i = 0; i < 5; i++) await eve.publish("shadowed");
    const room = client().room("lobby", { recent: 3 });
    await settle();
    if (meanwhile === "paused") room.pause();
    if (meanwhile === "banned") lobby.sanction("ban", "ada");
    lobby.role("ada", "member");
    await pass(3000);
    if (meanwhile === "paused") room.resume();
    if (meanwhile === "banned") lobby.sanction("unban", "ada");
    await pass(10_000);
    assert.deepEqual(lines(room), ["public"]);
  });
}

test("own, retracted and purged lines are the same as on a new page", async (t) => {
  const { server, client } = setup(t);
  const lobby = server.room("lobby");
  lobby.role("ada", "moderator");
  const room = client().room("lobby");
  await room.publish("by a moderator");
  await room.publish("again");
  lobby.retract(lobby.publish("nameless", "bob"));
  lobby.retract(lobby.publish("first retracted, then purged", { id: "eve", name: "Eve" }));
  await room.moderate({ action: "purge", user: "eve" });
  const fresh = client().room("lobby");
  await settle();
  const content = ({ messages }) => messages.map(({ id, key, ...line }) => line);
  assert.deepEqual(content(room), content(fresh));
  assert.deepEqual([room.messages[0].moderator, room.messages.at(-1).name], [true, ""]);
});

test("a retraction holds after its moderator was purged", async (t) => {
  const { server, client, pass } = setup(t);
  const lobby = server.room("lobby");
  lobby.role("mia", "moderator");
  const seq = lobby.publish("secret", "eve");
  const room = client().room("lobby");
  await settle();
  server.freeze();
  const mia = client("mia").room("lobby");
  await mia.moderate({ action: "retract", seq });
  await mia.moderate({ action: "purge", user: "mia" });
  room.history().catch(() => {}); // the missing reply makes the client reconnect
  await pass(10_000);
  assert.deepEqual(lines(room), ["gone"]);
});

test("an own shadowed line that was retracted gets its mark with the moderator's role", async (t) => {
  const { server, client, pass } = setup(t, shadowEve);
  const lobby = server.room("lobby");
  const room = client("eve").room("lobby");
  lobby.retract((await room.publish("shadowed")).seq);
  await settle();
  lobby.role("eve", "moderator");
  await pass(100);
  assert.deepEqual(
    room.messages.map(({ status, shadow }) => [status, shadow]),
    [["gone", true]],
  );
});
