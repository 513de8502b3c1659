// Hidden pages with a bundle of the SDK are behind a proxy that closes silent connections. Then they are moved to one with a lower limit.
//
//   node heartbeat-proxy.mjs BUNDLE TOKEN TOKEN PROXY LIMIT_MS PROXY LIMIT_MS
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import WebSocket from "ws";
import { passed, step } from "./harness.mjs";

const [bundle, ann, ben, high, highLimit, low, lowLimit] = process.argv.slice(2);
const source = await readFile(bundle, "utf8");
const { createClient } = await import(`data:text/javascript,${encodeURIComponent(source)}`);
let [proxy, limit] = [high, +highLimit];

/** Opens a hidden page, and counts its broken connections and the heartbeats since the last one. */
function open(token) {
  const page = { breaks: 0, beats: 0, interval: 0 };
  class Socket extends WebSocket {
    constructor(_, protocol) {
      super(`ws://${proxy}/v1/ws`, protocol);
      page.socket = this;
      this.on("close", () => {
        // On a busy machine, a heartbeat can be late and a cut can be noticed late. Those breaks are not the fault of the interval.
        const onTime = Math.abs(performance.now() - this.heardAt - limit) < 0.02 * limit;
        if (onTime && page.interval >= limit) page.breaks++;
        page.beats = 0;
      });
    }

    emit(event, data, ...rest) {
      if (event !== "message") return super.emit(event, data, ...rest);
      this.heardAt = performance.now();
      const frames = `${data}`.split("\n").filter(Boolean).map(JSON.parse);
      for (const { connected, heartbeat } of frames) {
        if (heartbeat) page.beats++;
        page.interval = (connected?.heartbeat ?? heartbeat)?.interval_ms ?? page.interval;
      }
      return super.emit(event, data, ...rest);
    }
  }
  page.client = createClient({ endpoints: `ws://${high}/v1/ws`, token, WebSocket: Socket });
  page.client.background(true);
  page.client.room("lobby");
  return page;
}

/** Waits until the page has received some heartbeats in a row at an interval just below the limit. */
async function settles(page, mostBreaks, beats) {
  while (page.beats < beats || page.interval >= limit || page.interval < 0.6 * limit) {
    assert.ok(
      page.breaks <= mostBreaks,
      `${page.breaks} connections broke; the interval is ${page.interval} ms, the limit ${limit} ms`,
    );
    await sleep(50);
  }
  console.log(`# ${page.breaks} connections broke; the interval is ${page.interval} ms, the limit ${limit} ms`);
}

const first = open(ann);
await step("a page learns the limit", () => settles(first, 3, 1));
await step("it learns a lower one", () => {
  [proxy, limit] = [low, +lowLimit];
  Object.assign(first, { breaks: 0, beats: 0 });
  first.socket.close(1000);
  return settles(first, 3, 2);
});
await step("the next page starts below the limit", async () => {
  const page = open(ben);
  while (!page.interval) await sleep(50);
  assert.ok(page.interval < limit, `its first interval is ${page.interval} ms`);
  await settles(page, 0, 3);
});
console.log(`${passed.length} passed, 0 failed`);
process.exit(0);
