// The code of docs/guide/javascript.md, for tests that run it. A block whose first line has a name behind the language is a file.
import { readFileSync } from "node:fs";

const guide = new URL("../../../docs/guide/javascript.md", import.meta.url);

/** All blocks, in order: their language, their name or "", and the code. */
export const blocks = [...readFileSync(guide, "utf8").matchAll(/^```(\w+) ?(\S*)\n(.*?)^```$/gms)].map(
  ([, language, name, code]) => ({ language, name, code }),
);

/** The code of one. */
export function block(name) {
  const found = blocks.find((b) => b.name === name);
  if (!found) throw new Error(`docs/guide/javascript.md has no block ${name}`);
  return found.code;
}
