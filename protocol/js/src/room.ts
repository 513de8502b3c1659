// A room of a client, however many handles it has: joining, resuming, and what arrives (docs/reference/protocol.md, section 4).
import { backOff, between } from "./clock.js";
import type { Core, Publish } from "./core.js";
import { BarrageError, temporary } from "./errors.js";
import { events } from "./events.js";
import type { Extended } from "./extend.js";
import type * as wire from "./frames.js";
import { maxHistory, maxMessage, maxRecent } from "./limits.js";
import type { Session } from "./session.js";
import { messageList } from "./list.js";
import { message } from "./message.js";
import { type Paced, pace, type Shown } from "./pace.js";
import type { Frame, Read } from "./read.js";
import { behind, type Position, stream } from "./stream.js";
import { firstJoinPause, linger, longestRetryPause } from "./times.js";
import type { Arrival, Member, Message, Room, RoomEvents, RoomOptions, RoomState, Sanction } from "./types.js";

const named = (list: readonly Read<wire.Member>[] = []) => list.map((member) => ({ name: member.user, ...member }) as Member);

/** How often a join is repeated while the edge's replica lacks messages that this client has seen. That takes at most 15 s. */
const futureTries = 8;

const rules = { slowMode: 0, messageBytes: maxMessage };

export const openRoom = <T>(core: Core, name: string, options: RoomOptions<T>) => {
  const { on, emit } = events<RoomEvents<T> & { shown: readonly Arrival<T>[]; push: Frame }>();
  let state: RoomState = { phase: "joining", members: 0, ...rules };
  let at: Position | undefined; // how far the room has been read
  let shown: Position | undefined; // how far it has been shown
  let asked: Session | undefined; // the room was joined there, or is being
  let pacer: ((arrivals: readonly Arrival<T>[]) => void) | undefined;
  let lost = false; // `at` is beyond what the edge has: it is to say where it is
  let refusals = 0; // of the join, in a row
  let futures = 0; // those of them with the code `future`
  let handles = 0;
  let gone = false;

  const setState = (more: Partial<RoomState>) => emit("state", (state = { ...state, error: undefined, ...more }));
  const value = (m: Message) => {
    try {
      return options.decode?.(m) as T;
    } catch {}
    return undefined as T;
  };
  const list = messageList<T>({
    keep: options.keep ?? 200,
    user: () => core.state,
    decode: value,
    changed: () => emit("messages", list.entries),
    retracted: (seq) => emit("retract", seq),
  });

  const page = async (query: wire.History) => {
    const found = (await core.call({ history: { room: name, ...query } })).messages;
    const { epoch = "", messages = [] } = found ?? {};
    return { epoch, first: 0, head: 0, more: false, ...found, messages: messages.map((m) => message(m, epoch, value)) };
  };

  const show = (arrivals: readonly Arrival<T>[]) => {
    for (const arrival of arrivals) {
      list.arrive([arrival]); // one by one: a purge must not be reported before the messages that it takes back
      const { gap, message: m } = arrival;
      shown = behind(arrival);
      if (gap) emit("gap", gap);
      else if (m!.retracts) emit("retract", m!.retracts);
      else if (!m!.gone) emit("message", m!);
    }
    emit("shown", arrivals);
  };

  /** What is missing may have taken back something that is shown. */
  const reread = async () => {
    const from = list.oldest;
    if (!from || !shown || gone) return;
    // No further than what is shown: `follow` may be holding the rest back.
    const limit = Math.min(shown.seq - from + 1, maxHistory);
    try {
      if (limit > 0) list.addOlder((await page({ from, limit, epoch: shown.epoch })).messages);
    } catch {} // the user may not read history
  };

  /** Goes on behind a place, and says what will not come because of that. */
  const jump = (epoch: string, seq = 0, reason?: string): Arrival<T>[] => {
    const was = at;
    const same = was?.epoch === epoch;
    if (same && seq <= was.seq) return [];
    at = { epoch, seq };
    if (!was) return [];
    // Everybody else has the same gap. A sample leaves out no retraction.
    if (same && reason !== "merged") setTimeout(reread, between(0, 2000));
    return [{ gap: { first: same ? was.seq + 1 : 1, last: seq || undefined, reason: same ? reason! : "epoch", epoch } }];
  };

  /** Takes consecutive messages; some may have been left out on purpose. */
  const take = (arrivals: Arrival<T>[], messages: readonly Read<wire.Message>[] = [], holes?: number | boolean) => {
    for (const m of messages) {
      if (m.seq! <= at!.seq) continue;
      if (m.seq! > at!.seq + 1 && !holes) {
        core.currentSession!.end(temporary("internal", `In room ${name}, message ${m.seq} followed message ${at!.seq}`));
        break;
      }
      arrivals.push(...jump(at!.epoch, m.seq! - 1, "merged"), { message: message(m, at!.epoch, value) });
      at = { epoch: at!.epoch, seq: m.seq! };
    }
    if (arrivals[0]) (pacer ?? show)(arrivals);
  };

  const close = () => {
    gone = true;
    core.openRooms.delete(name);
  };

  const watch = (p: Publish) => {
    list.pending(p.key, p.draft);
    p.outcome.then(
      (ack) => list.accepted(p.key, ack),
      (error) => list.failed(p.key, error),
    );
    return p.outcome;
  };

  const joinRefused = (error: BarrageError) => {
    // `future`: the edge lags, or the room has lost its newest messages. Only a wait tells which.
    // `already_joined`: the leave before this join is still under way.
    if (!error.temporary && error.code !== "future" && error.code !== "already_joined") return self.lose(error);
    if (error.code === "future") lost = ++futures > futureTries;
    asked = undefined;
    setTimeout(self.joinAgain, between(error.retryAfter ?? backOff(firstJoinPause, longestRetryPause, refusals++)));
    setState({ error });
  };

  /** The seq after which the answer to a join goes on. */
  const startOf = (joined: Read<wire.Joined>, since?: Position) => {
    const first = joined.messages?.[0];
    if (first) return first.seq! - 1;
    return joined.recovered ? since?.seq : (joined.gap?.last ?? joined.head);
  };

  const self = {
    joinAgain() {
      const session = core.currentSession;
      if (!session || asked === session || gone) return;
      asked = session;
      const since = lost ? undefined : at;
      session.send(
        {
          join: {
            room: name,
            recent: lost ? maxRecent : Math.min(options.recent ?? 50, maxRecent),
            epoch: since?.epoch,
            since: since?.seq,
            samples: options.deliverRate !== 0,
            deliver_rate: options.deliverRate,
          },
        },
        (refused, { joined } = {}) => {
          if (gone) {
            if (joined) session.send({ leave: { room: name } });
          } else if (refused) {
            joinRefused(refused);
          } else if (joined) {
            if (lost) at!.seq = Math.min(at!.seq, joined.head!);
            lost = false;
            refusals = 0;
            futures = 0;
            setState({
              phase: "joined",
              members: joined.members ?? 0,
              role: joined.role,
              ...rules,
              ...joined.state,
            } as RoomState);
            emit("push", { joined });
            take(
              jump(joined.epoch!, startOf(joined, since), joined.gap?.reason ?? "trimmed"),
              joined.messages,
              options.deliverRate !== 0, // a shared connection answers with the sample that it has
            );
            core.tick();
          }
        },
      );
    },
    lose(error: BarrageError) {
      // A client that has ended may go on, with another token: the room does, too.
      if (!core.endedBy) close();
      setState({ phase: "lost", error });
      emit("shown", []);
    },
    receive({ room, batch, gap, presence, sanction, ...more }: Frame) {
      if (!at) return; // what was under way when the room was left, and is entered again
      if (batch) {
        take(jump(batch.epoch ?? at!.epoch), batch.messages, batch.merged ?? batch.dropped);
      } else if (gap) take(jump(gap.epoch ?? at!.epoch, gap.last, gap.reason));
      else if (room) setState({ ...rules, ...room } as RoomState);
      else if (presence) {
        const { members = 0 } = presence;
        setState({ members });
        emit("presence", { members, joined: named(presence.joined), left: named(presence.left) });
      } else if (sanction) {
        emit("sanction", { reason: "", ...sanction, byRights: !!sanction.code } as Sanction);
        if (sanction.action === "ban") self.lose(new BarrageError(sanction.code ? "forbidden" : "banned", sanction.reason));
      } else emit("push", more);
    },
    interrupt() {
      if (state.phase === "joined") setState({ phase: "away" });
    },

    /** What an application holds. */
    newHandle(): Room<T> & Paced<T> {
      let left: RoomState | undefined;
      handles++;
      const handle: Room<T> & Paced<T> & Pick<Extended, "_send"> = {
        name,
        get state() {
          return left ?? state;
        },
        get messages() {
          return list.entries;
        },
        on: (event, call) => on(event, (value) => left || call(value)),
        publish: (draft, options) => watch(core.outbox.add(name, typeof draft === "object" ? draft : { text: draft }, options)),
        async moderate({ for: duration_ms, ...action }: { action: string; for?: number }) {
          return (await core.call({ moderate: { room: name, duration_ms, ...action } })).moderated!;
        },
        discard: (entry) => list.discard(entry.key!),
        retry: ({ text, kind, data, key }) => handle.publish({ text, kind, data }, { key }),
        async older(limit = 50) {
          if (list.oldest === 1) return false;
          const found = await handle.history({ before: list.oldest || undefined, limit });
          return list.addOlder(found.messages) && found.more;
        },
        async history({ before, from = 0, limit = 100 } = {}) {
          if ((before ?? Infinity) > 1) return page({ from: before ? before - 1 : from, limit, reverse: !from });
          // Nothing is before the first message, but the page still has the room's epoch and bounds.
          return { ...(await page({ limit: 1, reverse: true })), more: false, messages: [] };
        },
        stream({ since = shown, signal } = {}) {
          signal?.addEventListener("abort", () => emit("shown", []));
          const next = () =>
            new Promise<readonly Arrival<T>[]>((resolve, reject) => {
              if (gone) reject(state.error);
              const off = on("shown", (arrivals) => {
                off();
                resolve(arrivals);
              });
            });
          return stream(since, () => (left || signal?.aborted ? null : shown), next, page);
        },
        async *members() {
          let cursor: string | undefined;
          do {
            const found = (await core.call({ members: { room: name, cursor } })).members;
            yield* named(found!.members);
            cursor = found!.cursor;
          } while (cursor);
        },
        leave() {
          if (left) return;
          left = { ...state, phase: "left" };
          emit("shown", []);
          handles--;
          setTimeout(() => {
            if (handles || gone) return;
            close();
            core.currentSession?.send({ leave: { room: name } });
            core.tick();
          }, linger);
        },
        _send: (command, answer) => core.currentSession!.send(command, answer),
        [pace](take) {
          pacer = take;
          return { show, replace: list.replace, user: () => core.state.user, now: () => core.time() } as Shown<T>;
        },
      };
      return handle;
    },
  };
  core.openRooms.set(name, self);
  for (const publish of core.outbox.unanswered) if (publish.room === name) watch(publish);
  if (core.endedBy) self.lose(core.endedBy);
  self.joinAgain();
  core.tick();
  return self;
};
