// Shares one connection between browser tabs.
import { globals } from "./globals.js";
import { type Browser, type Channel, SharedSocket } from "./share/socket.js";
import type { WebSocketLike } from "./types.js";

export type { Browser, Channel };

/**
 * Returns a class for the `WebSocket` option of `createClient` that makes all of a browser's tabs share one connection. This
 * helps because an edge accepts only 20 connections per user.
 *
 * Tabs share if they have the same `name`, endpoint and `app`, and tokens for the same user and permissions. In browsers without
 * the required APIs, each tab opens its own connection.
 */
export function share(name = "", browser: Browser = globals() as never): WebSocketLike {
  if (!browser.BroadcastChannel || !browser.navigator?.locks) return browser.WebSocket;
  const { WebSocket, BroadcastChannel, navigator } = browser;
  return class extends SharedSocket {
    constructor(url: string, protocol: string) {
      super({ WebSocket, BroadcastChannel, navigator }, name, url, protocol);
    }
  };
}
