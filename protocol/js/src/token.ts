// Fetches the user's token from the application.
import { never } from "./clock.js";
import { BarrageError } from "./errors.js";
import type { ClientOptions } from "./types.js";

export interface Tokens {
  /** When to renew the token. */
  renewAt: number;
  /** When the current token expires, in server time. */
  expires: number;
  /** The server rejected the last token. */
  refused: boolean;
  /** The pending call to the token function. */
  pending?: Promise<string>;
  /** Calls the token function. Concurrent callers share one result. */
  get(): Promise<string>;
  /** Aborts the pending call. */
  drop(): void;
}

export const tokens = (option: ClientOptions["token"] = ""): Tokens => {
  let controller: AbortController | undefined;

  const fetchToken = async () => {
    // Some runtimes lack AbortController.
    const current = (controller = globalThis.AbortController && new AbortController());
    try {
      await 0; // let `get` set `pending` first
      const token: unknown =
        typeof option === "function" ? await option({ signal: current?.signal, refused: self.refused }) : option;
      if (typeof token !== "string") throw Error(`the function returned ${token}`);
      return token.trim();
    } catch (error) {
      const { name, message = error } = (error ?? {}) as Error;
      const temporary = name !== "TokenRefused";
      throw new BarrageError(temporary ? "token_failed" : "token_refused", `Could not get a token: ${message}`, { temporary });
    } finally {
      if (controller === current) self.pending = undefined;
    }
  };

  const self: Tokens = {
    renewAt: never,
    expires: never,
    refused: false,
    get: () => (self.pending ??= fetchToken()),
    drop() {
      self.pending = undefined;
      controller?.abort();
    },
  };
  return self;
};
