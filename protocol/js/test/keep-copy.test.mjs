// A duplicated tab has a copy of what its original keeps.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient } from "@barrage-im/client";
import { createServer } from "@barrage-im/client/testing";
import { until } from "./share-browser.mjs";
import { timeInSteps } from "./steps.mjs";

timeInSteps();

test("a publish that two tabs both resend is stored once", async (t) => {
  const server = createServer();
  const page = (items) => {
    const storage = {
      getItem: (name) => items.get(name) ?? null,
      setItem: (name, value) => void items.set(name, value),
      removeItem: (name) => void items.delete(name),
    };
    const client = createClient({ endpoints: "ws://test/v1/ws", token: "ada", WebSocket: server.WebSocket, storage });
    t.after(() => client.close());
    return { client, room: client.room("lobby") };
  };
  const items = new Map();
  const original = page(items);
  await until(() => original.room.state.phase === "joined");
  server.lose("publish"); // it is accepted, and the connection breaks before the answer
  original.room.publish("from two tabs");
  original.client.background(true);
  const copy = page(new Map(items));
  const sent = ({ room }) => room.messages.length === 1 && room.messages[0].status === "sent";
  await until(() => sent(original) && sent(copy));
  assert.deepEqual(
    server.room("lobby").messages.map((message) => message.text),
    ["from two tabs"],
  );
  assert.equal(server.sent.filter((command) => command.command === "publish").length, 3, "the first copy, and one of each tab");
});
