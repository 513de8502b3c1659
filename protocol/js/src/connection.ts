// Manages the connection: connecting, moving to another edge, returning to the home region and giving up. Two sessions may
// overlap so that a handover interrupts nothing. All timed work happens in `tick`.
import { maxAttempts } from "./bounds.js";
import { after, backOff, between, type Due, never, now } from "./clock.js";
import type { Core } from "./core.js";
import { BarrageError, needsNewToken, refusal, temporary, warn } from "./errors.js";
import type { Events } from "./events.js";
import { heartbeat } from "./heartbeat.js";
import { type Session, newSession } from "./session.js";
import type { PageClient } from "./page.js";
import { outbox } from "./publish.js";
import type { Frame } from "./read.js";
import { endpointsOf, merge } from "./routes.js";
import {
  failbackAfter,
  failoverAfter,
  minRenewalBackoff,
  attemptDelay,
  handoverTimeout,
  maxReconnectBackoff,
  maxRenewalBackoff,
  connectTimeout,
  stableAfter,
} from "./times.js";
import { tokens } from "./token.js";
import type { ClientEvents, ClientOptions, ConnectionState } from "./types.js";

export interface Connection extends Core, PageClient {
  /** The resume token, which lets the next connection continue as this client. */
  resume?: string;
  reconnect(): void;
  fail(error: BarrageError): void;
}

export const connection = (options: ClientOptions, emit: Events<ClientEvents>["emit"]): Connection => {
  const token = tokens(options.token);
  const beat = heartbeat();
  const waiting: (() => void)[] = []; // calls waiting for a connection
  let preferred = ""; // the endpoint that the application prefers
  let homeAt = never; // when to try the preferred endpoint again
  let home: string | undefined; // the region of `preferred`
  let dialling: Session | undefined; // has no endpoint until the token is available
  const slower: Session[] = []; // earlier attempts that are still pending
  let overtaken = 0; // attempts moved to `slower` since the last success or failure
  let urls: readonly string[] = []; // in the order to try them
  let dialAt = 0; // earliest time for the next attempt
  let tries = 0; // connection attempts since the last stable connection
  let serverChoseDelay = false; // the server chose `dialAt`
  let failedRenewals = 0; // consecutive
  let timer: ReturnType<typeof setTimeout> | undefined;

  const setState = (state: ConnectionState) =>
    emit("state", (core.state = { ...core.state, error: undefined, retryAt: undefined, ...state }));

  const dial = async (endpoint?: string) => {
    const session = newSession(receive, ended);
    dialling = session;
    if (!core.currentSession) setState({ phase: "connecting", error: core.state.error });
    try {
      if (!preferred || (options.discover && tries > urls.length)) urls = await endpointsOf(options, urls);
      preferred ||= urls[0]!;
      if (dialling !== session) return;
      session.open(options.WebSocket ?? (globalThis as ClientOptions).WebSocket, endpoint ?? urls[0]!, {
        token: await token.get(),
        client: `barrage-js/1.0 ${options.app ?? ""}`.trim(),
        resume: core.resume,
        version: 1,
        heartbeat: beat.hello(core.currentSession),
      });
      core.tick();
    } catch (error) {
      session.end(error instanceof BarrageError ? error : new BarrageError("bad_endpoint", `${error}`));
    }
  };

  /** Aborts all connection attempts other than `except`. */
  const endAttempts = (except?: Session) => {
    const attempts = [dialling, ...slower.splice(0)];
    dialling = undefined;
    overtaken = 0;
    for (const attempt of attempts) if (attempt !== except) attempt?.end();
  };

  const tryLast = (endpoint: string) => {
    urls = [...urls.filter((url) => url !== endpoint), endpoint];
  };

  const receive = (session: Session, frame: Frame) => {
    if (frame.close) session.end(refusal(frame.close), frame.close.reconnect);
    else if (frame.connected) accept(session, frame.connected);
    else if (frame.reconnect) {
      session.leaving = true;
      failed(session, refusal({ code: 4000, message: "The edge asked its clients to reconnect elsewhere" }), frame.reconnect);
    } else {
      const room = core.openRooms.get((Object.values(frame)[0] as { room?: string })?.room!);
      if (!room) beat.listen(session, frame);
      else if (session === core.currentSession) room.receive(frame);
    }
  };

  /** Switches to a new session and rejoins the rooms on it. The old session stays open for its outstanding replies. */
  const accept = (session: Session, connected: Frame["connected"] & {}) => {
    const { user, name = user, region, edge, endpoints = [] } = connected;
    endAttempts(session);
    dialAt = 0;
    token.refused = false;
    session.hello = connected;
    session.startedAt = now();
    const skew = (connected.time ?? Date.now()) - now();
    core.time = () => now() + skew;
    beat.policy = connected.heartbeat ?? {};
    core.resume = connected.resume;
    // Never publish one user's messages as another user.
    if (core.state.user && core.state.user !== user)
      core.outbox.fail(new BarrageError("user_changed", `The user changed from ${core.state.user} to ${user}`));
    // Known endpoints keep their order: some may have been moved back because they keep dropping clients.
    urls = merge([session.endpoint, ...endpoints.filter((url) => !urls.includes(url))], urls);
    if (session.endpoint === preferred) home = region;
    // The jitter spreads out the return of clients that failed over together.
    homeAt = region === home ? never : after(failbackAfter);
    renewIn(connected.expires);
    core.old?.end();
    core.old = core.currentSession;
    core.currentSession = session;
    setState({ phase: "online", user, name, region, edge, endpoint: session.endpoint });
    core.openRooms.forEach((room) => room.joinAgain());
    core.tick();
  };

  const ended = (session: Session, error?: BarrageError, hint?: Frame["reconnect"]) => {
    const current = session === core.currentSession;
    if (session === core.old) core.old = undefined;
    if (current) {
      core.currentSession = undefined;
      core.openRooms.forEach((room) => room.interrupt());
      core.old?.end(); // the rooms have left the old session and cannot return to it
      session.endedAt = now();
      beat.broken = error && !error.status ? session : undefined;
      if (now() - session.startedAt > stableAfter) tries = 0;
    }
    if (slower.includes(session)) slower.splice(slower.indexOf(session), 1);
    else if (session === dialling && error?.code === "unreachable" && slower[0]) {
      tryLast(session.endpoint);
      dialling = slower.pop();
      core.tick();
    } else if (error && (current || session === dialling)) failed(session, error, hint);
  };

  /** Each round tries every endpoint without delay. The delay between rounds grows exponentially. */
  const reconnectDelay = () => {
    const perRound = urls.length || 1;
    return tries % perRound === 0 ? between(0, backOff(100, maxReconnectBackoff, tries / perRound)) : 0;
  };

  /** After a connection or an attempt has failed, decides when and where to connect next, or gives up. */
  const failed = (session: Session, error: BarrageError, hint: Frame["reconnect"] = {}) => {
    const { status = 0, retryAfter = 0 } = error;
    const { waitMin = retryAfter, waitMax = 2 * retryAfter } = hint;
    const expired = needsNewToken(error);
    const lost = !core.currentSession;
    // An attempt in progress may still succeed first.
    if (dialling?.endpoint && dialling !== session) slower.push(dialling);
    else endAttempts(session);
    dialling = undefined;
    token.drop();
    token.refused ||= expired;
    if (lost && (!error.temporary || (expired && typeof options.token === "string"))) return core.fail(error);
    // After losing a stable connection, retry the same edge first, unless it stopped responding or closed the connection itself.
    if (session.endpoint && (tries || session.pingedAt || (status && !expired))) tryLast(session.endpoint);
    urls = merge(hint.endpoints ?? [], urls);
    serverChoseDelay = waitMax > 0;
    const wait = serverChoseDelay ? between(waitMin, waitMax) : reconnectDelay();
    tries++;
    dialAt = now() + wait;
    if (lost) {
      if (!core.state.endpoint && tries < 2) warn(error);
      setState({ phase: "waiting", error, retryAt: Date.now() + wait });
    }
    core.tick();
  };

  const renewIn = (expires = never) => {
    failedRenewals = 0;
    token.expires = expires;
    token.renewAt = now() + Math.max(0.8 * (expires - core.time()), 1000);
  };

  const renew = async () => {
    token.renewAt = never;
    try {
      const { refreshed } = await core.call({ refresh: { token: await token.get() } });
      const { expires = never } = refreshed ?? {};
      // A token that expires no later than the previous one may come from the application's cache.
      token.refused = expires <= token.expires;
      renewIn(expires);
    } catch (error) {
      if ((error as BarrageError).code === "token_refused") core.fail(error as BarrageError);
      token.refused = !!(error as BarrageError).status;
      token.renewAt = after(backOff(minRenewalBackoff, maxRenewalBackoff, failedRenewals++));
    }
    core.tick();
  };

  const stop = (state: ConnectionState) => {
    endAttempts();
    token.drop();
    core.currentSession?.end();
    setState(state);
  };

  const core = {
    state: { phase: "idle" },
    openRooms: new Map(),
    time: Date.now,

    tick() {
      clearTimeout(timer);
      if (core.endedBy || core.currentSession) waiting.splice(0).forEach((go) => go());
      if (core.endedBy) return;
      if (!(core.openRooms.size || core.outbox.pending.size || waiting[0] || core.currentSession?.waitingSince)) {
        if (core.state.phase !== "idle") stop({ phase: "idle" });
        return;
      }
      const time = now();
      let next = never;
      const due: Due = (at) => {
        if (at > time) next = Math.min(next, at);
        return at <= time;
      };
      if (core.old && (!core.old.waitingSince || core.old.pingedAt || due(core.currentSession!.startedAt + handoverTimeout)))
        core.old.end();
      core.outbox.flush(due);
      core.currentSession?.checkSilence(due, beat.policy);
      const current = core.currentSession;
      if (current && due(token.renewAt)) renew();
      if (!dialling) {
        if (current && due(homeAt)) {
          homeAt = after(failbackAfter);
          dial(preferred);
        } else if ((!current || current.leaving || (current.pingedAt && due(current.pingedAt + failoverAfter))) && due(dialAt))
          dial();
      }
      // Race the next endpoint. Otherwise each endpoint of a hung edge or a failed region would cost a full connect timeout.
      const needed = !current || current.leaving || current.pingedAt;
      if (
        needed &&
        dialling?.endpoint &&
        overtaken + 1 < Math.min(maxAttempts, urls.length) &&
        due(dialling.startedAt + attemptDelay)
      ) {
        overtaken++;
        slower.push(dialling);
        tryLast(dialling.endpoint);
        dial();
      }
      // Fetching a token may take longer than connecting. The timeout grows with each try, for slow networks.
      if (
        dialling &&
        due(
          dialling.startedAt + (dialling.endpoint ? connectTimeout + Math.min(tries * 500, connectTimeout) : 3 * connectTimeout),
        )
      ) {
        dialling.end(
          token.pending
            ? temporary("token_failed", "The token function timed out")
            : temporary("unreachable", `${dialling.endpoint || options.discover} did not respond in time`),
        );
      }
      // A delay above 2^31 - 1 would fire immediately.
      if (next < never) timer = setTimeout(core.tick, Math.min(next - time, 1e9));
    },

    background: (hidden) => beat.hide(core.currentSession, hidden),
    offline() {
      beat.moved();
      core.wake();
    },
    suspend() {
      if (core.endedBy) return;
      dialAt = never;
      stop({ phase: "idle" });
    },
    reconnect() {
      if (core.endedBy?.code === "closed") return;
      core.endedBy = undefined;
      stop({ phase: "connecting" });
      token.refused = true;
      dialAt = tries = 0;
      core.tick();
    },
    fail(error) {
      if (core.endedBy) return;
      core.endedBy = error;
      stop({ phase: "closed", error });
      core.outbox.fail(error);
      core.openRooms.forEach((room) => room.lose(error));
      core.tick();
      if (error.code !== "closed") warn(error);
    },
    call: (command) =>
      new Promise((resolve, reject) => {
        const go = (refused = core.endedBy, reply?: Frame) => {
          if (refused) reject(refused);
          else if (reply) resolve(reply);
          else if (core.currentSession) core.currentSession.send(command, go);
          else waiting.push(go);
        };
        waiting.push(go);
        core.tick();
      }),

    wake() {
      core.currentSession?.ping();
      // Add jitter, since all clients wake when a network comes back. `never` means that the page was suspended.
      if (!serverChoseDelay || dialAt === never) dialAt = Math.min(dialAt, now() + between(0, 1000));
      core.tick();
    },
  } as Connection;
  core.outbox = outbox(core);
  return core;
};
