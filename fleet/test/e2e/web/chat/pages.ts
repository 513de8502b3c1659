// Pages that change around the chat: frameworks, videos, windows, and a site's own events.
import assert from "node:assert/strict";
import { type Framework, mountIn } from "./frameworks.js";
import { ada, eve, mia } from "./people.js";
import { until } from "./until.js";
import { coversVideo, flying, stopClock, switchOn } from "./video.js";
import type { Scenarios, Scene, Viewer } from "./viewer.js";

/** Holds the button down while the parent renders twice. The click is lost if that replaces the target. */
async function slowClick(viewer: Viewer, { x, y }: { x: number; y: number }): Promise<void> {
  const renders = () => viewer.page.evaluate(() => window.app.renders);
  await viewer.page.mouse.move(x, y);
  await viewer.page.mouse.down();
  const before = await renders();
  await until("the parent has rendered again", async () => (await renders()) > before + 3);
  await viewer.page.mouse.up();
}

async function worksIn(framework: Framework, scene: Scene): Promise<void> {
  const { viewer, server, room } = scene;
  await server.publish(room, { as: "sue", name: "Sue", kind: "paid", text: "thanks", value: { seconds: 600 } });
  await server.publish(room, { as: "eve", name: "Eve", text: "hello Kappa" });
  await viewer.open(room, ada);
  await mountIn(framework, scene);
  await viewer.sees("message", /hello.*✓/);

  await slowClick(viewer, await viewer.locate(/^Sue thanks/));
  await viewer.sees("panel", "thanks ✓");
  await viewer.click("Close");

  const line = await viewer.page.evaluate(() => {
    const texts = [...(chat.shadowRoot?.querySelectorAll("[part~=list] [part~=text]") ?? [])];
    const { left, top } = (texts.at(-1) as Element).getBoundingClientRect();
    return { x: left + 5, y: top + 10 };
  });
  await slowClick(viewer, line);
  await viewer.sees("panel", "Reply");

  // The application stores the list, and passes it back with each render.
  await viewer.click(/^Ignore/);
  await viewer.page.mouse.move(0, 0);
  await viewer.doesNotSee("text", "hello");
  assert.deepEqual(await viewer.page.evaluate(() => window.app.ignored), ["eve"]);

  await server.publish(`events:${room}`, { kind: "gift" });
  await until("the application has the event", () => viewer.page.evaluate(() => `${window.app.events}` === "gift"));
}

export const pages: Scenarios = {
  "clicks and events work in React, with inline hooks": (scene) => worksIn("React", scene),

  "clicks and events work in Vue, with inline hooks": (scene) => worksIn("Vue", scene),

  async "messages fly over a video that appears later, and over its replacement"({ viewer, server, room }) {
    await viewer.open(room, ada, { video: "later" });
    await stopClock(viewer);
    assert.equal(await viewer.has("Show chat over the video"), false);

    await viewer.page.$eval("video", (video) => video.setAttribute("id", "later"));
    await server.publish(room, { as: "bob", text: "is it on?" });
    await switchOn(viewer);

    await viewer.page.$eval("#player", (player) => {
      player.replaceChildren(Object.assign(document.createElement("video"), { id: "later" }));
    });
    await server.publish(room, { as: "bob", text: "a new player" });
    await until("the message flies", () => flying(viewer));
    await coversVideo(viewer);
  },

  async "a chat in a pop-out window goes on while the first window is hidden"({ viewer, server, room }) {
    await viewer.open(room, ada, { video: "video" });
    await switchOn(viewer);
    await stopClock(viewer);

    await viewer.page.click("#search"); // a pop-up needs a gesture
    const popOut = await viewer.page.evaluateHandle(() => ({ window: open("/empty") as Window, chat }));
    try {
      await until("the window has loaded", () => popOut.evaluate(({ window }) => window.document.title === "A pop-out window"));
      await popOut.evaluate(({ window, chat }) => {
        // A hidden window has no animation frames. A headless browser may not hide it.
        globalThis.requestAnimationFrame = () => 0;
        window.document.body.append(document.getElementById("player") as Element, chat);
      });

      const shows = (text: string) =>
        popOut.evaluate(({ chat }, text) => chat.shadowRoot?.querySelector("[part~=list]")?.textContent?.includes(text), text);
      const asEve = await server.join(room, eve);
      await asEve.publish("first");
      await until("the list shows the first message", () => shows("first"));
      const second = await asEve.publish("second");
      await until("the list shows the second message", () => shows("second"));

      await until("both messages fly", () =>
        popOut.evaluate(({ window }) => window.document.querySelectorAll(".barrage-danmaku canvas").length === 2),
      );

      await asEve.retract(second);
      await until("the deleted message is gone", async () => !(await shows("second")));
    } finally {
      await popOut.evaluate(({ window }) => window.close());
      await viewer.page.bringToFront();
    }
  },

  async "a large gift outlasts cheap ones and a reload in a busy room, until it is deleted"({ viewer, server, room }) {
    const events = `events:${room}`;
    const sell = async (name: string, text: string, label: string, seconds: number) => {
      const { seq } = await server.publish(room, { as: name, name, kind: "paid", text, value: { label, seconds } });
      await server.publish(events, { kind: "paid", value: { seq, seconds } });
    };
    const flood = () => Promise.all(Array.from({ length: 60 }, (_, i) => server.publish(room, { as: `fan${i}`, text: "GOAL" })));

    await viewer.open(room, mia, { events });
    await viewer.page.mouse.move(0, 0);
    await sell("Sue", "Greetings from Lisbon", "$100", 3600);
    for (let i = 0; i < 12; i++) await sell(`Fan${i}`, "hi", "$1", 600);
    await viewer.sees("ticker", /^\$100 Sue Greetings from Lisbon ?\$1 Fan11 hi/);

    await flood();
    await viewer.open(room, mia, { events });
    await viewer.sees("ticker", /^\$100 Sue Greetings from Lisbon ?\$1 Fan11 hi.*Fan3 hi$/);

    await viewer.click(/^\$100 Sue/);
    await viewer.sees("panel", "Highlighted $100");
    await viewer.click("Delete");
    await viewer.doesNotSee("ticker", "Sue");

    // The reminders are read in the order of their rank, so Sue's has been read before these.
    await viewer.page.mouse.move(0, 0);
    await viewer.open(room, ada, { events });
    await viewer.sees("ticker", /^\$1 Fan11 hi.*Fan3 hi$/);
  },

  async "the site's notices are shown, and members cannot write them"({ viewer, server, room }) {
    const events = `events:${room}`;
    await server.publish(events, { kind: "status", text: "The stream has ended. Thanks for watching!", value: { seconds: 600 } });
    await server.publish(room, { as: "sue", name: "Sue", kind: "paid", text: "Bravo!", value: { label: "$5", seconds: 600 } });
    await viewer.open(room, ada, { events: `${events} events:all` });
    await viewer.page.mouse.move(0, 0);
    await viewer.sees("announcement", "The stream has ended");

    await assert.rejects((await server.join(events, eve)).publish("Free coins"), { code: "muted" });
    await server.publish("events:all", { text: "Maintenance at 22:00", value: { seconds: 600 } });
    await viewer.sees("announcement", "Maintenance");
    await viewer.inspect("announcements");

    await viewer.click("Hide this notice");
    await viewer.doesNotSee("announcement", "Maintenance");
  },
};
