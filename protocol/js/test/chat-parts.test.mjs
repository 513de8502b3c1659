// The parts of the element that need no page.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer as createHTTPServer } from "node:http";
import { test } from "node:test";
import { Budget, shorten } from "../dist/chat/budget.js";
import { chinese } from "../dist/chat/chinese.js";
import { readable } from "../dist/chat/colors.js";
import { commandIn, withoutEscape } from "../dist/chat/commands.js";
import { Draft } from "../dist/chat/draft.js";
import { english } from "../dist/chat/english.js";
import { fetchEmotes, fetchToken } from "../dist/chat/fetching.js";
import { splitLinks } from "../dist/chat/links.js";
import { mentionsViewer, splitMentions } from "../dist/chat/mentions.js";
import { fold, peopleOf } from "../dist/chat/people.js";
import { maySendAgain, refusalSentence, statusOf } from "../dist/chat/sentences.js";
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

test("a message that the room forbids is said to be not allowed", () => {
  assert.equal(refusalSentence(english, { code: "forbidden", outcome: "rejected" }), english.forbidden);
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

/** The pieces that a splitting function has found. */
const found = (pieces) => pieces.filter((_, i) => i % 2);

test("a mention is the longest known name, in every script", () => {
  const names = ["Ada", "Ada Lovelace", "A (b)", "李明", "李明明", "राहुल", "राह", "สมศักดิ์", "철수", "İpek", "Οδυσσευς"];
  const known = new Set(names.map(fold));

  for (const [text, want] of [
    ["hi @ada!", ["@ada"]],
    ["@Ada Lovelace, @Ada Love", ["@Ada Lovelace", "@Ada"]],
    ["@Adam and @A (b)", ["@Adam", "@A (b)"]],
    ["me@ada.example иван@почта.рф", []],
    ["你好@李明今天的比赛", ["@李明"]],
    ["666＠李明明你好@Ada你好", ["＠李明明", "@Ada"]],
    ["@王五今天的比赛", []],
    ["@राहुल @राहे नमस्ते", ["@राहुल", "@राहे"]],
    ["@สมศักดิ์สวัสดี", ["@สมศักดิ์"]],
    ["@مُحَمَّد مرحبا", ["@مُحَمَّد"]],
    ["@철수님", ["@철수"]],
    ["@İPEK @ΟΔΥΣΣΕΥΣ.", ["@İPEK", "@ΟΔΥΣΣΕΥΣ"]],
    ["@ @", []],
    ["https://video.example/@Ada?by=@Ada @İpek/@Ada", ["@İpek", "@Ada"]],
  ]) {
    const pieces = splitMentions(text, (name) => known.has(name));
    assert.deepEqual(found(pieces), want, text);
    assert.equal(pieces.join(""), text);
  }
});

test("a viewer is mentioned by their own name, and by the masked one that others see", () => {
  const client = { state: { user: "cat", name: "darn cat" } };
  const messages = [
    { status: "sent", sender: "cat", name: "**** cat" },
    { status: "sent", sender: "dog", name: "**** dog" },
  ];
  const context = { client, room: { messages, on() {} } };

  assert.ok(mentionsViewer(context, "hi @**** cat"));
  assert.ok(mentionsViewer(context, "hi @darn cat"));
  assert.ok(!mentionsViewer(context, "hi @**** dog"));
});

test("only the most recent authors are remembered, and not what was deleted", () => {
  const listeners = {};
  const people = peopleOf({ messages: [], on: (event, call) => Object.assign(listeners, { [event]: call }) });

  for (let seq = 1; seq <= 5000; seq++) {
    const name = seq % 1000 ? `Fan${seq}` : "Regular";
    listeners.message({ seq, sender: name, name, text: "hello" });
  }
  listeners.retract(5000);

  assert.deepEqual([people.latest.size, people.names.size], [2000, 2000]);
  assert.deepEqual([people.names.has("regular"), people.names.has("fan1")], [true, false]);
  assert.equal(people.latest.get("Regular").text, "");
});

test("names and emotes are suggested, but not for a smiley or an address", () => {
  const namesWith = (prefix) => ["Ada", "Bob", "Bob Smith", "adam", "小王"].filter((name) => fold(name).startsWith(prefix));
  const completed = (typed) =>
    suggest(typed, namesWith, { Kappa: "/k.png", Dance: "/d.png" }).map(({ word, start }) => typed.slice(0, start) + word);

  assert.deepEqual(completed("@a"), ["@Ada", "@adam"]);
  assert.deepEqual(completed("你好＠小"), ["你好@小王"]);
  assert.deepEqual(completed("好\u3000@Bob S"), ["好\u3000@Bob Smith"]);
  assert.deepEqual(completed("@Bob :kap"), ["@Bob Kappa"]);
  for (const typed of [":D", "me@a", "me@", "@Bob", "@Bob "]) assert.deepEqual(completed(typed), [], typed);
});

test("ordinary long messages fit the budget", () => {
  for (const text of [
    "I have watched this team for years, and that was the best second half that they have played. ".repeat(3),
    "“好球”… 太棒了 ❤️ ✨ 😂 🔥 🥳 🇵🇹 👨‍👩‍👧 (ノ°▽°)ノ",
    "Я смотрю эту команду много лет, и это был их лучший второй тайм. ".repeat(2),
    "Tôi đã xem đội này nhiều năm rồi, và đây là hiệp hai hay nhất của họ. ".repeat(3),
    "मैं इस टीम को कई सालों से देख रहा हूँ और यह उनका सबसे अच्छा खेल था। ".repeat(2),
    "我看这支球队的比赛已经很多年了，今天的下半场是他们踢得最好的一次。守门员的表现尤其出色，希望下周的决赛也能保持这样的状态！",
  ]) {
    assert.equal(new Budget().take(text), text);
  }
});

test("a cut keeps whole letters, and nothing fits after it", () => {
  for (let units = 0; units < 80; units++) {
    const budget = new Budget(units);
    assert.match(budget.take("रा😀".repeat(50)), /^(रा😀)*(रा)?$/u);
    assert.equal(budget.take("a"), "");
  }
  assert.match(shorten("word ".repeat(800)), /^.{50,80}…$/);
});

test("a link is what its text says, and only where the site allows it", (t) => {
  const warn = t.mock.method(console, "warn", () => {});

  for (const [text, attribute, want, author = {}] of [
    ["https://a.example", undefined, [], { moderator: true }],
    ["(see https://a.example/x?y=1).", "all", ["https://a.example/x?y=1"]],
    ["看https://a.example:8443/Go_(game)很好", "all", ["https://a.example:8443/Go_(game)"]],
    [
      "https://a.example/c++, https://a.example/?q[]=1&f[a][0]=2",
      "all",
      ["https://a.example/c++", "https://a.example/?q[]=1&f[a][0]=2"],
    ],
    ["https://a.example/x[doge]", "all", ["https://a.example/x"]],
    ["javascript:alert(1) data:text/html,x ftp://a.example", "all", []],
    ["https://a.example@b.example https://b\u0430nk.example", "all", []],
    ["HTTPS://WWW.A.example/ https://nota.example https://a.example.b.example", "a.example", ["HTTPS://WWW.A.example/"]],
    ["https://a.example\\.b.example", "a.example", ["https://a.example"]],
    ["https://b.example/https://a.example", "a.example", []],
    ["https://moderators https://a.example", "moderators", [], { backEnd: true }],
    ["https://a.example", "moderators", ["https://a.example"], { moderator: true }],
    ["https://a.example", "b.example back-end", ["https://a.example"], { backEnd: true }],
  ]) {
    const pieces = splitLinks(text, attribute, author);
    assert.deepEqual(found(pieces), want, text);
    assert.equal(pieces.join(""), text);
  }
  assert.equal(warn.mock.callCount(), 0);

  for (let i = 0; i < 2; i++) assert.deepEqual(found(splitLinks("https://a.true", "true", {})), []);
  assert.equal(warn.mock.callCount(), 1);
});

test("one slash begins a command, and two begin a message", () => {
  for (const text of ["/ban Eve", "  /ban Eve", "／ban Eve", "\u200b/ ban Eve"]) assert.equal(commandIn(text), "ban Eve", text);
  for (const text of ["//ban Eve", "and/or", ""]) assert.equal(commandIn(text), undefined, text);
  assert.equal(withoutEscape(" //shrug"), "/shrug");
});

test("a draft is shown only to its author", (t) => {
  let stored;
  const storage = { getItem: () => stored, setItem: (_, value) => (stored = value), removeItem: () => (stored = undefined) };
  Object.defineProperty(globalThis, "sessionStorage", { value: storage, configurable: true });
  t.after(() => delete globalThis.sessionStorage);

  /** Loads a stored draft, and returns its text after each change of the user. */
  const textsFor = (record, ...users) => {
    stored = JSON.stringify(record);
    const draft = new Draft("lobby");
    return users.map((user) => {
      draft.setAuthor(user);
      return draft.value.text;
    });
  };

  assert.deepEqual(textsFor({ text: "hi", author: "" }, "", "ann", "", "ann", "bob"), ["hi", "hi", "", "hi", ""]);
  assert.deepEqual(textsFor({ text: "hi", author: "ann" }, "", "bob", "ann"), ["", "", ""]);
  assert.equal(stored, undefined);
  assert.deepEqual(textsFor({ text: "stored by release 0.5.0" }, "", "bob"), [
    "stored by release 0.5.0",
    "stored by release 0.5.0",
  ]);

  // Ann's message fails after she has signed out, and another one after Bob has signed in.
  const draft = new Draft("lobby");
  for (const user of ["ann", ""]) draft.setAuthor(user);
  draft.takeBack({ text: "late", author: "ann" });
  assert.equal(draft.value.text, "");
  draft.setAuthor("ann");
  assert.equal(draft.value.text, "late");

  draft.setAuthor("bob");
  draft.takeBack({ text: "later", author: "ann" });
  assert.equal(draft.value.text, "");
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
