// The users whom the viewer ignores (docs/reference/protocol.md, section 7.7). The server is not told.
import { checkedUsers, checkString } from "./check.js";
import type { RoomState } from "./types.js";

export function haveSameMembers(a: ReadonlySet<string>, b: ReadonlySet<string>): boolean {
  return a.size === b.size && [...a].every((member) => b.has(member));
}

/** One list for all rooms of a client. Only the application changes it. */
export class IgnoreList {
  /** Keeps its identity until it changes. */
  users: readonly string[] = [];

  constructor(private readonly changed: () => void) {}

  set(users: Iterable<string>): void {
    const next = new Set(checkedUsers(users));
    // `"".split(",")` has an empty id, which would match the messages that have no sender.
    next.delete("");
    if (haveSameMembers(next, new Set(this.users))) return;

    this.users = Object.freeze([...next]);
    this.changed();
  }

  add(user: string): void {
    checkString("user", user);
    this.set([...this.users, user]);
  }

  remove(user: string): void {
    checkString("user", user);
    this.set(this.users.filter((other) => other !== user));
  }

  /** The users whose messages a room hides. Users always see their own, and a moderator sees everybody's. */
  hiddenIn({ user, role, can }: RoomState): ReadonlySet<string> {
    // A mute hides the role, and in a moderation feed only the role tells.
    const isModerator = can.moderate || role === "moderator" || role === "owner";
    return new Set(isModerator ? [] : this.users.filter((other) => other !== user));
  }
}
