// Connects over WebTransport where it works, and over WebSocket elsewhere. The client still chooses among WebSocket endpoints,
// and the WebTransport URL follows from its choice. Advertised URLs cannot serve instead: an edge sends none to clients on TCP,
// and its lists do not say which URLs belong to the same edge.
import { now } from "./clock.js";
import { globals } from "./globals.js";
import { defaultWebSocket } from "./socket.js";
import type { WebSocketLike } from "./types.js";
import { RacingSocket } from "./webtransport-race.js";
import { WebTransportSocket } from "./webtransport-socket.js";

/** Options for {@link webTransport}. By default, it uses `/v1/wt` at the host and port number of the WebSocket endpoint. */
export interface TransportOptions {
  /** The UDP port of the edges, if its number differs from that of their WebSocket port. */
  port?: number;
  /** Instead of `port`: returns the WebTransport URL of the edge with this WebSocket URL, or undefined if it has none. */
  url?: (endpoint: string) => string | undefined;
  /** The SHA-256 hashes, in hexadecimal, of the certificates to accept instead of trusted ones. The dev server prints its hash. */
  certificateHashes?: readonly string[];
  /** Called whenever an edge has accepted a connection, which the client then uses. */
  onConnect?: (connection: TransportInfo) => void;
  /** The class to fall back to. Default: the runtime's own. */
  WebSocket?: WebSocketLike;
}

export interface TransportInfo {
  readonly transport: "webtransport" | "websocket";
  /** The URL that the transport has connected to. */
  readonly url: string;
  /** For `websocket`: why WebTransport is not used. Meant for developers, not end users. */
  readonly reason?: string;
}

/** How long a WebTransport URL is not tried after it has failed, in milliseconds. */
const retryAfter = 300_000;

/**
 * Returns a class for the `WebSocket` option of `createClient` that races WebTransport with WebSocket for each connection. Throws
 * a TypeError if an option is invalid.
 */
export function webTransport(options: TransportOptions = {}): WebSocketLike {
  const { port, onConnect, WebSocket = defaultWebSocket() as WebSocketLike } = options;
  if (port !== undefined && !(Number.isInteger(port) && port >= 1 && port <= 65_535))
    throw new TypeError(`The port option must be a number from 1 to 65535, not ${JSON.stringify(port)}`);
  if (options.url !== undefined && (typeof options.url !== "function" || port))
    throw new TypeError("The url option must be a function from a WebSocket URL to a WebTransport URL, and replaces port");

  const serverCertificateHashes = parseHashes(options.certificateHashes);
  if (!WebSocket) return WebSocket; // the client reports `no_websocket`

  const failures = new Map<string | undefined, { reason: string; until: number }>(); // by WebTransport URL

  /** Says why WebTransport should not be tried now, if there is a reason. */
  const obstacle = (url: string | undefined) => {
    for (const [failed, { until }] of failures) if (until <= now()) failures.delete(failed);
    if (!globals().WebTransport) return "this browser has no WebTransport, or the page is not a secure context";
    return url ? failures.get(url)?.reason : "this endpoint has no WebTransport URL";
  };

  return class extends RacingSocket {
    constructor(endpoint: string, protocol: string) {
      const url = globals().WebTransport ? urlOf(endpoint, options) : undefined;
      let reason = obstacle(url);
      super({
        openWebTransport: reason ? undefined : () => new WebTransportSocket(new WebTransport(url!, { serverCertificateHashes })),
        openWebSocket: () => new WebSocket(endpoint, protocol),
        connected(overWebTransport) {
          const info: TransportInfo = overWebTransport
            ? { transport: "webtransport", url: url! }
            : { transport: "websocket", url: endpoint, reason };
          queueMicrotask(() => onConnect?.(info)); // an exception must not cost the client its frame
        },
        webTransportFailed(cause) {
          reason = `${url}: ${cause}`;
          failures.set(url, { reason, until: now() + retryAfter });
        },
        unreachable: () => failures.delete(url), // WebSocket is no better, so the next attempt tries both
      });
    }
  };
}

function urlOf(endpoint: string, { port, url: custom }: TransportOptions): string | undefined {
  if (!/^wss?:/.test(endpoint)) return undefined; // WebSocket reports the mistake

  if (custom) {
    const url = custom(endpoint);
    if (url && !`${url}`.startsWith("https://"))
      throw new TypeError(`The url option returned ${url}; return a URL such as https://chat.example.com:8445/v1/wt`);
    return url;
  }

  const { hostname, port: samePort } = new URL(endpoint);
  return new URL(`https://${hostname}:${port ?? samePort}/v1/wt`).href;
}

function parseHashes(hashes: readonly string[] | undefined): WebTransportHash[] | undefined {
  if (hashes === undefined) return undefined;
  if (!Array.isArray(hashes) || !hashes.every((hash) => /^[0-9a-f]{64}$/i.test(hash)))
    throw new TypeError("The certificateHashes option must be a list of SHA-256 hashes, each with 64 hexadecimal digits");

  return hashes.map((hash: string) => ({
    algorithm: "sha-256",
    value: Uint8Array.from(hash.match(/../g)!, (digits) => parseInt(digits, 16)),
  }));
}
