// Drives a real browser over the console of "barrage federation": somebody enters
// with a token, looks for a room, drains a region and takes it back. A webhook hears of that.
//
//   node console.mjs http://127.0.0.1:8070/ ROOM ADMIN_TOKEN OPERATOR_TOKEN VIEWER_TOKEN LINK [screenshot.png]
//
// ROOM must exist. LINK is what "barrage dev" prints, with a token in it. The cluster has three regions or more.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { confine, launch, passed, step } from "./harness.mjs";

const [url, room, admin, operator, viewer, link, screenshot] = process.argv.slice(2);
assert.ok(link, "usage: node console.mjs URL ROOM ADMIN_TOKEN OPERATOR_TOKEN VIEWER_TOKEN LINK [screenshot.png]");

const browser = await launch("--disable-quic");

const complaints = [];
const open = async (token, options = {}) => {
  const context = await browser.newContext({ viewport: { width: 1280, height: 860 }, ...options });
  await confine(context, url, complaints);
  const page = await context.newPage();
  // The browser itself logs refused requests; the page shows them.
  page.on(
    "console",
    (m) =>
      ["error", "warning"].includes(m.type()) && !m.text().startsWith("Failed to load resource") && complaints.push(m.text()),
  );
  page.on("pageerror", (e) => complaints.push(e.message));
  await page.goto(url);
  await page.locator("#token").fill(token);
  await page.locator("#token").press("Enter");
  return page;
};
const region = (page, name) => page.locator(`[data-region="${name}"]`);
const picture = (page, suffix) => screenshot && page.screenshot({ path: screenshot.replace(".png", `${suffix}.png`) });

// The receiver of the webhook "shop".
const changes = []; // of regions
let status = 204;
const receiver = createServer(async (request, response) => {
  const { data } = await json(request);
  changes.push(...data.events.filter((e) => e.type === "region.changed"));
  response.writeHead(status).end();
  receiver.emit("events");
}).listen(0, "127.0.0.1");
await once(receiver, "listening");
// untilActive returns the changes from the drain of a region to its return, each once.
const untilActive = async () => {
  const signal = AbortSignal.timeout(40_000);
  const drain = () => changes.findIndex((e) => e.state === "draining");
  while (drain() < 0 || changes.at(-1).state !== "active") await once(receiver, "events", { signal });
  changes.splice(0, drain()); // repeated from before
  return [...new Map(changes.splice(0).map((e) => [e.id, e])).values()];
};
const shop = (page) => page.locator('[data-webhook="shop"]');
const press = (page, name) => shop(page).getByRole("button", { name }).click();
const dialogSays = (page, hasText) => page.locator("#hook-dialog", { hasText }).waitFor();

try {
  let page, names, adminPage;
  await step("a token that is none is refused with a reason", async () => {
    const stranger = await open("not-a-token");
    await stranger.locator("#refusal", { hasText: "not a token" }).waitFor();
    assert.equal(await stranger.locator("#main").isVisible(), false);
    assert.equal(await stranger.evaluate(() => sessionStorage.length), 0);
    await stranger.context().close();
  });
  await step('the link of "barrage dev" lets in, and does not stay in the address', async () => {
    const inside = await browser.newPage();
    await inside.goto(link);
    await inside.locator(".region").first().waitFor();
    assert.equal(new URL(inside.url()).hash, "");
    await inside.close();
  });
  await step("an operator sees all regions", async () => {
    page = await open(operator);
    await page.locator(".region").first().waitFor();
    names = await page.locator(".region h3").allTextContents();
    assert.ok(names.length >= 3, `regions ${names}`);
    for (const name of names) await region(page, name).locator(".state", { hasText: "active" }).waitFor();
  });
  await step("rooms are found by a part of their name", async () => {
    await page.locator("#pattern").fill(room.slice(1));
    await page.locator("#rooms b", { hasText: room }).waitFor();
    await page.locator("#pattern").fill("no-such-room");
    await page.locator("#rooms", { hasText: "No room of this name" }).waitFor();
    await page.locator("#pattern").fill("");
    await page.locator("#rooms b", { hasText: room }).waitFor();
  });
  await step("an admin adds a webhook, and is told what is wrong with it", async () => {
    adminPage = await open(admin);
    await adminPage.locator("#hook-add").click();
    await adminPage.locator("#hook-name").fill("shop");
    await adminPage.locator("#hook-url").fill(`http://127.0.0.1:${receiver.address().port}/<i>x</i>`);
    await adminPage.locator("#hook-events").fill("<b>none</b>");
    await adminPage.locator("#hook-keep").fill("64");
    await adminPage.locator("#hook-headers").fill("X-Key: open:sesame");
    await adminPage.locator("#hook-do").click();
    await dialogSays(adminPage, 'unknown type of event "<b>none</b>"');
    await picture(adminPage, "-webhook-form");
    await adminPage.locator("#hook-events").fill("region.changed member.left");
    await adminPage.locator("#hook-do").click();
    assert.match(await adminPage.locator("#hook-secret").inputValue(), /^whsec_/);
    await adminPage.keyboard.press("Escape");
    await adminPage.locator("#hook-secret").waitFor({ state: "detached" });
    await shop(adminPage).getByText("/<i>x</i>").waitFor();
  });
  await step("an operator tests it, sees its deliveries, and cannot change it", async () => {
    for (const [answer, says] of [
      [500, "was not delivered"],
      [204, "was delivered"],
    ]) {
      status = answer;
      await press(page, "test");
      await dialogSays(page, says);
      await page.locator("#hook-close").click();
    }
    await press(page, "deliveries");
    await dialogSays(page, "the receiver answered 500");
    await page.locator("#hook-close").click();
    assert.deepEqual(await page.locator(".webhooks button:visible").allTextContents(), ["test", "deliveries", "replay"]);
  });
  const last = () => names.at(-1);
  await step("a region is drained only when somebody says yes", async () => {
    await region(page, last()).getByRole("button", { name: "drain" }).click();
    await picture(page, "-dialog");
    await page.locator("#cancel").click();
    assert.equal(await region(page, last()).getAttribute("data-state"), "active");
    await region(page, last()).getByRole("button", { name: "drain" }).click();
    await page.locator("#reason").fill("<b>new switches</b>");
    await page.locator("#do").click();
    await page.locator(`[data-region="${last()}"]:is([data-state=draining], [data-state=drained])`).waitFor(); // nobody is there: it is quick
    await region(page, last()).locator(".notes", { hasText: "<b>new switches</b>" }).waitFor(); // text stays text
    await page
      .locator("#audit li", { hasText: `${last()} is draining: <b>` })
      .first()
      .waitFor();
  });
  await picture(page, "");
  await step("what stands in the way is told, and has to be accepted", async () => {
    await region(page, names[0]).getByRole("button", { name: "drain" }).click();
    await page.locator("#obstacles li", { hasText: "no majority" }).waitFor();
    assert.equal(await page.locator("#do").isDisabled(), true);
    await page.locator("#force").check();
    assert.equal(await page.locator("#do").isDisabled(), false);
    await page.keyboard.press("Escape");
  });
  await step("a region comes back", async () => {
    await region(page, last()).getByRole("button", { name: "return" }).click();
    await page.locator("#do").click();
    await page.locator(`[data-region="${last()}"][data-state=active]`).waitFor();
  });
  await step("the webhook has heard of each change in order, and a replay brings the same events", async () => {
    const first = await untilActive();
    assert.deepEqual([first[0].region, first[0].state, first[0].reason], [last(), "draining", "<b>new switches</b>"]);
    for (const [i, e] of first.entries()) assert.equal(e.previous, first[i - 1]?.state ?? "active");
    await press(page, "replay");
    await page.locator("#hook-do").click();
    await dialogSays(page, "Earlier events cannot be replayed");
    await picture(page, "-replay");
    await page.locator("#hook-close").click();
    assert.deepEqual(await untilActive(), first);
    await page
      .locator("#audit li", { hasText: /^operatorreplay webhook/ })
      .first()
      .waitFor();
  });
  await step("an admin switches it off, changes it, switches it on and deletes it", async () => {
    const confirm = () => adminPage.locator("#hook-do").click();
    await press(adminPage, "switch off");
    await adminPage.locator("#hook-off").fill("<b>holiday</b>");
    await confirm();
    await shop(adminPage).getByText("<b>holiday</b>").waitFor();
    await press(adminPage, "change");
    assert.equal(await adminPage.locator("#hook-keep").inputValue(), "64");
    assert.equal(await adminPage.locator("#hook-headers").inputValue(), "X-Key: REDACTED");
    await adminPage.locator("#hook-rooms").fill("live:* lobby");
    await confirm();
    await shop(adminPage).getByText("live:* lobby · region.changed member.left").waitFor();
    await picture(adminPage, "-webhooks");
    await press(adminPage, "switch on");
    await confirm();
    await adminPage.locator("[data-webhook][data-state=on]").waitFor();
    await press(adminPage, "delete");
    await confirm();
    await adminPage.locator("#webhooks", { hasText: "No webhooks yet" }).waitFor();
    await adminPage.context().close();
  });
  await step("a viewer looks, and has no buttons", async () => {
    const phone = await open(viewer, { viewport: { width: 390, height: 844 }, isMobile: true, hasTouch: true });
    await phone.locator(".region").first().waitFor();
    assert.equal(await phone.locator(".region button").count(), 0);
    await phone.locator("#audit", { hasText: "role moderator" }).waitFor();
    await phone.locator("#webhooks", { hasText: "role operator" }).waitFor();
    assert.ok(await phone.evaluate(() => document.documentElement.scrollWidth <= innerWidth), "the page is wider than a phone");
    await picture(phone, "-phone");
    await phone.context().close();
  });
  await step("a token is forgotten on demand", async () => {
    await page.locator("#leave").click();
    await page.locator("#token").waitFor();
    assert.equal(await page.evaluate(() => sessionStorage.length), 0);
    await picture(page, "-enter");
  });
  assert.deepEqual(complaints, []);
  console.log(`${passed.length} passed, 0 failed`);
} finally {
  receiver.close();
  receiver.closeAllConnections();
  await browser.close();
}
