// Reads a token without checking it. Only the edge decides whether its claims hold.
import { fromBase64 } from "./bytes.js";

/** The claims of a JWT, or undefined for any other text. */
export function claimsOf(token: string): Record<string, unknown> | undefined {
  try {
    const payload = token.split(".")[1]!.replace(/-/g, "+").replace(/_/g, "/");

    // This decodes UTF-8 without TextDecoder, which React Native lacks.
    const escapes = Array.from(fromBase64(payload), (byte) => `%${byte.toString(16).padStart(2, "0")}`);
    return JSON.parse(decodeURIComponent(escapes.join("")));
  } catch {
    return undefined;
  }
}

/** The id that a connection with this token would have. */
export const userOf = (token: string): string | undefined => claimsOf(token)?.sub?.toString();
