// Which connection there is: dialling, moving, returning, giving up. Two may live at once, so that nothing is interrupted when one
// follows the other. Everything that happens to them by the clock happens in `tick`.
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
  awayFromHome,
  besideAfter,
  firstRenewalPause,
  headStart,
  lastAnswers,
  longest,
  longestRenewalPause,
  patience,
  stable,
} from "./times.js";
import { tokens } from "./token.js";
import type { ClientEvents, ClientOptions, ConnectionState } from "./types.js";

export interface Connection extends Core, PageClient {
  /** What makes the next connection continue this client. */
  resume?: string;
  reconnect(): void;
  fail(error: BarrageError): void;
}

export const connection = (options: ClientOptions, emit: Events<ClientEvents>["emit"]): Connection => {
  const token = tokens(options.token);
  const beat = heartbeat();
  const waiting: (() => void)[] = []; // calls without a connection
  let first = ""; // the one that the application prefers
  let homeAt = never; // when to return there
  let home: string | undefined; // the region of `first`
  let dialling: Session | undefined; // without an endpoint as long as there is no token
  const slower: Session[] = []; // earlier attempts that have no answer yet
  let overtaken = 0; // how many attempts have been put there since the last success or failure
  let urls: readonly string[] = []; // the next one to try first
  let dialAt = 0; // not before
  let tries = 0; // of dialling, since a connection has held
  let chosen = false; // by the server, that is
  let failedRenewals = 0; // in a row
  let timer: ReturnType<typeof setTimeout> | undefined;

  const setState = (state: ConnectionState) =>
    emit("state", (core.state = { ...core.state, error: undefined, retryAt: undefined, ...state }));

  const dial = async (endpoint?: string) => {
    const session = newSession(receive, ended);
    dialling = session;
    if (!core.currentSession) setState({ phase: "connecting", error: core.state.error });
    try {
      if (!first || (options.discover && tries > urls.length)) urls = await endpointsOf(options, urls);
      first ||= urls[0]!;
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

  /** Ends all attempts to connect but one. */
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
      failed(session, refusal({ code: 4000, message: "The edge asks its clients to move" }), frame.reconnect);
    } else {
      const room = core.openRooms.get((Object.values(frame)[0] as { room?: string })?.room!);
      if (!room) beat.listen(session, frame);
      else if (session === core.currentSession) room.receive(frame);
    }
  };

  /** Takes a new connection. The one before it goes on until its last answers are there; rooms are read here from now on. */
  const accept = (session: Session, connected: Frame["connected"] & {}) => {
    const { user, name = user, region, edge, endpoints = [] } = connected;
    endAttempts(session);
    dialAt = 0;
    token.refused = false;
    session.hello = connected;
    session.startedAt = now();
    const skew = (connected.time ?? Date.now()) - now();
    core.time = () => now() + skew;
    beat.presentRule = connected.heartbeat ?? {};
    core.resume = connected.resume;
    // What one user has written is not said by another.
    if (core.state.user && core.state.user !== user)
      core.outbox.fail(new BarrageError("user_changed", `The user has changed from ${core.state.user} to ${user}`));
    // Those that are known keep their places: the next one may be there since others keep nobody.
    urls = merge([session.endpoint, ...endpoints.filter((url) => !urls.includes(url))], urls);
    if (session.endpoint === first) home = region;
    // A crowd that had to go returns little by little.
    homeAt = region === home ? never : after(awayFromHome);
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
      core.old?.end(); // rooms that have moved cannot go back
      session.brokeAt = now();
      beat.broken = error && !error.status ? session : undefined;
      if (now() - session.startedAt > stable) tries = 0;
    }
    if (slower.includes(session)) slower.splice(slower.indexOf(session), 1);
    else if (session === dialling && error?.code === "unreachable" && slower[0]) {
      tryLast(session.endpoint);
      dialling = slower.pop();
      core.tick();
    } else if (error && (current || session === dialling)) failed(session, error, hint);
  };

  /** Each round tries all endpoints without a pause. The pause before a round grows. */
  const pauseBeforeDialling = () => {
    const perRound = urls.length || 1;
    return tries % perRound === 0 ? between(0, backOff(100, longest, tries / perRound)) : 0;
  };

  /** What follows the end of a connection or of an attempt: when to dial next, and where, or to give up. */
  const failed = (session: Session, error: BarrageError, hint: Frame["reconnect"] = {}) => {
    const { status = 0, retryAfter = 0 } = error;
    const { waitMin = retryAfter, waitMax = 2 * retryAfter } = hint;
    const expired = needsNewToken(error);
    const lost = !core.currentSession;
    // An attempt that has begun may still be the first to succeed.
    if (dialling?.endpoint && dialling !== session) slower.push(dialling);
    else endAttempts(session);
    dialling = undefined;
    token.drop();
    token.refused ||= expired;
    if (lost && (!error.temporary || (expired && typeof options.token === "string"))) return core.fail(error);
    // Whom a stable connection was lost to is tried first, unless it is silent or has sent us away.
    if (session.endpoint && (tries || session.asked || (status && !expired))) tryLast(session.endpoint);
    urls = merge(hint.endpoints ?? [], urls);
    chosen = waitMax > 0;
    const wait = chosen ? between(waitMin, waitMax) : pauseBeforeDialling();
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
      // A token that ends no later than the last one may be from the application's cache.
      token.refused = expires <= token.expires;
      renewIn(expires);
    } catch (error) {
      if ((error as BarrageError).code === "token_refused") core.fail(error as BarrageError);
      token.refused = !!(error as BarrageError).status;
      token.renewAt = after(backOff(firstRenewalPause, longestRenewalPause, failedRenewals++));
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
      if (!(core.openRooms.size || core.outbox.unanswered.size || waiting[0] || core.currentSession?.owed)) {
        if (core.state.phase !== "idle") stop({ phase: "idle" });
        return;
      }
      const time = now();
      let next = never;
      const due: Due = (at) => {
        if (at > time) next = Math.min(next, at);
        return at <= time;
      };
      if (core.old && (!core.old.owed || core.old.asked || due(core.currentSession!.startedAt + lastAnswers))) core.old.end();
      core.outbox.pump(due);
      core.currentSession?.checkSilence(due, beat.presentRule);
      const current = core.currentSession;
      if (current && due(token.renewAt)) renew();
      if (!dialling) {
        if (current && due(homeAt)) {
          homeAt = after(awayFromHome);
          dial(first);
        } else if ((!current || current.leaving || (current.asked && due(current.asked + besideAfter))) && due(dialAt)) dial();
      }
      // Otherwise each endpoint of a frozen edge or a lost region would cost all our patience.
      const needed = !current || current.leaving || current.asked;
      if (
        needed &&
        dialling?.endpoint &&
        overtaken + 1 < Math.min(maxAttempts, urls.length) &&
        due(dialling.startedAt + headStart)
      ) {
        overtaken++;
        slower.push(dialling);
        tryLast(dialling.endpoint);
        dial();
      }
      // A token may take longer than an edge, and slow networks need more time than busy edges.
      if (dialling && due(dialling.startedAt + (dialling.endpoint ? patience + Math.min(tries * 500, patience) : 3 * patience))) {
        dialling.end(
          token.asking
            ? temporary("token_failed", "The token function did not answer in time")
            : temporary("unreachable", `${dialling.endpoint || options.discover} did not answer in time`),
        );
      }
      // More than 2^31 - 1 would fire at once.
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
      core.currentSession?.ask();
      // When a network is back everybody comes, but not all in the same moment. `never`: the page was suspended.
      if (!chosen || dialAt === never) dialAt = Math.min(dialAt, now() + between(0, 1000));
      core.tick();
    },
  } as Connection;
  core.outbox = outbox(core);
  return core;
};
