// The SDK's errors: `message` says what happened, and `hint` says what a developer can do about it.
import { type Code, codes } from "./codes.js";
import type * as wire from "./frames.js";
import { optionalConsole } from "./globals.js";
import type { Read } from "./read.js";
import { itemOf, type ReviewItem } from "./review.js";

/** Error codes that come from the SDK rather than the server. */
export type LocalCode =
  | "no_websocket"
  | "bad_endpoint"
  | "unreachable"
  | "not_barrage"
  | "token_failed"
  | "token_refused"
  | "publish_timeout"
  | "user_changed"
  | "aborted"
  | "closed";

/** A mute or a ban, or the end of a mute. */
export interface Sanction {
  readonly action: "mute" | "unmute" | "ban";
  /** When the sanction ends, in Unix milliseconds. Undefined if it lasts until lifted. */
  readonly until?: number;
  readonly reason: string;
  /** Caused by the user's token or role, the room's policy or settings, or the back end, rather than by a moderator. */
  readonly byRights: boolean;
}

export function sanctionOf({ action, until, reason = "", code }: Read<wire.Sanction>): Sanction {
  return { action: action as Sanction["action"], until, reason, byRights: !!code };
}

const hints: { [code in Code | LocalCode]?: string } = {
  no_websocket:
    "Before Node 22, run node --experimental-websocket, or pass the ws package's class as the WebSocket option. In a mini program, pass miniProgramSocket(wx).",
  bad_endpoint: "Set the endpoints option to an edge's URL, such as wss://chat.example.com. HTTPS pages require wss.",
  unreachable:
    "Check that the server is running at this address, that any proxies forward WebSockets, and that the edge's listen.origins allows this page.",
  not_barrage: "Check the host, the port and the path, which is usually /v1/ws.",
  token_failed: "The token function must return a string within 15 seconds. It will be called again.",
  token_refused: "Sign the user in, then call reconnect().",
  token_expired: "Pass a function as the token option, so that the client can fetch a new token.",
  token_invalid: "Check that the new token has the same signing key, user and claims as the old one.",
  unauthenticated: "Pass a token whose key, issuer, audience and claims the edge accepts, then call reconnect().",
  unsupported_version: "Update @barrage-im/client.",
  publish_timeout: "Publish again with the same key. The message will not be stored twice.",
  user_changed: "The previous user asked for this. Repeat it if the new user should do it.",
  aborted: "The call's signal was aborted. The error's outcome says whether the command was sent.",
  timeout: "Try again, or pass a longer timeout. The error's outcome says whether the command was sent.",
  closed: "Create a new client.",
  malformed: "Check the value types. To truncate text, slice [...text], which does not cut an emoji in half.",
  bad_room: 'See the error message for what is wrong with the name. For names that users type, use name.normalize("NFC").',
  bad_argument: "See the error message for the value that is wrong.",
  bad_key: "A key has 1 to 64 printable ASCII characters, without spaces.",
  too_many_rooms: "Leave the rooms that the page no longer shows, then call room.join().",
  trimmed: "History no longer has these messages. Read from the error's first, or raise the retention in the room's policy.",
  muted: "Show the end and the reason from room.state.sanction, and disable the input while room.state.can.publish is false.",
  banned: "Show the end and the reason from room.state.sanction. The room is joined again when the ban ends.",
  blocked:
    "The room's filter refused the message. Tell the user, and do not send it again. The error's rule names the spam rule, if one did it.",
  too_large: "Send at most room.state.messageBytes bytes, or raise message_bytes in the room's policy.",
  key_conflict: "Use a new key for each new message.",
  forbidden: "The user's token or the room's policy must allow this. room.state.can says what is allowed.",
  slow_mode: "Wait for retryAfter milliseconds.",
  rate_limited: "Wait for retryAfter milliseconds.",
  held: "The message is held for review by a moderator. Do not send it again.",
  decided: "Another moderator was faster. The error's item has the decision, which stays.",
  settings_conflict: "The settings have changed since you read them. Read them with room.settings(), and try again.",
  room_full: "The room has reached its quota. Raise quota_messages or quota_bytes in its policy.",
  queue_full: "Too many messages wait for a moderator. Tell the user to try again later.",
};

/** An error from the SDK or the server. Check `code` to handle it. */
export class BarrageError extends Error {
  declare readonly code: Code | LocalCode;
  /** How to fix the problem. Meant for developers, not end users. */
  declare readonly hint: string;
  /** Whether the operation may be retried, after `retryAfter` if that is set. */
  declare readonly temporary: boolean;
  /** How long to wait before retrying, in milliseconds. */
  declare readonly retryAfter?: number;
  /**
   * For a failed publish, and for a call that ended without a reply. `unknown` means that it may have been carried out. Retrying a
   * publish with `key` does not duplicate it.
   */
  declare readonly outcome?: "refused" | "not_sent" | "unknown";
  declare readonly key?: string;
  /** For `key_conflict`: the seq of the message that already has this key. */
  declare readonly seq?: number;
  /** For `trimmed`: the seq of the oldest message still in history. */
  declare readonly first?: number;
  /** For `muted` and `banned`: the end and the reason. Edges of release 0.2.0 and earlier do not send it. */
  declare readonly sanction?: Sanction;
  /**
   * For `blocked` and `held`: the spam rule that the message broke, or `words` for the room's own words. For `forbidden`:
   * `admission` if the error's message is the reason that your admission service gave.
   */
  declare readonly rule?: string;
  /** For `decided`: the item of the review queue, with the decision that was made first. */
  declare readonly item?: ReviewItem;
  /** The server's numeric value for `code`. */
  declare readonly status?: number;

  constructor(code: string, message = "", more?: Partial<BarrageError>) {
    super(message || code.replace(/_/g, " "));
    Object.assign(this, { name: "BarrageError", code, hint: hints[code as Code] ?? "", temporary: false }, more);
  }
}

/** Throw this from the token function when no token is available. The client stops calling the function until `reconnect()`. */
export class TokenRefused extends Error {
  override name = "TokenRefused";
}

/** Logs to the console, for developers who do not watch `state`. */
export const warn = (error: BarrageError) =>
  optionalConsole()?.warn("Barrage:", `${error.message.replace(/\.$/, "")}.`, error.hint);

/** Creates a retryable error. */
export const temporary = (code: Code | LocalCode, message: string, more?: Partial<BarrageError>) =>
  new BarrageError(code, message, { ...more, temporary: true });

/** Copies an error and adds to it. One error may end many calls, each with its own outcome. */
export const withDetails = (error: BarrageError, more: Partial<BarrageError>) =>
  new BarrageError(error.code, error.message, { ...error, ...more });

export const userChanged = (from: string, to: string) =>
  new BarrageError("user_changed", `The user changed from ${from} to ${to}`);

export const authorUnknown = () =>
  new BarrageError(
    "user_changed",
    "The author was still unknown at a reconnect(), so try again. For the same user, call wake(), not reconnect()",
  );

/** The server's error for a command, or its reason for closing the connection. */
interface Refusal {
  code?: number;
  name?: string;
  message?: string;
  retryAfter?: number;
  sanction?: Read<wire.Sanction>;
  item?: Read<wire.ReviewItem>;
}

/** A code's range tells the client how to react, even to codes added later (docs/reference/protocol.md, section 10). */
const firstTemporary = 200;
export const firstCloseCode = 4000;
const firstTokenCode = 4200;
const firstFinalClose = 4300;

/** The number of a code. If an error and a close code have the same name, that of the error. */
export const numberOf = (name: Code) => Number(Object.entries(codes).find(([, code]) => code === name)?.[0]);

/** Converts a server error to a BarrageError. A WebSocket close frame carries only the numeric code. */
export function refusal({ code: status = 0, name, message, sanction, item, ...more }: Refusal): BarrageError {
  const code = name ?? (codes as Record<number, Code>)[status] ?? `closed_${status}`;
  const temporary = status >= firstTemporary && status < firstFinalClose;
  const details = { ...(sanction && { sanction: sanctionOf(sanction) }), ...(item && { item: itemOf(item) }) };
  return new BarrageError(code, message, { ...more, ...details, status, temporary });
}

/** A `reconnect` push is handled like the close code `draining`, which is the first one. */
export const edgeAsksToMove = () =>
  refusal({ code: firstCloseCode, message: "The edge asked its clients to reconnect elsewhere" });

/** Whether the server has closed the connection in a way that rules out the same token. */
export const rulesOutToken = ({ status = 0 }: BarrageError) => status >= firstTokenCode;

/** Whether the server has closed the connection because it wants a new token. */
export const needsNewToken = ({ status = 0 }: BarrageError) => status >= firstTokenCode && status < firstFinalClose;
