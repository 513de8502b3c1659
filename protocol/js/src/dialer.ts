// Decides when and where to connect (docs/reference/protocol.md, section 9): the order of the endpoints, the backoff, attempts
// that race each other, and the return to the home region.
import { maxAttempts } from "./bounds.js";
import { after, backOff, between, type Due, never, now } from "./clock.js";
import { BarrageError, needsNewToken, warn } from "./errors.js";
import { firstSuccess } from "./first-success.js";
import { globals } from "./globals.js";
import { findNearest } from "./nearest.js";
import type { Frame } from "./read.js";
import { configured, discovered, merge } from "./routes.js";
import type { Session } from "./session.js";
import {
  attemptDelay,
  connectTimeout,
  connectTimeoutStep,
  failbackAfter,
  failoverAfter,
  maxReconnectBackoff,
  maxSearchBackoff,
  maxWakeDelay,
  minReconnectBackoff,
  minSearchBackoff,
  stableAfter,
  tokenTimeout,
} from "./times.js";
import type { ClientOptions } from "./types.js";

/** What the dialer needs from the connection. */
export interface DialerHost {
  /** Creates the session of a new attempt. */
  newAttempt(): Session;
  /** Gets a token and opens the session. */
  open(session: Session, endpoint: string): Promise<void>;
  /** The error for an attempt that has taken too long. */
  timeoutError(session: Session): BarrageError;
  /** Has `check` called. */
  tick(): void;
}

export class Dialer {
  /** The endpoints in the order to try them. */
  private urls: readonly string[] = [];
  /** The endpoint that the application prefers, or else one of the nearest region. */
  private preferred?: string;
  /** The region of the preferred endpoint. */
  private homeRegion?: string;
  /** When to try the preferred endpoint again, while connected to another region. 0: it has changed, so try it at once. */
  private homeAt = never;
  /** The newest attempt. It has no endpoint until the token is available. */
  private newest?: Session;
  /** Earlier attempts that are still pending. */
  slower: Session[] = [];
  /** How many attempts were so slow that another was started, since the last success or failure. */
  private overtaken = 0;
  /** Attempts since discovery was asked, or since the last success. */
  private dialsSinceDiscovery = 0;
  /** The earliest time for the next attempt. */
  private dialAt = 0;
  /** The end of the wait that the server has asked for. `wake` does not shorten it. */
  private notBefore = 0;
  /** The backoff after edges that were disconnected from core, and its end. It applies only while there is a session. */
  private searchDelay = minSearchBackoff;
  private searchAt = 0;
  /** Aborts discovery and the probes. Some runtimes lack AbortController. */
  private readonly requests = globals().AbortController && new AbortController();
  /** Failures since the last stable connection. */
  failures = 0;
  /** The current session, while attempts are made because it has stalled. */
  stalled?: Session;

  constructor(
    private readonly options: ClientOptions,
    private readonly host: DialerHost,
  ) {}

  /** Starts the attempts that are due, and ends one that has taken too long. */
  check(due: Due, current?: Session): void {
    this.followStall(current);
    if (!this.newest) this.startIfDue(due, current);

    // An attempt to return to the home region is not raced, because the current session still works.
    const needsSession = !current || current.leaving || current.pingedAt || this.stalled;
    if (needsSession) this.raceIfDue(due);
    if (!needsSession || !current) {
      this.searchDelay = minSearchBackoff;
      this.searchAt = 0;
    }

    const attempt = this.newest;
    if (attempt && due(attempt.startedAt + this.timeoutOf(attempt))) attempt.end(this.host.timeoutError(attempt));
  }

  succeeded(session: Session, { region, endpoints = [] }: NonNullable<Frame["connected"]>): void {
    this.endAttempts(session);
    this.dialAt = 0;
    this.dialsSinceDiscovery = 0;

    // Known endpoints keep their order: some may have been moved back because they keep dropping clients.
    this.urls = merge([session.endpoint, ...endpoints.filter((url) => !this.urls.includes(url))], this.urls);

    if (session.endpoint === this.preferred) this.homeRegion = region;
    // The jitter spreads out the return of clients that failed over together.
    if (this.homeAt) this.homeAt = after(failbackAfter);
  }

  /** The current session has ended, or another has replaced it. */
  disconnected(session: Session): void {
    if (now() - session.startedAt > stableAfter) this.failures = 0;
  }

  /** Handles the end of a session that was not in use. Returns whether it was an attempt whose end counts as a failure. */
  attemptEnded(session: Session, { code }: BarrageError): boolean {
    // The backoff grows fast, because all clients search at once while core has no quorum.
    if (code === "cut_off" && now() >= this.searchAt) {
      this.searchAt = after(this.searchDelay);
      this.searchDelay = Math.min(4 * this.searchDelay, maxSearchBackoff);
    }

    this.slower = this.slower.filter((attempt) => attempt !== session);
    if (session !== this.newest) return false;
    if ((code !== "unreachable" && code !== "cut_off") || this.slower.length === 0) return true;

    // This endpoint is of no use, but an earlier attempt may still succeed.
    this.tryLast(session.endpoint);
    this.newest = this.slower.pop();
    return false;
  }

  /** Plans the next attempt after a session or an attempt has failed. Returns the delay. */
  failed(session: Session, error: BarrageError, isMoving: boolean, hint: Frame["reconnect"] = {}): number {
    // An attempt in progress may still succeed first.
    if (this.newest?.endpoint && this.newest !== session) this.slower.push(this.newest);
    else this.endAttempts(session);
    this.newest = undefined;

    // After losing a stable connection, retry the same edge first, unless it stopped responding or closed the connection itself.
    const closedByEdge = !!error.status && !needsNewToken(error);
    const avoidsEdge = this.failures > 0 || session.pingedAt || session.stall || closedByEdge;
    if (session.endpoint && avoidsEdge) this.tryLast(session.endpoint);
    this.urls = merge(hint.endpoints ?? [], this.urls);

    const { retryAfter = 0 } = error;
    const { waitMin = retryAfter, waitMax = 2 * retryAfter } = hint;
    const hinted = between(waitMin, waitMax);
    this.notBefore = now() + hinted;

    // The server sets the pace of a move. Otherwise its hint is only a minimum, as it cannot know how often we have failed.
    const delay = isMoving && waitMax > 0 ? hinted : Math.max(hinted, this.backoff());
    this.failures++;
    this.dialAt = now() + delay;
    return delay;
  }

  /** Aborts all attempts other than `except`. */
  endAttempts(except?: Session): void {
    const attempts = [this.newest, ...this.slower];
    this.newest = undefined;
    this.slower = [];
    this.overtaken = 0;
    for (const attempt of attempts) if (attempt !== except) attempt?.end();
  }

  /** The client was closed. */
  close(): void {
    this.requests?.abort();
  }

  /** Makes no attempts until `wake` or `restart`. */
  suspend(): void {
    this.dialAt = never;
    this.notBefore = 0;
  }

  /** Tries again soon. There is jitter, since all clients wake when a network comes back. */
  wake(): void {
    this.dialAt = Math.min(this.dialAt, Math.max(this.notBefore, now() + between(0, maxWakeDelay)));
  }

  restart(): void {
    this.dialAt = 0;
    this.failures = 0;
  }

  /** Prefers other edges when the session stalls, and aborts the attempts if it was only slow. */
  private followStall(current?: Session): void {
    const previouslyStalled = this.stalled;
    this.stalled = current?.stall === "timedOut" ? current : undefined;
    if (this.stalled === previouslyStalled) return;

    if (this.stalled) {
      this.urls = merge(this.stalled.hello?.endpoints ?? [], this.urls); // the edge's order soon leads to another region
      this.tryLast(this.stalled.endpoint);
    } else if (current === previouslyStalled && !current?.leaving) this.endAttempts();
  }

  private startIfDue(due: Due, current?: Session): void {
    if (current && current.hello?.region === this.homeRegion) this.homeAt = never;
    if (current && due(this.homeAt)) {
      this.homeAt = after(failbackAfter);
      this.dial(this.preferred);
      return;
    }

    const silent = !!current?.pingedAt && due(current.pingedAt + failoverAfter);
    // An edge that owes a reply may hang. If only the ping is unanswered, the network has more likely dropped an idle connection.
    if (silent && current.waitingSince < current.pingedAt) this.tryLast(current.endpoint);

    const wantsToMove = current?.leaving || silent || this.stalled;
    if ((!current || (wantsToMove && due(this.searchAt))) && due(this.dialAt)) this.dial();
  }

  /**
   * Starts an attempt on the next endpoint if the newest attempt is slow. Otherwise each endpoint of a hung edge or a
   * failed region would cost a full connect timeout.
   */
  private raceIfDue(due: Due): void {
    const attempt = this.newest;
    const mayStartMore = this.overtaken + 1 < Math.min(maxAttempts, this.urls.length);
    if (!attempt?.endpoint || !mayStartMore || !due(attempt.startedAt + attemptDelay)) return;

    this.overtaken++;
    this.slower.push(attempt);
    this.tryLast(attempt.endpoint);
    this.dial();
  }

  private async dial(endpoint?: string): Promise<void> {
    const session = this.host.newAttempt();
    this.newest = session;
    try {
      const allHaveFailed = this.dialsSinceDiscovery > this.urls.length;
      if (!this.preferred || (this.options.discover && allHaveFailed)) await this.findEndpoints();

      this.dialsSinceDiscovery++;
      const [best = ""] = this.urls;
      this.preferred ??= best;
      if (this.newest === session) await this.host.open(session, endpoint ?? best);
    } catch (error) {
      session.end(error instanceof BarrageError ? error : new BarrageError("bad_endpoint", `${error}`));
    }
  }

  /** Discovery gets the same head start as an endpoint. If it answers later, its endpoints serve the next attempts. */
  private async findEndpoints(): Promise<void> {
    this.dialsSinceDiscovery = 0;
    this.urls = merge([], [...configured(this.options), ...this.urls]);
    const hasFallback = this.urls.length > 0;

    let timer: ReturnType<typeof setTimeout> | undefined;
    const headStart = new Promise((resolve) => {
      if (hasFallback) timer = setTimeout(resolve, attemptDelay);
    });

    try {
      await Promise.race([this.discover(), headStart]);
    } catch (thrown) {
      const error = thrown as BarrageError;
      if (!hasFallback) throw error;
      if (!this.preferred && !error.temporary) warn(error);
    }
    clearTimeout(timer);

    if (!this.urls.length)
      throw new BarrageError("bad_endpoint", "No server is configured: set the endpoints or discover option");
  }

  private async discover(): Promise<void> {
    const urls = [this.options.discover ?? []].flat().filter(Boolean);
    if (!urls.length) return;

    const signal = this.requests?.signal;
    const [endpoints, regions] = await firstSuccess(urls, (url) => discovered(url, signal));
    this.urls = merge(endpoints, this.urls);

    // Discovery leaves out a region that is drained or down. It stays the home region, so that the client returns with it.
    const homeIsOut = this.homeRegion && !regions.some(({ name }) => name === this.homeRegion);
    if (!regions.length || homeIsOut) return;

    await findNearest(regions, signal, (nearest, region) => {
      this.urls = merge(nearest, this.urls);
      [this.preferred] = this.urls;
      this.homeRegion = region;
      this.homeAt = 0;
      this.host.tick();
    });
  }

  /** The timeout grows with each failure, up to twice its base, for slow networks. */
  private timeoutOf(attempt: Session): number {
    if (!attempt.endpoint) return tokenTimeout;
    return connectTimeout + Math.min(this.failures * connectTimeoutStep, connectTimeout);
  }

  /** Each round tries every endpoint without delay. The delay between rounds grows exponentially. */
  private backoff(): number {
    const perRound = Math.max(1, this.urls.length);
    if (this.failures % perRound !== 0) return 0;
    return between(0, backOff(minReconnectBackoff, maxReconnectBackoff, this.failures / perRound));
  }

  private tryLast(endpoint: string): void {
    this.urls = [...this.urls.filter((url) => url !== endpoint), endpoint];
  }
}
