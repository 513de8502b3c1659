// Parses server frames and converts field names to the package's style: `time_ms` becomes `time`, and `slow_mode_ms` becomes
// `slowMode`.
import type * as wire from "./frames.js";

type Name<N> = N extends `${infer Time}_ms`
  ? Name<Time>
  : N extends `${infer Word}_${infer More}`
    ? `${Word}${Capitalize<Name<More>>}`
    : N;

export type Read<T> = T extends readonly (infer E)[]
  ? Read<E>[]
  : T extends object
    ? { [K in keyof T as Name<K>]: Read<T[K]> }
    : T;

export type Frame = Read<wire.ServerFrame>;

const localName = (name: string) => name.replace(/_ms$/, "").replace(/_(\w)/g, (_, letter: string) => letter.toUpperCase());

function renamed(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(renamed);
  if (!value || typeof value !== "object") return value;
  const result: Record<string, unknown> = {};
  for (const [name, member] of Object.entries(value)) result[localName(name)] = renamed(member);
  return result;
}

/** Throws if the line is not a JSON object. */
export function read(line: string): Frame {
  const frame: unknown = JSON.parse(line);
  if (!frame || typeof frame !== "object") throw new TypeError("a frame must be an object");
  return renamed(frame) as Frame;
}
