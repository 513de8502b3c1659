// A Barrage server for the tests of applications: in the same process, without a network.
import type { Code } from "./codes.js";
import type { Message as Stored, ServerFrame } from "./frames.js";
import type { Claims } from "./testing/claims.js";
import { retract, type SanctionOf, sanction, slow } from "./testing/moderate.js";
import { addReactions } from "./testing/reactions.js";
import type { Command } from "./testing/read.js";
import { closing, numberOf, refusal } from "./testing/refusal.js";
import type { Role, Room, User } from "./testing/room.js";
import { type Sent, Service, type Verdict } from "./testing/service.js";
import { socketClass } from "./testing/socket.js";
import type { Draft, WebSocketLike } from "./types.js";

export type { Claims, Command, Role, Sent, Stored, User, Verdict };

export interface ServerOptions {
  /**
   * Who a token belongs to; throw, and it is not accepted. By default a JSON Web Token says it by itself, whoever signed it,
   * and any other token is the id of the user: `ada`, or `ada/2` for another one of hers. Without a token one is a guest.
   */
  verify?: (token: string) => Claims;
  /** What becomes of a message before it is published. */
  filter?: (text: string, room: string, user: string) => Verdict | undefined;
  /** Endpoints that clients are told of. */
  endpoints?: readonly string[];
  /** Region of an endpoint. Default `local`. */
  regions?: Readonly<Record<string, string>>;
  /**
   * Milliseconds of silence until a heartbeat comes: 25000 on a real server. By default there is none, so that
   * `runAllTimers()` and the like come to an end.
   */
  heartbeat?: number;
  /** Unanswered publishes of a connection. Default 1024. */
  outstanding?: number;
  /** Rooms of a connection. Default 256. */
  rooms?: number;
  /** Connections of a user. Default 20. */
  connections?: number;
}

export interface FakeServer {
  /** For {@link ClientOptions.WebSocket}. Each address that ends in `/v1/ws` is an edge. */
  readonly WebSocket: WebSocketLike;
  room(name: string): FakeRoom;
  /** What clients have sent, oldest first: the last 10,000 commands. */
  readonly sent: readonly Sent[];
  /** The next command of this kind that comes from now on. */
  next(command: Command): Promise<Sent>;
  /** Endpoints of the connections that there are. */
  readonly connections: readonly string[];
  /** Every address that was tried, in order. */
  readonly dials: readonly string[];
  /** Milliseconds that everything takes which the server says. */
  latency: number;

  /** Refuses the next command of this kind, or the next few. One that refuses `connect` is the code of a close. */
  refuse(command: Command, code: Code | number, options?: { times?: number; retryAfter?: number; message?: string }): void;
  /** Commands of this kind wait from now on, until the function that it returns is called. */
  hold(command: Command): () => void;
  /** Carries the next command of this kind out, and breaks the connection before the answer. */
  lose(command: Command): void;

  /** Breaks all connections, or those to one endpoint. */
  cut(endpoint?: string): void;
  /** Breaks connections and takes no new ones, until `up()`. */
  down(endpoint: string): void;
  up(endpoint: string): void;
  /** The connections that there are stay, and nothing comes or goes on them, as when a phone has lost its network. */
  freeze(endpoint?: string): void;
  /** Asks clients to move to other endpoints, and takes no new ones until `up()`. */
  drain(endpoint: string, to?: readonly string[], within?: number): void;
  /** Ends all connections with a close code. */
  close(code: Code | number, message?: string): void;
  /** The tokens with which a user is connected expire now: it needs another one. */
  expire(user: string): void;
  /** Sends a frame as it is to everybody, or to one user. */
  push(frame: ServerFrame, user?: string): void;
}

export interface FakeRoom {
  /** The log, as moderators see it. */
  readonly messages: readonly Stored[];
  readonly epoch: string;
  /** Ids of the users who are in the room. */
  readonly members: readonly string[];
  /** Publishes a message as somebody else, and returns its seq. */
  publish(message: string | Draft, by?: string | User): number;
  /** Takes a message back, as a moderator does. */
  retract(seq: number, reason?: string): number;
  /** Without `for`, in milliseconds, until it is lifted. */
  sanction(action: SanctionOf, user: string, options?: { for?: number; reason?: string }): void;
  /** Milliseconds between two messages of a user. */
  slow(ms: number): void;
  /** The `deliver_rate` of its policy: of the messages that are published at one moment, viewers get so many. 0: all. */
  deliverRate(rate: 0 | 5 | 10 | 20 | 50): void;
  /** Others react. A new kind is allowed from then on, also with a count of 0. */
  react(kind: string, count?: number): void;
  /** Gives a user a role. */
  role(user: string, role: Role): void;
  /** The rights of a user end: it may not be here any more. `admit` gives them back. */
  revoke(user: string): void;
  admit(user: string): void;
  /** History no longer holds what is before this seq. */
  trim(first: number): void;
  /** So many messages are published that those who are connected do not get: they are told of a gap. */
  skip(count: number): void;
  /** The room is made anew, and counts from 1 again. */
  renew(): void;
}

const somebody = "somebody";

export function createServer(options: ServerOptions = {}): FakeServer {
  const service = new Service({ outstanding: 1024, rooms: 256, connections: 20, ...options, ...normal(options) });
  const at = (endpoint?: string) =>
    [...service.sessions].filter((s) => endpoint === undefined || s.wire.url.href === href(endpoint));
  return {
    WebSocket: socketClass(service),
    room: (name) => fakeRoom(service, service.room(name)),
    sent: service.sent,
    dials: service.dials,
    get connections() {
      return at().map((s) => s.wire.url.href);
    },
    get latency() {
      return service.latency;
    },
    set latency(ms) {
      service.latency = ms;
    },
    next: (command) =>
      new Promise((done) => {
        const listen = (sent: Sent) => {
          if (sent.command !== command) return;
          service.listeners.delete(listen);
          done(sent);
        };
        service.listeners.add(listen);
      }),

    refuse(command, code, { times = 1, retryAfter = 0, message = "refused by the test" } = {}) {
      const reply =
        command === "connect"
          ? closing(numberOf(code, "close"), message)
          : refusal(numberOf(code, "error"), message, { retry_after_ms: retryAfter });
      for (let i = 0; i < times; i++) service.refusals.push({ command, reply });
    },
    hold(command) {
      const waiting = service.gates.get(command) ?? [];
      service.gates.set(command, waiting);
      return () => {
        service.gates.delete(command);
        for (const go of waiting.splice(0)) go();
      };
    },
    lose: (command) => void service.losses.push(command),

    cut: (endpoint) => {
      for (const s of at(endpoint)) s.cut();
    },
    down(endpoint) {
      service.away.set(href(endpoint), "down");
      for (const s of at(endpoint)) s.cut();
    },
    up: (endpoint) => void service.away.delete(href(endpoint)),
    freeze: (endpoint) => {
      for (const s of at(endpoint)) s.freeze();
    },
    drain(endpoint, to = [], within = 0) {
      const reconnect = { reason: "draining", wait_max_ms: within, endpoints: [...to] };
      service.away.set(href(endpoint), reconnect);
      for (const s of at(endpoint)) s.send({ reconnect });
    },
    close: (code, message = "closed by the test") => {
      for (const s of at()) s.end(closing(numberOf(code, "close"), message));
    },
    expire: (user) => {
      for (const s of at().filter((s) => s.user?.id === user)) s.expired();
    },
    push: (frame, user) => {
      for (const s of at()) if (user === undefined || s.user?.id === user) s.send(frame);
    },
  };
}

function fakeRoom(service: Service, room: Room): FakeRoom {
  return {
    get messages() {
      return [...room.log];
    },
    get epoch() {
      return room.epoch;
    },
    get members() {
      return [...new Set(service.members(room).map((s) => s.user?.id ?? ""))];
    },
    publish(message, by = somebody) {
      const { text = "", kind = "", data } = typeof message === "string" ? { text: message } : message;
      const { id, name = "" } = typeof by === "string" ? { id: by } : by;
      const stored: Stored = { sender: id, name, kind, text };
      if (data) stored.data = btoa(String.fromCharCode(...data));
      const full = room.append(stored);
      service.deliver(room, [full]);
      return full.seq ?? 0;
    },
    retract: (seq, reason = "") => retract(service, room, seq, { id: somebody }, reason),
    sanction: (action, user, { for: ms = 0, reason = "" } = {}) => void sanction(service, room, action, user, ms, reason),
    slow: (ms) => slow(service, room, ms),
    deliverRate(rate) {
      room.deliverRate = rate;
    },
    react: (kind, count = 1) => addReactions(service, room, kind, count),
    role(user, role) {
      const was = service.role(user, room);
      room.roles.set(user, role);
      if (was === role) return;
      const action = role === "muted" ? "mute" : was === "muted" ? "unmute" : "";
      const because = action === "mute" ? { reason: "your role does not allow it", code: 121 } : {};
      if (action) service.tell(room, { sanction: { room: room.name, action, ...because } }, user);
      service.tell(room, { room: { ...room.state, role } }, user);
    },
    revoke(user) {
      room.closedTo.add(user);
      service.expel(room, user, { reason: "your rights do not allow it any more", code: 121 });
    },
    admit: (user) => void room.closedTo.delete(user),
    trim: (first) => room.trim(first),
    skip(count) {
      const first = room.head + 1;
      for (let i = 0; i < count; i++) room.append({ sender: somebody, text: `missed ${first + i}` });
      service.tell(room, { gap: { room: room.name, first, last: room.head, reason: "slow", epoch: room.epoch } });
    },
    renew() {
      const first = room.head + 1;
      room.renew(service.next().toString(36));
      service.tell(room, { gap: { room: room.name, first, reason: "epoch", epoch: room.epoch } });
    },
  };
}

/** Endpoints as connections have them. */
function normal({ endpoints = [], regions = {} }: ServerOptions) {
  return {
    endpoints: endpoints.map(href),
    regions: Object.fromEntries(Object.entries(regions).map(([endpoint, region]) => [href(endpoint), region])),
  };
}

function href(endpoint: string): string {
  return new URL(endpoint).href;
}
