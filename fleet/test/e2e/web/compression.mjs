// Chromium and the package ws negotiate permessage-deflate with an edge, and exchange messages.
//
//   node compression.mjs HOST:PORT
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import WebSocket from "ws";
import { launch, passed, step } from "./harness.mjs";

const address = new URL(`http://${process.argv[2]}`);
const agreed = "permessage-deflate; server_no_context_takeover; client_no_context_takeover";
const texts = Array.from({ length: 20 }, (_, i) => `${i} ${"what a goal 好球😀 ".repeat(100)}!`);
const textBytes = Buffer.byteLength(texts.join(""));

/** Starts a relay that counts the bytes of the connection that was opened last. */
async function meter() {
  const relay = createServer((near) => {
    const far = connect(address.port, address.hostname);
    near.pipe(far).pipe(near);
    for (const socket of [near, far]) socket.on("error", () => {}).unref();
    relay.bytes = () => ({ up: near.bytesRead, down: far.bytesRead });
  });
  await once(relay.listen(0, "127.0.0.1").unref(), "listening");
  return Object.assign(relay, { host: `127.0.0.1:${relay.address().port}` });
}

/** Joins the room over an open or opening socket. It also runs in the browser. */
async function join(socket) {
  const [replies, heard, waiting] = [new Map(), [], new Map()];
  socket.onmessage = ({ data }) => {
    for (const frame of data.split("\n").filter(Boolean).map(JSON.parse)) {
      replies.get(frame.id)?.(frame);
      if (frame.heartbeat) socket.send('{"heartbeat_ack":{}}');
      for (const { text } of frame.batch?.messages ?? []) waiting.get(heard.push(text))?.();
    }
  };
  const closed = new Promise((resolve) => (socket.onclose = ({ code }) => resolve(code)));
  const call = (command) =>
    new Promise((resolve) => {
      socket.send(JSON.stringify({ id: replies.size + 1, ...command }));
      replies.set(replies.size + 1, resolve);
    });
  await new Promise((resolve) => (socket.onopen = resolve));
  await call({ connect: {} });
  await call({ join: { room: "packed" } });
  return {
    socket,
    closed,
    publish: async (text) => (await call({ publish: { room: "packed", key: `k${Math.random()}`, text } })).error,
    heard: async (count) => {
      if (heard.length < count) await new Promise((resolve) => waiting.set(count, resolve));
      return heard;
    },
  };
}

async function member(perMessageDeflate) {
  const relay = await meter();
  return { relay, ...(await join(new WebSocket(`ws://${relay.host}/v1/ws`, "barrage.v1.json", { perMessageDeflate }))) };
}

const crowd = [];
for (let i = 0; i < 32; i++) crowd.push(await member({ threshold: 0, ...(i % 2 && { clientMaxWindowBits: 9 }) }));
const plain = [await member(false), await member({ serverMaxWindowBits: 10 })];
const browser = await launch();
try {
  const [page, relay] = [await browser.newPage(), await meter()];
  await page.goto(`http://${relay.host}/nothing`).catch(() => {}); // only its origin matters
  await page.evaluate(
    `(${join})(new WebSocket("ws://${relay.host}/v1/ws", "barrage.v1.json")).then((m) => void (window.member = m))`,
  );

  await step("clients agree on compression, unless they limit the server's window", async () => {
    assert.equal(await page.evaluate(() => window.member.socket.extensions), agreed);
    for (const { socket } of crowd) assert.equal(socket.extensions, "permessage-deflate");
    for (const { socket } of plain) assert.equal(socket.extensions, "");
  });

  await step("compressed publishes are accepted, and all members get the same messages", async () => {
    for (const text of texts) assert.equal(await page.evaluate((text) => window.member.publish(text), text), undefined);
    for (const [i, text] of texts.entries()) assert.equal(await crowd[i % 2].publish(text), undefined);
    const all = [...texts, ...texts];
    assert.deepEqual(await page.evaluate((count) => window.member.heard(count), all.length), all);
    for (const { heard } of [...crowd, ...plain]) assert.deepEqual(await heard(all.length), all);
  });

  await step("compression saves bytes in both directions", async () => {
    for (const { up, down } of [relay.bytes(), crowd[0].relay.bytes()]) {
      assert.ok(up < textBytes / 3 && down < textBytes, `${up} bytes up and ${down} down, for ${textBytes} of text`);
    }
    for (const { relay } of plain) assert.ok(relay.bytes().down > 2 * textBytes);
  });

  await step("the frame limit applies after decompression", async () => {
    const code = await page.evaluate(() => {
      window.member.socket.send(" ".repeat(70_000));
      return window.member.closed;
    });
    assert.equal(code, 4302);
  });
} finally {
  await browser.close();
  for (const { socket } of [...crowd, ...plain]) socket.terminate();
}
console.log(`${passed.length} passed, 0 failed`);
