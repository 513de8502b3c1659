// Chat in step with the picture: the real client, the fake server and a player whose clock the tests move.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient } from "@barrage-im/client";
import { follow } from "@barrage-im/client/follow";
import { createServer } from "@barrage-im/client/testing";

const start = Date.UTC(2026, 5, 1, 20);
const second = 1000;
const minute = 60 * second;

/** Replaces the timers, and returns a function that fires those that are due. */
function mockTimers(t) {
  const timers = new Set();
  for (const kind of ["Timeout", "Interval"]) {
    t.mock.method(globalThis, `clear${kind}`, (timer) => timers.delete(timer));
    t.mock.method(globalThis, `set${kind}`, (call, ms = 0) => {
      const timer = { call, at: Date.now() + ms, every: kind === "Interval" && ms };
      timers.add(timer);
      return timer;
    });
  }
  return () => {
    for (const timer of [...timers].sort((a, b) => a.at - b.at)) {
      if (timer.at > Date.now() || !timers.has(timer)) continue;
      if (timer.every) timer.at += timer.every;
      else timers.delete(timer);
      timer.call();
    }
  };
}

/** A viewer of a room whose player is `delay` behind. Nothing here waits for real time. */
async function watch(
  t,
  { delay = 20 * second, log = [], options, recent = 200, keep, skew = 0, gone = false, filter, old, pageSize, prepare } = {},
) {
  t.mock.timers.enable({ apis: ["Date"], now: start });
  const fireTimers = mockTimers(t);
  const server = createServer({ filter });
  const far = server.room("live");
  for (const [time, text, by = "bob"] of log) {
    t.mock.timers.setTime(time);
    far.publish(text, by);
  }
  t.mock.timers.setTime(Math.max(start, Date.now()));
  prepare?.(server, far);
  /** Like an edge of release 0.2.0, this does not know history by time. */
  class OldSocket extends server.WebSocket {
    send(text) {
      super.send(text.replace(/,"(time_ms|earlier)":\d+/g, ""));
    }
  }
  /** Like an edge whose pages reach their limit of bytes after `pageSize` messages. */
  class ShortPageSocket extends server.WebSocket {
    send(text) {
      super.send(text.replace(/"limit":(\d+)/g, (_, limit) => `"limit":${Math.min(limit, pageSize)}`));
    }
  }
  const WebSocket = old ? OldSocket : pageSize ? ShortPageSocket : server.WebSocket;
  const client = createClient({ endpoints: "ws://test/v1/ws", token: "ada", WebSocket, storage: false });
  const room = client.room("live", { recent, keep });
  const player = { delay, paused: undefined, gone };
  const clock = () => (player.gone ? null : new Date(player.paused ?? Date.now() - player.delay - skew));
  const events = [];
  room.on("message", (m) => events.push(m.text));
  const end = follow(room, clock, options);
  const settle = async () => {
    for (let i = 0; i < 8; i++) await new Promise(setImmediate);
  };
  /** Lets time pass, and what it brings happen. */
  const pass = async (ms, step = 100) => {
    for (let left = ms; left > 0; left -= step) {
      t.mock.timers.tick(Math.min(step, left));
      fireTimers();
      if (step >= 100) await settle();
    }
    await settle();
  };
  t.after(async () => {
    end();
    client.close();
    await settle();
  });
  await pass(300);
  return { server, far, client, room, player, events, end, pass, shown: () => room.messages.map((m) => m.text || m.status) };
}

test("live: a message is delayed until playback reaches its time", async (t) => {
  const { far, room, events, pass, shown } = await watch(t);
  far.publish("goal!");
  await pass(5 * second, second);
  far.publish("what a goal");
  await pass(14 * second, second);
  assert.deepEqual([shown(), events], [[], []]);
  await pass(1200);
  assert.deepEqual([shown(), events], [["goal!"], ["goal!"]]);
  await pass(5 * second, second);
  assert.deepEqual(
    [shown(), events],
    [
      ["goal!", "what a goal"],
      ["goal!", "what a goal"],
    ],
  );
  assert.equal(room.messages[0].seq, 1);
});

test("messages that the player skips are delivered, but are not live", async (t) => {
  const { far, room, player, pass } = await watch(t);
  const liveByText = {};
  room.on("message", ({ text, live }) => Object.assign(liveByText, { [text]: live }));
  far.publish("skipped");
  await pass(6 * second, second);
  far.publish("current");
  await pass(13 * second, second);

  player.delay -= 8 * second;
  await pass(200);

  assert.deepEqual(liveByText, { skipped: false, current: true });
});

test("the user's own messages and retractions are not delayed", async (t) => {
  const { far, room, events, pass, shown } = await watch(t);
  const bad = far.publish("spoiler");
  far.publish("from the other tab", "ada");
  await room.publish("mine");
  await pass(200);
  assert.deepEqual(shown(), ["from the other tab", "mine"]);
  far.retract(bad);
  await pass(30 * second, second);
  assert.deepEqual(
    [shown(), events],
    [
      ["gone", "from the other tab", "mine"],
      ["from the other tab", "mine"],
    ],
  );
  far.retract(2);
  await pass(200);
  assert.deepEqual(shown(), ["gone", "gone", "mine"]);
});

test("room order is kept when timestamps go backwards", async (t) => {
  const { far, events, pass, room } = await watch(t);
  far.publish("first");
  const now = Date.now();
  t.mock.timers.setTime(now - 5 * second); // another server, whose clock is slow
  far.publish("second");
  t.mock.timers.setTime(now);
  await pass(18 * second, second);
  assert.deepEqual(events, []);
  await pass(3 * second, second);
  assert.deepEqual(events, ["first", "second"]);
  assert.deepEqual(
    room.messages.map((m) => m.seq),
    [1, 2],
  );
});

test("after five seconds without a date, the queue is flushed and nothing is delayed", async (t) => {
  const { far, player, pass, shown } = await watch(t);
  far.publish("waits");
  await pass(second);
  assert.deepEqual(shown(), []);
  player.gone = true;
  await pass(4800);
  assert.deepEqual(shown(), []);
  await pass(400);
  far.publish("passes");
  await pass(200);
  assert.deepEqual(shown(), ["waits", "passes"]);
});

test("a clock that throws or returns no date delays only the start", async (t) => {
  const { room, far, end, pass, shown } = await watch(t);
  end();
  let texts = 0;
  const warn = t.mock.method(console, "warn", () => {});
  for (const clock of [() => undefined, () => Number.NaN, () => new Date("x"), () => 93.5, () => undefined.date]) {
    const off = follow(room, clock);
    await pass(5 * second, second);
    far.publish("x");
    await pass(200);
    assert.equal(shown().length, ++texts, String(clock));
    off();
  }
  const values = warn.mock.calls.map((call) => /gave "(\w[\w.]*)/.exec(call.arguments[1])[1]);
  assert.deepEqual(values, ["NaN", "Invalid", "93.5", "TypeError"]);
});

test("offset corrects a slow encoder clock", async (t) => {
  const { far, pass, shown } = await watch(t, { skew: 8 * second, options: { offset: 8 * second } });
  far.publish("hi");
  await pass(19 * second, second);
  assert.deepEqual(shown(), []);
  await pass(1500);
  assert.deepEqual(shown(), ["hi"]);
});

test("live: a message waits at most a minute, and those that do not fit the queue are not shown early", async (t) => {
  const { far, player, pass, events } = await watch(t);
  player.paused = Date.now() - player.delay;
  far.publish("before the pause");
  await pass(59 * second, second);
  assert.deepEqual(events, []);
  await pass(2 * second, second);
  assert.deepEqual(events, ["before the pause"]);
  for (let i = 0; i < 5010; i++) far.publish(`${i}`);
  await pass(200);
  assert.equal(events.length, 1);
  await pass(61 * second, second);
  assert.deepEqual(
    events.slice(-11),
    Array.from({ length: 11 }, (_, i) => `${4999 + i}`),
  );
  assert.equal(events.length, 5011);
});

test("stopping flushes the queue", async (t) => {
  const { far, end, pass, shown } = await watch(t);
  far.publish("waits");
  await pass(200);
  end();
  far.publish("passes");
  await pass(200);
  assert.deepEqual(shown(), ["waits", "passes"]);
});

/** A match of two hours, one message every ten seconds, that ended an hour ago. */
const match = Array.from({ length: 720 }, (_, i) => [start - 3 * 60 * minute + i * 10 * second, `${i}`]);

test("recording: shows the messages around the seek target, then follows playback", async (t) => {
  const { far, player, pass, shown, events, server } = await watch(t, { log: match, delay: 150 * minute, recent: 50 }); // 30 min into it
  await pass(second);
  assert.deepEqual([shown().length, shown().at(-1)], [50, "180"], "nothing from later");
  await pass(30 * second);
  assert.equal(shown().at(-1), "183");
  assert.deepEqual(events.slice(-3), ["181", "182", "183"]);
  const asked = server.sent.filter((s) => s.command === "history").length;
  assert.ok(asked < 4, `${asked} questions`);

  player.delay = 90 * minute; // a seek forward
  await pass(second);
  assert.equal(server.sent.filter((s) => s.command === "history").length, asked + 1, "a seek is one call");
  assert.equal(shown().at(-1), "543");
  assert.ok(!shown().includes("183"));
  player.delay = 170 * minute; // and back
  await pass(second);
  assert.equal(shown().at(-1), "63");

  far.publish("somebody is here now");
  await pass(second);
  assert.equal(shown().at(-1), "63", "what is said now does not belong here");
  player.delay = 10 * second; // to the end
  await pass(second);
  assert.equal(shown().at(-1), "719");
  await pass(10 * second);
  assert.equal(shown().at(-1), "somebody is here now");
  far.publish("live again");
  await pass(11 * second);
  assert.equal(shown().at(-1), "live again");
});

test("a seek searches by seq if the server ignores or refuses the time", async (t) => {
  const { room, player, pass, shown, server } = await watch(t, { log: match, delay: 150 * minute, recent: 50, old: true });
  await pass(second);
  assert.deepEqual([shown().length, shown().at(-1)], [50, "180"]);
  await assert.rejects(room.history({ time: start }), { code: "unsupported" });

  server.refuse("history", "unsupported", { times: 1 });
  player.delay = 90 * minute;
  await pass(second);
  assert.equal(shown().at(-1), "540");
});

test("history is read by time", async (t) => {
  const { room } = await watch(t, { log: match });
  const texts = async (options) => (await room.history(options)).messages.map((m) => m.text);
  const [time] = match[100];
  assert.deepEqual(await texts({ time, limit: 2 }), ["100", "101"]);
  assert.deepEqual(await texts({ time: time + 1, earlier: 2, limit: 3 }), ["99", "100", "101"]);
  assert.deepEqual(await texts({ time: 0, earlier: 1, limit: 2 }), ["0", "1"]);
  for (const options of [{ time, from: 1 }, { earlier: 1 }, { time: new Date() }, { time, earlier: 100 }])
    await assert.rejects(room.history(options), { code: "bad_argument" });
});

test("a recording that is played to its end reads everything once and in order", async (t) => {
  const { player, pass, events } = await watch(t, { log: match, delay: 180 * minute + second, recent: 0 });
  await pass(second);
  for (let i = 0; i < 7300; i += 9) {
    player.delay -= 8 * second; // at ninefold speed
    await pass(second, second);
  }
  assert.deepEqual(
    events,
    match.map(([, text]) => text),
  );
});

test("live: the viewer seeks back, then returns", async (t) => {
  const { far, player, pass, shown } = await watch(t);
  for (let i = 0; i < 40; i++) {
    far.publish(`${i}`);
    await pass(second, second);
  }
  assert.equal(shown().at(-1), "20");
  player.delay += 10 * second;
  await pass(300);
  assert.equal(shown().at(-1), "10");
  player.delay -= 10 * second;
  await pass(300);
  assert.deepEqual(
    shown(),
    Array.from({ length: 21 }, (_, i) => `${i}`),
  );
  await pass(25 * second, second);
  assert.deepEqual(
    shown(),
    Array.from({ length: 40 }, (_, i) => `${i}`),
  );
});

test("live: playback resumes after a long pause", async (t) => {
  const { far, player, pass, shown } = await watch(t);
  player.paused = Date.now() - player.delay;
  for (let i = 0; i < 150; i++) {
    far.publish(`${i}`);
    await pass(second, second);
  }
  assert.equal(shown().at(-1), "90", "whoever pauses sees the chat go on, a minute late");
  player.delay = Date.now() - player.paused;
  player.paused = undefined;
  await pass(second);
  assert.deepEqual(shown(), []);
  await pass(25 * second, second);
  assert.deepEqual(shown(), ["0", "1", "2", "3", "4", "5", "6"]);
});

test("gaps are delayed too, even when other messages are shown at once", async (t) => {
  const { server, far, room, pass, shown } = await watch(t);
  server.refuse("history", "unavailable", { times: 100 }); // or history would fill the gap, at a random time
  far.publish("before");
  far.skip(3);
  far.publish("after");
  await room.publish("mine");
  await pass(200);
  assert.deepEqual(shown(), ["mine"]);
  await pass(21 * second, second);
  assert.deepEqual(shown(), ["before", "gap", "after", "mine"]);
});

test("a server whose clock is a day fast", async (t) => {
  const { far, pass, events } = await watch(t);
  const now = Date.now();
  t.mock.timers.setTime(now + 24 * 60 * minute);
  far.publish("from tomorrow");
  t.mock.timers.setTime(now);
  await pass(200);
  assert.deepEqual(events, ["from tomorrow"]);
});

test("live video more than a minute behind causes a few history requests, not one per message", async (t) => {
  const { server, far, pass, shown } = await watch(t, { delay: 90 * second });
  for (let i = 0; i < 200; i++) {
    far.publish(`${i}`);
    await pass(second, second);
  }
  assert.equal(shown().at(-1), "110");
  const asked = server.sent.filter((s) => s.command === "history").length;
  assert.ok(asked < 20, `${asked} questions`);
});

test("stopping during a recording shows the latest messages", async (t) => {
  const { far, end, pass, shown } = await watch(t, { log: match, delay: 150 * minute });
  await pass(second);
  end();
  far.publish("now");
  await pass(second);
  assert.deepEqual(shown().slice(-3), ["718", "719", "now"]);
});

test("stopping during a seek", async (t) => {
  const { server, far, player, end, pass, shown } = await watch(t, { log: match, delay: 0 });
  const go = server.hold("history");
  player.delay = 150 * minute;
  await pass(second);
  end();
  go();
  far.publish("now");
  await pass(second);
  assert.deepEqual(shown().slice(-3), ["718", "719", "now"]);
});

test("history that cannot be read at the moment is read later", async (t) => {
  const { server, player, pass, shown } = await watch(t, { log: match, delay: 0 });
  server.refuse("history", "unavailable", { times: 1 });
  player.delay = 150 * minute;
  await pass(second);
  assert.deepEqual(shown(), []);
  await pass(11 * second);
  assert.equal(shown().at(-1), "181");
});

test("nothing is shown before the player has its first date", async (t) => {
  const log = [
    [start - 40 * second, "kick-off"],
    [start - second, "GOAL"],
  ];
  const { room, player, pass, shown, events } = await watch(t, { log, gone: true });
  const live = [];
  room.on("message", (m) => live.push(m.live));
  await pass(2 * second);
  assert.deepEqual([shown(), events], [[], []]);
  player.gone = false;
  await pass(second);
  assert.deepEqual(shown(), ["kick-off"]);
  await pass(20 * second, second);
  assert.deepEqual(
    [events, live],
    [
      ["kick-off", "GOAL"],
      [false, true],
    ],
  );
});

test("a date that comes late takes early messages off the list, and they are not delivered twice", async (t) => {
  const { player, pass, shown, events } = await watch(t, { log: [[start - second, "GOAL"]], gone: true });
  await pass(6 * second);
  assert.deepEqual(shown(), ["GOAL"]);
  player.gone = false;
  await pass(200);
  assert.deepEqual(shown(), []);
  await pass(20 * second, second);
  assert.deepEqual([shown(), events], [["GOAL"], ["GOAL"]]);
});

test("a seek back replaces the list, and replays only what is played again", async (t) => {
  const { room, far, player, pass, events } = await watch(t, { delay: second });
  const told = [];
  room.on("reset", ({ reason }) => told.at(-1) === reason || told.push(reason));
  room.on("replay", ({ text }) => told.push(text));
  for (let i = 0; i < 10; i++) {
    far.publish(`${i}`);
    await pass(second);
  }
  player.delay += 2500;
  await pass(5 * second);
  assert.deepEqual(told, ["seek", "7", "8", "9"]);
  assert.deepEqual(events, [..."0123456789"]);
});

test("older() shows nothing early", async (t) => {
  const log = [30, 15, 10, 5].map((ago) => [start - ago * second, `${ago} s ago`]);
  const { room, pass, shown } = await watch(t, { log, recent: 1 });
  assert.equal(await room.older(), false);
  assert.deepEqual(shown(), ["30 s ago"]);
  await pass(20 * second, second);
  assert.deepEqual(
    shown(),
    log.map(([, text]) => text),
  );
});

test("the user's own lines ahead of the video follow a change of role", async (t) => {
  const { far, room, pass } = await watch(t, { filter: () => "shadow" });
  await room.publish("mine");
  await pass(200);
  far.role("ada", "moderator");
  await pass(200);
  assert.deepEqual(
    room.messages.map(({ shadow }) => shadow),
    [true],
  );
});

const ownLines = Array.from({ length: 10 }, (_, i) => [start - 10 * second + i, `mine ${i}`, "ada"]);

test("the user's own lines ahead of the video do not keep the due ones from being loaded", async (t) => {
  const log = [[start - 30 * second, "due"], [start - 15 * second, "soon"], ...ownLines];
  const { pass, shown } = await watch(t, { log, recent: 10 });
  assert.deepEqual(shown().slice(0, 2), ["due", "mine 0"]);
  await pass(6 * second, second);
  assert.deepEqual(shown().slice(0, 3), ["due", "soon", "mine 0"]);
});

test("a waiting message leaves no hole when the user's own have moved the list past it", async (t) => {
  const { far, room, events, end, pass, shown } = await watch(t, { recent: 5, keep: 5 });
  far.publish("waits");
  await pass(200);
  for (const [, text] of ownLines) far.publish(text, "ada");
  await pass(200);
  far.trim(7);
  assert.equal(await room.older(), false);
  end();
  await pass(200);
  assert.deepEqual(shown(), ["mine 5", "mine 6", "mine 7", "mine 8", "mine 9"]);
  assert.equal(events.at(-1), "waits");
});

test("older() keeps the queue in order when the user's own messages have moved the list past it", async (t) => {
  const { far, room, events, pass, shown } = await watch(t, { recent: 5, keep: 5 });
  far.publish("waits");
  await pass(10 * second, second);
  for (const [, text] of ownLines) far.publish(text, "ada");
  await pass(200);
  far.trim(4);
  await room.older(2);
  await pass(11 * second, second);
  assert.equal(events.at(-1), "waits");
  await pass(10 * second, second);
  assert.deepEqual(
    shown(),
    ownLines.slice(2).map(([, text]) => text),
  );
});

test("a retry of a message that is ahead of the video gets the shadow mark of the stored one", async (t) => {
  const { server, far, room, player, pass } = await watch(t, { filter: () => "shadow" });
  far.role("ada", "moderator");
  const tab = createClient({ endpoints: "ws://test/v1/ws", token: "ada", WebSocket: server.WebSocket, storage: false });
  await tab.room("live").publish("mine", { key: "once" });
  tab.close();
  player.delay = 5 * minute;
  await pass(3 * second);
  assert.deepEqual(room.messages, []);
  await room.publish("mine", { key: "once" });
  await pass(3 * second);
  assert.deepEqual(
    room.messages.map(({ shadow }) => shadow),
    [true],
  );
});

async function promoteBehindShadow(t) {
  const watching = await watch(t, { filter: () => "shadow", delay: 0 });
  const { server, player, pass } = watching;
  const eve = createClient({ endpoints: "ws://test/v1/ws", token: "eve", WebSocket: server.WebSocket, storage: false });
  await eve.room("live").publish("spoiler");
  eve.close();
  await pass(500);
  player.paused = Date.now() - 1500; // too little for a seek
  await pass(200);
  watching.far.role("ada", "moderator");
  return watching;
}

test("stopping just after a promotion shows the shadowed messages", async (t) => {
  const { end, pass, shown } = await promoteBehindShadow(t);
  await pass(0);
  await pass(1, 1); // history is checked, but the player is not polled again
  end();
  await pass(second);
  assert.deepEqual(shown(), ["spoiler"]);
});

test("a new moderator sees shadowed messages only when the video reaches them", async (t) => {
  const { room, player, pass, shown } = await promoteBehindShadow(t);
  const seen = [];
  room.on("messages", (entries) => seen.push(...entries));
  await pass(3 * second);
  assert.deepEqual([shown(), seen], [[], []]);
  player.paused = undefined;
  await pass(200);
  assert.deepEqual(shown(), ["spoiler"]);
});

test("a viewer who joins a busy room sees the messages of the video's moment", async (t) => {
  const log = Array.from({ length: 600 }, (_, i) => [start - 30 * second + i * 50, `${i}`]);
  const { pass, shown } = await watch(t, { log, recent: 50, delay: 15 * second });
  await pass(200);
  assert.equal(shown().at(-1), "310");
  assert.ok(shown().length >= 50);
  await pass(15 * second, second);
  assert.deepEqual(
    shown(),
    log.slice(-shown().length).map(([, text]) => text),
  );
});

/** A log of `count` messages, one every `interval` milliseconds, that ends at the time `end`. */
const steady = (count, interval, end = start) => Array.from({ length: count }, (_, i) => [end - (count - 1 - i) * interval, ""]);

/** Joins with a video that stands 15 s behind. Message n has the text n. */
async function arrive(t, messages, options) {
  const log = messages.map(([time, , by], i) => [time, `${i + 1}`, by]);
  const watching = await watch(t, { log, recent: 50, keep: 5000, gone: true, ...options });
  const { server, player, pass, room } = watching;
  player.paused = start - 15 * second;
  player.gone = false;
  await pass(500);

  const requests = () => server.sent.filter(({ command }) => command === "history");
  const seqs = () => room.messages.filter(({ text }) => text).map(({ seq }) => seq);
  const playToEnd = async () => {
    player.paused = undefined;
    player.delay = 15 * second;
    await pass(16 * second, second);
    return seqs();
  };
  const pages = requests().map(({ body }) => (body.time_ms ? "by time" : body.limit));
  return { ...watching, pages, shown: seqs(), seqs, requests, playToEnd };
}

const range = (first, last) => Array.from({ length: last - first + 1 }, (_, i) => first + i);

for (const [name, log, options, pages, first, last] of [
  ["750 messages behind", steady(2000, 20), {}, ["by time"], 1201, 1250],
  ["30 messages behind", steady(2000, 500), {}, [30], 1921, 1970],
  ["with large messages", steady(2000, 20), { pageSize: 500 }, ["by time"], 1201, 1250],
  ["just after a rush", [...steady(1950, 10, start - 2500), ...steady(50, 50)], {}, ["by time"], 651, 700],
  ["just after a long rush", [...steady(2950, 5, start - 2500), ...steady(50, 50)], {}, ["by time"], 401, 450],
  ["3,000 messages behind", steady(4000, 5), {}, ["by time"], 951, 1000],
  ["at a server that ignores the time", steady(2000, 20), { old: true }, [1000, 750], 1201, 1250],
  [
    "at a server that refuses the time",
    steady(2000, 20),
    { prepare: (server) => server.refuse("history", "unsupported", { times: 1 }) },
    ["by time", 750],
    1201,
    1250,
  ],
  ["with a short history", steady(2000, 20), { prepare: (_, far) => far.trim(1901) }, ["by time"], 1901, 0],
]) {
  test(`a viewer arrives ${name}`, async (t) => {
    const viewer = await arrive(t, log, options);

    assert.deepEqual(viewer.pages, pages);
    assert.deepEqual(viewer.shown, last ? range(first, last) : []);
    assert.deepEqual(await viewer.playToEnd(), range(first, log.length));
  });
}

test("a viewer far behind reads up to the live messages as the video approaches them, and no further", async (t) => {
  const { far, player, events, pass, seqs, requests } = await arrive(t, steady(4000, 5));
  const liveUntil = Date.now() + 20 * second;
  player.paused = undefined;
  player.delay = Date.now() - (start - 15 * second);

  for (let due = 1020; Date.now() < liveUntil; due += 20) {
    for (let i = 0; i < 4; i++) far.publish("live");
    await pass(100);
    if (due > 4000) continue;

    const { from = 0 } = requests().at(-1).body;
    assert.equal(seqs().at(-1), due);
    assert.ok(from <= due + 100, `read from ${from} while the video is at ${due}`);
  }
  await pass(20 * second, second);

  assert.deepEqual(seqs(), range(951, 4800));
  assert.deepEqual(events, [...range(1001, 4000).map(String), ...Array(800).fill("live")]);
  const later = requests().slice(1);
  assert.deepEqual(
    later.map(({ body }) => [body.from, body.limit]),
    range(0, 9).map((page) => [1951 + page * 200, 200]),
  );
});

test("a viewer far behind gets every message once when the live ones overflow the queue", async (t) => {
  const { far, events, pass, playToEnd } = await arrive(t, steady(4000, 5));
  for (const seq of range(4001, 9000)) {
    far.publish(`${seq}`);
    if (seq % 500 === 0) await pass(100);
  }

  await playToEnd();
  await pass(second); // the last 5,000 were due almost at once, and take several pages

  assert.deepEqual(events, range(1001, 9000).map(String));
});

test("retractions and purges hold for the messages that a viewer far behind has yet to read", async (t) => {
  const spam = [1500, 3000, 3990];
  const retracted = [1501, 3001, 3991];
  const log = steady(4000, 5).map(([time], i) => [time, "", spam.includes(i + 1) ? "eve" : "bob"]);
  const { server, far, events, playToEnd } = await arrive(t, log);
  far.role("mia", "moderator");
  const moderator = createClient({ endpoints: "ws://test/v1/ws", token: "mia", WebSocket: server.WebSocket, storage: false });

  for (const seq of retracted) far.retract(seq);
  await moderator.room("live").moderate({ action: "purge", user: "eve" });
  moderator.close();

  const isKept = (seq) => !spam.includes(seq) && !retracted.includes(seq);
  assert.deepEqual(await playToEnd(), range(951, 4000).filter(isKept));
  assert.deepEqual(events, range(1001, 4000).filter(isKept).map(String));
});

for (const [name, lose, gap] of [
  ["has trimmed", ({ far }) => far.trim(3001), [1951, 3000, "trimmed"]],
  ["refuses", ({ server }) => server.refuse("history", "forbidden", { times: 1 }), [1951, 3950, "slow"]],
]) {
  test(`a viewer far behind gets a gap for the messages that history ${name}`, async (t) => {
    const viewer = await arrive(t, steady(4000, 5));
    const gaps = [];
    viewer.room.on("gap", ({ first, last, reason }) => gaps.push([first, last, reason]));

    lose(viewer);
    await viewer.playToEnd();

    assert.deepEqual(gaps, [gap]);
    assert.equal(viewer.seqs().at(-1), 4000);
  });
}

test("stopping far behind shows the latest messages", async (t) => {
  const { end, pass, seqs } = await arrive(t, steady(4000, 5));

  end();
  await pass(500);

  assert.deepEqual(seqs(), range(3951, 4000));
});

test("stopping while the video's moment is read leaves no hole in the list", async (t) => {
  const log = steady(4000, 5).map(([time]) => [time, "text"]);
  const { server, room, player, end, pass } = await watch(t, { log, recent: 50, keep: 5000, delay: 15 * second, gone: true });
  const { send } = server.WebSocket.prototype;
  t.mock.method(server.WebSocket.prototype, "send", function (text) {
    send.call(this, text);
    if (text.includes('"earlier"')) queueMicrotask(end);
  });

  player.gone = false;
  await pass(500);

  const seqs = room.messages.map(({ seq }) => seq);
  assert.deepEqual(seqs, range(seqs[0], 4000));
});

test("a viewer arrives with removed messages before the video's moment", async (t) => {
  // The video is at message 1,000, and further from the join's messages than a search may delay.
  const prepare = (_, far) => {
    for (const seq of range(941, 1000)) far.retract(seq);
    for (let i = 0; i < 50; i++) {
      t.mock.timers.tick(20);
      far.publish("late");
    }
  };

  const viewer = await arrive(t, steady(1750, 20), { prepare });

  assert.deepEqual(viewer.pages, ["by time", 100]);
  assert.deepEqual(viewer.shown, range(891, 940));
});

test("a new epoch drops the shown and the waiting messages at once", async (t) => {
  const { far, events, pass, shown } = await watch(t);
  far.publish("shown");
  await pass(21 * second, second);
  far.publish("waiting");
  await pass(second);

  far.renew();
  far.publish("new");
  await pass(second);
  assert.deepEqual(shown(), ["gap"]);

  await pass(21 * second, second);
  assert.deepEqual(shown(), ["gap", "new"]);
  assert.deepEqual(events, ["shown", "new"]);
});

test("a waiting message is dropped if history cannot read the gap after it", async (t) => {
  const { server, far, events, pass } = await watch(t);
  far.publish("perhaps retracted");
  server.refuse("history", "forbidden", { times: 10 });
  far.skip(3);
  far.publish("after");

  await pass(21 * second, second);

  assert.deepEqual(events, ["after"]);
});
