// Internal: gives the package's other entry points access to a room's connection.
import type * as wire from "./frames.js";
import type { Answer } from "./session.js";
import type { Frame } from "./read.js";
import type { Off } from "./types.js";

export interface Extended {
  /** Sends a command without retrying. Call it only while the room is joined. */
  _send(command: wire.ClientFrame, answer: Answer): void;
  /** Emits every join reply, and the room's pushes that the main entry point does not handle. */
  on(event: "push", call: (frame: Frame) => void): Off;
}
