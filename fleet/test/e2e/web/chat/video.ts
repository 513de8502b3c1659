// The chat over a video: danmaku, and the overlay for OBS.
import assert from "node:assert/strict";
import { ada, bob, mia, visitor } from "./people.js";
import { emoteColor } from "./site.js";
import { until } from "./until.js";
import { narrow, type Scenarios, type Viewer } from "./viewer.js";

const cover = ".barrage-danmaku";

/** The browsers prefer reduced motion, so nothing flies until the viewer asks. Messages then stay in place. */
export async function switchOn(viewer: Viewer): Promise<void> {
  assert.equal(await viewer.page.$(cover), null);
  await viewer.click("Show chat over the video");
}

export const flying = (viewer: Viewer) => viewer.page.$eval(cover, (element) => Number((element as HTMLElement).dataset.flying));

function hasEmote(viewer: Viewer): Promise<boolean> {
  return viewer.page.$$eval(
    "canvas",
    (sprites, color) =>
      sprites.some((sprite) => {
        const { data } = (sprite.getContext("2d") as CanvasRenderingContext2D).getImageData(0, 0, sprite.width, sprite.height);
        return data.some((_, i) => i % 4 === 0 && color.every((channel, j) => data[i + j] === channel));
      }),
    emoteColor,
  );
}

/** The layer's clock then stands still, so a message can only disappear by being deleted. */
export function stopClock(viewer: Viewer): Promise<void> {
  return viewer.page.evaluate(() => {
    const now = performance.now();
    performance.now = () => now;
  });
}

export function coversVideo(viewer: Viewer): Promise<boolean> {
  return until("the layer covers the video", () =>
    viewer.page.evaluate(() => {
      const [video, layer] = ["video", ".barrage-danmaku"].map((name) => document.querySelector(name)?.getBoundingClientRect());
      const sides = ["left", "top", "width", "height"] as const;
      return !!video && !!layer && sides.every((side) => Math.abs(video[side] - layer[side]) < 1);
    }),
  );
}

export const video: Scenarios = {
  async "new messages fly with their emotes, until they are deleted"({ viewer, server, room }) {
    const asBob = await server.join(room, bob);
    await viewer.open(room, ada, { video: "video" });
    await switchOn(viewer);
    await viewer.page.evaluate(() => {
      chat.renderMessage = ({ text }) => (text === "a spoiler" ? null : undefined);
    });

    await stopClock(viewer);
    await asBob.publish("a spoiler");
    const { seq } = await asBob.publish("goal Kappa");
    await until("the emote flies", () => hasEmote(viewer));
    assert.equal(await flying(viewer), 1);
    await viewer.inspect("danmaku");

    await asBob.retract(seq);
    await until("nothing flies", async () => (await flying(viewer)) === 0 && !(await hasEmote(viewer)));

    await viewer.page.evaluate(() => chat.remove());
    assert.equal(await viewer.page.$(cover), null);
  },

  async "a message flies as renderMessage has drawn it"({ viewer, server, room }) {
    await viewer.open(room, ada, { video: "video" });
    await switchOn(viewer);
    await stopClock(viewer);
    const painted = await viewer.page.evaluateHandle(() => {
      const texts: string[] = [];
      CanvasRenderingContext2D.prototype.strokeText = (text) => void (text && texts.push(text));

      chat.renderMessage = ({ text }, content) => {
        if (text === "he dies") return "a spoiler";
        if (text === "she wins") content.querySelector("[part~=text]")?.replaceChildren("***");
        else content.prepend("12:00");
      };
      return texts;
    });

    for (const text of ["he dies", "she wins", "hello Kappa"]) await server.publish(room, { as: "bob", text });
    await until("all of them fly", async () => (await flying(viewer)) === 3);
    assert.deepEqual(await painted.jsonValue(), ["a spoiler", "***", "hello "]);
    await until("the emote flies", () => hasEmote(viewer));

    // The new hook hides one, shows another differently, and keeps the third.
    await viewer.page.evaluate(() => {
      chat.renderMessage = ({ text }) => (text === "he dies" ? null : text === "she wins" ? "a result" : undefined);
    });
    await until("only the unchanged message flies", async () => (await flying(viewer)) === 1 && (await hasEmote(viewer)));
  },

  async "the original text flies if renderMessage draws later"({ viewer, server, room }) {
    await viewer.open(room, ada, { video: "video" });
    await switchOn(viewer);
    const painted = await viewer.page.evaluateHandle(() => {
      const texts: string[] = [];
      CanvasRenderingContext2D.prototype.strokeText = (text) => void (text && texts.push(text));

      chat.renderMessage = ({ text }) => {
        const line = document.createElement("div");
        line.append("12:30 ");
        setTimeout(() => line.append(text));
        return line;
      };
      return texts;
    });

    await server.publish(room, { as: "bob", text: "great goal" });
    await until("it flies", async () => (await painted.jsonValue()).length > 0);

    assert.deepEqual(await painted.jsonValue(), ["great goal"]);
  },

  async "a message that renderMessage has emptied takes no lane"({ viewer, server, room }) {
    await viewer.open(room, ada, { video: "video" });
    await switchOn(viewer);
    await stopClock(viewer);
    await viewer.page.evaluate(() => {
      chat.renderMessage = ({ text }) => text.replace("spoiler", "");
    });

    for (const text of ["spoiler", "hello Kappa"]) await server.publish(room, { as: "bob", text });
    await until("the second message flies", async () => (await hasEmote(viewer)) && (await flying(viewer)) > 0);

    assert.equal(await flying(viewer), 1);
  },

  async "the danmaku switch is remembered"({ viewer, room }) {
    await viewer.open(room, ada, { video: "video" });
    await switchOn(viewer);

    await viewer.open(room, ada, { video: "video" });
    assert.notEqual(await viewer.page.$(cover), null);

    await viewer.click("Show chat over the video");
    await viewer.open(room, ada, { video: "video" });
    assert.equal(await viewer.page.$(cover), null);
  },

  async "the viewer's opacity, area and size apply, and are remembered"({ viewer, server, room }) {
    let round = 0;
    const looks = async () => {
      await stopClock(viewer);
      for (const text of ["one", "two", "three"]) await server.publish(room, { as: "bob", text });
      round++;
      await server.publish(room, { as: "bob", text: `last of ${round}` });
      await viewer.sees("text", `last of ${round}`);
      await until("a message flies", () => flying(viewer));
      return viewer.page.$eval(cover, (layer) => ({
        opacity: getComputedStyle(layer).opacity,
        height: Math.round(layer.children[0]?.getBoundingClientRect().height ?? 0),
      }));
    };

    // A moderator's bar has the most buttons.
    await viewer.open(room, mia, { video: "video" });
    await switchOn(viewer);
    assert.deepEqual(await looks(), { opacity: "1", height: 31 });
    await until("four lanes are used", async () => (await flying(viewer)) === 4);

    await viewer.click("Chat over the video");
    await viewer.select("Opacity", "50%");
    await viewer.select("Share of the video", "25%");
    await viewer.select("Text size", "150%");
    await viewer.inspect("danmaku-settings");

    await viewer.open(room, ada, { video: "video" });
    assert.deepEqual(await looks(), { opacity: "0.5", height: 46 });
    assert.equal(await flying(viewer), 1);
  },

  async "a sender cannot choose the size of a flying message"({ viewer, server, room }) {
    await viewer.open(room, ada, { video: "video" });
    await switchOn(viewer);
    await stopClock(viewer);

    // Counts what is painted: code units of text, and images.
    const painted = await viewer.page.evaluateHandle(() => {
      const counts = new Map<HTMLCanvasElement, number>();
      const { prototype } = CanvasRenderingContext2D;
      const count = (canvas: HTMLCanvasElement, more: number) => void counts.set(canvas, (counts.get(canvas) ?? 0) + more);
      prototype.strokeText = function (text) {
        count(this.canvas, text.length);
      };
      prototype.drawImage = function () {
        count(this.canvas, 1);
      };
      return counts;
    });

    const walls = ["Kappa ".repeat(600), "\ufdfd".repeat(1300), `e${"\u0301".repeat(15)}`.repeat(100)];
    for (const text of walls) await server.publish(room, { as: "eve", text });
    await until("all of them fly", async () => (await flying(viewer)) === walls.length);

    const sprites = await painted.evaluate((counts) => [...counts].map(([{ width }, units]) => ({ width, units })));
    assert.equal(sprites.length, walls.length);
    for (const { width, units } of sprites) assert.ok(width <= 1200 && units <= 250, `${units} units in ${width} pixels`);
  },

  async "the viewer's own message flies even if a sample leaves it out"({ viewer, server }) {
    const room = "sampled:2";
    await viewer.open(room, ada, { video: "video" });
    await switchOn(viewer);

    // A sample has 5 of these 200, so it would rarely have the viewer's message.
    await viewer.type("Kappa");
    const flood = () => Promise.all(Array.from({ length: 100 }, (_, i) => server.publish(room, { as: `fan${i}`, text: "GOAL" })));
    await flood();
    await Promise.all([viewer.press("Enter"), flood()]);

    await until("the emote flies", () => hasEmote(viewer));
  },

  async "the layer stays over the video through a resize and fullscreen"({ viewer, room }) {
    await viewer.open(room, ada, { video: "player" });
    await switchOn(viewer);
    await coversVideo(viewer);

    await viewer.page.setViewport({ width: 700, height: 700 });
    await viewer.page.$eval("video", ({ style }) => Object.assign(style, { width: "50%", margin: "30px auto" }).width);
    await coversVideo(viewer);
    await viewer.page.setViewport(narrow);

    for (const selector of ["#player", "video"]) {
      await viewer.page.click("#search"); // fullscreen needs a gesture
      await viewer.page.$eval(selector, (element) => element.requestFullscreen());
      await until("the layer is in the top layer", () => viewer.page.$(`:fullscreen ${cover}, ${cover}:popover-open`));
      await coversVideo(viewer);

      await viewer.page.evaluate(() => document.exitFullscreen());
      await until("the layer is back in the page", () => viewer.page.$(`${cover}:not([popover])`));
      await coversVideo(viewer);
    }
  },

  async "messages wait for the stream"({ viewer, server, room }) {
    const [asBob, asAda] = await Promise.all([server.join(room, bob), server.join(room, ada)]);
    await viewer.open(room, ada, { video: "video" });
    await switchOn(viewer);
    const playAt = (time: number) => viewer.page.evaluate((time) => void (chat.playingDate = () => new Date(time)), time);
    await playAt(Date.now() - 1000);

    // The viewer's own messages never wait, so this one proves that the earlier one has arrived.
    const { time } = await asBob.publish("goal Kappa");
    await asAda.publish("come on");
    await viewer.sees("text", "come on");
    assert.deepEqual(await viewer.texts("text"), ["come on"]);
    assert.equal(await hasEmote(viewer), false);

    await playAt(time + 1);
    await until("the emote flies", () => hasEmote(viewer));
    await viewer.sees("text", "goal");
  },

  async "an overlay is transparent, and has no controls"({ viewer, server, room }) {
    await viewer.open(room, visitor, { overlay: "" });
    await (await server.join(room, bob)).publish("hello stream :wave:");
    await viewer.sees("text", "hello stream");

    const background = await viewer.page.evaluate(
      () => getComputedStyle(chat.shadowRoot?.querySelector("[part~=frame]") as Element).backgroundColor,
    );
    assert.equal(background, "rgba(0, 0, 0, 0)");
    assert.equal(await viewer.has(/./), false);
    await viewer.inspect("overlay");
  },
};
