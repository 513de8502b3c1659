// Reads what a site's back end says about one of its messages, in the message's data:
//
//   {"label": "$5", "seconds": 120}
import type { Client, Message } from "../index.js";
import { serverTime } from "./context.js";
import { second } from "./strings.js";

const defaultSeconds = 60;

/** Timers cannot wait much longer. */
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
  /** When it ends, by `Date.now()`. */
  readonly endsAt: number;
}

export function termsOf({ data, time, live }: Message<unknown>, client?: Client): Terms {
  const value = parse(data);
  const given = Object(value);
  const seconds = typeof given.seconds === "number" ? Math.min(given.seconds, maxSeconds) : defaultSeconds;

  // A live message may have waited for the video, and counts from its arrival.
  const age = live ? 0 : Math.max(0, serverTime(client) - time);
  const start = Date.now() - age;
  return { value, label: `${given.label ?? ""}`, seq: Number(given.seq), seconds, endsAt: start + seconds * second };
}

function parse(data: Uint8Array | undefined): unknown {
  try {
    return JSON.parse(new TextDecoder().decode(data));
  } catch {
    return undefined;
  }
}
