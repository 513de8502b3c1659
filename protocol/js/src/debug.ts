// The debug log. It names commands, replies and changes of state, and never contains tokens or the content of messages.
import type { BarrageError } from "./errors.js";
import { optionalConsole } from "./globals.js";
import type { ClientOptions } from "./types.js";

export type Log = (line: string) => void;

/** Returns undefined if the log is off, so that `log?.(…)` does not even build its line. */
export function debugLog(option: ClientOptions["debug"]): Log | undefined {
  if (!option) return undefined;
  if (typeof option !== "function") return (line) => optionalConsole()?.log("Barrage:", line);
  return (line) => {
    try {
      option(line);
    } catch {} // a broken logger must not break the client
  };
}

/** Describes a frame, such as `#3 join lobby`. */
export function describeFrame({ id, ...frame }: { id?: number }): string {
  const [kind, body] = Object.entries<{ room?: string; name?: string } | undefined>(frame)[0] ?? [];
  const detail = kind === "error" || kind === "close" ? body?.name : body?.room;
  return [id && `#${id}`, kind, detail].filter(Boolean).join(" ");
}

export function describeState({ phase, error }: { phase: string; error?: BarrageError }): string {
  return error ? `${phase} (${error.code}: ${error.message})` : phase;
}
