"use client";
// React hooks for rooms and the connection state.
import { useCallback, useEffect, useMemo, useState, useSyncExternalStore } from "react";
import { BarrageError } from "./errors.js";
import { initialState } from "./room/state.js";
import type { Client, ConnectionState, Entry, ReviewQueue, Room, RoomOptions, RoomState } from "./types.js";

/** The result of {@link useRoom}. Its functions keep their identity until the client, the room name or the options change. */
export interface RoomView<T = undefined>
  extends Pick<
    Room<T>,
    | "publish"
    | "retry"
    | "discard"
    | "older"
    | "pause"
    | "resume"
    | "join"
    | "retract"
    | "report"
    | "moderate"
    | "configure"
    | "pin"
  > {
  readonly messages: readonly Entry<T>[];
  readonly state: RoomState;
  /** The room itself, for use in effects: events, `follow`, `members`. Undefined until the component has mounted. */
  readonly room?: Room<T>;
}

/**
 * Joins a room while the component is mounted, and re-renders on changes. Options can be passed inline: the room is opened again
 * if `recent`, `keep` or `deliverRate` changes, and `decode` and `shows` are read only then. During server-side rendering it does not
 * connect and returns no messages.
 */
export function useRoom<T = undefined>(client: Client, name: string, options?: RoomOptions<T>): RoomView<T>;
/** While the name is undefined, nothing is joined and the phase is `joining`. */
export function useRoom<T = undefined>(client: Client, name: string | undefined, options?: RoomOptions<T>): RoomView<T>;
export function useRoom<T>(client: Client, name: string | undefined, options: RoomOptions<T> = {}): RoomView<T> {
  const { recent, keep, deliverRate } = options;
  // biome-ignore lint/correctness/useExhaustiveDependencies: inline options are a new object on every render.
  const store = useMemo(() => roomStore(client, name, options), [client, name, recent, keep, deliverRate]);
  return useSyncExternalStore(store.subscribe, store.current, store.initial);
}

function roomStore<T>(client: Client, name: string | undefined, options: RoomOptions<T>) {
  // Child effects run before this component subscribes, and callbacks may run after it unmounts. In both cases, the room is opened
  // just for the call.
  function withRoom<R>(call: (room: Room<T>) => Promise<R>): Promise<R> {
    if (view.room) return call(view.room);
    if (name === undefined) return unnamed();

    const room = client.room(name, options);
    const result = call(room);
    result.then(room.leave, room.leave);
    return result;
  }

  const initial: RoomView<T> = {
    messages: [],
    state: initialState,
    publish: (...args) => withRoom((room) => room.publish(...args)),
    retry: (...args) => withRoom((room) => room.retry(...args)),
    older: (...args) => withRoom((room) => room.older(...args)),
    join: (...args) => withRoom((room) => room.join(...args)),
    retract: (...args) => withRoom((room) => room.retract(...args)),
    report: (...args) => withRoom((room) => room.report(...args)),
    moderate: (...args) => withRoom((room) => room.moderate(...args)),
    configure: (...args) => withRoom((room) => room.configure(...args)),
    pin: (...args) => withRoom((room) => room.pin(...args)),
    discard: (entry) => view.room?.discard(entry),
    pause: () => view.room?.pause(),
    resume: () => view.room?.resume(),
  };
  let view = initial;

  function subscribe(changed: () => void) {
    if (name === undefined) return () => {};

    const room = client.room(name, options);
    const update = () => {
      const { messages, state } = room;
      if (view.room === room && view.messages === messages && view.state === state) return;
      view = { ...view, room, messages, state };
      changed();
    };

    const listeners = [room.on("messages", update), room.on("state", update)];
    update();
    return () => {
      view = { ...view, room: undefined };
      for (const off of listeners) off();
      room.leave();
    };
  }

  return { subscribe, current: () => view, initial: () => initial };
}

function unnamed(): Promise<never> {
  const hint = "Wait until the name is known, for example until state.can.publish is true.";
  const refused = Promise.reject(new BarrageError("not_joined", "useRoom has no room name yet", { hint, outcome: "not_sent" }));
  refused.catch(() => {}); // callers may ignore the promise
  return refused;
}

const emptyQueue: ReviewQueue = { items: [], waiting: 0 };

/** Returns the review queue, and re-renders when it changes. `room` is that of {@link useRoom}. Empty unless the user moderates. */
export function useReview<T>(room: Room<T> | undefined): ReviewQueue {
  const [last, setLast] = useState<{ room: Room<T>; queue: ReviewQueue }>();
  useEffect(() => room?.watchReview((queue) => setLast({ room, queue })), [room]);
  return last && last.room === room ? last.queue : emptyQueue;
}

const nobody: readonly string[] = [];

/** Returns the ids of the ignored users, and re-renders when they change. Empty during server-side rendering. */
export function useIgnored(client: Client): readonly string[] {
  return useSyncExternalStore(
    useCallback((changed) => client.on("ignored", changed), [client]),
    () => client.ignored,
    () => nobody,
  );
}

const idle: ConnectionState = { phase: "idle" };

/** Returns the connection state, and re-renders when it changes. */
export function useConnection(client: Client): ConnectionState {
  return useSyncExternalStore(
    useCallback((changed) => client.on("state", changed), [client]),
    () => client.state,
    () => idle,
  );
}
