// biome-ignore-all lint/correctness/noUndeclaredVariables: functions for `evaluate` run in the page, which has more
// The life of pages in a real browser: in the background, frozen, offline, in the back/forward cache, refreshed, and in many tabs.
//
//   node life.mjs http://127.0.0.1:8080/
//
// The address is that of a running "barrage dev". Whatever happens, each page must have got every message once and in order.
import assert from "node:assert/strict";
import { createClient } from "@barrage-im/client";
import WebSocket from "ws";
import { launch } from "./chromium.mjs";
import { gate } from "./gate.mjs";

const [url, only = ""] = process.argv.slice(2);
assert.ok(url, "usage: node life.mjs URL [words of a step]");

const chat = `<!doctype html><title>chat</title><script type="module">
  import { createClient } from "/dist/index.js";
  import { share } from "/dist/share.js";
  const query = new URLSearchParams(location.search);
  const sockets = [];
  const Real = WebSocket;
  globalThis.WebSocket = class extends Real {
    constructor(...args) {
      super(...args);
      sockets.push(this);
    }
  };
  const client = createClient({
    endpoints: "/",
    token: "anonymous:" + query.get("user"),
    WebSocket: query.has("share") ? share() : undefined,
  });
  const room = client.room(query.get("room"));
  const got = [];
  const gaps = [];
  const life = [];
  room.on("message", (message) => got.push(message.text));
  room.on("gap", (gap) => gaps.push(gap));
  addEventListener("pageshow", (event) => life.push(event.persisted));
  Object.assign(globalThis, { client, room, got, gaps, life, sockets });
</script>`;
const server = await gate(url, { "/chat": chat, "/elsewhere": "<title>elsewhere</title>" });
const { context, close } = await launch();

let number = 0;
let name = "";
let bob;
const bobs = createClient({ endpoints: url, token: "anonymous:bob", WebSocket, storage: false });

const until = async (holds, what, within = 60_000) => {
  const began = Date.now();
  while (!(await holds())) {
    if (Date.now() - began > within) throw new Error(`waited in vain: ${what}`);
    await new Promise((done) => setTimeout(done, 25));
  }
  return Date.now() - began;
};
const open = async (user, more = "") => {
  const page = await context.newPage();
  page.on("pageerror", (error) => console.log(`# ${user}: ${error.stack}`));
  await page.goto(`${server.url}/chat?room=${name}&user=${user}${more}`);
  await until(() => page.evaluate(() => globalThis.room?.state.phase === "joined"), `${user} joins`);
  return page;
};
const has = (page, text) => until(() => page.evaluate((text) => got.includes(text), text), `"${text}" comes`);
/** What the page got is what the room has, from the page's first message on. */
const complete = async (page) => {
  const [got, gaps, all] = await page.evaluate(async () => {
    for (;;) {
      try {
        const { messages } = await room.history({ limit: 1000 });
        return [got, gaps, messages.map((m) => m.text)];
      } catch (error) {
        if (error.code !== "rate_limited") throw error; // a user may read so many pages, in however many tabs
        await new Promise((resolve) => setTimeout(resolve, error.retryAfter));
      }
    }
  });
  assert.deepEqual(gaps, []);
  assert.deepEqual(got, all.slice(all.indexOf(got[0])));
  return all;
};
const cdp = async (page, method, params) => {
  const session = await page.createCDPSession();
  return { then: undefined, result: await session.send(method, params), session };
};
const holder = async (pages) => {
  for (const page of pages) if (await page.evaluate(() => sockets.some((socket) => socket.readyState === 1))) return page;
};

/** What a page knows, for the reader of a failure. */
const tell = async (page) => {
  const known = await Promise.race([
    page.evaluate(() => ({
      hidden: document.hidden,
      state: globalThis.client?.state,
      room: globalThis.room?.state,
      got: globalThis.got?.slice(-5),
      gaps: globalThis.gaps,
      sockets: globalThis.sockets?.map((socket) => socket.readyState),
    })),
    new Promise((done) => setTimeout(done, 2000, "does not answer")),
  ]);
  console.log(`# ${JSON.stringify(known)}`);
};

let passed = 0;
let failed = 0;
const step = async (what, run) => {
  if (!what.includes(only)) return;
  name = `life-${process.pid}-${++number}`;
  bob = bobs.room(name);
  try {
    const figure = await run();
    passed++;
    console.log(`ok - ${what}${figure ? ` (${figure})` : ""}`);
  } catch (error) {
    failed++;
    console.log(`not ok - ${what}\n${error.stack}\n# ${server.connections} connections`);
    for (const page of (await context.pages()).slice(1)) await tell(page).catch(() => {});
  }
  server.up();
  bob.leave();
  for (const page of (await context.pages()).slice(1)) await page.close().catch(() => {});
};

await step("in the background messages keep coming, on the same connection", async () => {
  const ada = await open("ada");
  const front = await context.newPage();
  await until(() => ada.evaluate(() => document.hidden), "the page is hidden");
  for (const i of [1, 2, 3]) await bob.publish(`unseen ${i}`);
  await has(ada, "unseen 3");
  assert.equal(await ada.evaluate(() => sockets.length), 1);
  await ada.bringToFront();
  await until(() => ada.evaluate(() => room.messages.length === 3), "the list shows them");
  await complete(ada);
  await front.close();
});

await step("a frozen page has no connection, and goes on where it was", async () => {
  const ada = await open("ada");
  await bob.publish("before");
  await has(ada, "before");
  await context.newPage();
  await until(() => ada.evaluate(() => document.hidden), "the page is hidden");
  const { session } = await cdp(ada, "Page.setWebLifecycleState", { state: "frozen" });
  await until(() => server.connections === 0, "the connection is closed");
  for (const i of [1, 2, 3]) await bob.publish(`frozen ${i}`);
  await session.send("Page.setWebLifecycleState", { state: "active" });
  await has(ada, "frozen 3");
  await complete(ada);
});

await step("offline: what is written then is sent later, once, and nothing is missed", async () => {
  const ada = await open("ada");
  await bob.publish("before");
  await has(ada, "before");
  const conditions = { latency: 0, downloadThroughput: -1, uploadThroughput: -1 };
  const { session } = await cdp(ada, "Network.enable");
  await session.send("Network.emulateNetworkConditions", { offline: true, ...conditions });
  server.down();
  await until(() => ada.evaluate(() => client.state.phase !== "online"), "the page says that it is offline");
  await ada.evaluate(() => {
    globalThis.written = room.publish("written offline");
  });
  await bob.publish("meanwhile");
  server.up();
  await session.send("Network.emulateNetworkConditions", { offline: false, ...conditions });
  const took = await has(ada, "written offline");
  await ada.evaluate(() => globalThis.written);
  const all = await complete(ada);
  assert.deepEqual(all.sort(), ["before", "meanwhile", "written offline"]);
  return `${took} ms after the network was back`;
});

await step("a connection that is dead without a word is found when somebody looks at the page", async () => {
  const ada = await open("ada");
  await context.newPage();
  await until(() => ada.evaluate(() => document.hidden), "the page is hidden");
  server.hold(true);
  await bob.publish("lost on its way");
  await ada.bringToFront();
  const took = await has(ada, "lost on its way");
  await complete(ada);
  return `${took} ms`;
});

await step("back and forward: the page comes out of the cache and goes on", async () => {
  const ada = await open("ada");
  await bob.publish("before");
  await has(ada, "before");
  await ada.goto(`${server.url}/elsewhere`);
  await until(() => server.connections === 0, "the connection is closed");
  await bob.publish("while away");
  await ada.goBack();
  await until(() => ada.evaluate(() => globalThis.life?.includes(true)), "the page was in the cache");
  await has(ada, "while away");
  await complete(ada);
});

await step("a refresh shows the recent messages again, and finishes publishes that had no answer", async () => {
  let ada = await open("ada");
  await bob.publish("before");
  await has(ada, "before");
  server.hold(); // the edge hears the page, and not the other way round
  await ada.evaluate(() => void room.publish("not answered"));
  await until(() => bob.messages.some((m) => m.text === "not answered"), "the message is in the room");
  await ada.evaluate(() => void room.publish("not answered either"));
  await until(() => bob.messages.some((m) => m.text === "not answered either"), "the second one, too");
  server.down();
  await ada.evaluate(() => void room.publish("not sent"));
  await new Promise((done) => setTimeout(done, 300));
  server.up();
  await ada.reload();
  await has(ada, "not sent");
  assert.deepEqual(await complete(ada), ["before", "not answered", "not answered either", "not sent"]);
  await until(() => ada.evaluate(() => room.messages.every((entry) => entry.status === "sent")), "all are sent");
  await until(() => ada.evaluate(() => !Object.values(sessionStorage).join().includes("not ")), "nothing of them is kept");

  server.down();
  await ada.evaluate(() => void room.publish("written by ada"));
  await new Promise((done) => setTimeout(done, 300));
  server.up();
  await ada.goto(`${server.url}/chat?room=${name}&user=eve`);
  await has(ada, "not sent");
  await bob.publish("the end");
  await has(ada, "the end");
  // On a slow machine, the first page may have sent it before it was left.
  assert.ok(!bob.messages.some(({ sender }) => sender === "eve"), "another user does not send it");
  ada = undefined;
});

await step("two tabs share a connection, and each goes on when the other is closed", async () => {
  const [one, two] = [await open("ada", "&share"), await open("ada", "&share")];
  assert.equal(server.connections, 1);
  await one.evaluate(() => room.publish("from one"));
  await two.evaluate(() => room.publish("from two"));
  for (const page of [one, two]) {
    await has(page, "from two");
    await complete(page);
  }
  const first = await holder([one, two]);
  const other = first === one ? two : one;
  await first.close();
  await bob.publish("after the end");
  const took = await has(other, "after the end");
  await complete(other);
  assert.equal(server.connections, 1);
  return `${took} ms without a connection`;
});

await step("the tab with the connection rests in the back/forward cache: the other goes on, and then both", async () => {
  const tabs = [await open("ada", "&share"), await open("ada", "&share")];
  const first = await holder(tabs);
  await bob.publish("before");
  await has(first, "before");
  await first.goto(`${server.url}/elsewhere`);
  await bob.publish("while away");
  await has(tabs[0] === first ? tabs[1] : tabs[0], "while away");
  await first.goBack();
  await until(() => first.evaluate(() => globalThis.life?.includes(true)), "the page was in the cache");
  for (const tab of tabs) {
    await has(tab, "while away");
    await complete(tab);
  }
  assert.equal(server.connections, 1);
});

await step("the tab with the connection is frozen, another crashes: the others take over", async () => {
  const tabs = [];
  for (let i = 0; i < 4; i++) tabs.push(await open("ada", "&share"));
  const figures = [];
  const after = async (text) => {
    const began = Date.now();
    await bob.publish(text);
    for (const tab of tabs) {
      await has(tab, text);
      await complete(tab);
    }
    figures.push(`${Date.now() - began} ms`);
    assert.equal(server.connections, 1);
  };
  const frozen = await holder(tabs);
  tabs.splice(tabs.indexOf(frozen), 1);
  await tabs[0].bringToFront();
  await until(() => frozen.evaluate(() => document.hidden), "it is hidden");
  const { session } = await cdp(frozen, "Page.setWebLifecycleState", { state: "frozen" });
  await after("after the freeze");
  const crashed = await holder(tabs);
  tabs.splice(tabs.indexOf(crashed), 1);
  void cdp(crashed, "Page.crash").catch(() => {});
  await new Promise((done) => crashed.on("error", done));
  await after("after the crash");
  await session.send("Page.setWebLifecycleState", { state: "active" });
  tabs.push(frozen);
  await after("all together again");
  return figures.join(", ");
});

await step("thirty tabs share a connection", async () => {
  const tabs = [];
  while (tabs.length < 30) tabs.push(...(await Promise.all(Array.from({ length: 5 }, () => open("ada", "&share")))));
  // One that was too busy to answer in time is shared again as soon as it does.
  await until(() => server.connections === 1, "one connection");
  await Promise.all(tabs.map((tab, i) => tab.evaluate((text) => room.publish(text), `from tab ${i}`)));
  await bob.publish("the last");
  for (const tab of tabs) await has(tab, "the last");
  for (const tab of tabs) assert.equal((await complete(tab)).length, 31);
  const first = await holder(tabs);
  tabs.splice(tabs.indexOf(first), 1);
  const began = Date.now();
  await first.close();
  await bob.publish("after the end");
  for (const tab of tabs) await has(tab, "after the end");
  const took = Date.now() - began;
  for (const tab of tabs) await complete(tab);
  assert.equal(server.connections, 1);
  return `all 29 go on ${took} ms after the tab with the connection was closed`;
});

bobs.close();
server.close();
await close();
console.log(`${passed} passed, ${failed} failed`);
process.exit(failed ? 1 : 0);
