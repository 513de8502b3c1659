// The array behind `room.messages`.
//
// Lines are sorted by their place, where they are looked up: there is no map to keep, and a busy room makes little garbage.
// The array for the page is made when somebody reads it.
import { maxEntries, maxNewer } from "./bounds.js";
import { message } from "./message.js";
import { pause } from "./times.js";
import type { Ack, Arrival, BarrageError, Draft, Entry, Message } from "./types.js";

export interface MessageList<T> {
  readonly entries: readonly Entry<T>[];
  /** The smallest seq of this epoch: older history ends before it. 0: there is no message. */
  readonly oldest: number;
  /** What comes live, in the order of the room; one's own may come before its turn. */
  arrive(arrivals: readonly Arrival<T>[]): void;
  /** A page of history, whole. Returns whether there is room for another. */
  addOlder(messages: readonly Message<T>[]): boolean;
  /** Shows these instead. One's own that were not sent stay. */
  replace(messages: readonly Message<T>[]): void;
  /** One's own message that is sent now, for the first time or again. */
  pending(key: string, draft: Draft): void;
  accepted(key: string, ack: Ack): void;
  failed(key: string, error: BarrageError): void;
  /** Takes off what was not sent. */
  discard(key: string): void;
}

export interface ListOptions<T> {
  keep: number;
  user(): { readonly user?: string; readonly name?: string };
  /** Makes `value`; does not throw. */
  decode(message: Message): T;
  /** `entries` has changed: at most 20 times a second, and never while the page is hidden. */
  changed(): void;
  /** A message has lost its content, and no retraction has named its seq. */
  retracted?(seq: number): void;
}

/** An entry, and what only the list knows of it. */
type Line<T> = { -readonly [K in keyof Entry<T>]: Entry<T>[K] } & {
  /** Its place: the seq, counted on over epochs. Fractions are for what has no seq, Infinity for what is on its way. */
  at: number;
  /** What the page has got for it. */
  made?: Entry<T>;
};

/** A gap stands just before its first missing message. */
const gapOffset = 0.25;
/** A failed message stands just behind the last line. Thousands of them fit before the next gap or message. */
const failedOffset = 1e-4;

export const messageList = <T>(options: ListOptions<T>): MessageList<T> => {
  let told = true;
  let lines: Line<T>[] = [];
  let entries: readonly Entry<T>[] | undefined = [];
  let epoch = "";
  /** The place of seq 0 of this epoch. */
  let base = 0;
  let limit = options.keep;
  /** What is on its way gets a place behind this one. */
  let mine = 0;
  /**
   * A batch may bring one's own message before its answer, and has no key. So while one is on its way, what comes from the same
   * user waits here: the answer tells by the seq which it is. Answers come in the order of the room. And retractions of what is
   * not here, and purges: a page of history may have been read just before.
   */
  let aside: Message<T>[] = [];

  const touch = () => {
    entries = undefined;
    // Browsers draw no frames while the page is hidden.
    if (told)
      setTimeout(
        () =>
          (globalThis.requestAnimationFrame ?? setTimeout)(() => {
            told = true;
            options.changed();
          }),
        pause,
      );
    told = false;
  };

  const waiting = () => lines.at(-1)?.at === Infinity;

  /** The last place that is taken. */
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
    line.made = undefined;
    touch();
  };

  const remove = (line: Line<T>) => {
    lines = lines.filter((other) => other !== line);
    touch();
  };

  /** One's own message that has no seq yet. It is put back as what has become of it. */
  const take = (key: string) => {
    const line = lines.find((line) => line.key === key && !line.seq);
    if (line) remove(line);
    return line;
  };

  const enter = (next: string) => {
    if (next === epoch) return;
    base = Math.ceil(end()) + 1;
    epoch = next;
    aside = [];
  };

  const erase = (line: Line<T>, by: Message<T>) => {
    if (line.gone) return;
    // A purge takes the display name too: it is its user's text.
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

  const putAside = (m: Message<T>) => (aside = [...aside, m].slice(-maxNewer));

  /** One's own message has its key when it comes with its answer. */
  const add = (m: Message<T> & { key?: string }) => {
    enter(m.epoch);
    const at = base + m.seq;
    const line = lines.find((line) => line.at === base + (m.retracts || m.seq));
    const own = m.key || m.sender === options.user().user;
    if (m.key) mine = at;
    if (m.retracts) {
      for (const line of lines)
        if (line.at === base + line.seq && (line.seq === m.retracts || (line.seq < m.seq && line.sender === m.purge)))
          erase(line, m);
      if (!line || m.purge) putAside(m);
    } else if (line?.time === m.time) {
      if (m.gone) erase(line, m);
      else if (m.key) change(line, { id: m.key, key: m.key });
    } else if (own && at > mine && waiting()) putAside(m);
    else if (m.gone !== "withheld") {
      // A room that has lost its newest messages gives their numbers to others.
      if (line) remove(line);
      // One whose outcome is unknown has been sent, if one like it comes. The room's filter puts asterisks in place of letters.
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

  /** Adds these, and what waited for them or for an answer. */
  const settle = (messages: readonly Message<T>[] = []) => {
    for (const m of [...messages, ...aside.splice(0)]) add(m);
  };

  const blank = () => message<T>({ time: Date.now() }, epoch, () => undefined as T);

  /** Who we are may have become known only after the message was written. */
  const signed = (m: Message<T>) => {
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
      return (entries ??= lines.map(({ at, made, ...entry }, i) => (lines[i]!.made ??= entry)));
    },
    get oldest() {
      return oldest();
    },
    arrive(arrivals) {
      for (const { message, gap } of arrivals) {
        if (message) add(message);
        else {
          enter(gap!.epoch);
          const seq = gap!.last ? gap!.first : 0;
          // In a very busy room messages are merged all the time.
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
      if (!waiting()) mine = end();
      put({ ...signed({ ...blank(), kind, text, data }), key, status: "pending", own: true, at: Infinity, id: key });
    },
    accepted(key, { epoch, seq, time, text }) {
      const own = take(key);
      // An earlier copy may have been accepted long ago: its place has been scrolled out.
      if (own && (seq >= oldest() || aside.find((m) => m.seq === seq))) add(signed({ ...own, epoch, seq, time, text }));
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
