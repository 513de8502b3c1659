// Ignoring a user: their messages are hidden from this viewer only. The SDK decides what is hidden.
import type { MessageCopy } from "../index.js";
import { personCard } from "./cards.js";
import type { Context } from "./context.js";
import type { Desk } from "./panel.js";
import { nameOf } from "./people.js";
import { tryStorage } from "./storage.js";
import { fill, isolate } from "./strings.js";

/** A site stores only the ids of ignored users, so the names of the latest ones are kept in localStorage. */
const storageKey = "barrage-chat names";
const maxStoredNames = 200;

function storedNames(): [user: string, name: string][] {
  return tryStorage(() => [...new Map<string, string>(JSON.parse(localStorage.getItem(storageKey) ?? "[]"))]) ?? [];
}

/** Whether to offer it: the SDK would hide nothing from a moderator, nor the viewer's own messages. */
export function mayIgnore({ room }: Context, { sender }: MessageCopy): boolean {
  return !!sender && !room.state.can.moderate && sender !== room.state.user;
}

export function ignore({ site, strings, panel, notice, hold }: Desk, message: MessageCopy): void {
  const { sender, name } = message;
  const names = [...storedNames(), [sender, name]].slice(-maxStoredNames);
  tryStorage(() => localStorage.setItem(storageKey, JSON.stringify(names)));
  site.setIgnored(sender, true);

  panel.close();
  hold.release();
  notice.inform(fill(strings.userIgnored, { name: isolate(name) }), async () => site.setIgnored(sender, false));
}

export function openIgnored(desk: Desk): void {
  const { client, room, site, strings, panel } = desk;
  const names = new Map(storedNames());
  const cards = client.ignored.map((user) => {
    const name = names.get(user) ?? nameOf(room, user);
    return personCard(desk, { user, name }, [], () => site.setIgnored(user, false));
  });
  panel.open({ title: strings.ignoredUsers, content: cards });
}
