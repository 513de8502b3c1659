// The SDK runs in browsers that know ES2019 and nothing later. The compiler's `lib` restricts the sources to that; this tries the result.
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { createContext, runInContext } from "node:vm";
import { createServer } from "@barrage-im/client/testing";
import { transform } from "esbuild";
import { bundle } from "../scripts/bundle.mjs";

const later = `
  for (const name of ["at", "findLast", "findLastIndex", "toSorted", "toReversed", "toSpliced", "with"]) {
    delete Array.prototype[name];
    delete Object.getPrototypeOf(Uint8Array.prototype)[name];
  }
  for (const name of ["at", "matchAll", "replaceAll", "isWellFormed", "toWellFormed"]) delete String.prototype[name];
  for (const name of ["allSettled", "any", "withResolvers"]) delete Promise[name];
  for (const name of ["hasOwn", "groupBy"]) delete Object[name];
  for (const name of ["BigInt", "WeakRef", "FinalizationRegistry", "AggregateError"]) delete globalThis[name];
`;

test("no file that a browser loads has later syntax", async () => {
  const dist = readdirSync(new URL("../dist", import.meta.url), { recursive: true }).filter((name) => name.endsWith(".js"));
  for (const name of ["barrage.js", ...dist.map((name) => `dist/${name}`)]) {
    const code = readFileSync(new URL(`../${name}`, import.meta.url), "utf8");
    const [lowered, unchanged] = await Promise.all(["es2019", "esnext"].map((target) => transform(code, { target })));
    assert.ok(lowered.code === unchanged.code, name);
  }
});

test("it works without later additions to the standard library", async () => {
  const entries = ["index", "danmaku", "follow", "reactions", "share"].map((entry) => `export * from "./${entry}.js";`).join("");
  const sdk = await bundle(entries, { format: "iife", globalName: "sdk" });
  const server = createServer();
  server.room("lobby").role("ada", "moderator");
  for (const text of ["one", "two"]) server.room("lobby").publish(text, "eve");
  const globals = { WebSocket: server.WebSocket, setTimeout, clearTimeout, setInterval, clearInterval, AbortController };
  const program = `
    const client = sdk.createClient({ endpoints: "ws://test/v1/ws", token: "ada", WebSocket: sdk.share() });
    const room = client.room("lobby", { recent: 1 });
    const stop = sdk.follow(room, () => Date.now() + 1000);
    try {
      await room.older();
      await room.moderate({ action: "purge", user: "eve" });
      await room.publish({ text: "hello", data: new Uint8Array([1]) });
      await sdk.react(room, "heart");
      return room.messages.map((entry) => entry.status).join();
    } finally {
      stop();
      client.close();
    }`;
  assert.equal(await runInContext(`${later}${sdk}(async () => {${program}})()`, createContext(globals)), "gone,gone,sent");
});
