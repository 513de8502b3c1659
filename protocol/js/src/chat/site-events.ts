// Reads the rooms in the attribute `events`, where a site's back end publishes gifts, scores and announcements.
import type { Client, Message, Off, Room } from "../index.js";
import { type EventFeed, type SiteEvent, warn } from "./context.js";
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
    return [...this.newest.values()].filter(({ endsAt }) => endsAt > Date.now());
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

  private join(room: Room): void {
    const { name } = room;
    this.rooms.set(name, room);

    let oldestSeq = Infinity;
    const take = (message: Message) => {
      oldestSeq = Math.min(oldestSeq, message.seq);
      if (isEvent(message)) this.take(name, message);
    };

    // The client does not repeat its events. It may have had the room open, or refill the list from history after a sign-out.
    const takeListed = () => {
      const listed = listedEvents(room);
      const newest = new Map(listed.map((entry) => [topicOf(name, entry), entry]));
      listed.filter((entry) => entry.seq < oldestSeq && newest.get(topicOf(name, entry)) === entry).forEach(take);
      oldestSeq = Math.min(oldestSeq, listed[0]?.seq ?? Infinity);
    };
    takeListed();

    room.on("message", take);
    room.on("messages", takeListed);
    room.on("retract", (seq) => this.withdraw(room, [seq]));
    room.on("hide", (seqs) => this.withdraw(room, seqs));
    room.on("reset", () => {
      this.forget(name);
      oldestSeq = Infinity;
      takeListed();
    });
    room.on("state", ({ phase, error }) => phase === "lost" && warn(`cannot join ${name}:`, error?.message));
  }

  private take(room: string, message: Message): void {
    const { value, endsAt } = termsOf(message, this.client);
    const event = { ...message, room, value, endsAt, live: !!message.live };

    const topic = topicOf(room, message);
    for (const [other, earlier] of this.newest) if (other === topic || earlier.endsAt <= Date.now()) this.newest.delete(other);
    this.newest.set(topic, event);

    // Past events arrive in one batch. Only after it can we tell which of them are outdated.
    const isCurrent = () => this.newest.get(topic) === event && endsAt > Date.now();
    queueMicrotask(() => {
      if (event.live || isCurrent()) this.report(event);
      for (const call of this.listeners) call(event);
    });
  }

  /** The event that a deleted one had replaced counts again, as it does for a newcomer. */
  private withdraw(room: Room, seqs: readonly number[]): void {
    const topics = this.forget(room.name, seqs);
    for (const topic of topics) {
      const candidates = listedEvents(room).filter((entry) => !entry.gone && !seqs.includes(entry.seq));
      const replaced = candidates.filter((entry) => topicOf(room.name, entry) === topic).pop();
      if (replaced) this.take(room.name, { ...replaced, live: false });
    }
  }

  /** Without seqs, forgets all events of the room. Returns their topics. */
  private forget(room: string, seqs?: readonly number[]): string[] {
    const topics: string[] = [];
    for (const [topic, event] of this.newest) {
      if (event.room !== room || (seqs && !seqs.includes(event.seq))) continue;
      this.newest.delete(topic);
      topics.push(topic);
    }

    for (const call of this.listeners) call();
    return topics;
  }
}

function listedEvents(room: Room): Message[] {
  return room.messages.filter((entry) => entry.status === "sent" && isEvent(entry));
}

/** The room's policy should keep members out. If it does not, they still cannot speak for the site. */
function isEvent({ backEnd, shadow }: Message): boolean {
  return !!backEnd && !shadow;
}

/** Each reminder of a paid message stands by itself. Any other event replaces the previous one of its kind. */
function topicOf(room: string, message: Message): string {
  return `${room} ${message.kind} ${message.kind === "paid" ? termsOf(message).seq : ""}`;
}
