// A chat with little height, and with everything on screen that competes with the list for it.
import assert from "node:assert/strict";
import { ada, mia, visitor } from "./people.js";
import { narrow, type Scenarios, type Scene, type Viewer } from "./viewer.js";

const sizes = {
  "under a video": { width: 320, height: 300 },
  "beside a video on a phone held sideways": { width: 280, height: 340 },
  "on a phone held sideways": { width: 844, height: 390 },
  "on a phone held sideways, with its keyboard": { width: 844, height: 190 },
  "at the default height": { width: 340, height: 480 },
};

const long = (start: string) => `${start}. ${"This text goes on for many rows. ".repeat(8)}`;

/** Whether a row of text at the top of the last such element is on the screen, and not covered. */
function isReadable({ page }: Viewer, selector: string): Promise<boolean> {
  return page.evaluate((selector) => {
    const element = [...(chat.shadowRoot?.querySelectorAll(selector) ?? [])].at(-1) as Element;
    const { left, top } = element.getBoundingClientRect();
    return [top + 4, top + 20].every((y) => element.contains(chat.shadowRoot?.elementFromPoint(left + 20, y) ?? null));
  }, selector);
}

async function atEachSize(viewer: Viewer, state: string, selectors: (height: number) => string[]): Promise<string[]> {
  const unreadable: string[] = [];
  for (const [name, size] of Object.entries(sizes)) {
    await viewer.page.setViewport(size);
    await viewer.photograph(`small-${state}-${size.width}x${size.height}`);
    for (const selector of selectors(size.height)) {
      if (!(await isReadable(viewer, selector))) unreadable.push(`${state}, ${name}: ${selector}`);
    }
  }
  await viewer.page.setViewport(narrow);
  return unreadable;
}

async function showAllBanners({ viewer, server, room }: Scene): Promise<void> {
  const events = `events:${room}`;
  const value = { label: "$5", seconds: 600 };
  const asMia = await server.join(room, mia);

  await asMia.pin(await asMia.publish(long("The rules")));
  await asMia.moderate({ action: "slow", for: 60_000 });
  await server.publish(events, { kind: "status", text: long("The stream is late"), value });
  await server.publish(events, { kind: "news", text: long("Maintenance at 22:00"), value });
  await server.publish(room, { as: "sue", name: "Sue", kind: "paid", text: "Bravo!", value });
  await server.publish(room, { as: "bob", name: "Bob", text: "the newest line" });

  await viewer.open(room, ada, { events });
  await viewer.page.mouse.move(0, 0);
  await viewer.sees("announcement", "Maintenance");
  await viewer.sees("pinned", "The rules");
  await viewer.sees("ticker", "Bravo");
  await viewer.sees("message", "the newest line");
}

export const small: Scenarios = {
  async "banners and notices leave space for the newest message and the input"(scene) {
    const { viewer } = scene;
    const essentials = ["[part~=message]", "[part~=input]"];
    const banners = ["[part~=announcement]:first-child", "[part~=pinned]", "[part~=ticker]"];

    await showAllBanners(scene);
    const withBanners = await atEachSize(viewer, "banners", (height) => [...essentials, ...(height >= 300 ? banners : [])]);
    await viewer.inspect("banners");

    await viewer.choose("the newest line", "Reply");
    await viewer.say("/whisper bob hello");
    await viewer.sees("notice", /./);
    const withNotice = await atEachSize(viewer, "notice", () => [...essentials, "[part~=notice]"]);

    assert.deepEqual([...withBanners, ...withNotice], []);
  },

  async "a visitor keeps the pin and Sign in in a very short chat"({ viewer, server, room }) {
    const asMia = await server.join(room, mia);
    await asMia.pin(await asMia.publish("The rules"));
    await viewer.open(room, visitor, { "sign-in-url": "/in" });
    await viewer.sees("pinned", "The rules");
    await asMia.publish("the newest line");
    await viewer.sees("message", "the newest line");

    const signIn = ".status .primary";
    const unreadable: string[] = [];
    for (const [height, selectors] of [
      [200, ["[part~=pinned]", "[part~=message]", signIn]],
      [130, [signIn, "[part~=input]"]],
      [110, [signIn, "[part~=input]"]],
    ] as const) {
      await viewer.page.setViewport({ width: 320, height });
      await viewer.photograph(`small-visitor-${height}`);
      for (const selector of selectors) {
        if (!(await isReadable(viewer, selector))) unreadable.push(`${height}: ${selector}`);
      }
    }
    await viewer.page.setViewport(narrow);

    assert.deepEqual(unreadable, []);
  },
};
