// A room, shared by all its handles: joining, resuming and receiving (docs/reference/protocol.md, section 4).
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
import { type Delayable, delay, type Shown } from "./delay.js";
import type { Frame, Read } from "./read.js";
import { positionAfter, type Position, stream } from "./stream.js";
import { minJoinBackoff, linger, maxRetryBackoff } from "./times.js";
import type { Arrival, Member, Message, Room, RoomEvents, RoomOptions, RoomState, Sanction } from "./types.js";

const named = (list: readonly Read<wire.Member>[] = []) => list.map((member) => ({ name: member.user, ...member }) as Member);

/** How often a join is retried while the edge's replica is behind this client. The retries take at most 15 s. */
const futureTries = 8;

const rules = { slowMode: 0, messageBytes: maxMessage };

export const openRoom = <T>(core: Core, name: string, options: RoomOptions<T>) => {
  const { on, emit } = events<RoomEvents<T> & { shown: readonly Arrival<T>[]; push: Frame }>();
  let state: RoomState = { phase: "joining", members: 0, ...rules };
  let at: Position | undefined; // the last position received
  let shown: Position | undefined; // the last position shown
  let joinedOn: Session | undefined; // the session on which the join was sent
  let delayer: ((arrivals: readonly Arrival<T>[]) => void) | undefined;
  let lost = false; // `at` is ahead of the edge, so the next join starts from the edge's head
  let refusals = 0; // consecutive join errors
  let futures = 0; // how many of those were `future`
  let handles = 0;
  let closed = false;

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
      list.arrive([arrival]); // one at a time, so that a purge is not reported before the messages it retracts
      const { gap, message: m } = arrival;
      shown = positionAfter(arrival);
      if (gap) emit("gap", gap);
      else if (m!.retracts) emit("retract", m!.retracts);
      else if (!m!.gone) emit("message", m!);
    }
    emit("shown", arrivals);
  };

  /** Refetches the visible messages after a gap, which may have contained retractions. */
  const refetch = async () => {
    const from = list.oldest;
    if (!from || !shown || closed) return;
    // Stop at the last message shown: `follow` may be delaying the rest.
    const limit = Math.min(shown.seq - from + 1, maxHistory);
    try {
      if (limit > 0) list.addOlder((await page({ from, limit, epoch: shown.epoch })).messages);
    } catch {} // the user may lack permission to read history
  };

  /** Advances to a position, and returns a gap for any messages that were skipped. */
  const jump = (epoch: string, seq = 0, reason?: string): Arrival<T>[] => {
    const was = at;
    const same = was?.epoch === epoch;
    if (same && seq <= was.seq) return [];
    at = { epoch, seq };
    if (!was) return [];
    // Add jitter, since other clients have the same gap. Samples never omit retractions, so they need no refetch.
    if (same && reason !== "merged") setTimeout(refetch, between(0, 2000));
    return [{ gap: { first: same ? was.seq + 1 : 1, last: seq || undefined, reason: same ? reason! : "epoch", epoch } }];
  };

  /** Accepts messages, which must be consecutive unless `sampled` is set. */
  const take = (arrivals: Arrival<T>[], messages: readonly Read<wire.Message>[] = [], sampled?: number | boolean) => {
    for (const m of messages) {
      if (m.seq! <= at!.seq) continue;
      if (m.seq! > at!.seq + 1 && !sampled) {
        core.currentSession!.end(temporary("internal", `In room ${name}, message ${m.seq} followed message ${at!.seq}`));
        break;
      }
      arrivals.push(...jump(at!.epoch, m.seq! - 1, "merged"), { message: message(m, at!.epoch, value) });
      at = { epoch: at!.epoch, seq: m.seq! };
    }
    if (arrivals[0]) (delayer ?? show)(arrivals);
  };

  const close = () => {
    closed = true;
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
    // `future`: the edge is lagging, or the room has lost its newest messages. Only waiting tells which.
    // `already_joined`: the previous leave is still in flight.
    if (!error.temporary && error.code !== "future" && error.code !== "already_joined") return self.lose(error);
    if (error.code === "future") lost = ++futures > futureTries;
    joinedOn = undefined;
    setTimeout(self.joinAgain, between(error.retryAfter ?? backOff(minJoinBackoff, maxRetryBackoff, refusals++)));
    setState({ error });
  };

  /** The seq just before the first message that this join delivers. */
  const startOf = (joined: Read<wire.Joined>, since?: Position) => {
    const first = joined.messages?.[0];
    if (first) return first.seq! - 1;
    return joined.recovered ? since?.seq : (joined.gap?.last ?? joined.head);
  };

  const self = {
    joinAgain() {
      const session = core.currentSession;
      if (!session || joinedOn === session || closed) return;
      joinedOn = session;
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
          if (closed) {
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
              options.deliverRate !== 0, // a shared connection replies with the sample that it has
            );
            core.tick();
          }
        },
      );
    },
    lose(error: BarrageError) {
      // Keep the room if the whole client closed: `reconnect()` can revive both.
      if (!core.endedBy) close();
      setState({ phase: "lost", error });
      emit("shown", []);
    },
    receive({ room, batch, gap, presence, sanction, ...more }: Frame) {
      if (!at) return; // a frame left over from before the room was left and rejoined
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

    /** Creates a handle for the application. */
    newHandle(): Room<T> & Delayable<T> {
      let left: RoomState | undefined;
      handles++;
      const handle: Room<T> & Delayable<T> & Pick<Extended, "_send"> = {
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
          // Nothing precedes the first message, but the page still needs the room's epoch and bounds.
          return { ...(await page({ limit: 1, reverse: true })), more: false, messages: [] };
        },
        stream({ since = shown, signal } = {}) {
          signal?.addEventListener("abort", () => emit("shown", []));
          const next = () =>
            new Promise<readonly Arrival<T>[]>((resolve, reject) => {
              if (closed) reject(state.error);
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
            if (handles || closed) return;
            close();
            core.currentSession?.send({ leave: { room: name } });
            core.tick();
          }, linger);
        },
        _send: (command, answer) => core.currentSession!.send(command, answer),
        [delay](take) {
          delayer = take;
          return { show, replace: list.replace, user: () => core.state.user, now: () => core.time() } as Shown<T>;
        },
      };
      return handle;
    },
  };
  core.openRooms.set(name, self);
  for (const publish of core.outbox.pending) if (publish.room === name) watch(publish);
  if (core.endedBy) self.lose(core.endedBy);
  self.joinAgain();
  core.tick();
  return self;
};
