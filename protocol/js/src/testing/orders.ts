// Publish ordering on the fake server: docs/reference/protocol.md, section 5.
import { firstTemporaryCode, type Refusal, refusal } from "./refusal.js";

/** Tracks the order number that a connection must use next in each room. */
export class Orders {
  private readonly rooms = new Map<string, { next: number; skip: boolean }>();

  unexpected(room: string, order: number): Refusal | undefined {
    const { next, skip } = this.of(room);
    const isExpected = !order || order === next || (skip && order === next + 1);
    return isExpected ? undefined : refusal("out_of_order", `expected order ${next}, got ${order}`);
  }

  accepted(room: string, order: number): void {
    if (order) this.rooms.set(room, { next: order + 1, skip: false });
  }

  /** After a permanent error, the client may either reuse the number or skip it. */
  refused(room: string, order: number, code: number): void {
    if (order) this.rooms.set(room, { next: order, skip: code < firstTemporaryCode });
  }

  private of(room: string): { next: number; skip: boolean } {
    return this.rooms.get(room) ?? { next: 1, skip: false };
  }
}
