// A check against accidents, such as an import of the fake server. It is no reason to shorten code or to leave anything out.
import assert from "node:assert/strict";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { browserBundle, bundle } from "../scripts/bundle.mjs";

const maxBytes = 33_000;

/** What a page loads for an entry: bundled, minified and compressed. */
const size = async (entry) =>
  gzipSync(await bundle(`export * from "./${entry}.js"`, { external: ["react"] }), { level: 9 }).length;

test(`the main entry has at most ${maxBytes} bytes`, async (t) => {
  for (const entry of ["index", "react", "danmaku", "follow", "reactions", "share", "webtransport"])
    t.diagnostic(`${entry}: ${await size(entry)} bytes`);
  assert.ok((await size("index")) <= maxBytes);
});

test("users of the plain SDK download none of the element", async () => {
  assert.doesNotMatch(await browserBundle(), /barrage-chat/);
});

test("a bundler keeps the import that defines the element", async () => {
  assert.match(await bundle('import "@barrage-im/client/chat"'), /customElements\.define/);
});
