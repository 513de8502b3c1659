// Requests to the admin API. Addresses are relative, so a proxy may serve the console below a path.
import { session } from "./session.ts";
import { capital, SECOND } from "./ui/format.ts";

const READ_TIMEOUT = 12 * SECOND;
const CHANGE_TIMEOUT = 30 * SECOND; // the server gives up after 25 s

export class ApiError extends Error {
  constructor(
    readonly status: number,
    readonly code: string,
    message: string,
    readonly hint?: string,
  ) {
    super(message);
  }
}

/** The cause and the remedy, as sentences. */
export function explain(error: unknown): string {
  const parts = error instanceof ApiError ? [error.message, error.hint] : [error instanceof Error ? error.message : `${error}`];
  return parts.flatMap((part) => (part ? capital(part.replace(/\.?$/, ".")) : [])).join(" ");
}

/** Sends a request, and throws an ApiError unless it succeeds. */
export async function send(path: string, init: RequestInit = {}, token = session.token): Promise<Response> {
  const headers = { "Content-Type": "application/json", ...(token && { Authorization: `Bearer ${token}` }) };
  const response = await fetch(path, { cache: "no-store", headers, ...init }).catch((error: Error) => {
    const cause = error.name === "TimeoutError" ? "the server did not respond in time" : "the server cannot be reached";
    throw new ApiError(0, "unreachable", cause, init.method && token && "check whether the change was made before you try again");
  });
  if (response.ok) return response;

  const problem = await response.json().catch(() => ({}));
  if (response.status === 401 && token && token === session.token) session.onExpired();
  throw new ApiError(response.status, problem.code, problem.message ?? `the server returned ${response.status}`, problem.hint);
}

type Query = Record<string, string | string[] | number | undefined>;

export function withQuery(path: string, query: Query): string {
  const given = Object.entries(query).flatMap(([name, value]) => [value].flat().flatMap((v) => (v ? [[name, String(v)]] : [])));
  return given.length ? `${path}?${new URLSearchParams(given)}` : path;
}

export async function get<T>(path: string, query: Query = {}, token?: string): Promise<T> {
  return (await send(withQuery(path, query), { signal: AbortSignal.timeout(READ_TIMEOUT) }, token)).json();
}

export async function change<T = void>(method: string, path: string, body?: object, token?: string): Promise<T> {
  return (await send(path, { method, body: JSON.stringify(body), signal: AbortSignal.timeout(CHANGE_TIMEOUT) }, token)).json();
}

/** For catch: turns "not found" into a value. */
export const ifMissing =
  <T>(value: T) =>
  (error: unknown): T => {
    if (error instanceof ApiError && error.status === 404) return value;
    throw error;
  };

export const roomPath = (room: string, part = "") => `v1/rooms/${encodeURIComponent(room)}${part && `/${part}`}`;
