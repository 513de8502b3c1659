// Tabs of a browser that use one connection. A lock decides which of them has it: when that tab is closed or crashes, the browser
// gives the lock to another one.
import { multiplex, type Take } from "./multiplex.js";
import type { SocketLike, WebSocketLike } from "./types.js";

/** The parts of a browser that are needed. */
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
 * What tabs say to one another. A tab speaks to the one that has the connection, or to "" before it knows that one, which speaks to lists
 * of tabs. To 0, all who use its connection, it is said why that has ended, and to nobody that there is one now.
 */
type Letter = [from: string, to?: string | string[] | 0, said?: string | number];

/**
 * So long a tab waits for a sign of the one that has the connection, which may be busy. Then it makes one of its own. When that tab is
 * closed, crashes or is frozen, the others do not have to wait.
 */
const patience = 3000;

/** The connection went with its tab, and no network is to blame: connect again. */
const moved = 4000;

/** Of what tabs say to one another: builds that speak otherwise do not mix. */
const version = 1;

const soon = Promise.resolve();

/**
 * A class for the option `WebSocket` of `createClient`, with which all tabs of a browser use one connection: an edge accepts only 20
 * of a user. Tabs share when they have the same name here, the same endpoint and `app`, and tokens for the same user and rights.
 * Where the browser cannot do it, each tab has a connection of its own.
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
    let holder = ""; // the tab whose connection we use
    let own: SocketLike | undefined;
    let take: Take;
    let serving = false;
    let timer: ReturnType<typeof setTimeout> | undefined;

    const post = (...letter: Letter) => channel?.postMessage(letter);
    /** Holds a lock for as long as this socket lives. Where locks are forbidden nobody answers, so that each tab connects by itself. */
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
    /** The tab that has the connection is gone: all who use it connect anew. */
    const handOver = (from: string) => {
      post(from, 0, moved);
      end(moved);
    };

    const dial = (first: string) => {
      if (own) return;
      own = new WebSocket(url, protocol);
      own.onclose = ({ code, reason }) => {
        post(me, 0); // what the server had to say to the others was in a frame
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
        timer ||= setTimeout(() => (holder ? end(moved) : dial(frame)), patience);
        if (holder) return post(me, holder, frame);
        const { client, token } = JSON.parse(frame).connect;
        const group = JSON.stringify([version, name, url, client, bearer(token)]);
        const greet = () => holder || post(me, "", frame);
        channel = new BroadcastChannel(group);
        channel.onmessage = ({ data: [from, to, data] }: { data: Letter }) => {
          if (serving) {
            if (to !== me && to !== "") return;
            post(me, [from]);
            if (!to) lock(from, () => take(from)); // it is free when that tab is gone
            take(from, data as string);
          } else if (to === undefined) holder || own ? end(moved) : greet();
          else if (to ? to.includes(me) : from === holder) {
            if (own) return end(moved); // the other tab was only busy
            clearTimeout(timer);
            timer = undefined;
            holder = from;
            if (!to) end(data as number);
            else if (data) fire("onmessage", { data });
          }
        };
        lock(me, greet);
        lock(group, () => {
          if (holder) return handOver(holder); // it has died without a word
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

/** Whom a token is for and what it allows: all that it says, but for its times and its number. */
function bearer(token = ""): unknown {
  try {
    const { iat, nbf, exp, jti, ...claims } = JSON.parse(atob(token.split(".")[1]!.replace(/-/g, "+").replace(/_/g, "/")));
    return claims;
  } catch {
    return token;
  }
}
