// State shared by the fake server's edges: rooms, sessions and the faults that a test has injected.
import type { Message, Reconnect, Rights, RoomState, ServerFrame } from "../frames.js";
import { type Claims, readToken } from "./claims.js";
import { feedPrefix } from "./names.js";
import type { Orders } from "./orders.js";
import type { Command } from "./read.js";
import type { Closing, Refusal } from "./refusal.js";
import { type Role, Room, type User, view } from "./room.js";
import type { Wire } from "./socket.js";

/** A command that a client has sent. */
export interface Sent {
  readonly command: Command | "unknown";
  /** The command's fields, as described in docs/reference/protocol.md. */
  readonly body: any;
  /** The user id, once the client has connected. */
  readonly user?: string | undefined;
  readonly endpoint: string;
  /** Unix milliseconds. */
  readonly at: number;
}

export interface Settings {
  verify?: ((token: string) => Claims) | undefined;
  filter?: ((text: string, room: string, user: string) => Verdict | undefined) | undefined;
  endpoints?: readonly string[] | undefined;
  regions?: Readonly<Record<string, string>> | undefined;
  heartbeat?: number | undefined;
  outstanding: number;
  rooms: number;
  connections: number;
}

export type Verdict = "block" | "hold" | "shadow" | { mask: string };

/** How many commands `sent` keeps. */
const maxSent = 10_000;

/** The maximum number of messages in a batch. */
export const maxBatch = 100;

/** A connection, as the service and the command handlers see it. */
export interface Session {
  readonly service: Service;
  readonly wire: Wire;
  readonly user: User | undefined;
  readonly rooms: Set<Room>;
  /** The rooms whose reactions the client is watching. */
  readonly watched: Set<Room>;
  /** The rooms in which the client accepts samples, with its chosen rate or 0. */
  readonly samples: Map<string, number>;
  readonly orders: Orders;
  /** The number of publishes awaiting a reply. */
  readonly inFlight: number;
  /** Frames to send after the next reply. */
  readonly afterReply: ServerFrame[];
  send(frame: ServerFrame): void;
  depart(room: Room): void;
  /** Sends a close frame and closes the connection. */
  end(last: Closing): void;
  cut(): void;
  freeze(): void;
  /** Expires the session's token now. */
  expireToken(): void;
}

export class Service {
  latency = 0;
  readonly sessions = new Set<Session>();
  readonly sent: Sent[] = [];
  readonly dials: string[] = [];
  /** Endpoints that are down or draining, and where the draining ones redirect clients. */
  readonly away = new Map<string, Reconnect | "down">();
  /** The user for each resume token. */
  readonly resumes = new Map<string, string>();
  readonly expiredTokens = new Set<string>();
  readonly refusals: { command: Command; reply: Refusal | Closing }[] = [];
  /** The commands whose next reply is lost, because the connection drops. */
  readonly losses: Command[] = [];
  /** For each kind of command that the test has paused, the commands that wait. */
  readonly gates = new Map<Command, (() => void)[]>();
  readonly listeners = new Set<(sent: Sent) => void>();
  private readonly rooms = new Map<string, Room>();
  private count = 0;

  constructor(readonly settings: Settings) {}

  /** Returns a new unique number, for the ids of epochs, sessions and guests. */
  next(): number {
    return ++this.count;
  }

  claims(token: string): Claims {
    return (this.settings.verify ?? readToken)(token);
  }

  room(name: string): Room {
    let room = this.rooms.get(name);
    if (!room) {
      room = new Room(name, this.next().toString(36));
      this.rooms.set(name, room);
    }
    return room;
  }

  role(user: User, room: Room): Role {
    const { role, mute } = this.rights(user, room);
    return mute ? "muted" : (role as Role);
  }

  /** A role in the room gives its rights whatever the token says. */
  onlyReads(user: User, room: Room): boolean {
    return !!user.readOnly && !this.moderates(user.id, room);
  }

  rights(user: User, room: Room): Rights {
    if (room.name.startsWith(feedPrefix)) {
      return { role: this.rights(user, this.room(room.name.slice(feedPrefix.length))).role, can: ["history", "members"] };
    }

    if (this.onlyReads(user, room)) return { role: "member", can: ["history", "report"] };

    const moderates = this.moderates(user.id, room);
    const mute = room.sanctionOf(user, "mute");
    const can = [...(mute ? [] : ["publish", "react"]), "history", "members", ...(moderates ? ["moderate"] : [])];
    can.push("report", ...(room.retractOwn ? ["retract_own"] : []));
    return { role: moderates ? room.roleOf(user.id) : "member", can, mute };
  }

  /** The room's state as the user sees it. */
  state(user: User, room: Room): RoomState {
    return { ...room.state, review: this.moderates(user.id, room) && room.queueVersion ? room.review : undefined };
  }

  /** Sends the room's state with their rights to all members, or to one user. */
  tellState(room: Room, only?: string): void {
    for (const session of this.members(room)) {
      const { user } = session;
      if (user && (only === undefined || user.id === only))
        session.send({ room: { ...this.state(user, room), role: this.role(user, room), rights: this.rights(user, room) } });
    }
  }

  moderates(user: string, room: Room): boolean {
    return room.moderatedBy(user);
  }

  /** Records a client's command in `sent`, and notifies the tests that wait for it. */
  note(sent: Sent): void {
    this.sent.push(sent);
    if (this.sent.length > maxSent) this.sent.shift();
    for (const listener of [...this.listeners]) listener(sent);
  }

  members(room: Room): Session[] {
    return [...this.sessions].filter((session) => session.rooms.has(room));
  }

  /** Sends a frame to everyone in a room, or to one user in it. */
  broadcast(room: Room, frame: ServerFrame, user?: string): void {
    for (const session of this.members(room)) if (user === undefined || session.user?.id === user) session.send(frame);
  }

  deliver(room: Room, messages: Message[]): void {
    for (const session of this.members(room)) {
      const id = session.user?.id ?? "";
      const seen = messages.map((m) => view(m, id, this.moderates(id, room)));
      session.send({ batch: { room: room.name, epoch: room.epoch, messages: seen } });
    }
  }

  presence(room: Room, change: "joined" | "left", user: User, except?: Session): void {
    const members = this.members(room);
    const { id, name, profile } = user;
    for (const session of members) {
      if (session !== except)
        session.send({
          presence: { room: room.name, members: members.length, [change]: [{ user: id, name, profile, sessions: 1 }] },
        });
    }
  }

  /** Removes a user from a room and sends the reason. */
  expel(room: Room, user: string, sanction: { until_ms?: number; reason: string; code?: number }): void {
    for (const session of this.members(room).filter((session) => session.user?.id === user)) {
      session.depart(room);
      session.send({ sanction: { room: room.name, action: "ban", ...sanction } });
    }
  }

  /** Takes the injected error for the next command of this kind, if any. */
  refusal(command: Command): Refusal | Closing | undefined {
    const at = this.refusals.findIndex((r) => r.command === command);
    return at < 0 ? undefined : this.refusals.splice(at, 1)[0]?.reply;
  }

  /** Whether the test has asked to lose the reply to this command. Each such request applies once. */
  loses(command: Command): boolean {
    const at = this.losses.indexOf(command);
    if (at >= 0) this.losses.splice(at, 1);
    return at >= 0;
  }
}
