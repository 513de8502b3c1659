// A moderator works in the console's page of a room. Every text has markup in it.
//
//   node room.mjs URL MODERATOR_TOKEN EDGE_ADDRESS BACK_END_TOKEN
import assert from "node:assert/strict";
import { text } from "node:stream/consumers";
import { step } from "../harness.mjs";
import { button, dialog, hasFocus, looksRight, MARKUP, member, open, panel, run, says, tabTo } from "./kit.mjs";

const [url, token, edge, backEndToken] = process.argv.slice(2);
const room = "live:final";

const backEnd = (...request) => call(`http://${edge}/`, backEndToken, ...request);
const colleague = (...request) => call(url, token, ...request);

async function call(api, token, method, part, body) {
  const headers = { Authorization: `Bearer ${token}` };
  const response = await fetch(`${api}v1/rooms/${room}/${part}`, { method, headers, body: JSON.stringify(body) });
  assert.ok(response.ok, await response.clone().text());
  return response.json();
}

await run(async () => {
  const page = await open(`${url}#/rooms/${room}`, token);
  const [messages, queue, sanctions, settings] = ["Messages", "Review queue", "Sanctions", "Settings"].map((name) =>
    panel(page, name),
  );
  const line = (within, hasText) => within.getByRole("listitem").filter({ hasText });
  const rule = (name) => settings.getByRole("group", { name: `Rule ${name}` });
  async function save() {
    await Promise.all([
      page.waitForResponse((r) => r.request().method() === "PATCH" && r.ok()),
      button(settings, "Save").click(),
    ]);
  }
  let ann, eve;

  await step("a room that does not exist yet gets its settings", async () => {
    await says(page, "This room does not exist now");
    await rule("links").getByRole("combobox").selectOption("Hold");
    await rule("links").getByLabel("Allowed hosts").fill("example.com");
    await rule("capitals").getByRole("combobox").selectOption("Shadow");
    await settings.getByLabel("Application data").fill(`{"title": "é ${MARKUP}"}`);
    await settings.getByRole("textbox", { name: "Moderators" }).fill("two words");
    await button(settings, "Save").click();
    await says(settings, /Not saved.*two words/);
    await settings.getByRole("textbox", { name: "Moderators" }).fill("mia");
    await save();
    const stored = await colleague("GET", "settings");
    assert.deepEqual([stored.moderators, stored.spam[0]], [["mia"], { rule: "links", action: "hold", allow: ["example.com"] }]);
    assert.equal(Buffer.from(stored.data, "base64").toString(), `{"title": "é ${MARKUP}"}`);
  });
  await step("messages arrive with their marks", async () => {
    [ann, eve] = [await member(edge, room, "ann", "Ann"), await member(edge, room, "eve", "<u>Eve</u>")];
    await ann.say("What a goal! 这球太漂亮了");
    const { published } = await eve.say(MARKUP);
    await eve.say("BUY FOLLOWERS RIGHT NOW EVERYBODY");
    await eve.say(`${MARKUP} https://spam.example.net/win`);
    await ann.say("the table is at https://league.example.org");
    await ann.call({ moderate: { room, action: "report", seq: published.seq, reason: MARKUP } });
    await backEnd("POST", "messages", {
      text: "Thanks for the stream",
      as: "bob",
      profile: { badges: ["subscriber"], color: "#1e90ff" },
    });
    await says(line(messages, "BUY FOLLOWERS"), "shadowed");
    for (const mark of ["back end", "subscriber"]) await says(line(messages, "Thanks"), mark);
    await says(messages, MARKUP);
    await says(panel(page, "Members"), "<u>Eve</u>");
    await says(queue, `Reported by ann: ${MARKUP}`);
    await says(line(queue, "/win").locator("mark"), "spam.example.net");
  });
  await step("messages are pinned and users muted by keyboard, while more arrive", async () => {
    await tabTo(page, line(messages, "Thanks"));
    await page.keyboard.press("Home");
    await tabTo(page, button(line(messages, "What a goal"), "Pin"));
    await ann.say("one more");
    await says(messages, "one more");
    assert.ok(await hasFocus(button(line(messages, "What a goal"), "Pin")), "the focus has not survived the refresh");
    await page.keyboard.press("Enter");
    await says(settings, "What a goal");
    await page.keyboard.press("ArrowDown");
    await tabTo(page, button(line(messages, MARKUP), "Mute"));
    await page.keyboard.press("Enter");
    await page.keyboard.insertText(MARKUP);
    await page.keyboard.press("Enter");
    await says(line(sanctions, "muted"), MARKUP);
    assert.equal((await eve.say("let me")).error.name, "muted");
    await looksRight(page, "room");
  });
  await step("the queue is decided, and says by whom", async () => {
    await button(line(queue, "league"), "Approve").click();
    await says(messages, "league.example.org");
    await button(line(queue, "Reported"), "Deny").click();
    await messages.getByText(MARKUP).waitFor({ state: "detached" });
    await queue.getByRole("combobox").selectOption("Decided");
    await says(line(queue, "league"), "approved by moderator");
  });
  await step("an edit is not overwritten, and overwrites nothing unseen", async () => {
    await settings.getByLabel("Blocked words").fill("mine");
    await colleague("PATCH", "settings", { words: ["theirs"], raid: true });
    await says(settings, "Somebody else has changed: Blocked words");
    assert.ok(await settings.getByLabel("Raid mode").isChecked());
    await button(settings, "Save").click();
    await says(settings, "Not saved");
    await button(settings, "Keep my edit").click();
    await save();
    const { words, raid } = await colleague("GET", "settings");
    assert.deepEqual([words, raid], [["mine"], true]);
  });
  await step("a message is retracted, a mute lifted, and a user banned and purged", async () => {
    await button(line(messages, "one more"), "Retract").click();
    await button(dialog(page), "Retract").click();
    await page.getByText("one more").first().waitFor({ state: "detached" });
    await button(sanctions, "Lift").click();
    await says(sanctions, "Nobody is muted or banned");
    await button(line(messages, "BUY FOLLOWERS"), "Ban").click();
    await page.getByLabel("Also purge").check();
    await button(dialog(page), "Ban").click();
    await says(messages, "purged the messages of eve");
    assert.equal(await messages.getByText("BUY FOLLOWERS").count(), 0);
    await says(sanctions, /^banned$/);
  });
  await step("the messages are exported", async () => {
    await button(page, "Export").click();
    const [download] = await Promise.all([page.waitForEvent("download"), button(dialog(page), "Export").click()]);
    assert.equal(download.suggestedFilename(), "live_final.csv");
    assert.match(await text(await download.createReadStream()), /What a goal/);
  });
  await step("a reader who has scrolled back stays there, and can return to the newest", async () => {
    await page.mouse.move(0, 0);
    await Promise.all(Array.from({ length: 100 }, (_, i) => backEnd("POST", "messages", { text: `line ${i}` })));
    await messages.getByText("What a goal").waitFor({ state: "detached" });
    await button(messages, "Older messages").click();
    await says(messages, "What a goal");
    await backEnd("POST", "messages", { text: "the last word" });
    const last = messages.getByText("the last word");
    const inView = async () =>
      (await last.boundingBox()).y < (await messages.boundingBox()).y + (await messages.boundingBox()).height;
    await last.waitFor();
    assert.equal(await inView(), false);
    await button(messages, "Go to the newest").click();
    assert.equal(await inView(), true);
  });
  await step("a mute purges, and the room is cleared", async () => {
    await backEnd("POST", "messages", { as: "troll", text: "MORE SPAM" });
    await page.mouse.move(0, 0);
    await button(line(messages, "MORE SPAM"), "Mute").click();
    await page.getByLabel("Also purge").check();
    await button(dialog(page), "Mute").click();
    await says(messages, "purged the messages of troll");

    await button(page, "Clear").click();
    await button(dialog(page), "Clear").click();
    await says(messages, "cleared the room");
    await says(line(messages, "the last word"), "hidden from viewers");
    assert.equal(await button(line(messages, "the last word"), "Pin").count(), 0);
  });
  await step("a ban on the page of the moderation feed applies to its room", async () => {
    await page.goto(`${url}#/rooms/mod:${room}`);
    await says(page, `mod:${room}`);
    await button(sanctions, "Ban a user").click();
    await page.getByLabel("User id").fill("raider");
    await button(dialog(page), "Ban").click();
    await says(page, "User raider is banned");

    const listed = await colleague("GET", "moderation");
    assert.ok(listed.sanctions.some((s) => s.user === "raider"));
  });
});
