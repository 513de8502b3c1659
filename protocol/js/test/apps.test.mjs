// What apps need: the socket adapter for mini programs, and changes of network. fleet/test/e2e/apps has Metro and Hermes.
import assert from "node:assert/strict";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
import { miniProgramSocket } from "@barrage-im/client/miniprogram";
import { createServer } from "@barrage-im/client/testing";
import { browserBundle, bundle } from "../scripts/bundle.mjs";
import { settle, setup, url } from "./core-help.mjs";

/** A `wx` whose tasks cannot be closed while they connect. */
const platform = ({ WebSocket }) => ({
  connectSocket({ url, protocols }) {
    const socket = new WebSocket(url, protocols[0]);
    const on = (name) => (call) => (socket[name] = call);
    return {
      onOpen: on("onopen"),
      onMessage: on("onmessage"),
      onError: on("onerror"),
      onClose: on("onclose"),
      send: ({ data }) => socket.send(data),
      close: ({ fail }) => (socket.readyState === 1 ? socket.close() : fail({ errMsg: "not connected" })),
    };
  },
});

test("the bundle needs no globals but timers, and warns that discovery needs fetch", async () => {
  const sdk = await bundle(await browserBundle(), { format: "iife", globalName: "sdk" });
  const warnings = [];
  const status = await runInNewContext(
    `delete this.globalThis; ${sdk}
    const client = sdk.createClient({ endpoints: url, discover: "http://test", token: "ada", WebSocket: sdk.miniProgramSocket(wx) });
    const room = client.room("lobby");
    room.publish("hello");
    new Promise((resolve) => room.on("messages", ([m]) => m.status !== "pending" && resolve(m.status))).finally(client.close);`,
    { url, wx: platform(createServer()), setTimeout, clearTimeout, console: { warn: (_, text) => warnings.push(text) } },
  );
  assert.equal(status, "sent");
  assert.match(warnings.join(), /needs fetch/);
});

test("the client retries when connectSocket fails at once", async (t) => {
  const { server, client, pass } = setup(t);
  const wx = { connectSocket: ({ fail }) => fail({ errMsg: "url not in domain list" }) };
  const ada = client("ada", { WebSocket: miniProgramSocket(wx) });
  ada.room("lobby");
  await settle();
  assert.match(ada.state.error.message, /not in domain list/);
  Object.assign(wx, platform(server));
  await pass(5000);
  assert.equal(ada.state.phase, "online");
});

test("a task that was closed while connecting is closed when it opens", async (t) => {
  const Socket = miniProgramSocket(platform(setup(t).server));
  const socket = new Socket(url, "barrage.v1.json");
  socket.onopen = t.mock.fn();
  socket.close();
  const close = t.mock.method(socket.task, "close");
  await settle();
  assert.deepEqual([socket.onopen.mock.callCount(), close.mock.callCount()], [0, 1]);
});

test("a change of network drops the heartbeat's memory, and blames no path", async (t) => {
  const { server, client, pass } = setup(t, { heartbeat: 25_000 });
  const hellos = () => server.sent.filter((s) => s.command === "connect").map((s) => s.body.heartbeat);
  const ada = client();
  ada.room("lobby");
  for (const act of [ada.reconnect, ada.networkChanged]) {
    await settle();
    server.push({ heartbeat_policy: { memory: { proven_ms: 240_000 } } });
    await pass(20_000);
    server.freeze();
    act();
    await pass(100);
  }
  const [, sameNetwork, newNetwork] = hellos();
  assert.equal(sameNetwork.memory.proven_ms, 240_000);
  assert.equal(newNetwork.memory, undefined);
  assert.equal(newNetwork.lost?.moved, true); // so that the edge closes the old connection
  assert.equal(ada.state.phase, "online");
});

test("the edge learns of a move to the foreground during the handshake", async (t) => {
  const { server, client, pass } = setup(t, { heartbeat: 25_000 });
  class WebSocket extends server.WebSocket {
    send(data) {
      super.send(data);
      if (JSON.parse(data).connect) ada.background(false);
    }
  }
  const ada = client("ada", { WebSocket });
  ada.background(true);
  ada.room("lobby");
  await pass(100);
  const modes = server.sent.filter((s) => s.command === "heartbeat_mode");
  assert.deepEqual(
    modes.map((s) => s.body.background),
    [false],
  );
});

test("a connection that is lost after the browser went offline is reported as moved", async (t) => {
  const page = new EventTarget();
  globalThis.addEventListener = page.addEventListener.bind(page);
  t.after(() => delete globalThis.addEventListener);
  const { server, client, pass } = setup(t, { heartbeat: 25_000 });
  client().room("lobby");
  await pass(1000);
  server.freeze();
  page.dispatchEvent(new Event("offline"));
  await pass(20_000);
  assert.equal(server.sent.findLast((s) => s.command === "connect").body.heartbeat.lost.moved, true);
});
