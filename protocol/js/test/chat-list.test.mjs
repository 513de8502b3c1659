// Which lines the element's list shows and announces, in a small DOM. What needs a layout or a pointer is in fleet/test/e2e.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { createClient } from "@barrage-im/client";
import { createServer } from "@barrage-im/client/testing";
import { document, endpoint, mount, page, parts, pressEnter, textOf, type, until } from "./chat-page.mjs";

after(() => page.happyDOM.close());

function serve(t) {
  const server = createServer();
  globalThis.WebSocket = server.WebSocket;
  t.after(() => document.body.replaceChildren());
  return server.room("lobby");
}

function flood(room, count) {
  for (let i = 0; i < count; i++) room.publish(`message ${i}`, "eve");
}

const announced = (chat) => chat.shadowRoot.querySelector('[aria-live="polite"]').textContent;
const buttonOf = (chat, label) => [...chat.shadowRoot.querySelectorAll("button")].find((button) => button.textContent === label);

test("a mention is shown although a flood has pushed it out of the room's list, and can still be deleted", async (t) => {
  const room = serve(t);
  const chat = await mount();
  flood(room, 60);
  await until(() => textOf(chat, "text").endsWith("message 59"));

  const seq = room.publish("@ada look", "bob");
  flood(room, 300);
  await until(() => textOf(chat, "mentioned").includes("look"));
  assert.match(textOf(chat, "status"), /very busy/);

  room.retract(seq);
  await until(() => parts(chat, "gone").length === 1);
  assert.doesNotMatch(textOf(chat, "list"), /look/);
});

test("a moderator's list leaves nothing out", async (t) => {
  const room = serve(t);
  room.role("ada", "moderator");
  const chat = await mount();

  for (const last of ["first end", "second end"]) {
    flood(room, 60);
    room.publish(last, "bob");
    await until(() => textOf(chat, "text").endsWith(last));
  }

  assert.match(textOf(chat, "text"), /message 58,message 59,second end$/);
  assert.doesNotMatch(textOf(chat, "status"), /very busy/);
});

test("a moderator gets one line for a member's messages without text, and can act on it", async (t) => {
  const room = serve(t);
  room.role("ada", "moderator");
  const chat = await mount();

  room.publish("hello", "bob");
  for (let i = 0; i < 150; i++) room.publish({ kind: "vote" }, "eve");
  room.publishAsBackEnd({ kind: "score" }, "site");
  await until(() => /^bob hello,eve Message without text × 150$/.test(textOf(chat, "message")));

  parts(chat, "message")[1].click();
  buttonOf(chat, "10 min").click();
  await until(() => textOf(chat, "notice").includes("eve is timed out for 10 min."));
});

test("an ignored user is neither listed, quoted nor announced, unless the viewer is a moderator", async (t) => {
  const room = serve(t);
  const chat = await mount({ ignored: ["eve"] });

  const seq = room.publish("@ada the spoiler", "eve");
  room.publish({ text: "no way", replyTo: seq }, "bob");
  await until(() => announced(chat) === "bob: no way" && textOf(chat, "text") === "no way");
  assert.equal(textOf(chat, "reply"), "Replying to an earlier message");

  room.role("ada", "moderator");
  await until(() => textOf(chat, "text").includes("the spoiler"));
});

test("ignoring a user removes their lines and paid messages, but not the pin", async (t) => {
  const room = serve(t);
  room.configure({ pinned: room.publish("the rules", "eve") });
  room.publishAsBackEnd({ text: "a gift", kind: "highlight" }, "eve");
  const chat = await mount();
  await until(() => textOf(chat, "ticker").includes("a gift"));

  chat.ignored = ["eve"];

  await until(() => textOf(chat, "message") === "" && textOf(chat, "ticker") === "");
  assert.match(textOf(chat, "pinned"), /the rules/);
});

test("the fetched quote of an ignored user is not called deleted, and returns with the user", async (t) => {
  const room = serve(t);
  room.publish({ text: "no way", replyTo: room.publish("the spoiler", "eve") }, "bob");
  const chat = await mount({ ignored: ["eve"] });
  await until(() => parts(chat, "reply")[0]?.localName === "button");

  parts(chat, "reply")[0].click();
  await until(() => parts(chat, "reply")[0].localName === "div");
  assert.equal(textOf(chat, "reply"), "Replying to an earlier message");

  chat.ignored = [];
  await until(() => textOf(chat, "reply").includes("the spoiler"));
});

test("the element keeps the ignored users of the site's client, and adds to them", async (t) => {
  const room = serve(t);
  for (const user of ["eve", "bob"]) room.publish(`from ${user}`, user);
  const client = createClient({ endpoints: endpoint, token: "ada", ignored: ["eve"] });
  t.after(() => client.close());
  const chat = await mount({ client });
  const changes = [];
  chat.addEventListener("ignore", ({ detail }) => changes.push(detail));
  await until(() => textOf(chat, "text") === "from bob");

  parts(chat, "message")[0].click();
  buttonOf(chat, "Ignore").click();
  await until(() => textOf(chat, "text") === "");
  assert.deepEqual(changes, [{ user: "bob", isIgnored: true, ignored: ["eve", "bob"] }]);

  client.setIgnored([]);
  chat.theme = "dark"; // an update must not bring the earlier list back
  await until(() => textOf(chat, "text") === "from eve,from bob");
});

test("a screen reader hears each message of a quiet room", async (t) => {
  const room = serve(t);
  const chat = await mount();

  flood(room, 4);
  await until(() => announced(chat).endsWith("eve: message 3"));
});

test("in a busy room, a screen reader hears replies and paid messages", async (t) => {
  const room = serve(t);
  const seq = room.publish("who wins?", "ada");
  const chat = await mount();

  flood(room, 20);
  room.publish({ text: "red", replyTo: seq }, "bob");
  room.publishAsBackEnd({ text: "thanks", kind: "highlight" }, "sue");
  flood(room, 20);
  await until(() => announced(chat).includes("bob: red. Highlighted, sue: thanks"));
});

test("a redraw keeps an equal line, but never the listeners of an earlier hook", async (t) => {
  serve(t).publish("hello", "bob");
  const chat = await mount();
  await until(() => parts(chat, "text").length === 1);
  const [line] = parts(chat, "message");

  const heard = [];
  for (const version of [1, 2]) {
    let hasRun = false;
    chat.renderMessage = (_, content) => {
      hasRun = true;
      content.addEventListener("ping", () => heard.push(version));
    };
    await until(() => hasRun);
  }
  line.querySelector(".content").dispatchEvent(new page.Event("ping"));

  assert.ok(line.isConnected, "the line was replaced");
  assert.deepEqual(heard, [2]);
});

test("an overlay's lines leave by their messages' time, also after a reload", async (t) => {
  const room = serve(t);
  const open = (fade) => {
    const chat = Object.assign(document.createElement("barrage-chat"), { endpoint, room: "lobby", token: "ada", fade });
    chat.overlay = true;
    return document.body.appendChild(chat);
  };
  room.publish("old", "bob");
  const first = open("600");
  await until(() => textOf(first, "text") === "old");

  first.fade = "1.5";
  await until(() => textOf(first, "text") === "");
  first.remove();

  const second = open("1.5");
  await until(() => {
    room.publish("new", "bob");
    assert.doesNotMatch(textOf(second, "text"), /old/);
    return textOf(second, "text").includes("new");
  });
});

test("a reply is meant for the viewer, however many messages came since theirs", async (t) => {
  const room = serve(t);
  const chat = await mount();

  const seq = room.publish("who wins?", "ada");
  flood(room, 2100);
  room.publish({ text: "red", replyTo: seq }, "bob");
  await until(() => textOf(chat, "text").endsWith("red"));

  assert.match(textOf(chat, "mentioned"), /who wins\?.*red$/);
});

test("one member's mentions do not displace those of others", async (t) => {
  const room = serve(t);
  const chat = await mount();
  flood(room, 60);
  await until(() => textOf(chat, "text").endsWith("message 59"));

  room.publish("@ada a question", "bob");
  for (let i = 0; i < 40; i++) room.publish(`@ada again ${i}`, "troll");
  flood(room, 60);
  room.publish("@ada the end", "cat");
  await until(() => textOf(chat, "mentioned").includes("the end"));
  assert.doesNotMatch(textOf(chat, "mentioned"), /again 39/);

  chat.shadowRoot.querySelector('[aria-label="Mentions and highlights"]').click();
  assert.match(textOf(chat, "panel"), /again 39.*a question/);
});

test("a command's sheet loses a deleted message, and reads a duration with a space", async (t) => {
  const room = serve(t);
  const chat = await mount();
  const run = (command) => {
    type(chat, command);
    pressEnter(chat);
  };
  const seq = room.publish("my address", "eve");
  await until(() => textOf(chat, "text") === "my address");

  run("/ignore eve");
  assert.match(textOf(chat, "panel"), /my address/);
  room.retract(seq);
  await until(() => !textOf(chat, "panel").includes("my address"));

  room.role("ada", "moderator");
  await until(() => !buttonOf(chat, "Review ").hidden);
  run("/timeout eve 1w");
  assert.match(textOf(chat, "notice"), /Use a duration/);
  run("/timeout eve 10 min spam");
  assert.equal(chat.shadowRoot.querySelector(".panel select").value, "600000");
});

test("a command refuses a duration that it would have to guess", async (t) => {
  const room = serve(t);
  room.role("ada", "moderator");
  const chat = await mount();
  room.publish("spam", "eve");
  await until(() => textOf(chat, "text") === "spam");

  for (const terms of ["2 weeks", "1 hr", "10 分钟", "600 spam", "1h 30m", "１w", "0"]) {
    type(chat, `/timeout eve ${terms}`);
    pressEnter(chat);
    assert.match(textOf(chat, "notice"), /Use a duration/, terms);
  }

  for (const [terms, want] of [
    ["90", ["90000", ""]],
    ["spam", ["600000", "spam"]],
    ["2 days 3 strikes", ["172800000", "3 strikes"]],
    ["１ｈ　广告，刷屏！", ["3600000", "广告，刷屏！"]],
  ]) {
    type(chat, `/timeout eve ${terms}`);
    pressEnter(chat);
    const fields = chat.shadowRoot.querySelectorAll(".panel option[selected], .panel [maxlength]");
    const values = [...fields].map(({ value }) => value);
    assert.deepEqual(values, want, terms);
  }
});

test("/slow off ends slow mode", async (t) => {
  const room = serve(t);
  room.role("ada", "moderator");
  room.configure({ slowMode: 30_000 });
  const chat = await mount();

  type(chat, "/slow Off");
  pressEnter(chat);

  assert.equal(textOf(chat, "notice"), "");
  await until(() => chat.shadowRoot.querySelector(".panel select").value === "0");
});

test("Enter does not turn a whole name into a longer one", async (t) => {
  const room = serve(t);
  room.role("ada", "moderator");
  const chat = await mount();
  room.publish("hello", "Al");
  room.retract(room.publish("spam", "Bob"));
  for (const name of ["Alan", "Alex", "Alf", "Alice", "Alma", "Bobby"]) room.publish(`I am ${name}`, name);
  await until(() => textOf(chat, "text").endsWith("Bobby"));

  for (const [typed, want] of [
    ["@Al", "Ban Al"],
    ["@al", "Ban Al"],
    ["@Bob", "Ban Bob"],
    ["@Bobb", "Ban Bobby"],
  ]) {
    type(chat, `/ban ${typed}`);
    for (let i = 0; i < 2; i++) pressEnter(chat);
    assert.equal(parts(chat, "panel")[0].getAttribute("aria-label"), want, typed);
  }
});

test("the search for a sanction ignores the case of İ", async (t) => {
  const room = serve(t);
  room.role("ada", "moderator");
  const chat = await mount();
  room.publish("spam", "İpek");
  await until(() => textOf(chat, "text") === "spam");
  parts(chat, "message")[0].click();
  buttonOf(chat, "10 min").click();
  await until(() => textOf(chat, "notice").includes("is timed out"));

  type(chat, "/unban");
  pressEnter(chat);
  await until(() => textOf(chat, "panel").includes("İpek"));
  const search = chat.shadowRoot.querySelector(".panel input");
  const find = (query) => Object.assign(search, { value: query }).dispatchEvent(new page.Event("input"));
  find("bob");
  await until(() => !textOf(chat, "panel").includes("İpek"));

  find("ipek");
  await until(() => textOf(chat, "panel").includes("İpek"));
});

test("the pause under a mouse ends 15 s after its last movement", async (t) => {
  const room = serve(t);
  room.publish("hello", "bob");
  const chat = await mount();
  await until(() => textOf(chat, "text") === "hello");

  t.mock.timers.enable({ apis: ["setTimeout"] });
  t.mock.method(page, "setTimeout", setTimeout);
  t.mock.method(page, "clearTimeout", clearTimeout);
  const moveMouse = () => parts(chat, "list")[0].dispatchEvent(new page.PointerEvent("pointermove", { bubbles: true }));
  const isPaused = () => !chat.shadowRoot.querySelector(".held").hidden;

  moveMouse();
  t.mock.timers.tick(10_000);
  moveMouse();
  t.mock.timers.tick(14_999);
  assert.ok(isPaused(), "the pause has ended early");

  t.mock.timers.tick(1);
  assert.ok(!isPaused(), "the pause goes on");

  t.mock.timers.reset();
  t.mock.restoreAll();
  room.publish("again", "bob");
  await until(() => textOf(chat, "text") === "hello,again");
});
