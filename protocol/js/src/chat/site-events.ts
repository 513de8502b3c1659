// Reads the rooms in the attribute `events`, where a site's back end publishes gifts, scores and announcements.
import type { Client, Message, Off, Room } from "../index.js";
import { type EventFeed, type SiteEvent, serverTime, warn } from "./context.js";
import { termsOf } from "./terms.js";

/** The most that a join can get. */
const recent = 200;

export class SiteEvents implements EventFeed {
  readonly dismissed = new Set<string>();
  /** The newest event of each topic, oldest first. */
  private readonly newest = new Map<string, SiteEvent>();
  private readonly rooms = new Map<string, Room>();
  private readonly listeners = new Set<(event?: SiteEvent) => void>();
  private client?: Client;

  constructor(private readonly report: (event: SiteEvent) => void) {}

  get current(): SiteEvent[] {
    return [...this.newest.values()].filter((event) => this.lasts(event));
  }

  onChange(call: (event?: SiteEvent) => void): Off {
    this.listeners.add(call);
    return () => this.listeners.delete(call);
  }

  /** Joins these rooms, and leaves all others. */
  set(client?: Client, names: readonly string[] = []): void {
    for (const [name, room] of this.rooms) {
      if (client === this.client && names.includes(name)) continue;
      room.leave();
      this.rooms.delete(name);
      this.forget(name);
    }

    this.client = client;
    for (const name of names) if (client && !this.rooms.has(name)) this.join(client.room(name, { recent }));
  }

  private lasts({ endsAt }: { endsAt: number }): boolean {
    return endsAt > serverTime(this.client);
  }

  private join(room: Room): void {
    const { name } = room;
    this.rooms.set(name, room);

    room.on("message", (message) => isEvent(message) && this.take(name, message));
    room.on("messages", () => this.takeListed(room));
    room.on("retract", (seq) => this.forget(name, [seq]));
    room.on("hide", (seqs) => this.forget(name, seqs));
    room.on("reset", () => {
      this.forget(name);
      this.takeListed(room);
    });
    room.on("state", ({ phase, error }) => phase === "lost" && warn(`cannot join ${name}:`, error?.message));
    this.takeListed(room);
  }

  /**
   * Takes what a newcomer would find in the list, and the client has not reported, or does not report again. It may have had the
   * room open, or have refilled the list after a sign-out. An event also counts again if the one that replaced it is deleted.
   */
  private takeListed({ name, messages }: Room): void {
    const listed = messages.filter((entry) => entry.status === "sent" && !entry.gone && isEvent(entry));
    const newestListed = new Map(listed.map((entry) => [topicOf(name, entry), entry]));

    for (const entry of listed) {
      const topic = topicOf(name, entry);
      if (newestListed.get(topic) !== entry) continue;

      // An event that has ended matters only if it replaces one.
      const known = this.newest.get(topic);
      const isNews = known ? entry.seq > known.seq : this.lasts(termsOf(entry, this.client));
      if (isNews) this.take(name, entry);
    }
  }

  private take(room: string, message: Message): void {
    const { value, endsAt } = termsOf(message, this.client);
    const event = { ...message, room, value, endsAt, live: !!message.live };

    const topic = topicOf(room, message);
    for (const [other, earlier] of this.newest) if (other === topic || !this.lasts(earlier)) this.newest.delete(other);
    this.newest.set(topic, event);

    // Past events arrive in one batch. Only after it can we tell which of them are outdated.
    const isCurrent = () => this.newest.get(topic) === event && this.lasts(event);
    queueMicrotask(() => {
      if (event.live || isCurrent()) this.report(event);
      for (const call of this.listeners) call(event);
    });
  }

  /** Without seqs, forgets all events of the room. */
  private forget(room: string, seqs?: readonly number[]): void {
    for (const [topic, event] of this.newest) {
      if (event.room === room && (!seqs || seqs.includes(event.seq))) this.newest.delete(topic);
    }
    for (const call of this.listeners) call();
  }
}

/** The room's policy should keep members out. If it does not, they still cannot speak for the site. */
function isEvent({ backEnd, shadow }: Message): boolean {
  return !!backEnd && !shadow;
}

/** Each reminder of a paid message stands by itself. Any other event replaces the previous one of its kind. */
function topicOf(room: string, message: Message): string {
  return `${room} ${message.kind} ${message.kind === "paid" ? termsOf(message).seq : ""}`;
}
