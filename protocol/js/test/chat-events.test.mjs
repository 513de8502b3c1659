// What a site tells the element, and what it hears back: its own events, paid messages, and properties with wrong values.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { createClient } from "@barrage-im/client";
import { createServer } from "@barrage-im/client/testing";
import { document, endpoint, mount, page, parts, textOf, until } from "./chat-page.mjs";

after(() => page.happyDOM.close());

function serve(t) {
  const server = createServer();
  globalThis.WebSocket = server.WebSocket;

  const heard = [];
  const listen = ({ detail }) => heard.push(detail);
  document.addEventListener("siteevent", listen);
  t.after(() => {
    document.removeEventListener("siteevent", listen);
    document.body.replaceChildren();
  });

  const publish = (room, kind, text, value) =>
    server.room(room).publishAsBackEnd({ kind, text, data: new TextEncoder().encode(JSON.stringify(value)) }, "sue");
  return { server, heard, publish };
}

test("a newcomer gets the newest event of each kind, unless it has ended or is not the back end's", async (t) => {
  const { server, heard, publish } = serve(t);
  publish("events", "status", "The stream has ended", { seconds: 600 });
  publish("events", "status", "The stream starts", { seconds: 0 });
  publish("events", "score", "", { home: 0, seconds: 600 });
  publish("events", "score", "", { home: 1, seconds: 600 });
  server.room("events").publish({ kind: "score", text: "forged" }, "eve");
  publish("events", "news", "Hello", { seconds: 600 });

  const chat = await mount({ events: "events" });
  await until(() => textOf(chat, "announcement") === "Hello");

  assert.deepEqual(
    heard.map(({ room, kind, value, live }) => [room, kind, value.home, live]),
    [
      ["events", "score", 1, false],
      ["events", "news", undefined, false],
    ],
  );
});

test("the site hears each live event once, and a new language repeats none", async (t) => {
  const { server, heard, publish } = serve(t);
  const chat = await mount({ events: "events" });
  await until(() => server.room("events").members.length === 1);

  publish("events", "gift", "", { count: 1 });
  publish("events", "gift", "", { count: 2 });
  await until(() => heard.length === 2);
  chat.setAttribute("lang", "zh");
  publish("events", "gift", "", { count: 3 });
  await until(() => heard.length >= 3);

  assert.deepEqual(
    heard.map(({ value }) => value.count),
    [1, 2, 3],
  );
  assert.equal(parts(chat, "announcement").length, 0);

  chat.remove();
  await until(() => server.connections.length === 0);
});

test("a notice goes when it is retracted, is replaced, or ends", async (t) => {
  const { server, publish } = serve(t);
  const chat = await mount({ events: "events" });
  const show = async (text) => {
    const seq = publish("events", "status", text, { seconds: 600 });
    await until(() => textOf(chat, "announcement") === text);
    return seq;
  };

  server.room("events").retract(await show("a mistake"));
  await until(() => textOf(chat, "announcement") === "");

  await show("first");
  await show("second");
  publish("events", "status", "brief", { seconds: 0.2 });
  await until(() => textOf(chat, "announcement") === "");
});

test("deleting an event brings back the one that it replaced, as a newcomer would see it", async (t) => {
  const { server, heard, publish } = serve(t);
  const chat = await mount({ events: "events" });
  await until(() => server.room("events").members.length === 1);

  publish("events", "score", "1:0", { seconds: 600 });
  const mistake = publish("events", "score", "11:0", { seconds: 600 });
  await until(() => textOf(chat, "announcement") === "11:0");

  server.room("events").retract(mistake);
  await until(() => textOf(chat, "announcement") === "1:0");
  assert.deepEqual(
    heard.map(({ text, live }) => [text, live]),
    [
      ["1:0", true],
      ["11:0", true],
      ["1:0", false],
    ],
  );
});

test("clearing the room for events brings none back", async (t) => {
  const { server, heard, publish } = serve(t);
  const chat = await mount({ events: "events" });
  await until(() => server.room("events").members.length === 1);
  publish("events", "score", "1:0", { seconds: 600 });
  publish("events", "score", "2:0", { seconds: 600 });
  await until(() => textOf(chat, "announcement") === "2:0");

  server.room("events").role("mia", "moderator");
  const mia = createClient({ endpoints: endpoint, token: "mia" });
  t.after(() => mia.close());
  await mia.room("events").moderate({ action: "clear" });

  await until(() => textOf(chat, "announcement") === "");
  assert.equal(heard.length, 2);
});

test("an event returns even if the deleted one had ended long ago", async (t) => {
  const { server, heard, publish } = serve(t);
  const chat = await mount({ events: "events" });
  await until(() => server.room("events").members.length === 1);
  publish("events", "status", "live", { seconds: 600 });
  const mistake = publish("events", "status", "", { seconds: 0 });
  publish("events", "gift", "", {});
  await until(() => heard.length === 3 && textOf(chat, "announcement") === "");

  server.room("events").retract(mistake);
  await until(() => textOf(chat, "announcement") === "live");
});

test("the newest event returns when its author is no longer ignored", async (t) => {
  const { server, publish } = serve(t);
  server.room("events").publishAsBackEnd({ kind: "status", text: "older" }, "tom");
  publish("events", "status", "newer", { seconds: 600 });
  const chat = await mount({ events: "events" });
  await until(() => textOf(chat, "announcement") === "newer");

  chat.ignored = ["sue"];
  await until(() => textOf(chat, "announcement") !== "newer");
  chat.ignored = [];
  await until(() => textOf(chat, "announcement") === "newer");
});

/** Makes the server's clock run `lead` milliseconds ahead of the test's, and returns a function that sets the device's. */
function splitClocks(t, server, lead) {
  const realNow = Date.now;
  let deviceLead = 0;
  t.mock.method(Date, "now", () => realNow() + deviceLead);

  // The fake server reads the device's clock too.
  const shift = (frames) => frames.replace(/"time_ms":(\d+)/g, (_, time) => `"time_ms":${Number(time) + lead}`);
  globalThis.WebSocket = class extends server.WebSocket {
    constructor(...parameters) {
      super(...parameters);
      let receive;
      Object.defineProperty(this, "onmessage", {
        get: () => receive && (({ data }) => receive({ data: shift(data) })),
        set(call) {
          receive = call;
        },
      });
    }
  };

  return (milliseconds) => {
    deviceLead = milliseconds;
  };
}

for (const minutes of [10, -10]) {
  for (const isCorrected of [false, true]) {
    const circumstances = `the device's clock ${isCorrected ? "was" : "is"} off by ${minutes} minutes`;

    test(`events, paid messages and an overlay's lines last as long if ${circumstances}`, async (t) => {
      const { server, publish } = serve(t);
      const lead = minutes * 60_000;
      const setDeviceClock = splitClocks(t, server, lead);

      setDeviceClock(-120_000);
      publish("events", "status", "over", { seconds: 60 });
      publish("events", "news", "current", { seconds: 300 });
      publish("lobby", "highlight", "over", { label: "$1", seconds: 60 });
      setDeviceClock(0);
      publish("lobby", "highlight", "current", { label: "$9", seconds: 300 });

      const client = createClient({ endpoints: endpoint, token: "ada" });
      t.after(() => client.close());
      await client.room("stage").join();

      if (isCorrected) {
        setDeviceClock(lead);
        // A ping would make the fake server's clock jump as well.
        server.hold("ping");
      }

      const chat = await mount({ client, endpoint: undefined, token: undefined, events: "events", fade: "90" });
      await until(() => textOf(chat, "text").includes("current") && textOf(chat, "announcement") === "current");
      assert.equal(textOf(chat, "ticker"), "$9 sue current");

      chat.overlay = true;
      await until(() => textOf(chat, "text") === "current");
    });
  }
}

test("a closed notice stays closed in the next room", async (t) => {
  const { publish } = serve(t);
  publish("events", "news", "Hello", { seconds: 600 });
  publish("events", "status", "Welcome", { seconds: 600 });
  const chat = await mount({ events: "events" });
  await until(() => textOf(chat, "announcement") === "Welcome,Hello");

  parts(chat, "announcement").at(-1).querySelector("button").click();
  chat.room = "stage";
  await Promise.resolve();

  assert.equal(textOf(chat, "announcement"), "Welcome");
});

test("a paid message stays for its own time", async (t) => {
  const { publish } = serve(t);
  publish("lobby", "highlight", "over", { label: "$1", seconds: 0 });
  publish("lobby", "highlight", "long", { label: "$9", seconds: 600 });
  const chat = await mount();

  publish("lobby", "highlight", "brief", { label: "$2", seconds: 0.2 });
  await until(() => textOf(chat, "text").includes("brief"));

  await until(() => textOf(chat, "ticker") === "$9 sue long");
});

test("a reminder shows only a paid message, and a purge removes it", async (t) => {
  const { server, publish } = serve(t);
  const lobby = server.room("lobby");
  const plain = lobby.publish("for free", "eve");
  const paid = publish("lobby", "highlight", "thanks", { label: "$9", seconds: 600 });
  for (let i = 0; i < 60; i++) lobby.publish("GOAL", "bob");
  publish("events", "paid", "", { seq: plain, seconds: 900 });
  publish("events", "paid", "", { seq: paid, seconds: 600 });

  const chat = await mount({ events: "events" });
  await until(() => textOf(chat, "ticker") === "$9 sue thanks");

  lobby.role("mia", "moderator");
  const mia = createClient({ endpoints: endpoint, token: "mia" });
  t.after(() => mia.close());
  await mia.room("lobby").moderate({ action: "purge", user: "sue" });
  await until(() => textOf(chat, "ticker") === "");
});

test("a reminder does not show a paid message before the video has reached it", async (t) => {
  const { server, publish } = serve(t);
  const lobby = server.room("lobby");
  const before = publish("lobby", "highlight", "good luck", { label: "$1", seconds: 600 });
  for (let i = 0; i < 60; i++) lobby.publish("come on", "bob");

  let videoTime = Date.now();
  await until(() => Date.now() > videoTime);
  const ahead = publish("lobby", "highlight", "what a goal", { label: "$9", seconds: 900 });
  publish("events", "paid", "", { seq: before, seconds: 600 });
  publish("events", "paid", "", { seq: ahead, seconds: 900 });

  const chat = await mount({ events: "events", playingDate: () => new Date(videoTime) });
  await until(() => textOf(chat, "ticker").includes("good luck"));
  assert.equal(textOf(chat, "ticker"), "$1 sue good luck");

  videoTime = Date.now();
  await until(() => textOf(chat, "ticker").includes("what a goal"));
});

test("notices and paid messages return with a viewer whose reconnect() has failed once", async (t) => {
  const { heard, publish } = serve(t);
  publish("events", "status", "The stream starts", { seconds: 600 });
  publish("events", "news", "Hello", { seconds: 600 });
  publish("lobby", "highlight", "thanks", { label: "$9", seconds: 600 });
  let isOffline = false;
  const chat = await mount({ events: "events", token: () => (isOffline ? Promise.reject(new Error("offline")) : "ada") });
  await until(() => heard.length === 2);

  isOffline = true;
  chat.reconnect();
  await until(() => textOf(chat, "announcement") === "");
  publish("events", "status", "", { seconds: 0 });
  publish("events", "score", "", { seconds: 600 });

  isOffline = false;
  chat.reconnect();
  await until(() => textOf(chat, "announcement") === "Hello");
  await until(() => textOf(chat, "ticker") === "$9 sue thanks");
  assert.equal(heard.filter(({ kind }) => kind === "score").length, 1);
});

test("ignored may be an attribute, as React 18 writes an array", async (t) => {
  serve(t);
  const chat = await mount();

  chat.setAttribute("ignored", `${["eve", "auth0|7"]}`);

  assert.deepEqual(chat.ignored, ["eve", "auth0|7"]);
});

test("a wrong value is reported once, however often it is set", async (t) => {
  serve(t);
  const warn = t.mock.method(console, "warn", () => {});
  const chat = await mount({ fade: "10s", ignored: [42] });

  Object.assign(chat, { fade: "10s", ignored: [42] });
  await Promise.resolve();

  const problems = warn.mock.calls.map((call) => call.arguments[1].split(" must ")[0]);
  assert.deepEqual(problems.sort(), ["fade", "ignored"]);
});
