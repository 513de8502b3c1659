// Reaches the connections behind Node's `fetch` and WebSocket. Their library, undici, has no call that gives one up.
import { globals, optionalWebSocket } from "./globals.js";

/** The application may have replaced this dispatcher, for example to use a proxy. */
const globalDispatcher = Symbol.for("undici.globalDispatcher.2");

/** The first version of undici whose requests fit that dispatcher. It came with Node 26. */
const minVersion = 8;

/** The diagnostics channel on which Node announces each socket that starts to connect. */
const socketChannel = "net.client.socket";

interface NodeGlobals {
  process?: { versions?: { undici?: string }; getBuiltinModule(name: "diagnostics_channel"): Diagnostics };
  [globalDispatcher]?: { compose?(interceptor: (dispatch: Dispatch) => Dispatch): unknown };
}

type Dispatch = (options: unknown, handler: { onRequestUpgrade?(...args: Upgrade): unknown }) => boolean;
type Upgrade = [controller: unknown, status: number, headers: unknown, stream: { destroy(): void }];
type Diagnostics = Record<"subscribe" | "unsubscribe", (channel: string, call: (message: { socket: NetSocket }) => void) => void>;
type NetSocket = { secureConnecting?: boolean; unref(): void };

export interface TrackedRequest {
  /** For the option `dispatcher` of one request. It works like the global one. */
  dispatcher: unknown;
  /** Gives up what the request has left behind: an upgraded connection, or a TLS handshake. */
  release(): void;
}

/** Returns undefined in other runtimes. */
export function trackRequest(): TrackedRequest | undefined {
  const node = globals() as NodeGlobals;
  const { process } = node;
  if (!process || !(parseInt(process.versions?.undici ?? "", 10) >= minVersion)) return undefined;

  optionalWebSocket(); // Node loads undici, and creates the dispatcher, on first use
  const diagnostics = process.getBuiltinModule("diagnostics_channel");

  let opened: NetSocket | undefined;
  let upgraded: Upgrade[3] | undefined;
  const onSocket = ({ socket }: { socket: NetSocket }) => (opened = socket);

  const dispatcher = node[globalDispatcher]?.compose?.((dispatch) => (options, handler) => {
    const { onRequestUpgrade } = handler;
    handler.onRequestUpgrade = (...args) => {
      upgraded = args[3];
      return onRequestUpgrade?.apply(handler, args);
    };

    // If the request needs a new connection, undici opens it during this call.
    diagnostics.subscribe(socketChannel, onSocket);
    try {
      return dispatch(options, handler);
    } finally {
      diagnostics.unsubscribe(socketChannel, onSocket);
    }
  });

  const release = () => {
    upgraded?.destroy();
    // Until an upgrade, the socket belongs to undici's pool, so it is left to undici's own timeout.
    if (opened?.secureConnecting) opened.unref();
  };
  return { dispatcher, release };
}
