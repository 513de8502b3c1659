// One connection to an edge: frames, and who waits for which answer.
import { type Due, now } from "./clock.js";
import { BarrageError, firstCloseCode, refusal, temporary } from "./errors.js";
import type * as wire from "./frames.js";
import { type Frame, type Read, read } from "./read.js";
import { askAfter } from "./times.js";
import type { SocketLike, WebSocketLike } from "./types.js";

/** Gets the reply to a command, an error of the server first, or nothing when the connection ended before it came. */
export type Answer = (refused?: BarrageError, reply?: Frame) => void;

/** The publishes to a room on one connection. */
export interface Sequence {
  /** The last one that was given. */
  order: number;
  /** Those without an answer, and how many there may be: one after a refusal for now, and one more with each answer. */
  open: number;
  maxOpen: number;
  /** Until when nothing is sent. */
  heldUntil: number;
  /** Rounds of temporary refusals since the last final answer. */
  refusals: number;
}

export interface Session {
  endpoint: string;
  /** What the edge said to `connect`; absent until then. */
  hello?: Frame["connected"];
  /** When that was, and until then when it was opened. */
  startedAt: number;
  /** When the last frame was sent or received, and how long it had been quiet before. */
  lastAt: number;
  quiet: number;
  /** Since when there have been unanswered commands and silence; 0: there are none. */
  owed: number;
  /** When the edge was asked whether it is there; 0 once it has said something. */
  asked: number;
  /** The server has asked us to go. */
  leaving?: boolean;
  /** When it ended; 0: it lives. */
  brokeAt: number;
  /** By the name of the room. */
  readonly sequences: Map<string, Sequence>;
  /** Connects, unless the session has ended meanwhile. */
  open(Socket: WebSocketLike | undefined, endpoint: string, connect: wire.Connect): void;
  send(command: wire.ClientFrame, answer?: Answer): void;
  /** Asks whether the edge is there. */
  ask(): void;
  /** Looks whether it is. */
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
  let over = false;

  const session: Session = {
    endpoint: "",
    asked: 0,
    owed: 0,
    lastAt: now(),
    startedAt: now(),
    sequences: new Map(),
    quiet: 0,
    brokeAt: 0,
    open(Socket, endpoint, connect) {
      if (over) return;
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
        // React Native opens sockets that were closed while they connected.
        if (!over) session.send({ connect }, (refused) => refused && session.end(refused));
      };
      socket.onmessage = (event) => {
        session.quiet = now() - session.lastAt;
        session.lastAt = now();
        session.asked = 0;
        for (const line of `${event.data}`.split("\n")) {
          if (!line || over) continue;
          let frame: Frame;
          try {
            frame = read(line);
          } catch {
            return session.end(temporary("not_barrage", `${endpoint} sent something that is not a frame of Barrage`));
          }
          const answer = answers.get(frame.id);
          answers.delete(frame.id);
          receive(session, frame);
          answer?.(frame.error && refusal(frame.error), frame);
        }
        session.owed = answers.size ? session.lastAt : 0;
      };
      socket.onerror = (event) => {
        reason = event.message ?? "";
        if (!opened) lost(); // Node's own WebSocket sends no close event after a failed attempt
      };
      socket.onclose = ({ code, reason: message }) => {
        if (code >= firstCloseCode) session.end(refusal({ code, message }));
        else lost();
      };
    },
    ask() {
      session.send({ ping: {} });
      session.asked = session.lastAt;
    },
    checkSilence(due, { interval = 0, timeout = 4000, watchdog = interval && interval + timeout }) {
      if (session.asked) {
        if (due(session.asked + timeout)) session.end(temporary("unreachable", `${session.endpoint} has stopped answering`));
      } else if ((session.owed && due(session.owed + askAfter)) || (watchdog && due(session.lastAt + watchdog))) session.ask();
    },
    send(command, answer) {
      session.lastAt = now();
      if (!command.heartbeat_ack) {
        command = { id: ++id, ...command };
        answers.set(id, answer);
        session.owed ||= session.lastAt;
      }
      socket!.send(JSON.stringify(command));
    },
    end(error, hint) {
      if (over) return;
      over = true;
      socket?.close();
      ended(session, error, hint);
      answers.forEach((answer) => answer?.());
    },
  };

  return session;
};
