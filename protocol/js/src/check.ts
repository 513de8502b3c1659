// Checks of what applications pass in. Many pages have no types, and JSON would turn their mistakes into other values: a ban for
// NaN milliseconds would last forever.
import { BarrageError, warn } from "./errors.js";
import { maxPosition } from "./limits.js";
import type { Address, CallOptions, Danmaku, Draft, HistoryOptions, Moderation, RoomOptions, SettingsChange } from "./types.js";

/** The name of a value's built-in type, such as `Array` from `[object Array]`. */
const kindOf = (value: unknown) => Object.prototype.toString.call(value).slice(8, -1);

const describe = (value: unknown) => (typeof value === "number" ? `${value}` : `a value of type ${kindOf(value)}`);

const badArgument = (message: string) => new BarrageError("bad_argument", message);

/** Describes the first field of `value` that is not among `known`, if there is one. */
export function unknownField(what: string, value: object, known: readonly string[]): string | undefined {
  const name = Object.keys(value).find((name) => !known.includes(name));
  return name === undefined ? undefined : `Unknown field "${name}" in ${what}; use ${known.join(", ")}`;
}

function checkObject(what: string, value: unknown): asserts value is object {
  if (!value || typeof value !== "object") throw badArgument(`Expected an object as ${what}, but got ${describe(value)}`);
}

/** Throws on an unknown field. For calls where a misspelt field is harmful: a ban without its duration would never end. */
function checkFields(what: string, value: unknown, known: readonly string[]): void {
  checkObject(what, value);
  const problem = unknownField(what, value, known);
  if (problem) throw badArgument(problem);
}

/** A count or a seq, if it is given. */
export function checkCount(name: string, value: unknown): void {
  if (value === undefined || (Number.isSafeInteger(value) && (value as number) >= 0)) return;
  throw badArgument(`"${name}" must be a whole number, 0 or more, but is ${describe(value)}`);
}

/** `more` names the fields that this call has besides `timeout` and `signal`. */
export function checkCallOptions(options: CallOptions, ...more: string[]): void {
  checkObject("the options", options);
  const problem = unknownField("the options", options, [...more, "timeout", "signal"]);
  if (problem) warn(badArgument(problem));

  const { timeout = 0, signal } = options;
  if (typeof timeout !== "number" || !(timeout >= 0)) {
    throw badArgument(`"timeout" must be a number of milliseconds, but is ${describe(timeout)}`);
  }
  if (signal && typeof signal.addEventListener !== "function") {
    throw badArgument(`"signal" must be an AbortSignal, but is ${describe(signal)}`);
  }
}

export function checkHistoryOptions(options: HistoryOptions): void {
  const counts = ["before", "from", "time", "earlier", "limit"] as const;
  checkFields("the options", options, [...counts, "user", "timeout", "signal"]);
  checkCallOptions(options, ...counts, "user");
  for (const name of counts) checkCount(name, options[name]);

  if (options.before !== undefined && options.from) throw badArgument('Pass either "before" or "from", not both');
  if (options.time !== undefined && (options.before !== undefined || options.from)) {
    throw badArgument('Pass "time" without "before" and "from"');
  }
  if (options.earlier && options.time === undefined) throw badArgument('"earlier" needs "time"');

  if (options.user === undefined) return;
  checkString("user", options.user);
  if (!options.user) throw badArgument('"user" is empty; leave it out to read all messages');
  if (options.from || options.time !== undefined) throw badArgument('Pass "user" without "from" and "time"; use "before"');
}

export function checkModeration(action: Moderation): void {
  checkFields("the moderation action", action, [
    "action",
    "user",
    "name",
    "seq",
    "epoch",
    "for",
    "reason",
    "purge",
    "item",
    "keepLonger",
  ]);
  if ("item" in action) checkCount("item", action.item);
  if ("seq" in action) checkCount("seq", action.seq);
  if ("epoch" in action) checkString("epoch", action.epoch ?? "");
  if ("name" in action) checkString("name", action.name ?? "");
  if ("for" in action) checkCount("for", action.for);
}

/** A seq that must be given. A pending or a failed entry has none. */
export function checkSeq(name: string, value: unknown): void {
  if (Number.isSafeInteger(value) && (value as number) > 0) return;
  throw badArgument(`"${name}" must be the seq of a message that was sent, but is ${describe(value)}`);
}

/** A message, or its seq. */
export function checkAddress(name: string, value: unknown): void {
  const { seq, epoch } = (value && typeof value === "object" ? value : { seq: value }) as Partial<Address>;
  checkSeq(name, seq);
  checkString("epoch", epoch ?? "");
}

/** Without these checks, a wrong value such as NaN would reset its setting. */
export function checkSettingsChange(change: SettingsChange): void {
  const lists = ["tags", "moderators", "words", "spam"] as const;
  checkFields("the settings", change, ["writers", "slowMode", "pinned", "data", "raid", ...lists]);

  const isGiven = (value: unknown) => value !== undefined && value !== null;
  const expect = (name: keyof SettingsChange, what: string, fits: (value: unknown) => boolean) => {
    if (isGiven(change[name]) && !fits(change[name]))
      throw badArgument(`"${name}" must be ${what} or null, but is ${describe(change[name])}`);
  };

  expect("writers", '"everybody", "tags", "moderators"', (value) => typeof value === "string" && value !== "");
  expect("raid", "true, false", (value) => typeof value === "boolean");
  expect("data", "a Uint8Array", isBytes);
  for (const name of lists) expect(name, "an array", Array.isArray);
  checkCount("slowMode", change.slowMode ?? undefined);
  if (isGiven(change.pinned)) checkAddress("pinned", change.pinned);

  for (const rule of change.spam ?? []) {
    checkFields("a spam rule", rule, ["rule", "action", "limit", "window", "allow", "mute"]);
    for (const name of ["limit", "window", "mute"] as const) checkCount(name, rule[name]);
  }
}

export function checkString(name: string, value: unknown): void {
  if (typeof value !== "string") throw badArgument(`"${name}" must be a string, but is ${describe(value)}`);
}

/** Returns the ids as an array. A string is iterable too, but its letters are no ids. */
export function checkedUsers(users: Iterable<string>): string[] {
  if (typeof users === "string" || !users?.[Symbol.iterator]) {
    throw badArgument(`Expected an array of user ids, but got ${describe(users)}`);
  }

  const ids = [...users];
  for (const id of ids) checkString("user", id);
  return ids;
}

/** Only warns, since the event may be one of a later version. */
export function checkEvent(event: string, known: readonly string[]): void {
  if (!known.includes(event)) warn(badArgument(`There is no event "${event}"; use ${known.join(", ")}`));
}

export function checkRoom(name: string, options: RoomOptions<unknown>): void {
  checkString("name", name);
  const { recent, keep, deliverRate, decode, shows } = options;
  if (recent !== Infinity) checkCount("recent", recent);
  if (keep !== Infinity) checkCount("keep", keep);
  checkCount("deliverRate", deliverRate);
  for (const [name, value] of Object.entries({ decode, shows })) {
    if (value && typeof value !== "function") throw badArgument(`"${name}" must be a function, but is ${describe(value)}`);
  }
}

const isBytes = (data: unknown) =>
  ["Uint8Array", "Uint8ClampedArray"].includes(kindOf(data)) ||
  (Array.isArray(data) && data.every((byte) => Number.isInteger(byte) && byte >= 0 && byte <= 255));

/** Returns a copy of the message, so that the application may reuse its object and its buffer. */
export function checkedDraft(message: string | Draft): Draft {
  if (typeof message === "string") return { text: message };
  if (kindOf(message) !== "Object") {
    throw new BarrageError("malformed", `A message must be a string or an object, but is ${describe(message)}`);
  }

  const received = "seq" in message && "epoch" in message; // a message of a room, which the application forwards
  const problem =
    !received &&
    unknownField("the message", message, ["text", "kind", "data", "replyTo", "replyEpoch", "danmaku", "traceparent"]);
  if (problem) warn(new BarrageError("malformed", problem, { hint: "It is not sent. Put your own fields into data." }));

  const draft: Draft = {};
  for (const name of ["text", "kind", "traceparent"] as const) {
    const value: unknown = message[name] ?? undefined;
    if (value !== undefined && typeof value !== "string") {
      throw new BarrageError("malformed", `Message ${name} must be a string, but is ${describe(value)}`);
    }
    draft[name] = value;
  }

  const data = message.data ?? undefined;
  if (data !== undefined && !isBytes(data)) {
    throw new BarrageError("malformed", `Message data must be a Uint8Array, but is ${describe(data)}`, {
      hint: "Encode it first, for example with new TextEncoder().encode(JSON.stringify(value)).",
    });
  }
  draft.data = data && Uint8Array.from(data);

  // In a forwarded message, the seq belongs to the room that it comes from.
  const replyTo = received ? undefined : (message.replyTo ?? undefined);
  if (replyTo !== undefined) {
    checkSeq("replyTo", replyTo);
    checkString("replyEpoch", message.replyEpoch ?? "");
    draft.replyTo = replyTo;
    if (message.replyEpoch) draft.replyEpoch = message.replyEpoch;
  }

  if (message.danmaku) draft.danmaku = checkedDanmaku(message.danmaku);
  return draft;
}

/** The server checks the other values. `written` and `id` of a forwarded message are not sent. */
function checkedDanmaku(danmaku: Danmaku): Danmaku {
  checkFields("danmaku", danmaku, ["at", "mode", "color", "size", "written", "id"]);
  const { at, mode, color, size } = danmaku;
  if (typeof at !== "number" || !(at >= 0 && at <= maxPosition)) {
    throw badArgument(`"at" must be 0 to ${maxPosition} milliseconds, but is ${describe(at)}`);
  }
  checkString("mode", mode ?? "");
  checkString("color", color ?? "");
  checkCount("size", size);
  return { at: Math.round(at), mode, color, size };
}
