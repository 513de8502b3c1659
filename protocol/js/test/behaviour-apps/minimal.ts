// A client that follows only the "must" rows of docs/reference/client-authors.md, and has no optional feature. It has one
// connection at a time, and one publish in flight for each room. If it fails a vector without `needs`, that vector asks too much.
import type { SocketLike } from "@barrage-im/client";
import type * as wire from "../../src/frames.ts";
import type { Action, App, Setup } from "./app.ts";

type Shown = wire.Message & { seq: number; epoch: string };

interface Room {
  name: string;
  recent?: number;
  epoch?: string;
  seq?: number;
  shown: Shown[];
  /** The name of the error with which the room was lost. */
  lost?: string;
  outbox: { as: string; text: string; key: string; wasSent: boolean }[];
  /** The last number that was used up on this connection. */
  order: number;
  isPublishing: boolean;
}

const maxTextBytes = 32_768;
const connectTimeout = 10_000;
const stableAfter = 10_000;

const between = (low = 0, high = 0) => low + Math.random() * (high - low);
const isTemporary = ({ code = 0 }: wire.Error) => code >= 200;

export class MinimalClient implements App {
  private readonly setup: Setup;
  private readonly rooms = new Map<string, Room>();
  private endpoints: string[];
  private socket?: SocketLike;
  private isConnected = false;
  /** The reply to the latest `connect`. */
  private hello?: wire.Connected;
  private readonly replies = new Map<number, (reply: wire.ServerFrame) => void>();
  private lastId = 0;
  private failures = 0;
  private clockOffset = 0;
  private silence?: ReturnType<typeof setTimeout>;

  constructor(setup: Setup) {
    this.setup = setup;
    this.endpoints = setup.endpoints;
    this.connect();
  }

  act({ app, room: name, recent, as, text }: Action): void {
    if (app === "join") {
      const room: Room = { name, recent, shown: [], outbox: [], order: 0, isPublishing: false };
      this.rooms.set(name, room);
      this.join(room);
    } else if (app === "leave") {
      this.rooms.delete(name);
      if (this.isConnected) this.send({ leave: { room: name } });
    } else if (app === "publish") this.publish(this.rooms.get(name) as Room, as, text);
    else throw Error(`${app} is an optional feature`);
  }

  shown(room: string): Shown[] {
    return this.rooms.get(room)?.shown ?? [];
  }

  close(): void {
    const { socket } = this;
    this.socket = undefined;
    this.isConnected = false;
    this.replies.clear();
    socket?.close();
  }

  /** Whether a retraction removes a message that is on screen. */
  protected removes({ retracts, purge }: wire.Message, shown: Shown): boolean {
    return shown.seq === retracts || purge === "*" || purge === shown.sender;
  }

  private connect(token = this.setup.token()): void {
    this.close();
    const socket = new this.setup.WebSocket(this.endpoints[0] as string, "barrage.v1.json");
    this.socket = socket;
    this.later(connectTimeout, () => this.isConnected || this.reconnect());

    socket.onopen = () => this.send({ connect: { token, resume: this.hello?.resume } }, (reply) => this.connected(reply));
    socket.onclose = () => socket === this.socket && this.reconnect();
    socket.onmessage = ({ data }) => {
      for (const line of `${data}`.split("\n")) if (line && socket === this.socket) this.receive(JSON.parse(line));
    };
  }

  /** Connects to the next endpoint, or to the one that the server names, after a backoff. */
  private reconnect({ endpoints = [], wait_min_ms, wait_max_ms }: wire.Reconnect = {}): void {
    this.close();
    this.endpoints = [...new Set([...endpoints, ...this.endpoints.slice(1), ...this.endpoints])];

    const backoff = between(0, Math.min(30_000, 100 * 2 ** this.failures++));
    setTimeout(() => this.connect(), Math.max(backoff, between(wait_min_ms, wait_max_ms)));
  }

  private connected({ connected: hello = {} }: wire.ServerFrame): void {
    const userChanged = this.hello && this.hello.user !== hello.user;
    this.hello = hello;
    this.isConnected = true;
    this.endpoints = [...new Set([...this.endpoints, ...(hello.endpoints ?? [])])];
    this.clockOffset = (hello.time_ms ?? 0) - Date.now();
    this.scheduleRefresh(hello.expires_ms);
    this.later(stableAfter, () => {
      this.failures = 0;
    });

    for (const room of this.rooms.values()) {
      if (userChanged) {
        for (const message of [...room.outbox]) this.giveUp(room, message, "user_changed");
        Object.assign(room, { epoch: undefined, seq: undefined, shown: [] });
        this.setup.see("reset", { room: room.name });
      }
      room.order = 0;
      room.isPublishing = false;
      this.join(room);
      this.flush(room);
    }
  }

  private scheduleRefresh(expires?: number): void {
    if (expires) this.later(between(0.65, 0.8) * (expires - this.clockOffset - Date.now()), () => this.refresh());
  }

  private refresh(): void {
    const token = this.setup.token();
    this.send({ refresh: { token } }, ({ error, refreshed }) => {
      if (error?.other_user) this.connect(token);
      else if (error) this.later(between(1000, 15_000), () => this.refresh());
      else this.scheduleRefresh(refreshed?.expires_ms);
    });
  }

  private receive(frame: wire.ServerFrame): void {
    const { id = 0, close, reconnect, heartbeat, batch, gap, sanction } = frame;
    this.replies.get(id)?.(frame);
    this.replies.delete(id);

    if (close && (close.code ?? 0) >= 4300) {
      this.close();
      this.setup.see("closed", { code: close.name });
    } else if (close || reconnect) this.reconnect(close?.reconnect ?? reconnect);

    if (heartbeat) this.socket?.send('{"heartbeat_ack":{}}');
    const policy = this.hello?.heartbeat;
    if (policy) {
      policy.interval_ms = heartbeat?.interval_ms ?? policy.interval_ms;
      clearTimeout(this.silence);
      this.silence = this.later((policy.interval_ms ?? 0) + 2 * (policy.timeout_ms ?? 0), () => this.reconnect());
    }

    const room = this.rooms.get((batch ?? gap ?? sanction)?.room ?? "");
    if (room && batch) this.read(room, batch.messages);
    if (room && gap) this.skip(room, gap);
    if (room && sanction?.action === "ban") this.lose(room, sanction.code === 121 && !sanction.until_ms ? "forbidden" : "banned");
  }

  private join(room: Room): void {
    if (!this.isConnected || room.lost || this.rooms.get(room.name) !== room) return;

    const from = room.seq === undefined ? { recent: room.recent } : { epoch: room.epoch, since: room.seq };
    this.send({ join: { room: room.name, ...from } }, ({ error, joined = {} }) => {
      if (error?.name === "future") {
        Object.assign(room, { seq: undefined, shown: [] });
        return this.join(room);
      }
      if (error && isTemporary(error))
        return this.later((error.retry_after_ms ?? 1000) + between(0, 1000), () => this.join(room));
      if (error) return this.lose(room, error.name);

      const { epoch, gap, recovered, head = 0, messages = [] } = joined;
      const firstSeq = messages[0]?.seq;
      if (gap) this.skip(room, gap);
      room.epoch = epoch;
      if (!recovered) room.seq = firstSeq ? firstSeq - 1 : (gap?.last ?? head);
      this.read(room, messages);
    });
  }

  private lose(room: Room, code?: string): void {
    room.lost = code;
    this.setup.see("lost", { room: room.name, code });
  }

  private read(room: Room, messages: wire.Message[] = []): void {
    for (const message of messages) {
      const seq = message.seq ?? 0;
      const next = (room.seq ?? 0) + 1;
      if (seq < next) continue;
      if (seq > next) return this.reconnect();

      room.seq = seq;
      if (message.retracts) room.shown = room.shown.filter((shown) => !this.removes(message, shown));
      else if (!message.gone) {
        const shown = { ...message, seq, epoch: room.epoch ?? "" };
        room.shown.push(shown);
        this.setup.see("message", shown);
      }
    }
  }

  private skip(room: Room, gap: wire.Gap): void {
    if (gap.reason === "epoch" || gap.reason === "trimmed") room.shown = [];
    room.epoch = gap.epoch;
    room.seq = gap.last ?? 0;
    this.setup.see("gap", gap);
  }

  private publish(room: Room, as: string, text: string): void {
    const refusal = new TextEncoder().encode(text).length > maxTextBytes ? "too_large" : room.lost;
    if (refusal) return this.setup.see("refused", { publish: as, code: refusal, outcome: "not_sent" });

    const message = { as, text, key: crypto.randomUUID(), wasSent: false };
    room.outbox.push(message);
    setTimeout(() => this.giveUp(room, message, "publish_timeout"), this.setup.timeout);
    this.flush(room);
  }

  private giveUp(room: Room, message: Room["outbox"][number], code: string): void {
    if (!room.outbox.includes(message)) return;
    room.outbox = room.outbox.filter((other) => other !== message);
    this.setup.see("refused", { publish: message.as, code, outcome: message.wasSent ? "unknown" : "not_sent" });
  }

  private flush(room: Room): void {
    const [message] = room.outbox;
    if (!message || !this.isConnected || room.isPublishing) return;

    const sendNext = () => {
      room.isPublishing = false;
      this.flush(room);
    };
    room.isPublishing = true;
    message.wasSent = true;
    this.send({ publish: { room: room.name, key: message.key, text: message.text, order: room.order + 1 } }, (reply) => {
      const { error, published } = reply;
      if (error && isTemporary(error)) return this.later((error.retry_after_ms ?? 1000) + between(0, 500), sendNext);

      room.order++;
      if (room.outbox[0] === message) {
        room.outbox.shift();
        if (error) this.setup.see("refused", { publish: message.as, code: error.name, seq: error.seq, outcome: "refused" });
        else this.setup.see("accepted", { publish: message.as, ...published });
      }
      sendNext();
    });
  }

  private send(command: wire.ClientFrame, onReply?: (reply: wire.ServerFrame) => void): void {
    const id = ++this.lastId;
    if (onReply) this.replies.set(id, onReply);
    this.socket?.send(JSON.stringify({ id, ...command }));
  }

  /** Calls a function after a delay, unless the connection has ended by then. */
  private later(ms: number, call: () => void) {
    const { socket } = this;
    return setTimeout(() => socket && socket === this.socket && call(), ms);
  }
}

/** Knows retractions, but not purges. The vectors must notice that. */
export class NaiveClient extends MinimalClient {
  protected override removes({ retracts }: wire.Message, shown: Shown): boolean {
    return shown.seq === retracts;
  }
}
