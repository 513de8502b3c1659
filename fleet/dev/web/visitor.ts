// The visitor's name and token. In a real application the back end signs tokens for
// users who are logged in. Here every visitor may choose any name.
import { TokenRefused, type TokenRequest } from "/sdk/barrage.js";
import { memory } from "./page.js";

const pick = (list: string[]) => list[Math.floor(Math.random() * list.length)] as string;
export const inventName = () =>
  `${pick(["Quiet", "Neon", "Paper", "Velvet", "Comet", "Maple", "Silver", "Lucky"])} ${pick(["Fox", "Heron", "Otter", "Lynx", "Moth", "Crane", "Koi", "Panda"])}`;

/** What is stored, or else what is made now. */
const remembered = (key: string, create: () => string) => {
  const value = memory.get(key) || create();
  memory.set(key, value);
  return value;
};

/** A user's id: readable, and not the same in two browsers. */
const idOf = (name: string) => {
  const browser = remembered("browser", () => Math.random().toString(36).slice(2, 6).padEnd(4, "0"));
  const letters = [...name.normalize("NFC").toLowerCase()].filter((c) => /[\p{L}\p{N} ]/u.test(c)).slice(0, 24);
  return `${letters.join("").trim().replace(/ +/g, "-") || "guest"}-${browser}`.normalize("NFC");
};

const asked = new URLSearchParams(location.search).get("name") ?? "";
const first = asked || remembered("name", inventName);

export const visitor = {
  name: first,
  /** The id stays when the name changes: older messages are still one's own. */
  user: asked ? idOf(asked) : remembered("user", () => idOf(first)),
  moderator: false,
};

/** The access token: in the address that the server printed, or from an earlier visit. */
const access = () => {
  const given = new URLSearchParams(location.hash.slice(1)).get("token");
  if (given) memory.set("access", given);
  return given || memory.get("access");
};

/** Asks the page's own server. */
export function ask(path: string, options: RequestInit = {}): Promise<Response> {
  const token = access();
  return fetch(path, { ...options, headers: token ? { Authorization: `Bearer ${token}` } : {} });
}

let ahead = 0;

/** The server's time of day: a device's own clock may be wrong by a day. */
export const serverTime = () => Date.now() + ahead;

export async function token({ signal }: TokenRequest): Promise<string> {
  const who = new URLSearchParams({ user: visitor.user, name: visitor.name, role: visitor.moderator ? "moderator" : "member" });
  const answer = await ask(`/dev/token?${who}`, { signal });
  const date = Date.parse(answer.headers.get("Date") ?? "");
  if (date) ahead = date - Date.now();
  const text = await answer.text();
  if (answer.status === 400 || answer.status === 401) throw new TokenRefused(text.trim());
  if (!answer.ok) throw new Error(text.trim());
  return text;
}
