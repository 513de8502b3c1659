// The object that `client.room()` returns. It checks the application's arguments, and shares one room with other handles.
import { checkCallOptions, checkCount, checkHistoryOptions, checkEvent, checkRoom, unknownField } from "../check.js";
import type { Connection } from "../connection.js";
import { deadlineOf, onAbort } from "../deadline.js";
import { type Delayable, type Delayer, delay, type Screen } from "../delay.js";
import { BarrageError, warn } from "../errors.js";
import type { Extended } from "../extend.js";
import type { IgnoreList } from "../ignored.js";
import { maxHistory } from "../limits.js";
import { linger } from "../times.js";
import type { Off, Room, RoomOptions, RoomState, StreamOptions } from "../types.js";
import { membersOf } from "./message.js";
import { moderationCalls } from "./moderation.js";
import { noPermissions } from "./rights.js";
import { SharedRoom } from "./room.js";
import { type Received, stream } from "./stream.js";
import { watchReview } from "./watch-review.js";

/** The options that all handles of a room share. */
const optionNames = ["recent", "keep", "deliverRate", "decode"] as const;

const eventNames = [
  "messages",
  "message",
  "replay",
  "gap",
  "retract",
  "purge",
  "hide",
  "reset",
  "presence",
  "sanction",
  "denied",
  "state",
];

/** How many messages `older()` and `newer()` add by default. */
const defaultStep = 50;

/** Serves `client.room()`. Never throws: invalid options are reported in the room's state. */
export function openRoom<T>(connection: Connection, ignored: IgnoreList, name: string, options: RoomOptions<T>): Room<T> {
  const problem = unknownField("the room's options", options, [...optionNames, "shows"]);
  if (problem) warn(new BarrageError("bad_argument", problem));

  try {
    checkRoom(name, options);
  } catch (error) {
    return newHandle(refusedRoom<T>(connection, ignored, name, error as BarrageError));
  }

  const open = connection.rooms.get(name) as SharedRoom<T> | undefined;
  if (open && canShare(open, options)) {
    if (open.state.phase === "lost") open.membership.join();
    return newHandle(open, options.shows);
  }

  open?.close();
  const room = new SharedRoom(connection, ignored, name, options);
  room.open();
  return newHandle(room, options.shows);
}

/** A room that is lost from the start and is never joined. */
function refusedRoom<T>(connection: Connection, ignored: IgnoreList, name: string, error: BarrageError): SharedRoom<T> {
  const room = new SharedRoom<T>(connection, ignored, name, {});
  room.membership.close(error);
  room.lost(error);
  warn(error);
  return room;
}

function canShare<T>(room: SharedRoom<T>, options: RoomOptions<T>): boolean {
  // Functions are compared by their text, since an inline `decode` is a new function each time.
  const differing = optionNames.filter((name) => `${options[name]}` !== `${room.options[name]}`);
  // A room without handles is about to close, and can be replaced. One that is in use must be shared.
  if (room.handles === 0) return differing.length === 0 && room.state.phase !== "lost";

  const ignored = differing.filter((name) => options[name] !== undefined);
  if (ignored.length > 0) {
    const hint = "All handles of a room use the options of the first one. Pass the same options everywhere.";
    warn(new BarrageError("bad_argument", `The room ${room.name} is open with another ${ignored.join(" and ")}`, { hint }));
  }
  return true;
}

function newHandle<T>(room: SharedRoom<T>, shows?: RoomOptions<T>["shows"]): Room<T> {
  const { name, connection, view } = room;
  const { lines } = view.list;
  /** The state at the time when the handle was left. */
  let stateAtLeave: RoomState | undefined;
  const listeners = new Set<Off>();
  room.handles++;

  if (shows) {
    listeners.add(view.list.drawn.add(shows));
    if (room.receiver) room.pager.fillSoon(0); // the room was open without this option
  }

  const listen: typeof room.events.on = (event, call) => {
    if (stateAtLeave) return () => {};
    const off = room.events.on(event, call);
    listeners.add(off);
    return () => {
      listeners.delete(off);
      off();
    };
  };

  const handle: Room<T> & Delayable<T> & Extended = {
    name,
    get state() {
      return stateAtLeave ?? room.state;
    },
    get messages() {
      return view.list.entries;
    },
    on(event, call) {
      checkEvent(event, eventNames);
      return listen(event, call as never);
    },
    publish: (message, options) => room.publish(message, options ?? {}),
    retry({ text, kind, data, replyTo, epoch, danmaku, key }, options) {
      if (key) return room.publish({ text, kind, data, replyTo, replyEpoch: epoch, danmaku }, { ...options, key });
      return Promise.reject(new BarrageError("bad_argument", "Only an entry that this client has published can be retried"));
    },
    discard: ({ key = "" }) => view.list.discard(key),
    pause() {
      lines.startPause();
      room.setState({ paused: true });
    },
    resume() {
      lines.showNewest();
      room.setState({ paused: false, unseen: 0 });
      room.pager.resume();
    },
    async join(options = {}) {
      checkCallOptions(options);
      if (stateAtLeave)
        throw new BarrageError("not_joined", `This handle has left ${name}`, { hint: "Call client.room() again." });
      await room.membership.wait(deadlineOf(options));
    },
    async older(limit = defaultStep, options = {}) {
      checkCount("limit", limit);
      checkCallOptions(options);
      const deadline = deadlineOf(options);

      if (room.state.phase === "lost") throw room.state.error;
      if (!room.receiver) await room.membership.wait(deadline);
      return room.pager.older(Math.min(limit || maxHistory, maxHistory), deadline);
    },
    async newer(limit = defaultStep, options = {}) {
      checkCount("limit", limit);
      checkCallOptions(options);
      return room.pager.newer(Math.min(limit || maxHistory, maxHistory), deadlineOf(options));
    },
    async history(options = {}) {
      checkHistoryOptions(options);
      const page = await room.history.read(options, deadlineOf(options));
      return { ...page, messages: page.messages.map(view.unlessIgnored) };
    },
    hides: (user) => view.hiddenUsers.has(user),
    ...moderationCalls(
      connection.calls,
      name,
      room.history,
      (other) => (other === name ? room : connection.rooms.get(other))?.epoch,
    ),
    watchReview: (call) => watchReview(handle, call),
    async *members(options = {}) {
      checkCallOptions(options);
      let cursor: string | undefined;
      do {
        const { members: page } = await connection.calls.add({ members: { room: name, cursor } }, deadlineOf(options));
        yield* membersOf(page?.members);
        cursor = page?.cursor;
      } while (cursor);
    },
    stream: (options = {}) => streamOf(room, options, () => !!stateAtLeave),
    leave() {
      if (stateAtLeave) return;

      stateAtLeave = { ...room.state, phase: "left", can: noPermissions, review: undefined };
      for (const off of listeners) off();
      room.wakeStreams();

      room.handles--;
      if (room.handles > 0) return;
      // The room stays open for `linger` ms, in case the page takes a new handle. That handle must not find it paused.
      handle.resume();
      clearTimeout(room.lingerTimer);
      room.lingerTimer = setTimeout(() => closeIfUnused(room), linger);
    },
    _onPush: (call) => listen("push", call),
    async _sendOnce(command, options = {}) {
      checkCallOptions(options);
      if (stateAtLeave || !room.membership.isJoined) return {};
      return connection.calls.add(command, deadlineOf(options), { once: true });
    },
    [delay]: (delayer) => screenOf(room, delayer),
  };
  return handle;
}

function closeIfUnused(room: SharedRoom<any>): void {
  if (room.handles > 0) return;
  room.close();
  room.connection.tick();
}

function streamOf<T>(room: SharedRoom<T>, { since, signal }: StreamOptions, hasLeft: () => boolean) {
  const next = () =>
    new Promise<Received<T>>((resolve, reject) => {
      if (room.state.phase === "lost" && !room.expectsNewToken) return reject(room.state.error);
      const stopListening = onAbort(signal, () => room.wakeStreams());
      const off = room.events.on("received", (received) => {
        off();
        stopListening();
        resolve(received);
      });
    });

  return stream(
    {
      ended: () => hasLeft() || !!signal?.aborted,
      position: () => room.receiver?.position,
      moderates: () => room.state.can.moderate && room.state.can.history,
      next,
      unlessIgnored: room.view.unlessIgnored,
      page: (query) => room.history.page(query, deadlineOf({ signal })),
    },
    since ?? room.receiver?.position,
  );
}

/** Attaches the delayer of `follow` to the room, and returns the operations with which it controls the room's list. */
function screenOf<T>(room: SharedRoom<T>, delayer: Delayer<T>): Screen<T> {
  const { view, connection } = room;
  view.delayer?.stop();
  view.delayer = delayer;
  return {
    show: (deliveries) => view.show(deliveries),
    showEarly: (delivery) => view.showEarly(delivery),
    withdraw: (time) => view.withdraw(time),
    seekTo(epoch, next) {
      view.startAfter({ epoch, seq: next - 1 });
      view.reportReset("seek");
    },
    history: (options) => room.history.read(options, deadlineOf(options)),
    fill: () => room.pager.fill(),
    showNewest() {
      if (!room.receiver || room.handles === 0) return;
      view.startAfter(room.receiver.position);
      view.reportReset("seek");
      room.pager.fill();
    },
    release() {
      view.delayer = undefined;
    },
    received: () => room.receiver?.position.seq ?? 0,
    epoch: () => room.receiver?.position.epoch ?? "",
    user: () => connection.state.user,
    now: () => connection.time(),
  };
}
