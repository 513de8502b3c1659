// The flying layer over a phone's video, with a canvas that only records and a clock that the tests move.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createFlyingLayer } from "@barrage-im/client/danmaku";
import { setup } from "./core-help.mjs";

const frameTime = 50;

function stage(t, { reducedMotion = false } = {}) {
  let now = 0;
  let seq = 0;
  const frames = [];
  const addedAt = new Map();
  /** For each text that has flown, how many milliseconds it has waited. */
  const waits = new Map();
  const painted = new Set();

  function createCanvas() {
    const canvas = { clientWidth: 390, clientHeight: 219, dataset: {}, style: {} };
    const context = {
      measureText: (text) => ({ width: text.length * 10 }),
      fillText: (text) => {
        canvas.text = text;
        painted.add(canvas);
      },
      drawImage: ({ text }) => waits.has(text) || waits.set(text, now - addedAt.get(text)),
    };
    canvas.getContext = () => new Proxy(context, { get: (known, name) => known[name] ?? (() => {}) });
    return canvas;
  }

  const browser = {
    document: { createElement: createCanvas },
    devicePixelRatio: 1,
    matchMedia: () => ({ matches: reducedMotion }),
    requestAnimationFrame: (call) => frames.push(call),
  };
  Object.assign(globalThis, browser);
  t.after(() => {
    for (const name of Object.keys(browser)) delete globalThis[name];
  });
  t.mock.method(performance, "now", () => now);
  const layer = createFlyingLayer(createCanvas());

  function add(fields) {
    seq++;
    const message = { seq, text: `what a great goal that was ${seq}`, ...fields };
    addedAt.set(message.text, now);
    layer.add(message);
  }

  function pass(duration, { hidden = false } = {}) {
    for (const end = now + duration; now < end; now += frameTime) {
      if (!hidden) for (const call of frames.splice(0)) call();
    }
  }

  return { add, pass, waits, painted };
}

for (const hidden of [false, true]) {
  test(`a message flies within two seconds or not at all, ${hidden ? "after the tab was hidden" : "in a busy room"}`, (t) => {
    const { add, pass, waits } = stage(t);

    for (let i = 0; i < 60; i++) {
      add();
      pass(300, { hidden });
    }
    pass(10_000);

    const longest = Math.max(...waits.values());
    assert.ok(waits.size >= 5, `only ${waits.size} messages flew`);
    assert.ok(longest <= 2000, `a message waited ${longest} ms`);
  });
}

test("a crowd's messages are not painted while all lanes are taken", (t) => {
  const { add, pass, waits, painted } = stage(t);

  for (let i = 0; i < 400; i++) {
    for (let j = 0; j < 5; j++) add();
    pass(frameTime);
  }

  assert.ok(waits.size >= 20, `only ${waits.size} messages flew`);
  assert.ok(painted.size <= 2 * waits.size, `${painted.size} messages were painted, and ${waits.size} flew`);
});

test("of a backlog that arrives at once, only the last two seconds fly", (t) => {
  const { add, pass, waits } = stage(t);

  for (let second = 1; second <= 30; second++) add({ text: `${second}`, time: second * 1000 });
  add({ text: "ahead of the video", time: 50_000, own: true });
  pass(3000);

  assert.deepEqual([...waits.keys()], ["ahead of the video", "28", "29", "30"]);
});

for (const reducedMotion of [false, true]) {
  test(`the viewer's own message goes first in a flood${reducedMotion ? ", with reduced motion" : ""}`, (t) => {
    const { add, pass, waits } = stage(t, { reducedMotion });
    for (let i = 0; i < 100; i++) add();
    pass(frameTime);
    const lanes = waits.size;

    add({ text: "mine", own: true });
    for (let i = 0; i < 500; i++) add();
    pass(2000);

    assert.equal([...waits.keys()][lanes], "mine");
  });
}

test("a room's events tell the layer which messages are the viewer's own", async (t) => {
  const { server, client, pass } = setup(t);
  const room = client("ada").room("live");
  const ownByText = {};
  room.on("message", ({ text, own }) => Object.assign(ownByText, { [text]: own }));
  await pass(100);

  room.publish("mine");
  server.room("live").publish("theirs", "eve");
  await pass(100);

  assert.deepEqual(ownByText, { mine: true, theirs: false });
});
