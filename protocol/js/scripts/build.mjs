// Makes `dist`: declarations by TypeScript, and the code of each entry in one file. Minifiers of applications never shorten the names
// of members, so this does it for those that only the package itself sees.
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";

export const root = fileURLToPath(new URL("..", import.meta.url));

const tsc = (...args) => execFileSync(`${root}node_modules/.bin/tsc`, ["-p", root, ...args], { encoding: "utf8" });

/** All words of a file but those in comments. */
const words = (file) =>
  readFileSync(file, "utf8")
    .replace(/\/\*[^]*?\*\/|\/\/.*/g, "")
    .match(/[\w$]+/g) ?? [];

/** A name of the protocol, as `read.ts` gives it. */
const asRead = (name) => name.replace(/_ms$|_(\w)/g, (_, letter = "") => letter.toUpperCase());

/**
 * Members that only the client itself sees, in no data that others write or read, and the short name of each: these make a smaller
 * file than those that esbuild would choose. Any letter that is free will do for a new one.
 */
const internal =
  "accepted:E addOlder:J arrive:Z asSent:_ ask:A asked:h asking:i brokeAt:y broken:W call:$ changed:Y checkSilence:G " +
  "currentSession:m doubtful:O draft:X drop:M emit:q end:a endedBy:r endsAt:z entries:F fail:j heldUntil:R hello:c hide:v " +
  "interrupt:k joinAgain:N outbox:t sequences:I lastAt:f lastWord:S leaving:B listen:T lose:L made:n maxOpen:o newHandle:H old:s " +
  "oldest:u open:w openRooms:U owed:e presentRule:g pump:C quiet:K receive:x renewAt:P startedAt:d succeed:Q suspend:p " +
  "tick:b triedUntil:V unanswered:D underWay:l";

/** Those of them that are also words of the runtime, but that the client uses only on objects of its own. */
const common = "ask call changed drop end entries fail hide open suspend".split(" ");

/** The client's modules, in the order that compresses best. Others follow by themselves. */
const order =
  "errors clock message pace room publish bytes read heartbeat connection events list stream page routes token session";

/** Fails when one of them is a word of the runtime, of the API, of the protocol, or of what two copies of the package say to each other. */
function shortened() {
  const runtime = tsc("--listFilesOnly").match(/^.*\/lib\.[^/]*\.d\.ts$/gm);
  const own = ["types", "errors", "frames", "pace"].map((name) => `${root}src/${name}.ts`);
  const known = new Set([...runtime, ...own].flatMap(words).flatMap((name) => [name, asRead(name)]));
  const short = Object.fromEntries(internal.split(" ").map((pair) => pair.split(":")));
  const names = Object.keys(short);
  const wrong = names.filter((name) => known.has(name) && !common.includes(name));
  if (wrong[0]) throw new Error(`scripts/build.mjs: these members are seen by others, give them another name: ${wrong}`);
  return { mangleProps: new RegExp(`^(${names.join("|")})$`), mangleCache: short };
}

/** The main entry, behind imports that set the order of its modules. */
const ordered = () => ({
  stdin: { contents: `${order.replace(/\w+/g, 'import "./$&.js";')} export * from "./index.js";`, resolveDir: `${root}src` },
  ignoreAnnotations: true, // or "sideEffects": false would remove these imports
});

/** Options of esbuild for the code that is shipped. */
export const shipped = (entry) => ({
  absWorkingDir: root,
  bundle: true,
  minify: true,
  format: "esm",
  target: "es2022",
  charset: "utf8",
  external: ["react"],
  tsconfigRaw: {},
  ...(entry === "index" ? { ...ordered(), ...shortened() } : { entryPoints: [`src/${entry}.ts`] }),
});

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  try {
    tsc("--emitDeclarationOnly");
  } catch ({ stdout }) {
    console.error(stdout);
    process.exit(1);
  }
  const files = { outdir: "dist", sourcemap: true, sourcesContent: false, logLevel: "warning" };
  for (const entry of ["index", "follow", "react", "reactions", "share"])
    await build({ ...shipped(entry), ...files, entryNames: entry });
  // The fake server is for tests: it stays readable.
  await build({ ...files, absWorkingDir: root, bundle: true, format: "esm", target: "es2022", entryPoints: ["src/testing.ts"] });
}
