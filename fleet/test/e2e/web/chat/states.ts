// Each state in which a viewer cannot read or write as usual has a sentence, and keeps the draft.
import assert from "node:assert/strict";
import { ada, bob, mia, visitor } from "./people.js";
import { until } from "./until.js";
import type { Scenarios } from "./viewer.js";

export const states: Scenarios = {
  async "signed out: a visitor reads, and signs in without losing the draft"({ viewer, server, site, room }) {
    await (await server.join(room, bob)).publish("good evening");
    await viewer.open(room, undefined, { "sign-in-url": "/login" });
    await viewer.sees("status", "Sign in to chat.");
    await viewer.inspect("no-token");

    await viewer.open(room, visitor, { "sign-in-url": "/login" });
    await viewer.sees("text", "good evening");
    await viewer.sees("status", "Sign in to chat.");
    await viewer.say("hi");
    assert.ok(await viewer.has("Sign in"));
    await viewer.inspect("signed-out");

    await viewer.page.reload();
    await viewer.sees("status", "Sign in to chat.");
    site.user = ada;
    await viewer.page.evaluate(() => chat.reconnect());
    await viewer.click("Send");
    await viewer.sees("sent", "Ada hi");
  },

  async "slow mode counts down, and subscribers only says so"({ viewer, server, room }) {
    const asMia = await server.join(room, mia);
    await asMia.configure({ slowMode: 600_000 });
    await viewer.open(room, ada);
    await viewer.sees("status", "Slow mode is on");

    await viewer.say("one");
    await viewer.say("two");
    await viewer.sees("status", /You can send again in \d/);
    assert.equal(await viewer.draft(), "two");
    await viewer.inspect("slow-mode");

    await asMia.configure({ slowMode: null, writers: "tags", tags: ["subscriber"] });
    await viewer.sees("status", "Only subscribers can chat");
    assert.equal(await viewer.canUse("Send"), false);
    await viewer.inspect("subscribers-only");

    await asMia.configure({ writers: null });
    await viewer.click("Send");
    await viewer.sees("sent", "two");
  },

  async "held and blocked messages say why, and are not offered again"({ viewer, server, room }) {
    const asMia = await server.join(room, mia);
    await asMia.configure({ words: ["spoiler"] });
    await viewer.open(room, ada);

    await viewer.say("see maps.example.com/a");
    await viewer.sees("notice", "held until a moderator reviews it");
    await viewer.sees("message", /Waiting for review$/);
    assert.equal(await viewer.has("Send again"), false);
    await viewer.inspect("held");

    for await (const { id } of asMia.review()) await asMia.moderate({ action: "approve", item: id });
    await viewer.sees("sent", "maps.example.com/a");
    assert.doesNotMatch(`${await viewer.texts("frame")}`, /review/);

    await viewer.say("buy at coins.example.com/b");
    await viewer.sees("notice", "held");
    for await (const { id } of asMia.review()) await asMia.moderate({ action: "deny", item: id, reason: "advertising" });
    await viewer.sees("notice", "A moderator did not approve your message. Reason: advertising");
    await viewer.sees("message", /Not approved$/);
    await viewer.inspect("denied");

    await viewer.say("a spoiler");
    await viewer.sees("notice", "blocked");
    assert.equal(await viewer.has("Send again"), false);
    assert.equal(await viewer.draft(), "a spoiler");
    await viewer.inspect("blocked");

    // Under a video, a phone's keyboard leaves little space.
    await viewer.page.evaluate(() => void Object.assign(chat.style, { flex: "none", height: "150px" }));
    const bottom = await viewer.page.evaluate(
      () => chat.shadowRoot?.querySelector("[part~=input]")?.getBoundingClientRect().bottom,
    );
    assert.ok(bottom && bottom <= 150, `the input ends at ${bottom} px`);

    await viewer.press(...Array(9).fill("Backspace"));
    await viewer.doesNotSee("notice", "blocked");
  },

  async "muted and banned viewers are told, also without a reason"({ viewer, server, room }) {
    const asMia = await server.join(room, mia);
    await asMia.publish("last warning");
    await viewer.open(room, ada);
    await viewer.type("sorry");

    await asMia.moderate({ action: "mute", user: ada.id, for: 600_000, reason: "calm down" });
    await viewer.sees("status", /You are muted until .* calm down/);
    await viewer.inspect("muted");

    await asMia.moderate({ action: "ban", user: ada.id });
    await viewer.sees("status", "You are banned from this chat.");
    await viewer.inspect("banned");

    await asMia.moderate({ action: "unmute", user: ada.id });
    await asMia.moderate({ action: "unban", user: ada.id });
    await viewer.page.evaluate(() => chat.reconnect()); // by itself, it would come back within 15 s
    await viewer.click("Send");
    await viewer.sees("sent", "sorry");
  },

  async "a sample is named"({ viewer, server }) {
    const room = "sampled:1";
    await viewer.open(room, visitor);

    await until("the room is sampled", async () => {
      await Promise.all(Array.from({ length: 20 }, (_, i) => server.publish(room, { as: `fan${i}`, text: "GOAL" })));
      return (await viewer.texts("status")).some((text) => text.includes("Chat is very busy"));
    });
    await viewer.inspect("sample");
  },

  async "through a restart, each message arrives once"({ viewer, server, room }) {
    await viewer.open(room, ada);
    await viewer.say("before");
    await viewer.sees("sent", "before");

    await server.kill();
    await viewer.sees("status", "Reconnecting…");
    await viewer.type("during");
    await viewer.inspect("reconnecting");
    await server.start();
    await viewer.press("Enter");
    await viewer.type("unsent");
    await (await server.join(room, bob)).publish("after");

    for (const text of ["during", "after"]) await viewer.sees("sent", text);
    await viewer.doesNotSee("status", "Reconnecting…");
    assert.deepEqual((await viewer.texts("text")).sort(), ["after", "before", "during"]);
    assert.equal(await viewer.draft(), "unsent");
  },

  async "a gap is named"({ viewer, server, site }) {
    const room = "short:1";
    await server.publish(room, { as: "bob", text: "before" });
    await viewer.open(room, ada);
    await viewer.sees("text", "before");

    // While the viewer waits for a token, more is written than the room keeps.
    let release = () => {};
    site.tokenGate = new Promise<void>((resolve) => (release = resolve));
    await server.kill();
    await server.start();
    for (let i = 1; i <= 12; i++) await server.publish(room, { as: "bob", text: `line ${i}` });
    release();

    await viewer.sees("gap", "Some messages are missing here.");
    await viewer.sees("text", "line 12");
    await viewer.inspect("gap");
  },
};
