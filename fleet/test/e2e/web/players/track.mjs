// The track object against a real server: what happens between the HTTP answers and the room's stream.
import assert from "node:assert/strict";
import { step } from "../harness.mjs";

/** Waits until `read` returns `expected`. */
async function becomes(read, expected) {
  const deadline = Date.now() + 20_000;
  while (JSON.stringify(read()) !== JSON.stringify(expected) && Date.now() < deadline) {
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
  assert.deepEqual(read(), expected);
}

/** Repeats a call that the edge refuses until it has learnt of a change. */
async function retried(call, deadline = Date.now() + 20_000) {
  try {
    await call();
  } catch (error) {
    if (Date.now() > deadline) throw error;
    await new Promise((resolve) => setTimeout(resolve, 50));
    await retried(call, deadline);
  }
}

const texts = (track) => () => track.between(0, Infinity).map(({ text }) => text);

/** Lets the SDK see a time at which every cached answer has expired. */
function skipCacheTime() {
  const before = Date.now;
  Date.now = () => before() + 61_000;
}

export async function checkTracks({ edge, openTrack, clientOf }) {
  const [ada, eve, mia] = await Promise.all([clientOf("ada"), clientOf("eve"), clientOf("mia", "moderator")]);
  const say = (client, room, text, at) => client.room(room).publish({ text, danmaku: { at } });

  await step("an answer from a cache is brought up to date, with nothing lost or doubled", async () => {
    const room = "video:cached-é";
    const retracted = await say(mia, room, "retracted", 1000);
    await say(eve, room, "purged", 2000);
    await say(mia, room, "kept", 0);
    await say(eve, room, "purged, far ahead", 601_000);
    await say(mia, room, "far ahead", 600_000);

    // A cache that keeps its first answers.
    const cache = new Map();
    const realFetch = fetch;
    globalThis.fetch = async (url, options) => {
      if (url.includes("/own?")) return realFetch(url, options);
      if (!cache.has(url)) cache.set(url, await (await realFetch(url, options)).text());
      return new Response(cache.get(url));
    };
    const guest = openTrack(room, { url: edge });
    await guest.load(5000);
    assert.deepEqual(texts(guest)(), ["kept", "retracted", "purged"]);
    await guest.load(610_000);
    await assert.rejects(guest.send({ text: "no", at: 0 }), { code: "forbidden" });

    await say(mia, room, "missed", 3000);
    await mia.room(room).retract(retracted.seq);
    await mia.room(room).moderate({ action: "purge", user: "eve" });
    await say(eve, room, "after the purge", 4000);
    const track = openTrack(room, { url: edge, client: ada });
    await track.load(7000);
    await becomes(texts(track), ["kept", "missed", "after the purge"]);
    await track.load(620_000);
    assert.deepEqual(texts(track)(), ["kept", "missed", "after the purge", "far ahead"]);
    assert.equal(cache.size, 2, "viewers at nearby positions ask for the same segments");
    globalThis.fetch = realFetch;

    const sent = await track.send({ text: "own", at: 4999.6, mode: "top", color: "#ff0000", size: 36 });
    await say(mia, room, "last", 700_000);
    await becomes(texts(track), ["kept", "missed", "after the purge", "own", "far ahead", "last"]);
    assert.deepEqual(track.between(5000, 5000), [sent]);
    assert.deepEqual([sent.mode, sent.color, sent.size, sent.own], ["top", "#ff0000", 36, true]);
    track.close();
  });

  await step("a track that does not exist yet gets its first comment", async () => {
    const track = openTrack("video:new", { url: edge, client: ada });
    await track.load(0);
    await say(eve, "video:new", "first", 0);
    await becomes(texts(track), ["first"]);
    track.close();
  });

  await step("authors find their comments in a thinned segment", async () => {
    const authors = Object.entries({ ada, eve, mia });
    for (const [name, client] of authors) await say(client, "video:thinned", name, 1000);
    for (const [name, client] of authors) {
      const track = openTrack("video:thinned", { url: edge, client, roomOptions: {}, max: 1 });
      await track.load(0);
      await becomes(() => track.between(0, 2000).flatMap(({ own, text }) => (own ? [text] : [])), [name]);
      track.close();
    }
  });

  await step("the next segment is loaded ahead, and counts cover the whole video", async () => {
    for (const at of [1000, 2000, 120_000, 240_000]) await say(eve, "video:long", `at ${at}`, at);
    const track = openTrack("video:long", { url: edge });
    await track.load(110_000);
    assert.deepEqual(texts(track)(), ["at 1000", "at 2000", "at 120000"]);
    assert.deepEqual(await track.counts(120_000), { counts: [2, 1, 1], step: 120_000, total: 4 });
  });

  await step("a room that is no track is reported with the server's words", async () => {
    const track = openTrack("lobby", { url: edge });
    const error = new Promise((resolve) => track.on("error", resolve));
    await track.load(0);
    assert.notEqual((await error).code, "not_barrage");
    assert.match(`${(await error).message} ${(await error).hint}`, /track/);
  });

  await step("a page that is open during an import reads segments instead, and then the stream again", async () => {
    const room = "video:imported";
    const track = openTrack(room, { url: edge, client: ada, max: 10_000 });
    await say(eve, room, "before, in another segment", 400_000);
    await track.load(0);
    const count = () => track.between(0, Infinity).length;
    let last = 0;
    track.room.on("message", ({ seq }) => {
      last = seq;
    });
    for (let batch = 0; batch < 11; batch++) {
      const comments = Array.from({ length: 1000 }, (_, i) => ({
        at_ms: batch * 12_000 + i,
        text: `${batch} ${i}`,
        user: "old",
      }));
      const answer = await fetch(`${edge}/v1/rooms/${room}/comments`, {
        method: "POST",
        headers: { Authorization: `Bearer ${process.env.TOKEN}` },
        body: JSON.stringify({ comments }),
      });
      assert.equal((await answer.json()).imported, 1000);
      await becomes(count, Math.min(batch + 1, 10) * 1000);
    }
    await becomes(() => last, 11_001);
    assert.equal(count(), 10_000);
    const segment = `${edge}/v1/tracks/${room}/comments?from_ms=0&to_ms=120000&max=10000`;
    await retried(async () => assert.equal((await (await fetch(segment)).json()).head, last)); // the edge's cache does not skip time
    skipCacheTime();
    await track.load(110_000);
    await becomes(count, 11_000);
    await say(eve, room, "live again", 500_000);
    await becomes(count, 11_001);
    track.close();
  });

  await step("a track that was created again replaces the old one, whatever a cache still has", async () => {
    const realFetch = fetch;
    const track = openTrack("video:again", { url: edge });
    const removed = [];
    track.on("remove", ({ text }) => removed.push(text));
    const loadEpoch = async (epoch, seq) => {
      globalThis.fetch = async () => Response.json({ epoch, head: seq, comments: [{ seq, at_ms: 0, text: epoch, author: "0" }] });
      skipCacheTime();
      await track.load(0);
      return texts(track)();
    };
    assert.deepEqual(await loadEpoch("old", 7), ["old"]);
    assert.deepEqual(await loadEpoch("new", 1), ["new"]);
    assert.deepEqual(await loadEpoch("old", 7), ["new"]);
    assert.deepEqual(removed, ["old"]);
    globalThis.fetch = realFetch;
  });
}

/** Needs a policy with `track: on` for `private:*`. */
export async function checkPrivateTrack({ edge, openTrack, clientOf, tokenOf }) {
  const room = (await clientOf("mia", "moderator")).room("private:1");
  await retried(() => room.publish({ text: "secret", danmaku: { at: 0 } }));

  await step("a track that is not public needs a token", async () => {
    const guest = openTrack(room.name, { url: edge });
    await assert.rejects(guest.counts(), { code: "token_invalid" });
    const track = openTrack(room.name, { url: edge, token: () => tokenOf("ada") });
    await track.load(0);
    assert.deepEqual(texts(track)(), ["secret"]);
  });

  await step("a viewer who was banned catches up when the ban is lifted", async () => {
    const track = openTrack(room.name, { url: edge, token: await tokenOf("eve"), client: await clientOf("eve") });
    const errors = [];
    track.on("error", ({ code }) => errors.push(code));
    await Promise.all([track.load(0), track.room.join()]);
    await track.load(0); // the join has requested the viewer's own comments, and the ban would fail that request too
    await room.moderate({ action: "ban", user: "eve" });
    await becomes(() => errors, ["banned"]);
    await room.publish({ text: "meanwhile", danmaku: { at: 1 } });
    await room.moderate({ action: "unban", user: "eve" });
    await retried(() => track.room.join());
    const playing = setInterval(() => track.load(0), 10);
    await becomes(texts(track), ["secret", "meanwhile"]).finally(() => clearInterval(playing));
    track.close();
  });
}
