// Follows the first five minutes of docs/guide/javascript.md from an empty folder to two browsers that chat. The commands
// and files are those of the page; only the addresses differ.
//
//   node sdk-guide.mjs http://127.0.0.1:8080
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { cp, mkdtemp, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { block } from "../../../../protocol/js/scripts/guide.mjs";
import { chatLine, launch, say } from "./harness.mjs";

const [edge] = process.argv.slice(2);
assert.ok(edge, "usage: node sdk-guide.mjs http://HOST:PORT");

const port = await new Promise((found) => {
  const server = createServer().listen(0, "127.0.0.1", () => {
    const { port } = server.address();
    server.close(() => found(port));
  });
});
const site = `127.0.0.1:${port}`;
const sdk = fileURLToPath(new URL("../../../../protocol/js", import.meta.url));

/** A block of the guide, with what is different here. Each address must be there to be replaced. */
const given = (name, changes) =>
  Object.entries(changes).reduce((code, [from, to]) => {
    assert.ok(code.includes(from), `${name} does not say ${from}`);
    return code.replaceAll(from, to);
  }, block(name));

let passed = 0;
const step = async (name, run) => {
  await run();
  passed++;
  console.log(`ok - ${name}`);
};

const home = await mkdtemp(join(tmpdir(), "barrage five minutes "));
const cwd = join(home, "chat");
const servers = [];
let browser;
try {
  await step("the packages are installed into an empty folder", async () => {
    const inClone = (path) => !["node_modules", "dist"].includes(basename(path));
    await cp(sdk, join(home, "barrage/protocol/js"), { recursive: true, filter: inClone });
    await promisify(execFile)("sh", ["-ec", block("setup")], { cwd: home });
  });

  await step("the page is bundled and served", async () => {
    await writeFile(join(cwd, "index.html"), block("index.html"));
    await writeFile(join(cwd, "main.mjs"), given("main.mjs", { "http://localhost:8080": edge }));
    await writeFile(join(cwd, "plain.html"), given("plain.html", { "http://localhost:8080": edge }));
    const serve = given("serve", { "localhost:5173": site });
    servers.push(spawn("sh", ["-c", serve], { cwd, stdio: ["pipe", "ignore", "inherit"] }));
    for (let tries = 0; ; tries++) {
      const response = await fetch(`http://${site}/bundle.js`).catch(() => undefined);
      if (response?.ok) break;
      assert.ok(tries < 2400, "nothing is served");
      await new Promise((wake) => setTimeout(wake, 50));
    }
  });

  browser = await launch();
  const open = async (path) => {
    const page = await (await browser.newContext()).newPage();
    page.on("pageerror", (error) => console.error(path, error));
    await page.goto(`http://${site}/${path}`);
    return page;
  };
  for (const path of ["", "plain.html"]) {
    await step(`two browsers chat on /${path}`, async () => {
      const [ada, bob] = [await open(path), await open(path)];
      const talk = async (from, to, text) => {
        await say(from, text);
        for (const page of [from, to]) await chatLine(page, text).waitFor();
      };
      await talk(ada, bob, `hello from ${path || "npm"}`);
      await talk(bob, ada, `hello back to ${path || "npm"}`);
    });
  }
  console.log(`${passed} passed, 0 failed`);
} finally {
  await browser?.close();
  for (const { stdin } of servers) stdin.end(); // esbuild serves until then
  await rm(home, { recursive: true, force: true });
}
