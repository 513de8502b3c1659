// One connection to an edge: sends frames and matches replies to commands.
import { type Due, now } from "./clock.js";
import { BarrageError, firstCloseCode, refusal, temporary } from "./errors.js";
import type * as wire from "./frames.js";
import { type Frame, type Read, read } from "./read.js";
import { pingAfter } from "./times.js";
import type { SocketLike, WebSocketLike } from "./types.js";

/** Receives a command's reply, error first. Called without arguments if the connection ended before the reply. */
export type Answer = (refused?: BarrageError, reply?: Frame) => void;

/** The state of publishes to one room on one connection. */
export interface Sequence {
  /** The last order number assigned. */
  order: number;
  /** Publishes in flight, and the window: it drops to one after a temporary error and grows by one with each reply. */
  open: number;
  maxOpen: number;
  /** Nothing is sent before this time. */
  pausedUntil: number;
  /** Rounds of temporary errors since the last final reply. */
  refusals: number;
}

export interface Session {
  endpoint: string;
  /** The edge's reply to `connect`, once it has arrived. */
  hello?: Frame["connected"];
  /** When the handshake completed or, until then, when the socket was opened. */
  startedAt: number;
  /** When the last frame was sent or received, and the idle time before the last one received. */
  lastAt: number;
  quiet: number;
  /** Since when the edge has been silent with replies outstanding; 0 if none are. */
  waitingSince: number;
  /** When the edge was pinged; reset to 0 by any frame from it. */
  pingedAt: number;
  /** The server has asked the client to reconnect elsewhere. */
  leaving?: boolean;
  /** When the session ended; 0 while it is open. */
  endedAt: number;
  /** Keyed by room name. */
  readonly sequences: Map<string, Sequence>;
  /** Connects, unless the session has already ended. */
  open(Socket: WebSocketLike | undefined, endpoint: string, connect: wire.Connect): void;
  send(command: wire.ClientFrame, answer?: Answer): void;
  /** Pings the edge. */
  ping(): void;
  /** Pings a silent edge, and ends the session if the ping times out. */
  checkSilence(due: Due, policy: Read<wire.HeartbeatPolicy>): void;
  end(error?: BarrageError, hint?: Frame["reconnect"]): void;
}

export const newSession = (
  receive: (session: Session, frame: Frame) => void,
  ended: (session: Session, error?: BarrageError, hint?: Frame["reconnect"]) => void,
): Session => {
  const answers = new Map<number | undefined, Answer | undefined>();
  let socket: SocketLike | undefined;
  let id = 0;
  let reason = "";
  let opened = false;
  let closed = false;

  const session: Session = {
    endpoint: "",
    pingedAt: 0,
    waitingSince: 0,
    lastAt: now(),
    startedAt: now(),
    sequences: new Map(),
    quiet: 0,
    endedAt: 0,
    open(Socket, endpoint, connect) {
      if (closed) return;
      if (!Socket) throw new BarrageError("no_websocket", "This runtime has no WebSocket");
      session.endpoint = endpoint;
      session.startedAt = now();
      socket = new Socket(endpoint, "barrage.v1.json");
      const lost = () => {
        const what = session.hello ? `The connection to ${endpoint} was lost` : `Cannot connect to ${endpoint}`;
        session.end(temporary("unreachable", reason ? `${what}: ${reason}` : what));
      };
      socket.onopen = () => {
        opened = true;
        // React Native opens sockets even if they were closed while connecting.
        if (!closed) session.send({ connect }, (refused) => refused && session.end(refused));
      };
      socket.onmessage = (event) => {
        session.quiet = now() - session.lastAt;
        session.lastAt = now();
        session.pingedAt = 0;
        for (const line of `${event.data}`.split("\n")) {
          if (!line || closed) continue;
          let frame: Frame;
          try {
            frame = read(line);
          } catch {
            return session.end(temporary("not_barrage", `${endpoint} sent something that is not a Barrage frame`));
          }
          const answer = answers.get(frame.id);
          answers.delete(frame.id);
          receive(session, frame);
          answer?.(frame.error && refusal(frame.error), frame);
        }
        session.waitingSince = answers.size ? session.lastAt : 0;
      };
      socket.onerror = (event) => {
        reason = event.message ?? "";
        if (!opened) lost(); // Node's built-in WebSocket fires no close event after a failed attempt
      };
      socket.onclose = ({ code, reason: message }) => {
        if (code >= firstCloseCode) session.end(refusal({ code, message }));
        else lost();
      };
    },
    ping() {
      session.send({ ping: {} });
      session.pingedAt = session.lastAt;
    },
    checkSilence(due, { interval = 0, timeout = 4000, watchdog = interval && interval + timeout }) {
      if (session.pingedAt) {
        if (due(session.pingedAt + timeout)) session.end(temporary("unreachable", `${session.endpoint} stopped responding`));
      } else if ((session.waitingSince && due(session.waitingSince + pingAfter)) || (watchdog && due(session.lastAt + watchdog)))
        session.ping();
    },
    send(command, answer) {
      session.lastAt = now();
      if (!command.heartbeat_ack) {
        command = { id: ++id, ...command };
        answers.set(id, answer);
        session.waitingSince ||= session.lastAt;
      }
      socket!.send(JSON.stringify(command));
    },
    end(error, hint) {
      if (closed) return;
      closed = true;
      socket?.close();
      ended(session, error, hint);
      answers.forEach((answer) => answer?.());
    },
  };

  return session;
};
