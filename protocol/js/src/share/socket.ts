// A tab's socket on a shared connection. A Web Lock decides which tab owns the connection. When that tab closes or crashes, the
// browser passes the lock to another.
import { claimsOf } from "../claims.js";
import { randomKey } from "../bytes.js";
import { firstCloseCode } from "../errors.js";
import type { SocketLike, WebSocketLike } from "../types.js";
import { abnormalClosure, Multiplexer } from "./multiplex.js";

/** The browser APIs that `share` needs. */
export interface Browser {
  WebSocket: WebSocketLike;
  BroadcastChannel: new (name: string) => Channel;
  navigator: { locks: Pick<LockManager, "request"> };
}

export interface Channel {
  onmessage: ((event: any) => void) | null;
  postMessage(message: unknown): void;
  close(): void;
}

/** A message between tabs. */
type TabMessage =
  /** A tab's connect frame, for whoever owns the connection. */
  | { type: "hello"; from: string; frame: string }
  | { type: "command"; from: string; owner: string; frame: string }
  /** From the owner. Without a frame, it only says that the owner is alive. */
  | { type: "deliver"; from: string; tabs: string[]; frame?: string }
  /** The owner's edge is disconnected from core. The tab must dial itself, because the same URL may lead to a working edge. */
  | { type: "declined"; tab: string }
  | { type: "closed"; from: string; code?: number }
  | { type: "new owner"; from: string };

/**
 * How many milliseconds a tab waits for a busy owner before it opens its own connection. There is no wait when the owner closes,
 * crashes or is frozen.
 */
const ownerTimeout = 3000;

/** The close code for a connection that ended with its tab. The network is fine, so the client reconnects. */
const movedCode = firstCloseCode;

/** The version of the protocol between tabs. Tabs with different versions do not share. */
const version = 2;

const readyStates = { open: 1, closed: 3 };

export class SharedSocket implements SocketLike {
  readyState = readyStates.open;
  readonly bufferedAmount = 0;
  onopen: SocketLike["onopen"] = null;
  onmessage: SocketLike["onmessage"] = null;
  onclose: SocketLike["onclose"] = null;
  onerror: SocketLike["onerror"] = null;
  private readonly me = randomKey();
  private readonly closed = new AbortController();
  private channel?: Channel;
  private connectFrame = "";
  /** The frames that were sent behind `connect`, before it was known who has the connection. */
  private readonly bufferedFrames: string[] = [];
  /** The tab whose connection this one uses. */
  private owner?: string;
  /** The connection that this tab has opened itself: as the owner, or because no owner responded. */
  private ownConnection?: { socket: SocketLike; multiplexer: Multiplexer };
  /** This tab holds the group's lock, so it serves the other tabs. */
  private serving = false;
  private timer?: ReturnType<typeof setTimeout>;

  constructor(
    private readonly browser: Browser,
    private readonly name: string,
    private readonly url: string,
    private readonly protocol: string,
  ) {
    this.fire("onopen", {});
  }

  send(frame: string): void {
    if (this.ownConnection) return this.ownConnection.multiplexer.fromTab(this.me, frame);

    // If no owner responds in time, give up on the current one, or connect directly if there was none.
    this.timer ??= setTimeout(() => (this.owner ? this.end(movedCode) : this.dial()), ownerTimeout);
    if (this.owner) this.post({ type: "command", from: this.me, owner: this.owner, frame });
    else if (this.connectFrame) this.bufferedFrames.push(frame);
    else this.findOwner(frame);
  }

  close(): void {
    this.endOwnership(this.me);
  }

  private findOwner(connectFrame: string): void {
    this.connectFrame = connectFrame;
    const { client, token } = JSON.parse(connectFrame).connect;
    const group = JSON.stringify([version, this.name, this.url, client, identityOf(token)]);
    this.channel = new this.browser.BroadcastChannel(group);
    this.channel.onmessage = ({ data }) => (this.serving ? this.serve(data) : this.listen(data));

    // The lock with this tab's id shows that the tab is alive. Whoever holds the group's lock owns the connection.
    this.lock(this.me, () => this.greet());
    this.lock(group, () => this.becomeOwner());
  }

  private greet(): void {
    if (!this.owner) this.post({ type: "hello", from: this.me, frame: this.connectFrame });
  }

  private becomeOwner(): void {
    if (this.owner) return this.endOwnership(this.owner); // the owner has crashed

    this.dial();
    this.serving = true;
    this.post({ type: "new owner", from: this.me });
  }

  /** Handles a message as the owner. */
  private serve(message: TabMessage): void {
    const isForMe = message.type === "hello" || (message.type === "command" && message.owner === this.me);
    if (!isForMe) return;

    const { from, frame } = message;
    if (message.type === "hello" && this.ownConnection?.multiplexer.declines(frame))
      return this.post({ type: "declined", tab: from });

    // Tell the tab at once that the owner is alive, which stops its `ownerTimeout`.
    this.post({ type: "deliver", from: this.me, tabs: [from] });
    // A tab holds the lock with its own name, so the owner gets that lock once the tab is gone.
    if (message.type === "hello") this.lock(from, () => this.ownConnection?.multiplexer.tabClosed(from));
    this.ownConnection?.multiplexer.fromTab(from, frame);
  }

  /** Handles a message as any other tab. */
  private listen(message: TabMessage): void {
    if (message.type === "new owner") {
      if (this.owner || this.ownConnection) this.end(movedCode);
      else this.greet();
    } else if (message.type === "declined") {
      if (message.tab === this.me) this.dial();
    } else if (message.type === "closed") {
      if (message.from === this.owner) this.end(message.code);
    } else if (message.type === "deliver" && message.tabs.includes(this.me)) {
      if (this.ownConnection) return this.end(movedCode); // the owner was only busy

      clearTimeout(this.timer);
      this.timer = undefined;
      this.owner = message.from;
      this.sendBufferedFrames();
      if (message.frame) this.fire("onmessage", { data: message.frame });
    }
  }

  private dial(): void {
    if (this.ownConnection) return;

    const { me } = this;
    const socket = new this.browser.WebSocket(this.url, this.protocol);
    socket.onclose = ({ code, reason }) => {
      this.post({ type: "closed", from: me }); // the other tabs already got the server's reason in a frame
      this.end(code, reason);
    };

    const multiplexer = new Multiplexer(socket, me, this.connectFrame, (tabs, frame) => {
      if (tabs.includes(me)) this.fire("onmessage", { data: frame });
      if (tabs.some((tab) => tab !== me)) this.post({ type: "deliver", from: me, tabs, frame });
    });
    this.ownConnection = { socket, multiplexer };
    this.sendBufferedFrames();
  }

  private sendBufferedFrames(): void {
    for (const frame of this.bufferedFrames.splice(0)) this.send(frame);
  }

  /** An owner is gone: makes every tab that used it reconnect. */
  private endOwnership(owner: string): void {
    this.post({ type: "closed", from: owner, code: movedCode });
    this.end(movedCode);
  }

  private end(code = abnormalClosure, reason = code === movedCode ? "The shared connection has moved to another tab" : ""): void {
    if (this.closed.signal.aborted) return;

    this.readyState = readyStates.closed;
    clearTimeout(this.timer);
    this.channel?.close();
    this.channel = undefined;
    this.closed.abort();
    this.ownConnection?.socket.close();
    this.fire("onclose", { code, reason });
  }

  /** Holds a lock for the life of this socket. If locks are blocked, no owner replies and each tab connects on its own. */
  private lock(name: string, granted: () => void): void {
    const { signal } = this.closed;
    const hold = () =>
      new Promise<void>((release) => {
        if (signal.aborted) return release();
        signal.addEventListener("abort", () => release());
        granted();
      });
    this.browser.navigator.locks.request(name, { signal }, hold).catch(() => {});
  }

  private post(message: TabMessage): void {
    this.channel?.postMessage(message);
  }

  private fire(event: "onopen" | "onmessage" | "onclose", value: unknown): void {
    Promise.resolve().then(() => this[event]?.(value));
  }
}

/** A token's identity and permissions: all claims except its timestamps and id. */
function identityOf(token = ""): unknown {
  const claims = claimsOf(token);
  if (!claims) return token;

  const { iat, nbf, exp, jti, ...identity } = claims;
  return identity;
}
