// A track loads segments over HTTP. Each answer names the last seq that it includes, and the room's stream is read from the
// lowest of these, so nothing is lost between the two. Without the stream, segments are loaded again every minute.
// A shared answer may lack the user's own comments, so a track with a client requests those separately.
import { checkEvent, checkString, unknownField } from "../check.js";
import { clientToken, type HasToken } from "../client-token.js";
import { now } from "../clock.js";
import { BarrageError, temporary, warn } from "../errors.js";
import { events } from "../events.js";
import { maxPosition, maxSegment } from "../limits.js";
import { allUsers } from "../room/retractions.js";
import type { Danmaku, Gap, Message, PublishOptions, Room } from "../types.js";
import { authorOf, Comments, commentOf, segmentLength, segmentOf } from "./comments.js";
import { TrackRoutes } from "./http.js";
import type { CommentDraft, Counts, Track, TrackComment, TrackEvents, TrackOptions } from "./types.js";

const defaultMax = 1000;
const defaultStep = 10_000;

/** How many milliseconds before its start a segment is loaded. */
const lookAhead = 20_000;

/** The longest that a cache keeps an answer, in milliseconds. */
const cacheTime = 60_000;

/** Milliseconds until a request is repeated after a temporary error, before jitter. */
const retryDelay = 2000;

/** The most messages to stream within `cacheTime`. More suggest a bulk import, which is cheaper to load as segments. */
const maxStreamed = 10_000;

interface Answer {
  epoch: string;
  head: number;
  /** How many comments the segment has. If they exceed the requested maximum, the server thins them out. */
  total: number;
  /** The seqs of removed comments. Only a thinned answer has them. */
  removed?: number[];
  comments: (Omit<Danmaku, "at"> & { seq: number; at_ms: number; text: string; author: string })[];
}

/** The route for the comments that all viewers share, or for those of the user. */
type Route = "comments" | "own";

interface Segment {
  loading?: Promise<void>;
  /** When to load it again. Infinity while the stream keeps it up to date. */
  expires: number;
}

/** Opens the comments of a video. Nothing is loaded until an adapter is attached, or `load` is called. */
export function openTrack(name: string, options: TrackOptions): Track {
  checkString("name", name);
  checkString("url", options?.url);
  const problem = unknownField("the track's options", options, ["url", "client", "roomOptions", "token", "max"]);
  if (problem) warn(new BarrageError("bad_argument", problem));

  const { max = defaultMax } = options;
  if (!Number.isInteger(max) || max < 1 || max > maxSegment) {
    throw new BarrageError("bad_argument", `"max" must be a whole number from 1 to ${maxSegment}, but is ${max}`);
  }
  return new OpenTrack(name, options, max);
}

class OpenTrack implements Track {
  readonly room?: Room;
  private readonly events = events<TrackEvents>();
  private readonly comments = new Comments((comment) => this.events.emit("remove", comment));
  private readonly segments = { comments: new Map<number, Segment>(), own: new Map<number, Segment>() };
  private readonly routes: Record<Route, TrackRoutes>;
  private readonly clientToken: () => string;
  /** False once the server has said that it lacks the route for the user's own comments. */
  private servesOwn = true;
  /** Empty until the room exists. */
  private epoch = "";
  /** Set while the room's stream is read. It began after the seq `since`. */
  private stream?: { since: number; controller: AbortController };
  /** Epochs that have ended. A cache may still have their answers. */
  private readonly pastEpochs = new Set<string>();
  private lastWarning = "";
  private closed = false;

  constructor(
    readonly name: string,
    options: TrackOptions,
    private readonly max: number,
  ) {
    this.clientToken = (options.client as HasToken | undefined)?.[clientToken] ?? (() => "");
    this.routes = {
      comments: new TrackRoutes(name, options),
      own: new TrackRoutes(name, { url: options.url, token: this.clientToken }),
    };

    this.room = options.client?.room(name, options.roomOptions ?? { recent: 0 });
    // Deletion is also handled here, because the stream may be stopped when the notice arrives, for example after a gap.
    this.room?.on("purge", ({ user, seq }) => {
      if (user === allUsers) this.comments.deleteBefore(seq);
    });

    // Answers over HTTP do not pass the room, so the track hides ignored users itself.
    const hideIgnored = () => {
      const users = options.client?.ignored.filter((user) => this.room?.hides(user)) ?? [];
      const lacksComments = this.comments.hide(new Set(users.map((user) => authorOf(name, user))));
      if (lacksComments) this.stopStream(0);
    };
    hideIgnored();
    this.room?.on("hide", hideIgnored);

    // The previous user's comments may be shadowed. Those that are not come back with the segments.
    this.room?.on("reset", ({ reason }) => {
      if (reason !== "user") return;
      this.segments.own.clear();
      this.comments.remove(({ own }) => own);
      this.stopStream(0);
    });

    // The stream has missed what was written while the room was lost, so the segments are loaded again.
    let wasLost = false;
    this.room?.on("state", ({ phase }) => {
      if (phase === "joined" && wasLost) this.stopStream(0);
      if (phase === "joined" || phase === "lost") wasLost = phase === "lost";
      // The user's own comments can be loaded only while the room is joined, so earlier segments may still lack them.
      for (const index of this.segments.comments.keys()) if (!this.segments.own.has(index)) this.loadOwn(index);
    });
  }

  on<K extends keyof TrackEvents>(event: K, call: (value: TrackEvents[K]) => void) {
    checkEvent(event, ["remove", "error"]);
    return this.events.on(event, call);
  }

  async load(at: number): Promise<void> {
    if (this.closed || !(at >= 0 && at <= maxPosition)) return;
    const indexes = [at, Math.min(at + lookAhead, maxPosition)].map(segmentOf);
    await Promise.all(indexes.flatMap((index) => [this.loadSegment("comments", index), this.loadOwn(index)]));
  }

  between(from: number, to: number): TrackComment[] {
    return this.comments.between(from, to);
  }

  async send({ text, ...danmaku }: CommentDraft, options?: PublishOptions): Promise<TrackComment> {
    if (this.closed) throw new BarrageError("closed", "The track was closed", { hint: "Call openTrack() again." });
    if (!this.room) {
      throw new BarrageError("forbidden", "Sign in to send comments", { hint: "Pass a client to openTrack()." });
    }

    const ack = await this.room.publish({ text, danmaku }, options);
    // A sample of a busy room may leave the comment out.
    const comment = commentOf(ack.seq, ack.text, { ...danmaku, at: Math.round(danmaku.at) }, this.ownAuthor(), true);
    this.comments.add(comment);
    return comment;
  }

  async counts(step = defaultStep, to?: number): Promise<Counts> {
    const end = to === undefined || to > maxPosition ? "" : `&to_ms=${Math.ceil(to)}`;
    const { counts, total } = await this.routes.comments.get<Counts>(`counts?step_ms=${step}${end}`);
    return { counts, step, total };
  }

  close(): void {
    this.closed = true;
    this.stopStream(0);
    for (const routes of Object.values(this.routes)) routes.abort();
    this.room?.leave();
  }

  private get loadsOwn(): boolean {
    return this.servesOwn && !this.closed && this.room?.state.phase === "joined" && this.clientToken() !== "";
  }

  private loadOwn(index: number): Promise<void> | undefined {
    return this.loadsOwn ? this.loadSegment("own", index) : undefined;
  }

  private loadSegment(route: Route, index: number): Promise<void> | undefined {
    const segment = this.segments[route].get(index) ?? { expires: -Infinity };
    this.segments[route].set(index, segment);
    if (segment.loading || now() < segment.expires) return segment.loading;

    const from = index * segmentLength;
    segment.loading = this.routes[route]
      .get<Answer>(`${route}?from_ms=${from}&to_ms=${from + segmentLength}&max=${this.max}`)
      .then((answer) => {
        const isForPreviousUser = this.segments[route].get(index) !== segment;
        if (this.closed || isForPreviousUser) return;
        this.takeAnswer(route, index, answer);
        segment.expires = this.stream ? Infinity : now() + cacheTime;
      })
      .catch((error: BarrageError) => {
        segment.expires = now() + (error.temporary ? retryDelay * (1 + Math.random()) : cacheTime);
        if (route === "own" && error.code === "not_found") this.servesOwn = false;
        else this.report(error);
      })
      .finally(() => {
        segment.loading = undefined;
      });
    return segment.loading;
  }

  /** Merges the HTTP answer for the segment `index` into the known comments, and starts the stream if necessary. */
  private takeAnswer(route: Route, index: number, { epoch, head, total, comments, removed = [] }: Answer): void {
    if (this.pastEpochs.has(epoch)) throw temporary("unavailable", `A cache still has the deleted track ${this.name}`);
    this.enterEpoch(epoch);

    const listed = new Set(comments.map(({ seq }) => seq));
    // An answer covers the seqs up to its head. Once the server has dropped a deleted track, answers have no epoch or
    // head. Without a room, no notice of the deletion arrives, so such an answer is taken to cover all seqs.
    const upTo = epoch || this.room ? head : Infinity;
    // The shared route covers the user's comments only if those are not loaded separately.
    const isOfRoute = (own: boolean) => (route === "own" ? own : !(own && this.loadsOwn));
    const missing = ({ seq, at, own }: TrackComment) =>
      segmentOf(at) === index && seq <= upTo && !listed.has(seq) && isOfRoute(own);

    // A complete answer proves that a missing comment was removed. A thinned one proves that only for those that it names.
    for (const seq of removed) this.comments.retract(seq);
    const isThinned = total > comments.length;
    if (isThinned) this.comments.forget(index, (comment) => missing(comment) && !comment.own);
    else this.comments.remove(missing);

    const ownAuthor = this.ownAuthor();
    for (const { seq, at_ms: at, text, author, ...style } of comments) {
      this.comments.add(commentOf(seq, text, { ...style, at }, author, author === ownAuthor));
    }

    // Start the stream at the answer's head. If a cached answer is older than the stream's start, restart it from
    // there.
    if (this.room && head < (this.stream?.since ?? Infinity)) this.readStream(this.room, head);
  }

  private async readStream(room: Room, since: number): Promise<void> {
    this.stream?.controller.abort();
    const controller = new AbortController();
    this.stream = { since, controller };

    // Arrivals are counted in windows of `cacheTime`, to enforce `maxStreamed`.
    let count = 0;
    let countUntil = -Infinity;
    try {
      for await (const { message, gap } of room.stream({ since: { epoch: this.epoch, seq: since }, signal: controller.signal })) {
        if (now() > countUntil) {
          count = 0;
          countUntil = now() + cacheTime;
        }
        count++;

        if (count > maxStreamed) this.stopStream(cacheTime);
        else if (gap) this.takeGap(gap);
        else this.takeMessage(message);
      }
    } catch (error) {
      if (controller.signal.aborted) return;
      this.stopStream(cacheTime);
      this.report(error as BarrageError);
    }
  }

  private takeMessage({ seq, sender, text, danmaku, retracts, purge, gone, shadow }: Message): void {
    const own = sender === this.room?.state.user;
    if (purge === allUsers) this.comments.deleteBefore(seq);
    else if (purge) this.comments.purge(authorOf(this.name, purge), seq);

    if (retracts) this.comments.retract(retracts);
    else if (gone === "retracted") this.comments.retract(seq);
    else if (danmaku && !gone && (own || !shadow)) {
      const segmentLimit = own ? Infinity : 2 * this.max;
      this.comments.add(commentOf(seq, text, danmaku, authorOf(this.name, sender), own), segmentLimit);
    }
  }

  private takeGap({ reason, epoch }: Gap): void {
    if (reason === "epoch") this.enterEpoch(epoch);
    else if (reason !== "merged") this.stopStream(cacheTime); // a gap may hide retractions, unless it comes from sampling
  }

  /** The room was created, or deleted and created again. */
  private enterEpoch(epoch: string): void {
    if (!epoch || epoch === this.epoch) return;
    if (this.epoch) {
      this.pastEpochs.add(this.epoch);
      this.comments.clear();
      this.stopStream(0);
    }
    this.epoch = epoch;
  }

  /** Segments are loaded again after `delay` milliseconds, and the first answer starts the stream again. */
  private stopStream(delay: number): void {
    this.stream?.controller.abort();
    this.stream = undefined;
    for (const segment of [...this.segments.comments.values(), ...this.segments.own.values()])
      segment.expires = Math.min(segment.expires, now() + delay);
  }

  private ownAuthor(): string {
    const user = this.room?.state.user;
    return user === undefined ? "" : authorOf(this.name, user);
  }

  private report(error: BarrageError): void {
    if (this.closed) return;
    if (error.message !== this.lastWarning) warn(error);
    this.lastWarning = error.message;
    this.events.emit("error", error);
  }
}
