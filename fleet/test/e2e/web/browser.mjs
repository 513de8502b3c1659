// Drives a real browser over the page of "barrage dev": people meet in a room, throw
// messages in, and one of them moderates. Everything is done as a visitor does it.
//
//   node browser.mjs http://127.0.0.1:8080/
import assert from "node:assert/strict";
import { createServer } from "node:http";
import { confine, launch, passed, step } from "./harness.mjs";

const [url] = process.argv.slice(2);
assert.ok(url, "usage: node browser.mjs URL");
const room = `browser-${Date.now()}`;

const browser = await launch("--disable-quic");

// Without a GPU, an animated page takes all the CPU time that it can get, so only one is open at a time.
const animated = { reducedMotion: "no-preference" };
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
const say = async (page, text) => {
  await page.locator("#text").fill(text);
  await page.locator("#text").press("Enter");
};
const line = (page, text) => page.locator("#lines li", { hasText: text });
// tool is what a moderator may do about a message.
const tool = async (page, text, name) => {
  await line(page, text).locator(".more").click();
  await line(page, text).getByRole("button", { name }).click();
};
const becomeModerator = async (page) => {
  await page.locator("#moderate").click();
  await page.locator("#desk").waitFor();
};
const flying = (page) => page.waitForFunction(() => Number(document.getElementById("flying").dataset.flying) > 0);
// painted says whether anything is drawn on the canvas of flying messages.
const painted = (page) =>
  page.waitForFunction(() => {
    const canvas = document.getElementById("flying");
    if (!Number(canvas.dataset.flying)) return false;
    return canvas
      .getContext("2d")
      .getImageData(0, 0, canvas.width, canvas.height)
      .data.some((v, i) => i % 4 === 3 && v > 0);
  });

try {
  let ada, bob;
  await step("the page goes live and says where it is", async () => {
    ada = await open("Ada");
    assert.match(await ada.title(), new RegExp(room));
    assert.match(await ada.locator("#edge").textContent(), /edge-/);
  });
  await step("a message flies at the sender and at everybody else", async () => {
    bob = await open("Bob");
    const seen = [ada, bob].flatMap((page) => [line(page, "what a night").waitFor(), painted(page)]);
    await Promise.all([...seen, say(ada, "what a night")]);
    await ada.locator("#lines li.own.sent", { hasText: "what a night" }).waitFor();
    assert.equal(await bob.locator("#lines li.own").count(), 0);
    assert.equal(await line(bob, "what a night").locator("b").textContent(), "Ada");
    assert.match(await ada.locator("#latency").textContent(), /^[\d.]+ ms$/);
  });
  await step("the number of members arrives", async () => {
    await bob.waitForFunction(() => document.getElementById("members").textContent === "2");
  });
  await step("everybody sees the total of the hearts", async () => {
    const hearts = (page, total = "") => page.getByRole("button", { name: `heart: ${total}` });
    for (const page of [ada, ada, bob]) await hearts(page).click();
    for (const page of [ada, bob]) await hearts(page, 3).waitFor();
  });
  await step("text stays text", async () => {
    const evil = '<img src=x onerror="document.title=`owned`"><b>bold</b>';
    await say(bob, evil);
    await line(ada, "onerror").waitFor();
    assert.equal(await line(ada, "onerror").locator("img").count(), 0);
    assert.match(await ada.title(), new RegExp(room));
  });
  await step("a visitor with another name goes on where it was", async () => {
    const before = await ada.locator("#lines li").count();
    await ada.locator("#name").fill("Ada L");
    await ada.locator("#name").press("Tab");
    await say(ada, "here again");
    await line(bob, "here again").waitFor();
    await ada.locator(".live[data-phase=online]").waitFor();
    await ada.locator("#lines li.own.sent", { hasText: "here again" }).waitFor();
    assert.equal(await ada.locator("#lines li").count(), before + 1, "nothing twice, nothing lost");
    await say(ada, "with a new name");
    await line(bob, "with a new name").locator("b", { hasText: "Ada L" }).waitFor();
  });
  await step("what a moderator takes back disappears, and does not come with a new page", async () => {
    await say(bob, "the train was cancelled");
    await becomeModerator(ada);
    await tool(ada, "the train was cancelled", "Retract");
    const late = await open("Late");
    for (const page of [ada, bob, late]) {
      await page.locator("#lines li.gone", { hasText: "retracted" }).waitFor();
      assert.ok(!(await page.locator("body").innerText()).includes("cancelled"));
    }
    assert.equal(await late.locator("#lines li.gone b").textContent(), "Bob");
    await late.context().close();
  });
  await step("what is taken back flies no further", async () => {
    const alone = await open("Alone", { ...animated, viewport: { width: 640, height: 480 } }, `${room}-alone`);
    await becomeModerator(alone);
    await say(alone, "wrong window");
    await flying(alone);
    await tool(alone, "wrong window", "Retract");
    await alone.locator("#lines li.gone").waitFor();
    // By itself it would be in the air for ten seconds.
    const inTheAir = await alone.evaluate(async () => {
      for (let frames = 0; frames < 3; frames++) await new Promise(requestAnimationFrame);
      return Number(document.getElementById("flying").dataset.flying);
    });
    assert.equal(inTheAir, 0);
    await alone.context().close();
  });
  await step("a muted visitor reads why, and sends the message again later", async () => {
    await say(bob, "all my trains");
    await tool(ada, "all my trains", "Mute for a minute");
    await bob.locator("#notice", { hasText: "You are muted" }).waitFor();
    await say(bob, "let me in");
    await line(bob, "let me in").locator(".failure", { hasText: "muted" }).waitFor();
    await ada.locator("#notice").getByRole("button", { name: "Undo" }).click();
    await bob.locator("#notice", { hasText: "no longer muted" }).waitFor();
    await line(bob, "let me in").getByRole("button", { name: "Send again" }).click();
    await line(ada, "let me in").waitFor();
    assert.equal(await line(bob, "let me in").count(), 1);
  });
  await step("a banned visitor reads until when, and is back when the ban is lifted", async () => {
    await tool(ada, "let me in", "Ban for 10 minutes");
    await bob.locator("#notice", { hasText: "You are banned from this room until" }).waitFor();
    await ada.locator("#notice").getByRole("button", { name: "Undo" }).click();
    await say(ada, "welcome back");
    await line(bob, "welcome back").waitFor();
    await bob.locator("#notice", { hasText: "You are back" }).waitFor();
  });
  await step("a message with a chosen word waits for the moderator", async () => {
    await ada.locator("#desk summary").click();
    await ada.locator("#words").fill("spoiler, the end");
    await ada.locator("#hold button").click();
    await ada.locator("#notice", { hasText: "are now held for review" }).waitFor();
    await say(bob, "a spoiler: he wins");
    await line(bob, "he wins").locator(".failure", { hasText: "moderator" }).waitFor();
    assert.equal(await line(ada, "he wins").count(), 0);
    await ada.locator("#held li", { hasText: "he wins" }).getByRole("button", { name: "Approve" }).click();
    await line(ada, "he wins").waitFor();
    await ada.locator("#held li").waitFor({ state: "detached" });
    await ada.locator("#words").fill("");
    await ada.locator("#hold button").click();
    await ada.locator("#notice", { hasText: "no longer held" }).waitFor();
  });
  await step("a visitor goes to another room and comes back", async () => {
    const before = await bob.locator("#lines li").count();
    await bob.locator("#room").click();
    await bob.locator("#room-name").fill("#late show");
    await bob.locator("#room-name").press("Enter");
    await bob.waitForFunction(() => document.title.startsWith("#late-show "));
    await say(bob, "anybody here?");
    await bob.locator("#lines li.sent", { hasText: "anybody here?" }).waitFor();
    assert.match(bob.url(), /room=late-show/);
    await bob.goBack();
    await line(bob, "he wins").first().waitFor();
    assert.equal(await line(bob, "anybody here?").count(), 0);
    assert.ok((await bob.locator("#lines li").count()) >= before - 1);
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
    await flying(page);
    for (const reload of [false, true]) {
      if (reload) await page.reload();
      await line(page, "here comes the train").waitFor();
      assert.equal(await flyingAt(3, 3.3), 0);
      await line(page, "here comes the train").getByRole("button", { name: "0:12" }).click();
      await flying(page);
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
    await lost.locator("#lines li.sent", { hasText: "found it" }).waitFor();
    await lost.context().close();
  });
  await step("it works by keyboard alone", async () => {
    await ada.locator("#quick button").first().focus();
    await ada.keyboard.press("Enter");
    await line(bob, "hello!").waitFor();
  });
  await step("on a phone the header is one row, long words fit, and nothing flies over the chat", async () => {
    for (const width of [390, 320]) {
      const phone = await open(`Wolfeschlegelsteinhausenbergerdorff ${width}`, {
        viewport: { width, height: 640 },
        colorScheme: "light",
      });
      await say(phone, `Donaudampfschifffahrtselektrizitätenhauptbetriebswerkbauunterbeamtengesellschaft${width}`);
      await phone.locator("#lines li.sent.own", { hasText: String(width) }).waitFor();
      await flying(phone);
      const box = (id) => phone.locator(id).boundingBox();
      const [bar, sky, chat, last] = [await box("#bar"), await box("#flying"), await box("#chat"), await box("#lines li.own")];
      assert.ok(bar.height < 48, `the header is ${bar.height} px high`);
      assert.ok(sky.y + sky.height <= chat.y + 1, "the picture reaches into the chat");
      assert.ok(last.x >= 0 && last.x + last.width <= width, "a line is wider than the screen");
      assert.ok(await phone.evaluate(() => document.documentElement.scrollWidth <= innerWidth), "the page scrolls sideways");
      await phone.context().close();
    }
  });
  await step("a room that is too fast to read says what it leaves out", async () => {
    const page = await open("Fan", {}, `bench-${room}`); // its policy allows a flood
    await say(page, "kick-off");
    await page.locator("#lines li.own.sent").waitFor();
    await page.evaluate(() => {
      for (let i = 0; i < 400; i++) document.querySelector("#quick button").click();
    });
    await page.locator("#sample", { hasText: /\d+ left out/ }).waitFor();
    await page.context().close();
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
