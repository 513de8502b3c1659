// The test with a model: seeded sequences of what users, moderators and back ends do, against a real server. See "The test with a
// model" in fleet/test/e2e/README.md.
//
//   BARRAGE=bin/barrage BARRAGE_SEEDS=1-200 node main.mjs
//
// BARRAGE_PARALLEL   how many sequences run at once
// BARRAGE_SHRINK=1   shortens the sequences that fail
// BARRAGE_PATIENCE   the bound of every wait, in seconds
// BARRAGE_SDK        another bundle of the SDK than protocol/js/barrage.js
import { draw } from "./draw.mjs";
import { words } from "./model.mjs";
import { run, shrink } from "./sequence.mjs";
import { startServer } from "./server.mjs";
import { patience } from "./wait.mjs";

/** After this many failures no further sequence begins: each costs a full wait, and most have the same cause. */
const maxFailures = 50;
/** Each sequence has a policy, and a cluster has at most 1,000. */
const maxParallel = 500;

function usage(message) {
  console.error(message);
  process.exit(2);
}

function parseSeeds(text) {
  return text.split(",").flatMap((range) => {
    const [, from, to = from] = range.match(/^(\d{1,6})(?:-(\d{1,6}))?$/) ?? [];
    if (!(+from <= +to)) usage(`BARRAGE_SEEDS has "${range}"; write seeds and ranges such as 7,20-30`);
    return Array.from({ length: to - from + 1 }, (_, i) => +from + i);
  });
}

function report(seed, { steps, difference }) {
  const lines = steps.map(
    ({ n, do: name, ...fields }) => `  ${String(n).padStart(2)} ${name} ${JSON.stringify(fields).replaceAll('"', "")}`,
  );
  console.log(`not ok - seed ${seed}\n${lines.join("\n")}\n  => ${difference}\n`);
}

const { BARRAGE, BARRAGE_SEEDS, BARRAGE_PARALLEL, BARRAGE_SHRINK } = process.env;
const seeds = parseSeeds(BARRAGE_SEEDS || "1-12");
const parallel = Number(BARRAGE_PARALLEL || 100);
if (!(Number.isInteger(parallel) && parallel >= 1 && parallel <= maxParallel))
  usage(`BARRAGE_PARALLEL must be 1 to ${maxParallel}`);
if (!(patience > 0)) usage("BARRAGE_PATIENCE must be a number of seconds");
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(2));
console.warn = () => {}; // the SDK warns of each connection that the test breaks

const began = Date.now();
const server = await startServer(BARRAGE || "bin/barrage", words);
const failures = new Map();
let passed = 0;
let failed = 0;

async function work() {
  while (seeds.length > 0 && failed < maxFailures) {
    const seed = seeds.shift();
    const failure = await run(server, draw(seed));
    if (failure) {
      failed++;
      failures.set(failure.kind, [...(failures.get(failure.kind) ?? []), seed]);
      report(seed, BARRAGE_SHRINK ? await shrink(server, failure) : failure);
    } else if (++passed % 200 === 0) console.log(`ok - ${passed} sequences, ${Math.round((Date.now() - began) / 1000)} s`);
  }
}

await Promise.all(Array.from({ length: parallel }, work));
for (const [kind, list] of failures) console.log(`${kind}: seeds ${list.sort((a, b) => a - b)}`);
if (failed && !BARRAGE_SHRINK) console.log("To find the steps that matter: make test-model SHRINK=1 SEEDS=…");
console.log(
  `${passed} passed, ${failed} failed${seeds.length ? `, ${seeds.length} not run` : ""}, in ${Math.round((Date.now() - began) / 1000)} s`,
);
process.exit(failed ? 1 : 0);
