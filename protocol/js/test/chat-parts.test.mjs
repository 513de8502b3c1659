// The parts of the element that need no page.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer as createHTTPServer } from "node:http";
import { test } from "node:test";
import { chinese } from "../dist/chat/chinese.js";
import { readable } from "../dist/chat/colors.js";
import { english } from "../dist/chat/english.js";
import { fetchEmotes, fetchToken } from "../dist/chat/fetching.js";
import { mentions, splitMentions } from "../dist/chat/mentions.js";
import { maySendAgain, statusOf } from "../dist/chat/sentences.js";
import { fill, formatDuration, isolate, localeOf, stringsFor } from "../dist/chat/strings.js";
import { suggest } from "../dist/chat/suggestions.js";

test("the entry can be imported on a server", async () => {
  assert.equal(globalThis.HTMLElement, undefined);
  const { BarrageChat } = await import("@barrage-im/client/chat");
  assert.equal(typeof BarrageChat, "function");
});

test("every state has its sentence", () => {
  const now = new Date(2027, 0, 2, 12).getTime();
  const online = { phase: "online", user: "ada", name: "Ada" };
  const joined = { phase: "joined", can: { publish: true, members: true }, settings: { writers: "everybody" }, slowMode: 0 };
  const silenced = { can: { members: true }, sanction: { action: "mute", byRights: true, reason: "" } };
  const failed = (phase, code) => ({ phase, error: { code } });

  const cases = [
    [{}, {}, ""],
    [{ phase: "connecting" }, { phase: "joining" }, english.connecting],
    [failed("waiting", "unreachable"), { phase: "joining" }, english.unreachable],
    [failed("waiting", "unreachable"), { phase: "away" }, english.reconnecting],
    [failed("waiting", "token_failed"), { phase: "away" }, english.tokenFailed],
    [failed("waiting", "token_expired"), { phase: "joining" }, english.tokenExpired],
    [failed("closed", "token_refused"), { phase: "lost" }, english.signedOut, "signIn"],
    [failed("closed", "unauthenticated"), { phase: "lost" }, english.tokenRejected, "tryAgain"],
    [{}, failed("lost", "forbidden"), english.noAccess],
    [{}, { phase: "lost", error: { code: "forbidden", message: "no grant" } }, english.noAccess],
    [
      {},
      { phase: "lost", error: { code: "forbidden", rule: "admission", message: "buy a ticket" } },
      `${english.noAccess} Reason: ${isolate("buy a ticket")}`,
    ],
    [{ name: "ada" }, { ...silenced, can: {} }, english.signedOut, "signIn"],
    [{}, { ...silenced, can: {} }, english.readOnly],
    [{}, silenced, english.readOnly],
    [{}, { ...silenced, settings: { writers: "tags" } }, english.subscribersOnly],
    [{}, { ...silenced, settings: { writers: "moderators" } }, english.moderatorsOnly],
    [{}, { phase: "lost", sanction: { action: "ban", reason: "" } }, "You are banned from this chat."],
    [{}, { sanction: { action: "mute", reason: "spam", until: now + 600_000 } }, "You are muted until 12:10. Reason: spam"],
    [{}, { slowMode: 5000 }, "Slow mode is on: one message every 5 s."],
    [{}, { slowMode: 5000, can: { publish: true, moderate: true } }, ""],
  ];
  for (const [connection, room, sentence, remedy] of cases) {
    const status = statusOf({ strings: english, locale: "en-GB" }, { ...online, ...connection }, { ...joined, ...room }, now);
    assert.deepEqual([status.sentence, status.remedy], [sentence, remedy]);
  }
});

test("held and blocked messages are never offered again", () => {
  assert.equal(maySendAgain({ code: "held", outcome: "unknown" }), false);
  assert.equal(maySendAgain({ code: "blocked", outcome: "refused" }), false);
  assert.equal(maySendAgain({ code: "publish_timeout", outcome: "not_sent" }), true);
});

test("the translation has the same placeholders", () => {
  const placeholders = (text) => (text.match(/\{\w+\}/g) ?? []).sort();
  for (const key of Object.keys(english)) assert.deepEqual(placeholders(chinese[key]), placeholders(english[key]), key);
});

test("a site's strings replace those of the language, and a typo is reported", (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  const strings = stringsFor(localeOf("zh_CN"), { send: "Go", sned: "Go" });

  assert.deepEqual([strings.send, strings.cancel], ["Go", chinese.cancel]);
  assert.match(warn.mock.calls[0].arguments.join(), /sned/);
  assert.equal(localeOf("not a language"), "en");
});

test("a user's text is not a template, and cannot end its isolation", () => {
  assert.equal(fill("{name} {count}", { name: "$& {count}", count: 1 }), "$& {count} 1");
  assert.equal(isolate("a\u2069\u202eb\u2029c"), "\u2068ab c\u2069");
});

test("durations are rounded up", () => {
  const formatted = [1, 4001, 60_000, 90_000, 599_000, 86_400_000].map((duration) => formatDuration(english, duration));
  assert.deepEqual(formatted, ["1 s", "5 s", "1 min", "90 s", "10 min", "24 h"]);
});

test("every name colour is readable on both themes, and a readable one is kept", () => {
  const luminance = (color) =>
    [0.2126, 0.7152, 0.0722].reduce((sum, weight, i) => {
      const channel = Number.parseInt(color.slice(1 + 2 * i, 3 + 2 * i), 16) / 255;
      return sum + weight * (channel <= 0.04045 ? channel / 12.92 : ((channel + 0.055) / 1.055) ** 2.4);
    }, 0.05);

  for (let rgb = 0; rgb <= 0xfff; rgb++) {
    const color = `#${rgb.toString(16).padStart(3, "0").replace(/./g, "$&$&")}`;
    assert.ok(luminance("#ebeafd") / luminance(readable(color, "light")) >= 4.5, `${color} on a light mention`);
    assert.ok(luminance(readable(color, "dark")) / luminance("#3a3120") >= 4.5, `${color} on a dark paid message`);
  }
  assert.equal(readable("#7ee787", "dark"), "#7ee787");
});

test("mentions are whole names, and not email addresses", () => {
  assert.deepEqual(splitMentions("hi @Ada, ask bob@example.com or @小雨."), [
    "hi ",
    "@Ada",
    ", ask bob@example.com or ",
    "@小雨",
    ".",
  ]);
  assert.ok(mentions("hi @ada!", "Ada"));
  assert.ok(mentions("你好@小雨好久不见", "小雨"));
  assert.ok(mentions("@A (b) hi", "A (b)"));
  assert.ok(!mentions("hi @Adam", "Ada"));
  assert.ok(!mentions("me@ada.example", "Ada"));
});

test("names and emotes are suggested, but not for a smiley", () => {
  const words = (typed) =>
    suggest(typed, ["Ada", "Bob", "Ada", "adam"], { Kappa: "/k.png", Dance: "/d.png" }).map(({ word }) => word);
  assert.deepEqual(words("@a"), ["@Ada", "@adam"]);
  assert.deepEqual(words(":kap"), ["Kappa"]);
  assert.deepEqual(words(":D"), []);
});

test("what a site's URLs may respond", async (t) => {
  const responses = {
    "/text": [200, "a.b.c\n"],
    "/json": [200, '{"token": "a.b.c"}'],
    "/quoted": [200, '"a.b.c"'],
    "/signed-out": [401, ""],
    "/to-sign-in": [302, "", { location: "/page" }],
    "/page": [200, "<!doctype html>"],
    "/other-field": [200, '{"jwt": "a.b.c"}'],
    "/broken": [500, "a.b.c"],
    "/emotes/all.json": [200, '{"Kappa": "kappa.png"}'],
    "/list.json": [200, '["kappa.png"]'],
  };
  const site = createHTTPServer((request, response) => {
    const [status, body, headers] = responses[request.url];
    response.writeHead(status, { ...headers, connection: "close" }).end(body);
  });
  await once(site.listen(0, "127.0.0.1"), "listening");
  t.after(() => site.close());
  const origin = `http://127.0.0.1:${site.address().port}`;

  for (const path of ["/text", "/json", "/quoted"]) assert.equal(await fetchToken(origin + path), "a.b.c");
  for (const path of ["/signed-out", "/to-sign-in"]) await assert.rejects(fetchToken(origin + path), { name: "TokenRefused" });
  for (const path of ["/page", "/other-field"]) await assert.rejects(fetchToken(origin + path), /must respond with a token/);
  await assert.rejects(fetchToken(`${origin}/broken`), /status 500/);

  assert.deepEqual(await fetchEmotes(`${origin}/emotes/all.json`), { Kappa: `${origin}/emotes/kappa.png` });
  await assert.rejects(fetchEmotes(`${origin}/list.json`), /expected JSON such as/);
});
