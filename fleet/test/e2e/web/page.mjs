// The smoke test of the page of "barrage dev". browser.mjs tests all of its features.
//
//   node page.mjs http://127.0.0.1:8080/
import assert from "node:assert/strict";
import { chatLine, confine, launch, passed, say, step } from "./harness.mjs";

const [url] = process.argv.slice(2);
assert.ok(url, "usage: node page.mjs URL");

const browser = await launch("--disable-quic");
try {
  const errors = [];
  // The page is animated and drawn in software, so a small window and few frames save CPU time.
  const context = await browser.newContext({ viewport: { width: 400, height: 600 }, reducedMotion: "reduce" });
  await context.addInitScript(() => {
    window.requestAnimationFrame = (draw) => setTimeout(() => draw(performance.now()), 500);
  });
  context.setDefaultTimeout(120_000); // other tests keep the CPUs busy
  await confine(context, url, errors);
  const open = async (name) => {
    const page = await context.newPage();
    page.on("pageerror", (e) => errors.push(`${name}: ${e.message}`));
    await page.goto(`${url}?room=smoke&name=${name}`);
    await page.locator(".live[data-phase=online]").waitFor({ state: "attached" });
    return page;
  };
  await step("a message reaches another visitor", async () => {
    const [ada, bob] = await Promise.all([open("Ada"), open("Bob")]);
    await say(ada, "hello from Ada");
    await chatLine(bob, "hello from Ada").waitFor();
    assert.deepEqual(errors, []);
  });
} finally {
  await browser.close();
}
console.log(`${passed.length} passed, 0 failed`);
