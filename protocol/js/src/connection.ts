// Keeps the client connected while something needs a connection. Two sessions may overlap, so that a move to another edge
// interrupts nothing. All timed work happens in `tick`.
import type { Author } from "./author.js";
import { Calls } from "./calls.js";
import { userOf } from "./claims.js";
import { type Due, now, Ticker } from "./clock.js";
import { debugLog, describeState, type Log } from "./debug.js";
import { Dialer } from "./dialer.js";
import { type BarrageError, edgeAsksToMove, needsNewToken, refusal, rulesOutToken, temporary, warn } from "./errors.js";
import { defaultWebSocket } from "./socket.js";
import { Heartbeat } from "./heartbeat.js";
import type { Link, OpenRoom } from "./link.js";
import { Outbox } from "./publish.js";
import type { Frame } from "./read.js";
import { ServerClock } from "./server-clock.js";
import { Session } from "./session.js";
import { StallDetector } from "./stall.js";
import { moveTimeout } from "./times.js";
import { Tokens } from "./token.js";
import type { ClientOptions, ConnectionState } from "./types.js";

const protocolVersion = 1;

export class Connection implements Link {
  state: ConnectionState = { phase: "idle" };
  endedBy?: BarrageError;
  session?: Session;
  oldSession?: Session;
  author: Author = {};
  isSignedOut = false;
  /** The application has called `reconnect()`, and neither a connection nor a sign-out has followed yet. */
  private userMayChange = false;
  /** The user of the latest attempt's token, unless an edge has refused it, or `reconnect()` was called since. */
  tokenUser?: string;
  /** The resume token, which lets the next connection continue as this client. */
  resume?: string;
  readonly log?: Log;
  readonly rooms = new Map<string, OpenRoom>();
  readonly outbox = new Outbox(this);
  readonly calls = new Calls(this);
  readonly serverClock = new ServerClock();
  private readonly heartbeat = new Heartbeat();
  private readonly stalls = new StallDetector();
  private readonly ticker = new Ticker((due) => this.work(due));
  readonly tokens: Tokens;
  private readonly dialer: Dialer;
  /** The server's wall-clock time minus the monotonic clock. */
  private clockOffset?: number;

  constructor(
    private readonly options: ClientOptions,
    private readonly stateChanged: (state: ConnectionState) => void,
  ) {
    this.log = debugLog(options.debug);
    this.tokens = new Tokens(options.token, () => this.time());
    this.tokenUser = this.fixedUser;
    this.dialer = new Dialer(options, {
      newAttempt: () => this.newAttempt(),
      tick: () => this.tick(),
      open: (session, endpoint) => this.open(session, endpoint),
      timeoutError: ({ endpoint }) =>
        this.tokens.pending
          ? temporary("token_failed", "The token function timed out")
          : temporary("unreachable", `${endpoint || options.discover} did not respond in time`),
    });
  }

  get actingUser(): string | undefined {
    return this.author.user ?? undefined;
  }

  time(): number {
    return this.clockOffset === undefined ? Date.now() : now() + this.clockOffset;
  }

  tick(): void {
    this.ticker.run();
  }

  wake(): void {
    this.session?.ping();
    this.dialer.wake();
    this.tick();
  }

  background(hidden: boolean): void {
    this.heartbeat.setBackground(this.session, hidden);
  }

  offline(): void {
    this.heartbeat.networkChanged();
    this.wake();
  }

  suspend(): void {
    if (this.endedBy) return;
    this.dialer.suspend();
    this.stop({ phase: "idle" });
  }

  /** Replaces the connection even if it still works, because its heartbeat would keep adapting to the previous network. */
  changeNetwork(): void {
    this.heartbeat.networkChanged();
    if (this.endedBy || this.state.phase === "idle") return;

    this.ticker.defer(() => {
      this.dialer.endAttempts();
      this.dialer.wake();

      const { session } = this;
      if (!session) return;
      this.stop({ phase: "connecting" });
      this.heartbeat.broken = session; // the close frame may not reach the edge any more
    });
    this.tick();
  }

  reconnect(): void {
    if (this.endedBy?.code === "closed") return;

    // Only what the application does from now on belongs to whoever connects next.
    this.nextAuthor();

    this.endedBy = undefined;
    this.tokenUser = this.fixedUser;
    this.userMayChange = true;

    this.stop({ phase: "connecting" });
    // This tells the token function not to return its cached token.
    this.tokens.refused = true;
    this.dialer.restart();

    for (const room of this.rooms.values()) room.restarted();
    this.tick();
  }

  /** Stops the client until `reconnect`. */
  fail(error: BarrageError): void {
    if (error.code === "closed") this.dialer.close();
    if (this.endedBy) return;

    this.endedBy = error;
    this.stop({ phase: "closed", error });
    this.outbox.fail(error);
    this.calls.fail(error);

    const hasUserLeft = error.code === "token_refused";
    if (hasUserLeft) this.nextAuthor();
    if (hasUserLeft || this.userMayHaveLeft) this.signOut();

    for (const room of this.rooms.values()) room.ended(error);
    this.tick();

    if (error.code !== "closed") warn(error);
  }

  /** The user of a token that cannot change. It is known even if no attempt gets as far as reading the token. */
  private get fixedUser(): string | undefined {
    const { token } = this.options;
    return typeof token === "string" ? userOf(token) : undefined;
  }

  /** Somebody else may have the device from now on. This is the last chance to name the previous author. */
  private nextAuthor(): void {
    this.author.user ??= this.tokenUser ?? null;
    this.author = {};
    this.authorChanged();
  }

  private authorChanged(): void {
    this.outbox.checkAuthors();
    this.calls.checkAuthors();
    for (const room of this.rooms.values()) room.authorChanged();
  }

  private setTokenUser(user?: string): void {
    const isAnotherUser = this.tokenUser !== undefined && this.tokenUser !== user;
    if (isAnotherUser && this.actingUser === undefined) this.nextAuthor();
    this.tokenUser = user;
  }

  private get userMayHaveLeft(): boolean {
    return this.userMayChange && !(this.tokenUser && this.tokenUser === this.state.user);
  }

  private signOut(): void {
    this.userMayChange = false;
    this.isSignedOut = true;
    for (const room of this.rooms.values()) room.signedOut();
  }

  /** The body of `tick`. `due(time)` reports whether a time has passed, and otherwise schedules a tick for it. */
  private work(due: Due): void {
    if (this.endedBy) return;

    this.finishMove(due);
    this.outbox.flush(due);
    this.calls.flush(due);

    const isInUse = this.rooms.size > 0 || this.outbox.pending.size > 0 || this.calls.size > 0 || this.session?.waitingSince;
    if (!isInUse) {
      if (this.state.phase !== "idle") this.stop({ phase: "idle" });
      return;
    }

    this.session?.checkSilence(due, this.heartbeat.policy);
    if (this.session) this.stalls.check(due, this.session, this.heartbeat.background);
    if (this.session && due(this.tokens.renewAt)) this.renewToken(this.session);
    this.tokens.checkRenewal(due);
    if (!this.endedBy) this.dialer.check(due, this.session);
  }

  /** Closes the previous session once it has no replies outstanding, or will not send them. */
  private finishMove(due: Due): void {
    const { session, oldSession: old } = this;
    if (!session || !old) return;

    const hasAllReplies = !old.waitingSince;
    const seemsDead = old.pingedAt || old.stall;
    if (hasAllReplies || seemsDead || due(session.startedAt + moveTimeout)) old.end();
  }

  private async renewToken(session: Session): Promise<void> {
    try {
      const renewed = await this.tokens.renew(session);
      if (renewed) for (const room of this.rooms.values()) room.tokenRenewed();
    } catch (error) {
      this.fail(error as BarrageError);
    }
    this.tick();
  }

  private newAttempt(): Session {
    if (!this.session) this.setState({ phase: "connecting", error: this.state.error });
    return new Session({
      log: this.log,
      // Joins directly behind `connect` save a round trip. An attempt that competes with another attempt or with a session waits
      // instead: it may not be needed, and the positions may still advance.
      opened: (session) => {
        if (!this.session && !this.dialer.slower.length) for (const room of this.rooms.values()) room.connecting(session);
      },
      receive: (session, frame) => this.receive(session, frame),
      ended: (session, error, hint) => this.ended(session, error, hint),
    });
  }

  private async open(session: Session, endpoint: string): Promise<void> {
    const token = await this.tokens.get();
    if (!session.endedAt) this.setTokenUser(userOf(token));

    session.open(this.options.WebSocket ?? defaultWebSocket(), endpoint, {
      token,
      client: `barrage-js/1.0 ${this.options.app ?? ""}`.trim(),
      resume: this.resume,
      version: protocolVersion,
      heartbeat: this.heartbeat.hello(this.session),
      if_cut_off: this.session ? "refuse" : "accept",
    });
    this.tick();
  }

  private receive(session: Session, frame: Frame): void {
    const roomPush =
      frame.batch ?? frame.gap ?? frame.presence ?? frame.room ?? frame.sanction ?? frame.denied ?? frame.reactions;
    if (frame.close) {
      session.end(refusal(frame.close), frame.close.reconnect);
    } else if (frame.connected && !session.hello) {
      this.accept(session, frame.connected);
    } else if (frame.features) {
      this.changeFeatures(session, frame.features.features ?? []);
    } else if (frame.reconnect) {
      session.leaving = "asked";
      this.failed(session, edgeAsksToMove(), frame.reconnect);
    } else if (!roomPush) {
      this.serverClock.set(frame.pong?.time);
      this.heartbeat.listen(session, frame);
    } else if (session === this.session) {
      // Pushes on the old session are dropped, because the rooms resume from their positions on the new one.
      this.rooms.get(roomPush.room ?? "")?.receive(frame);
    }

    // A busy client needs a deadline for its stall check. A frame on a stalled session lets the dialer end its
    // attempts.
    const becameBusy = frame.batch && this.stalls.batch();
    if (becameBusy || session === this.dialer.stalled) this.tick();
  }

  /** The cluster's level has changed. */
  private changeFeatures(session: Session, features: string[]): void {
    if (session.hello) session.hello.features = features;
    if (session === this.session) this.setState({ phase: "online", features });
  }

  /** Switches to a new session and rejoins the rooms on it. The old session stays open for its outstanding replies. */
  private accept(session: Session, connected: NonNullable<Frame["connected"]>): void {
    const { user = "", name = user, region, edge, features = [] } = connected;
    session.hello = connected;
    session.startedAt = now();

    this.dialer.succeeded(session, connected);
    this.clockOffset = (connected.time ?? Date.now()) - now();
    this.serverClock.set(connected.time);
    this.tokens.accepted(connected.expires);
    this.heartbeat.connected(session);

    this.resume = connected.resume;
    this.userMayChange = false;
    this.isSignedOut = false;

    if (this.actingUser === undefined) this.author.user = user;
    else if (this.actingUser !== user) this.author = { user };
    this.authorChanged();

    if (this.session) this.dialer.disconnected(this.session);
    this.oldSession?.end();
    this.oldSession = this.session;
    this.session = session;

    this.setState({ phase: "online", user, name, region, edge, endpoint: session.endpoint, features });
    for (const room of this.rooms.values()) room.connected();
    this.tick();
  }

  /**
   * Handles the end of the old session, the current one, or a connection attempt. `error` is absent if the client
   * itself has ended it.
   */
  private ended(session: Session, error?: BarrageError, hint?: Frame["reconnect"]): void {
    if (session === this.oldSession) {
      this.oldSession = undefined;
    } else if (session === this.session) {
      this.disconnected(session, error);
      if (error) this.failed(session, error, hint);
    } else if (error) {
      if (this.dialer.attemptEnded(session, error)) this.failed(session, error, hint);
      else this.tick();
    }
  }

  private disconnected(session: Session, error?: BarrageError): void {
    this.session = undefined;
    // An error without a status did not come from the server, so the connection itself broke.
    this.heartbeat.broken = error && !error.status ? session : undefined;
    this.dialer.disconnected(session);
    for (const room of this.rooms.values()) room.disconnected();
    this.oldSession?.end(); // the rooms have left the old session and cannot return to it
  }

  /** After a session or an attempt has failed, plans the next attempt or gives up. */
  private failed(session: Session, error: BarrageError, hint?: Frame["reconnect"]): void {
    // The token of a renewal was of no use on a new connection either, so the client stays.
    if (this.session?.leaving === "token" && rulesOutToken(error)) {
      this.session.leaving = undefined;
      this.dialer.endAttempts();
      this.tokens.retryRenewal(error);
      return this.tick();
    }

    const delay = this.dialer.failed(session, error, !!this.session, hint);
    this.tokens.drop();
    this.tokens.refused ||= needsNewToken(error);
    if (rulesOutToken(error)) this.tokenUser = undefined;

    if (!this.session) {
      const cannotRenew = needsNewToken(error) && typeof this.options.token === "string";
      if (!error.temporary || cannotRenew) return this.fail(error);

      const isFirstAttempt = !this.state.endpoint && this.dialer.failures === 1;
      if (isFirstAttempt) warn(error);
      this.setState({ phase: "waiting", error, retryAt: Date.now() + delay });
      if (this.userMayHaveLeft) this.signOut();
    }
    this.tick();
  }

  private stop(state: ConnectionState): void {
    this.ticker.defer(() => {
      this.dialer.endAttempts();
      this.tokens.drop();
      this.session?.end();
      this.setState(state);
    });
  }

  private setState(state: ConnectionState): void {
    this.state = { ...this.state, error: undefined, retryAt: undefined, ...state };
    this.log?.(`client: ${describeState(this.state)}`);
    this.stateChanged(this.state);
  }
}
