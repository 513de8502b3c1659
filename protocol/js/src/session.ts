// One connection to an edge: sends frames and matches replies to commands.
import { type Due, now } from "./clock.js";
import { closeSocket } from "./socket.js";
import { describeFrame, type Log } from "./debug.js";
import { BarrageError, firstCloseCode, refusal, temporary } from "./errors.js";
import type * as wire from "./frames.js";
import { type Frame, type Read, read } from "./read.js";
import { defaultPingTimeout, pingAfter } from "./times.js";
import type { SocketLike, WebSocketLike } from "./types.js";

/** Receives a command's reply, error first. Called without arguments if the connection ended before the reply. */
export type Answer = (refused?: BarrageError, reply?: Frame) => void;

/** The state of publishes to one room on one connection. */
export interface Sequence {
  /** The last order number assigned. */
  order: number;
  /** How many publishes are in flight. */
  open: number;
  /** The limit of `open`. It drops to one after a temporary error, and grows by one with each reply. */
  maxOpen: number;
  /** Nothing is sent before this time. */
  pausedUntil: number;
  /** Rounds of temporary errors since the last final reply. */
  refusals: number;
}

export interface SessionOwner {
  log?: Log;
  /** The `connect` command has been sent. */
  opened(session: Session): void;
  /** Gets every frame. For a reply, it is called before the command's answer. */
  receive(session: Session, frame: Frame): void;
  ended(session: Session, error?: BarrageError, hint?: Frame["reconnect"]): void;
}

export class Session {
  endpoint = "";
  /** The edge's reply to `connect`, once it has arrived. */
  hello?: Frame["connected"];
  /** Whether the `connect` command told the edge that the app was in the background. */
  openedInBackground = false;
  /** When the handshake completed or, until then, when the socket was opened. */
  startedAt = now();
  /** When the last frame was sent or received. */
  lastAt = now();
  /** How long the connection had been idle when the last frame arrived. */
  quiet = 0;
  /** Since when the edge has been silent with replies outstanding; 0 if none are. */
  waitingSince = 0;
  /** When the edge was pinged; reset to 0 by any frame from it. */
  pingedAt = 0;
  /** When the last frame was received. */
  receivedAt = now();
  /** The state of the stall detector's ping; reset by any frame from the edge. */
  stall?: "pinged" | "timedOut";
  /** Why the client needs another session: the server has asked it to move, or its new token may be for another user. */
  leaving?: "asked" | "token";
  /** When the session ended; 0 while it is open. */
  endedAt = 0;
  /** Keyed by room name. */
  readonly sequences = new Map<string, Sequence>();
  private readonly answers = new Map<number, Answer | undefined>();
  /** The rooms whose latest `leave` has no reply yet, each with the id of that command. */
  readonly pendingLeaves = new Map<string, number>();
  private socket?: SocketLike;
  private lastId = 0;

  constructor(private readonly owner: SessionOwner) {}

  /** Connects, unless the session has already ended. */
  open(Socket: WebSocketLike | undefined, endpoint: string, connect: wire.Connect): void {
    if (this.endedAt) return;
    if (!Socket) throw new BarrageError("no_websocket", "This runtime has no WebSocket");

    this.endpoint = endpoint;
    this.openedInBackground = !!connect.heartbeat?.background;
    this.startedAt = now();
    this.owner.log?.(`connecting to ${endpoint}`);
    const socket = new Socket(endpoint, "barrage.v1.json");
    this.socket = socket;

    let opened = false;
    let cause = "";
    socket.onopen = () => {
      opened = true;
      this.send({ connect }, (refused) => refused && this.end(refused));
      this.owner.opened(this);
    };
    socket.onmessage = ({ data }) => this.receive(`${data}`);
    socket.onerror = ({ message = "" }) => {
      cause = message;
      if (!opened) this.lost(cause); // Node's built-in WebSocket fires no close event after a failed attempt
    };
    socket.onclose = ({ code, reason }) => {
      if (code >= firstCloseCode) this.end(refusal({ code, message: reason }));
      else this.lost(cause);
    };
  }

  send(command: wire.ClientFrame, answer?: Answer): void {
    // This also covers React Native, which opens sockets even if they were closed while connecting.
    if (this.endedAt) return answer?.();

    this.lastAt = now();
    // The edge replies to every command except `heartbeat_ack`, which therefore needs no id.
    const id = command.heartbeat_ack ? undefined : ++this.lastId;
    if (id) {
      this.answers.set(id, answer);
      this.waitingSince ||= this.lastAt;
    }
    this.write({ id, ...command });
  }

  leave(room: string): void {
    const id = this.lastId + 1;
    this.pendingLeaves.set(room, id);
    this.send({ leave: { room } }, () => this.pendingLeaves.get(room) === id && this.pendingLeaves.delete(room));
  }

  /** Sends a ping whose reply is not awaited, because a late one is no reason to end the session. */
  pingStalled(): void {
    this.stall = "pinged";
    this.lastAt = now();
    this.lastId++;
    this.write({ id: this.lastId, ping: {} });
  }

  ping(): void {
    this.send({ ping: {} });
    this.pingedAt = this.lastAt;
  }

  /** Pings a silent edge, and ends the session if the ping times out. */
  checkSilence(due: Due, policy: Read<wire.HeartbeatPolicy>): void {
    const { interval, timeout = defaultPingTimeout } = policy;
    // The idle time after which the edge's heartbeat is overdue.
    const watchdog = policy.watchdog ?? (interval ? interval + timeout : Infinity);

    if (!this.pingedAt) {
      const replyIsLate = this.waitingSince > 0 && due(this.waitingSince + pingAfter);
      if (replyIsLate || due(this.lastAt + watchdog)) this.ping();
    }

    if (this.pingedAt && due(this.pingedAt + timeout)) this.end(temporary("unreachable", `${this.endpoint} stopped responding`));
  }

  end(error?: BarrageError, hint?: Frame["reconnect"]): void {
    if (this.endedAt) return;

    this.endedAt = now();
    if (this.socket) this.owner.log?.(`closed the connection to ${this.endpoint}${error ? `: ${error.message}` : ""}`);
    if (this.socket) closeSocket(this.socket);

    this.owner.ended(this, error, hint);
    for (const answer of this.answers.values()) answer?.();
    this.answers.clear();
  }

  private write(frame: wire.ClientFrame): void {
    this.owner.log?.(`sent ${describeFrame(frame)}`);
    this.socket?.send(JSON.stringify(frame));
  }

  private lost(cause: string): void {
    const what = this.hello ? `The connection to ${this.endpoint} was lost` : `Cannot connect to ${this.endpoint}`;
    this.end(temporary("unreachable", cause ? `${what}: ${cause}` : what));
  }

  private receive(text: string): void {
    if (this.endedAt) return;

    this.quiet = now() - this.lastAt;
    this.lastAt = now();
    this.receivedAt = this.lastAt;
    this.pingedAt = 0;
    this.stall = undefined;
    if (this.waitingSince) this.waitingSince = this.lastAt;

    for (const line of text.split("\n")) if (line && !this.endedAt) this.receiveLine(line);
  }

  private receiveLine(line: string): void {
    let frame: Frame;
    try {
      frame = read(line);
    } catch {
      return this.end(temporary("not_barrage", `${this.endpoint} sent something that is not a Barrage frame`));
    }
    this.owner.log?.(`received ${describeFrame(frame)}`);

    const { id = 0 } = frame;
    const answer = this.answers.get(id);
    this.answers.delete(id);
    if (this.answers.size === 0) this.waitingSince = 0;

    this.owner.receive(this, frame);
    answer?.(frame.error && refusal(frame.error), frame);
  }
}
