// Requests to the routes of a track (docs/reference/tracks.md).
import { BarrageError, temporary } from "../errors.js";
import type { TrackOptions } from "./types.js";

/** In milliseconds, including the call of the token function. */
const requestTimeout = 15_000;

const unreachableHint = "Check the url option, and that the edge's listen.origins allows this page.";

/** The body of an answer that is not 200. */
interface Refusal {
  name?: string;
  message?: string;
  hint?: string;
}

export class TrackRoutes {
  private readonly base: string;
  private readonly requests = new Set<AbortController>();
  private tokenRefused = false;

  constructor(
    name: string,
    private readonly options: TrackOptions,
  ) {
    this.base = `${options.url.replace(/\/$/, "")}/v1/tracks/${encodeURIComponent(name)}`;
  }

  /** Rejects with a BarrageError. */
  async get<T>(route: string): Promise<T> {
    const url = `${this.base}/${route}`;
    const request = new AbortController();
    const timer = setTimeout(() => request.abort(), requestTimeout);
    const aborted = new Promise<never>((_, reject) => {
      request.signal.onabort = () => reject(temporary("timeout", `No response from ${url}`, { hint: unreachableHint }));
    });

    this.requests.add(request);
    try {
      return await Promise.race([aborted, this.fetch<T>(url, request.signal)]);
    } finally {
      clearTimeout(timer);
      this.requests.delete(request);
    }
  }

  abort(): void {
    for (const request of this.requests) request.abort();
  }

  private async fetch<T>(url: string, signal: AbortSignal): Promise<T> {
    const token = await this.token(signal);
    const response = await fetch(url, { signal, headers: token ? { Authorization: `Bearer ${token}` } : {} }).catch((error) => {
      throw temporary("unreachable", `No response from ${url}: ${error}`, { hint: unreachableHint });
    });

    const { ok, status } = response;
    const body: (T & Refusal) | undefined = await response.json().catch(() => undefined);
    this.tokenRefused = status === 401;
    if (ok && body) return body;

    const { name, message, hint: serverHint } = body ?? ({} as Refusal);
    const hint = status === 401 && !token ? "Pass the option token to openTrack()." : serverHint;
    const isTemporary = status === 429 || status >= 500;
    if (name) throw new BarrageError(name, message, { temporary: isTemporary, ...(hint && { hint }) });
    throw new BarrageError("not_barrage", `${url} returned status ${status} without a track`, {
      temporary: isTemporary,
      hint: "The url option must be the address of an edge, without a path.",
    });
  }

  private async token(signal: AbortSignal): Promise<string | undefined> {
    const { token } = this.options;
    try {
      return typeof token === "function" ? await token({ signal, refused: this.tokenRefused }) : token;
    } catch (error) {
      throw temporary("token_failed", `Could not get a token: ${error}`);
    }
  }
}
