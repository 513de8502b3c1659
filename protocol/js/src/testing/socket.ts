// The fake server's WebSocket class. It behaves like a browser's, without a network. Events are asynchronous and use promises, so
// fake timers do not affect them.
import type { SocketLike, WebSocketLike } from "../types.js";

/** The edge's end of a connection. */
export interface Peer {
  take(message: unknown): void;
  /** Called when the client closes or the connection is dropped. */
  gone(): void;
}

/** The operations that an edge can perform on a connection. */
export interface Wire {
  readonly url: URL;
  send(text: string): void;
  /** Closes after delivering what was already sent. */
  end(code: number, reason: string): void;
  /** Drops the connection, losing anything in flight. */
  cut(): void;
  /** Silently stops all traffic, as when a machine loses power. */
  freeze(): void;
}

export interface Edges {
  /** The delay on everything that the server sends, in milliseconds. */
  readonly latency: number;
  /** Returns undefined if nothing is listening, or a string with the reason if the handshake is rejected. */
  accept(wire: Wire, protocols: readonly string[]): Peer | string | undefined;
}

const subprotocol = "barrage.v1.json";
const [connecting, open, closing, closed] = [0, 1, 2, 3] as const;
const closeCodes = { noStatus: 1005, abnormal: 1006 };

export function socketClass(edges: Edges): WebSocketLike {
  return class FakeWebSocket implements SocketLike {
    static readonly CONNECTING = connecting;
    static readonly OPEN = open;
    static readonly CLOSING = closing;
    static readonly CLOSED = closed;

    readonly url: string;
    protocol = "";
    readyState: number = connecting;
    bufferedAmount = 0;
    onopen: ((event: any) => void) | null = null;
    onmessage: ((event: { data: any }) => void) | null = null;
    onclose: ((event: { code: number; reason: string; wasClean?: boolean }) => void) | null = null;
    onerror: ((event: any) => void) | null = null;

    private peer: Peer | undefined;
    private frozen = false;
    private lastEvent: Promise<unknown> = Promise.resolve();

    constructor(address: string, protocols: string | readonly string[] = []) {
      const url = new URL(address); // throws as a browser does
      if (!/^wss?:$/.test(url.protocol))
        throw new SyntaxError(`a WebSocket URL must start with ws: or wss:, not ${url.protocol}`);
      this.url = url.href;

      const wire: Wire = {
        url,
        send: (text) => this.afterLatency(() => this.readyState === open && this.onmessage?.({ data: text })),
        end: (code, reason) => this.afterLatency(() => this.finish({ code, reason, wasClean: true })),
        cut: () => {
          this.lastEvent = Promise.resolve();
          if (this.readyState < closing) this.readyState = closing; // discard anything in flight
          this.peer?.gone();
          void this.lastEvent.then(() => this.finish({ code: closeCodes.abnormal, reason: "", wasClean: false }));
        },
        freeze: () => {
          this.frozen = true;
        },
      };

      const offered = typeof protocols === "string" ? [protocols] : protocols;
      this.afterLatency(() => {
        if (this.readyState !== connecting) return;
        const answer = offered.includes(subprotocol)
          ? edges.accept(wire, offered)
          : `400: the fake server supports only the subprotocol ${subprotocol}`;
        if (typeof answer !== "object") {
          this.finish({ code: closeCodes.abnormal, reason: "", wasClean: false }, answer ?? "connection refused");
          return;
        }

        this.peer = answer;
        this.protocol = subprotocol;
        this.readyState = open;
        this.onopen?.({ type: "open" });
      });
    }

    send(data: unknown): void {
      if (this.readyState === connecting) throw new Error("InvalidStateError: the connection is not open yet; wait for onopen");
      if (this.readyState !== open) return;

      const size = typeof data === "string" ? data.length : 0;
      this.bufferedAmount += size;
      void Promise.resolve().then(() => {
        if (this.frozen) return;
        this.bufferedAmount -= size;
        this.peer?.take(data);
      });
    }

    close(code?: number, reason = ""): void {
      if (code !== undefined && code !== 1000 && !(code >= 3000 && code <= 4999)) {
        throw new Error(`InvalidAccessError: the close code must be 1000 or 3000 to 4999, not ${code}`);
      }
      if (this.readyState >= closing) return;

      this.readyState = closing;
      if (this.frozen) return; // a browser would wait a long time for the close handshake
      void Promise.resolve().then(() => {
        this.peer?.gone();
        this.finish({ code: code ?? closeCodes.noStatus, reason, wasClean: true });
      });
    }

    private finish(event: { code: number; reason: string; wasClean: boolean }, message = "the connection was dropped"): void {
      if (this.readyState === closed || this.frozen) return;
      this.readyState = closed;
      if (!event.wasClean) this.onerror?.({ type: "error", message });
      this.onclose?.(event);
    }

    /** Runs `act` after the latency, and after all earlier events. */
    private afterLatency(act: () => void): void {
      const ms = edges.latency;
      const latencyPassed = ms > 0 ? new Promise<void>((done) => setTimeout(done, ms)) : undefined;
      const earlierEvents = this.lastEvent;
      this.lastEvent = (async () => {
        await earlierEvents;
        await latencyPassed;
      })();
      void this.lastEvent.then(() => this.frozen || act());
    }
  };
}
