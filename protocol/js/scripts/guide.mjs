// The code of the SDK's pages in docs and of the package's README, for tests that run it. A block's name follows its language.
import { readFileSync } from "node:fs";

const pages = [
  "../../../docs/guide/javascript.md",
  "../../../docs/guide/tokens.md",
  "../../../docs/reference/chat.md",
  "../../../docs/reference/javascript.md",
  "../README.md",
];

/** The blocks of a page, in order: their language, their name or "", and the code. */
export function blocksOf(page) {
  const text = readFileSync(new URL(page, import.meta.url), "utf8");
  return [...text.matchAll(/^```(\w+) ?(\S*)\n(.*?)^```$/gms)].map(([, language, name, code]) => ({ language, name, code }));
}

export const blocks = pages.flatMap(blocksOf);

/** The code of one. */
export function block(name) {
  const found = blocks.find((b) => b.name === name);
  if (!found) throw new Error(`none of ${pages.join(", ")} has a block ${name}`);
  return found.code;
}
