// Which connection there is: dialling, moving, returning, giving up. Two may live at once, so that nothing is interrupted when one
// follows the other. Everything that happens to them by the clock happens in `tick`.
import { after, between, type Due, never, now } from "./clock.js";
import type { Core } from "./core.js";
import { BarrageError, refusal, temporary as passing, warn } from "./errors.js";
import type { Events } from "./events.js";
import { heartbeat } from "./heartbeat.js";
import { type Link, newLink } from "./link.js";
import type { PageClient } from "./page.js";
import { lanes } from "./publish.js";
import type { Frame } from "./read.js";
import { endpointsOf, merge } from "./routes.js";
import { besideAfter, longest, patience, stable } from "./times.js";
import { tokens } from "./token.js";
import type { ClientEvents, ClientOptions, ConnectionState } from "./types.js";

export interface Connection extends Core, PageClient {
  /** What makes the next connection continue this session. */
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
  let dialling: Link | undefined; // without an endpoint as long as there is no token
  let urls: readonly string[] = []; // the next one to try first
  let dialAt = 0; // not before
  let tries = 0; // of dialling, since a connection has held
  let chosen = false; // by the server, that is
  let timer: ReturnType<typeof setTimeout> | undefined;

  const setState = (state: ConnectionState) =>
    emit("state", (core.state = { ...core.state, error: undefined, retryAt: undefined, ...state }));

  const dial = async (endpoint?: string) => {
    const link = newLink(receive, ended);
    dialling = link;
    if (!core.currentLink) setState({ phase: "connecting", error: core.state.error });
    try {
      if (!first || (options.discover && tries > urls.length)) urls = await endpointsOf(options, urls);
      first ||= urls[0]!;
      if (dialling !== link) return;
      link.open(options.WebSocket ?? (globalThis as ClientOptions).WebSocket, endpoint ?? urls[0]!, {
        token: await token.get(),
        client: `barrage-js/1.0 ${options.app ?? ""}`.trim(),
        resume: core.resume,
        version: 1,
        heartbeat: beat.hello(core.currentLink),
      });
      core.tick();
    } catch (error) {
      link.end(error instanceof BarrageError ? error : new BarrageError("bad_endpoint", `${error}`));
    }
  };

  const receive = (link: Link, frame: Frame) => {
    if (frame.close) link.end(refusal(frame.close), frame.close.reconnect);
    else if (frame.connected) accept(link, frame.connected);
    else if (frame.reconnect) {
      link.leaving = true;
      failed(link, refusal({ code: 4000 }), frame.reconnect);
    } else {
      const room = core.openRooms.get((Object.values(frame)[0] as { room?: string })?.room!);
      if (!room) beat.listen(link, frame);
      else if (link === core.currentLink) room.receive(frame);
    }
  };

  /** Takes a new connection. The one before it goes on until its last answers are there; rooms are read here from now on. */
  const accept = (link: Link, connected: Frame["connected"] & {}) => {
    const { user, name = user, region, edge, endpoints = [] } = connected;
    dialling = undefined;
    dialAt = 0;
    token.refused = false;
    link.hello = connected;
    link.startedAt = now();
    const skew = (connected.time ?? Date.now()) - now();
    core.time = () => now() + skew;
    beat.presentRule = connected.heartbeat ?? {};
    core.resume = connected.resume;
    // What one user has written is not said by another.
    if (core.state.user && core.state.user !== user) core.lanes.fail(new BarrageError("user_changed"));
    // Those that are known keep their places: the next one may be there since others keep nobody.
    urls = merge([link.endpoint, ...endpoints.filter((url) => !urls.find((other) => other === url))], urls);
    if (link.endpoint === first) home = region;
    // A crowd that had to go returns little by little.
    homeAt = region === home ? never : after(300_000);
    renewIn(connected.expires);
    core.old?.end();
    core.old = core.currentLink;
    core.currentLink = link;
    setState({ phase: "online", user, name, region, edge, endpoint: link.endpoint });
    core.openRooms.forEach((room) => room.joinAgain());
    core.tick();
  };

  const ended = (link: Link, error?: BarrageError, hint?: Frame["reconnect"]) => {
    const current = link === core.currentLink;
    if (link === core.old) core.old = error = undefined;
    if (current) {
      core.currentLink = undefined;
      core.openRooms.forEach((room) => room.interrupt());
      core.old?.end(); // rooms that have moved cannot go back
      link.brokeAt = now();
      beat.broken = error && !error.status ? link : undefined;
      if (now() - link.startedAt > stable) tries = 0;
    }
    if (error && (current || link === dialling)) failed(link, error, hint);
  };

  /** What follows the end of a connection or of an attempt: when to dial next, and where, or to give up. */
  const failed = (link: Link, error: BarrageError, hint: Frame["reconnect"] = {}) => {
    const { status = 0, retryAfter = 0 } = error;
    const { waitMin = retryAfter, waitMax = 2 * retryAfter } = hint;
    const expired = status > 4199 && status < 4300;
    const lost = !core.currentLink;
    dialling = undefined;
    token.drop();
    token.refused ||= expired;
    if (lost && (!error.temporary || (expired && typeof options.token === "string"))) return core.fail(error);
    // Whom a stable connection was lost to is tried first, unless it is silent or has sent us away.
    if (link.endpoint && (tries || link.asked || (status && !expired)))
      urls = [...urls.filter((url) => url !== link.endpoint), link.endpoint];
    urls = merge(hint.endpoints ?? [], urls);
    chosen = waitMax > 0;
    const round = tries++ / (urls.length || 1);
    const wait = chosen ? between(waitMin, waitMax) : round % 1 ? 0 : between(0, Math.min(longest, 100 * 2 ** round));
    dialAt = now() + wait;
    if (lost) {
      if (!core.state.endpoint && tries < 2) warn(error);
      setState({ phase: "waiting", error, retryAt: Date.now() + wait });
    }
    core.tick();
  };

  const renewIn = (expires = never) => {
    token.renewAt = now() + Math.max(0.8 * (expires - core.time()), 1000);
  };

  const renew = async () => {
    token.renewAt = never;
    try {
      renewIn((await core.call({ refresh: { token: await token.get() } })).refreshed!.expires);
    } catch (error) {
      if ((error as BarrageError).code === "token_refused") core.fail(error as BarrageError);
      token.refused = !!(error as BarrageError).status;
      token.renewAt = after(5000);
    }
    core.tick();
  };

  const stop = (state: ConnectionState) => {
    const link = dialling;
    dialling = undefined;
    token.drop();
    link?.end();
    core.currentLink?.end();
    setState(state);
  };

  const core = {
    state: { phase: "idle" },
    openRooms: new Map(),
    time: Date.now,

    tick() {
      clearTimeout(timer);
      if (core.endedBy || core.currentLink) waiting.splice(0).forEach((go) => go());
      if (core.endedBy) return;
      if (!(core.openRooms.size || core.lanes.unanswered.size || waiting[0] || core.currentLink?.owed)) {
        return core.state.phase !== "idle" && stop({ phase: "idle" });
      }
      const time = now();
      let next = never;
      const due: Due = (at) => {
        if (at > time) next = Math.min(next, at);
        return at <= time;
      };
      if (core.old && (!core.old.owed || core.old.asked || due(core.currentLink!.startedAt + patience))) core.old.end();
      core.lanes.pump(due);
      core.currentLink?.checkSilence(due, beat.presentRule);
      const current = core.currentLink;
      if (current && due(token.renewAt)) renew();
      if (!dialling) {
        if (current && due(homeAt)) {
          homeAt = after(300_000);
          dial(first);
        } else if ((!current || current.leaving || (current.asked && due(current.asked + besideAfter))) && due(dialAt)) dial();
      }
      // A token may take longer than an edge, and slow networks need more time than busy edges.
      if (dialling && due(dialling.startedAt + (dialling.endpoint ? patience + Math.min(tries * 500, patience) : 3 * patience))) {
        dialling.end(passing(token.asking ? "token_failed" : "unreachable", "No answer"));
      }
      // More than 2^31 - 1 would fire at once.
      if (next < never) timer = setTimeout(core.tick, Math.min(next - time, 1e9));
    },

    background: (hidden) => beat.hide(core.currentLink, hidden),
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
      core.lanes.fail(error);
      core.openRooms.forEach((room) => room.lose(error));
      core.tick();
      if (error.code !== "closed") warn(error);
    },
    call: (command) =>
      new Promise((resolve, reject) => {
        const go = (refused = core.endedBy, reply?: Frame) => {
          if (refused) reject(refused);
          else if (reply) resolve(reply);
          else if (core.currentLink) core.currentLink.send(command, go);
          else waiting.push(go);
        };
        waiting.push(go);
        core.tick();
      }),

    wake() {
      core.currentLink?.ask();
      // When a network is back everybody comes, but not all in the same moment. `never`: the page was suspended.
      if (!chosen || dialAt === never) dialAt = Math.min(dialAt, now() + between(0, 1000));
      core.tick();
    },
  } as Connection;
  core.lanes = lanes(core);
  return core;
};
