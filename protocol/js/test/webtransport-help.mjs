// A WebTransport class in front of the fake server, with a network that a test can break.
import { encodeFrame, frameDecoder } from "../dist/webtransport-codec.js";

/** Installs the class for one test. `udp.blocked` drops everything; `udp.mute` drops everything after the handshake. */
export function fakeUDP(t, server) {
  const udp = { sessions: [], blocked: false, mute: false, refused: false };
  const stream = () => {
    let controller;
    return [new ReadableStream({ start: (c) => (controller = c) }), controller];
  };

  globalThis.WebTransport = class {
    closed = new Promise(() => {});
    sent = [];
    /** Writes wait for this, as they do while the edge does not read. */
    window = Promise.resolve();

    constructor(url, options) {
      Object.assign(this, { url, options });
      udp.sessions.push(this);
      const [streams, arriving] = stream();
      const [incoming, controller] = stream();
      arriving.enqueue(incoming);
      this.incomingUnidirectionalStreams = streams;
      this.incoming = controller;
      this.ready = new Promise((opened, failed) => {
        if (udp.blocked) return;
        if (udp.refused) return failed(new Error("Opening handshake failed."));
        this.socket = new server.WebSocket(`ws://${new URL(url).hostname}/v1/ws`, "barrage.v1.json");
        this.socket.onopen = opened;
        this.socket.onmessage = ({ data }) => {
          for (const line of data.split("\n")) if (line) this.push(JSON.parse(line));
        };
        this.socket.onclose = () => {
          failed(new Error("Opening handshake failed."));
          controller.error(new Error("Connection lost."));
        };
      });
    }

    push(frame) {
      if (!udp.blocked && !udp.mute) this.incoming.enqueue(encodeFrame("ServerFrame", frame));
    }

    async createUnidirectionalStream() {
      const decode = frameDecoder("ClientFrame");
      const write = async (chunk) => {
        await this.window;
        for (const frame of decode(chunk)) {
          this.sent.push(frame);
          if (!udp.blocked && !udp.mute) this.socket.send(JSON.stringify(frame));
        }
      };
      return new WritableStream({ write });
    }

    close() {
      this.isClosed = true;
      this.socket?.close();
    }
  };
  t.after(() => delete globalThis.WebTransport);
  return udp;
}
