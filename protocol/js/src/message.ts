// Converts wire messages to the form that applications see.
import { fromBase64 } from "./bytes.js";
import type * as wire from "./frames.js";
import type { Read } from "./read.js";
import type { Message } from "./types.js";

export const message = <T>(m: Read<wire.Message>, epoch: string, decode: (message: Message) => T): Message<T> => {
  const made = {
    seq: 0,
    time: 0,
    sender: "",
    name: m.sender ?? "",
    kind: "",
    text: "",
    ...m,
    epoch,
    data: m.data && fromBase64(m.data),
    value: undefined as T,
  };
  if (!m.gone) made.value = decode(made as Message);
  return made as Message<T>;
};
