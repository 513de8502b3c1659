import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { listFile, offered } from "./released.mjs";

test("the package still offers everything that was released", async () => {
  const present = new Set(await offered());
  const released = readFileSync(listFile, "utf8").trim().split("\n");
  assert.deepEqual(
    released.filter((line) => !present.has(line)),
    [],
    "these lines of docs/released/npm.txt are no longer true",
  );
});
