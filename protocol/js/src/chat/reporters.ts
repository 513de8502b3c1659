// Finds the names of the users who have reported a message. A review item has only their ids, and most viewers never write.
import type { Room } from "../index.js";
import { peopleOf } from "./people.js";

/** The server lists a new member only after a moment. A user whom this many searches have missed has probably left. */
const maxSearches = 3;
const retryMs = 2000;

export class Reporters {
  /** By user id. The name is empty if the room keeps no names. */
  private readonly names = new Map<string, string>();
  /** How often each user has been searched for. */
  private readonly searches = new Map<string, number>();
  private readonly wanted = new Set<string>();
  private isSearching = false;

  /** `searched` is called after each search, and when the next one may start. */
  constructor(
    private readonly room: Room,
    private readonly searched: () => void,
  ) {}

  /** Returns the id while the name is unknown. */
  nameOf(user: string): string {
    const name = peopleOf(this.room).latest.get(user)?.name || this.names.get(user);
    if (name !== undefined) this.names.set(user, name);
    else if ((this.searches.get(user) ?? 0) < maxSearches) this.wanted.add(user);
    return name || user;
  }

  /** Looks among the room's members for the users whom `nameOf` did not know. One search runs at a time. */
  async search(): Promise<void> {
    if (this.isSearching || this.wanted.size === 0) return;
    this.isSearching = true;
    const missing = new Set(this.wanted);
    for (const user of missing) this.searches.set(user, (this.searches.get(user) ?? 0) + 1);

    try {
      for await (const { user, name } of this.room.members()) {
        if (missing.delete(user)) this.names.set(user, name);
        if (missing.size === 0) break;
      }
    } catch {
      // The moderator's token may not allow `members`. The cards then keep the ids.
    }

    if (missing.size > 0) {
      this.searched();
      await new Promise((resolve) => setTimeout(resolve, retryMs));
    }

    // The cards ask again for the names that they still lack.
    this.wanted.clear();
    this.isSearching = false;
    this.searched();
  }
}
