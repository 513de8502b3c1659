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

  /** Shows the publishes from before the list began, such as those of the previous page load. */
  showPending(): void {
    for (const publish of this.outbox.shownIn(this.room)) this.show(publish);
  }

  private show(publish: Publish): void {
    const { list } = this;
    const { key, draft } = publish;
    list.pending(key, draft);
    publish.onDelayed = (retryAt) => list.delayed(key, retryAt);

    publish.outcome.then(
      (ack) => list.accepted(key, ack),
      (error: BarrageError) => {
        const isEmpty = !draft.text && !draft.kind && !draft.data;
        const wasWithdrawn = error.code === "aborted" && error.outcome === "not_sent";
        // A room that has never been joined sees no change of user, so it does not clear its list.
        const isPreviousUsers = error.code === "user_changed" && publish.user !== undefined;
        if (isEmpty || wasWithdrawn || isPreviousUsers) list.discard(key);
        else list.failed(key, error);
        if (isEmpty && error.code === "malformed") warn(error); // the list has no entry that would show the error
      },
    );
  }
}
