// A WebTransport session that looks like a WebSocket with JSON frames. Each side opens one unidirectional stream
// (docs/reference/protocol.md, section 1).
import { now } from "./clock.js";
import type * as wire from "./frames.js";
import type { SocketLike } from "./types.js";
import { encodeFrame, frameDecoder } from "./webtransport-codec.js";

/** WebSocket's values of `readyState`. */
export const readyStates = { connecting: 0, open: 1, closed: 3 };
/** WebSocket's close codes for a connection that the client has closed, and for one that broke. */
export const closeCodes = { normal: 1000, abnormal: 1006 };

const malformed = { code: 100, name: "malformed" };

export class WebTransportSocket implements SocketLike {
  readyState = readyStates.connecting;
  /** Bytes that the browser has not accepted yet. It accepts no more while the edge does not read. */
  bufferedAmount = 0;
  onopen: SocketLike["onopen"] = null;
  onmessage: SocketLike["onmessage"] = null;
  onclose: SocketLike["onclose"] = null;
  onerror: SocketLike["onerror"] = null;

  /** When the first command since the edge's last bytes was sent. */
  unansweredSince: number | undefined;
  /** The edge's `close` frame, once it has arrived. */
  closeFrame: wire.Close | undefined;

  private writer: WritableStreamDefaultWriter<Uint8Array> | undefined;
  /** The errors of publishes that could not be encoded, by id, until the edge has answered their placeholders. */
  private readonly unencodable = new Map<number | undefined, wire.Error>();

  constructor(private readonly transport: WebTransport) {
    transport.closed.catch(() => {}); // `run` fails for the same reason
    this.run().then(
      () => this.end(closeCodes.abnormal, "the edge ended the session"),
      (error) => this.end(closeCodes.abnormal, error?.message ?? `${error}`),
    );
  }

  send(text: string): void {
    if (this.readyState === readyStates.connecting) throw new Error("The connection is not open yet; wait for onopen");
    if (this.readyState !== readyStates.open) return;
    for (const line of text.split("\n")) if (line) this.sendFrame(JSON.parse(line));
  }

  /** Unlike a WebSocket, it drops what has not been sent. The client repeats unanswered commands on its next connection. */
  close(): void {
    this.end(closeCodes.normal, "");
  }

  private async run(): Promise<void> {
    await this.transport.ready;
    this.writer = (await this.transport.createUnidirectionalStream()).getWriter();
    if (this.readyState === readyStates.closed) return;

    this.readyState = readyStates.open;
    this.emit(() => this.onopen?.({}));

    const { value: stream } = await this.transport.incomingUnidirectionalStreams.getReader().read();
    if (!stream) return;

    const reader = (stream as ReadableStream<Uint8Array>).getReader();
    const decode = frameDecoder("ServerFrame");
    for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
      this.unansweredSince = undefined;
      this.receive(decode(chunk.value));
    }
  }

  private sendFrame(frame: wire.ClientFrame): void {
    let bytes: Uint8Array;
    try {
      bytes = encodeFrame("ClientFrame", frame);
    } catch (error) {
      this.refuse(frame, { ...malformed, message: (error as Error).message });
      return;
    }

    if (frame.id) this.unansweredSince ??= now();
    this.bufferedAmount += bytes.length;
    this.writer!.write(bytes).then(
      () => (this.bufferedAmount -= bytes.length),
      () => {}, // the reader reports the end, after any `close` frame
    );
  }

  /**
   * Answers a command that cannot be encoded, with the error that an edge would give for its JSON form. A publish has already
   * taken an `order` number, for which the edge would wait forever. So a placeholder with that number is sent instead. It has no
   * key, so the edge refuses it.
   */
  private refuse({ id, publish }: wire.ClientFrame, error: wire.Error): void {
    if (publish?.order && !this.unencodable.has(id)) {
      this.unencodable.set(id, error);
      this.sendFrame({ id, publish: { room: publish.room, order: publish.order } });
    } else this.receive([{ id, error }]);
  }

  private receive(frames: wire.ServerFrame[]): void {
    for (const frame of frames) {
      this.closeFrame ??= frame.close;
      const error = this.unencodable.get(frame.id);
      this.unencodable.delete(frame.id);
      // After a temporary error the order is not used up, and the client sends the publish again.
      if (error && !frame.error?.temporary) frame.error = error;
    }

    const data = frames.map((frame) => JSON.stringify(frame)).join("\n");
    if (data) this.emit(() => this.onmessage?.({ data }));
  }

  private end(code: number, reason: string): void {
    if (this.readyState === readyStates.closed) return;

    this.readyState = readyStates.closed;
    try {
      this.transport.close();
    } catch {} // some browsers throw during the handshake

    const event = { code: this.closeFrame?.code ?? code, reason: this.closeFrame?.message ?? reason };
    this.emit(() => this.onclose?.(event));
  }

  /** Calls a handler as an event would: later, in order, and so that its exceptions do not end the session. */
  private emit(call: () => void): void {
    queueMicrotask(call);
  }
}
