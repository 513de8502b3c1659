// Error and close frames, with the codes from docs/reference/protocol.md, section 10.
import { type Code, codes } from "../codes.js";
import type { Close, Error as Refused, Reconnect } from "../frames.js";

export interface Refusal {
  error: Refused;
}

export function refusal(code: number, message: string, more?: Partial<Refused>): Refusal {
  return { error: { code, name: nameOf(code), message, temporary: code >= 200, ...more } };
}

export interface Closing {
  close: Close;
}

export function closing(code: number, message: string, reconnect?: Reconnect): Closing {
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
  const found = Object.keys(codes).find((n) => (codes as Record<string, string>)[n] === code && +n >= 4000 === (of === "close"));
  if (!found) throw new TypeError(`unknown ${of} code ${code}; see docs/reference/protocol.md, section 10`);
  return +found;
}
