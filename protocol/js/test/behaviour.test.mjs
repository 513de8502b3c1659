// Checks the SDK against the same lines as those in other languages: protocol/testdata/behaviour.
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { describe, test } from "node:test";
import { MinimalClient, NaiveClient } from "./behaviour-apps/minimal.ts";
import { Player } from "./behaviour-player.mjs";

const folder = new URL("../../testdata/behaviour/", import.meta.url);

const read = (file) =>
  readFileSync(new URL(file, folder), "utf8")
    .trim()
    .split("\n")
    .map((line, i) => ({ ...JSON.parse(line), at: `${file}:${i + 1}` }));

/** Lines by the one that begins them. */
const split = (lines, begins) => {
  const parts = [];
  for (const line of lines) {
    if (line[begins]) parts.push([]);
    parts.at(-1).push(line);
  }
  return parts;
};

const parts = new Map(split(read("parts.jsonl"), "part").map(([{ part }, ...lines]) => [part, lines]));

/** Puts the lines of parts in the place of those that play them. */
const unfold = (lines) =>
  lines.flatMap((line) => {
    if (!line.play) return [line];
    return unfold(parts.get(line.play)).map((each, i) => {
      const at = `${line.at}, ${each.at}`;
      const { connected } = each.reply ?? {};
      const reply = connected ? { connected: { ...connected, ...line.connected } } : each.reply;
      return { ...each, at, reply, within: (i === 0 && line.within) || each.within };
    });
  });

const vectors = readdirSync(folder)
  .filter((file) => file.endsWith(".jsonl") && file !== "parts.jsonl")
  .flatMap((file) => split(read(file), "test"))
  .map(([head, ...lines]) => ({ ...head, needs: head.needs ?? [], lines: unfold(lines) }));

async function play(vector, App) {
  const player = new Player(vector, App);
  try {
    for (const line of vector.lines) await player.play(line);
    await player.clock.settle();
    player.quiet();
  } finally {
    await player.end();
  }
}

/** The optional features of docs/reference/client-authors.md that this SDK does not have. */
const lacks = ["trials", "staying_out", "keeping_position"];

describe("the SDK", () => {
  for (const vector of vectors) {
    if (!vector.needs.some((feature) => lacks.includes(feature))) test(vector.test, () => play(vector));
  }
});

describe("a client without optional features", () => {
  for (const vector of vectors) {
    if (vector.needs.length === 0) test(vector.test, () => play(vector, MinimalClient));
  }
});

test("a client that keeps purged messages fails every vector of a purge", async () => {
  const purges = vectors.filter(({ rule, needs }) => needs.length === 0 && [rule].flat().some((name) => /^purge/.test(name)));
  assert.notEqual(purges.length, 0);

  for (const vector of purges) await assert.rejects(play(vector, NaiveClient), /the application shows/, vector.test);
});
