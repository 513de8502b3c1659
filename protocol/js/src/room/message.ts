// Converts wire messages to the form that applications see.
import { fromBase64 } from "../bytes.js";
import { profileOf } from "../copy.js";
import type * as wire from "../frames.js";
import type { Read } from "../read.js";
import type { Danmaku, Draft, Member, Message } from "../types.js";

/** Computes a message's `value`. Never throws. */
export type Decode<T> = (message: Message) => T;

/** The `value` of an entry without content. */
export const noValue = undefined as never;

/** Wraps the application's `decode`. Any user can send data that it cannot read. */
export function safely<T>(decode?: (message: Message) => T): Decode<T> {
  return (message) => {
    try {
      return decode ? decode(message) : noValue;
    } catch {
      return noValue;
    }
  };
}

const danmakuOf = (danmaku: Read<wire.Danmaku>) => ({ at: 0, ...danmaku }) as Danmaku;

export function messageOf<T>(received: Read<wire.Message>, epoch: string, decode: Decode<T>): Message<T> {
  const { seq = 0, time = 0, sender = "", name, kind = "", text = "", data, profile, danmaku, ...rest } = received;

  // Optional fields that the server has left out stay absent, instead of being set to undefined.
  const optionalFields = {
    ...rest,
    ...(profile && { profile: profileOf(profile) }),
    ...(danmaku && { danmaku: danmakuOf(danmaku) }),
  };
  const bytes = data === undefined ? undefined : fromBase64(data);
  const message = {
    ...optionalFields,
    epoch,
    seq,
    time,
    sender,
    name: name ?? sender,
    kind,
    text,
    data: bytes,
    value: undefined,
  };

  return message.gone ? tombstone(message, message.gone) : { ...message, value: decode(message) };
}

/** The fields of a message that its author chooses. */
export function contentOf({ kind = "", text = "", data, replyTo, danmaku }: Draft) {
  return { kind, text, data, ...(replyTo && { replyTo }), ...(danmaku && { danmaku }) };
}

/** Returns the message without its content. `gone` says why the content was removed. */
export function tombstone<T>(message: Message<unknown>, gone = "retracted"): Message<T> {
  const { epoch, seq, time, sender, name, shadow, retracts, purge, cleared } = message;

  // These fields are kept if present, so that a retraction stays in force when its own text is removed.
  const moderationFields = {
    ...(shadow && { shadow }),
    ...(retracts && { retracts }),
    ...(purge && { purge }),
    ...(cleared && { cleared }),
  };
  const emptyContent = { kind: "", text: "", data: undefined, value: noValue };

  // `messageOf` uses the user id if there is no display name. Undo that, or a purged message would show its author's id.
  const displayName = name === sender ? "" : name;
  return { ...moderationFields, ...emptyContent, epoch, seq, time, sender, name: displayName, gone };
}

/** Returns the message as it is after a retraction or a purge. That is the same object if it is not affected. */
export function afterRetraction<T>(message: Message<T>, { seq, retracts, purge }: Message<unknown>): Message<T> {
  if (message.gone === "withheld") return message;
  if (message.sender === purge && message.seq < seq) return tombstone({ ...message, name: "" });
  return message.seq === retracts ? tombstone(message) : message;
}

/** Whether the message has something to read. */
export const hasContent = (message: Message<unknown>) => !message.gone && !message.retracts;

export function membersOf(list: readonly Read<wire.Member>[] = []): Member[] {
  return list.map(({ user = "", name = user, sessions = 0, profile }) => ({
    user,
    name,
    sessions,
    ...(profile && { profile: profileOf(profile) }),
  }));
}
