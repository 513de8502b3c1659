"use client";
// React hooks for rooms and the connection state.
import { useCallback, useMemo, useSyncExternalStore } from "react";
import { maxMessage } from "./limits.js";
import type { Client, ConnectionState, Entry, Room, RoomOptions, RoomState } from "./types.js";

/** The result of {@link useRoom}. Its functions keep their identity until the client or the room name changes. */
export interface RoomView<T = undefined> extends Pick<Room<T>, "publish" | "retry" | "discard" | "older"> {
  readonly messages: readonly Entry<T>[];
  readonly state: RoomState;
  /** The room itself, for use in effects: events, `follow`, `members`. Undefined until the component has mounted. */
  readonly room?: Room<T>;
}

type Method = "publish" | "retry" | "discard" | "older";

/**
 * Joins a room while the component is mounted, and re-renders on changes, at most 20 times a second. Options are read only once,
 * so they can be passed inline. During server-side rendering it does not connect and returns no messages.
 */
export function useRoom<T = undefined>(client: Client, name: string, options?: RoomOptions<T>): RoomView<T> {
  // biome-ignore lint/correctness/useExhaustiveDependencies: inline options are a new object on every render.
  const [subscribe, read, initial] = useMemo(() => store(client, name, options!), [client, name]);
  return useSyncExternalStore(subscribe, read, initial);
}

function store<T>(client: Client, name: string, options: RoomOptions<T>) {
  const open = () => client.room(name, options);
  // Child effects run before this component subscribes, and callbacks may run after it unmounts. In both cases, open the room
  // just for the call.
  const bind =
    (call: Method) =>
    (...args: unknown[]) => {
      const room = view.room ?? open();
      const result = (room[call] as (...args: unknown[]) => unknown)(...args);
      const leave = () => view.room === room || room.leave();
      Promise.resolve(result).then(leave, leave);
      return result;
    };
  const initial = {
    messages: [],
    state: { phase: "joining", members: 0, slowMode: 0, messageBytes: maxMessage },
    publish: bind("publish"),
    retry: bind("retry"),
    discard: bind("discard"),
    older: bind("older"),
  } as unknown as RoomView<T>;
  let view = initial;
  return [
    (changed: () => void) => {
      const room = open();
      const update = () => {
        const { messages, state } = room;
        if (view.room === room && view.messages === messages && view.state === state) return;
        view = { ...view, room, messages, state };
        changed();
      };
      room.on("messages", update);
      room.on("state", update);
      update();
      return () => {
        view = { ...view, room: undefined };
        room.leave();
      };
    },
    () => view,
    () => initial,
  ] as const;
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
