// The life of a page, as its client is told of it.
import assert from "node:assert/strict";
import { afterEach, test } from "node:test";
import { source } from "./source.mjs";

const { watchPage } = await source("page");

const names = ["document", "addEventListener", "removeEventListener"];
afterEach(() => {
  for (const name of names) delete globalThis[name];
});

/** A page, or a worker, which has no document. */
function browser({ document = true } = {}) {
  const window = new EventTarget();
  globalThis.addEventListener = window.addEventListener.bind(window);
  globalThis.removeEventListener = window.removeEventListener.bind(window);
  const page = { hidden: false, dispatchEvent: (event) => window.dispatchEvent(event) }; // which is on the way
  if (document) globalThis.document = page;
  const calls = [];
  const client = {};
  for (const name of ["wake", "background", "suspend", "offline"])
    client[name] = (given) => calls.push(typeof given === "boolean" ? `${name} ${given}` : name);
  const happen = (target, name, more = {}) => {
    calls.length = 0;
    target.dispatchEvent(Object.assign(new Event(name), more));
    return [...calls];
  };
  return { window, page, calls, client, happen };
}

test("visibility changes are reported", () => {
  const { page, client, happen, calls } = browser();
  watchPage(client);
  assert.deepEqual(calls, [], "nothing at the beginning of a page that is looked at");
  page.hidden = true;
  assert.deepEqual(happen(page, "visibilitychange"), ["background true"]);
  page.hidden = false;
  assert.deepEqual(happen(page, "visibilitychange"), ["background false", "wake"]);
});

test("a page that starts hidden is reported as in the background", () => {
  const { page, client, calls } = browser();
  page.hidden = true;
  watchPage(client);
  assert.deepEqual(calls, ["background true"]);
});

test("the network comes and goes", () => {
  const { window, client, happen } = browser();
  watchPage(client);
  assert.deepEqual(happen(window, "offline"), ["offline"]);
  assert.deepEqual(happen(window, "online"), ["wake"]);
});

test("the back/forward cache and a freeze suspend the client", () => {
  const { window, page, client, happen } = browser();
  watchPage(client);
  assert.deepEqual(happen(window, "pageshow", { persisted: false }), [], "which belongs to the loading of the page");
  assert.deepEqual(happen(window, "pagehide", { persisted: true }), ["suspend"]);
  assert.deepEqual(happen(window, "pageshow", { persisted: true }), ["wake"]);
  assert.deepEqual(happen(page, "freeze"), ["suspend"]);
  assert.deepEqual(happen(page, "resume"), ["wake"]);
});

test("a worker has a network but no page", () => {
  const { window, client, happen } = browser({ document: false });
  watchPage(client);
  assert.deepEqual(happen(window, "online"), ["wake"]);
});

test("nothing is reported after unwatching", () => {
  const { window, page, client, happen } = browser();
  watchPage(client)();
  assert.deepEqual([...happen(window, "online"), ...happen(page, "visibilitychange")], []);
});

test("Node and React Native have no page", () => {
  const off = watchPage({});
  assert.equal(typeof off, "function");
  off();
  globalThis.document = {}; // some libraries for React Native define one
  watchPage({})();
});
