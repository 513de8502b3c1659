// What the parts of one chat share.
import type { Client, Entry, Message, Off, Room } from "../index.js";
import type { Strings } from "./english.js";
import type { Hold } from "./hold.js";

/** The URL of a badge's image, or its label and optionally an image. */
export type Badge = string | { readonly label: string; readonly url?: string };

/**
 * Draws a message. `content` is what the element would show, and may be changed or wrapped. Return the node or text to show
 * instead, `undefined` to show `content`, or `null` to leave the message out. It is called several times for a message, so it
 * must return a new node each time.
 */
export type RenderMessage = (message: Entry, content: HTMLElement) => Node | string | null | undefined;

/** What the site may change while the chat is shown. */
export interface Site {
  emotes: Record<string, string>;
  badges: Record<string, Badge>;
  renderMessage?: RenderMessage;
  signInUrl?: string;
  /** Whose links can be clicked: the attribute `links`. */
  links?: string;
  /** Milliseconds after which a line leaves an overlay. */
  fade?: number;
  /** Changes the client's list of ignored users, and tells the site. */
  setIgnored(user: string, isIgnored: boolean): void;
}

/** A message of the site's back end, in one of the rooms that the attribute `events` names. */
export interface SiteEvent extends Message<unknown> {
  readonly room: string;
  /** The data, if it is JSON. */
  readonly value: unknown;
  /** False if it was published before the viewer joined, or while they were offline. */
  readonly live: boolean;
  /** When it stops being shown, in Unix milliseconds on the server's clock: `client.serverTime()`. */
  readonly endsAt: number;
}

export interface EventFeed {
  /** The events that have neither ended nor been replaced. */
  readonly current: SiteEvent[];
  /** The ids of the notices that the viewer has closed. They outlast the chat's room, because some events are for all rooms. */
  readonly dismissed: Set<string>;
  /** `call` gets the event that has arrived, or nothing if events were removed. */
  onChange(call: (event?: SiteEvent) => void): Off;
}

/** The `detail` of the event `ignore`. `ignored` is the whole list after the change. */
export interface IgnoreChange {
  readonly user: string;
  readonly isIgnored: boolean;
  readonly ignored: readonly string[];
}

export interface Context {
  readonly client: Client;
  readonly room: Room;
  readonly site: Site;
  readonly events: EventFeed;
  readonly strings: Strings;
  readonly hold: Hold;
  /** A valid language tag, for numbers and times. */
  readonly locale: string;
}

/** Whether the server can do this addition to the protocol now. */
export function hasFeature({ client }: Context, feature: "reply_to" | "clear" | "clear_hides"): boolean {
  return !!client.state.features?.includes(feature);
}

/**
 * The clock for every deadline and date. The device's clock may be corrected, and `performance.now()` and timers may stand still
 * while it sleeps, so those only time gestures and drawing. A timer that waits for a deadline must check this clock every second.
 *
 * The site may pass the client of an older SDK, which cannot tell the server's time.
 */
export function serverTime(client?: Client): number {
  return client?.serverTime?.() ?? Date.now();
}

/** Reads a map with a key that users choose, such as `constructor`. */
export function lookUp<T>(map: Readonly<Record<string, T>>, key: string): T | undefined {
  return Object.prototype.hasOwnProperty.call(map, key) ? map[key] : undefined;
}

/** Tells the site's developer about a problem. */
export function warn(...problem: unknown[]): void {
  console.warn("<barrage-chat>:", ...problem);
}

const reported = new Set<string>();

/** For a mistake that would be found again with each render or message. */
export function warnOnce(problem: string): void {
  if (!reported.has(problem)) warn(problem);
  reported.add(problem);
}
