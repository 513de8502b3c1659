// Chooses the language, and fills in placeholders, durations and times.
import { chinese } from "./chinese.js";
import { lookUp, warn } from "./context.js";
import { english, type Strings } from "./english.js";

export const second = 1000;
export const minute = 60 * second;
export const hour = 60 * minute;

/** The built-in strings for a language, with the site's replacements. */
export function stringsFor(locale: string, replacements: Partial<Strings> = {}): Strings {
  const strings = { ...(/^zh\b/i.test(locale) ? chinese : english) };
  for (const [key, text] of Object.entries(replacements)) {
    if (!lookUp(english, key)) warn(`strings has the unknown key "${key}"`);
    else if (typeof text === "string") strings[key as keyof Strings] = text;
    else if (text !== undefined) warn(`strings.${key} must be a string`);
  }
  return strings;
}

/** Pages have tags such as `zh_CN`, with which `Intl` throws. */
export function localeOf(lang: string): string {
  try {
    return new Intl.NumberFormat(lang.replace(/_/g, "-")).resolvedOptions().locale;
  } catch {
    return "en";
  }
}

export function fill(template: string, values: Record<string, string | number>): string {
  return template.replace(/\{(\w+)\}/g, (placeholder, name) => `${lookUp(values, name) ?? placeholder}`);
}

/** Removes the characters that override the direction of text, or end the isolation around it. */
export function withoutBidiControls(text: string): string {
  return text.replace(/[\u202a-\u202e\u2066-\u2069]/g, "").replace(/[\n\r\u001c-\u001e\u0085\u2028\u2029]/g, " ");
}

/** Wraps a user's text, so that it cannot reorder the sentence around it. Text in plain ASCII cannot do that anyway. */
export function isolate(text: string): string {
  return /^[ -~]*$/.test(text) ? text : `\u2068${withoutBidiControls(text)}\u2069`;
}

export function formatDuration(strings: Strings, milliseconds: number): string {
  const seconds = Math.ceil(milliseconds / second);
  if (seconds % 3600 === 0) return fill(strings.hours, { count: seconds / 3600 });
  if (seconds % 60 === 0 || seconds > 120) return fill(strings.minutes, { count: Math.ceil(seconds / 60) });
  return fill(strings.seconds, { count: seconds });
}

/** The time of day, and the date if it is not today. */
export function formatTime(locale: string, time: number, now: number): string {
  const date = new Date(time);
  const isToday = date.toDateString() === new Date(now).toDateString();
  const isThisYear = date.getFullYear() === new Date(now).getFullYear();
  return date.toLocaleString(locale, {
    hour: "numeric",
    minute: "2-digit",
    ...(!isToday && { month: "short", day: "numeric" }),
    ...(!isThisYear && { year: "numeric" }),
  });
}

export function countNew(strings: Strings, count: number): string {
  return count === 1 ? strings.newMessage : fill(strings.newMessages, { count });
}
