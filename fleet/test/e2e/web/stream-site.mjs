// Drives docs/examples/stream-site and the console in Chromium through a raid, with markup in every text field.
//
//   node stream-site.mjs BARRAGE
//
// BARRAGE_SITE_SCREENSHOTS names a folder for pictures.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { resolve } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { WebSocket } from "ws";
import { createClient } from "../../../../protocol/js/barrage.js";
import { launch, passed, step } from "./harness.mjs";

const example = fileURLToPath(new URL("../../../../docs/examples/stream-site/", import.meta.url));
const pictures = process.env.BARRAGE_SITE_SCREENSHOTS;
const desktop = { viewport: { width: 1280, height: 800 } };
const phone = { viewport: { width: 390, height: 800 }, isMobile: true, hasTouch: true };

/** As HTML, it would make an element that no page has, and open a dialog. */
const markup = (label) => `${label}"><img src=x onerror=alert()>`;

const started = spawn(`${example}start.sh`, {
  env: { ...process.env, BARRAGE: resolve(process.argv[2]), PORT: "0" },
  stdio: ["ignore", "pipe", "inherit"],
});
process.on("exit", () => started.kill());
process.on("SIGTERM", () => process.exit(2));
const printed = {};
for await (const line of createInterface(started.stdout)) {
  const [name, url] = line.split(/ +/);
  printed[name] = url;
  if (printed.site) break;
}
assert.ok(printed.site, "start.sh has ended without printing the site's address");

const browser = await launch();
const complaints = [];
const pages = [];
const clients = [];

async function open(url, device) {
  const page = await (await browser.newContext(device)).newPage();
  page.setDefaultTimeout(30_000);
  page.on("pageerror", (error) => complaints.push(`${error}`));
  page.on("dialog", (dialog) => complaints.push("markup has run") && dialog.dismiss());
  page.on("request", (request) => request.url().endsWith("/x") && complaints.push(`markup has made an image on ${page.url()}`));
  await page.goto(url);
  pages.push(page);
  return page;
}

async function visit(device) {
  const page = await open(printed.site, device);
  await page.getByPlaceholder("Sign in to chat").waitFor();
  return page;
}

async function signIn(page, name, account) {
  await page.getByLabel("Your name").fill(markup(name));
  await page.getByLabel("Account").selectOption(account);
  await page.getByRole("button", { name: "Sign in" }).click();
  await page.getByPlaceholder("Send a message").waitFor();
  return page;
}

/** A visitor who uses the site's token without its page. */
async function bot(name) {
  const session = await (await fetch(`${printed.site}session?${new URLSearchParams({ name: markup(name) })}`)).json();
  const client = createClient({ endpoints: session.edge, token: session.token, WebSocket });
  clients.push(client);
  const room = client.room(session.room);
  await room.join();
  return room;
}

const within = (page, selector, text) => page.locator(selector).filter({ hasText: text });
const line = (page, text) => within(page, "#lines li", text);
const queued = (page, text) => within(page, "#queue li", text);
const gone = (locator) => locator.waitFor({ state: "detached" });
const press = (scope, name) => scope.getByRole("button", { name, exact: true }).click();

async function say(page, text, button = "#send") {
  await page.locator("#text").fill(text);
  await page.locator(button).click();
}

async function choose(page, text, action, reason = "") {
  await press(line(page, text).first(), "Actions");
  await page.locator("#reason").fill(reason);
  await press(page.locator("#menu"), action);
}

async function picture(page, name) {
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= window.innerWidth), `${name} is too wide`);
  if (pictures) await page.screenshot({ path: `${pictures}/${name}.png`, fullPage: true });
}

/** Takes pictures of a desktop's page, and of the same page as narrow as a phone. */
async function bothPictures(page, name) {
  await picture(page, `${name}-desktop`);
  await page.setViewportSize(phone.viewport);
  await picture(page, `${name}-phone`);
  await page.setViewportSize(desktop.viewport);
}

try {
  const [mia, sue, vic] = await Promise.all([
    visit(desktop).then((page) => signIn(page, "Mia", "moderator")),
    visit(desktop).then((page) => signIn(page, "Sue", "subscriber")),
    visit(phone).then((page) => signIn(page, "Vic", "viewer")),
  ]);
  const raiders = await Promise.all(Array.from({ length: 12 }, (_, i) => bot(`Raider${i}`)));

  await step("the example has at most 400 lines", () => {
    const lines = readdirSync(example).flatMap((file) => readFileSync(example + file, "utf8").match(/\n/g));
    assert.ok(lines.length <= 400, `it has ${lines.length}`);
  });

  await step("a message has its author's badge and colour", async () => {
    await say(sue, markup("Good luck tonight!"));
    const shown = line(vic, markup("Good luck tonight!"));
    await shown.locator(".badge.subscriber").waitFor();
    assert.equal(await shown.locator(".name").textContent(), markup("Sue"));
    assert.match(await shown.locator(".name").getAttribute("style"), /color: rgb/);
    await line(sue, "Good luck").locator(".badge.subscriber").waitFor();
    assert.equal(await vic.locator("#desk").isVisible(), false);
  });

  await step("a visitor reads, and signs in and out without a reload", async () => {
    const page = await visit(phone);
    let loads = 0;
    page.on("load", () => loads++);
    await line(page, "Good luck").waitFor();
    assert.ok(await page.locator("#text").isDisabled());

    const session = async () => (await page.request.get(`${printed.site}session`)).json();
    const idOf = ({ token }) => JSON.parse(Buffer.from(token.split(".")[1], "base64url")).sub;
    const { edge, room, token } = await session();
    assert.equal(idOf(await session()), idOf({ token }), "the cookie keeps the visitor's id");
    const request = { method: "POST", headers: { Authorization: `Bearer ${token}` }, body: '{"text": "hello"}' };
    assert.equal((await fetch(new URL(`/v1/rooms/${room}/messages`, edge), request)).status, 403);
    assert.equal((await fetch(`${printed.site}highlight`, request)).status, 401);

    await signIn(page, "Max", "moderator");
    await page.locator("#desk").waitFor();
    await say(page, "Just passing by");
    await line(sue, "Just passing by").locator(".badge.moderator").waitFor();
    await picture(page, "site-signed-in-phone");

    await press(page, "Sign out");
    await page.getByPlaceholder("Sign in to chat").waitFor();
    await page.locator("#desk").waitFor({ state: "hidden" });
    await say(sue, "See you");
    await line(page, "See you").waitFor();
    assert.ok(await page.locator("#text").isDisabled());
    assert.equal(await line(page, "Just passing by").count(), 1);
    assert.equal(loads, 0);
  });

  await step("a moderator pins a message, and a latecomer sees it", async () => {
    await say(mia, markup("Be kind. No spoilers."));
    await choose(mia, "Be kind", "Pin");
    await within(sue, "#pin", markup("Be kind. No spoilers.")).waitFor();
    await vic.reload();
    await within(vic, "#pin", markup("Mia")).waitFor();
  });

  await step("a highlight is sold once for an order, and cannot be forged", async () => {
    await say(vic, markup("World record pace!"), "#buy");
    await within(sue, ".highlight", markup("World record pace!"))
      .filter({ hasText: markup("Vic") })
      .waitFor();
    const body = JSON.stringify({ text: "Greetings from Lisbon", order: "order-1" });
    const buy = async () =>
      (await fetch(`${printed.site}highlight?name=Ana&account=subscriber`, { method: "POST", body })).json();
    const [first, again] = [await buy(), await buy()];
    assert.deepEqual([again.seq, again.duplicate], [first.seq, true]);
    await within(sue, ".highlight", "Lisbon").locator(".badge.subscriber").waitFor();
    await assert.rejects(raiders[0].publish({ kind: "highlight", text: "for free" }), { code: "forbidden" });
    await picture(vic, "site-highlight-phone");
  });

  await step("authors delete their own messages, and no others", async () => {
    await say(vic, markup("Wrong chat"));
    await press(line(sue, "Wrong chat"), "Actions");
    assert.deepEqual(await sue.locator("#menu button").allTextContents(), ["Report", "Close"]);
    await press(sue, "Close");
    await choose(vic, "Wrong chat", "Delete");
    await gone(line(sue, "Wrong chat"));
    await line(sue, "Message removed").waitFor();
  });

  await step("a link waits for a moderator, who approves it", async () => {
    await say(sue, markup("The route: https://maps.test/any"));
    const held = line(sue, "Waiting for a moderator");
    await held.waitFor();
    const [text, note] = await Promise.all(["p", "small"].map((part) => held.locator(part).boundingBox()));
    assert.equal(text.width, note.width, "a held message has a row of its own, as wide as its note");
    await picture(sue, "site-held-desktop");
    await press(queued(mia, markup("The route: https://maps.test/any")), "Approve");
    await line(vic, "maps.test").locator(".badge.subscriber").waitFor();
    await gone(line(sue, "Waiting for a moderator"));
  });

  await step("a raid begins: viewers report it, and its links are held", async () => {
    await raiders[0].publish(markup("This stream is boring"));
    await choose(vic, "is boring", "Report", markup("Insults"));
    await queued(mia, markup("Insults")).waitFor();
    for (const i of [1, 2, 3])
      await assert.rejects(raiders[i].publish(markup(`Free coins at https://coins${i}.test/win `)), {
        code: "held",
        rule: "links",
      });
    await within(mia, "#waiting", /^4$/).waitFor();
  });

  await step("raid mode stops the copies of an advertisement", async () => {
    await mia.getByLabel("Raid mode").click();
    await within(vic, "#modes", "Raid mode").waitFor();
    await within(vic, "#modes", "Slow mode").waitFor();
    const refusals = [];
    for (const raider of raiders)
      await raider.publish(markup("Leave now and watch my channel instead")).catch(({ rule }) => refusals.push(rule));
    assert.deepEqual(refusals, Array(raiders.length - 3).fill("crowd"));
    await Promise.all(raiders.slice(8).map((raider) => raider.publish("GG")));
  });

  await step("the room's own words block a message", async () => {
    await mia.getByLabel("Blocked words").fill(`spoiler, ${markup("word")}`);
    await mia.keyboard.press("Enter");
    await mia.getByLabel("Slow mode").click();
    while ((await raiders[4].settings()).slowMode === 0) await mia.waitForTimeout(200);
    await assert.rejects(raiders[4].publish("a spoiler follows"), { code: "blocked", rule: "words" });
    await mia.reload();
    await mia.waitForFunction((words) => document.getElementById("words").value === words, `spoiler, ${markup("word")}`);
    assert.ok(await mia.getByLabel("Slow mode").isChecked());
    await mia.getByLabel("Slow mode").click();
  });

  await step("a muted viewer is told why, and a banned raider's messages go", async () => {
    await choose(mia, "World record", "Mute 10 min", markup("Calm down"));
    await vic.getByPlaceholder(markup("Calm down")).waitFor();
    await choose(mia, markup("Raider1"), "Ban", markup("Raid"));
    await gone(line(sue, markup("Raider1")));
    await within(mia, "#sanctions li", markup("Raid")).waitFor();
    await press(within(mia, "#sanctions li", markup("Calm down")), "Lift");
    await vic.getByPlaceholder("Send a message").waitFor();
  });

  await step("only subscribers write", async () => {
    await mia.getByLabel("Subscribers only").click();
    await vic.getByPlaceholder("Only subscribers can chat now").waitFor();
    assert.ok(await vic.locator("#text").isDisabled());
    await assert.rejects(raiders[5].publish("let me in"), { code: "muted" });
    await say(sue, markup("Quiet at last"));
    await line(vic, "Quiet at last").waitFor();
    for (const page of [mia, vic]) await line(page, "Quiet at last").scrollIntoViewIfNeeded();
    await bothPictures(mia, "site-moderator");
    await picture(sue, "site-subscriber-desktop");
    await picture(vic, "site-viewer-phone");
  });

  await step("the console shows the room live, and the site follows its decisions", async () => {
    const desk = await open(printed.console, desktop);
    await desk.waitForURL((url) => !url.hash.includes("token"));
    await desk.goto(new URL("#/rooms/live:speedrun", printed.console).href);
    const message = (text) => within(desk, ".scroller li", text);
    await message(markup("Quiet at last"))
      .filter({ hasText: markup("Sue") })
      .waitFor();
    await say(sue, markup("Hello, operators"));
    await message(markup("Hello, operators")).waitFor();
    await within(desk, ".queue li", markup("Insults")).waitFor();
    await within(desk, ".people li", markup("Raid")).waitFor();
    await bothPictures(desk, "site-console");

    await queued(mia, "coins2.test").waitFor();
    await press(within(desk, ".queue li", "coins2.test"), "Deny");
    await gone(queued(mia, "coins2.test"));
    await press(queued(mia, "coins3.test"), "Deny");
    await gone(within(desk, ".queue li", "coins3.test"));
    await within(mia, "#waiting", /^1$/).waitFor();
    await press(message("Hello, operators"), "Pin");
    await within(vic, "#pin", markup("Hello, operators")).waitFor();
    assert.equal(await line(vic, "Free coins").count(), 0);
  });

  await step("denying a report removes the message, and the room opens again", async () => {
    await press(queued(mia, "Insults"), "Deny");
    await gone(line(vic, "is boring"));
    await mia.getByLabel("Subscribers only").click();
    await mia.getByLabel("Raid mode").click();
    await press(mia, "Unpin");
    await gone(vic.locator("#pin p, #modes .chip").first());
    await say(vic, "Back again");
    await line(sue, "Back again").waitFor();
  });

  await step("markup has stayed text on every page", async () => {
    for (const page of pages) assert.equal(await page.locator("img[src=x]").count(), 0, page.url());
    assert.deepEqual(complaints, []);
  });
} catch (error) {
  if (pictures) for (const [i, page] of pages.entries()) await page.screenshot({ path: `${pictures}/failed-${i}.png` });
  throw error;
} finally {
  for (const client of clients) client.close();
  await browser.close();
}

await step("stopping start.sh stops both servers", async () => {
  started.kill();
  await once(started, "exit");
  for (const url of [printed.site, printed.console]) await assert.rejects(fetch(url));
});
console.log(`${passed.length} passed, 0 failed`);
