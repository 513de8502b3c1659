// Plays public chat logs to a signed-out viewer on a slow phone. "make bench-chat" runs it.
//
//   bench.ts BARRAGE TEXTS MINUTES [flying]
//
// With "flying", the chat also flies over a video.
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Page } from "puppeteer-core";
import { launchBrowser } from "./browser.js";
import { Server } from "./server.js";
import { Site } from "./site.js";
import { until } from "./until.js";

const messagesPerSecond = 100;
const cpuSlowdown = 4;
const phone = { width: 390, height: 844, deviceScaleFactor: 2, isMobile: true, hasTouch: true };
const room = "bench:chat";

/** All in milliseconds. */
const reportInterval = 60_000;
const sampleInterval = 250;
const keyInterval = 200;

/** The logs of docs/results/spam.md that are plain text. Together they last for ten minutes. */
const logs = {
  // [2017-10-25 01:44:47 UTC] ann: hello
  "twitch_chat/twitchlogs.txt": /^\[.{19} UTC\] (?<name>\S+): (?<text>[^\r\n]+)/gm,
  // 2022-04-05 02:47:14,225 - chat_count:2 [channel] [ann] hello
  "TwitchAutoClipper/channel_logs/imreallyimportant_chat.log": /^.{23} - \S+ \[\S+\] \[(?<name>\S+)\] (?<text>[^\r\n]+)/gm,
  // Lines of text without names, under headers such as TIME0:2ONLINE1.
  "bilibili-Vtuber-danmaku/14917277/2019-5-11.txt": /^(?!TIME\d|SPEAKERNUM)(?<text>[^\r\n]+)/gm,
};

interface Line {
  name?: string;
  text: string;
}

/** Mixes the logs evenly, so that all minutes are alike and can be compared. */
function readLogs(folder: string): Line[] {
  const placed = Object.entries(logs).flatMap(([path, pattern]) => {
    const matches = [...readFileSync(join(folder, path), "utf8").matchAll(pattern)];
    return matches.map((match, i) => ({ place: i / matches.length, line: match.groups as unknown as Line }));
  });
  return placed.sort((a, b) => a.place - b.place).map(({ line }) => line);
}

/** What the page has measured since the last report, in milliseconds. */
interface Samples {
  ages: number[];
  keys: number[];
}

declare const samples: Samples;

/** Runs in the page. Each sender's name ends with the time at which the message was due. */
function measure(sampleInterval: number): void {
  const measured: Samples = { ages: [], keys: [] };
  Object.assign(window, { samples: measured });
  const root = document.querySelector("barrage-chat")?.shadowRoot as ShadowRoot;
  const afterPaint = (call: () => void) => requestAnimationFrame(() => setTimeout(call));

  setInterval(() => {
    const newest = [...root.querySelectorAll("[part~=message] [part~=name]")].at(-1);
    const due = Number(newest?.textContent?.match(/\d{13}/)?.[0]);
    if (due) afterPaint(() => measured.ages.push(Date.now() - due));
  }, sampleInterval);

  // An event's timestamp is from before it waited for the main thread.
  const measureKey = ({ timeStamp }: Event) => afterPaint(() => measured.keys.push(performance.now() - timeStamp));
  addEventListener("keydown", measureKey, { capture: true });
}

/** Keeps to the schedule whatever the responses take, so a slow server makes lines older and not fewer. */
async function play(server: Server, lines: Line[], seconds: number): Promise<void> {
  const start = Date.now();
  const pending = new Set<Promise<unknown>>();

  for (let i = 0; i < seconds * messagesPerSecond; i++) {
    const due = start + (i * 1000) / messagesPerSecond;
    if (due > Date.now()) await sleep(due - Date.now());

    const { name = `viewer${i % 5000}`, text } = lines[i % lines.length] as Line;
    const request: Promise<unknown> = server
      .publish(room, { as: name, name: `${name} ${due}`, text })
      .then(() => pending.delete(request));
    pending.add(request);
  }
  await Promise.all(pending);
}

/** A signed-out viewer cannot send, but can write a draft. */
async function type(page: Page, end: number): Promise<void> {
  for (let i = 0; Date.now() < end; i++) {
    await page.keyboard.press(i % 40 < 20 ? "a" : "Backspace");
    await sleep(keyInterval);
  }
}

function percentiles(values: number[]): string {
  assert.ok(values.length > 0, "the page has measured nothing");
  const sorted = values.toSorted((a, b) => a - b);
  return [0.5, 0.99, 1].map((share) => Math.round(sorted[Math.ceil(share * sorted.length) - 1] as number)).join(" / ");
}

async function report(page: Page, start: number, end: number): Promise<void> {
  const devTools = await page.createCDPSession();
  console.log("| second | age of the newest line, ms (median / p99 / max) | key to paint, ms | heap, MB | DOM nodes |");
  console.log("|---|---|---|---|---|");

  for (let from = start; from < end; from += reportInterval) {
    const to = Math.min(end, from + reportInterval);
    await sleep(Math.max(0, to - Date.now()));
    const { ages, keys } = await page.evaluate(() => ({ ages: samples.ages.splice(0), keys: samples.keys.splice(0) }));

    // The pause of this collection counts against the next minute.
    await devTools.send("HeapProfiler.collectGarbage");
    const { JSHeapUsedSize = 0, Nodes } = await page.metrics();
    const cells = [(to - start) / 1000, percentiles(ages), percentiles(keys), (JSHeapUsedSize / 1e6).toFixed(1), Nodes];
    console.log(`| ${cells.join(" | ")} |`);
  }
}

const [program, texts, minutes, flying] = process.argv.slice(2);
const seconds = Math.round(Number(minutes) * 60);
assert.ok(program && texts && seconds > 0, "usage: bench.ts BARRAGE TEXTS MINUTES [flying]");
const lines = readLogs(texts);

const folder = mkdtempSync(join(tmpdir(), "barrage-chat-"));
const server = await Server.create(resolve(program), folder);
const site = new Site(server);
site.user = { id: "visitor", role: "visitor" };
site.emoteCodes = ["Kappa", "LUL", "PogChamp", "Kreygasm", "BibleThump", "4Head", "<3", ":)"];
await site.start();

const browser = await launchBrowser("chromium", folder, { animated: true });
try {
  const page = await browser.newPage();
  await page.setViewport(phone);
  await page.goto(`${site.url}/?room=${room}${flying ? "&video=video" : ""}`);
  await server.publish(room, { as: "host", text: "welcome" });
  await until("the viewer has joined", () => page.$("barrage-chat >>> [part~=message]"));
  await page.focus("barrage-chat >>> [part~=input]");
  await page.emulateCPUThrottling(cpuSlowdown);
  await page.evaluate(measure, sampleInterval);

  const start = Date.now();
  const end = start + seconds * 1000;
  await Promise.all([play(server, lines, seconds), type(page, end), report(page, start, end)]);
} catch (error) {
  // Stopping the server fails the pending requests, which would hide this error.
  console.error(error);
  process.exitCode = 1;
} finally {
  await browser.close();
  site.close();
  await server.kill();
  rmSync(folder, { recursive: true, force: true });
}
