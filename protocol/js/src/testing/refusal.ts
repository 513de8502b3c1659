// Error and close frames, with the codes from docs/reference/protocol.md, section 10.
import { type Code, codes } from "../codes.js";
import type { Close, Error as Refused, Reconnect } from "../frames.js";

export const firstTemporaryCode = 200;
const firstCloseCode = 4000;

export interface Refusal {
  error: Refused;
}

export function refusal(nameOrNumber: Code | number, message: string, more?: Partial<Refused>): Refusal {
  const code = numberOf(nameOrNumber, "error");
  return { error: { code, name: nameOf(code), message, temporary: code >= firstTemporaryCode, ...more } };
}

export interface Closing {
  close: Close;
}

export function closing(nameOrNumber: Code | number, message: string, reconnect?: Reconnect): Closing {
  const code = numberOf(nameOrNumber, "close");
  const close: Close = { code, name: nameOf(code), message };
  if (reconnect) close.reconnect = reconnect;
  return { close };
}

function nameOf(code: number): string {
  return (codes as Record<number, string>)[code] ?? `code_${code}`;
}

/** Returns a code's number. Some names are both an error code and a close code. */
export function numberOf(code: Code | number, of: "error" | "close"): number {
  if (typeof code === "number") return code;

  const kindOf = (number: number) => (number >= firstCloseCode ? "close" : "error");
  const found = Object.keys(codes)
    .map(Number)
    .find((number) => nameOf(number) === code && kindOf(number) === of);
  if (!found) throw new TypeError(`unknown ${of} code ${code}; see docs/reference/protocol.md, section 10`);
  return found;
}
