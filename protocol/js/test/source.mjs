// Parts of the package that no application can import, for tests of their own.
import { build } from "esbuild";
import { createRequire } from "node:module";
import { fileURLToPath, pathToFileURL } from "node:url";

/** Loads a package of the workspace `tools`. React is found only there. */
export const tool = createRequire(new URL("../tools/package.json", import.meta.url));

const react = {
  name: "react",
  setup: (build) =>
    build.onResolve({ filter: /^react$/ }, () => ({ path: pathToFileURL(tool.resolve("react")).href, external: true })),
};

/** Imports `src/<name>.ts`. */
export async function source(name) {
  const { outputFiles } = await build({
    entryPoints: [fileURLToPath(new URL(`../src/${name}.ts`, import.meta.url))],
    bundle: true,
    format: "esm",
    target: "es2022",
    write: false,
    plugins: [react],
  });
  return import(`data:text/javascript,${encodeURIComponent(outputFiles[0].text)}`);
}
