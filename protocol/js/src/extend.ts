// Internal: gives the package's other entry points access to a room's connection.
import type * as wire from "./frames.js";
import type { Frame } from "./read.js";
import type { CallOptions, Off } from "./types.js";

export interface Extended {
  /** Sends a command without retrying. The reply is an empty frame if the room is not joined or the connection breaks. */
  _sendOnce(command: wire.ClientFrame, options?: CallOptions): Promise<Frame>;
  /** Reports every join reply, and the room's reactions. */
  _onPush(call: (frame: Frame) => void): Off;
}
