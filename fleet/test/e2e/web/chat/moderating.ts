// The moderators' tools. Another user, on the SDK, sees what they do.
import assert from "node:assert/strict";
import type { Room } from "../../../../../protocol/js/src/index.js";
import { bob, eve, mia } from "./people.js";
import { until } from "./until.js";
import type { Scenarios } from "./viewer.js";

function shows(room: Room, ...texts: string[]): Promise<boolean> {
  const shown = () => room.messages.filter(({ status }) => status === "sent").map(({ text }) => text);
  return until(`the room has only [${texts}]`, () => `${shown()}` === `${texts}`);
}

async function isSanctioned(room: Room, id: string): Promise<boolean> {
  for await (const { user } of room.sanctions()) if (user === id) return true;
  return false;
}

export const moderating: Scenarios = {
  async "a moderator pins and deletes, reads one user's messages, and clears the chat"({ viewer, server, room }) {
    const [asBob, asEve] = await Promise.all([server.join(room, bob), server.join(room, eve)]);
    await asEve.publish("first!");
    await asBob.publish("hello all");
    await asEve.publish("buy my coins");
    await viewer.open(room, mia);

    await viewer.click(/^Actions for/, "first!");
    await viewer.inspect("moderator-actions");
    await viewer.click("Recent messages");
    await viewer.sees("panel", /buy my coins.*first!/);
    await viewer.doesNotSee("panel", "hello all");
    await viewer.inspect("user-messages");
    await viewer.click("Close");

    await viewer.choose("coins", "Delete");
    await shows(asBob, "first!", "hello all");
    await viewer.doesNotSee("panel");
    await viewer.choose("hello all", "Pin");
    await viewer.sees("pinned", "hello all");
    await viewer.sees("message", "Message deleted");
    await viewer.inspect("deleted");

    await viewer.click("Moderator tools");
    await viewer.doubleClick("Clear chat"); // the confirmation appears under the pointer
    await viewer.inspect("clear");
    await viewer.sees("panel", "cannot be undone");
    await viewer.click("Clear chat");
    await shows(asBob);
    await viewer.sees("notice", "A moderator cleared the chat.");
    await viewer.doesNotSee("frame", /first!|hello all/);
    await viewer.inspect("cleared");

    // A viewer who comes later has lost nothing.
    await asBob.publish("a fresh start");
    await viewer.open(room, eve);
    await viewer.sees("text", "a fresh start");
    assert.doesNotMatch(`${await viewer.texts("notice")}`, /cleared/);
  },

  async "a moderator times out, bans and lifts"({ viewer, server, room }) {
    const [asBob, asEve] = await Promise.all([server.join(room, { ...bob, id: "7f3a" }), server.join(room, eve)]);
    const asMia = await server.join(room, mia);
    await asBob.publish("too loud");
    await asEve.publish("buy my coins");
    await viewer.open(room, mia);

    await viewer.choose("too loud", "Time out");
    await viewer.type("calm", "Reason \\(optional\\)");
    await viewer.inspect("time-out");
    await viewer.click("Time out");
    await viewer.sees("notice", "Bob is timed out for 10 min.");
    await until("Bob is muted", () => asBob.state.sanction?.reason === "calm");
    await shows(asEve, "buy my coins");

    await viewer.choose("coins", "Ban");
    await viewer.sees("panel", /Ban Eve.*buy my coins/);
    await viewer.click("Ban");
    await viewer.sees("notice", "Eve is banned.");
    await until("Eve is banned", () => asEve.state.sanction?.action === "ban");
    await shows(asBob);

    await viewer.click("Undo");
    await until("only Bob is sanctioned", async () => !(await isSanctioned(asMia, eve.id)));
    await asMia.moderate({ action: "ban", user: "someone-else" });

    // The purge has removed Bob's name from the history, and another moderator's browser has never seen it.
    await viewer.page.evaluate(() => localStorage.clear());
    await viewer.open(room, mia);
    await viewer.click("Moderator tools");
    await viewer.click("Timeouts and bans");
    await viewer.sees("panel", /Bob.*someone-else/);
    await viewer.inspect("sanctions");
    await viewer.type("BO", "Find by name or id");
    await viewer.doesNotSee("panel", "someone-else");
    await viewer.click("Lift");
    await until("Bob may write", () => asBob.state.can.publish);
    await viewer.sees("panel", /Bob.*Lifted/);
  },

  async "a moderator switches slow and raid mode"({ viewer, server, room }) {
    const asBob = await server.join(room, bob);
    await viewer.open(room, mia);

    await viewer.click("Moderator tools");
    await viewer.select("Slow mode", "30 s");
    await until("slow mode is on", () => asBob.state.slowMode === 30_000);
    await viewer.click("Raid mode");
    await until("raid mode is on", () => asBob.state.settings.raid);
    await viewer.sees("header", "Raid mode");
    await viewer.inspect("tools");

    await viewer.select("Slow mode", "Off");
    await viewer.sees("notice", "The room's rules keep slow mode at 5 s.");

    await viewer.click("Raid mode");
    await until("both are off", () => asBob.state.slowMode === 0 && !asBob.state.settings.raid);
  },

  async "a moderator decides held and reported messages, until the role is taken away"({ viewer, server, site, room }) {
    const [asBob, asEve] = await Promise.all([server.join(room, bob), server.join(room, eve)]);
    await asBob.report((await asEve.publish("you all stink")).seq, "insult");
    await assert.rejects(asBob.publish("the route: https://maps.example.com"), { code: "held" });
    await assert.rejects(asEve.publish("free https://coins.example.com"), { code: "held" });
    await viewer.open(room, mia);

    await viewer.click("Review 3");
    await viewer.sees("review-item", /Reported by Bob.*insult/);
    await viewer.inspect("review");

    // A new item must not push another button under the pointer.
    const before = await viewer.locate("Approve", "maps");
    await assert.rejects(asEve.publish("more https://spam.example.com"), { code: "held" });
    await viewer.sees("review-item", "spam.example.com");
    assert.deepEqual(await viewer.locate("Approve", "maps"), before);

    // Nor must a decided one.
    await viewer.click("Delete", "stink");
    await viewer.sees("review-item", /stink.*Decided by you/);
    assert.deepEqual(await viewer.locate("Approve", "maps"), before);
    await viewer.inspect("review-decided");

    for (const [text, decision] of Object.entries({ spam: "Deny", maps: "Approve" })) {
      await viewer.click(decision, text);
      await viewer.sees("review-item", new RegExp(`${text}.*Decided by you`));
    }

    const asColleague = await server.join(room, { ...mia, id: "max", name: "Max" });
    for await (const { id } of asColleague.review()) await asColleague.moderate({ action: "deny", item: id });
    await viewer.sees("review-item", /coins.*Decided elsewhere/);
    await viewer.sees("panel", "Nothing is waiting");
    await viewer.click("Hide decided");
    await viewer.doesNotSee("review-item");
    await shows(asBob, "the route: https://maps.example.com");

    site.user = { ...mia, role: "member" };
    await viewer.page.evaluate(() => chat.reconnect());
    await viewer.doesNotSee("panel");
    await until("the tools are gone", async () => !(await viewer.has(/^(Review|Moderator tools)/)));
  },
};
