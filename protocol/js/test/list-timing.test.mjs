// When a page is told that its list has changed.
import assert from "node:assert/strict";
import { test } from "node:test";
import { source } from "./source.mjs";

const { MessageList } = await source("room/list");

const message = (seq) => ({
  message: { epoch: "e", seq, time: seq, sender: "bob", name: "", kind: "", text: "x", value: undefined },
});

function setup(t) {
  t.mock.timers.enable({ apis: ["setTimeout", "Date"], now: 1e12 });
  const calls = [];
  const list = new MessageList({
    keep: 200,
    user: () => ({ user: "ada", name: "" }),
    decode() {},
    changed: () => calls.push(list.entries.length),
  });
  return { list, calls };
}

test("updates come at most 20 times a second, promptly after a quiet period, and complete", (t) => {
  const { list, calls } = setup(t);
  for (let ms = 0; ms < 1000; ms += 2) {
    list.arrive([message(ms + 1)]);
    t.mock.timers.tick(2);
  }
  assert.ok(calls.length >= 15 && calls.length <= 21, `${calls.length} changes in a second`);
  t.mock.timers.tick(100);
  const before = calls.length;
  t.mock.timers.tick(10_000);
  assert.equal(calls.length, before, "nothing new, no call");
  list.pending("k", { text: "hi" });
  t.mock.timers.tick(60);
  assert.equal(calls.length, before + 1);
});

test("no updates come while the page is hidden, and one comes when it is visible again", (t) => {
  const frames = [];
  globalThis.requestAnimationFrame = (call) => frames.push(call); // browsers call none of a hidden page
  t.after(() => delete globalThis.requestAnimationFrame);
  const { list, calls } = setup(t);
  for (let i = 1; i <= 1000; i++) {
    list.arrive([message(i)]);
    t.mock.timers.tick(100);
  }
  assert.deepEqual([calls.length, frames.length], [0, 1]);
  assert.equal(list.entries.at(-1).seq, 1000, "whoever reads it gets it as it is");
  frames.pop()();
  assert.deepEqual(calls, [200]);
});
