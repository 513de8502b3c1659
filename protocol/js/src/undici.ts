// Reaches the connection behind Node's WebSocket. Its library, undici, has no call that gives one up.
import { globals } from "./globals.js";

/** The application may have replaced this dispatcher, for example to use a proxy. */
const globalDispatcher = Symbol.for("undici.globalDispatcher.2");

/** The first version of undici whose requests fit that dispatcher. It came with Node 26. */
const minVersion = 8;

interface NodeGlobals {
  process?: { versions?: { undici?: string }; getBuiltinModule?(name: "http"): { WebSocket?: unknown } };
  [globalDispatcher]?: { compose?(interceptor: (dispatch: Dispatch) => Dispatch): unknown };
}

type Dispatch = (options: unknown, handler: { onRequestUpgrade?(...args: Upgrade): unknown }) => boolean;
type Upgrade = [controller: unknown, status: number, headers: unknown, stream: { destroy(): void }];

/** Whether this is Node's own class. A subclass, a wrapper or the class of another undici may not accept our dispatcher. */
export function isNodeWebSocket(Socket: unknown): boolean {
  // Without that dispatcher, Node has not loaded its undici. Loading it now could replace the dispatcher of an older one.
  const { process, [globalDispatcher]: dispatcher } = globals() as NodeGlobals;
  if (!dispatcher) return false;

  const version = parseInt(process?.versions?.undici ?? "", 10);
  return version >= minVersion && Socket === process?.getBuiltinModule?.("http").WebSocket;
}

/** Returns a dispatcher for one WebSocket, which works like the global one, and a function that drops its connection. */
export function trackUpgrade(): { dispatcher: unknown; terminate(): void } {
  let upgraded: Upgrade[3] | undefined;

  const dispatcher = (globals() as NodeGlobals)[globalDispatcher]?.compose?.((dispatch) => (options, handler) => {
    const { onRequestUpgrade } = handler;
    handler.onRequestUpgrade = (...args) => {
      upgraded = args[3];
      return onRequestUpgrade?.apply(handler, args);
    };
    return dispatch(options, handler);
  });
  return { dispatcher, terminate: () => upgraded?.destroy() };
}
