// Drives the operators' pages of the console in a real browser.
//
//   node console.mjs URL ADMIN_TOKEN OPERATOR_TOKEN VIEWER_TOKEN LINK EU US AP
//
// LINK is what "barrage dev" prints, with a token in it. EU, US and AP are the addresses of its edges.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import {
  balancer,
  button,
  dialog,
  eventually,
  go,
  hasFocus,
  listen,
  looksRight,
  MARKUP,
  member,
  open,
  panel,
  run,
  says,
  tabTo,
} from "./console/kit.mjs";
import { step } from "./harness.mjs";

const [office, admin, operator, viewer, link, eu, us, ap] = process.argv.slice(2);
assert.ok(ap, "usage: node console.mjs URL ADMIN_TOKEN OPERATOR_TOKEN VIEWER_TOKEN LINK EU US AP");

// The receiver of the webhook "shop".
const changes = []; // of regions
let status = 204;
const receiver = createServer(async (request, response) => {
  const { data } = await json(request);
  changes.push(...data.events.filter((e) => e.type === "region.changed"));
  response.writeHead(status).end();
  receiver.emit("events");
});
// untilActive returns the changes from the drain of a region to its return, each once.
const untilActive = async () => {
  const signal = AbortSignal.timeout(40_000);
  const drain = () => changes.findIndex((e) => e.state === "draining");
  while (drain() < 0 || changes.at(-1).state !== "active") await once(receiver, "events", { signal });
  changes.splice(0, drain()); // repeated from before
  return [...new Map(changes.splice(0).map((e) => [e.id, e])).values()];
};

const region = (page, name, is = "") => page.locator(`article[aria-label=${name}]${is}`);
const regionFigure = (page, name, label) => region(page, name).locator(`dt:text-is("${label}") + dd`);
const press = (page, name) => button(panel(page, "Receivers"), name).click();
const confirm = (page, name) => button(dialog(page), name).click();
const clients = (page, hasText) => page.locator("[data-figure=clients] figcaption b", { hasText }).waitFor();

await run(async () => {
  const port = await listen(receiver);
  const proxy = await balancer(office);
  const ann = await member(eu, "live:final", "ann");
  const bob = await member(us, "lobby", "bob");
  const chatter = setInterval(() => (Math.random() < 0.7 ? ann : bob).say("hello"), 300).unref();
  const page = await open(proxy.url, operator);
  let adminPage;

  await step("a token that is none is refused with a reason", async () => {
    const stranger = await open(office, "not-a-token");
    await says(stranger, "not a signed JWT");
    assert.equal(await stranger.evaluate(() => sessionStorage.length), 0);
    await stranger.goto(link); // that of "barrage dev" lets in, and does not stay in the address
    await region(stranger, "eu").waitFor();
    assert.equal(new URL(stranger.url()).hash, "");
    await stranger.context().close();
  });
  await step("an admin adds a webhook, and is told what is wrong with it", async () => {
    adminPage = await open(`${office}#/webhooks`, admin);
    await button(adminPage, "Add a webhook").click();
    await adminPage.getByLabel("Name").fill("shop");
    await adminPage.getByLabel("Receiver URL").fill(`http://127.0.0.1:${port}/<u>x</u>`);
    await adminPage.getByLabel("Event types").fill("<u>none</u>");
    await adminPage.getByLabel("Events kept").fill("64");
    await adminPage.getByLabel("Headers").fill("X-Key: open:sesame");
    await confirm(adminPage, "Save");
    await says(dialog(adminPage), 'unknown type of event "<u>none</u>"');
    await adminPage.getByLabel("Event types").fill("region.changed member.left");
    await confirm(adminPage, "Save");
    assert.match(await adminPage.getByLabel("Secret").inputValue(), /^whsec_/);
    await adminPage.keyboard.press("Escape");
    await adminPage.getByLabel("Secret").waitFor({ state: "detached" });
    await says(adminPage, "/<u>x</u>");
    await looksRight(adminPage, "webhooks");
  });
  await step("an operator tests it, sees its deliveries, and cannot change it", async () => {
    await go(page, "Webhooks");
    for (const [answer, text] of [
      [500, "was not delivered"],
      [204, "was delivered"],
    ]) {
      status = answer;
      await press(page, "Test");
      await says(dialog(page), text);
      await confirm(page, "Close");
    }
    await press(page, "Deliveries");
    await says(dialog(page), "the receiver answered 500");
    await confirm(page, "Close");
    assert.deepEqual(await page.locator("main button").allTextContents(), ["Test", "Deliveries", "Replay"]);
  });
  await step("rooms are found by a part of their name, and the busiest are listed", async () => {
    await go(page, "Rooms");
    await says(panel(page, "Busiest rooms"), "live:final");
    await looksRight(page, "rooms");
    await page.getByLabel("Room name").fill("no-such-room");
    await says(page, "No such room exists now");
    await page.getByLabel("Room name").fill("obb");
    await says(panel(page, "All rooms"), "lobby");
  });
  await step("edges and nodes are listed with their lag", async () => {
    await go(page, "Machines");
    await says(panel(page, "Edges").locator("tr", { hasText: "us" }).last(), "serving");
    await says(panel(page, "Core nodes").locator("tr", { hasText: "core-ap" }), /\d ms/);
    await looksRight(page, "machines");
  });
  await step("a shard is listed although none of its replicas responds", async () => {
    await page.route("**/v1/replicas", (route) => route.fulfill({ json: { nodes: [] } }));
    await says(panel(page, "Shards").locator("tr", { hasText: "0 (control)" }), "no reachable leader");
    await page.unroute("**/v1/replicas");
  });
  await step("an operator changes a placement, and sees why another change is refused", async () => {
    await go(page, "Placements");
    const row = panel(page, "Placements").locator("tr[data-key=default]");
    await says(panel(page, "Shards").locator("tr[data-key='1']"), "core-ap (ap)");
    await button(row, "Change").click();
    await dialog(page).getByLabel("Home region").fill(MARKUP);
    await button(dialog(page), "Change").click();
    await says(dialog(page).getByRole("alert"), "onerror");
    await looksRight(page, "placement-dialog");
    await dialog(page).getByLabel("Home region").fill("us");
    await button(dialog(page), "Change").click();
    await says(panel(page, "Shards").locator("tr[data-key='1'] [data-label=Leader]"), "core-us");
    await button(row, "Change").click();
    await dialog(page).getByLabel("Home region").fill("eu");
    await button(dialog(page), "Change").click();
    await says(panel(page, "Shards").locator("tr[data-key='1'] [data-label=Leader]"), "core-eu");
    await button(page, "Pause moves").click();
    const shard = panel(page, "Shards").locator("tr[data-key='1']");
    await button(shard, "Split").click();
    await confirm(page, "Split");
    await says(row, "waiting");
    await looksRight(page, "placements-waiting");
    await button(shard, "Cancel split").click();
    await button(shard, "Split").waitFor();
    await button(page, "Resume moves").click();
    await says(row, "in place");
    await looksRight(page, "placements");
  });
  await step("the dev page shows the home of a room", async () => {
    const visitor = await open(`http://${us}/?room=ap-lobby`);
    await says(visitor, "home: ap");
    await looksRight(visitor, "dev-home");
    await visitor.context().close();
  });
  await step("a region is drained by keyboard, and only when somebody says yes", async () => {
    await go(page, "Overview");
    const drain = button(region(page, "ap"), "Drain");
    await tabTo(page, drain);
    await page.keyboard.press("Enter");
    await says(dialog(page), "Drain ap?");
    await page.keyboard.press("Escape");
    assert.equal(await region(page, "ap").getAttribute("data-state"), "active");
    await page.keyboard.press("Enter");
    await page.keyboard.insertText(MARKUP);
    await page.keyboard.press("Enter");
    await says(region(page, "ap", ":is([data-state=draining], [data-state=drained])"), MARKUP);
    assert.ok(await hasFocus(button(region(page, "ap"), "Return")), "the focus has not survived the refresh");
  });
  await step("what stands in the way is told, and has to be accepted", async () => {
    await button(region(page, "eu"), "Drain").click();
    await says(dialog(page), "no majority");
    assert.equal(await dialog(page).evaluate((d) => d.firstChild.checkValidity()), false);
    await looksRight(page, "drain");
    await page.keyboard.press("Escape");
    await button(region(page, "ap"), "Return").click();
    await confirm(page, "Return");
    await region(page, "ap", "[data-state=active]").waitFor();
  });
  await step("the webhook has heard of each change in order, and a replay brings the same events", async () => {
    const first = await untilActive();
    assert.deepEqual([first[0].region, first[0].state, first[0].reason], ["ap", "draining", MARKUP]);
    for (const [i, e] of first.entries()) assert.equal(e.previous, first[i - 1]?.state ?? "active");
    await go(page, "Webhooks");
    await press(page, "Replay");
    await confirm(page, "Replay");
    await says(dialog(page), "Earlier events cannot be replayed");
    await confirm(page, "Close");
    assert.deepEqual(await untilActive(), first);
  });
  await step("an admin switches it off, changes it, switches it on and deletes it", async () => {
    await press(adminPage, "Switch off");
    await adminPage.getByLabel("Reason").fill("<u>holiday</u>");
    await confirm(adminPage, "Switch off");
    await says(panel(adminPage, "Receivers"), "<u>holiday</u>");
    await press(adminPage, "Change");
    assert.equal(await adminPage.getByLabel("Events kept").inputValue(), "64");
    assert.equal(await adminPage.getByLabel("Headers").inputValue(), "X-Key: REDACTED");
    await adminPage.getByLabel("Rooms").fill("live:* lobby");
    await confirm(adminPage, "Save");
    await says(adminPage, "live:* lobby · region.changed member.left");
    for (const action of ["Switch on", "Delete"]) {
      await press(adminPage, action);
      await confirm(adminPage, action);
    }
    await says(adminPage, "No webhooks yet");
    await adminPage.context().close();
  });
  await step("the audit log is filtered by who did what", async () => {
    await go(page, "Audit log");
    await says(page, /^admin /);
    await looksRight(page, "audit");
    await page.getByLabel("Done by").fill("operator");
    await page.keyboard.press("Enter");
    await page.getByLabel("Kind of action").selectOption("Regions");
    await says(page, MARKUP);
    const records = await panel(page, "Records").locator("bdi").allTextContents();
    assert.equal(records.length, 2, `${records}`); // the drain and the return
    for (const text of records) assert.match(text, /^operator .*ap is/);
  });
  await step("a viewer looks, and has no controls", async () => {
    const limited = await open(office, viewer);
    await region(limited, "eu").waitFor();
    assert.equal(await limited.locator("main button").count(), 0);
    assert.deepEqual(await limited.locator("nav a").allTextContents(), [
      "Overview",
      "Capacity",
      "Drills",
      "Machines",
      "Versions",
      "Placements",
      "Rooms",
      "Rules",
    ]);
    await limited.goto(`${office}#/rooms/lobby`);
    await says(limited, "need the role moderator");
    await limited.context().close();
  });
  await step("a region whose users suffer is degraded, although its machines are healthy", async () => {
    const entering = { tried: 4, failed: 0 };
    const speaking = { tried: 7, failed: 6, refusal: "forbidden" };
    const service = { region: "eu", state: "degraded", users: 7, entering, speaking, edges: [{ state: "degraded" }] };
    await page.route("**/v1/problems", (route) => route.fulfill({ json: { service: [service], survives: "", problems: [] } }));
    await go(page, "Overview");

    await says(regionFigure(page, "eu", "Cannot enter"), /^0 of 4$/);
    assert.equal(await regionFigure(page, "eu", "Cannot speak").innerText(), "6 of 7\nforbidden");
    assert.equal(await region(page, "eu").getAttribute("data-service"), "degraded");
    await page.unroute("**/v1/problems");
  });
  await step("a region that goes off the network turns red, and its clients are not counted", async () => {
    await go(page, "Overview");
    await member(ap, "lobby", "cy");
    await clients(page, /^3$/);
    await region(page, "ap", "[data-service=good]").waitFor();
    await says(regionFigure(page, "ap", "Users"), /^1$/);
    await looksRight(page, "overview");
    await button(page, "Start a drill").click();
    await page.getByLabel("Target").selectOption("ap");
    await page.getByLabel("Length").fill("120");
    await eventually(async () => {
      await confirm(page, "Start the drill");
      await dialog(page).locator("form[aria-busy]").waitFor({ state: "detached" });
      assert.deepEqual(await dialog(page).getByRole("alert").allTextContents(), []);
    });
    await says(region(page, "ap", ".bad"), /^unknown$/);
    await says(region(page, "ap", ".bad"), "This is a drill");
    await says(panel(page, "Problems").locator("tr", { hasText: "core node core-ap" }).first(), "(caused by the drill)");
    assert.equal(await region(page, "eu").getByText("drill").count(), 0);
    await clients(page, /^2$/);
    assert.equal(await regionFigure(page, "ap", "Users").textContent(), "–");
    await button(region(page, "ap"), "Mark as lost").click();
    await page.getByLabel("Reason").fill("no power");
    await confirm(page, "Mark as lost");
    await region(page, "ap", "[data-state=lost]").waitFor();
    await looksRight(page, "outage");
  });
  await step("the drill is ended early, and its region reports again", async () => {
    await button(page, "End the drill").click();
    await page.getByText("The last drill was aborted").waitFor();
    await region(page, "ap", "[data-service]:not([data-service=unknown])").waitFor();
  });
  await step("no panel looks live while the API is stopped or hangs", async () => {
    const all = (fresh) => page.waitForFunction((f) => !document.querySelector(`section:not([data-fresh=${f}])`), fresh);
    const wake = () => page.evaluate(() => document.dispatchEvent(new Event("visibilitychange")));
    proxy.intercept = (request) => request.socket.destroy();
    await wake();
    await all("stale");
    await says(panel(page, "Traffic"), "The server cannot be reached");
    assert.equal(await page.locator("[data-service=good]").count(), 0);
    await looksRight(page, "stale");
    proxy.intercept = undefined;
    await wake();
    await all("live");
    assert.match(await page.locator("[data-figure=clients] [data-key=eu]").getAttribute("d"), /M.*M/, "the graph has no gap");

    proxy.intercept = () => {};
    await page.clock.setSystemTime(Date.now() + 600_000); // as after a sleep
    await wake();
    await all("stale");
    await says(panel(page, "Traffic"), "Stale: 10 min old");
  });
  await step("a token is forgotten on demand", async () => {
    await button(page, "Sign out").click();
    await says(page, "You are signed out");
    assert.equal(await page.evaluate(() => sessionStorage.length), 0);
  });
  clearInterval(chatter);
});
