// Errors that say what happened, in `message`, and what a developer can do about it, in `hint`.
import { type Code, codes } from "./codes.js";
import type { LocalCode } from "./types.js";

const hints: { [code in Code | LocalCode]?: string } = {
  no_websocket: "Before Node 22, run node --experimental-websocket, or pass the class of the package ws as the option WebSocket.",
  bad_endpoint: "Set the option endpoints to the address of an edge, such as wss://chat.example.com. An HTTPS page needs wss.",
  unreachable:
    "Check that the server runs at this address, the proxies on the way, and whether the edge's listen.origins allows this page.",
  not_barrage: "Check the host, the port and the path, which is usually /v1/ws.",
  token_failed: "The token function must return a string within 15 seconds. It will be called again.",
  token_refused: "Sign the user in, then call reconnect().",
  token_expired: "Pass a function as the option token, so that the client can get a new one.",
  token_invalid: "Compare the new token's key, user and claims with those of the old one.",
  unauthenticated: "Pass a token whose key, issuer, audience and claims the edge accepts, then call reconnect().",
  unsupported_version: "Update @barrage-im/client.",
  publish_timeout: "Publish again with the same key. The message will not be stored twice.",
  user_changed: "The previous user wrote this message. Publish it again if the new user should send it.",
  closed: "Create a new client.",
  malformed: "Check the types of the values. To shorten a text, use [...text], which never cuts an emoji in half.",
  bad_room: 'The message says what is wrong with the name. For names that people type, use name.normalize("NFC").',
  too_large: "Send at most room.state.messageBytes bytes, or raise message_bytes in the room's policy.",
  key_conflict: "Use a new key for each new message.",
  forbidden: "The user's token or the room's policy must allow this.",
  slow_mode: "Wait for retryAfter milliseconds.",
  rate_limited: "Wait for retryAfter milliseconds.",
  held: "The message waits for a moderator. Do not send it again.",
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
export const warn = (error: BarrageError) =>
  globalThis.console?.warn("Barrage:", `${error.message.replace(/\.$/, "")}.`, error.hint);

/** What may be tried again. */
export const temporary = (code: Code | LocalCode, message: string, more?: Partial<BarrageError>) =>
  new BarrageError(code, message, { ...more, temporary: true });

/** What the server says of a command, or of the end of a connection. */
interface Refusal {
  code?: number;
  name?: string;
  message?: string;
  retryAfter?: number;
}

/** Ranges tell a client what to do, also about a code of a later version (docs/reference/protocol.md, section 10). */
const firstTemporary = 200;
export const firstCloseCode = 4000;
const firstTokenCode = 4200;
const firstFinalClose = 4300;

/** The error for a refusal. A WebSocket close frame has only the number. */
export function refusal({ code: status = 0, name, message, ...more }: Refusal): BarrageError {
  const code = name ?? (codes as Record<number, Code>)[status] ?? `closed_${status}`;
  return new BarrageError(code, message, { ...more, status, temporary: status >= firstTemporary && status < firstFinalClose });
}

/** Whether the server has closed the connection because it wants a new token. */
export const needsNewToken = ({ status = 0 }: BarrageError) => status >= firstTokenCode && status < firstFinalClose;
