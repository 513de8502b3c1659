// Shares one connection between browser tabs. A Web Lock decides which tab owns it. When that tab closes or crashes, the browser
// passes the lock to another.
import { multiplex, type FrameHandler } from "./multiplex.js";
import type { SocketLike, WebSocketLike } from "./types.js";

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

/**
 * A message between tabs. `to` is one of:
 * - a tab id: a frame for the owner of the connection;
 * - "": a frame for the owner, from a tab that does not know it yet;
 * - a list of tab ids: a frame from the owner;
 * - 0: the connection has closed, for all tabs that use it;
 * - undefined: the sender is the new owner.
 */
type TabMessage = [from: string, to?: string | string[] | 0, payload?: string | number];

/**
 * How many milliseconds a tab waits for a busy owner before it opens its own connection. There is no wait when the owner closes,
 * crashes or is frozen.
 */
const ownerTimeout = 3000;

/** The close code for a connection that ended with its tab. The network is fine, so the client reconnects. */
const moved = 4000;

/** The version of the protocol between tabs. Tabs with different versions do not share. */
const version = 1;

const soon = Promise.resolve();

/**
 * Returns a class for the `WebSocket` option of `createClient` that makes all of a browser's tabs share one connection. This
 * helps because an edge accepts only 20 connections per user.
 *
 * Tabs share if they have the same `name`, endpoint and `app`, and tokens for the same user and permissions. In browsers without
 * the required APIs, each tab opens its own connection.
 */
export function share(name = "", { WebSocket, BroadcastChannel, navigator }: Browser = globalThis as never): WebSocketLike {
  if (!BroadcastChannel || !navigator?.locks) return WebSocket;

  function Shared(url: string, protocol: string): SocketLike {
    const me = crypto.randomUUID();
    const left = new AbortController();
    const { signal } = left;
    const over = new Promise((done) => {
      signal.onabort = done;
    });
    let channel: Channel | undefined;
    let owner = ""; // the tab whose connection we use
    let own: SocketLike | undefined;
    let take: FrameHandler;
    let serving = false;
    let timer: ReturnType<typeof setTimeout> | undefined;

    const post = (...message: TabMessage) => channel?.postMessage(message);
    /** Holds a lock for the life of this socket. If locks are blocked, no owner replies and each tab connects on its own. */
    const lock = (name: string, then: () => void) =>
      navigator.locks
        .request(name, { signal }, () => {
          then();
          return over;
        })
        .catch(() => {});
    const fire = (event: "onopen" | "onmessage" | "onclose", value: any) => soon.then(() => self[event]?.(value));

    const end = (code = 1006, reason = code === moved ? "The shared connection has moved to another tab" : "") => {
      if (signal.aborted) return;
      clearTimeout(timer);
      channel?.close();
      channel = undefined;
      left.abort();
      own?.close();
      fire("onclose", { code, reason });
    };
    /** The owner is gone: makes every tab that used it reconnect. */
    const handOver = (from: string) => {
      post(from, 0, moved);
      end(moved);
    };

    const dial = (first: string) => {
      if (own) return;
      own = new WebSocket(url, protocol);
      own.onclose = ({ code, reason }) => {
        post(me, 0); // the other tabs already got the server's reason in a frame
        end(code, reason);
      };
      take = multiplex(own, me, first, (tabs, data) => {
        if (tabs.includes(me)) fire("onmessage", { data });
        if (tabs.some((tab) => tab !== me)) post(me, tabs, data);
      });
      take(me, first);
    };

    const self = {
      bufferedAmount: 0,
      send(frame: string) {
        if (own) return take(me, frame);
        timer ||= setTimeout(() => (owner ? end(moved) : dial(frame)), ownerTimeout);
        if (owner) return post(me, owner, frame);
        const { client, token } = JSON.parse(frame).connect;
        const group = JSON.stringify([version, name, url, client, identityOf(token)]);
        const greet = () => owner || post(me, "", frame);
        channel = new BroadcastChannel(group);
        channel.onmessage = ({ data: [from, to, data] }: { data: TabMessage }) => {
          if (serving) {
            if (to !== me && to !== "") return;
            post(me, [from]);
            if (!to) lock(from, () => take(from)); // granted once that tab is gone
            take(from, data as string);
          } else if (to === undefined) owner || own ? end(moved) : greet();
          else if (to ? to.includes(me) : from === owner) {
            if (own) return end(moved); // the other tab was only busy
            clearTimeout(timer);
            timer = undefined;
            owner = from;
            if (!to) end(data as number);
            else if (data) fire("onmessage", { data });
          }
        };
        lock(me, greet);
        lock(group, () => {
          if (owner) return handOver(owner); // the owner crashed
          dial(frame);
          serving = true;
          post(me);
        });
      },
      close: () => handOver(me),
    } as SocketLike;
    fire("onopen", {});
    return self;
  }
  return Shared as unknown as WebSocketLike;
}

/** A token's identity and permissions: all claims except its timestamps and id. */
function identityOf(token = ""): unknown {
  try {
    const { iat, nbf, exp, jti, ...claims } = JSON.parse(atob(token.split(".")[1]!.replace(/-/g, "+").replace(/_/g, "/")));
    return claims;
  } catch {
    return token;
  }
}
