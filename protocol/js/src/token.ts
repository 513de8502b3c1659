// Fetches the user's token from the application, and renews it before it expires.
import { after, backOff, between, type Due, never, now } from "./clock.js";
import { BarrageError, numberOf, temporary } from "./errors.js";
import { globals } from "./globals.js";
import type { Frame } from "./read.js";
import type { Session } from "./session.js";
import { maxRenewalBackoff, minRenewalBackoff, minRenewalDelay, tokenTimeout } from "./times.js";
import type { ClientOptions } from "./types.js";

/** The part of a token's remaining lifetime after which it is renewed. It is random, so that a crowd does not renew all at once. */
const renewAfter = () => between(0.65, 0.8);

/** Whether a refresh may have failed only because the token has another user. An older edge does not say. */
function mayBeOtherUser({ hello }: Session, { error }: Frame): boolean {
  return error?.code === numberOf("token_invalid") && (!!error.otherUser || !hello?.features?.includes("other_user"));
}

function tokenError(thrown: unknown): BarrageError {
  const { name, message = `${thrown}` } = (thrown ?? {}) as Partial<Error>;
  const text = `Could not get a token: ${message}`;
  // The name, not the class: the application may have another copy of the package.
  return name === "TokenRefused" ? new BarrageError("token_refused", text) : temporary("token_failed", text);
}

export class Tokens {
  /** The token that was fetched last. */
  latest = "";
  /** When to renew the token. */
  renewAt = never;
  /** The token function must not return its last token again, for example because the server has rejected it. */
  refused = false;
  /** The pending call to the token function. */
  pending?: Promise<string>;
  /** Another user's token that a renewal has brought, until the next attempt takes it. */
  private unused?: string;
  /** When the current token expires, in server time. */
  private expires = never;
  private failedRenewals = 0;
  private controller?: AbortController;
  /** Counts `drop` calls, so that the result of a dropped call is recognised. */
  private drops = 0;
  /** The call of the latest renewal. A connection attempt has a timeout of its own. */
  private renewal?: { call: Promise<string>; deadline: number; reject(error: BarrageError): void };

  constructor(
    private readonly option: ClientOptions["token"] = "",
    private readonly serverTime: () => number,
  ) {}

  /** Calls the token function. Concurrent callers share one result. */
  get(): Promise<string> {
    this.pending ??= this.fetch();
    return this.pending;
  }

  /** Aborts the pending call. */
  drop(): void {
    this.drops++;
    this.unused = undefined;
    this.pending = undefined;
    this.controller?.abort();
  }

  /** The edge has accepted a token. */
  accepted(expires = never): void {
    this.refused = false;
    this.failedRenewals = 0;
    this.unused = undefined;
    this.expires = expires;
    this.renewAt = now() + Math.max(renewAfter() * (expires - this.serverTime()), minRenewalDelay);
  }

  /** Sends a new token on the session. Resolves to whether the edge took it. Rejects if the application has no more tokens. */
  async renew(session: Session): Promise<boolean> {
    this.renewAt = never;
    try {
      const token = await new Promise<string>((resolve, reject) => {
        this.renewal = { call: this.get(), deadline: now() + tokenTimeout, reject };
        this.renewal.call.then(resolve, reject);
      });
      const reply = await new Promise<Frame | undefined>((resolve, reject) =>
        session.send({ refresh: { token } }, (error, reply) =>
          error && reply && !mayBeOtherUser(session, reply) ? reject(error) : resolve(reply),
        ),
      );
      if (!reply) return false; // the next connection has its own token

      // Another user needs a new connection. This one stays in use until then.
      if (reply.error) {
        if (session.endedAt) return false;
        this.unused = token;
        session.leaving ??= "token";
        return false;
      }

      const { expires = never } = reply.refreshed ?? {};
      // A token that expires no later than the previous one may come from the application's cache.
      const stale = expires <= this.expires;
      this.accepted(expires);
      this.refused = stale;
      return true;
    } catch (thrown) {
      const error = thrown as BarrageError;
      if (session.endedAt) return false;
      if (error.code === "token_refused") throw error;

      this.retryRenewal(error);
      return false;
    }
  }

  /** Renews again after a backoff. The current token still holds. */
  retryRenewal(error: BarrageError): void {
    this.refused = !!error.status; // only errors from the server have a status
    this.renewAt = after(backOff(minRenewalBackoff, maxRenewalBackoff, this.failedRenewals));
    this.failedRenewals++;
  }

  /** Fails a renewal whose token function hangs, so that it is retried. This has no effect if the function has returned. */
  checkRenewal(due: Due): void {
    const { renewal } = this;
    if (!renewal || !due(renewal.deadline)) return;

    this.renewal = undefined;
    if (this.pending === renewal.call) this.drop();
    renewal.reject(tokenError("timed out"));
  }

  private async fetch(): Promise<string> {
    const { drops } = this;
    const option = this.unused ?? this.option;
    this.unused = undefined;

    // Some runtimes lack AbortController.
    this.controller = globals().AbortController && new AbortController();
    const signal = this.controller?.signal as AbortSignal;

    try {
      await Promise.resolve(); // let `get` set `pending` first
      const token: unknown = typeof option === "function" ? await option({ signal, refused: this.refused }) : option;
      if (typeof token !== "string") throw Error(`the function returned ${token}`);
      if (drops === this.drops) this.latest = token.trim();
      return token.trim();
    } catch (thrown) {
      throw tokenError(thrown);
    } finally {
      if (drops === this.drops) this.pending = undefined;
    }
  }
}
