// The token of the user, from the application.
import { never } from "./clock.js";
import { BarrageError } from "./errors.js";
import type { ClientOptions } from "./types.js";

export interface Tokens {
  /** When a new one is needed. */
  renewAt: number;
  /** When the present one ends, in the server's time of day. */
  expires: number;
  /** The server did not take the last one. */
  refused: boolean;
  /** What the application has not answered yet. */
  asking?: Promise<string>;
  /** Asks the application; who comes while it is being asked gets the same answer. */
  get(): Promise<string>;
  /** What is being asked for is of no use any more. */
  drop(): void;
}

export const tokens = (option: ClientOptions["token"] = ""): Tokens => {
  let control: AbortController | undefined;

  const ask = async () => {
    // Not every runtime has one.
    const mine = (control = globalThis.AbortController && new AbortController());
    try {
      await 0; // `asking` is set first
      const token: unknown =
        typeof option === "function" ? await option({ signal: mine?.signal, refused: self.refused }) : option;
      if (typeof token !== "string") throw Error(`the function returned ${token}`);
      return token.trim();
    } catch (error) {
      const { name, message = error } = (error ?? {}) as Error;
      const temporary = name !== "TokenRefused";
      throw new BarrageError(temporary ? "token_failed" : "token_refused", `No token: ${message}`, { temporary });
    } finally {
      if (control === mine) self.asking = undefined;
    }
  };

  const self: Tokens = {
    renewAt: never,
    expires: never,
    refused: false,
    get: () => (self.asking ??= ask()),
    drop() {
      self.asking = undefined;
      control?.abort();
    },
  };
  return self;
};
