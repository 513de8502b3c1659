// A Node process ends after `client.close()`, even if the server has stopped reading.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { test } from "node:test";
import { promisify } from "node:util";
import { WebSocketServer } from "ws";

/** Starts a server that accepts `connect`, and reads nothing after it. Returns its URL. */
async function frozenServer(t) {
  const server = new WebSocketServer({ host: "127.0.0.1", port: 0 });
  t.after(() => {
    for (const socket of server.clients) socket.terminate();
    server.close();
  });

  server.on("connection", async (socket) => {
    const [connect] = await once(socket, "message");
    socket.pause();
    socket.send(JSON.stringify({ id: JSON.parse(connect).id, connected: { user: "ada", limits: { outstanding: 1000 } } }));
  });
  await once(server, "listening");
  return `ws://127.0.0.1:${server.address().port}/v1/ws`;
}

/** Runs a program to its end, and returns what it has printed. */
async function run(program, timeout) {
  const options = { cwd: import.meta.dirname, timeout };
  const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "--eval", program], options);
  return stdout;
}

const program = (url, socketClass, publishes) => `
  import { createClient } from "@barrage-im/client";
  import { webTransport } from "@barrage-im/client/webtransport";
  import ws from "ws";

  const client = createClient({ endpoints: "${url}", token: "ada", storage: false, WebSocket: ${socketClass} });
  const room = client.room("lobby");
  await new Promise((resolve) => client.on("state", ({ phase }) => phase === "online" && resolve()));

  for (let i = 0; i < ${publishes}; i++) room.publish("x".repeat(30_000));
  await new Promise((resolve) => setTimeout(resolve, 100));
  client.close();
  console.log("closed");`;

for (const [name, socketClass, publishes] of [
  ["Node's WebSocket", "undefined", 0],
  ["Node's WebSocket and a full send buffer", "undefined", 500],
  ["the fallback of WebTransport", "webTransport()", 0],
  ["the package ws", "ws", 0],
]) {
  test(`a process exits after close() although the server is frozen, with ${name}`, async (t) => {
    const url = await frozenServer(t);

    // The package ws gives up by itself after 30 s.
    const output = await run(program(url, socketClass, publishes), 25_000);

    assert.equal(output, "closed\n");
  });
}

test("an application's own fetch and WebSocket get only the standard arguments", async (t) => {
  const url = await frozenServer(t);
  const replacing = `
    import { createClient } from "@barrage-im/client";

    globalThis.fetch = async (url, options) => {
      console.log(Object.keys(options).join());
      return Response.json({ endpoints: ["${url}"] });
    };
    globalThis.WebSocket = class extends WebSocket {
      constructor(url, protocols) {
        console.log(typeof protocols);
        process.exit();
      }
    };
    createClient({ discover: "http://127.0.0.1/discover", token: "ada", storage: false }).room("lobby");`;

  const output = await run(replacing, 25_000);

  assert.equal(output, "signal\nstring\n");
});
