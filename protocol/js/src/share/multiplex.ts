// Multiplexes several tabs over one server connection. Each tab speaks the full protocol, so replies that the server cannot send
// to each tab separately are generated here.
import { numberOf } from "../errors.js";
import type * as wire from "../frames.js";
import { ServerClock } from "../server-clock.js";
import type { SocketLike } from "../types.js";
import { JoinedRoom } from "./room.js";

type Answer = (reply: wire.ServerFrame) => void;

/** The WebSocket status of a connection that broke. */
export const abnormalClosure = 1006;

/** The connection is dead if nothing arrives within this many milliseconds of a ping. */
const pingTimeout = 3000;
/** Extra messages requested when resuming a room, for tabs that are opened later. */
const resumeBacklog = 100;

export class Multiplexer {
  private readonly tabs = new Set<string>();
  private readonly rooms = new Map<string, JoinedRoom>();
  /** For each room whose join is in flight: what to do after the reply. */
  private readonly joining = new Map<string, (() => void)[]>();
  private readonly answers = new Map<number | undefined, Answer | undefined>();
  /** What tabs did before the handshake completed. */
  private readonly earlyActions: (() => void)[] = [];
  /** The joins that the own tab has sent behind `connect`. Undefined once the socket is open. */
  private earlyJoins?: (() => void)[] = [];
  private hello?: wire.Connected;
  private readonly serverClock = new ServerClock();
  private lastId: number;
  private receivedCount = 0;
  /** The edge has said that core does not serve it. */
  private isEdgeWithoutCore = false;

  /**
   * Connects on behalf of the tab `own`, using its connect frame. `forward` sends a frame to tabs. The caller sets
   * `socket.onclose`, which is also called when the connection is found dead.
   */
  constructor(
    private readonly socket: SocketLike,
    private readonly own: string,
    connect: string,
    private readonly forward: (tabs: string[], frame: string) => void,
  ) {
    this.lastId = JSON.parse(connect).id;
    socket.onopen = () => {
      socket.send(connect);
      // Joins directly behind `connect` save a round trip.
      for (const join of this.earlyJoins ?? []) join();
      this.earlyJoins = undefined;
    };
    socket.onmessage = ({ data }) => {
      this.receivedCount++;
      for (const line of `${data}`.split("\n")) if (line) this.fromServer(line);
    };
    this.fromTab(own, connect);
  }

  fromTab(tab: string, text: string): void {
    const frame: wire.ClientFrame = JSON.parse(text);
    const act = () => this.command(tab, frame);

    if (this.hello) act();
    else if (frame.join && tab === this.own && this.earlyJoins) this.earlyJoins.push(act);
    else this.earlyActions.push(act);
  }

  /** Whether a tab with this connect frame is looking for a better connection than this one. */
  declines(connect: string): boolean {
    const frame: wire.ClientFrame = JSON.parse(connect);
    return this.isEdgeWithoutCore && frame.connect?.if_cut_off === "refuse";
  }

  tabClosed(tab: string): void {
    if (!this.hello) return void this.earlyActions.push(() => this.tabClosed(tab));
    this.tabs.delete(tab);
    for (const [name, room] of this.rooms) if (room.tabs.has(tab)) this.leave(tab, name);
  }

  private command(tab: string, frame: wire.ClientFrame): void {
    const answer: Answer = (reply) => this.forward([tab], JSON.stringify({ ...reply, id: frame.id }));
    if (frame.connect) return this.greet(tab, frame.connect, answer);
    if (frame.join) return this.join(tab, frame.join, answer);
    if (!this.tabs.has(tab) || frame.heartbeat_ack) return;

    if (frame.leave) this.leave(tab, frame.leave.room ?? "", answer);
    // It is safe for the server to treat a background app as foreground, but not the reverse.
    else if (frame.heartbeat_mode?.background) answer({ heartbeat_policy: {} });
    else this.passToServer(frame, answer);
  }

  private greet(tab: string, connect: wire.Connect, answer: Answer): void {
    if (this.tabs.has(tab)) return; // a tab repeats its greeting when it hears of a new owner

    // Tabs cannot share an order counter, so each sends one publish at a time.
    const limits = { ...this.hello?.limits, outstanding: 1 };
    answer({ connected: { ...this.hello, time_ms: this.serverClock.now(), limits } });
    this.tabs.add(tab);
    // A tab in the foreground switches the whole connection to foreground mode, which an empty `heartbeat_mode` means.
    if (!connect.heartbeat?.background) this.request({ heartbeat_mode: {} });
  }

  private passToServer(frame: wire.ClientFrame, answer: Answer): void {
    // Each tab numbers its publishes separately, so their order numbers would collide on the shared connection.
    delete frame.publish?.order;
    this.request(frame, (reply) => {
      if (reply.refreshed) this.hello = { ...this.hello, expires_ms: reply.refreshed.expires_ms };
      answer(reply);
    });

    if (!frame.ping) return;
    const receivedAtPing = this.receivedCount;
    setTimeout(() => {
      if (this.receivedCount === receivedAtPing) this.socket.onclose?.({ code: abnormalClosure, reason: "" });
    }, pingTimeout);
  }

  private join(tab: string, join: wire.Join, answer: Answer): void {
    if (this.hello && !this.tabs.has(tab)) return; // before the handshake, no tab is listed yet

    const name = join.room ?? "";
    const room = this.rooms.get(name);
    const waiting = this.joining.get(name);
    if (waiting) waiting.push(() => this.join(tab, join, answer));
    else if (!room) this.joinFirst(tab, join, answer);
    else if (room.tabs.has(tab)) answer({ error: { code: numberOf("already_joined"), name: "already_joined" } });
    else {
      room.tabs.add(tab);
      answer({ joined: room.replyTo(join) });
    }
  }

  private joinFirst(tab: string, join: wire.Join, answer: Answer): void {
    const name = join.room ?? "";
    const since = join.since === undefined ? undefined : Math.max(0, join.since - resumeBacklog);
    const waiting: (() => void)[] = [];
    this.joining.set(name, waiting);

    this.request({ join: { ...join, since } }, (reply) => {
      this.joining.delete(name);
      if (reply.joined) {
        this.rooms.set(name, new JoinedRoom(reply.joined, since));
        // The room is now known, so `join` adds this tab and answers it like any later tab.
        this.join(tab, join, answer);
      } else answer(reply);

      for (const retry of waiting) retry();
      if (this.rooms.get(name)?.tabs.size === 0) this.leave(tab, name); // the tab has closed
    });
  }

  private leave(tab: string, name: string, answer?: Answer): void {
    const room = this.rooms.get(name);
    room?.tabs.delete(tab);
    // The connection stays in the room while other tabs need it.
    if (room?.tabs.size || this.joining.has(name)) return answer?.({ left: { room: name } });

    this.rooms.delete(name);
    this.request({ leave: { room: name } }, answer);
  }

  private request(command: wire.ClientFrame, answer?: Answer): void {
    const id = ++this.lastId;
    this.answers.set(id, answer);
    this.socket.send(JSON.stringify({ ...command, id }));
  }

  private fromServer(line: string): void {
    const frame: wire.ServerFrame = JSON.parse(line);
    this.serverClock.set((frame.connected ?? frame.pong)?.time_ms);

    if (frame.connected && !this.hello) {
      this.hello = frame.connected;
      for (const act of this.earlyActions.splice(0)) act();
    } else if (!this.hello) {
      this.forward([this.own], line); // the error of this tab's token may not apply to the tokens of other tabs
    } else if (this.answers.has(frame.id)) {
      const answer = this.answers.get(frame.id);
      this.answers.delete(frame.id);
      answer?.(frame);
    } else this.push(frame, line);
  }

  private push(frame: wire.ServerFrame, line: string): void {
    const name = (frame.batch ?? frame.gap ?? frame.presence ?? frame.room ?? frame.sanction ?? frame.denied)?.room;
    if (!name) {
      this.isEdgeWithoutCore ||= frame.reconnect?.reason === "unavailable";
      if (frame.features) this.hello = { ...this.hello, features: frame.features.features };
      // No late_ms: each tab sees only its own frames, so none can measure it.
      if (frame.heartbeat) this.socket.send(JSON.stringify({ heartbeat_ack: { seq: frame.heartbeat.seq } }));
      return this.forward([...this.tabs], line);
    }

    const room = this.rooms.get(name);
    if (!room) return;
    room.apply(frame);
    this.forward([...room.tabs], line);
    if (frame.sanction?.action === "ban") this.rooms.delete(name);
  }
}
