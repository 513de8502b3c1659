// A Chromium whose tabs live as a user's do: they are hidden behind one another, freeze, and rest in the back/forward cache. So it
// is driven by Puppeteer, without that one's flags: Playwright keeps every page visible.
import { spawn } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { chromiumFlags, chromiumPath } from "../../../../fleet/test/e2e/web/harness.mjs";

const e2e = new URL("../../../../fleet/test/e2e/web/package.json", import.meta.url);
const { connect } = createRequire(e2e)("puppeteer-core");

export async function launch() {
  const profile = await mkdtemp(join(tmpdir(), "barrage-life-"));
  const child = spawn(
    chromiumPath,
    [
      ...chromiumFlags,
      "--headless=new",
      "--disable-quic",
      "--remote-debugging-port=0",
      `--user-data-dir=${profile}`,
      "about:blank",
    ],
    { stdio: ["ignore", "ignore", "pipe"] },
  );
  const ended = new Promise((done) => child.on("exit", done));
  const address = await new Promise((done, fail) => {
    let said = "";
    child.on("error", fail);
    child.on("exit", () => fail(new Error(`Chromium has ended: ${said}`)));
    child.stderr.on("data", (data) => {
      said = (said + data).slice(-4000);
      const found = /DevTools listening on (\S+)/.exec(said);
      if (found) done(found[1]);
    });
  });
  const browser = await connect({ browserWSEndpoint: address, defaultViewport: null });
  return {
    context: browser.defaultBrowserContext(),
    async close() {
      await browser.close().catch(() => {});
      child.kill();
      await ended;
      await rm(profile, { recursive: true, force: true, maxRetries: 5 });
    },
  };
}
