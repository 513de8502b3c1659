// The package as users get it: made from clean sources in a path with a space, and installed as a tarball or as a link.
// The guide's test in fleet/test/e2e begins without a compiler too, which takes a download.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { cp, mkdtemp, readdir, readFile, rm, symlink, utimes, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { after, before, test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { build } from "esbuild";

const root = fileURLToPath(new URL("..", import.meta.url));

// "npm --prefix DIR test" passes DIR on in the environment.
const { npm_config_prefix: _, ...inherited } = process.env;
const env = { ...inherited, NODE_ENV: "production" };

const run = (command, args, cwd) =>
  promisify(execFile)(command, args, { cwd, env }).then(
    ({ stdout }) => stdout,
    ({ message, stdout }) => assert.fail(`${message}\n${stdout}`),
  );
const tool = (name, args, cwd = root) => run(join(root, "node_modules/.bin", name), args, cwd);

let dir;
let tarball;

/** Copies what Git has of the package, and lends it the tools as if "npm ci" had run there. */
async function clone(to) {
  await cp(root, to, { recursive: true, filter: (path) => !["node_modules", "dist", "test"].includes(basename(path)) });
  await symlink(join(root, "node_modules"), join(to, "node_modules"));
  return to;
}

const pack = async (folder) => join(folder, (await run("npm", ["pack"], folder)).trim().split("\n").at(-1));

/** An application that has installed nothing yet. */
async function project(name) {
  const folder = join(dir, name);
  await cp(join(root, "test/project"), folder, { recursive: true });
  return folder;
}

async function installAndUse(folder, what) {
  await run("npm", ["install", "--offline", "--no-audit", "--no-fund", what], folder);
  const installed = (await readdir(join(folder, "node_modules"))).filter((name) => !name.startsWith("."));
  assert.deepEqual(installed, ["@barrage-im"], "nothing else is installed");
  assert.equal(await run(process.execPath, ["main.mjs"], folder), "ada: hello\n");
  await tool("tsc", ["--noEmit", "--strict", "--module", "nodenext", "typed.ts"], folder);

  await cp(join(root, "tools/node_modules/react"), join(folder, "node_modules/react"), { recursive: true });
  // Another package may bring React without its types, which the element's JSX declaration must tolerate.
  await writeFile(join(folder, "element.ts"), 'import "@barrage-im/client/chat";');
  await tool("tsc", ["--noEmit", "--strict", "--module", "nodenext", "element.ts"], folder);

  const { metafile } = await build({
    absWorkingDir: folder,
    entryPoints: ["typed.ts"],
    bundle: true,
    write: false,
    metafile: true,
  });
  const reacts = Object.keys(metafile.inputs).filter((path) => path.endsWith("/react/index.js"));
  assert.deepEqual(reacts, ["node_modules/react/index.js"], "the only React is that of the application");
}

before(async () => {
  dir = await mkdtemp(join(tmpdir(), "barrage pack "));
  tarball = await pack(await clone(join(dir, "first")));
});

after(() => rm(dir, { recursive: true, force: true }));

test("publint reports no problems", () => tool("publint", ["run", tarball, "--strict"]));

test("types resolve in every module resolution mode", () => tool("attw", [tarball, "--profile", "esm-only"]));

test("another clone packs the same bytes", async () => {
  const second = await clone(join(dir, "second"));
  await utimes(join(second, "src/index.ts"), 1e9, 1e9);
  assert.ok((await readFile(await pack(second))).equals(await readFile(tarball)));
});

test("a project installs and uses the tarball", async () => installAndUse(await project("from tarball"), tarball));

test("a project installs and uses the folder", async () => {
  const folder = await project("from folder");
  await clone(join(folder, "barrage/protocol/js"));
  await installAndUse(folder, "./barrage/protocol/js");
});
