// Numbers and times as people read them.

export const SECOND = 1000;
export const MINUTE = 60 * SECOND;
export const HOUR = 60 * MINUTE;
export const DAY = 24 * HOUR;

/** An unknown figure is a dash, never a zero. */
export function number(n: number | null | undefined, unit = ""): string {
  if (n === null || n === undefined) return "–";
  return n.toLocaleString("en", { maximumFractionDigits: n < 10 ? 1 : 0 }) + unit;
}

export const short = (n: number) => n.toLocaleString("en", { notation: "compact", maximumFractionDigits: 1 });
export const plural = (n: number, one: string) => `${number(n)} ${one}${n === 1 ? "" : "s"}`;
export const capital = (text: string) => text.charAt(0).toUpperCase() + text.slice(1);

export function duration(ms: number): string {
  if (ms >= 2 * DAY) return `${Math.floor(ms / DAY)} days`;
  if (ms >= 2 * HOUR) return `${Math.floor(ms / HOUR)} h`;
  if (ms >= 2 * MINUTE) return `${Math.floor(ms / MINUTE)} min`;
  return `${Math.max(0, Math.round(ms / SECOND))} s`;
}

export const ago = (time: string | number) => `${duration(Date.now() - new Date(time).getTime())} ago`;

/** The local time, with the date unless it is today. */
export function clock(time: string | number): string {
  const date = new Date(time);
  const today = date.toDateString() === new Date().toDateString();
  return date.toLocaleString(undefined, { dateStyle: today ? undefined : "medium", timeStyle: "medium", hourCycle: "h23" });
}

/** The person or process at the end of an actor, such as spiffe://barrage/CLUSTER/federation/PROCESS/USER. */
export function actor(id: string): string {
  const parts = id.split("/");
  return id.startsWith("spiffe://") ? parts.slice(6).join("/") || (parts.at(-1) ?? id) : id;
}

export const words = (text: string) => text.split(/[\s,]+/).filter(Boolean);
export const lines = (text: string) =>
  text
    .split("\n")
    .map((line) => line.trim())
    .filter(Boolean);
