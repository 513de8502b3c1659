// Fetches what `token-url` and `emotes-url` point to.
import { TokenRefused } from "../index.js";

/** The response is the token as text, or JSON with the field `token`. 401 means that the viewer is signed out. */
export async function fetchToken(url: string, signal?: AbortSignal): Promise<string> {
  const response = await fetch(url, { signal, cache: "no-store" });
  if (response.status === 401) throw new TokenRefused("the viewer is signed out");
  if (!response.ok) throw new Error(`${url} responded with status ${response.status}`);

  const token = parseToken(await response.text());
  if (token) return token;

  // Many frameworks redirect to their sign-in page instead of responding with 401.
  if (response.redirected) throw new TokenRefused(`${url} redirects to a page without a token`);
  throw new Error(`${url} must respond with a token, as text or as {"token": "…"}`);
}

/** Takes `eyJ…`, `"eyJ…"` and `{"token": "eyJ…"}`. */
function parseToken(body: string): string | undefined {
  const text = body.trim();
  if (!/^["{[<]/.test(text)) return text;

  try {
    const parsed = JSON.parse(text);
    const token = typeof parsed === "string" ? parsed : parsed.token;
    return typeof token === "string" ? token : undefined;
  } catch {
    return undefined;
  }
}

/** The response is JSON such as `{"Kappa": "kappa.png"}`. Its URLs are relative to the file. */
export async function fetchEmotes(url: string): Promise<Record<string, string>> {
  const response = await fetch(url);
  if (!response.ok) throw new Error(`status ${response.status}`);

  const emotes: unknown = await response.json();
  const isMap = !!emotes && typeof emotes === "object" && !Array.isArray(emotes);
  if (!isMap || Object.values(emotes).some((value) => typeof value !== "string")) {
    throw new Error('expected JSON such as {"Kappa": "/emotes/kappa.png"}');
  }
  return Object.fromEntries(Object.entries(emotes).map(([code, path]) => [code, new URL(path, response.url).href]));
}
