// Reads what a client sends, as strictly as docs/reference/protocol.md says in section 1.2.
import { maxClientFrame } from "../limits.js";

type Field = "text" | "bytes" | "number" | "flag" | Fields;
interface Fields {
  readonly [name: string]: Field;
}

const memory: Fields = { proven_ms: "number", dead_ms: "number", state: "number" };
const lost: Fields = { how: "text", interval_ms: "number", away_ms: "number", moved: "flag", server: "text" };
const hello: Fields = { background: "flag", memory, lost, trials: "flag", trial_ms: "number" };

/** The commands with their members, as wire.proto has them. */
export const commands = {
  connect: { token: "text", client: "text", network: "text", resume: "text", version: "number", heartbeat: hello },
  refresh: { token: "text" },
  join: { room: "text", epoch: "text", since: "number", recent: "number", samples: "flag", deliver_rate: "number" },
  leave: { room: "text" },
  publish: {
    room: "text",
    key: "text",
    kind: "text",
    text: "text",
    data: "bytes",
    order: "number",
    timeout_ms: "number",
    traceparent: "text",
  },
  history: { room: "text", from: "number", limit: "number", reverse: "flag", epoch: "text" },
  members: { room: "text", cursor: "text", limit: "number" },
  react: { room: "text", kind: "text", count: "number" },
  watch_reactions: { room: "text" },
  ping: {},
  heartbeat_ack: { seq: "number", late_ms: "number" },
  moderate: { room: "text", action: "text", user: "text", seq: "number", duration_ms: "number", reason: "text", purge: "flag" },
  heartbeat_mode: { background: "flag" },
  heartbeat_trial: { silence_ms: "number", outlived: "flag" },
} as const satisfies Fields;

export type Command = keyof typeof commands;

/** A frame from a client. With `wrong` only this command cannot be used; without a command it is one that nobody knows. */
export interface Read {
  id: number;
  command?: Command;
  body: any;
  wrong?: string;
}

/** What ends a connection: a close code, and why. */
export class Breach extends Error {
  constructor(
    readonly code: number,
    message: string,
  ) {
    super(message);
  }
}

export function readFrames(message: unknown): Read[] {
  if (typeof message !== "string") throw new Breach(4306, "text frames are spoken here, not binary ones");
  const size = new TextEncoder().encode(message).length;
  if (size > maxClientFrame) throw new Breach(4302, `a message of ${size} bytes; the limit is ${maxClientFrame}`);
  return message
    .split("\n")
    .filter((line) => line.trim())
    .map(readFrame);
}

function readFrame(line: string): Read {
  let frame: any;
  try {
    frame = JSON.parse(line);
  } catch {
    throw new Breach(4300, `not JSON: ${line.slice(0, 80)}`);
  }
  if (!frame || typeof frame !== "object" || Array.isArray(frame)) throw new Breach(4300, "a frame is one JSON object");
  let wrong = inspect(line);
  const names = (Object.keys(commands) as Command[]).filter((name) => name in frame);
  const command = names[0];
  const id = frame.id ?? 0;
  if (names.length > 1) wrong ??= `one command is in a frame, not ${names.join(" and ")}`;
  if (command) wrong ??= misfit(frame[command], commands[command], command);
  const usable = Number.isSafeInteger(id) && id > 0;
  if (!usable && (wrong || command !== "heartbeat_ack")) {
    throw new Breach(4300, wrong ?? "a command has an id, a whole number from 1 to 2^53-1");
  }
  const read: Read = { id, body: command && frame[command] };
  if (command) read.command = command;
  if (wrong) read.wrong = wrong;
  return read;
}

const tokens = /"(?:[^"\\]|\\.)*"|[{}[\],:]|[^\s"{}[\],:]+/g;

/** Looks for what JSON.parse lets pass. Throws what ends the connection, returns what costs the command. */
function inspect(line: string): string | undefined {
  const around: (Set<string> | undefined)[] = []; // the names in each object; undefined: a list
  let wrong: string | undefined;
  let named = false; // the next string is a member's name
  for (const [token] of line.matchAll(tokens)) {
    const names = around.at(-1);
    if (token === "}" || token === "]") {
      around.pop();
      named = false;
    } else if (token === ",") {
      named = !!names;
    } else if (token === ":") {
      named = false;
    } else if (around.length > 16) {
      throw new Breach(4300, "JSON nested more than 16 levels deep");
    } else if (token === "{" || token === "[") {
      named = token === "{";
      around.push(named ? new Set() : undefined);
    } else if (named && names) {
      if (token.includes("\\")) throw new Breach(4300, `an escape in the name of a member: ${token}`);
      if (names.has(token)) throw new Breach(4300, `the member ${token} appears twice`);
      if (names.add(token).size > 32) throw new Breach(4300, "more than 32 members in an object");
    } else if (token[0] === '"') {
      if (/\p{Surrogate}/u.test(JSON.parse(token))) wrong ??= "half of an emoji; cut texts between characters";
    } else if (/\d/.test(token) && !(/^(0|-?[1-9]\d*)$/.test(token) && Number.isSafeInteger(+token))) {
      wrong ??= `numbers are whole and at most 2^53-1, not ${token}`;
    }
  }
  return wrong;
}

/** Says what does not fit the schema. */
function misfit(value: unknown, field: Field, path: string): string | undefined {
  if (typeof field === "object") {
    if (!value || typeof value !== "object" || Array.isArray(value)) return `${path} must be an object`;
    for (const [name, inner] of Object.entries(field)) {
      const wrong = name in value ? misfit((value as any)[name], inner, `${path}.${name}`) : undefined;
      if (wrong) return wrong;
    }
    return undefined;
  }
  const fits = {
    text: () => typeof value === "string",
    flag: () => typeof value === "boolean",
    number: () => typeof value === "number" && value >= 0,
    bytes: () => typeof value === "string" && /^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/.test(value),
  }[field];
  return fits()
    ? undefined
    : `${path} must be ${{ text: "a string", flag: "true or false", number: "a number", bytes: "base64 with padding" }[field]}`;
}
