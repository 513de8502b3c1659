// Passes a room's publishes to the outbox, and shows each in the list until its outcome is known.
import { type BarrageError, warn } from "../errors.js";
import type { Circumstances, Outbox, Publish } from "../publish.js";
import type { Ack, Draft, PublishOptions } from "../types.js";
import type { MessageList } from "./list.js";

export class Publisher<T> {
  constructor(
    private readonly outbox: Outbox,
    private readonly room: string,
    private readonly list: MessageList<T>,
  ) {}

  publish(message: string | Draft, options: PublishOptions, circumstances: Circumstances): Promise<Ack> {
    const publish = this.outbox.add(this.room, message, options, circumstances);
    this.show(publish);
    return publish.outcome;
  }

  /** Lists the publishes from before the room was opened, such as those of the previous page load. */
  open(): void {
    for (const publish of this.outbox.pendingIn(this.room)) this.show(publish);
  }

  private show(publish: Publish): void {
    const { list } = this;
    const { key, draft, author } = publish;
    list.pending(key, draft, author);
    publish.onDelayed = (retryAt) => list.delayed(key, retryAt);

    publish.outcome.then(
      (ack) => list.accepted(key, ack),
      (error: BarrageError) => {
        const isEmpty = !draft.text && !draft.kind && !draft.data;
        const wasWithdrawn = error.code === "aborted" && error.outcome === "not_sent";
        if (isEmpty || wasWithdrawn || error.code === "user_changed") list.discard(key);
        else list.failed(key, error);

        if (isEmpty && error.code === "malformed") warn(error); // the list has no entry that would show the error
      },
    );
  }
}
