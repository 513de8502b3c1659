// The visitor's name and token. A real application's backend signs tokens for logged-in users; here, visitors
// can pick any name.
import { TokenRefused, type TokenRequest } from "/sdk/barrage.js";
import { memory } from "./page.js";

const pick = (list: string[]) => list[Math.floor(Math.random() * list.length)] as string;
export const randomName = () =>
  `${pick(["Quiet", "Neon", "Paper", "Velvet", "Comet", "Maple", "Silver", "Lucky"])} ${pick(["Fox", "Heron", "Otter", "Lynx", "Moth", "Crane", "Koi", "Panda"])}`;

/** Returns the stored value, creating and storing it if there is none. */
const remembered = (key: string, create: () => string) => {
  const value = memory.get(key) || create();
  memory.set(key, value);
  return value;
};

/** A readable user id that differs between browsers. */
const idOf = (name: string) => {
  const browser = remembered("browser", () => Math.random().toString(36).slice(2, 6).padEnd(4, "0"));
  const letters = [...name.normalize("NFC").toLowerCase()].filter((c) => /[\p{L}\p{N} ]/u.test(c)).slice(0, 24);
  return `${letters.join("").trim().replace(/ +/g, "-") || "guest"}-${browser}`.normalize("NFC");
};

const nameInUrl = new URLSearchParams(location.search).get("name") ?? "";
const first = nameInUrl || remembered("name", randomName);

export const visitor = {
  name: first,
  /** The id survives a name change, so earlier messages still belong to the visitor. */
  user: nameInUrl ? idOf(nameInUrl) : remembered("user", () => idOf(first)),
  moderator: false,
};

/** The access token, from the URL that the server printed or from an earlier visit. */
const access = () => {
  const given = new URLSearchParams(location.hash.slice(1)).get("token");
  if (given) memory.set("access", given);
  return given || memory.get("access");
};

/** Sends an authenticated request to the dev server. */
export function request(path: string, options: RequestInit = {}): Promise<Response> {
  const token = access();
  return fetch(path, { ...options, headers: token ? { Authorization: `Bearer ${token}` } : {} });
}

export async function token({ signal }: TokenRequest): Promise<string> {
  const who = new URLSearchParams({ user: visitor.user, name: visitor.name, role: visitor.moderator ? "moderator" : "member" });
  const answer = await request(`/dev/token?${who}`, { signal });
  const text = await answer.text();
  if (answer.status === 400 || answer.status === 401) throw new TokenRefused(text.trim());
  if (!answer.ok) throw new Error(text.trim());
  return text;
}
