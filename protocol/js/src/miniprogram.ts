// A WebSocket class for WeChat mini programs and uni-app, which have `connectSocket` instead.
import type { SocketLike, WebSocketLike } from "./types.js";

type Fail = (error: { errMsg?: string }) => void;

/** The part of `wx` or `uni` that the adapter uses. */
export interface MiniProgram {
  connectSocket(options: { url: string; protocols: string[]; fail: Fail }): SocketTask | undefined;
}

export interface SocketTask {
  onOpen(call: () => void): void;
  onMessage(call: (event: { data: unknown }) => void): void;
  onError(call: Fail): void;
  onClose(call: (event: { code?: number; reason?: string }) => void): void;
  send(options: { data: string; fail: Fail }): void;
  close(options: { code: number; reason?: string; fail: Fail }): void;
}

const states = { connecting: 0, open: 1, closed: 3 };
const closeCodes = { normal: 1000, abnormal: 1006 };

/** Returns a class for the client's `WebSocket` option. Pass `wx` or `uni`. */
export function miniProgramSocket(platform: MiniProgram): WebSocketLike {
  if (typeof platform?.connectSocket !== "function")
    throw new TypeError("miniProgramSocket needs an object with connectSocket: pass wx or uni");

  return class extends TaskSocket {
    constructor(url: string, protocol: string) {
      super(platform, url, protocol);
    }
  };
}

class TaskSocket implements SocketLike {
  readyState = states.connecting;
  readonly bufferedAmount = 0;
  onopen: SocketLike["onopen"] = null;
  onmessage: SocketLike["onmessage"] = null;
  onclose: SocketLike["onclose"] = null;
  onerror: SocketLike["onerror"] = null;
  private readonly task?: SocketTask;

  constructor(platform: MiniProgram, url: string, protocol: string) {
    // Without a callback, uni-app would return a promise instead of the task.
    const task = platform.connectSocket({ url, protocols: [protocol], fail: (error) => this.fail(error.errMsg) });
    if (!task?.onOpen) {
      this.fail("connectSocket returned no SocketTask");
      return;
    }

    this.task = task;
    task.onOpen(() => {
      // Closing can fail while the task connects, and WeChat allows only five sockets.
      if (this.readyState === states.closed) return this.close();
      this.readyState = states.open;
      this.onopen?.({});
    });
    task.onMessage((event) => this.readyState === states.open && this.onmessage?.(event));
    task.onError((error) => this.fail(error.errMsg));
    task.onClose((event) => this.finish(event?.code ?? closeCodes.abnormal, event?.reason));
  }

  send(data: string): void {
    this.task?.send({ data, fail: (error) => this.fail(error.errMsg) });
  }

  close(code = closeCodes.normal, reason = ""): void {
    this.finish(code, reason);
    this.task?.close({ code, reason, fail: () => {} }); // it is already closed, or not yet open
  }

  /** An error is not always followed by a close event. */
  private fail(message = "the socket failed"): void {
    if (this.readyState === states.closed) return;
    this.finish(closeCodes.abnormal, "", message);
    this.close();
  }

  /** Reports the end once. The events are deferred, because `connectSocket` can fail before the handlers are set. */
  private async finish(code: number, reason = "", error?: string): Promise<void> {
    if (this.readyState === states.closed) return;
    this.readyState = states.closed;

    await Promise.resolve();
    if (error) this.onerror?.({ message: error });
    this.onclose?.({ code, reason });
  }
}
