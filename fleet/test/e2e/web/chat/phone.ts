// The page that docs/guide/phones.md gives to iOS apps for their web view. The test plays the app.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { ada, eve, mia } from "./people.js";
import { watchdog } from "./site.js";
import { until } from "./until.js";
import { narrow, type Scenarios, type Scene, type Viewer } from "./viewer.js";

/** Relative to fleet/test/e2e/web, where the scripts run. */
const guide = "../../../../docs/guide/phones.md";

/** An iPhone 14, in CSS pixels. */
const screen = { width: 390, height: 844 };
const safeArea = { top: 47, bottom: 34 };
const keyboardHeight = 336;

/** In milliseconds. The element takes a tap that closely follows a movement as aimed at something else. */
const timeToLook = 700;

type AppMessage = { type: "token" | "loadIgnored" } | { type: "saveIgnored"; users: string[] };

function pageOfGuide(edge: string): string {
  const page = /^```html chat\.html\n(.*?)^```/ms.exec(readFileSync(guide, "utf8"))?.[1];
  assert.ok(page, `${guide} has no block named chat.html`);
  return page.replaceAll("https://chat.example.com", edge);
}

/** Runs `use` with the browser as a phone's web view, whose app has signed Ada in. */
async function inWebView({ viewer, server, site }: Scene, use: () => Promise<void>): Promise<void> {
  const { page } = viewer;
  site.pages["/chat.html"] = pageOfGuide(server.url);

  let ignored: string[] = [];
  await page.exposeFunction("app", (message: AppMessage) => {
    if (message.type === "saveIgnored") ignored = message.users;
    return { token: server.token(ada), loadIgnored: ignored, saveIgnored: undefined }[message.type];
  });
  const bridge = await page.evaluateOnNewDocument(
    `${watchdog}; window.webkit = { messageHandlers: { chat: { postMessage: (message) => app(message) } } };`,
  );

  const session = await page.createCDPSession();
  await session.send("Emulation.setSafeAreaInsetsOverride", { insets: safeArea });
  await page.setViewport({ ...screen, isMobile: true, hasTouch: true });
  try {
    await use();
    assert.deepEqual(await page.evaluate(() => complaints), [], "the page has errors");
  } finally {
    await session.send("Emulation.setSafeAreaInsetsOverride", { insets: {} });
    await session.detach();
    await page.setViewport(narrow); // this reloads the page
    await page.removeScriptToEvaluateOnNewDocument(bridge.identifier);
  }
}

/** The edges of the element's frame. */
function frameOf({ page }: Viewer): Promise<{ top: number; right: number; bottom: number; left: number }> {
  return page.evaluate(() => {
    const frame = chat.shadowRoot?.querySelector("[part~=frame]") as Element;
    const { top, right, bottom, left } = frame.getBoundingClientRect();
    return { top, right, bottom, left };
  });
}

/** Like iOS, this shrinks only the visual viewport. */
async function setKeyboard({ page }: Viewer, height: number): Promise<void> {
  await page.evaluate((value) => {
    Object.defineProperty(visualViewport, "height", { value, configurable: true });
    visualViewport?.dispatchEvent(new Event("resize"));
  }, screen.height - height);
}

/** Taps the line with this text, and then one of its actions. */
async function choose(viewer: Viewer, text: string, action: string): Promise<void> {
  await sleep(timeToLook);
  const line = await viewer.page.waitForSelector(`barrage-chat >>> [part~=list] ::-p-text(${text})`);
  await line?.tap();
  await viewer.sees("panel", text);

  await sleep(timeToLook);
  await viewer.photograph("phone-actions");
  await viewer.tap(action);
}

/** Only Chromium's driver can emulate a phone. */
export const phone: Scenarios = {
  "on a phone, a viewer of the guide's page reads, writes, reports and ignores": (scene) =>
    inWebView(scene, async () => {
      const { viewer, server, site, room } = scene;
      const { page } = viewer;
      await server.publish(room, { as: "bob", name: "Bob", text: `G${"O".repeat(120)}AL` });
      await (await server.join(room, eve)).publish("buy followers");
      await page.goto(`${site.url}/chat.html?room=${room}`);
      await viewer.sees("text", "buy followers");

      // The chat fills the safe area, and not even a long word makes the page scroll sideways.
      const inSafeArea = { top: safeArea.top, right: screen.width, bottom: screen.height - safeArea.bottom, left: 0 };
      assert.deepEqual(await frameOf(viewer), inSafeArea);
      assert.deepEqual(await viewer.overflowing(), []);

      await viewer.tap("Message");
      await setKeyboard(viewer, keyboardHeight);
      assert.deepEqual(await frameOf(viewer), { ...inSafeArea, bottom: screen.height - keyboardHeight });
      await page.keyboard.type("hello from a phone");
      await viewer.photograph("phone-keyboard");
      await viewer.tap("Send");
      await viewer.sees("sent", "hello from a phone");
      await setKeyboard(viewer, 0);

      await choose(viewer, "buy followers", "Report");
      await sleep(timeToLook);
      await viewer.tap("Send report");
      const asMia = await server.join(room, mia);
      await until("the moderator has the report", async () => asMia.state.review?.waiting === 1);

      await choose(viewer, "buy followers", "Ignore");
      await viewer.doesNotSee("text", "buy followers");

      await page.reload();
      await viewer.sees("text", "hello from a phone");
      assert.doesNotMatch(`${await viewer.texts("text")}`, /buy followers/);
      await viewer.photograph("phone");
    }),
};
