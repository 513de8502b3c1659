// Token claims.
import type { Profile } from "../frames.js";
import { badUser } from "./names.js";

/** The claims in a user's token. */
export interface Claims {
  user: string;
  /** Display name. */
  name?: string | undefined;
  profile?: Profile | undefined;
  tags?: readonly string[] | undefined;
  /** The token allows only `join` and `history`, as a signed-out viewer's does. */
  readOnly?: boolean | undefined;
  /** When the token expires, in Unix milliseconds. */
  expires?: number | undefined;
}

/**
 * Decodes a JWT without checking its signature. Any other token is taken as a user id, up to the first slash. Throws if the user
 * id is invalid.
 */
export function readToken(token: string): Claims {
  let claims: Claims = { user: token.replace(/\/.*/s, "") };

  const payload = /^[\w-]+\.([\w-]+)\.[\w-]*$/.exec(token)?.[1];
  if (payload) {
    const raw = atob(payload.replace(/-/g, "+").replace(/_/g, "/"));
    const decoded = JSON.parse(new TextDecoder().decode(Uint8Array.from(raw, (c) => c.charCodeAt(0))));
    const { sub = "", name, profile, tags, exp } = decoded;
    claims = { user: String(sub), name, profile, tags, expires: exp && exp * 1000 };
  }

  const invalid = badUser(claims.user);
  if (invalid) throw new Error(`the token's user id ${invalid}`);
  return claims;
}
