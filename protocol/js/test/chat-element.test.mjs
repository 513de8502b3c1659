// The element in a small DOM, against the test server: its life cycle, in React and in Vue, and what becomes of a draft. Browsers
// and a real server are in fleet/test/e2e.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { createClient } from "@barrage-im/client";
import { createServer } from "@barrage-im/client/testing";
import { document, endpoint, inputOf, mount, page, parts, pressEnter, textOf, type, until } from "./chat-page.mjs";
import { tool } from "./source.mjs";

after(() => page.happyDOM.close());

function serve(t, options) {
  const server = createServer(options);
  globalThis.WebSocket = server.WebSocket;
  t.after(() => {
    document.body.replaceChildren();
    page.sessionStorage.clear();
  });
  return server;
}

const sent = (server, command) => server.sent.filter((frame) => frame.command === command).map((frame) => frame.body);

test("React's strict mode and new props on each render cost one connection and one join", async (t) => {
  const server = serve(t);
  server.room("lobby").publish("hello Kappa", "bob");
  const { createElement, StrictMode } = tool("react");
  const root = tool("react-dom/client").createRoot(document.body.appendChild(document.createElement("main")));
  const render = (room, suffix) => {
    const renderMessage = (_, content) => content.append(suffix);
    const props = { endpoint, room, token: () => "ada", emotes: { Kappa: "/kappa.png" }, strings: { send: "Go" }, renderMessage };
    tool("react-dom").flushSync(() => root.render(createElement(StrictMode, null, createElement("barrage-chat", props))));
  };

  render("lobby", "one");
  const chat = document.querySelector("barrage-chat");
  await until(() => parts(chat, "emote").length === 1);
  const input = inputOf(chat);

  render("lobby", "two");
  await until(() => textOf(chat, "message").endsWith("two"));
  assert.ok(inputOf(chat) === input, "the input was replaced, so it has lost the focus");

  render("other", "two");
  await until(() => server.room("other").members.length === 1 && server.room("lobby").members.length === 0);
  assert.equal(textOf(chat, "message"), "");
  assert.equal(server.dials.length, 1);
  assert.equal(sent(server, "join").length, 2);

  root.unmount();
  await until(() => server.connections.length === 0);
});

test("React renders the tag on a server", () => {
  const element = tool("react").createElement("barrage-chat", { room: "lobby", "token-url": "/token", emotes: {} });
  assert.equal(tool("react-dom/server").renderToString(element), '<barrage-chat room="lobby" token-url="/token"></barrage-chat>');
});

test("Vue binds properties, also reactive ones", async (t) => {
  const server = serve(t);
  server.room("lobby").publish("hello Kappa", "bob");
  const { createApp, reactive } = tool("vue");
  const state = reactive({ emotes: { Pog: "/pog.png" }, overlay: false });
  const template = `<barrage-chat endpoint="${endpoint}" room="lobby" token="ada" :emotes="emotes" :overlay="overlay" />`;
  const app = createApp({ setup: () => state, template });
  app.config.compilerOptions.isCustomElement = (tag) => tag === "barrage-chat";

  app.mount(document.body.appendChild(document.createElement("main")));
  const chat = document.querySelector("barrage-chat");
  await until(() => textOf(chat, "text") === "hello Kappa");
  assert.ok(inputOf(chat));

  state.emotes = { Kappa: "/kappa.png" };
  await until(() => parts(chat, "emote").length === 1);

  state.overlay = true;
  await until(() => !inputOf(chat) && parts(chat, "message").length === 1);
  assert.equal(sent(server, "join").length, 1);

  app.unmount();
  await until(() => server.connections.length === 0);
});

test("moving the element keeps its connection, and removing it still sends the last message", async (t) => {
  const server = serve(t);
  const chat = await mount();

  document.body.appendChild(document.createElement("aside")).append(chat);
  server.room("lobby").publish("still here", "bob");
  await until(() => textOf(chat, "text") === "still here");

  server.cut();
  type(chat, "bye");
  pressEnter(chat);
  chat.remove();
  await until(() => server.room("lobby").messages.length === 2 && server.connections.length === 0);
  assert.equal(server.dials.length, 2);
});

test("each room keeps its draft, also for a new element", async (t) => {
  serve(t);
  const chat = await mount();
  type(chat, "half a thought");

  chat.room = "other";
  await until(() => inputOf(chat).value === "");
  chat.remove();

  assert.equal(inputOf(await mount()).value, "half a thought");
});

test("Enter does not send while an input method is composing", async (t) => {
  const server = serve(t);
  const chat = await mount();
  type(chat, "你好");

  pressEnter(chat, { isComposing: true });
  pressEnter(chat, { keyCode: 229 });
  assert.equal(inputOf(chat).value, "你好");

  pressEnter(chat);
  await until(() => server.room("lobby").messages.length === 1);
});

test("a refused message returns to the input, in front of what was typed since", async (t) => {
  const server = serve(t);
  const chat = await mount();

  server.refuse("publish", "blocked");
  type(chat, "first");
  pressEnter(chat);
  type(chat, "second");

  await until(() => textOf(chat, "notice").includes("blocked"));
  assert.equal(inputOf(chat).value, "first second");
  await until(() => parts(chat, "message").length === 0);
});

test("a refused message waits for the end of a composition", async (t) => {
  const server = serve(t);
  const chat = await mount();

  server.refuse("publish", "blocked");
  type(chat, "first");
  pressEnter(chat);
  inputOf(chat).dispatchEvent(new page.Event("compositionstart"));
  type(chat, "nihao");
  await until(() => textOf(chat, "notice").includes("blocked"));
  assert.equal(inputOf(chat).value, "nihao");

  type(chat, "你好");
  inputOf(chat).dispatchEvent(new page.Event("compositionend"));
  assert.equal(inputOf(chat).value, "first 你好");
});

test("a reply quotes a message that has left the list, without a request, until it is deleted", async (t) => {
  const server = serve(t);
  const chat = await mount();
  const room = server.room("lobby");

  const seq = room.publish("the question", "bob");
  for (let i = 0; i < 250; i++) room.publish(`message ${i}`, "eve");
  room.publish({ text: "the answer", replyTo: seq }, "sue");
  await until(() => textOf(chat, "reply") === "Replying to bob: the question");
  assert.doesNotMatch(textOf(chat, "text"), /the question/);

  room.retract(seq);
  await until(() => textOf(chat, "reply") === "Replying to a deleted message");
  assert.deepEqual(sent(server, "history"), []);
});

test("only the back end's messages count as paid, and a deleted one leaves the ticker", async (t) => {
  const server = serve(t);
  const chat = await mount();
  const room = server.room("lobby");

  room.publish({ text: "forged", kind: "highlight" }, "eve");
  const seq = room.publishAsBackEnd({ text: "thanks", kind: "highlight" }, "sue");
  await until(() => parts(chat, "message").length === 2);
  assert.equal(textOf(chat, "paid"), "Highlightedsue thanks");
  assert.equal(textOf(chat, "ticker"), "sue thanks");

  room.retract(seq);
  await until(() => textOf(chat, "ticker") === "");
});

test("a click on a line opens its actions, and the next click beside them only closes them", async (t) => {
  const server = serve(t);
  server.room("lobby").publish("hello", "bob");
  const chat = await mount();
  await until(() => parts(chat, "text").length === 1);
  const [line] = parts(chat, "message");

  line.click();
  assert.match(textOf(chat, "panel"), /Reply/);
  assert.doesNotMatch(textOf(chat, "panel"), /Ban/);

  line.click();
  assert.equal(textOf(chat, "panel"), "");
});

test("a screen reader hears one count for a burst of messages", async (t) => {
  const server = serve(t);
  const chat = await mount();
  const announcer = chat.shadowRoot.querySelector('[aria-live="polite"]');

  for (let i = 0; i < 100; i++) server.room("lobby").publish(`message ${i}`, "eve");
  await until(() => announcer.textContent !== "");
  assert.match(announcer.textContent, /^\d+ new messages$/);
});

test("several refused messages return in the order in which they were sent", async (t) => {
  const server = serve(t);
  const chat = await mount();

  for (const text of ["one", "two"]) {
    server.refuse("publish", "blocked");
    type(chat, text);
    pressEnter(chat);
  }
  type(chat, "three");

  await until(() => inputOf(chat).value.split(" ").length === 3);
  assert.equal(inputOf(chat).value, "one two three");
});

test("a message that renderMessage hides is neither quoted nor pinned", async (t) => {
  const server = serve(t);
  const room = server.room("lobby");
  const seq = room.publish("the spoiler", "eve");
  room.publish({ text: "no way", replyTo: seq }, "bob");
  room.configure({ pinned: seq });
  const chat = await mount();
  await until(() => textOf(chat, "reply").includes("spoiler") && textOf(chat, "pinned").includes("spoiler"));

  chat.renderMessage = ({ sender }) => (sender === "eve" ? null : undefined);
  await until(() => parts(chat, "message").length === 1);

  assert.equal(textOf(chat, "reply"), "Replying to an earlier message");
  assert.equal(textOf(chat, "pinned"), "");
});

function div(...children) {
  const element = document.createElement("div");
  element.append(...children);
  return element;
}

function maskText(content) {
  const text = content.querySelector("[part~=text]");
  text.replaceChildren("a secret");
  return text;
}

function emptyPart(name) {
  const element = div();
  element.setAttribute("part", name);
  return element;
}

function drawLater() {
  const element = div();
  setTimeout(() => element.append("later"));
  return element;
}

function drawInShadow() {
  const element = div();
  element.attachShadow({ mode: "open" }).append("in the shadow");
  return element;
}

for (const [how, want, render] of [
  ["returns a string", "a secret", () => "a secret"],
  ["changes the text part", "a secret", (content) => void maskText(content)],
  ["returns the changed text part", "a secret", maskText],
  ["wraps the changed text part", "a secret", (content) => div("12:30", maskText(content))],
  ["empties the text part", "", (content) => content.querySelector("[part~=text]").replaceChildren(" ")],
  ["leaves an empty mention in it", "", (content) => content.querySelector("[part~=text]").replaceChildren(emptyPart("mention"))],
  ["returns a text part of its own that is drawn later", "he dies", () => emptyPart("text")],
  ["draws later", "he dies", drawLater],
  ["draws later in the text part", "he dies", (content) => content.querySelector("[part~=text]").replaceChildren(drawLater())],
  ["draws in shadow DOM", "he dies", drawInShadow],
  ["returns markup without parts", "he dies", () => div(div("12:30"), div("eve"), div("he dies"))],
  ["returns a text node", "he dies", () => document.createTextNode("12:30 he dies")],
]) {
  test(`if renderMessage ${how}, quotes, chips and the screen reader have "${want}"`, async (t) => {
    const room = serve(t).room("lobby");
    const chat = await mount({ renderMessage: ({ sender }, content) => (sender === "eve" ? render(content) : undefined) });
    const announcer = chat.shadowRoot.querySelector("[aria-live=polite]");

    const seq = room.publishAsBackEnd({ kind: "highlight", text: "he dies" }, "eve");
    room.publish({ text: "no way", replyTo: seq }, "bob");
    await until(() => textOf(chat, "reply") && textOf(chat, "ticker") && announcer.textContent);

    const withoutIsolates = (text) => text.replace(/[\u2066-\u2069]/g, "").trim();
    assert.deepEqual([textOf(chat, "reply"), textOf(chat, "ticker"), announcer.textContent].map(withoutIsolates), [
      `Replying to eve: ${want}`.trim(),
      `eve ${want}`.trim(),
      `Highlighted, eve: ${want}. bob: no way`,
    ]);
  });
}

test("a text that renderMessage masks stays masked after Show all", async (t) => {
  serve(t)
    .room("lobby")
    .publish(`he dies ${"and so on ".repeat(50)}the end`, "eve");
  const renderMessage = (_, content) => {
    const text = content.querySelector("[part~=text]");
    text.textContent = text.textContent.replace("he dies", "***");
  };
  const chat = await mount({ renderMessage });
  await until(() => textOf(chat, "text"));

  chat.shadowRoot.querySelector(".long > button").click();

  assert.match(textOf(chat, "text"), /^\*\*\* and so on.*the end$/);
});

for (const [role, want] of [
  ["member", /a secret/],
  ["moderator", /he dies/],
]) {
  test(`the actions of a masked message show a ${role} ${want.source}`, async (t) => {
    const room = serve(t).room("lobby");
    room.role("ada", role);
    room.publish("he dies", "eve");
    const chat = await mount({ renderMessage: () => "a secret" });
    await until(() => chat.shadowRoot.querySelector(".message .more"));

    chat.shadowRoot.querySelector(".message .more").click();

    assert.match(textOf(chat, "panel"), want);
  });
}

test("attributes work as React 18 and templates write them", async (t) => {
  const server = serve(t);
  document.body.innerHTML = `<barrage-chat endpoint="${endpoint}" room="lobby" token="ada" overlay="false"></barrage-chat>`;
  const chat = document.querySelector("barrage-chat");

  await until(() => server.room("lobby").members.length === 1);
  assert.equal(sent(server, "connect")[0].token, "ada");
  assert.ok(inputOf(chat));
});

test("the console says why a room cannot be joined", async (t) => {
  const server = serve(t);
  const warn = t.mock.method(console, "warn", () => {});

  server.refuse("join", "forbidden");
  const chat = await mount({ room: "lvie:42" });

  assert.match(textOf(chat, "status"), /You do not have access/);
  assert.match(`${warn.mock.calls.map((call) => call.arguments.join(" "))}`, /cannot join lvie:42/);
});

test("discover takes several URLs", async (t) => {
  const server = serve(t);
  t.mock.method(globalThis, "fetch", async (url) => {
    if (url !== "http://up/v1/endpoints") throw new TypeError("refused");
    return Response.json({ endpoints: [endpoint] });
  });

  await mount({ endpoint: undefined, discover: " http://down/v1/endpoints\n http://up/v1/endpoints " });
  await until(() => sent(server, "join").length > 0);
});

const buttonOf = (chat, label) => [...chat.shadowRoot.querySelectorAll("button")].find((button) => button.textContent === label);

/** Mounts the element for a moderator, and opens the actions of a message by Eve. */
async function moderate(server, properties) {
  const lobby = server.room("lobby");
  lobby.role("ada", "moderator");
  lobby.publish("an insult", "eve");
  const chat = await mount(properties);

  await until(() => chat.shadowRoot.querySelector(".message .more"));
  chat.shadowRoot.querySelector(".message .more").click();
  await until(() => buttonOf(chat, "Delete"));
  return { lobby, chat };
}

test("a reply that was begun in an earlier epoch answers no other message", async (t) => {
  const { lobby, chat } = await moderate(serve(t));
  buttonOf(chat, "Reply").click();
  type(chat, "stop it");

  lobby.renew();
  lobby.publish("innocent", "cat");
  await until(() => textOf(chat, "text") === "innocent");
  assert.doesNotMatch(textOf(chat, "composer"), /innocent|insult/);

  pressEnter(chat);
  await until(() => textOf(chat, "notice").includes("has restarted"));
  assert.equal(lobby.messages.length, 1);

  // The text has come back without the reply.
  pressEnter(chat);
  await until(() => lobby.messages.length === 2);
  assert.equal(lobby.messages[1].reply_to, undefined);
});

test("a user's card keeps the messages that a clearing hides", async (t) => {
  const { lobby, chat } = await moderate(serve(t));
  buttonOf(chat, "Recent messages").click();
  await until(() => textOf(chat, "panel").includes("an insult"));

  lobby.clear();
  await until(() => parts(chat, "message").length === 0);

  await until(() => textOf(chat, "panel").includes("an insult"));
});

test("Reply and Clear are offered only while the server lists them", async (t) => {
  const server = serve(t);
  const client = createClient({ endpoints: endpoint, token: "ada" });
  t.after(() => client.close());
  const { chat } = await moderate(server, { client });
  const offered = async (features) => {
    server.push({ features: { features } });
    await until(() => `${client.state.features}` === `${features}`);

    chat.shadowRoot.querySelector(".message .more").click();
    const reply = !!buttonOf(chat, "Reply");
    chat.shadowRoot.querySelector('[aria-label="Moderator tools"]').click();
    return { reply, clear: !!buttonOf(chat, "Clear chat") };
  };

  assert.deepEqual(await offered([]), { reply: false, clear: false });
  assert.deepEqual(await offered(["reply_to", "clear"]), { reply: true, clear: true });

  const warningWith = async (features) => {
    await offered(features);
    buttonOf(chat, "Clear chat").click();
    return chat.shadowRoot.querySelector(".panel p").textContent;
  };
  assert.match(await warningWith(["clear"]), /deletes all messages/);
  assert.match(await warningWith(["clear", "clear_hides"]), /hides all messages/);
});

for (const [name, earlier, want] of [
  ["mutes and purges", undefined, ["mute_at_least", "mute", "purge"]],
  ["replaces a shorter mute", { for: 60_000 }, ["mute_at_least", "mute", "purge"]],
  ["keeps a longer mute", { for: 3_600_000 }, ["mute_at_least", "purge"]],
]) {
  test(`at a low level, a timeout ${name}`, async (t) => {
    const server = serve(t);
    const { lobby, chat } = await moderate(server);
    if (earlier) lobby.sanction("mute", "eve", earlier);
    server.refuse("moderate", "unsupported");

    buttonOf(chat, "Time out").click();
    buttonOf(chat, "Time out").click();
    await until(() => lobby.messages.at(-1).purge === "eve");

    assert.deepEqual(
      sent(server, "moderate").map(({ action }) => action),
      want,
    );
  });
}

for (const [name, action, earlier, want] of [
  ["lifts a first ban", "ban", undefined, []],
  ["keeps an earlier ban", "ban", { reason: "threats" }, [["ban", "threats", undefined]]],
  ["returns to a shorter timeout", "mute", { reason: "shouting", for: 300_000 }, [["mute", "shouting", 5]]],
]) {
  test(`Undo ${name}`, async (t) => {
    const server = serve(t);
    const { lobby, chat } = await moderate(server);
    const client = createClient({ endpoints: endpoint, token: "max" });
    t.after(() => client.close());
    lobby.role("max", "moderator");
    const asMax = client.room("lobby");
    if (earlier) await asMax.moderate({ action, user: "eve", ...earlier });

    for (let i = 0; i < 2; i++) buttonOf(chat, action === "ban" ? "Ban" : "Time out").click();
    await until(() => buttonOf(chat, "Undo"));
    const commands = sent(server, "moderate").length;
    buttonOf(chat, "Undo").click();
    await until(() => sent(server, "moderate").length > commands);

    const minutesUntil = (time) => time && Math.round((time - Date.now()) / 60_000);
    const sanctions = await Array.fromAsync(asMax.sanctions());
    assert.deepEqual(
      sanctions.map(({ action, reason, until }) => [action, reason, minutesUntil(until)]),
      want,
    );
  });
}

test("Undo keeps what a colleague has given since", async (t) => {
  const server = serve(t);
  const { lobby, chat } = await moderate(server);
  const client = createClient({ endpoints: endpoint, token: "max" });
  t.after(() => client.close());
  lobby.role("max", "moderator");
  const asMax = client.room("lobby");

  buttonOf(chat, "1 min").click();
  await until(() => buttonOf(chat, "Undo"));
  await asMax.moderate({ action: "mute", user: "eve", reason: "threats", for: 3_600_000 });
  buttonOf(chat, "Undo").click();
  await until(() => textOf(chat, "notice").includes("timed out or banned again"));

  const reasons = await Array.fromAsync(asMax.sanctions(), ({ reason }) => reason);
  assert.deepEqual(reasons, ["threats"]);
});

/** Gives Eve a timeout of 10 minutes in place of Max's shorter one. Returns the room as the other moderator has it. */
async function replaceTimeout(t, server, other = "max") {
  const { lobby, chat } = await moderate(server);
  const client = createClient({ endpoints: endpoint, token: other });
  t.after(() => client.close());
  lobby.role(other, "moderator");
  const asOther = client.room("lobby");
  await asOther.moderate({ action: "mute", user: "eve", reason: "shouting", for: 300_000 });

  buttonOf(chat, "10 min").click();
  await until(() => buttonOf(chat, "Undo"));
  return { chat, asOther };
}

/** Clicks Undo, and returns the commands that it has sent when it has an outcome. */
async function undo(server, chat) {
  const before = sent(server, "moderate").length;
  buttonOf(chat, "Undo").click();
  await until(() => textOf(chat, "notice") || sent(server, "moderate").length > before);
  return sent(server, "moderate").slice(before);
}

test("Undo does not bring back an earlier timeout after a colleague has lifted the new one", async (t) => {
  const server = serve(t);
  const { chat, asOther } = await replaceTimeout(t, server);
  await asOther.moderate({ action: "unmute", user: "eve" });

  assert.deepEqual(await undo(server, chat), []);
});

test("Undo keeps what the same moderator has given since in another tab", async (t) => {
  const server = serve(t);
  const { chat, asOther } = await replaceTimeout(t, server, "ada");
  await asOther.moderate({ action: "mute", user: "eve", for: 3_600_000 });

  assert.deepEqual(await undo(server, chat), []);
});

test("Undo changes nothing if it cannot read the present sanction, and offers to lift it", async (t) => {
  const server = serve(t);
  const { chat } = await replaceTimeout(t, server);
  server.refuse("sanctions", "unsupported");

  assert.deepEqual(await undo(server, chat), []);
  assert.match(textOf(chat, "notice"), /Lift$/);
});

test("a review card names the reporters who have written or are in the room", async (t) => {
  const server = serve(t, { verify: (token) => ({ user: token, name: token.toUpperCase() }) });
  const lobby = server.room("lobby");
  lobby.role("ada", "moderator");
  const seq = lobby.publish("an insult", "eve");
  const chat = await mount();

  for (const user of ["writer", "lurker", "gone"]) {
    const client = createClient({ endpoints: endpoint, token: user });
    t.after(() => client.close());
    const room = client.room("lobby");
    await room.join();
    if (user === "writer") await room.publish("hey");
    await room.report(seq);
    if (user !== "lurker") client.close();
  }
  await until(() => buttonOf(chat, "Review 1"));
  buttonOf(chat, "Review 1").click();

  await until(() => textOf(chat, "review-item").includes("Reported by WRITER, LURKER, gone"));
});

test("a review card names a reporter who appears among the members only after the first search", async (t) => {
  const server = serve(t, { verify: (token) => ({ user: token, name: token.toUpperCase() }) });
  const lobby = server.room("lobby");
  lobby.role("ada", "moderator");
  const seq = lobby.publish("an insult", "eve");
  const chat = await mount();
  const join = async () => {
    const client = createClient({ endpoints: endpoint, token: "late" });
    t.after(() => client.close());
    const room = client.room("lobby");
    await room.join();
    return { client, room };
  };

  // The test server lists a member at once, so the reporter is away during the first search.
  const { client, room } = await join();
  await room.report(seq);
  client.close();
  await until(() => buttonOf(chat, "Review 1"));
  buttonOf(chat, "Review 1").click();
  await until(() => sent(server, "members").length === 1);
  await new Promise((done) => setTimeout(done, 100));
  await join();

  await until(() => textOf(chat, "review-item").includes("Reported by LATE"));
});

test("a moderator who loses the role during a sanction is told that it was not given", async (t) => {
  const server = serve(t);
  const { lobby, chat } = await moderate(server);

  lobby.role("ada", "member");
  buttonOf(chat, "1 min").click();
  await until(() => textOf(chat, "notice").includes("not allowed"));

  assert.deepEqual(sent(server, "moderate"), []);
});

test("a ban does not depend on reading the earlier one, but then offers only to lift it", async (t) => {
  const server = serve(t);
  const { chat } = await moderate(server);
  server.refuse("sanctions", "unsupported");

  for (let i = 0; i < 2; i++) buttonOf(chat, "Ban").click();
  await until(() => textOf(chat, "notice").includes("is banned"));

  assert.match(textOf(chat, "notice"), /Lift$/);
});

test("after a sign-out without a network, the draft and the notice are hidden", async (t) => {
  serve(t);
  let isOffline = false;
  const chat = await mount({ token: () => (isOffline ? Promise.reject(new Error("offline")) : "ada") });
  type(chat, "/secret");
  pressEnter(chat);
  assert.match(textOf(chat, "notice"), /Not sent/);

  isOffline = true;
  chat.reconnect();
  await until(() => textOf(chat, "status").includes("Cannot check"));
  assert.equal(inputOf(chat).value, "");
  assert.equal(textOf(chat, "notice"), "");

  isOffline = false;
  chat.reconnect();
  await until(() => inputOf(chat).value === "/secret");
});

for (const [next, want] of [
  ["ada", "hello"],
  ["bob", ""],
]) {
  test(`a message of ada between two calls of reconnect() leaves "${want}" in the input of ${next}`, async (t) => {
    const server = serve(t);
    let user = "ada";
    const chat = await mount({ token: () => user });

    chat.reconnect();
    type(chat, "hello");
    pressEnter(chat);
    user = next;
    chat.reconnect();
    await until(() => sent(server, "join").length > 1 && !textOf(chat, "status").includes("onnecting"));

    assert.equal(inputOf(chat).value, want);
    assert.equal(textOf(chat, "notice").includes("not sent"), want !== "");
  });
}

test("a message that fails during a sign-out returns to the input, and not to the list", async (t) => {
  const server = serve(t);
  server.room("lobby").publish("earlier", "bob");
  let isOffline = false;
  const chat = await mount({ token: () => (isOffline ? Promise.reject(new Error("offline")) : "ada") });
  await until(() => textOf(chat, "text") === "earlier");

  isOffline = true;
  chat.reconnect();
  type(chat, "hello");
  pressEnter(chat);
  await until(() => textOf(chat, "text") === "hello");

  isOffline = false;
  chat.reconnect();
  await until(() => textOf(chat, "text").includes("earlier"));

  assert.equal(textOf(chat, "text"), "earlier");
  assert.equal(inputOf(chat).value, "hello");
});

test("the next user does not inherit the mark for an unread mention", async (t) => {
  const server = serve(t);
  let user = "ada";
  const chat = await mount({ token: () => user });
  const isMarked = () => !!chat.shadowRoot.querySelector(".unread");
  server.room("lobby").publish("hi @ada", "eve");
  await until(isMarked);

  user = "bob";
  chat.reconnect();
  await until(() => sent(server, "join").length > 1);

  assert.equal(isMarked(), false);
});
