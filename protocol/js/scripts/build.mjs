// Compiles `src` to `dist`. npm also runs this when it packs or links the package, perhaps in a clone without node_modules.
import { spawnSync } from "node:child_process";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("..", import.meta.url));

/** What the compilation needs, of all the tools. */
const compiler = ["typescript", "@types/react"];

/** All output goes to stderr: the stdout of `npm pack` is the name of the tarball. */
function run(command, args, options) {
  const { status, error } = spawnSync(command, args, { stdio: ["ignore", 2, 2], ...options });
  if (status !== 0) throw new Error(`${[command, ...args].join(" ")}: ${error?.message ?? `exit status ${status}`}`);
}

/** Uses the installed compiler, or else installs it into `work` alone, in the version of the lock file. */
function provideCompiler(work) {
  const installed = compiler.every((name) => fs.existsSync(join(root, "node_modules", name)));
  const tools = JSON.parse(fs.readFileSync(join(root, "tools/package.json"), "utf8")).devDependencies;
  const dependencies = Object.fromEntries(compiler.map((name) => [name, tools[name]]));
  fs.writeFileSync(join(work, "package.json"), JSON.stringify({ type: "module", dependencies }));
  if (installed) return fs.symlinkSync(join(root, "node_modules"), join(work, "node_modules"), "junction");

  fs.copyFileSync(join(root, "package-lock.json"), join(work, "package-lock.json"));
  // The npm that runs this script passes its own options on, in the environment.
  const options = ["--prefix=.", "--include=dev", "--include=optional", "--no-global", "--no-dry-run", "--no-package-lock-only"];
  const quiet = ["--ignore-scripts", "--prefer-offline", "--no-audit", "--no-fund", "--loglevel=error"];
  run("npm", ["install", ...options, ...quiet], { cwd: work, shell: process.platform === "win32" });
}

const filesIn = (folder) =>
  fs.readdirSync(folder, { recursive: true }).filter((name) => fs.statSync(join(folder, name)).isFile());

/** Writes only what differs, since a linked application or another test may be reading `to`. */
function update(from, to) {
  const names = filesIn(from);
  for (const name of names) {
    const [content, file] = [fs.readFileSync(join(from, name)), join(to, name)];
    if (fs.existsSync(file) && content.equals(fs.readFileSync(file))) continue;
    fs.mkdirSync(dirname(file), { recursive: true });
    fs.writeFileSync(file, content);
  }
  for (const name of filesIn(to)) if (!names.includes(name)) fs.rmSync(join(to, name));
}

const work = fs.mkdtempSync(join(tmpdir(), "barrage-build-"));
try {
  for (const name of ["src", "tsconfig.json"]) fs.cpSync(join(root, name), join(work, name), { recursive: true });
  provideCompiler(work);
  run(process.execPath, ["node_modules/typescript/bin/tsc"], { cwd: work });
  update(join(work, "dist"), join(root, "dist"));
} catch (error) {
  console.error(`build @barrage-im/client: ${error.message}`);
  process.exitCode = 1;
} finally {
  fs.rmSync(work, { recursive: true, force: true });
}
