// The guide's code is right: its TypeScript compiles, its example of a test passes. guide-samples.test.mjs runs the
// samples.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { cp, mkdir, mkdtemp, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { block, blocks } from "../scripts/guide.mjs";

const root = fileURLToPath(new URL("..", import.meta.url));
let dir;

// Without this variable Node runs a test inside a test as a program of its own.
const { NODE_TEST_CONTEXT: _, ...env } = process.env;

const run = (command, args) =>
  promisify(execFile)(command, args, { cwd: dir, env }).catch(({ message, stdout }) => assert.fail(`${message}\n${stdout}`));

before(async () => {
  dir = await mkdtemp(join(tmpdir(), "barrage-guide-"));
  await mkdir(join(dir, "node_modules/@barrage-im"), { recursive: true });
  await symlink(root, join(dir, "node_modules/@barrage-im/client"));
  await symlink(join(root, "node_modules/@types"), join(dir, "node_modules/@types"));
});

after(() => rm(dir, { recursive: true, force: true }));

test("the guide's TypeScript examples compile", async () => {
  const typed = blocks.filter(({ language }) => /^tsx?$/.test(language));
  assert.ok(typed.length >= 9, `only ${typed.length} blocks are TypeScript`);
  for (const [i, { language, code }] of typed.entries()) {
    const title = code.trim().split("\n").at(-1).replace(/\W+/g, "-").slice(0, 40);
    await writeFile(join(dir, `${i}-${title}.${language}`), `${code}\nexport {};\n`);
  }
  await cp(join(root, "test/guide"), dir, { recursive: true });
  await run(join(root, "node_modules/.bin/tsc"), ["-p", dir]);
});

test("the guide's example test passes", async () => {
  await writeFile(join(dir, "chat.test.mjs"), block("chat.test.mjs"));
  const { stdout } = await run(process.execPath, ["--test", "--test-reporter=tap", "chat.test.mjs"]);
  assert.match(stdout, /^# pass 1$/m);
});
