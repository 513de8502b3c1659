import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { chatList, npmList } from "./released.mjs";

async function assertKept({ file, offered }) {
  const present = new Set(await offered());
  const released = readFileSync(file, "utf8").trim().split("\n");

  const lost = released.filter((line) => !present.has(line));
  assert.deepEqual(lost, [], `these lines of ${file.pathname} are no longer true`);
}

test("the package still offers everything that was released", () => assertKept(npmList));

test("the chat element still offers everything that was released", () => assertKept(chatList));
