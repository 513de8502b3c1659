// Drives the real players in Chromium: load, seek, send, retract, and markup in a comment.
//
//   TOKEN=… node players.mjs http://127.0.0.1:8080
import assert from "node:assert/strict";
import { WebSocket } from "ws";
import { createClient, openTrack } from "../../../../protocol/js/barrage.js";
import { launch, passed, step } from "./harness.mjs";
import { guideBlock, pageOf, startSite } from "./players/site.mjs";
import { checkPrivateTrack, checkTracks } from "./players/track.mjs";

const [edge, only] = process.argv.slice(2);
assert.ok(edge, "usage: node players.mjs http://HOST:PORT [PLAYER | track | private]");

const markup = '<b class="injected">bold</b> &lt; & "more"';
const ownMarkup = '<i class="injected">mine</i>';

const tokenOf = async (user, role = "member") => (await fetch(`${edge}/dev/token?user=${user}&role=${role}`)).text();
const clients = [];
async function clientOf(user, role) {
  const client = createClient({ endpoints: edge, token: await tokenOf(user, role), WebSocket });
  clients.push(client);
  return client;
}

const dplayer = {
  script: ["dplayer/dist/DPlayer.min.js"],
  items: ".dplayer-danmaku-move",
  async send(page, text) {
    await page.locator(".dplayer-comment-icon").dispatchEvent("click");
    await page.fill(".dplayer-comment-input", text);
    await page.keyboard.press("Enter");
    await page.waitForFunction(() => document.querySelector(".dplayer-comment-input").value === "");
  },
};
const artplayer = {
  script: ["artplayer/dist/artplayer.js", "artplayer-plugin-danmuku/dist/artplayer-plugin-danmuku.js"],
  items: ".art-danmuku > div",
  // The plugin shows a comment again only after its flight, which takes 5 s.
  endFlights: (page) => page.evaluate(() => void window.player.plugins.artplayerPluginDanmuku.reset()),
  async send(page, text) {
    await page.mouse.move(400, 400);
    await page.fill(".apd-input", text);
    await page.keyboard.press("Enter");
    await page.waitForFunction(() => document.querySelector(".apd-input").value === "");
  },
};
const withoutInput = {
  ownVideo: true,
  send: (page, text) => page.evaluate((text) => window.track.send({ text, at: window.video.currentTime * 1000 }), text),
};
const danmaku = { ...withoutInput, script: ["danmaku/dist/danmaku.js"] };

/** The guide's first page. Only its addresses differ, it has an addition, and the test gets the player. */
const quickStart = (room) =>
  guideBlock("index.html")
    .replaceAll("http://localhost:8080", edge)
    .replace("video:first", room)
    .replace("danmaku: {", `danmaku: { addition: ['data:,{"code":0,"data":[[9,0,255,"ann","<b>added &amp;"]]}'],`)
    .replace("const player =", "const player = window.player =");

const players = {
  "dplayer-address": { ...dplayer, code: guideBlock("dplayer-address") },
  "artplayer-address": { ...artplayer, code: guideBlock("artplayer-address"), send: undefined },
  dplayer: { ...dplayer, html: quickStart, live: true },
  artplayer: { ...artplayer, code: guideBlock("artplayer"), live: true },
  danmaku: { ...danmaku, code: guideBlock("danmaku"), items: "#container > div > div", live: true },
  "danmaku-canvas": { ...danmaku, code: guideBlock("danmaku").replace("media:", 'engine: "canvas", media:'), live: true },
  canvas: { ...withoutInput, code: guideBlock("canvas"), live: true },
};

/** Runs in the page. Defines `onScreen()`: the texts of the visible `items`, or else those on the page's canvas. */
function watchScreen(items) {
  if (items) {
    const visible = () => [...document.querySelectorAll(items)].filter((item) => getComputedStyle(item).visibility === "visible");
    window.onScreen = () => visible().flatMap((item) => item.textContent || []);
    return;
  }
  // Each canvas remembers the texts that were written or copied onto it since it was cleared, and where.
  const context = CanvasRenderingContext2D.prototype;
  const after = (name, call) => {
    const original = context[name];
    context[name] = function (...values) {
      original.apply(this, values);
      call(this.canvas, ...values);
    };
  };
  after("clearRect", (canvas) => Object.assign(canvas, { texts: [] }));
  after("fillText", (canvas, text) => Object.assign(canvas, { texts: text ? [text] : [] }));
  after("drawImage", (canvas, from, x) => Object.assign(canvas, { texts: [...(canvas.texts ?? []), ...(from.texts ?? [])], x }));
  window.onScreen = () => document.querySelector("canvas").texts ?? [];
}

const onScreen = (page) => page.evaluate(() => window.onScreen());
const shows = (page, text, timeout) => page.waitForFunction((text) => window.onScreen().includes(text), text, { timeout });
const hides = (page, text) => page.waitForFunction((text) => !window.onScreen().includes(text), text, { timeout: 3000 });
const frames = (page) => page.evaluate(() => new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done))));

/** Plays from just before `seconds` until `text` appears. ArtPlayer skips a comment if a frame is slow, so this tries again. */
async function playAt(page, seconds, text) {
  for (let tries = 1; ; tries++) {
    await page.evaluate(async (to) => {
      const video = document.querySelector("video");
      const seeked = new Promise((done) => video.addEventListener("seeked", done, { once: true }));
      if (window.player?.danmaku) window.player.seek(to);
      else video.currentTime = to;
      await seeked;
      await video.play();
    }, seconds - 0.3);
    try {
      return await shows(page, text, 2000);
    } catch (error) {
      if (tries === 8) throw new Error(`"${text}" is not among ${JSON.stringify(await onScreen(page))}`, { cause: error });
    }
  }
}

async function checkPlayer(name, player, { browser, site, moderator }) {
  const room = moderator.room(`video:${name}`);
  const say = (text, at, style) => room.publish({ text, danmaku: { at, ...style } });
  await Promise.all([
    say(markup, 1000),
    say("skipped", 6000),
    say("very\nlate", 12_000, { mode: "top", color: "#00cd00", size: 64 }),
  ]);

  const page = await browser.newPage();
  const errors = [];
  page.on("pageerror", (error) => errors.push(error.message));
  page.on("console", (message) => message.text().startsWith("Barrage:") && errors.push(message.text()));
  await page.addInitScript(watchScreen, player.items);
  const token = await tokenOf("ada");
  await page.goto(site.add(player.html?.(room.name) ?? pageOf({ ...player, edge, room: room.name, token })));
  await page.waitForFunction(() => document.querySelector("video")?.readyState >= 2);
  const isText = async () => assert.equal(await page.locator(".injected").count(), 0);

  await step(`${name}: loads, and shows markup as text`, async () => {
    await playAt(page, 1, markup);
    await isText();
  });

  await step(`${name}: follows a seek, and draws a comment in one line of limited size`, async () => {
    await playAt(page, 12, "very late");
    if (player.items) {
      const item = page.locator(player.items, { hasText: "very late" }).first();
      const [color, size] = await item.evaluate((item) => [getComputedStyle(item).color, getComputedStyle(item).fontSize]);
      assert.match(color, /^rgb\((0|16), 205, 0\)/);
      assert.ok(Number.parseFloat(size) <= 36, size);
    }
    assert.ok(!(await onScreen(page)).includes("skipped"));
  });

  if (player.send) {
    await step(`${name}: sends`, async () => {
      const arrival = new Promise((resolve) => room.on("message", (message) => message.text === ownMarkup && resolve(message)));
      await player.send(page, ownMarkup);
      const { at } = (await arrival).danmaku;
      assert.ok(at >= 11_900 && at <= 20_100, `the position is ${at}`);
      if (player.live) await playAt(page, at / 1000, ownMarkup);
      else await shows(page, ownMarkup);
      assert.equal((await onScreen(page)).filter((text) => text === ownMarkup).length, 1);
      await isText();
    });
  }

  if (player.live) {
    await step(`${name}: shows a new comment, and removes it for good when it is retracted`, async () => {
      const { seq } = await say("rude", 3000, { mode: "bottom" });
      await playAt(page, 3, "rude");
      await room.retract(seq);
      await hides(page, "rude");
      await player.endFlights?.(page);
      await say("polite", 3200);
      await playAt(page, 3, "polite");
      assert.ok(!(await onScreen(page)).includes("rude"));
    });
  } else {
    await step(`${name}: does not load a retracted comment`, async () => {
      // Another track, because an answer may be cached for a while.
      const other = moderator.room(`${room.name}-2`);
      await other.retract((await other.publish({ text: "rude", danmaku: { at: 1000 } })).seq);
      await other.publish({ text: "polite", danmaku: { at: 1100 } });
      await page.goto(site.add(pageOf({ ...player, edge, room: other.name })));
      await page.waitForFunction(() => document.querySelector("video")?.readyState >= 2);
      await playAt(page, 1, "polite");
      assert.deepEqual(await onScreen(page), ["polite"]);
    });
  }
  await extras[name]?.(page);
  await optionChecks[name]?.(page, say);
  assert.deepEqual(errors, []);
  await page.close();
}

const extras = {
  dplayer: (page) =>
    step("dplayer: shows a refusal, and not the comment", async () => {
      await page.evaluate(() => window.player.danmaku.send({ text: "x".repeat(1001), color: 0xffffff, type: 0 }));
      await page.locator(".dplayer-notice", { hasText: /1,?000/ }).waitFor();
      assert.ok(!(await onScreen(page)).some((text) => text.startsWith("xxx")));
    }),
  artplayer: (page) =>
    step("artplayer: the heat map has the counts of the whole track", async () => {
      const points = await page.evaluate(
        () =>
          new Promise((resolve) => {
            window.player.on("artplayerPluginDanmuku:points", resolve);
            window.player.emit("resize");
          }),
      );
      const [width, lowest] = [points.at(-1)[0], Math.min(...points.map(([, y]) => y))];
      const peaks = points.flatMap(([, y], second) => (y > lowest ? second : []));
      assert.deepEqual(peaks, [1, 6, 12]);
      assert.ok(width > 600, `it is ${width} px wide`);
    }),
  canvas: (page) =>
    step("canvas: comments move with the video, and stop when it pauses", async () => {
      await playAt(page, 6, "skipped");
      await page.evaluate(() => window.video.pause());
      const place = async () => {
        await frames(page);
        return page.evaluate(() => [window.canvas.x, window.video.currentTime]);
      };
      await place();
      const [x, time] = await place();
      assert.deepEqual(await place(), [x, time]);
      await page.evaluate(() => Object.assign(window.video, { playbackRate: 4 }).play());
      await page.waitForFunction((time) => window.video.currentTime > time + 1 && (window.video.pause(), true), time);
      const [laterX, laterTime] = await place();
      const speed = (x - laterX) / (laterTime - time);
      assert.ok(speed > 80 && speed < 100, `${speed} px for a second of video, which should cross 800 px in ten`);
    }),
};

const optionChecks = {
  dplayer: (page) =>
    step("dplayer: shows danmaku.addition, and fires danmaku_send", async () => {
      await playAt(page, 9, "<b>added &");
      await page.evaluate(() => {
        window.player.on("danmaku_send", (sent) => Object.assign(window, { sent }));
        window.player.danmaku.send({ text: "event", color: 255, type: 1 });
      });
      await page.waitForFunction(() => window.sent?.text === "event");
    }),
  artplayer: (page, say) =>
    step("artplayer: follows the viewer's font size, and refuses a queued comment at another position", async () => {
      await page.evaluate(() => {
        window.player.plugins.artplayerPluginDanmuku.config({ fontSize: 14 });
        window.player.on("artplayerPluginDanmuku:visible", (item) => item.text === "large" && Object.assign(window, { item }));
      });
      await say("large", 9000, { size: 64 });
      await playAt(page, 9, "large");
      const seen = await page.evaluate(() => {
        const { player, item } = window;
        player.video.pause();
        const allowedAt = (late) => {
          player.video.currentTime = item.time + late;
          return player.plugins.artplayerPluginDanmuku.option.beforeVisible(item);
        };
        return [item.style.fontSize, ...[-3, 1, 3].map(allowedAt)];
      });
      assert.deepEqual(seen, ["20px", false, true, false]);
    }),
};

const chosen = Object.entries(players).filter(([name]) => !only || only === name);
const site = await startSite();
const browser = chosen.length > 0 ? await launch("--autoplay-policy=no-user-gesture-required") : undefined;
try {
  for (const [name, player] of chosen) {
    await checkPlayer(name, player, { browser, site, moderator: await clientOf("mia", "moderator") });
  }
  if (only === "private") await checkPrivateTrack({ edge, openTrack, clientOf, tokenOf });
  if (!only || only === "track") await checkTracks({ edge, openTrack, clientOf });
  console.log(`${passed.length} passed, 0 failed`);
} finally {
  for (const client of clients) client.close();
  await browser?.close();
  site.close();
}
