// The bundle that edges serve to pages without npm: client, danmaku, follow, miniprogram, reactions and share in one file,
// committed as barrage.js since Go programs are built without Node. With --check it is compared instead of written.
import { readFile, writeFile } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";

const root = fileURLToPath(new URL("..", import.meta.url));
const file = `${root}barrage.js`;

/** What an application's bundler makes of some source text that imports from `dist`. */
export async function bundle(contents, options) {
  const result = await build({
    stdin: { contents, resolveDir: `${root}dist` },
    absWorkingDir: root,
    nodePaths: [`${root}tools/node_modules`], // React
    bundle: true,
    minify: true,
    format: "esm",
    target: "es2019",
    charset: "utf8",
    write: false,
    logLevel: "silent",
    tsconfigRaw: {},
    ...options,
  });
  return result.outputFiles[0].text;
}

/** The text of barrage.js. */
export async function browserBundle() {
  const code = await bundle(`
    export * from "./index.js";
    export * from "./danmaku.js";
    export { follow } from "./follow.js";
    export * from "./miniprogram.js";
    export * from "./reactions.js";
    export { share } from "./share.js";
  `);
  return `// Barrage's client for pages without npm. Generated from protocol/js/src by "npm run bundle"; do not edit.\n${code}`;
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const text = await browserBundle().catch(({ message }) => {
    console.error(message);
    process.exit(1);
  });
  if (!process.argv.includes("--check")) {
    await writeFile(file, text);
  } else if ((await readFile(file, "utf8")) !== text) {
    console.error("protocol/js/barrage.js is stale; run: npm --prefix protocol/js run bundle");
    process.exitCode = 1;
  }
}
