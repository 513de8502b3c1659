// Says in plain words what state the chat is in, and why something has failed.
import type { BarrageError, ConnectionState, RoomState } from "../index.js";
import { type Context, lookUp } from "./context.js";
import type { Strings } from "./english.js";
import { fill, formatDuration, formatTime, isolate } from "./strings.js";

export interface Status {
  /** Empty if there is nothing to say. */
  readonly sentence: string;
  /** What the viewer can do about it. */
  readonly remedy?: "signIn" | "tryAgain";
  /** Messages do not arrive, and waiting will not change that. */
  readonly stopped?: boolean;
}

type Language = Pick<Context, "strings" | "locale">;

export function statusOf(language: Language, connection: ConnectionState, room: RoomState, now: number): Status {
  const { strings } = language;
  const { sanction } = room;

  if (connection.phase === "closed") return stoppedBy(strings, connection.error);
  if (sanction?.action === "ban") return { sentence: sanctionSentence(language, sanction, now), stopped: true };
  if (room.phase === "lost") {
    if (room.error?.code !== "forbidden") return { sentence: strings.unavailable, stopped: true };

    // The site's admission service writes for viewers. Other messages are for developers.
    const reason = room.error.rule === "admission" ? room.error.message : "";
    const remedy = isNameless(connection) ? "signIn" : undefined;
    return { sentence: withReason(strings, strings.noAccess, reason), remedy, stopped: true };
  }
  if (room.phase !== "joined") return { sentence: connectingSentence(strings, connection, room) };

  if (sanction && !sanction.byRights) return { sentence: sanctionSentence(language, sanction, now) };
  if (!room.can.publish) return readOnlyStatus(strings, connection, room);
  if (slowModeOf(room) > 0) return { sentence: fill(strings.slowMode, { duration: formatDuration(strings, room.slowMode) }) };
  return { sentence: "" };
}

/** The time that this user must leave between two messages. */
export function slowModeOf({ can, slowMode }: RoomState): number {
  return can.moderate ? 0 : slowMode;
}

function stoppedBy(strings: Strings, error?: BarrageError): Status {
  if (error?.code === "token_refused") return { sentence: strings.signedOut, remedy: "signIn", stopped: true };

  const isRejected = error?.code === "unauthenticated" || error?.code === "token_expired";
  const remedy = error?.code === "closed" ? undefined : "tryAgain";
  return { sentence: isRejected ? strings.tokenRejected : strings.unavailable, remedy, stopped: true };
}

function connectingSentence(strings: Strings, { error }: ConnectionState, room: RoomState): string {
  if (error?.code === "token_failed") return strings.tokenFailed;
  if (error?.code === "token_expired") return strings.tokenExpired;
  if (error?.code === "user_connections") return strings.tooManyTabs;
  if (room.phase === "away") return strings.reconnecting;
  return error ? strings.unreachable : strings.connecting;
}

/** The server does not know who is signed in, but a visitor's token usually has a random id and no name. */
function isNameless({ user, name }: ConnectionState): boolean {
  return !name || name === user;
}

/** The id of the user who is signed in, or "" if there is none or that is not known yet. `previous` is the last result. */
export function signedInUser(connection: ConnectionState, room: RoomState, previous: string): string {
  const { user = "", phase, error } = connection;
  if (error?.code === "token_refused" || error?.code === "closed") return "";

  // When the user may have signed out without a connection, the client still names them, but the room forgets their role.
  if (user === previous && (phase === "online" || room.role)) return user;

  // Until the client is online, `user` is that of an earlier connection.
  const isMember = !isNameless(connection) || (room.phase === "joined" && room.can.members);
  return phase === "online" && isMember ? user : "";
}

function readOnlyStatus(strings: Strings, connection: ConnectionState, { settings, can }: RoomState): Status {
  // Every role may list the members, even `muted`. A visitor's token has only the verbs `join` and `history`.
  const isVisitor = !can.members && isNameless(connection);

  if (settings.writers === "tags") return { sentence: strings.subscribersOnly, remedy: isVisitor ? "signIn" : undefined };
  if (settings.writers === "moderators") return { sentence: strings.moderatorsOnly };
  return isVisitor ? { sentence: strings.signedOut, remedy: "signIn" } : { sentence: strings.readOnly };
}

function sanctionSentence({ strings, locale }: Language, sanction: NonNullable<RoomState["sanction"]>, now: number): string {
  const key = sanction.action === "ban" ? "banned" : "muted";
  const sentence = sanction.until
    ? fill(strings[`${key}Until`], { time: formatTime(locale, sanction.until, now) })
    : strings[key];
  return withReason(strings, sentence, sanction.reason);
}

export function withReason(strings: Strings, sentence: string, reason: string): string {
  return reason ? `${sentence} ${fill(strings.because, { reason: isolate(reason) })}` : sentence;
}

/** Why a message was not published. */
export function refusalSentence(strings: Strings, { code, rule, outcome }: BarrageError): string {
  // These two only mark the line. The notice has the whole sentence.
  if (code === "held") return strings.heldLabel;
  if (code === "blocked" && !outcome) return strings.deniedLabel; // the publish itself ended with `held`

  if (code === "blocked" && rule === "links") return strings.blockedLink;
  if (code === "blocked" && (rule === "repeats" || rule === "crowd")) return strings.blockedRepeat;
  if (code === "blocked") return strings.blocked;
  if (code === "epoch_changed") return strings.outdatedReply;
  if (code === "too_large") return strings.tooLong;
  if (outcome === "unknown") return strings.notConfirmed;
  if (code === "slow_mode" || code === "rate_limited") return strings.tooFast;
  if (code === "unsupported") return strings.unsupported;
  if (code === "forbidden") return strings.forbidden;
  return strings.notSent;
}

/** Whether the same message could be published by another attempt. */
export function maySendAgain({ code, temporary, outcome }: BarrageError): boolean {
  if (code === "held" || code === "blocked") return false;
  return temporary || outcome === "unknown" || code === "publish_timeout";
}

const failures: Record<string, keyof Strings> = {
  forbidden: "forbidden",
  muted: "muted",
  banned: "banned",
  decided: "decided",
  epoch_changed: "outdated",
  not_found: "notFound",
  trimmed: "notFound",
  rate_limited: "tooFast",
  unsupported: "unsupported",
};

/** Why anything other than a publish has failed. */
export function failureSentence(strings: Strings, { code }: BarrageError): string {
  return strings[lookUp(failures, code) ?? "failed"];
}
