// Passes a room's publishes to the outbox, and shows each in the list until its outcome is known.
import { type BarrageError, warn } from "../errors.js";
import type { Link } from "../link.js";
import type { Circumstances, Outbox, Publish } from "../publish.js";
import type { Ack, Draft, PublishOptions } from "../types.js";
import type { MessageList } from "./list.js";

export class Publisher<T> {
  /** The authors of the lines that were restored or have failed without a connection since the last join, by key. */
  private readonly offlineAuthors = new Map<string, string | undefined>();

  constructor(
    private readonly link: Link,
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
    // These are listed but concealed, so that their author learns of a failure after the next join.
    const concealed = this.outbox.pendingIn(this.room).filter((publish) => this.mayBeAnotherUsers(publish));
    for (const publish of concealed) {
      this.show(publish);
      this.offlineAuthors.set(publish.key, publish.user ?? this.link.state.user);
    }
    if (concealed.length > 0) this.list.lines.conceal();

    this.showPending();
  }

  /** Shows the pending publishes that the present user may see. */
  showPending(): void {
    for (const publish of this.outbox.pendingIn(this.room)) if (!this.mayBeAnotherUsers(publish)) this.show(publish);
  }

  /** Removes the unsent lines of other users. The room knows nothing of a user who came and went without a connection. */
  joined(): void {
    for (const [key, author] of this.offlineAuthors) if (author && author !== this.link.state.user) this.list.discard(key);
    this.offlineAuthors.clear();
  }

  /** Whether the publish has an author, but no connection has told who has the device now. */
  private mayBeAnotherUsers({ user }: Publish): boolean {
    const { isSignedOut, actingUser } = this.link;
    return user !== undefined && (isSignedOut || actingUser === undefined);
  }

  private show(publish: Publish): void {
    const { link, list } = this;
    const { key, draft } = publish;
    list.pending(key, draft);
    publish.onDelayed = (retryAt) => list.delayed(key, retryAt);

    publish.outcome.then(
      (ack) => list.accepted(key, ack),
      (error: BarrageError) => {
        const isEmpty = !draft.text && !draft.kind && !draft.data;
        const wasWithdrawn = error.code === "aborted" && error.outcome === "not_sent";
        const isAnotherUsers = error.code === "user_changed" && publish.user !== null;
        if (isEmpty || wasWithdrawn || isAnotherUsers) list.discard(key);
        else list.failed(key, error);

        if (!link.session) this.offlineAuthors.set(key, publish.user ?? link.tokenUser ?? link.state.user);
        if (isEmpty && error.code === "malformed") warn(error); // the list has no entry that would show the error
      },
    );
  }
}
