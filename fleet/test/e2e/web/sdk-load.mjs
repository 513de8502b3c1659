// Publishers and readers on the JavaScript SDK, half of them in Node and half in a page of Chromium, for a test that
// kills servers meanwhile. It is told what to do on standard input, one line of JSON each:
//
//   {endpoints, module, members, pages, pause, seed, begin}   begin; module is the SDK's address at an edge
//   {quiet: true}                                   stop publishing
//   {heads: {ROOM: SEQ}, file}                      read to the end, write the history to file
//
// and answers each by a line, with counts of messages in between.
//
// With {endpoints, members, video, trace} as the first line, all are viewers in Node that follow a video, which is paused at
// that time. Package fleet/bench/crowd then gives the commands {say: true} and {disconnect: N}, and reads their status.
import { readFile, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { createInterface } from "node:readline";
import { createClient, follow } from "../../../../protocol/js/barrage.js";
import { crowd } from "./sdk-crowd.mjs";

const answer = (line) => console.log(JSON.stringify(line));
const input = createInterface({ input: process.stdin });
const lines = input[Symbol.asyncIterator]();
const told = async () => JSON.parse((await lines.next()).value);

const { begin, pages, module, members, video, trace, ...options } = await told();
if (video) await view();

// The history began between these two moments: what is sent is noted with the later one, so that it does not seem late.
const [earliest, latest] = begin.map(BigInt);
const clock = {
  before: () => Number(process.hrtime.bigint() - latest),
  after: () => Number(process.hrtime.bigint() - earliest),
};
const node = crowd(createClient, { ...options, members, clock });

const source = await readFile(new URL("sdk-crowd.mjs", import.meta.url));
const server = createServer(({ url }, response) => {
  const script = url === "/sdk-crowd.mjs";
  response.setHeader("Content-Type", script ? "text/javascript" : "text/html").end(script ? source : "<!doctype html>");
});
await new Promise((ready) => server.listen(0, "127.0.0.1", ready));
const { launch } = await import("./harness.mjs"); // viewers need no npm packages
const browser = await launch();
input.on("close", async () => {
  await browser.close();
  process.exit(); // sockets and timers of the clients are of no use any more
});
const page = await browser.newPage();
page.on("pageerror", (error) => console.error(error));
await page.goto(`http://127.0.0.1:${server.address().port}/`);

// The page's clock began at another moment. Of ten questions the quickest says best when that was.
let start = [Number.NEGATIVE_INFINITY, Number.POSITIVE_INFINITY];
for (let i = 0; i < 10; i++) {
  const before = clock.before();
  const there = (await page.evaluate(() => performance.now())) * 1e6;
  const after = clock.after();
  if (after - before < start[1] - start[0]) start = [before - there, after - there];
}
await page.evaluate(
  async ({ module, start, options }) => {
    const [{ createClient }, { crowd }] = await Promise.all([import(module), import("/sdk-crowd.mjs")]);
    const [before, after] = start.map((zero) => () => zero + performance.now() * 1e6);
    window.crowd = crowd(createClient, { ...options, clock: { before, after } });
  },
  { module, start, options: { ...options, members: pages, seed: options.seed + 1 } },
);
answer({ started: true });

const timer = setInterval(async () => {
  const there = await page.evaluate(() => window.crowd.counts());
  const here = node.counts();
  answer({ node: here.acked, page: there.acked, sent: here.sent + there.sent });
}, 200);

await told();
await Promise.all([node.quiet(), page.evaluate(() => window.crowd.quiet())]);
answer({ quiet: true });

const { heads, file } = await told();
const behind = await Promise.all([node.end(heads), page.evaluate((heads) => window.crowd.end(heads), heads)]);
clearInterval(timer);
const events = [...node.events(), ...(await page.evaluate(() => window.crowd.events()))];
await writeFile(file, events.map((event) => `${JSON.stringify(event)}\n`).join(""));
answer({ behind: behind.flat(), written: true });

/** Runs the viewers, and exits when the input ends. */
async function view() {
  const counts = { pages: 0, publishes: 0 };
  const requests = [];
  const sockets = new Set();
  class CountingSocket extends WebSocket {
    constructor(...args) {
      super(...args);
      if (trace) this.addEventListener("message", () => requests.push('{"connected":{}}'), { once: true });
    }

    send(text) {
      const frame = JSON.parse(text);
      if (frame.connect) sockets.add(this);
      if (frame.history) counts.pages++;
      if (frame.publish) counts.publishes++;
      if (trace) requests.push(text);
      super.send(text);
    }
  }

  const clock = { before: () => 0, after: () => 0 }; // nobody checks the history
  const prepare = (room) => follow(room, () => video);
  const groups = [];
  const total = (name) => groups.reduce((sum, group) => sum + { ...group.seen(), ...group.counts() }[name], 0);
  setInterval(
    () => answer({ ...counts, joined: total("joined"), filled: total("filled"), stored: total("acked"), requests }),
    100,
  );

  // One thread does all handshakes. If all viewers began at once, their attempts would time out together.
  const groupSize = 20;
  for (let started = 0; started < members.length; started += groupSize) {
    while (total("joined") < started) await new Promise((wake) => setTimeout(wake, 20));
    const group = members.slice(started, started + groupSize);
    groups.push(crowd(createClient, { ...options, members: group, clock, prepare, WebSocket: CountingSocket }));
  }

  for await (const line of lines) {
    const { say, disconnect = 0 } = JSON.parse(line);
    if (say) for (const group of groups) group.say();
    for (const socket of [...sockets].slice(0, disconnect)) {
      sockets.delete(socket);
      socket.close();
    }
  }
  process.exit();
}
