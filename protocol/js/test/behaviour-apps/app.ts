// What the player of the behaviour vectors needs from an application.
import type { RoomOptions, WebSocketLike } from "@barrage-im/client";

export interface Setup {
  endpoints: string[];
  /** Milliseconds after which a publish is given up. */
  timeout: number;
  token(): string;
  /** Reports an event, in the terms of a `sees` line. */
  see(what: string, has: object): void;
  WebSocket: WebSocketLike;
}

/** An `app` line. Each action has only some of the members. */
export interface Action {
  app: string;
  room: string;
  as: string;
  text: string;
  kind: string;
  seq: number;
  reason: string;
  user: string;
  on: boolean;
  recent?: number;
  deliver_rate?: RoomOptions<undefined>["deliverRate"];
  key?: string;
  reply_to?: number;
  traceparent?: string;
}

export interface App {
  act(action: Action): void;
  /** The messages of a room that are on screen. */
  shown(room: string): readonly { seq: number; epoch: string }[];
  close(): void;
}
