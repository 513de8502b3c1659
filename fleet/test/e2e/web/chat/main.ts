// Drives <barrage-chat> in a browser, against a real "barrage serve", on a page with a strict Content Security Policy.
//
//   main.ts chromium|firefox BARRAGE
//
// BARRAGE_CHAT_ONLY selects scenarios by a regular expression. BARRAGE_CHAT_SCREENSHOTS names a folder for pictures.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { passed, step } from "../harness.mjs";
import { launchBrowser } from "./browser.js";
import { busy } from "./busy.js";
import { moderating } from "./moderating.js";
import { pages } from "./pages.js";
import { phone } from "./phone.js";
import { reading } from "./reading.js";
import { scrolling } from "./scrolling.js";
import { Server } from "./server.js";
import { Site } from "./site.js";
import { small } from "./small.js";
import { states } from "./states.js";
import { video } from "./video.js";
import { narrow, Viewer } from "./viewer.js";
import { writing } from "./writing.js";

const [browserName, program] = process.argv.slice(2);
assert.ok(browserName && program, "usage: main.ts chromium|firefox BARRAGE");

const only = new RegExp(process.env.BARRAGE_CHAT_ONLY ?? "");
const scenarios = Object.entries({
  ...reading,
  ...moderating,
  ...busy,
  ...scrolling,
  ...writing,
  ...states,
  ...video,
  ...pages,
  ...small,
  ...(browserName === "chromium" && phone),
}).filter(([name]) => only.test(name));
assert.ok(scenarios.length > 0, `no scenario matches ${only}`);

const folder = mkdtempSync(join(tmpdir(), "barrage-chat-"));
process.on("exit", () => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));

const [server, browser] = await Promise.all([Server.create(resolve(program), folder), launchBrowser(browserName, folder)]);
const site = new Site(server);
await site.start();

const page = await browser.newPage();
page.setDefaultTimeout(120_000);
await page.setViewport(narrow);
const viewer = new Viewer(page, site, browserName);

// Each failure costs a timeout, so CI stops at the first. A selection is for debugging, and runs to its end.
let failed = 0;
for (const [i, [name, run]] of scenarios.entries()) {
  try {
    await step(name, async () => {
      await run({ viewer, server, site, room: `live:${i}` });
      assert.deepEqual(await page.evaluate(() => complaints), [], "the page has errors, or has broken its policy");
      await page.evaluate(() => localStorage.clear());
    });
  } catch (error) {
    failed++;
    console.log(`not ok - ${name}\n`, error, "\nthe element shows:", await viewer.texts("frame").catch(String));
    if (!process.env.BARRAGE_CHAT_ONLY) break;
  }
  server.closeClients();
}

if (failed > 0) console.log(`the server's log ends with:\n${server.log.slice(-2000)}`);
await browser.close();
site.close();
await server.kill();

console.log(`${passed.length} passed, ${failed} failed`);
process.exitCode = failed > 0 ? 1 : 0;
