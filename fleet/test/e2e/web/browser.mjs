// Drives a real browser over the page of "barrage dev": people meet in a room, throw
// messages in, and one of them moderates. Everything is done as a visitor does it. The folder chat tests the element itself.
//
//   node browser.mjs http://127.0.0.1:8080/
import assert from "node:assert/strict";
import { createServer } from "node:http";
import { chatLine as line, chatPart, confine, launch, passed, press, say, step } from "./harness.mjs";

const [url] = process.argv.slice(2);
assert.ok(url, "usage: node browser.mjs URL");
const room = `browser-${Date.now()}`;

const browser = await launch("--disable-quic");

// Without a GPU, an animated page takes all the CPU time that it can get, so the pages ask for reduced motion.
const complaints = [];
const open = async (name, options = {}, at = room) => {
  const context = await browser.newContext({ viewport: { width: 1280, height: 720 }, reducedMotion: "reduce", ...options });
  await confine(context, url, complaints);
  const page = await context.newPage();
  page.on("console", (m) => ["error", "warning"].includes(m.type()) && complaints.push(`${name}: ${m.text()}`));
  page.on("pageerror", (e) => complaints.push(`${name}: ${e.message}`));
  await page.goto(`${url}?room=${at}&name=${name}`);
  await page.locator(".live[data-phase=online]").waitFor();
  return page;
};
const sent = (page, text) => chatPart(page, "sent").filter({ hasText: text });
const flying = (page, canvas) =>
  page.waitForFunction((selector) => Number(document.querySelector(selector).dataset.flying) > 0, canvas);
const switchOnFlying = (page) => press(page, "Show chat over the video");

try {
  let ada, bob;
  await step("the page goes live and says where it is", async () => {
    ada = await open("Ada");
    assert.match(await ada.title(), new RegExp(room));
    assert.match(await ada.locator("#edge").textContent(), /edge-/);
  });
  await step("a message flies at the sender and at everybody else", async () => {
    bob = await open("Bob");
    for (const page of [ada, bob]) await switchOnFlying(page);
    const seen = [ada, bob].flatMap((page) => [sent(page, "what a night").waitFor(), flying(page, ".barrage-danmaku")]);
    await Promise.all([...seen, say(ada, "what a night")]);
    assert.equal(await chatPart(line(bob, "what a night"), "name").textContent(), "Ada");
    assert.match(await ada.locator("#latency").textContent(), /^[\d.]+ ms$/);
  });
  await step("a visitor with another name goes on where it was", async () => {
    await ada.locator("#name").fill("Ada L");
    await ada.locator("#name").press("Tab");
    await say(ada, "with a new name");
    await line(bob, "with a new name").filter({ hasText: "Ada L" }).waitFor();
    await sent(ada, "with a new name").waitFor();
    assert.equal(await line(ada, "").count(), 2, "nothing twice, nothing lost");
  });
  await step("a message with a chosen word waits for the moderator", async () => {
    await press(ada, "Moderate");
    await ada.locator("#words").fill("spoiler, the end");
    await ada.locator("#hold button").click();
    await ada.locator("#notice", { hasText: "are now held for review" }).waitFor();
    await say(bob, "a spoiler: he wins");
    await line(bob, "he wins").filter({ hasText: "Waiting for review" }).waitFor();
    await press(ada, "Review 1");
    await press(ada, "Approve");
    await press(ada, "Close");
    await sent(ada, "he wins").waitFor();
    await ada.locator("#words").fill("");
    await ada.locator("#hold button").click();
    await ada.locator("#notice", { hasText: "no longer held" }).waitFor();
  });
  await step("a visitor goes to another room and comes back", async () => {
    await bob.locator("#room").click();
    await bob.locator("#room-name").fill("#late show");
    await bob.locator("#room-name").press("Enter");
    await bob.waitForFunction(() => document.title.startsWith("#late-show "));
    await say(bob, "anybody here?");
    await sent(bob, "anybody here?").waitFor();
    assert.match(bob.url(), /room=late-show/);
    await bob.goBack();
    await line(bob, "he wins").first().waitFor();
    assert.equal(await line(bob, "anybody here?").count(), 0);
  });
  await step("a comment on the video stays at its position after a seek and a reload", async () => {
    const page = await open("Viewer", {}, `video:${room}`);
    // flyingAt is the number of comments on the screen after a seek, once the video has played to `until`.
    const flyingAt = (from, until) =>
      page.evaluate(
        async ([from, until]) => {
          const video = document.getElementById("video");
          video.currentTime = from;
          await video.play();
          while (video.seeking || video.currentTime < until) await new Promise(requestAnimationFrame);
          video.pause();
          for (let frames = 0; frames < 3; frames++) await new Promise(requestAnimationFrame);
          return Number(document.getElementById("flying").dataset.flying);
        },
        [from, until],
      );
    await page.locator("#video").evaluate(async (video) => {
      await video.play();
      video.pause();
      video.currentTime = 12.5;
    });
    await say(page, "here comes the train");
    await flying(page, "#flying");
    for (const reload of [false, true]) {
      if (reload) await page.reload();
      await line(page, "here comes the train").waitFor();
      assert.equal(await flyingAt(3, 3.3), 0);
      await line(page, "here comes the train").getByRole("button", { name: "0:12" }).click();
      await flying(page, "#flying");
    }
    await page.locator("#room").click();
    await page.locator("#visited").getByRole("button", { name: "#lobby" }).click();
    await page.locator("#video").waitFor({ state: "hidden" });
    await page.context().close();
  });
  await step("a room that cannot be says why", async () => {
    const lost = await open("Lost", {}, "no/room");
    await lost.locator("#notice", { hasText: "not in #no/room" }).waitFor();
    await lost.locator("#notice").getByRole("button", { name: "Choose another" }).click();
    await lost.locator("#visited").getByRole("button", { name: "#lobby" }).click();
    await say(lost, "found it");
    await sent(lost, "found it").waitFor();
    await lost.context().close();

    // The element also tells the developer.
    assert.match(complaints.pop(), /cannot join no\/room/);
  });
  await step("a quick message is sent by keyboard", async () => {
    await ada.locator("#quick button").first().focus();
    await ada.keyboard.press("Enter");
    await line(bob, "hello!").waitFor();
  });
  await step("on a phone the header is one row, and nothing flies over the chat", async () => {
    for (const width of [390, 320]) {
      const phone = await open(`Wolfeschlegelsteinhausenbergerdorff ${width}`, {
        viewport: { width, height: 640 },
        colorScheme: "light",
      });
      await switchOnFlying(phone);
      await say(phone, `Donaudampfschifffahrtselektrizitätenhauptbetriebswerkbauunterbeamtengesellschaft${width}`);
      await flying(phone, ".barrage-danmaku");
      const box = (selector) => phone.locator(selector).boundingBox();
      const [bar, sky, chat] = [await box("#bar"), await box(".barrage-danmaku"), await box("#chat")];
      assert.ok(sky.y >= bar.y + bar.height, "messages fly behind the header");
      assert.ok(bar.height < 48, `the header is ${bar.height} px high`);
      assert.ok(sky.y + sky.height <= chat.y + 1, "the picture reaches into the chat");
      assert.ok(await phone.evaluate(() => document.documentElement.scrollWidth <= innerWidth), "the page scrolls sideways");
      await phone.context().close();
    }
  });
  await step("a page of another origin needs one import", async () => {
    const context = await browser.newContext();
    const page = await context.newPage();
    page.on("console", (m) => ["error", "warning"].includes(m.type()) && complaints.push(`other page: ${m.text()}`));
    // A real server: browsers let no page of the internet reach this machine.
    const html = `<!doctype html><link rel="icon" href="data:,"><ul></ul><script type="module">
      import { createClient } from "${url}sdk/barrage.js";
      const room = createClient({ endpoints: "${url}", token: "anonymous:Eve" }).room("${room}");
      const item = (message) => Object.assign(document.createElement("li"), { textContent: message.text });
      room.on("messages", (list) => document.querySelector("ul").replaceChildren(...list.map(item)));
      room.publish("from elsewhere");
    </script>`;
    const other = createServer((_, answer) => answer.setHeader("Content-Type", "text/html").end(html));
    await new Promise((listens) => other.listen(0, "127.0.0.1", listens));
    await page.goto(`http://127.0.0.1:${other.address().port}/`);
    await page.locator("li", { hasText: "from elsewhere" }).waitFor();
    await line(ada, "from elsewhere").waitFor();
    await context.close();
    other.close();
  });
  assert.deepEqual(complaints, [], "the browser complained");
  console.log(`${passed.length} passed, 0 failed`);
} catch (error) {
  console.error(`not ok after ${passed.length} steps: ${error.stack}\n${complaints.join("\n")}`);
  process.exitCode = 1;
} finally {
  await browser.close();
}
