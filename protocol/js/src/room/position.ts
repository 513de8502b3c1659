// How far a room has been received (docs/reference/protocol.md, sections 4.1 and 4.2). Turns replies and pushes into arrivals in
// which every seq appears once, as a message or as part of a gap.
import type * as wire from "../frames.js";
import type { Read } from "../read.js";
import type { Arrival } from "../types.js";
import { type Decode, messageOf } from "./message.js";

export interface Position {
  readonly epoch: string;
  readonly seq: number;
}

export function positionAfter({ message, gap }: Arrival<unknown>): Position {
  return message ? { epoch: message.epoch, seq: message.seq } : { epoch: gap.epoch, seq: gap.last ?? 0 };
}

/** The position just before the first message that a join delivers. */
export function startOf(joined: Read<wire.Joined>, since?: Position): Position {
  const { epoch = "", head = 0, messages, recovered, gap } = joined;
  const first = messages?.[0]?.seq;
  if (first) return { epoch, seq: first - 1 };
  return { epoch, seq: recovered && since ? since.seq : (gap?.last ?? head) };
}

export class Receiver<T> {
  /** Messages up to this position were published before the last join. */
  private joinedAt: Position;

  constructor(
    public position: Position,
    private readonly decode: Decode<T>,
    /** Called if the edge leaves out messages without saying so. */
    private readonly broken: (problem: string) => void,
  ) {
    this.joinedAt = position;
  }

  /** Whether all that the room had at the last join has arrived. */
  get isCaughtUp(): boolean {
    return this.isLive({ ...this.position, seq: this.position.seq + 1 });
  }

  isLive({ epoch, seq }: Position): boolean {
    return epoch !== this.joinedAt.epoch || seq > this.joinedAt.seq;
  }

  /**
   * Returns the arrivals in the reply to a join. With `sampled`, seqs may be missing between its messages, because a
   * connection that tabs share answers a join from the sample that it has received.
   */
  joined(joined: Read<wire.Joined>, since: Position | undefined, sampled: boolean): Arrival<T>[] {
    const start = startOf(joined, since);
    this.joinedAt = { epoch: start.epoch, seq: joined.head ?? 0 };
    return [...this.skipTo(start, joined.gap?.reason ?? "trimmed"), ...this.accept(joined.messages, sampled)];
  }

  batch({ epoch = this.position.epoch, messages, merged, dropped }: Read<wire.Batch>): Arrival<T>[] {
    // If the batch is of the current epoch, `skipTo` does nothing.
    const sampled = !!(merged || dropped);
    return [...this.skipTo({ epoch, seq: 0 }, "epoch"), ...this.accept(messages, sampled)];
  }

  gap({ epoch = this.position.epoch, last = 0, reason = "" }: Read<wire.Gap>): Arrival<T>[] {
    return this.skipTo({ epoch, seq: last }, reason);
  }

  /** Advances to a position, and returns a gap for any messages that were skipped. */
  private skipTo(to: Position, reason: string): Arrival<T>[] {
    const from = this.position;
    const { epoch, seq } = to;
    if (epoch === from.epoch && seq <= from.seq) return [];

    this.position = to;
    if (epoch !== from.epoch) return [{ gap: { first: 1, last: seq || undefined, reason: "epoch", epoch } }];
    return [{ gap: { first: from.seq + 1, last: seq, reason, epoch } }];
  }

  /**
   * Converts the messages and skips repeated ones. Missing seqs become a `merged` gap if `sampled`, or else are an
   * error.
   */
  private accept(messages: readonly Read<wire.Message>[] = [], sampled: boolean): Arrival<T>[] {
    const arrivals: Arrival<T>[] = [];
    for (const received of messages) {
      const { epoch, seq: previous } = this.position;
      const { seq = 0 } = received;
      if (seq <= previous) continue;
      if (seq > previous + 1 && !sampled) {
        this.broken(`message ${seq} followed message ${previous}`);
        break;
      }

      arrivals.push(...this.skipTo({ epoch, seq: seq - 1 }, "merged"), { message: messageOf(received, epoch, this.decode) });
      this.position = { epoch, seq };
    }
    return arrivals;
  }
}
