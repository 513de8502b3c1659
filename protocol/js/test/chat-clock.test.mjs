// What the element times lasts as long when the device's clock is corrected, and has ended when the device wakes from a long sleep.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { createClient } from "@barrage-im/client";
import { createServer } from "@barrage-im/client/testing";
import { document, endpoint, mount, page, pressEnter, textOf, type, until } from "./chat-page.mjs";

after(() => page.happyDOM.close());

const hour = 3_600_000;

const buttonOf = (chat, label) => [...chat.shadowRoot.querySelectorAll("button")].find((button) => button.textContent === label);

async function start(t, role = "member") {
  const server = createServer();
  globalThis.WebSocket = server.WebSocket;
  const lobby = server.room("lobby");
  lobby.role("ada", role);

  const client = createClient({ endpoints: endpoint, token: "ada" });
  const chat = await mount({ client, endpoint: undefined, token: undefined, events: "events" });
  await client.room("events", { recent: 200 }).join();
  t.after(() => {
    document.body.replaceChildren();
    client.close();
  });

  // The fake server reads the same clock as the device. Timers and performance.now() do not follow it.
  const realNow = Date.now;
  let lead = 0;
  t.mock.method(Date, "now", () => realNow() + lead);

  return {
    server,
    lobby,
    client,
    chat,
    publish(room, kind, text, seconds) {
      server.room(room).publishAsBackEnd({ kind, text, data: new TextEncoder().encode(JSON.stringify({ seconds })) }, "sue");
    },
    /** Until the next pong, the client cannot tell a sleep from a correction of the device's clock. */
    moveClock(milliseconds) {
      const sendPongs = server.hold("ping");
      lead = milliseconds;
      return sendPongs;
    },
  };
}

test("a notice and a paid message stay when the device's clock is set forward", async (t) => {
  const { chat, publish, moveClock } = await start(t);
  publish("events", "status", "first", 600);
  publish("lobby", "highlight", "first", 600);
  await until(() => textOf(chat, "announcement") && textOf(chat, "ticker"));

  // New items make the banners check the earlier ones.
  moveClock(hour);
  publish("events", "news", "second", 600);
  publish("lobby", "highlight", "second", 600);
  await until(() => textOf(chat, "announcement").includes("second") && textOf(chat, "ticker").includes("second"));

  assert.match(textOf(chat, "announcement"), /first/);
  assert.match(textOf(chat, "ticker"), /first/);
});

test("a notice and a paid message end when the device's clock is set back", async (t) => {
  const { chat, publish, moveClock } = await start(t);
  publish("events", "status", "brief", 1.5);
  publish("lobby", "highlight", "brief", 1.5);
  await until(() => textOf(chat, "announcement") && textOf(chat, "ticker"));

  moveClock(-hour);

  await until(() => !textOf(chat, "announcement") && !textOf(chat, "ticker"));
});

test("after a sleep, only what is still current is shown", async (t) => {
  const { chat, client, publish, moveClock } = await start(t);
  publish("events", "status", "before", 600);
  publish("lobby", "highlight", "before", 600);
  await until(() => textOf(chat, "announcement") && textOf(chat, "ticker"));

  // This one arrives before the client has learnt the server's time again.
  const sendPongs = moveClock(hour);
  publish("events", "news", "after", 600);
  await until(() => textOf(chat, "announcement").includes("after"));
  sendPongs();
  client.wake();

  await until(() => textOf(chat, "announcement") === "after" && !textOf(chat, "ticker"));
});

test("the wait in slow mode passes during a sleep", async (t) => {
  const { chat, client, lobby, moveClock } = await start(t);
  lobby.configure({ slowMode: 600_000 });
  await until(() => textOf(chat, "status").includes("Slow mode"));
  type(chat, "hello");
  pressEnter(chat);
  const countdown = chat.shadowRoot.querySelector("[role=timer]");
  await until(() => countdown.textContent && textOf(chat, "sent"));

  moveClock(hour)();
  client.wake();

  await until(() => !countdown.textContent);
});

// A larger step would also end the timeouts on the fake server.
for (const minutes of [2, -2]) {
  test(`Undo returns to the rest of an earlier timeout after the device's clock is moved by ${minutes} min`, async (t) => {
    const { server, chat, lobby, moveClock } = await start(t, "moderator");
    const commands = () => server.sent.filter(({ command }) => command === "moderate").map(({ body }) => body);
    const room = chat.client.room("lobby");
    await room.moderate({ action: "mute", user: "bob", reason: "shouting", for: 300_000 });
    lobby.publish("an insult", "bob");
    await until(() => chat.shadowRoot.querySelector(".message .more"));
    chat.shadowRoot.querySelector(".message .more").click();
    buttonOf(chat, "10 min").click();
    await until(() => buttonOf(chat, "Undo"));

    moveClock(minutes * 60_000);
    buttonOf(chat, "Undo").click();
    await until(() => commands().length === 3);

    const { action, duration_ms } = commands().at(-1);
    assert.equal(action, "mute");
    assert.equal(Math.round(duration_ms / 60_000), 5);
  });
}
