// Reads what a site's back end says about one of its messages, in the message's data:
//
//   {"label": "$5", "seconds": 120}
import type { Client, Message } from "../index.js";
import { serverTime } from "./context.js";
import { second } from "./strings.js";

const defaultSeconds = 60;
const maxSeconds = 14 * 24 * 3600;

export interface Terms {
  /** The data, if it is JSON. */
  readonly value: unknown;
  /** What a paid message has cost. */
  readonly label: string;
  /** In a reminder: the paid message in the chat's room. */
  readonly seq: number;
  /** For how many seconds the message counts. */
  readonly seconds: number;
  /** When it ends, by `serverTime`. */
  readonly endsAt: number;
}

export function termsOf({ data, time, live }: Message<unknown>, client?: Client): Terms {
  const value = parse(data);
  const given = Object(value);
  const seconds = typeof given.seconds === "number" ? Math.min(given.seconds, maxSeconds) : defaultSeconds;

  // Just after a sleep, `now` is still behind. With an older SDK it is the device's time, which may stay behind.
  const now = serverTime(client);
  const sentAt = client?.serverTime ? time : Math.min(time, now);

  // A live message may have waited for the video, and counts from its arrival.
  const start = live ? Math.max(sentAt, now) : sentAt;
  return { value, label: `${given.label ?? ""}`, seq: Number(given.seq), seconds, endsAt: start + seconds * second };
}

function parse(data: Uint8Array | undefined): unknown {
  try {
    return JSON.parse(new TextDecoder().decode(data));
  } catch {
    return undefined;
  }
}
