// Where discovery and its probes lead a viewer, on a simulated network.
import assert from "node:assert/strict";
import { test } from "node:test";
import { record, setup } from "./core-help.mjs";

const endpointOf = (host) => `ws://${host}/v1/ws`;
const discoveryOf = (host) => `http://${host}/v1/endpoints`;
const regionOf = (host) => host.slice(0, 2);

/**
 * Starts a viewer whose page came from the first machine. `machines` has the round trip time of each host, such as eu1, or else
 * "hangs", "refuses", "drained", or "gone" if discovery does not list it. `stall` returns what a busy CPU adds to a host's nth request.
 */
function startViewer(t, machines, options = {}, stall = () => 0) {
  const hosts = Object.keys(machines);
  const { client, pass, server } = setup(t, { regions: Object.fromEntries(hosts.map((h) => [endpointOf(h), regionOf(h)])) });
  const discovery = () => {
    const listed = hosts.filter((host) => machines[host] !== "gone");
    const regions = [...new Set(listed.map(regionOf))].map((name) => {
      const own = listed.filter((host) => regionOf(host) === name);
      return { name, endpoints: own.map(endpointOf), probes: own.map((host) => `http://${host}/readyz/clients`) };
    });
    return { endpoints: listed.map(endpointOf), regions };
  };

  const requests = [];
  const open = new Set([hosts[0]]);
  const hanging = new Set();
  t.mock.method(globalThis, "fetch", async (url, { signal } = {}) => {
    signal?.throwIfAborted();
    const { host, pathname, search } = new URL(url);
    const machine = machines[host];
    requests.push(host);
    if (machine === "hangs") {
      hanging.add(url);
      await new Promise((resolve) => signal?.addEventListener("abort", resolve));
      hanging.delete(url);
      throw signal.reason;
    }
    if (machine === "refuses") throw new TypeError("refused");
    if (machine === "drained") return { ok: false, text: async () => "" };

    const roundTrips = open.has(host) ? 1 : 3;
    const delay = roundTrips * machine + stall(host, requests.filter((other) => other === host).length);
    await new Promise((resolve) => setTimeout(resolve, delay));

    if (search === "?last") open.delete(host);
    else if (pathname !== "/v1/endpoints") open.add(host);
    return { ok: true, text: async () => "ok", json: async () => discovery() };
  });

  const dialled = [];
  const WebSocket = new Proxy(server.WebSocket, {
    construct(Socket, [url, protocol]) {
      const { host } = new URL(url);
      dialled.push(host);
      return ["hangs", "refuses", "gone"].includes(machines[host]) ? { close() {} } : new Socket(url, protocol);
    },
  });

  const viewer = client("ada", { endpoints: endpointOf(hosts[0]), discover: discoveryOf(hosts[0]), WebSocket, ...options });
  return { viewer, room: viewer.room("lobby"), pass, server, dialled, requests, hanging, open };
}

// `onlineBy` is in milliseconds. `want` has every host that the viewer connects to.
for (const [name, machines, onlineBy, want, options] of [
  ["a nearer region wins, although it needs a new connection", { eu1: 100, us1: 60 }, 500, "us1"],
  ["a farther region loses", { eu1: 20, us1: 150 }, 250, "eu1"],
  ["a drained region is not chosen", { eu1: 100, us1: "drained" }, 700, "eu1"],
  ["a dead region is not awaited", { eu1: 20, us1: "hangs" }, 250, "eu1"],
  ["a machine that refuses does not fail its region", { eu1: 150, us1: "refuses", us2: 20 }, 400, "us2"],
  ["a machine that hangs does not fail its region", { eu1: 150, us1: "hangs", us2: 20 }, 900, "eu1 us2"],
  ["a slow link starts anywhere, and moves to the nearest", { eu1: 450, ap1: 550, us1: 300 }, 1600, "eu1 us1"],
  ["so does one that is too slow for discovery", { eu1: 1600, us1: 1400 }, 1600, "eu1 us1"],
  ["a slow link stays if it is in the nearest region", { eu1: 1600, us1: 1800 }, 1600, "eu1"],
  ["a few milliseconds are no reason to move", { eu1: 400, us1: 390 }, 1600, "eu1"],
  ["the next discovery URL follows a refusal", { eu1: "refuses", ap1: 150, us1: 20 }, 700, "us1", ["eu1", "ap1"]],
  ["the next discovery URL follows silence", { eu1: "hangs", ap1: 150, us1: 20 }, 1700, "us1", ["eu1", "ap1"]],
]) {
  test(name, async (t) => {
    const { viewer, pass, dialled } = startViewer(t, machines, options && { endpoints: [], discover: options.map(discoveryOf) });

    await pass(onlineBy, 10);
    assert.equal(viewer.state.phase, "online");

    await pass(15_000, 10);
    await pass(700_000, 5000); // a viewer that is away from home would return by then
    assert.equal(dialled.join(" "), want);
    assert.equal(viewer.state.endpoint, endpointOf(dialled.at(-1)));
  });
}

test("a busy CPU does not hide the nearest region, and the move loses no message", async (t) => {
  const stall = (host, request) => (host === "us1" && request <= 6 ? 200 + 100 * request : 0);
  const { viewer, room, pass } = startViewer(t, { eu1: 150, us1: 20 }, {}, stall);
  const lines = record(room);

  const texts = Array.from({ length: 50 }, (_, i) => `message ${i}`);
  for (const text of texts) {
    room.publish(text);
    await pass(100, 10);
  }

  assert.equal(viewer.state.region, "us");
  assert.deepEqual(
    lines.filter((line) => line.startsWith("message")),
    texts,
  );
});

test("the wait is bounded if all probes hang", async (t) => {
  const stall = (host, request) => (host === "eu1" && request === 1 ? 0 : 1e9);
  const { viewer, pass } = startViewer(t, { eu1: 20, us1: 20 }, { endpoints: [] }, stall);

  await pass(1100, 10);
  assert.equal(viewer.state.phase, "online");
});

test("probes use one working machine of each region, and leave no connection open", async (t) => {
  const { pass, requests, open } = startViewer(t, { eu1: 20, eu2: 20, us1: 150, us2: 150 });

  await pass(5000, 10);
  assert.deepEqual([...new Set(requests)], ["eu1", "us1"]);
  assert.deepEqual([...open], []);
});

test("a viewer returns to the nearest region after a long absence of that region", async (t) => {
  const machines = { eu1: 100, ap1: 200, us1: 20 };
  const { viewer, pass, server } = startViewer(t, machines);
  await pass(5000, 10);
  assert.equal(viewer.state.region, "us");

  machines.us1 = "gone";
  server.cut();
  await pass(3_600_000, 10_000);
  assert.notEqual(viewer.state.region, "us");

  machines.us1 = 20;
  await pass(700_000, 10_000);
  assert.equal(viewer.state.region, "us");
});

for (const [name, machines, options] of [
  ["probes", { eu1: 100, us1: "hangs", us2: "hangs" }, {}],
  ["discovery", { eu1: "hangs", us1: 20 }, { discover: ["eu1", "us1"].map(discoveryOf) }],
]) {
  test(`close ends the requests of ${name}`, async (t) => {
    const { viewer, pass, requests, hanging } = startViewer(t, machines, options);
    await pass(150, 10);
    const requestsBeforeClose = [...requests];

    viewer.close();
    await pass(5000, 10);
    assert.deepEqual([...hanging], []);
    assert.deepEqual(requests, requestsBeforeClose);
  });
}

test("a search that outlasts the wait sets no timer in the past, about which Node warns", async (t) => {
  const { pass } = startViewer(t, { eu1: 450, us1: 400 });
  const timers = t.mock.method(globalThis, "setTimeout");

  await pass(5000, 10);
  timers.mock.restore();
  assert.deepEqual(
    timers.mock.calls.map((call) => call.arguments[1]).filter((delay) => delay < 0),
    [],
  );
});

test("an application's own discovery may use the field regions for something else", async (t) => {
  const { client, pass } = setup(t);
  const body = { endpoints: [endpointOf("eu1")], regions: ["eu", null, { name: "us" }] };
  t.mock.method(globalThis, "fetch", async () => ({ json: async () => body }));
  const viewer = client("ada", { endpoints: [], discover: discoveryOf("eu1") });
  viewer.room("lobby");

  await pass(100);
  assert.equal(viewer.state.phase, "online");
});
