// The position of a comment in the main entry. fleet/test/e2e/web/players.mjs tests the entry /danmaku, with a real server.
import assert from "node:assert/strict";
import { test } from "node:test";
import { openTrack } from "@barrage-im/client/danmaku";
import { outcome, settle, setup, url } from "./core-help.mjs";

test("a comment has its position for its writer and its readers", async (t) => {
  const { client, pass } = setup(t);
  const [writer, reader] = [client("ada").room("video:1"), client("eve").room("video:1")];
  await pass(100);
  const danmaku = { at: 1500, mode: "top", color: "#ff0000", size: 36 };
  writer.publish({ text: "styled", danmaku: { ...danmaku, at: 1499.7 } });
  await pass(100);
  for (const room of [writer, reader]) assert.deepEqual(room.messages[0].danmaku, danmaku);
});

test("a comment keeps its position over a retry and a page reload", async (t) => {
  const { server, client, pass } = setup(t);
  const kept = new Map();
  const storage = { getItem: (k) => kept.get(k), setItem: (k, v) => kept.set(k, v), removeItem: (k) => kept.delete(k) };
  const before = client("ada", { storage });
  const room = before.room("video:1");
  await settle();
  server.down(url);
  room.publish({ text: "unsent", danmaku: { at: 7000, mode: "bottom" } }, { timeout: 100 });
  await pass(300);
  room.retry(room.messages.find(({ status }) => status === "failed"));
  before.background(true);
  const saved = [...kept];
  before.close();
  for (const [k, v] of saved) kept.set(k, v);
  server.up(url);
  const reader = client("eve").room("video:1");
  client("ada", { storage });
  await pass(500);
  assert.deepEqual(reader.messages[0].danmaku, { at: 7000, mode: "bottom" });
});

test("a position that JSON would change is refused before it is sent", async (t) => {
  const room = setup(t).client().room("video:1");
  for (const danmaku of [{}, { at: NaN }, { at: -1 }, { at: "5" }, { at: Date.now() }, { time: 5 }, { at: 1, color: 255 }, 5]) {
    const { code, outcome: sent } = await outcome(room.publish({ text: "x", danmaku }));
    assert.deepEqual([code, sent], ["bad_argument", "not_sent"], JSON.stringify(danmaku));
  }
});

for (const away of [false, true]) {
  test(`a deletion empties the list and the track of a viewer who is ${away ? "offline" : "online"}`, async (t) => {
    const { server, client, pass } = setup(t);
    const track = openTrack("video:1", { url: "http://test", client: client("ada") });
    const [removed, retracted] = [[], []];
    track.on("remove", ({ text }) => removed.push(text));
    track.room.on("retract", (seq) => retracted.push(seq));
    await pass(100);
    const fake = server.room("video:1");
    fake.publish({ text: "old", danmaku: { at: 5 } }, "eve");
    await pass(100);
    // A cache keeps serving this response.
    const cached = { epoch: track.room.messages[0].epoch, head: 1, comments: [{ seq: 1, at_ms: 5, text: "old", author: "a" }] };
    t.mock.method(globalThis, "fetch", async () => Response.json(cached));
    await track.load(0);
    if (away) server.down(url);
    fake.publish({ text: "maybe missed" }, "eve");
    fake.delete("removed");
    fake.publish({ text: "new" }, "eve");
    server.up(url);
    await pass(70_000);
    await track.load(0);
    assert.deepEqual([removed, track.between(0, 1000), retracted[0]], [["old"], [], 1]);
    assert.deepEqual(
      track.room.messages.map(({ text }) => text),
      ["new"],
    );
    track.close();
  });
}

const listOf = (...seqs) => seqs.map((seq) => ({ seq, at_ms: seq, text: "x", author: "a" }));
const seqsOf = (track) => track.between(0, 1000).map(({ seq }) => seq);

test("a comment that is thinned out is not reported as removed", async (t) => {
  const { pass } = setup(t);
  const track = openTrack("video:1", { url: "http://test" });
  const removed = [];
  track.on("remove", ({ seq }) => removed.push(seq));
  let answer = { epoch: "1", head: 3, total: 3, comments: listOf(1, 2, 3) };
  t.mock.method(globalThis, "fetch", async () => Response.json(answer));
  await track.load(0);
  answer = { epoch: "1", head: 6, total: 4, comments: listOf(3, 4, 5), removed: [2] };
  await pass(61_000);
  await track.load(0);
  assert.deepEqual(removed, [2]);
  assert.deepEqual(seqsOf(track), [3, 4, 5]);
});

test("a server without the route for own comments is asked once, and causes no error", async (t) => {
  const { client, pass } = setup(t);
  const track = openTrack("video:1", { url: "http://test", client: client("ada") });
  const seen = [];
  track.on("error", ({ code }) => seen.push(code));
  t.mock.method(globalThis, "fetch", async (address) => {
    if (!address.includes("/own?")) return Response.json({ epoch: "", head: 0, total: 0, comments: [] });
    seen.push("asked");
    return Response.json({ name: "not_found" }, { status: 404 });
  });
  await pass(100);
  await track.load(0);
  await track.load(600_000);
  assert.deepEqual(seen, ["asked"]);
  track.close();
});
