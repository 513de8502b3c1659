// The list of edge endpoints, best first.
import { maxRoutes } from "./bounds.js";
import { BarrageError, temporary, warn } from "./errors.js";
import { globals } from "./globals.js";
import type { ClientOptions } from "./types.js";

/** Expands a configured endpoint, which may be just a path or just an origin, to a WebSocket URL. */
function address(endpoint: string): string {
  const url = endpoint.startsWith("/") && globals().location ? location.origin + endpoint : endpoint;
  // For example, https://chat.example.com becomes wss://chat.example.com/v1/ws.
  return url.replace(/^http/, "ws").replace(/^(\w+:\/\/[^/]+)\/?$/, "$1/v1/ws");
}

/** Prepends endpoints to the known ones. Drops other transports, and never downgrades from TLS. */
export function merge(endpoints: readonly string[], known: readonly string[]): string[] {
  const usable = known[0]?.startsWith("wss:") ? /^wss:/ : /^wss?:/;
  return [...new Set([...endpoints.filter((url) => usable.test(url)), ...known])].slice(0, maxRoutes);
}

const discoveryError = (message: string) =>
  temporary("unreachable", message, { hint: "The discover option must be the URL of federation's GET /v1/endpoints." });

async function discovered(url: string): Promise<string[]> {
  let response: Response;
  try {
    response = await fetch(url);
  } catch (error) {
    throw discoveryError(`No response from ${url}: ${error}`);
  }

  const endpoints: unknown = (await response.json().catch(() => undefined))?.endpoints;
  if (!Array.isArray(endpoints)) throw discoveryError(`${url} returned status ${response.status} without a list of endpoints`);
  return endpoints;
}

/** Combines the configured, known and discovered endpoints. Discovery may fail if there are others. */
export async function endpointsOf(
  { endpoints = [], discover }: ClientOptions,
  known: readonly string[],
): Promise<readonly string[]> {
  let found = merge([], [...[endpoints].flat().map(address), ...known]);

  if (discover && typeof fetch !== "function") {
    const error = new BarrageError("bad_endpoint", "The discover option needs fetch, which this runtime lacks", {
      hint: "Use only the endpoints option. An edge tells its clients about the other edges.",
    });
    if (!found.length) throw error;
    if (!known.length) warn(error);
  } else if (discover) {
    try {
      found = merge(await discovered(discover), found);
    } catch (error) {
      if (!found.length) throw error;
    }
    if (!found.length) throw discoveryError(`${discover} returned no WebSocket endpoints`);
  }

  if (!found.length) throw new BarrageError("bad_endpoint", "No server is configured: set the endpoints or discover option");
  return found;
}
