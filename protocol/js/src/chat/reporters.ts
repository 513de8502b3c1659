// Finds the names of the users who have reported a message. A review item has only their ids, and most viewers never write.
import type { Room } from "../index.js";
import { peopleOf } from "./people.js";

export class Reporters {
  /** By user id. The name is empty until it is found, and stays so if the user has left, or the room keeps no names. */
  private readonly names = new Map<string, string>();
  private readonly wanted = new Set<string>();
  private isSearching = false;

  /** `searched` is called after each search. */
  constructor(
    private readonly room: Room,
    private readonly searched: () => void,
  ) {}

  /** Returns the id while the name is unknown. */
  nameOf(user: string): string {
    const name = peopleOf(this.room).latest.get(user)?.name || this.names.get(user);
    if (name === undefined) this.wanted.add(user);
    this.names.set(user, name ?? "");
    return name || user;
  }

  /** Looks among the room's members for the users whom `nameOf` did not know. One search runs at a time, and each user gets one. */
  async search(): Promise<void> {
    if (this.isSearching || this.wanted.size === 0) return;
    this.isSearching = true;
    const missing = new Set(this.wanted);
    this.wanted.clear();

    try {
      for await (const { user, name } of this.room.members()) {
        if (missing.delete(user)) this.names.set(user, name);
        if (missing.size === 0) break;
      }
    } catch {
      // The moderator's token may not allow `members`. The cards then keep the ids.
    }

    this.isSearching = false;
    this.searched();
  }
}
