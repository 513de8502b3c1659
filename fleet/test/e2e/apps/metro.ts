// Installs the packed SDK into an empty project, bundles every entry with Metro, and runs the bundle in Hermes.
// Arguments: an empty directory, and an edge's URL.
import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { createRequire } from "node:module";
import { join, resolve } from "node:path";
import { runInHermes } from "./hermes.ts";

const [empty, endpoints] = process.argv.slice(2);
process.chdir(import.meta.dirname);
const require = createRequire(import.meta.url);
const Metro = require("metro");
const { getDefaultConfig, mergeConfig } = require("metro-config");
const project = fs.realpathSync(empty);
const modules = fs.realpathSync("node_modules");
const sdk = resolve("../../../../protocol/js");
const run = (command: string, ...args: string[]) => execFileSync(command, args, { cwd: project, encoding: "utf8" }).trim();

const installed = join(project, "node_modules/@barrage-im/client");
fs.mkdirSync(installed, { recursive: true });
run("tar", "-xzf", run("npm", "pack", "--silent", sdk), "--strip-components=1", "-C", installed);
const { name, exports } = require(join(installed, "package.json"));
const entries = Object.keys(exports).map((path) => name + path.slice(1));

// By default the preset keeps classes, for Hermes V1. npm has only an earlier Hermes that can run code, and that has no classes.
const preset = [require.resolve("@react-native/babel-preset"), { unstable_transformProfile: "default" }];
const files = {
  "package.json": "{}",
  "babel.config.json": JSON.stringify({ presets: [preset] }),
  "index.js": [...entries, "./app"].map((entry) => `import "${entry}";\n`).join(""),
};
for (const [file, text] of Object.entries(files)) fs.writeFileSync(join(project, file), text);
for (const file of ["app.ts", "chat.ts", "platforms.ts"]) fs.copyFileSync(file, join(project, file));

run(
  join(sdk, "node_modules/.bin/tsc"),
  "--noEmit",
  "--strict",
  "--skipLibCheck",
  "--typeRoots",
  modules,
  "app.ts",
  "platforms.ts",
);

const cache = new Map<string, unknown>();
for (const packageExports of [false, true]) {
  const config = mergeConfig(await getDefaultConfig(project), {
    watchFolders: [project, ...["@babel/runtime", "metro-runtime", "react"].map((name) => join(modules, name))],
    maxWorkers: 1,
    reporter: { update() {} },
    fileMapCacheDirectory: project,
    cacheStores: [
      {
        get: (key: Buffer) => cache.get(key.toString("hex")),
        set: (key: Buffer, value: unknown) => cache.set(key.toString("hex"), value),
      },
    ],
    resolver: {
      useWatchman: false,
      nodeModulesPaths: [modules],
      unstable_enablePackageExports: packageExports,
      // The defaults of React Native.
      resolverMainFields: ["react-native", "browser", "main"],
      unstable_conditionNames: ["require", "import", "react-native"],
    },
  });
  const { code } = await Metro.runBuild(config, { entry: "index.js", platform: "android", dev: false, minify: false });
  await runInHermes(code, { room: `hermes-${packageExports}`, endpoints });
  console.log(`ok - ${entries.length} entries, package exports ${packageExports ? "on" : "off"}`);
}
console.log("2 passed, 0 failed");
