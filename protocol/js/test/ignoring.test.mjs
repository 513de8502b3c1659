// Ignoring a user, at each place where a message can reach the application.
import assert from "node:assert/strict";
import { test } from "node:test";
import { openTrack } from "@barrage-im/client/danmaku";
import { follow } from "@barrage-im/client/follow";
import { record, setup } from "./core-help.mjs";

const texts = (room) => room.messages.map(({ text, status }) => text || status);

/** Ada has joined a room whose messages are named after their senders, such as "eve 1". */
async function lobby(t, { ignored, before = [], options } = {}) {
  const { server, client: connect, pass } = setup(t);
  const fake = server.room("lobby");
  const write = async (...lines) => {
    for (const line of lines) fake.publish(line, line.split(" ")[0]);
    await pass(100);
  };

  await write(...before);
  const client = connect("ada", { ignored });
  const room = client.room("lobby", options);
  await pass(100);
  return { server, fake, connect, client, room, write, pass };
}

const flood = (count) => Array.from({ length: count }, (_, i) => `eve ${i}`);

test("an ignored user's messages cause no line, event or gap, and move the position", async (t) => {
  const { server, room, write, pass } = await lobby(t, { ignored: ["eve"], before: ["eve 1"] });
  const seen = record(room);

  await write("bob 2", "eve 3");
  assert.deepEqual(texts(room), ["bob 2"]);
  assert.deepEqual(seen, ["bob 2"]);

  server.cut();
  await pass(2000);
  assert.equal(server.sent.findLast(({ command }) => command === "join").body.since, 3);
  assert.doesNotMatch(JSON.stringify(server.sent), /eve/);
});

test("ignoring removes the lines at once, and names the delivered messages", async (t) => {
  const { fake, client, room, write, pass } = await lobby(t);
  const hidden = [];
  room.on("hide", (seqs) => hidden.push(seqs));
  await write("eve 1", "bob 2", "eve 3", "eve 4");
  fake.retract(4);
  await pass(100);

  client.ignore("eve");
  assert.deepEqual(texts(room), ["bob 2"]);

  client.ignore("bob");
  await pass(100);
  assert.deepEqual(hidden, [[1, 3], [2]]);
});

test("after unignoring, lines return without events, except the retracted ones", async (t) => {
  const { fake, client, room, write, pass } = await lobby(t, { ignored: ["eve"] });
  const seen = record(room);
  await write("eve 1", "bob 2", "eve 3");
  fake.retract(3);
  await pass(100);

  client.unignore("eve");
  await write("eve 5");

  assert.deepEqual(texts(room), ["eve 1", "bob 2", "gone", "eve 5"]);
  assert.deepEqual(seen, ["bob 2", "retract 3", "eve 5"]);
});

test("an ignored user's flood displaces nothing, and is not counted as unseen", async (t) => {
  const { client, room, write } = await lobby(t, { before: ["bob 1", "bob 2"], options: { keep: 3 } });
  room.pause();
  await write(...flood(10), "bob 3");
  assert.equal(room.state.unseen, 11);

  client.ignore("eve");
  await write(...flood(10));
  assert.equal(room.state.unseen, 1);

  room.resume();
  await write(...flood(10));
  assert.equal(texts(room).at(-1), "bob 3");
});

for (const when of ["before", "after"]) {
  test(`the list is filled from behind the flood of a user who is ignored ${when} the join`, async (t) => {
    const before = ["bob 1", "bob 2", ...flood(30)];
    const { client, room, write } = await lobby(t, {
      ignored: when === "before" ? ["eve"] : [],
      before,
      options: { recent: 4, keep: 4 },
    });

    client.ignore("eve");
    await write(...flood(10));

    assert.deepEqual(texts(room), ["bob 1", "bob 2"]);
  });
}

test("history and streams have tombstones, and an ignored moderator's retraction applies", async (t) => {
  const { connect, fake, room, write, pass } = await lobby(t, { ignored: ["eve"] });
  const stream = room.stream()[Symbol.asyncIterator]();
  await write("eve 1", "bob 2");
  fake.role("eve", "moderator");
  const eve = connect("eve").room("lobby");
  await pass(100);
  await eve.retract(2);
  await pass(100);

  const describe = ({ seq, name, text, gone, retracts }) =>
    retracts ? `${seq} retracts` : [seq, gone, name && "named", text].join(" ").trim();
  const { messages } = await room.history();
  assert.equal(describe(messages[0]), "1 ignored");
  assert.deepEqual([messages[2].sender, describe(messages[2])], ["eve", "3 retracts"]);
  assert.equal(describe((await stream.next()).value.message), "1 ignored");
  assert.deepEqual(texts(room), ["gone"]);
});

test("own messages, the pin and a moderator's room are never hidden", async (t) => {
  const { fake, room, write, pass } = await lobby(t, { ignored: ["eve", "ada"] });
  await write("eve 1", "ada 2");
  fake.configure({ pinned: 1 });
  await pass(100);
  assert.deepEqual(texts(room), ["ada 2"]);
  assert.equal(room.state.settings.pinned.text, "eve 1");

  fake.role("ada", "moderator");
  await write("eve 3");
  assert.deepEqual(texts(room), ["eve 1", "ada 2", "eve 3"]);

  fake.role("ada", "member");
  await pass(100);
  assert.deepEqual(texts(room), ["ada 2"]);
});

test("the list reports each change once, and refuses what is not an id", async (t) => {
  const { client, pass } = await lobby(t, { ignored: new Set(["eve", ""]) });
  const changes = [];
  client.on("ignored", (users) => changes.push(users));

  client.ignore("eve");
  client.ignore("bob");
  client.setIgnored(["bob", "eve"]);
  client.unignore("eve");
  await pass(10);

  assert.deepEqual(changes, [["eve", "bob"], ["bob"]]);
  assert.equal(client.ignored, changes[1]);
  for (const users of ["eve", [42], null]) assert.throws(() => client.setIgnored(users), { code: "bad_argument" });
  assert.throws(() => client.ignore(42), { code: "bad_argument" });
});

test("an invalid option causes a warning, and no exception", (t) => {
  assert.deepEqual(setup(t).client("ada", { ignored: "eve" }).ignored, []);
  assert.equal(console.warn.mock.callCount(), 1);
});

test("follow judges a message when the video reaches it", async (t) => {
  const { client, room, write, pass } = await lobby(t, { ignored: ["eve"] });
  const start = Date.now();
  await write("eve 1", "bob 2");
  await pass(120_000);

  // The player stands before both messages, so they are read from history and wait.
  let playerTime = start - 1000;
  const stop = follow(room, () => playerTime);
  t.after(stop);
  await pass(100);
  assert.deepEqual(texts(room), []);

  client.setIgnored(["bob"]);
  playerTime = start + 1000;
  await write("cat 3");
  assert.deepEqual(texts(room), ["eve 1"]);
});

test("a track hides the comments that come over HTTP and from the room", async (t) => {
  const { server, client: connect, pass } = setup(t);
  const client = connect("ada");
  const track = openTrack("video:1", { url: "http://test", client });
  t.after(() => track.close());
  const removed = [];
  track.on("remove", ({ seq }) => removed.push(seq));
  const shown = () => track.between(0, 1000).map(({ seq }) => seq);
  const comment = async (user) => {
    connect(user)
      .room("video:1")
      .publish({ text: "x", danmaku: { at: 5 } });
    await pass(100);
  };

  // The first answer is empty. Later ones have the comments that the track has shown so far.
  const answer = { epoch: server.room("video:1").epoch, head: 0, comments: [] };
  t.mock.method(globalThis, "fetch", async (url) => Response.json(url.includes("/own?") ? { ...answer, comments: [] } : answer));
  await pass(100);
  await track.load(0);
  await comment("eve");
  await comment("bob");
  answer.head = 2;
  answer.comments = track.between(0, 1000).map(({ seq, text, author }) => ({ seq, text, author, at_ms: 5 }));

  client.ignore("eve");
  await comment("eve");
  assert.deepEqual([shown(), removed], [[2], [1]]);

  const laterTrack = openTrack("video:1", { url: "http://test", client });
  await laterTrack.load(0);
  assert.equal(laterTrack.between(0, 1000).length, 1);
  laterTrack.close();

  client.unignore("eve");
  await pass(100);
  await track.load(0);
  await pass(100);
  assert.deepEqual(shown(), [1, 2, 3]);
});
