// What a room remembers about moderation, beyond the lines of its list.
import { maxDelivered, maxRetractions } from "../bounds.js";
import type { Message } from "../types.js";
import { tombstone } from "./message.js";

/** The `purge` of the notice that a room was cleared or deleted. */
export const allUsers = "*";

/** Adds an item as the newest, and removes the oldest if the map is too large. */
function remember<K, V>(map: Map<K, V>, key: K, value: V, limit: number): void {
  map.delete(key);
  map.set(key, value);
  if (map.size > limit) map.delete(map.keys().next().value as K);
}

/**
 * Recent retractions and purges. A retracted message may reach the list after its retraction: `follow` may have delayed
 * it, or it may be in a page of history that was read earlier.
 */
export class Retractions {
  private readonly retracted = new Map<number, true>();
  /** For each user, the seq of the last purge. */
  private readonly purges = new Map<string, number>();

  /** Records a retraction, a purge or a tombstone. A tombstone has no `retracts`, so its own seq is recorded. */
  add({ seq, retracts = seq, purge }: Message<unknown>): void {
    remember(this.retracted, retracts, true, maxRetractions);
    if (purge && !this.hasPurge(purge, seq)) remember(this.purges, purge, seq, maxRetractions);
  }

  /** Whether the user was purged at this seq or later. */
  hasPurge(user: string, seq: number): boolean {
    return seq <= (this.purges.get(user) ?? 0);
  }

  /** Returns the message as the server would send it now. That is the same object if nothing has changed. */
  apply<T>(message: Message<T>): Message<T> {
    if (message.retracts || message.gone === "withheld") return message;

    // A purge also erases the display name, which is user content too.
    const purged = this.hasPurge(message.sender, message.seq) || this.hasPurge(allUsers, message.seq);
    if (purged && (message.name || !message.gone)) return tombstone({ ...message, name: "" });
    return this.retracted.has(message.seq) && !message.gone ? tombstone(message) : message;
  }
}

/** The messages that the application has received as events. It may still show them after they have left the list. */
export class Delivered {
  /** The sender of each seq. */
  private readonly senders = new Map<number, string>();

  /** Returns whether the message is new. */
  add({ seq, sender }: Message<unknown>): boolean {
    if (this.senders.has(seq)) return false;
    remember(this.senders, seq, sender, maxDelivered);
    return true;
  }

  hasAny(first: number, last: number): boolean {
    return [...this.senders.keys()].some((seq) => first <= seq && seq <= last);
  }

  seqsOf(isSender: (user: string) => boolean): number[] {
    return [...this.senders].filter(([, sender]) => isSender(sender)).map(([seq]) => seq);
  }

  /** Returns whether the message had been delivered. */
  remove(seq: number): boolean {
    return this.senders.delete(seq);
  }

  /** Removes a user's messages before a seq, and returns their seqs. */
  purge(user: string, before: number): number[] {
    const seqs = [...this.senders]
      .filter(([seq, sender]) => (sender === user || user === allUsers) && seq < before)
      .map(([seq]) => seq);
    for (const seq of seqs) this.senders.delete(seq);
    return seqs;
  }
}
