// Where the edges are, best first.
import { maxRoutes } from "./bounds.js";
import { BarrageError, temporary } from "./errors.js";
import type { ClientOptions } from "./types.js";

/** The WebSocket address that an endpoint of the options means: a path in a page, or a server without a path. */
function address(endpoint: string): string {
  const url = endpoint.startsWith("/") && globalThis.location ? location.origin + endpoint : endpoint;
  return url.replace(/^http/, "ws").replace(/^(\w+:\/\/[^/]+)\/?$/, "$1/v1/ws");
}

/** Puts endpoints in front of those that are known. Servers also name other transports, and a client that has TLS keeps it. */
export function merge(endpoints: readonly string[], known: readonly string[]): string[] {
  const usable = known[0]?.startsWith("wss:") ? /^wss:/ : /^wss?:/;
  return [...new Set([...endpoints.filter((url) => usable.test(url)), ...known])].slice(0, maxRoutes);
}

const discoveryError = (message: string) =>
  temporary("unreachable", message, { hint: "The option discover must be the address of a federation's GET /v1/endpoints." });

async function discovered(url: string): Promise<string[]> {
  let response: Response;
  try {
    response = await fetch(url);
  } catch (error) {
    throw discoveryError(`No answer from ${url}: ${error}`);
  }
  const endpoints: unknown = (await response.json().catch(() => undefined))?.endpoints;
  if (!Array.isArray(endpoints)) throw discoveryError(`${url} answered with status ${response.status} and no list of endpoints`);
  return endpoints;
}

/** The endpoints that the application names, and what discovery answers; without an answer, those that are known. */
export async function endpointsOf(
  { endpoints = [], discover }: ClientOptions,
  known: readonly string[],
): Promise<readonly string[]> {
  let found = merge([], [...[endpoints].flat().map(address), ...known]);
  if (discover) {
    try {
      found = merge(await discovered(discover), found);
    } catch (error) {
      if (!found.length) throw error;
    }
    if (!found.length) throw discoveryError(`${discover} names no WebSocket endpoint`);
  }
  if (!found.length) throw new BarrageError("bad_endpoint", "Neither the option endpoints nor discover names a server");
  return found;
}
