// The code of docs/guide/javascript.md and the package's README, for tests that run it. A block's name follows its language.
import { readFileSync } from "node:fs";

const pages = ["../../../docs/guide/javascript.md", "../README.md"];
const text = pages.map((page) => readFileSync(new URL(page, import.meta.url), "utf8")).join("\n");

/** All blocks, in order: their language, their name or "", and the code. */
export const blocks = [...text.matchAll(/^```(\w+) ?(\S*)\n(.*?)^```$/gms)].map(([, language, name, code]) => ({
  language,
  name,
  code,
}));

/** The code of one. */
export function block(name) {
  const found = blocks.find((b) => b.name === name);
  if (!found) throw new Error(`docs/guide/javascript.md has no block ${name}`);
  return found.code;
}
