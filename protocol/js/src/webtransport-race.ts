// One connection to an edge, over the transport that opens first. Nothing is sent before the race is decided, so only the winner
// carries a token.
import { now } from "./clock.js";
import { closeSocket } from "./socket.js";
import type { SocketLike } from "./types.js";
import { closeCodes, readyStates, type WebTransportSocket } from "./webtransport-socket.js";

/** How long WebTransport is tried alone, in milliseconds. This is the delay for users whose network drops UDP. */
const headStart = 200;
/**
 * A session that fails within this many milliseconds counts as a failure of WebTransport, because some firewalls let
 * only the handshake through.
 */
const provenAfter = 60_000;
/** A session is silent if the client closes it after waiting this long for any reply, in milliseconds. */
const silentAfter = 1000;
/** From this close code on, the edge objects to the token or the client, and would do so over any transport. */
const firstClientFault = 4200;

export interface Race {
  /** Opens the session. Absent if only WebSocket is to be tried. */
  openWebTransport?: () => WebTransportSocket;
  openWebSocket(): SocketLike;
  /** The edge has accepted the client. */
  connected(overWebTransport: boolean): void;
  /** WebTransport has failed where WebSocket works, or may work. */
  webTransportFailed(reason: string): void;
  /** The attempt has ended, and no transport has opened. */
  unreachable(): void;
}

export class RacingSocket implements SocketLike {
  readyState = readyStates.connecting;
  onopen: SocketLike["onopen"] = null;
  onmessage: SocketLike["onmessage"] = null;
  onclose: SocketLike["onclose"] = null;
  onerror: SocketLike["onerror"] = null;

  /** The sockets that are connecting or, once the race is decided, the winner alone. */
  private readonly sockets = new Set<SocketLike>();
  /** The WebTransport socket, if that transport is tried. */
  private session: WebTransportSocket | undefined;
  private winner: SocketLike | undefined;
  /** Runs while WebSocket waits for its turn. */
  private timer: ReturnType<typeof setTimeout> | undefined;
  /** The reason that is reported if WebSocket wins. An actual error of WebTransport replaces this default. */
  private sessionError = "WebSocket connected first; UDP may be blocked";
  private openedAt = 0;
  private accepted = false;

  constructor(private readonly race: Race) {
    try {
      this.session = race.openWebTransport?.();
    } catch (error) {
      this.sessionError = `${error}`;
    }

    if (this.session) {
      this.enter(this.session);
      this.timer = setTimeout(() => this.startWebSocket(), headStart);
    } else this.enter(race.openWebSocket());
  }

  get bufferedAmount(): number {
    return this.winner?.bufferedAmount ?? 0;
  }

  send(text: string): void {
    if (this.readyState === readyStates.connecting) throw new Error("The connection is not open yet; wait for onopen");
    if (this.readyState === readyStates.open) this.winner!.send(text);
  }

  close(): void {
    if (this.readyState === readyStates.closed) return;
    if (!this.winner) this.race.unreachable();

    const waited = now() - (this.session?.unansweredSince ?? Infinity);
    this.judgeSession(waited >= silentAfter ? "the edge stopped responding" : undefined);

    this.stop();
    queueMicrotask(() => this.onclose?.({ code: closeCodes.normal, reason: "" }));
  }

  private startWebSocket(): void {
    clearTimeout(this.timer);
    this.timer = undefined;
    try {
      this.enter(this.race.openWebSocket());
    } catch (error) {
      if (!this.sockets.size) this.giveUp(`${error}`);
    }
  }

  /** Adds a socket to the race. Its events are ignored once it has left `sockets`. */
  private enter(socket: SocketLike): void {
    const handler = (handle: (event: any) => void) => (event: unknown) => this.sockets.has(socket) && handle(event);
    this.sockets.add(socket);
    socket.onopen = handler(() => this.win(socket));
    socket.onmessage = handler((event) => this.receive(event));
    // Node's built-in WebSocket fires no close event after a failed attempt.
    socket.onerror = handler((event) => (this.winner ? this.onerror?.(event) : this.lose(socket, event.message)));
    socket.onclose = handler((event) => (this.winner ? this.ended(event) : this.lose(socket, event.reason)));
  }

  private win(socket: SocketLike): void {
    this.closeAll(socket);
    this.winner = socket;
    this.readyState = readyStates.open;
    this.openedAt = now();

    if (socket !== this.session && this.race.openWebTransport) this.race.webTransportFailed(this.sessionError);
    this.onopen?.({});
  }

  private lose(socket: SocketLike, reason = ""): void {
    this.sockets.delete(socket);
    if (socket === this.session) this.sessionError = reason;

    // If WebTransport fails during its head start, WebSocket need not wait any longer.
    if (this.timer !== undefined) this.startWebSocket();
    else if (!this.sockets.size) this.giveUp(reason);
  }

  private giveUp(message: string): void {
    this.stop();
    this.race.unreachable();
    this.onerror?.({ message });
    this.onclose?.({ code: closeCodes.abnormal, reason: "" });
  }

  private receive(event: { data: unknown }): void {
    if (!this.accepted && `${event.data}`.includes('"connected":')) {
      this.accepted = true;
      this.race.connected(this.winner === this.session);
    }
    this.onmessage?.(event);
  }

  private ended(event: { code: number; reason: string }): void {
    this.judgeSession(event.reason || "the session broke");
    this.stop();
    this.onclose?.(event);
  }

  /** Reports a session that has won the race and then did not work. `problem` is absent if the client simply closed it. */
  private judgeSession(problem: string | undefined): void {
    if (!this.session || this.winner !== this.session || now() - this.openedAt >= provenAfter) return;

    const { closeFrame } = this.session;
    if (!closeFrame) {
      if (problem) this.race.webTransportFailed(problem);
    } else if (!this.accepted && closeFrame.code! < firstClientFault) {
      // A load balancer may keep sending this client's UDP to an edge that is full or draining.
      this.race.webTransportFailed(`the edge refused the session: ${closeFrame.name}`);
    }
  }

  private stop(): void {
    this.readyState = readyStates.closed;
    this.closeAll();
  }

  private closeAll(except?: SocketLike): void {
    clearTimeout(this.timer);
    for (const socket of this.sockets) {
      if (socket === except) continue;
      this.sockets.delete(socket);
      closeSocket(socket);
    }
  }
}
