// The chat over a video: danmaku, and the overlay for OBS.
import assert from "node:assert/strict";
import { ada, bob, visitor } from "./people.js";
import { emoteColor } from "./site.js";
import { until } from "./until.js";
import { narrow, type Scenarios, type Viewer } from "./viewer.js";

/** The browsers prefer reduced motion, so nothing flies until the viewer asks. Messages then stay in place. */
async function switchOn(viewer: Viewer): Promise<void> {
  assert.equal(await viewer.page.$("canvas"), null);
  await viewer.click("Show chat over the video");
}

const flying = (viewer: Viewer) => viewer.page.$eval("canvas", (canvas) => Number(canvas.dataset.flying));

function hasEmote(viewer: Viewer): Promise<boolean> {
  return viewer.page.$eval(
    "canvas",
    (canvas, color) => {
      const { data } = (canvas.getContext("2d") as CanvasRenderingContext2D).getImageData(0, 0, canvas.width, canvas.height);
      return data.some((_, i) => i % 4 === 0 && color.every((channel, j) => data[i + j] === channel));
    },
    emoteColor,
  );
}

function coversVideo(viewer: Viewer): Promise<boolean> {
  return until("the canvas covers the video", () =>
    viewer.page.evaluate(() => {
      const [video, canvas] = ["video", "canvas"].map((tag) => document.querySelector(tag)?.getBoundingClientRect());
      const sides = ["left", "top", "width", "height"] as const;
      return !!video && !!canvas && sides.every((side) => Math.abs(video[side] - canvas[side]) < 1);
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

    // The layer's clock stands still, so a message can only disappear by being deleted.
    await viewer.page.evaluate(() => {
      const now = performance.now();
      performance.now = () => now;
    });
    await asBob.publish("a spoiler");
    const { seq } = await asBob.publish("goal Kappa");
    await until("the emote flies", () => hasEmote(viewer));
    assert.equal(await flying(viewer), 1);
    await viewer.inspect("danmaku");

    await asBob.retract(seq);
    await until("nothing flies", async () => (await flying(viewer)) === 0 && !(await hasEmote(viewer)));

    await viewer.page.evaluate(() => chat.remove());
    assert.equal(await viewer.page.$("canvas"), null);
  },

  async "the danmaku switch is remembered"({ viewer, room }) {
    await viewer.open(room, ada, { video: "video" });
    await switchOn(viewer);

    await viewer.open(room, ada, { video: "video" });
    assert.notEqual(await viewer.page.$("canvas"), null);

    await viewer.click("Show chat over the video");
    await viewer.open(room, ada, { video: "video" });
    assert.equal(await viewer.page.$("canvas"), null);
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

  async "the canvas stays over the video through a resize and fullscreen"({ viewer, room }) {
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
      await until("the canvas is in the top layer", () => viewer.page.$(":fullscreen canvas, canvas:popover-open"));
      await coversVideo(viewer);

      await viewer.page.evaluate(() => document.exitFullscreen());
      await until("the canvas is back in the page", () => viewer.page.$("canvas:not([popover])"));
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
