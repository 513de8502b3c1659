import assert from "node:assert/strict";
import { test } from "node:test";
import { source } from "./source.mjs";

const { splitEmotes } = await source("chat/emotes");
const emotes = { Kappa: "/kappa.png", ":wave:": "/wave.png", "[doge]": "/doge.png", ":)": "/smile.png" };
const emote = (code) => ({ code, url: emotes[code] });

for (const [text, want] of [
  ["", []],
  ["no emote  here", ["no emote  here"]],
  ["gg Kappa :)", ["gg ", emote("Kappa"), " ", emote(":)")]],
  ["Kappas kappa", ["Kappas kappa"]],
  ["好[doge][doge]啊:wave:", ["好", emote("[doge]"), emote("[doge]"), "啊", emote(":wave:")]],
  ["at 10:30:00 [sic]", ["at 10:30:00 [sic]"]],
  ["constructor __proto__ toString", ["constructor __proto__ toString"]],
]) {
  test(`splitEmotes(${JSON.stringify(text)})`, () => assert.deepEqual(splitEmotes(text, emotes), want));
}
