// The list of edge endpoints, best first.
import { maxRoutes } from "./bounds.js";
import { BarrageError, temporary } from "./errors.js";
import { globals } from "./globals.js";
import type { RegionChoice } from "./nearest.js";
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

export const configured = ({ endpoints = [] }: ClientOptions) => [endpoints].flat().map(address);

/** Asks discovery for its WebSocket endpoints, and the regions to choose from. */
export async function discovered(url: string, signal?: AbortSignal): Promise<[endpoints: string[], regions: RegionChoice[]]> {
  if (typeof fetch !== "function") {
    throw new BarrageError("bad_endpoint", "The discover option needs fetch, which this runtime lacks", {
      hint: "Use only the endpoints option. An edge tells its clients about the other edges.",
    });
  }

  let message: string;
  try {
    const response = await fetch(url, { signal });
    const { endpoints, regions } = (await response.json().catch(() => undefined)) ?? {};
    const usable = Array.isArray(endpoints) ? merge(endpoints, []) : [];
    if (usable.length) return [usable, [regions].flat().filter((region) => region?.probes?.length)];
    message = `${url} returned status ${response.status} and no WebSocket endpoints`;
  } catch (error) {
    message = `No response from ${url}: ${error}`;
  }
  throw temporary("unreachable", message, { hint: "The discover option must be the URL of GET /v1/endpoints." });
}
