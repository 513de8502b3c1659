// A person in front of the chat element. It finds things by part or by name, and uses the real mouse and keyboard.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import axe from "axe-core";
import type { JSHandle, KeyInput, Page } from "puppeteer-core";
import type { BarrageChat } from "../../../../../protocol/js/src/chat/element.js";
import type { Server, User } from "./server.js";
import type { Site } from "./site.js";
import { until } from "./until.js";

/** The narrowest screen that the element supports. Every scenario runs at this size. */
export const narrow = { width: 320, height: 640 };

const screenshots = process.env.BARRAGE_CHAT_SCREENSHOTS;

/** What one test gets: a room that no other test uses. */
export interface Scene {
  viewer: Viewer;
  server: Server;
  site: Site;
  room: string;
}

export type Scenarios = Record<string, (scene: Scene) => Promise<void>>;

declare global {
  /** The site's page defines these. */
  const chat: BarrageChat;
  const complaints: string[];
}

const selectorOf = (part: string) => `[part~=${part}]`;
const controls = "button, a, input, select";

export class Viewer {
  constructor(
    readonly page: Page,
    private readonly site: Site,
    private readonly browserName: string,
  ) {}

  /** Signs in on the site, loads its page, and waits until the element has connected or given up. */
  async open(room: string, user: User | undefined, attributes: Record<string, string> = {}): Promise<void> {
    this.site.user = user;
    await this.page.goto(`${this.site.url}/?${new URLSearchParams({ room, ...attributes })}`);
    await until("the element is shown", async () => (await this.texts("list")).length > 0);
    await this.doesNotSee("status", "Connecting…");
  }

  /** The texts of the visible elements with a part. */
  texts(part: string): Promise<string[]> {
    return this.page.evaluate((selector) => {
      const visible = [...(chat.shadowRoot?.querySelectorAll<HTMLElement>(selector) ?? [])].filter((e) => e.checkVisibility());
      return visible.map(({ innerText }) =>
        innerText
          .replace(/[\u2066-\u2069]/g, "")
          .replace(/\s+/g, " ")
          .trim(),
      );
    }, selectorOf(part));
  }

  async sees(part: string, text: string | RegExp): Promise<void> {
    await until(`a part "${part}" says ${text}`, async () => (await this.texts(part)).some(matcher(text)));
  }

  async doesNotSee(part: string, text: string | RegExp = ""): Promise<void> {
    await until(`no part "${part}" says ${text}`, async () => !(await this.texts(part)).some(matcher(text)));
  }

  /** Returns the first visible control with this name. With `within`, it must be in a line or a card that has this text. */
  private async control(name: string | RegExp, within = ""): Promise<JSHandle<HTMLInputElement | undefined>> {
    const pattern = typeof name === "string" ? `^${name}$` : name.source;
    return this.page.evaluateHandle(
      (selector, pattern, within) =>
        [...(chat.shadowRoot?.querySelectorAll<HTMLInputElement>(selector) ?? [])].find((element) => {
          const label = element.ariaLabel ?? (element.labels?.[0]?.firstChild ?? element).textContent ?? "";
          const context = element.closest("[part~=message], [part~=review-item]")?.textContent ?? "";
          return (
            element.checkVisibility({ visibilityProperty: true }) &&
            new RegExp(pattern).test(label.trim()) &&
            context.includes(within)
          );
        }),
      controls,
      pattern,
      within,
    );
  }

  async has(name: string | RegExp, within?: string): Promise<boolean> {
    return (await this.control(name, within)).evaluate((element) => !!element);
  }

  async canUse(name: string | RegExp): Promise<boolean> {
    return (await this.control(name)).evaluate((element) => !!element && !element.disabled);
  }

  /** Takes the mouse away afterwards, because it would hold the list. */
  async click(name: string | RegExp, within?: string): Promise<void> {
    await until(`the control ${name} stays under the mouse`, async () => {
      const aimed = await this.locate(name, within);
      await this.page.mouse.move(aimed.x, aimed.y);
      const { x, y } = await this.locate(name, within);
      return x === aimed.x && y === aimed.y;
    });
    await this.page.mouse.down();
    await this.page.mouse.up();
    await this.page.mouse.move(0, 0);
  }

  async tap(name: string | RegExp): Promise<void> {
    const { x, y } = await this.locate(name);
    await this.page.touchscreen.tap(x, y);
  }

  async doubleClick(name: string): Promise<void> {
    const { x, y } = await this.locate(name);
    await this.page.mouse.click(x, y, { count: 2 });
  }

  /** Waits until the control is enabled and not covered, and returns its centre. */
  locate(name: string | RegExp, within?: string): Promise<{ x: number; y: number }> {
    return until(`the control ${name} can be clicked`, async () =>
      (await this.control(name, within)).evaluate((element) => {
        if (!element || element.disabled) return undefined;

        element.scrollIntoView({ block: "nearest" });
        const { left, top, width, height } = element.getBoundingClientRect();
        const centre = { x: left + width / 2, y: top + height / 2 };
        return element.contains(chat.shadowRoot?.elementFromPoint(centre.x, centre.y) ?? null) ? centre : undefined;
      }),
    );
  }

  /** The list of a select is drawn outside the page, where no driver can click. */
  async select(name: string, option: string): Promise<void> {
    await until(`${name} offers ${option}`, async () =>
      (await this.control(name)).evaluate((element, option) => {
        const select = element as unknown as HTMLSelectElement;
        const index = [...select.options].findIndex(({ text }) => text === option);
        if (index < 0) return false;

        select.selectedIndex = index;
        return select.dispatchEvent(new Event("change", { bubbles: true }));
      }, option),
    );
  }

  /** Opens the actions of the message with this text, and chooses one. */
  async choose(message: string, action: string): Promise<void> {
    await this.click(/^Actions for/, message);
    await this.click(action);
  }

  async type(text: string, field = "Message"): Promise<void> {
    await this.click(field);
    await this.page.keyboard.type(text);
  }

  async press(...keys: KeyInput[]): Promise<void> {
    for (const key of keys) await this.page.keyboard.press(key);
  }

  /** Drags the list with a finger. The touches of Firefox's driver do not scroll, so a script does that there. */
  async dragListDown(distance: number): Promise<void> {
    const { touchscreen } = this.page;
    await touchscreen.touchStart(100, 100);
    if (this.browserName === "chromium") {
      for (let step = 1; step <= 4; step++) await touchscreen.touchMove(100, 100 + (step * distance) / 4);
    } else {
      await this.page.evaluate((distance) => chat.shadowRoot?.querySelector("[part~=list]")?.scrollBy(0, -distance), distance);
    }

    await sleep(200); // or the list would glide on
    await touchscreen.touchEnd();
  }

  /** Types with an input method, and presses Enter to accept its result. Only Chromium's driver can start a composition. */
  async composeWithEnter(typed: string, result: string): Promise<void> {
    if (this.browserName !== "chromium") {
      await this.page.keyboard.type(result);
      return this.dispatchEnter({ isComposing: true, keyCode: 13 });
    }

    const session = await this.page.createCDPSession();
    await session.send("Input.imeSetComposition", { text: typed, selectionStart: typed.length, selectionEnd: typed.length });
    await session.send("Input.dispatchKeyEvent", { type: "rawKeyDown", key: "Enter", windowsVirtualKeyCode: 13 });
    await session.send("Input.insertText", { text: result });
    await session.detach();
  }

  async dispatchEnter(fields: KeyboardEventInit): Promise<void> {
    await this.page.evaluate((fields) => {
      const event = new KeyboardEvent("keydown", { key: "Enter", bubbles: true, composed: true, ...fields });
      chat.shadowRoot?.activeElement?.dispatchEvent(event);
    }, fields);
  }

  async say(text: string): Promise<void> {
    await this.type(text);
    await this.press("Enter");
  }

  draft(): Promise<string | undefined> {
    return this.page.evaluate(() => chat.shadowRoot?.querySelector<HTMLInputElement>("[part~=input]")?.value);
  }

  /** The name of the control that has the focus. */
  focused(): Promise<string> {
    return this.page.evaluate(() => {
      const element = chat.shadowRoot?.activeElement;
      return element?.ariaLabel ?? element?.textContent ?? "";
    });
  }

  /** Checks the current state in both themes: it fits the screen, and axe-core finds nothing. */
  async inspect(state: string): Promise<void> {
    await this.page.mouse.move(0, 0);
    if (!(await this.page.evaluate(() => "axe" in window))) await this.page.evaluate(axe.source);
    assert.deepEqual(await this.overflowing(), [], `${state}: these reach beyond the screen`);

    for (const theme of ["light", "dark"] as const) {
      assert.deepEqual(await this.page.evaluate(violations, theme), [], `${state}, ${theme}: axe-core has findings`);
      await this.photograph(`${state}-${theme}`);
    }
  }

  /** The parts and controls that reach beyond the screen's right edge, or the page if it scrolls sideways. */
  overflowing(): Promise<string[]> {
    return this.page.evaluate(overflowing);
  }

  async photograph(name: string): Promise<void> {
    if (screenshots) await this.page.screenshot({ path: `${screenshots}/${this.browserName}-${name}.png` });
  }
}

function matcher(wanted: string | RegExp): (text: string) => boolean {
  return (text) => (typeof wanted === "string" ? text.includes(wanted) : wanted.test(text));
}

/** Runs in the page. */
function overflowing(): string[] {
  const parts = [document.documentElement, ...(chat.shadowRoot?.querySelectorAll("[part], button, input, select") ?? [])];
  const outside = parts.filter((part) => part.getBoundingClientRect().right > innerWidth + 1);
  if (document.documentElement.scrollWidth > innerWidth) outside.push(document.documentElement);
  return outside.map((part) => part.outerHTML.slice(0, 100));
}

/** Runs in the page. Only colours differ between the themes, so the second one needs only that rule. */
async function violations(theme: "light" | "dark"): Promise<string[]> {
  chat.theme = theme;
  document.documentElement.dataset.theme = theme;
  await Promise.resolve(); // the element applies changes in a microtask

  // Without `preload: false`, axe-core would fetch the style sheets, which the page's policy may forbid.
  const rules = theme === "dark" ? { runOnly: ["color-contrast"] } : { rules: { "target-size": { enabled: true } } };
  const { axe: checker } = window as unknown as { axe: typeof axe };
  const results = await checker.run(document, { ...rules, preload: false, resultTypes: ["violations"] });
  return results.violations.flatMap(({ id, nodes }) => nodes.map((node) => `${id}: ${node.html}\n${node.failureSummary}`));
}
