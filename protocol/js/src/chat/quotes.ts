// Finds the messages that replies refer to. A reply contains only a seq, so a deleted message is never quoted.
import type { Address, Message, Room } from "../index.js";

export type Quote = Message | "deleted" | "unknown";

/** How many messages are remembered. In a busy room, a message leaves the list before anyone can type a reply to it. */
const maxRemembered = 2000;
/** The viewer's own last messages stay longer, because a reply to one of them must not be missed. */
const maxOwn = 50;

export class Quotes {
  private readonly remembered = new Map<number, Quote>();
  /** The seqs of the viewer's last messages. */
  private own: number[] = [];
  /** Counts removals, so that a fetch cannot bring back what was removed while it ran. */
  private removals = 0;

  constructor(
    private readonly room: Room,
    private readonly changed: () => void,
  ) {
    room.on("message", (message) => {
      if (message.own) this.own = [...this.own, message.seq].slice(-maxOwn);
      this.remember(message.seq, quoteOf(message));
    });
    room.on("retract", (seq) => this.remove(() => this.remember(seq, "deleted")));
    room.on("purge", ({ user, seq }) => this.remove(() => this.purge(user, seq)));
    room.on("hide", () => this.remove(() => this.forgetTombstones()));
    room.on("reset", () => this.remove(() => this.remembered.clear()));
    room.on("gap", ({ reason }) => {
      // A gap may hide retractions, but a sample does not.
      if (reason !== "merged") this.remove(() => this.remembered.clear());
    });
  }

  /** The message that this one replies to, if it is a reply. */
  of({ replyTo, epoch, gone }: Message): Quote | undefined {
    return replyTo && !gone ? this.find({ seq: replyTo, epoch }) : undefined;
  }

  /** An unsent reply may refer to an earlier epoch, whose seqs now belong to other messages. */
  find({ seq, epoch }: Address): Quote {
    const remembered = this.remembered.get(seq);
    const listed = () => this.room.messages.find((entry) => entry.seq === seq && !entry.gap);
    const found = remembered ?? listed();

    if (typeof found !== "object") return found ?? "unknown";
    return epoch && found.epoch !== epoch ? "deleted" : quoteOf(found);
  }

  /** Reads the message from history. Call it only when the viewer asks, or every viewer would send a request for each reply. */
  async fetch({ seq, epoch }: Address): Promise<void> {
    const { removals } = this;
    const page = await this.room.history({ before: seq + 1, limit: 1 });
    if (removals !== this.removals || (epoch && page.epoch !== epoch)) return;

    const message = page.messages.find((candidate) => candidate.seq === seq);
    this.remember(seq, message ? quoteOf(message) : "deleted");
    this.changed();
  }

  private remember(seq: number, quote: Quote): void {
    this.remembered.set(seq, quote);
    for (const oldest of this.remembered.keys()) {
      if (this.remembered.size <= maxRemembered) break;
      if (!this.own.includes(oldest)) this.remembered.delete(oldest);
    }
  }

  private purge(user: string, before: number): void {
    for (const [seq, quote] of this.remembered) {
      const isByUser = user === "*" || (typeof quote === "object" && quote.sender === user);
      if (isByUser && seq < before) this.remembered.set(seq, "deleted");
    }
  }

  /** The message of a user who is no longer ignored can be found again. */
  private forgetTombstones(): void {
    for (const [seq, quote] of this.remembered) if (typeof quote === "object" && quote.gone) this.remembered.delete(seq);
  }

  private remove(removal: () => void): void {
    this.removals++;
    removal();
    this.changed();
  }
}

function quoteOf(message: Message): Quote {
  if (message.gone === "ignored") return message;
  return message.gone || message.retracts ? "deleted" : message;
}
