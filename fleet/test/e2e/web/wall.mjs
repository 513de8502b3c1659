// Runs the guide's sample for Server-Sent Events in Chromium, on a page of another origin, behind a proxy.
//
//   node wall.mjs SAMPLE EDGE PROXY RELAY
//
// The last three are addresses. The proxy forwards to RELAY, where this script passes connections on to the edge or refuses
// them. TOKEN is that of a back end. BARRAGE is the program, which finds the server through an operator's variables.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import net from "node:net";
import { launch, passed, step } from "./harness.mjs";

const [sample, edge, proxy, relayAddress] = process.argv.slice(2);
const portOf = (address) => Number(address.split(":")[1]);
const events = `http://${proxy}/v1/rooms/wall/events`;

const relayed = new Set();
const relay = net.createServer((from) => {
  const to = net.connect(portOf(edge), "127.0.0.1");
  relayed.add(from);
  from.pipe(to).pipe(from);
  for (const side of [from, to]) side.on("error", () => {}).on("close", () => [from, to].map((s) => s.destroy()));
});
const startRelay = () => once(relay.listen(portOf(relayAddress), "127.0.0.1"), "listening");
const stopRelay = () => {
  relay.close();
  for (const socket of relayed) socket.destroy();
};

async function call(path, body) {
  const headers = { Authorization: `Bearer ${process.env.TOKEN}` };
  const response = await fetch(`http://${edge}/v1/rooms/wall/${path}`, { method: "POST", headers, body: JSON.stringify(body) });
  assert.equal(response.status, 200, await response.clone().text());
  return response.json();
}
const say = (as, text) => call("messages", { as, text });
const token = async () => (await fetch(`http://${edge}/dev/token?user=wall`)).text();

let tokenFailures = 1;
const site = createServer(async (request, response) => {
  if (request.url === "/wall.js") response.setHeader("Content-Type", "text/javascript").end(await readFile(sample));
  else if (request.url !== "/token") response.setHeader("Content-Type", "text/html").end("<title>wall</title>");
  else if (tokenFailures-- > 0) request.destroy();
  else response.end(await token());
});
await once(site.listen(0, "127.0.0.1"), "listening");
await startRelay();

const browser = await launch();
const page = await browser.newPage();
page.setDefaultTimeout(60_000);
await page.goto(`http://127.0.0.1:${site.address().port}/`);
const shows = (texts) => page.waitForFunction((want) => window.lines.map((m) => m.text).join(" ") === want, texts);

await step("it shows recent messages, but not retracted ones", async () => {
  await say("ann", "one");
  await call("moderation", { action: "retract", seq: (await say("eve", "bad")).seq });
  await page.evaluate(async (url) => {
    const { watch } = await import("/wall.js");
    window.lines = [];
    watch(url, async () => (await fetch("/token")).text(), {
      add: (message) => window.lines.push(message),
      remove: (which) => (window.lines = window.lines.filter((m) => !which(m))),
      status: (text) => (window.note = text),
    });
  }, events);
  await say("eve", "spam");
  await shows("one spam");
});

await step("after a proxy's 502 it has every message once, and the purge", async () => {
  stopRelay();
  assert.equal((await fetch(events)).status, 502);
  await page.waitForEvent("requestfailed", (request) => request.url().includes("after=") && !request.url().endsWith("after="));
  await say("ann", "two");
  await call("moderation", { action: "purge", user: "eve" });
  await startRelay();
  await say("ann", "three");
  await shows("one two three");
  assert.equal(await page.evaluate(() => window.note), "");
});

await step("after a gap it shows the recent messages", async () => {
  await page.route("**/events?*", (route) =>
    route.continue({
      url: route
        .request()
        .url()
        .replace(/after=\w+/, "after=zzzz"),
    }),
  );
  await page.evaluate(() => window.lines.push({ text: "stale" }));
  stopRelay();
  await startRelay();
  await say("ann", "four");
  await shows("one two three four");
  await page.unrouteAll();
});

await step("a page may send its token in a header, and cookies", async () => {
  const first = await page.evaluate(
    async ([url, bearer]) => {
      const response = await fetch(url, {
        headers: { Authorization: `Bearer ${bearer}`, "Last-Event-ID": "" },
        credentials: "include",
      });
      return new TextDecoder().decode((await response.body.getReader().read()).value);
    },
    [events, await token()],
  );
  assert.match(first, /event: joined/);
});

await step("it shows nothing of a deleted room", async () => {
  execFileSync(process.env.BARRAGE, ["room", "delete", "wall", "--yes"]);
  await say("ann", "five");
  await shows("five");
});

await browser.close();
stopRelay();
site.close();
console.log(`${passed.length} passed, 0 failed`);
