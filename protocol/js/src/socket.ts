// Opens and closes connections so that none outlives the client. A server that hangs never completes the closing handshake, and
// the standard `close()` has no timeout, so a Node process would never exit.
import { optionalWebSocket } from "./globals.js";
import { closeTimeout } from "./times.js";
import type { SocketLike, WebSocketLike } from "./types.js";
import { isNodeWebSocket, trackUpgrade } from "./undici.js";

/** Closes a socket, and drops its connection after `closeTimeout` if it has the method `terminate`, as in the package `ws`. */
export function closeSocket(socket: SocketLike & { terminate?(): void }): void {
  socket.close();
  if (!socket.terminate) return;

  // The timer itself must not keep the process alive.
  const timer: unknown = setTimeout(() => socket.terminate?.(), closeTimeout);
  (timer as { unref?(): void }).unref?.();
}

/**
 * The runtime's WebSocket class. Node's own gets the method `terminate`. `process.unref()` is not enough, because data that
 * the server does not read would still keep the process alive.
 */
export function defaultWebSocket(): WebSocketLike | undefined {
  const Socket = optionalWebSocket();
  if (!Socket || !isNodeWebSocket(Socket)) return Socket;

  return class extends Socket {
    readonly terminate: () => void;

    constructor(url: string, protocols: string) {
      const { dispatcher, terminate } = trackUpgrade();
      super(url, { protocols, dispatcher } as never);
      this.terminate = terminate;
    }
  };
}
