// Prints what an application's page has to load for each entry of the package, and what each source file adds to one:
//   npm run -s weight            to the client
//   npm run -s weight -- share   to another entry
import { gzipSync } from "node:zlib";
import { build } from "esbuild";
import { shipped } from "./build.mjs";
import { bundle } from "./bundle.mjs";

/** An entry as an application gets it. */
async function weigh(entry) {
  const code = await bundle(`export * from "./${entry}.js"`, { external: ["react"] });
  return { gzip: gzipSync(code, { level: 9 }).length, minified: Buffer.byteLength(code) };
}

const line = (bytes, text) => console.log(`${String(bytes).padStart(7)}  ${text}`);

if (process.argv[1] === import.meta.filename) {
  const { metafile } = await build({ ...shipped(process.argv[2] ?? "index"), metafile: true, write: false });
  const [{ inputs }] = Object.values(metafile.outputs);
  const files = Object.entries(inputs).sort(([, a], [, b]) => b.bytesInOutput - a.bytesInOutput);
  for (const [file, { bytesInOutput }] of files) line(bytesInOutput, file);
  console.log();
  for (const entry of ["index", "react", "follow", "reactions", "share"]) {
    const { gzip, minified } = await weigh(entry);
    line(gzip, `${entry}, gzip; ${minified} minified`);
  }
}
