// What the edges of the fake server have in common: rooms, connections, and the mishaps that a test has ordered.
import type { Message, Reconnect, ServerFrame } from "../frames.js";
import { type Claims, readToken } from "./claims.js";
import type { Command } from "./read.js";
import { type Closing, closing, type Refusal } from "./refusal.js";
import { type Role, Room, type User, view } from "./room.js";
import { Session } from "./session.js";
import type { Edges, Peer, Wire } from "./socket.js";

/** A command that a client has sent. */
export interface Sent {
  readonly command: Command | "unknown";
  /** What the command holds, as docs/reference/protocol.md has it. */
  readonly body: any;
  /** The user, once it has connected. */
  readonly user?: string | undefined;
  readonly endpoint: string;
  /** Milliseconds of the time of day. */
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

/** How many commands are remembered. */
const remembered = 10_000;

export class Service implements Edges {
  latency = 0;
  readonly sessions = new Set<Session>();
  readonly sent: Sent[] = [];
  readonly dials: string[] = [];
  /** Endpoints that take nobody, and where they send those who come. */
  readonly away = new Map<string, Reconnect | "down">();
  /** Users by the session that they may resume. */
  readonly resumes = new Map<string, string>();
  readonly spent = new Set<string>();
  readonly refusals: { command: Command; reply: Refusal | Closing }[] = [];
  readonly losses: Command[] = [];
  readonly gates = new Map<Command, (() => void)[]>();
  readonly listeners = new Set<(sent: Sent) => void>();
  private readonly rooms = new Map<string, Room>();
  private count = 0;

  constructor(readonly settings: Settings) {}

  accept(wire: Wire): Peer | string | undefined {
    this.dials.push(wire.url.href);
    if (wire.url.pathname !== "/v1/ws") return `404: an edge listens at /v1/ws, not at ${wire.url.pathname}`;
    const away = this.away.get(wire.url.href);
    if (away === "down") return undefined;
    const session = new Session(this, wire);
    this.sessions.add(session);
    if (away) session.end(closing(4000, "this edge is shutting down; connect to another one", away));
    return session;
  }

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

  role(user: string, room: Room): Role {
    const role = room.roles.get(user) ?? "member";
    return role === "member" && room.sanctioned(user, "mute") ? "muted" : role;
  }

  moderates(user: string, room: Room): boolean {
    return ["owner", "moderator"].includes(this.role(user, room));
  }

  note(sent: Sent): void {
    if (this.sent.push(sent) > remembered) this.sent.shift();
    for (const listener of [...this.listeners]) listener(sent);
  }

  members(room: Room): Session[] {
    return [...this.sessions].filter((s) => s.rooms.has(room));
  }

  /** Sends a frame to those who are in a room, or to one user among them. */
  tell(room: Room, frame: ServerFrame, user?: string): void {
    for (const s of this.members(room)) if (user === undefined || s.user?.id === user) s.send(frame);
  }

  deliver(room: Room, messages: Message[]): void {
    for (const s of this.members(room)) {
      const id = s.user?.id ?? "";
      const seen = messages.map((m) => view(m, id, this.moderates(id, room)));
      s.send({ batch: { room: room.name, epoch: room.epoch, messages: seen } });
    }
  }

  presence(room: Room, change: "joined" | "left", user: User, but?: Session): void {
    const members = this.members(room);
    const { id, name } = user;
    for (const s of members) {
      if (s !== but)
        s.send({ presence: { room: room.name, members: members.length, [change]: [{ user: id, name, sessions: 1 }] } });
    }
  }

  /** Takes a user out of a room, and says why. */
  expel(room: Room, user: string, sanction: { until_ms?: number; reason: string; code?: number }): void {
    for (const s of this.members(room).filter((s) => s.user?.id === user)) {
      s.depart(room);
      s.send({ sanction: { room: room.name, action: "ban", ...sanction } });
    }
  }

  /** The refusal that a test has ordered for the next command of this kind. */
  refusal(command: Command): Refusal | Closing | undefined {
    const at = this.refusals.findIndex((r) => r.command === command);
    return at < 0 ? undefined : this.refusals.splice(at, 1)[0]?.reply;
  }

  loses(command: Command): boolean {
    const at = this.losses.indexOf(command);
    if (at >= 0) this.losses.splice(at, 1);
    return at >= 0;
  }
}
