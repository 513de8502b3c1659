// Drives the SDK's entry /webtransport in a real browser, against a real edge, through a network that may drop UDP.
//
//   node webtransport.mjs http://127.0.0.1:8080/ https://127.0.0.1:8443/v1/wt FINGERPRINT
//
// FINGERPRINT is the SHA-256 of the server's certificate, in hexadecimal.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { fileURLToPath } from "node:url";
import { bundle } from "../../../../protocol/js/scripts/bundle.mjs";
import { block } from "../../../../protocol/js/scripts/guide.mjs";
import { launch, passed, step } from "./harness.mjs";
import { relay } from "./relay.mjs";

const [edge, url, fingerprint] = process.argv.slice(2);
assert.match(fingerprint ?? "", /^[0-9a-f]{64}$/, "usage: node webtransport.mjs PAGE URL FINGERPRINT");

const source = (name) => fileURLToPath(new URL(`../../../../protocol/js/src/${name}.ts`, import.meta.url));
const alias = {
  "@barrage-im/client": source("index"),
  "@barrage-im/client/share": source("share"),
  "@barrage-im/client/webtransport": source("webtransport"),
};
const script = (code) => bundle(code, { alias, format: "iife", globalName: "sdk" });
const sdk = await script(Object.keys(alias).reduce((code, entry) => `${code}export * from "${entry}";`, ""));

const site = createServer((_, response) => response.setHeader("Content-Type", "text/html").end("<!doctype html>"));
await once(site.listen(0, "127.0.0.1"), "listening");
const browser = await launch();
const relays = [];
const complaints = [];

const onlyUDP = { up: true, down: true, tcp: false };
const onlyTCP = { up: false, down: false, tcp: true };
async function network(passes) {
  relays.push(await relay(Number(new URL(edge).port), Number(new URL(url).port), { ...passes }));
  return relays.at(-1);
}

async function tab(code, context) {
  const page = await (context ?? browser).newPage();
  page.setDefaultTimeout(60_000);
  page.on("pageerror", (error) => complaints.push(error.message));
  await page.goto(`http://127.0.0.1:${site.address().port}/`);
  await page.addScriptTag({ content: code });
  return page;
}

/** Opens a page whose client has joined the room. With a context, its tabs share a connection. */
async function join(room, networks, { hash = fingerprint, context } = {}) {
  const page = await tab(sdk, context);
  await page.evaluate(
    ({ room, endpoints, hash, shared }) => {
      const { createClient, share, webTransport } = window.sdk;
      const state = (window.state = { connections: [], heard: [] });
      const WebSocket = webTransport({ certificateHashes: [hash], onConnect: (info) => state.connections.push(info) });
      window.client = createClient({
        endpoints,
        WebSocket: shared ? share("", { WebSocket, BroadcastChannel, navigator }) : WebSocket,
      });
      window.room = window.client.room(room);
      window.room.on("message", ({ text }) => state.heard.push(text));
      window.room.on("gap", ({ reason }) => state.heard.push(`gap: ${reason}`));
    },
    { room, endpoints: networks.map(({ host }) => `http://${host}`), hash, shared: !!context },
  );
  await page.waitForFunction(() => window.room.state.phase === "joined");
  return page;
}

const connections = (page) => page.evaluate(() => window.state.connections);
/** Each transport once: a client on a stalled machine may connect again. */
const transports = async (page) => [...new Set((await connections(page)).map(({ transport }) => transport))];
const publish = (page, texts) =>
  page.evaluate((texts) => Promise.all(texts.map((text) => window.room.publish(text, { timeout: 60_000 }))), texts);
async function heard(page, texts) {
  await page.waitForFunction((last) => window.state.heard.includes(last), texts.at(-1));
  assert.deepEqual(await page.evaluate(() => window.state.heard), texts);
}
const numbered = (word, count) => Array.from({ length: count }, (_, i) => `${word} ${i}`);

try {
  await step("the guide's sample connects over WebTransport", async () => {
    const { host } = await network(onlyUDP);
    const sample = block("webtransport.mjs").replace("127.0.0.1:8080", host).replace("HASH", fingerprint);
    const page = await tab(await script(`${sample}\nwindow.client = client;`));
    const said = page.waitForEvent("console", (message) => message.type() === "log");
    await page.evaluate(() => void window.client.room("lobby"));
    assert.match((await said).text(), /^webtransport/);
    await page.close();
  });

  const [udp, tcp] = [await network(onlyUDP), await network(onlyTCP)];
  const [ada, bob] = [await join("talk", [udp]), await join("talk", [tcp])];
  await step("with UDP blocked, a page falls back, and does not try UDP again", async () => {
    await bob.evaluate(() => window.client.reconnect());
    await bob.waitForFunction(() => window.state.connections.length > 1 && window.room.state.phase === "joined");
    assert.deepEqual(await transports(bob), ["websocket"]);
    assert.ok(tcp.flows.size <= 1, "each attempt comes from another port");
  });

  await step("pages on both transports get the same messages, more than flow control lets through at once", async () => {
    const texts = ["\ufeffwhat a night 好😀", ...numbered("x".repeat(4000), 100)];
    await publish(ada, texts);
    await publish(bob, ["it is"]);
    for (const page of [ada, bob]) await heard(page, [...texts, "it is"]);
    const history = (page) => page.evaluate(() => window.room.history({ limit: 200 }));
    assert.deepEqual(await history(ada), await history(bob));
    assert.deepEqual(await transports(ada), ["webtransport"]);
  });

  await step("bad commands have the same outcome on both transports", async () => {
    const outcomes = (page, endpoint) =>
      page.evaluate(
        async ({ endpoint, hash }) => {
          const socket = new (window.sdk.webTransport({ certificateHashes: [hash] }))(endpoint, "barrage.v1.json");
          const replies = new Map();
          socket.onmessage = ({ data }) => {
            for (const frame of data.split("\n").filter(Boolean).map(JSON.parse)) replies.get(frame.id)?.(frame);
          };
          const closed = new Promise((resolve) => (socket.onclose = resolve));
          await new Promise((resolve) => (socket.onopen = resolve));
          const outcomes = [];
          const publish = (order, text) => ({ publish: { room: "bad", key: `k${order}`, order, text } });
          for (const command of [
            { connect: {} },
            { join: { room: "bad" } },
            { history: { room: "bad", limit: 1.5 } },
            publish(1, "half \ud83d"),
            publish(2, "whole"),
            { dance: {} },
          ]) {
            const id = outcomes.length + 1;
            socket.send(JSON.stringify({ id, ...command }));
            outcomes.push((await new Promise((resolve) => replies.set(id, resolve))).error?.name ?? "ok");
          }
          socket.send(JSON.stringify({ id: 99, ...publish(3, "x".repeat(70_000)) }));
          return [...outcomes, (await closed).code];
        },
        { endpoint: `ws://${endpoint}/v1/ws`, hash: fingerprint },
      );
    const expected = ["ok", "ok", "malformed", "malformed", "ok", "unsupported", 4302];
    assert.deepEqual(await outcomes(bob, tcp.host), expected);
    assert.deepEqual(await outcomes(ada, udp.host), expected);
  });
  await Promise.all([ada.close(), bob.close()]);

  await step("when UDP dies in a session, no message is lost or doubled", async () => {
    const dying = await network(onlyUDP);
    const [eve, joe] = [await join("dying", [dying]), await join("dying", [tcp])];
    const [before, unanswered, missed, unsent] = ["before", "unanswered", "missed", "unsent"].map((word) => numbered(word, 5));
    await publish(eve, before);
    dying.passes.down = false; // the edge stores these, but Eve does not learn that
    const published = [publish(eve, unanswered)];
    await heard(joe, [...before, ...unanswered]);
    dying.passes.up = false;
    await publish(joe, missed);
    published.push(publish(eve, unsent));
    dying.passes.tcp = true;
    await Promise.all(published);
    for (const page of [eve, joe]) await heard(page, [...before, ...unanswered, ...missed, ...unsent]);
    assert.deepEqual(await transports(eve), ["webtransport", "websocket"]);
    await Promise.all([eve.close(), joe.close()]);
  });

  await step("a page that loses its edge uses WebTransport at the next one", async () => {
    const first = await network(onlyUDP);
    const page = await join("moving", [first, udp]);
    const [{ url: before }] = await connections(page);
    const [lost, next] = before.includes(first.host) ? [first, udp] : [udp, first];
    lost.passes.up = false;
    await publish(page, ["moved"]);
    lost.passes.up = true;
    assert.deepEqual((await connections(page)).at(-1), { transport: "webtransport", url: `https://${next.host}/v1/wt` });
    await page.close();
  });

  await step("tabs share one session, and another tab takes it over", async () => {
    const context = await browser.newContext();
    const [first, second] = [await join("tabs", [udp], { context }), await join("tabs", [udp], { context })];
    await publish(second, ["shared"]);
    await heard(first, ["shared"]);
    assert.deepEqual(await transports(first), ["webtransport"]);
    await first.close();
    await publish(second, ["alone"]);
    await heard(second, ["shared", "alone"]);
    assert.deepEqual(await transports(second), ["webtransport"]);
    await context.close();
  });

  await step("another certificate is refused, and the page falls back", async () => {
    const page = await join("pinned", [await network({ ...onlyUDP, tcp: true })], { hash: "00".repeat(32) });
    assert.deepEqual(await transports(page), ["websocket"]);
  });
  assert.deepEqual(complaints, []);
} finally {
  await browser.close();
  site.close();
  for (const network of relays) network.close();
}
console.log(`${passed.length} passed, 0 failed`);
