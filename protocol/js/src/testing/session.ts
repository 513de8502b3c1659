// One connection to the fake server. It handles commands the way an edge does.
import type { Connect, ServerFrame } from "../frames.js";
import { keyWindow, maxClientFrame, maxHistory, maxMessage, maxToken } from "../limits.js";
import type { Claims } from "./claims.js";
import { startHeartbeat, type Heartbeat } from "./heartbeat.js";
import { join, leave } from "./join.js";
import { moderate } from "./moderate.js";
import { Orders } from "./orders.js";
import { publish } from "./publish.js";
import { react, watch } from "./reactions.js";
import { ProtocolError, type Command, type Read, readFrames } from "./read.js";
import { history, members } from "./queries.js";
import { type Closing, closing, refusal } from "./refusal.js";
import { review, sanctions } from "./review.js";
import type { Room, User } from "./room.js";
import { sample } from "./sample.js";
import { maxBatch, type Service, type Session } from "./service.js";
import { configure } from "./settings.js";
import type { Edges, Peer, Wire } from "./socket.js";
import { after } from "./timer.js";

const handshakeTimeout = 10_000;

/** Accepts connections to the service on any endpoint. */
export const edges = (service: Service): Edges => ({
  get latency() {
    return service.latency;
  },
  accept(wire) {
    service.dials.push(wire.url.href);
    if (wire.url.pathname !== "/v1/ws") return `404: an edge listens at /v1/ws, not at ${wire.url.pathname}`;

    const away = service.away.get(wire.url.href);
    if (away === "down") return undefined;

    const session = new EdgeSession(service, wire);
    service.sessions.add(session);
    if (away) session.end(closing("draining", "this edge is shutting down; connect to another one", away));
    return session;
  },
});

class EdgeSession implements Session, Peer {
  user: User | undefined;
  readonly rooms = new Set<Room>();
  readonly watched = new Set<Room>();
  readonly samples = new Map<string, number>();
  readonly orders = new Orders();
  inFlight = 0;
  readonly afterReply: ServerFrame[] = [];
  private token = "";
  private closed = false;
  private outgoing: ServerFrame[] = [];
  private heartbeat: Heartbeat | undefined;
  private timers: ReturnType<typeof setTimeout>[] = [];

  constructor(
    readonly service: Service,
    readonly wire: Wire,
  ) {
    this.after(handshakeTimeout, () => this.user || this.end(closing("handshake_timeout", "connect did not come in time")));
  }

  take(message: unknown): void {
    try {
      for (const read of readFrames(message)) {
        if (this.closed) return;
        this.receive(read);
      }
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      this.end(closing(error.code, error.message));
    }
  }

  gone(): void {
    if (this.closed) return;
    this.closed = true;
    this.heartbeat?.stop();
    for (const timer of this.timers) clearTimeout(timer);
    this.service.sessions.delete(this);
    for (const room of [...this.rooms]) this.depart(room);
  }

  send(frame: ServerFrame): void {
    if (this.closed) return;

    // Consecutive batches of one room are combined. A batch that will be sampled may grow without limit.
    const last = this.outgoing[this.outgoing.length - 1]?.batch;
    const { batch } = frame;
    if (
      last?.messages &&
      batch?.messages &&
      last.room === batch.room &&
      last.epoch === batch.epoch &&
      (last.messages.length < maxBatch || this.rate(batch.room))
    ) {
      last.messages.push(...batch.messages);
      return;
    }

    this.outgoing.push(frame);
    if (this.outgoing.length === 1) void Promise.resolve().then(() => this.flush());
  }

  end(last: Closing): void {
    if (this.closed) return;
    this.send(last);
    this.flush();
    this.gone();
    this.wire.end(last.close.code ?? 0, last.close.name ?? "");
  }

  cut(): void {
    this.outgoing = [];
    this.wire.cut();
  }

  freeze(): void {
    this.wire.freeze();
    this.gone(); // the edge would have timed it out by the time a test checks
  }

  expireToken(): void {
    this.service.expiredTokens.add(this.token);
    this.end(closing("token_expired", "the token has expired"));
  }

  depart(room: Room): void {
    this.watched.delete(room);
    this.samples.delete(room.name);
    if (this.rooms.delete(room) && this.user) this.service.presence(room, "left", this.user);
  }

  /** The session's sample rate for a room; 0 means every message. */
  private rate(name = ""): number {
    if (!this.samples.has(name)) return 0;

    const room = this.service.room(name);
    const policyRate = this.service.moderates(this.user?.id ?? "", room) ? 0 : room.deliverRate;
    return this.samples.get(name) || policyRate;
  }

  private flush(): void {
    if (!this.outgoing.length) return;
    this.heartbeat?.sent();
    const frames = this.outgoing.map((f) => (f.batch ? { ...f, batch: sample(f.batch, this.rate(f.batch.room)) } : f));
    this.wire.send(frames.map((frame) => JSON.stringify(frame, omitDefaults)).join("\n"));
    this.outgoing = [];
  }

  private after(ms: number, act: () => void): void {
    this.timers.push(after(ms, act));
  }

  private receive(read: Read): void {
    const { service } = this;
    const { command } = read;
    this.heartbeat?.received();
    service.note({
      command: command ?? "unknown",
      body: read.body,
      user: this.user?.id,
      endpoint: this.wire.url.href,
      at: Date.now(),
    });

    if (!this.user && command !== "connect") {
      this.end(closing("not_connected", "the first frame of a connection must be connect"));
      return;
    }

    const gate = command && service.gates.get(command);
    if (command === "publish") this.inFlight++;
    if (gate) gate.push(() => this.answer(read));
    else this.answer(read);
  }

  private answer(read: Read): void {
    const { command, id } = read;
    const isWrite = command === "publish" || command === "moderate" || command === "configure";
    if (this.closed && !isWrite) return; // writes already in flight still take effect

    const queuedBefore = this.outgoing.length;
    const reply = this.execute(read);
    if (command === "publish") this.inFlight--;
    if (command && this.service.loses(command)) {
      this.cut();
      return;
    }
    if (!reply || this.closed) return;

    // A client's own message may arrive before or after `published`, so alternate between the two.
    const repliesFirst = (reply.published?.seq ?? 0) % 2 === 1;
    if (repliesFirst && this.outgoing.length > queuedBefore) this.outgoing.splice(queuedBefore, 0, { id, ...reply });
    else this.send({ id, ...reply });
    for (const frame of this.afterReply.splice(0)) this.send(frame);
  }

  private execute({ command, body, invalid }: Read): ServerFrame | undefined {
    if (command === "publish") return publish(this, body, invalid);
    if (invalid) return refusal("malformed", invalid);
    if (!command) return refusal("unsupported", "this server does not support the command");
    const injected = this.service.refusal(command);
    if (injected && "close" in injected) return this.end(injected) as undefined;
    return injected ?? this.handlers[command](body);
  }

  private readonly handlers: Record<Exclude<Command, "publish">, (body: any) => ServerFrame | undefined> = {
    connect: (command) => this.connect(command),
    refresh: ({ token = "" }) => this.refresh(token),
    join: (j) => join(this, j),
    leave: (l) => leave(this, l),
    history: (h) => history(this, h),
    members: (m) => members(this, m),
    moderate: (m) => moderate(this, m),
    configure: (command) => configure(this, command),
    review: (r) => review(this, r),
    sanctions: (s) => sanctions(this, s),
    react: (r) => react(this, r),
    watch_reactions: (w) => watch(this, w),
    ping: () => ({ pong: { time_ms: Date.now() } }),
    heartbeat_ack: () => undefined,
    heartbeat_mode: () => ({ heartbeat_policy: this.heartbeat?.policy ?? {} }),
    heartbeat_trial: () => ({ heartbeat_policy: this.heartbeat?.policy ?? {} }),
  };

  private connect(command: Connect): ServerFrame | undefined {
    const { service } = this;
    const { settings } = service;
    if (this.user) return refusal("already_connected", "this connection has sent connect already; use refresh for a new token");
    if ((command.version ?? 0) > 1)
      return this.end(
        closing("unsupported_version", `protocol version ${command.version} is not supported; use version 1`),
      ) as undefined;

    const claims = this.verify(command.token ?? "", command.resume);
    if ("close" in claims) return this.end(claims) as undefined;
    if ([...service.sessions].filter((s) => s.user?.id === claims.user).length >= settings.connections) {
      return this.end(
        closing("user_connections", "this user has too many connections on this edge; close one first"),
      ) as undefined;
    }

    this.user = { id: claims.user, name: claims.name, profile: claims.profile, tags: claims.tags, readOnly: claims.readOnly };
    this.token = command.token ?? "";
    this.scheduleExpiry(claims);

    if (settings.heartbeat) {
      const silent = () => this.end(closing("heartbeat_timeout", "no answer to the heartbeat"));
      this.heartbeat = startHeartbeat(settings.heartbeat, !!command.heartbeat, (frame) => this.send(frame), silent);
    }

    const session = `s${service.next()}`;
    service.resumes.set(session, claims.user);
    const { outstanding, rooms } = settings;
    const limits = {
      frame_bytes: maxClientFrame,
      message_bytes: maxMessage,
      rooms,
      outstanding,
      history: maxHistory,
      key_window_ms: keyWindow,
      frame_rate: 1000,
      frame_burst: 4000,
    };

    const { href, host } = this.wire.url;
    return {
      connected: {
        session,
        user: claims.user,
        name: claims.name ?? "",
        region: settings.regions?.[href] ?? "local",
        edge: host,
        limits,
        heartbeat: this.heartbeat?.policy ?? {},
        expires_ms: claims.expires ?? 0,
        endpoints: [...(settings.endpoints ?? [])].filter((e) => e !== href),
        resume: session,
        features: ["reply_to", "clear", "clear_hides", "mute_purge", "history_user", "keep_longer", "other_user"],
        time_ms: Date.now(),
      },
    };
  }

  private verify(token: string, resume = ""): Claims | Closing {
    if (new TextEncoder().encode(token).length > maxToken)
      return closing("unauthenticated", `a token has at most ${maxToken} bytes`);
    if (this.service.expiredTokens.has(token)) return closing("token_expired", "the token has expired");
    if (!token) return { user: this.service.resumes.get(resume) ?? `guest-${this.service.next()}` };
    try {
      const claims = this.service.claims(token);
      return claims.expires && claims.expires <= Date.now() ? closing("token_expired", "the token has expired") : claims;
    } catch (error) {
      return closing("unauthenticated", `the token is not accepted: ${error instanceof Error ? error.message : error}`);
    }
  }

  private scheduleExpiry({ expires }: Claims): void {
    for (const timer of this.timers.splice(0)) clearTimeout(timer);
    if (expires) this.after(expires - Date.now(), () => this.end(closing("token_expired", "the token has expired")));
  }

  private refresh(token: string): ServerFrame {
    const claims = this.verify(token);
    if ("close" in claims) return refusal("token_invalid", claims.close.message ?? "");
    if (claims.user !== this.user?.id)
      return refusal("token_invalid", "the new token is for another user; connect again instead", { other_user: true });

    this.token = token;
    const hasOtherRights = `${claims.tags}` !== `${this.user.tags}` || claims.readOnly !== this.user.readOnly;
    this.user = { ...this.user, profile: claims.profile, tags: claims.tags, readOnly: claims.readOnly };
    if (hasOtherRights) for (const room of this.rooms) this.service.tellState(room, claims.user);
    this.scheduleExpiry(claims);
    return { refreshed: { expires_ms: claims.expires ?? 0 } };
  }
}

/** Omits default values, as the real server does. */
function omitDefaults(_: string, value: unknown): unknown {
  return value === 0 || value === "" || value === false || (Array.isArray(value) && !value.length) ? undefined : value;
}
