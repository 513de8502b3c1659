// How entries other than the main one reach a room's connection. It is not for applications.
import type * as wire from "./frames.js";
import type { Answer } from "./session.js";
import type { Frame } from "./read.js";
import type { Off } from "./types.js";

export interface Extended {
  /** Sends a command once. Call it only while the room is joined. */
  _send(command: wire.ClientFrame, answer: Answer): void;
  /** The room's pushes that the main entry does not know, and the reply to each of its joins. */
  on(event: "push", call: (frame: Frame) => void): Off;
}
