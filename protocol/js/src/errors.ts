// Errors that say what happened, in `message`, and what a developer can do about it, in `hint`.
import type { Code } from "./codes.js";
import type { LocalCode } from "./types.js";

const check = "Check address, proxy and origin";
const sign = "Pass a token function, then reconnect()";
const hints: { [code in Code | LocalCode]?: string } = {
  no_websocket: "Pass the one of the package ws",
  bad_endpoint: check,
  unreachable: check,
  not_barrage: check,
  token_failed: sign,
  token_expired: sign,
  token_refused: sign,
  unauthenticated: sign,
  unsupported_version: "Update the package",
  malformed: "Half an emoji is not text",
};

/** An error that says what happened and what to do. */
export class BarrageError extends Error {
  declare readonly code: Code | LocalCode;
  /** What to do about it, for developers. */
  declare readonly hint: string;
  /** The same may be tried again, after `retryAfter`. */
  declare readonly temporary: boolean;
  /** Milliseconds. */
  declare readonly retryAfter?: number;
  /** Of a publish: `unknown` may have been accepted; sent again under `key` it is not doubled. */
  declare readonly outcome?: "refused" | "not_sent" | "unknown";
  declare readonly key?: string;
  /** Of a `key_conflict`: the message under that key. */
  declare readonly seq?: number;
  /** Of `trimmed`: the oldest message that there is. */
  declare readonly first?: number;
  /** The server's number for `code`. */
  declare readonly status?: number;

  constructor(code: string, message = "", more?: Partial<BarrageError>) {
    super(message || code.replace(/_/g, " "));
    Object.assign(this, { name: "BarrageError", code, hint: hints[code as Code] ?? "", temporary: false }, more);
  }
}

/** What a token function throws when there is no token to be had: the client stops asking until `reconnect()`. */
export class TokenRefused extends Error {
  override name = "TokenRefused";
}

/** Tells developers, who may look at nothing else. */
export const warn = (error: BarrageError) => globalThis.console?.warn("Barrage:", error.message, error.hint);

/** What may be tried again. */
export const temporary = (code: string, message?: string) => new BarrageError(code, message, { temporary: true });

/** What the server says of a command, or of the end of a connection. */
interface Refusal {
  code?: number;
  name?: string;
  message?: string;
  retryAfter?: number;
}

/** Its error. Codes of later versions are understood by their range. */
export const refusal = ({ code = 0, name = `closed_${code}`, message, ...more }: Refusal) =>
  new BarrageError(name, message, { ...more, status: code, temporary: code > 199 && code < 4300 });
