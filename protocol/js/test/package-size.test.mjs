// What a page has to load for the SDK: each entry bundled and minified as an application does it, and compressed.
import assert from "node:assert/strict";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { bundle } from "../scripts/bundle.mjs";

// Bytes.
const bars = { index: 8000, react: 1000, follow: 700, reactions: 700, share: 2000 };

for (const [entry, bar] of Object.entries(bars)) {
  test(`${entry} weighs at most ${bar} bytes`, async (t) => {
    const code = await bundle(`export * from "./${entry}.js"`, { external: ["react"] });
    const size = gzipSync(code, { level: 9 }).length;
    t.diagnostic(`${entry}: ${size} bytes gzip, ${Buffer.byteLength(code)} minified`);
    assert.ok(size <= bar, `${entry} has ${size} bytes: ${size - bar} above its bar`);
  });
}
