// The array behind `room.messages`.
//
// Lines are sorted and looked up by position, so there is no map to maintain and a busy room creates little garbage. The public
// array is built lazily, when it is read.
import { maxEntries, maxNewer } from "./bounds.js";
import { message } from "./message.js";
import { renderInterval } from "./times.js";
import type { Ack, Arrival, BarrageError, Draft, Entry, Message } from "./types.js";

export interface MessageList<T> {
  readonly entries: readonly Entry<T>[];
  /** The lowest seq in the list for the current epoch, or 0 if there is none. Older history ends just before it. */
  readonly oldest: number;
  /** Adds live messages and gaps in room order. The user's own messages may arrive early. */
  arrive(arrivals: readonly Arrival<T>[]): void;
  /** Adds a whole page of history. Returns whether the list can take another page. */
  addOlder(messages: readonly Message<T>[]): boolean;
  /** Replaces the list's contents, keeping the user's unsent messages. */
  replace(messages: readonly Message<T>[]): void;
  /** Adds a message that the user is sending or retrying. */
  pending(key: string, draft: Draft): void;
  accepted(key: string, ack: Ack): void;
  failed(key: string, error: BarrageError): void;
  /** Removes an unsent message. */
  discard(key: string): void;
}

export interface ListOptions<T> {
  keep: number;
  user(): { readonly user?: string; readonly name?: string };
  /** Computes `value`. Never throws. */
  decode(message: Message): T;
  /** Called when `entries` has changed: at most 20 times a second, and never while the page is hidden. */
  changed(): void;
  /** Called when a message is erased by anything but a retraction of its own seq, such as a purge. */
  retracted?(seq: number): void;
}

/** An entry with the list's private fields. */
type Line<T> = { -readonly [K in keyof Entry<T>]: Entry<T>[K] } & {
  /** The sort position: the seq, continued across epochs. Lines without a seq get a fraction, and pending lines Infinity. */
  at: number;
  /** The cached public entry. */
  cached?: Entry<T>;
};

/** A gap sorts just before its first missing message. */
const gapOffset = 0.25;
/** A failed message sorts just after the last line. Thousands fit before the next gap or message. */
const failedOffset = 1e-4;

export const messageList = <T>(options: ListOptions<T>): MessageList<T> => {
  let notified = true;
  let lines: Line<T>[] = [];
  let entries: readonly Entry<T>[] | undefined = [];
  let epoch = "";
  /** The position of seq 0 in the current epoch. */
  let base = 0;
  let limit = options.keep;
  /** Pending messages will get positions after this one. */
  let pendingAfter = 0;
  /**
   * Messages that cannot be applied yet.
   *
   * The user's own message may arrive in a batch, without its key, before its ack. So while a publish is pending, messages from
   * that user wait here until the ack identifies the right one by seq. Acks arrive in room order.
   *
   * Purges, and retractions of messages not in the list, also wait here: a stale page of history may still be in flight.
   */
  let deferred: Message<T>[] = [];

  const touch = () => {
    entries = undefined;
    // Animation frames do not fire while the page is hidden.
    if (notified)
      setTimeout(
        () =>
          (globalThis.requestAnimationFrame ?? setTimeout)(() => {
            notified = true;
            options.changed();
          }),
        renderInterval,
      );
    notified = false;
  };

  const hasPending = () => lines.at(-1)?.at === Infinity;

  /** The last position in use. */
  const end = () => lines.filter((line) => line.at < Infinity).at(-1)?.at ?? base;
  const oldest = () => lines.find((line) => line.at === base + line.seq)?.seq ?? 0;
  const put = (line: Line<T>) => {
    const next = lines.findIndex((other) => other.at > line.at);
    lines.splice(next < 0 ? lines.length : next, 0, line);
    if (lines.length > limit) {
      limit = options.keep;
      lines.splice(0, lines.length - limit);
    }
    change(line);
  };

  const change = (line: Line<T>, how?: Partial<Line<T>>) => {
    Object.assign(line, how);
    line.cached = undefined;
    touch();
  };

  const remove = (line: Line<T>) => {
    lines = lines.filter((other) => other !== line);
    touch();
  };

  /** Removes and returns the user's unacknowledged message. The caller may add it back with its new status. */
  const take = (key: string) => {
    const line = lines.find((line) => line.key === key && !line.seq);
    if (line) remove(line);
    return line;
  };

  const enterEpoch = (next: string) => {
    if (next === epoch) return;
    base = Math.ceil(end()) + 1;
    epoch = next;
    deferred = [];
  };

  const erase = (line: Line<T>, by: Message<T>) => {
    if (line.gone) return;
    // A purge also erases the display name, which is user content too.
    change(line, {
      status: "gone",
      gone: "retracted",
      name: by.purge ?? line.name,
      kind: "",
      text: "",
      data: undefined,
      value: undefined,
    });
    if (line.seq !== by.retracts) options.retracted?.(line.seq);
  };

  const defer = (m: Message<T>) => (deferred = [...deferred, m].slice(-maxNewer));

  /** The user's own message has a `key` when it comes from an ack. */
  const add = (m: Message<T> & { key?: string }) => {
    enterEpoch(m.epoch);
    const at = base + m.seq;
    const line = lines.find((line) => line.at === base + (m.retracts || m.seq));
    const own = m.key || m.sender === options.user().user;
    if (m.key) pendingAfter = at;
    if (m.retracts) {
      for (const line of lines)
        if (line.at === base + line.seq && (line.seq === m.retracts || (line.seq < m.seq && line.sender === m.purge)))
          erase(line, m);
      if (!line || m.purge) defer(m);
    } else if (line?.time === m.time) {
      if (m.gone) erase(line, m);
      else if (m.key) change(line, { id: m.key, key: m.key });
    } else if (own && at > pendingAfter && hasPending()) defer(m);
    else if (m.gone !== "withheld") {
      // A room that has lost its newest messages reuses their seqs.
      if (line) remove(line);
      // A held publish, or one with an unknown outcome, went through if a matching message arrives. The filter may have masked
      // letters with asterisks.
      const before =
        own &&
        !m.key &&
        lines.find(
          (line) =>
            (line.error?.outcome === "unknown" || line.error?.code === "held") &&
            `${line.text} ${line.kind} ${line.data}` === `${m.text.replace(/\*/g, (_, i) => line.text[i]!)} ${m.kind} ${m.data}`,
        );
      if (before) remove(before);
      const { key } = before || m;
      put({ ...m, id: key ?? `${epoch} ${m.seq}`, key, status: m.gone ? "gone" : "sent", own: !!own, at });
    }
  };

  /** Adds messages, then retries the deferred ones. */
  const settle = (messages: readonly Message<T>[] = []) => {
    for (const m of [...messages, ...deferred.splice(0)]) add(m);
  };

  const blank = () => message<T>({ time: Date.now() }, epoch, () => undefined as T);

  /** Sets the sender. The user may have been unknown when the message was written. */
  const withSender = (m: Message<T>) => {
    m = { ...m, sender: options.user().user ?? "", name: options.user().name ?? "" };
    return { ...m, value: options.decode(m as Message) };
  };

  return {
    replace(messages) {
      lines = lines.filter((line) => line.own && !line.seq);
      limit = options.keep;
      settle(messages);
      touch();
    },
    get entries() {
      return (entries ??= lines.map(({ at, cached, ...entry }, i) => (lines[i]!.cached ??= entry)));
    },
    get oldest() {
      return oldest();
    },
    arrive(arrivals) {
      for (const { message, gap } of arrivals) {
        if (message) add(message);
        else {
          enterEpoch(gap!.epoch);
          const seq = gap!.last ? gap!.first : 0;
          // Very busy rooms merge messages constantly, so those gaps are not shown.
          if (gap!.reason !== "merged")
            put({ ...blank(), seq, id: `${epoch} ${seq}-`, status: "gap", own: false, gap, at: base + seq - gapOffset });
        }
      }
    },
    addOlder(messages) {
      const first = messages[0]?.seq!;
      const last = messages.at(-1)?.seq!;
      lines = lines.filter((line) => !(line.at > base && line.gap?.last! >= first && line.gap?.last! <= last));
      if (first < oldest() && lines.length < maxEntries) limit = lines.length + messages.length + maxNewer;
      settle(messages);
      touch();
      return lines.length < maxEntries;
    },
    pending(key, { kind = "", text = "", data }) {
      take(key);
      if (lines.find((line) => line.key === key)) return;
      if (!hasPending()) pendingAfter = end();
      put({ ...withSender({ ...blank(), kind, text, data }), key, status: "pending", own: true, at: Infinity, id: key });
    },
    accepted(key, { epoch, seq, time, text }) {
      const own = take(key);
      // A duplicate may have been accepted so long ago that its position is no longer in the list.
      if (own && (seq >= oldest() || deferred.find((m) => m.seq === seq))) add(withSender({ ...own, epoch, seq, time, text }));
      settle();
    },
    failed(key, error) {
      const own = take(key);
      if (own) put({ ...own, status: "failed", error, at: end() + failedOffset });
      settle();
    },
    discard: take,
  };
};
