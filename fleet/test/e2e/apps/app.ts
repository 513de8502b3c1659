// The app that runs in Hermes. The engine has no network and no real timers, so it gets them from hermes.ts.
import { type MiniProgram, miniProgramSocket } from "@barrage-im/client/miniprogram";
import { chat } from "./chat";

declare function print(line: string): void;

const callbacks = new Map<number, (event?: any) => void>();
const immediates: (() => void)[] = [];
let lastId = 0;

/** Sends a request to the host, and returns the id under which it calls back. */
function request(name: string, args: unknown[], callback?: (event?: any) => void): number {
  const id = ++lastId;
  if (callback) callbacks.set(id, callback);
  print(`@${encodeURIComponent(JSON.stringify([name, id, ...args]))}`);
  return id;
}

const wx: MiniProgram = {
  connectSocket({ url, protocols }) {
    const socket = request("connect", [url, protocols]);
    const on = (event: string) => (call: (event?: any) => void) => request("listen", [socket, event], call);
    return {
      onOpen: on("open"),
      onMessage: on("message"),
      onError: on("error"),
      onClose: on("close"),
      send: ({ data }) => request("send", [socket, data]),
      close: () => request("close", [socket]),
    };
  },
};

Object.assign(globalThis, {
  setImmediate: (call: () => void) => immediates.push(call), // promises use it
  setTimeout: (call: () => void, ms = 0) => request("timer", [ms], call),
  clearTimeout: (id: number) => callbacks.delete(id),
  callBack(id: number, event: string) {
    callbacks.get(id)?.(JSON.parse(decodeURIComponent(event)));
    while (immediates.length) immediates.shift()?.();
  },
});

request("start", [], ({ room, endpoints }) =>
  chat(room, { endpoints, WebSocket: miniProgramSocket(wx) }).then(
    () => request("finish", []),
    (error) => request("finish", [`${error}\n${error.stack}`]),
  ),
);
