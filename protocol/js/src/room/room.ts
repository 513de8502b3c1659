// A room, shared by all its handles. It passes what the edge sends on to the state and the view.
import type { Connection } from "../connection.js";
import { describeState } from "../debug.js";
import { BarrageError, sanctionOf, temporary } from "../errors.js";
import { events } from "../events.js";
import type * as wire from "../frames.js";
import { haveSameMembers, type IgnoreList } from "../ignored.js";
import { maxRecent } from "../limits.js";
import type { OpenRoom } from "../link.js";
import type { Frame, Read } from "../read.js";
import type { Session } from "../session.js";
import { maxRejoinDelay } from "../times.js";
import type { Ack, Draft, Gap, PublishOptions, RoomEvents, RoomOptions, RoomState } from "../types.js";
import { History } from "./history.js";
import { type Member, Membership } from "./membership.js";
import { type Decode, membersOf, safely } from "./message.js";
import { Pager } from "./pager.js";
import { type Position, positionAfter, Receiver, startOf } from "./position.js";
import { Publisher } from "./publisher.js";
import { type Rights, rightsAfterMute, rightsAfterPush, rightsAtJoin, seesShadows, stateOf } from "./rights.js";
import { banOf, changeState, initialState, outside, rulesOf } from "./state.js";
import type { Received } from "./stream.js";
import { mayHideRetractions, View } from "./view.js";
import { Viewer } from "./viewer.js";

const defaultRecent = 50;
const defaultKeep = 200;

/** Events that applications do not see: `received` feeds `room.stream()`, and `push` feeds add-ons such as reactions. */
interface InternalEvents<T> {
  received: Received<T>;
  push: Frame;
}

export class SharedRoom<T> implements OpenRoom, Member {
  state: RoomState;
  handles = 0;
  /** Closes the room after its last handle. */
  lingerTimer?: ReturnType<typeof setTimeout>;
  receiver?: Receiver<T>;
  readonly events = events<RoomEvents<T> & InternalEvents<T>>();
  private readonly recent: number;
  readonly history: History<T>;
  readonly view: View<T>;
  readonly pager: Pager<T>;
  readonly membership: Membership;
  private readonly publisher: Publisher<T>;
  private readonly decode: Decode<T>;
  private rights?: Rights;
  private viewer = new Viewer();
  private muteTimer?: ReturnType<typeof setTimeout>;
  /** The room is lost, but the next join will have a new token. */
  expectsNewToken = false;
  /** `signedOut` has concealed the list since the last join. */
  private wasConcealed = false;

  constructor(
    readonly connection: Connection,
    private readonly ignored: IgnoreList,
    readonly name: string,
    readonly options: RoomOptions<T>,
  ) {
    this.state = { ...initialState, user: connection.actingUser };
    this.recent = Math.min(options.recent ?? defaultRecent, maxRecent);
    this.decode = safely(options.decode);

    this.history = new History(connection.calls, name, this.decode, (messages) => this.noteOwn(messages));
    this.membership = new Membership(connection, name, this);
    this.view = new View<T>({
      link: connection,
      keep: options.keep ?? defaultKeep,
      decode: this.decode,
      emit: this.events.emit as never,
      counted: () => this.setState({ paused: this.view.list.lines.paused, unseen: this.view.list.lines.unseen }),
      purged: () => this.pager.fillSoon(),
      missed: () => this.pager.recheck(),
    });

    this.publisher = new Publisher(connection.outbox, name, this.view.list);
    const received = () => (this.membership.isJoined ? this.receiver?.position.seq : undefined);
    this.pager = new Pager(connection, this.history, this.view, this.recent, received, () => this.state.can.history);
    this.view.hiddenUsers = ignored.hiddenIn(this.state);
  }

  open(): void {
    this.connection.rooms.set(this.name, this);
    this.authorChanged();
    this.publisher.open();
    if (this.connection.endedBy) this.ended(this.connection.endedBy);
    this.membership.join();
    this.connection.tick();
  }

  close(): void {
    if (this.connection.rooms.get(this.name) === this) this.connection.rooms.delete(this.name);
    this.membership.close(new BarrageError("not_joined", `The room ${this.name} was left`));
    this.view.delayer?.stop();
    this.stopTimers();
  }

  publish(message: string | Draft, options: PublishOptions): Promise<Ack> {
    // A lost room refuses publishes, since the user could not see any replies.
    const refusal = this.state.phase === "lost" && !this.expectsNewToken ? this.state.error : undefined;
    return this.publisher.publish(message, options, { refusal, epoch: this.epoch });
  }

  /** The epoch of the messages that the application has received. Undefined before the first one is known. */
  get epoch(): string | undefined {
    return this.view.list.epoch || undefined;
  }

  connecting(attempt: Session): void {
    // After `reconnect()` the user is likely to change, and then the position is of no use.
    if (!this.expectsNewToken) this.membership.join(attempt);
  }

  connected(): void {
    // For a read-only user, the reply to the join decides.
    const startsAgain = this.hasNewUser && !(this.receiver && this.viewer.readOnly);
    if (startsAgain) this.changeUser();
    this.membership.connected(startsAgain);
  }

  continuesWith(reply: Read<wire.Joined>): boolean {
    if (!this.hasNewUser) return true;

    const mayPass = this.viewer.mayPassTo(rightsAtJoin(reply));
    if (!mayPass) this.changeUser();
    return mayPass;
  }

  disconnected(): void {
    if (this.state.phase === "joined") this.setState({ phase: "away" });
  }

  tokenRenewed(): void {
    if (this.state.phase === "lost") this.membership.join();
  }

  restarted(): void {
    this.expectsNewToken = true;
  }

  authorChanged(): void {
    this.view.list.lines.setReader(this.connection.author);
  }

  /**
   * Conceals what the user has seen and written. It is kept in case the user returns, because history has no unsent messages,
   * and not every user may read it.
   */
  signedOut(): void {
    // No reply to a join has said whether the list may pass to the last connection's user.
    if (this.hasNewUser) this.changeUser();

    const { receiver, wasConcealed } = this;
    this.wasConcealed = true;
    this.view.conceal(receiver?.position);

    this.setRights(undefined, outside);
    if (receiver && !wasConcealed) this.view.reportReset("user");
  }

  /** Also called when the user or the rights change, since they decide whom the room hides. */
  ignoredChanged(): void {
    const { view } = this;
    const users = this.ignored.hiddenIn(this.state);
    if (haveSameMembers(users, view.hiddenUsers)) return;

    const { hasLostLines, lacksLines } = view.hideUsers(users);
    if (hasLostLines) this.pager.fillSoon(0);
    if (lacksLines && this.state.can.history) this.pager.recheck(0);
  }

  ended(error: BarrageError): void {
    this.membership.lose(error);
  }

  receive(frame: Frame): void {
    const { receiver, rights } = this;
    // Ignore frames that are left over from before the room was left and opened again.
    if (!receiver || !rights || !this.membership.isJoined) return;

    const after = receiver.position;
    if (frame.batch) this.deliver({ after, arrivals: receiver.batch(frame.batch) });
    else if (frame.gap) this.deliver({ after, arrivals: receiver.gap(frame.gap) });
    else if (frame.room) this.setRights(rightsAfterPush(rights, frame.room), rulesOf(frame.room));
    else if (frame.sanction) this.sanctioned(frame.sanction, rights);
    else if (frame.denied) this.denied(frame.denied);
    else if (frame.presence) {
      const { members = 0, joined, left } = frame.presence;
      this.setState({ members });
      this.events.emit("presence", { members, joined: membersOf(joined), left: membersOf(left) });
    } else this.events.emit("push", frame);
  }

  /** `rewind` means that the server has lost messages that this client has seen, so the join cannot resume its position. */
  joinRequest(rewind: boolean): wire.Join {
    const since = rewind ? undefined : this.receiver?.position;
    const { deliverRate } = this.options;
    const recent = rewind ? maxRecent : this.recent;
    return {
      room: this.name,
      recent,
      epoch: since?.epoch,
      since: since?.seq,
      samples: deliverRate !== 0,
      deliver_rate: deliverRate,
    };
  }

  joined(reply: Read<wire.Joined>, rewound: boolean): void {
    const since = rewound ? undefined : this.receiver?.position;
    const isFirst = !this.receiver;
    this.wasConcealed = false;

    const state = {
      phase: "joined",
      error: undefined,
      members: reply.members ?? 0,
      ...rulesOf(reply.state, reply.rights),
    } as const;
    this.setRights(rightsAtJoin(reply, this.rights), state);
    this.events.emit("push", { joined: reply });

    const receiver = this.receiver ?? this.startAfter(startOf(reply));
    if (rewound) this.rewind(receiver, reply);
    this.expectsNewToken = false;

    const after = receiver.position;
    const arrivals = receiver.joined(reply, since, this.options.deliverRate !== 0);
    this.deliver({ after, arrivals, rewound });
    const hasOlder = after.seq >= (reply.first ?? 1);
    if (isFirst && hasOlder && this.state.can.history && !this.view.delayer) this.pager.fill();
  }

  delayed(error: BarrageError): void {
    if (this.state.phase !== "lost") this.setState({ error });
  }

  lost(error: BarrageError): void {
    if (this.hasNewUser) this.changeUser();
    this.expectsNewToken = false;
    this.setRights(undefined, { ...outside, phase: "lost", error, sanction: banOf(error, this.state.sanction) });
    this.stopTimers();
    this.wakeStreams();
  }

  wakeStreams(): void {
    this.events.emit("received", { arrivals: [] });
  }

  setState(changes: Partial<RoomState>): void {
    const previousState = this.state;
    this.state = changeState(previousState, changes);
    if (this.state === previousState) return;

    if (changes.phase) this.connection.log?.(`room ${this.name}: ${describeState(this.state)}`);
    this.events.emit("state", this.state);
  }

  /** The connection has another user than the one whose messages the room shows. */
  private get hasNewUser(): boolean {
    return this.state.user !== undefined && this.state.user !== this.connection.state.user;
  }

  /** A user's own message may be shadowed, and the user is not told. */
  private noteOwn(messages: readonly ({ sender?: string } | undefined)[]): void {
    if (messages.some((message) => message && message.sender === this.state.user)) this.viewer.readOnly = false;
  }

  private startAfter(position: Position): Receiver<T> {
    this.receiver = new Receiver(position, this.decode, (problem) =>
      this.connection.session?.end(temporary("internal", `In room ${this.name}, ${problem}`)),
    );
    this.view.restart(position);
    return this.receiver;
  }

  private rewind(receiver: Receiver<T>, { head = 0 }: Read<wire.Joined>): void {
    receiver.position = { ...receiver.position, seq: Math.min(receiver.position.seq, head) };
    this.view.rewind(receiver.position.seq);
  }

  private deliver(received: Received<T>): void {
    const { arrivals } = received;
    this.noteOwn(arrivals.map(({ message }) => message));
    for (const { gap } of arrivals) if (gap && mayHideRetractions(gap.reason)) this.checkGap(gap);
    this.view.receive(arrivals.map((arrival) => ({ ...arrival, live: !!this.receiver?.isLive(positionAfter(arrival)) })));

    // Any of the missed messages may retract a concealed line, so those return only after the last of them.
    if (this.receiver?.isCaughtUp && !this.wasConcealed) this.view.list.reveal();
    this.events.emit("received", received);
  }

  /** A gap may hide retractions. They are looked for now, because with `follow` the view gets the gap only later. */
  private checkGap(gap: Gap): void {
    const isReadable = gap.reason !== "trimmed" && this.state.can.history;
    if (!isReadable) return this.view.abandon(gap.last ?? 0);

    this.view.doubt(gap);
    this.pager.recheck();
  }

  private denied({ key = "", reason = "" }): void {
    this.view.list.denied(key, new BarrageError("blocked", `The message was denied${reason && `: ${reason}`}`));
    this.events.emit("denied", { key, reason });
  }

  private sanctioned(push: Read<wire.Sanction>, rights: Rights): void {
    const sanction = sanctionOf(push);
    this.events.emit("sanction", sanction);
    if (sanction.action !== "ban") return this.setRights(rightsAfterMute(rights, sanction));

    // The error is the one that a join would get now.
    const hasNoRights = sanction.byRights && !sanction.until;
    this.membership.lose(
      hasNoRights ? new BarrageError("forbidden", sanction.reason) : new BarrageError("banned", sanction.reason, { sanction }),
    );
  }

  /** `more` are changes of the state that belong to the same event. */
  private setRights(rights: Rights | undefined, more?: Partial<RoomState>): void {
    this.rights = rights;
    if (rights) this.viewer.sawRights(rights);
    this.setState({ user: this.connection.state.user, ...(rights && stateOf(rights)), ...more });
    this.view.list.signUnsent();
    this.ignoredChanged();
    this.watchMute();
    if (rights) this.pager.resume();

    // Other users' shadowed messages must appear or disappear with the moderator's role.
    const { view } = this;
    if (view.seesShadows === seesShadows(rights)) return;
    view.seesShadows = seesShadows(rights);
    if (!this.receiver) return;

    // Discard the pages of history that were requested with the previous role.
    view.version++;
    if (view.seesShadows) {
      this.pager.recheck(0);
      view.delayer?.reload();
    } else {
      view.hideShadows();
      this.pager.fillSoon();
    }
    if (rights) view.reportReset("role");
  }

  /** Ends a mute on time if the edge will not say so. */
  private watchMute(): void {
    clearTimeout(this.muteTimer);
    const { rights } = this;
    if (!rights?.inferred || !rights.mute?.until) return;

    const timeLeft = rights.mute.until - this.connection.time();
    if (timeLeft <= 0) this.setRights(rightsAfterMute(rights));
    else this.muteTimer = setTimeout(() => this.watchMute(), Math.min(timeLeft, maxRejoinDelay));
  }

  private changeUser(): void {
    this.receiver = undefined;
    this.viewer = new Viewer();
    this.expectsNewToken = true;
    this.view.clear();

    const phase = this.state.phase === "lost" ? {} : ({ phase: "joining", error: undefined } as const);
    this.setRights(undefined, { ...outside, ...phase });
    this.view.reportReset("user");
  }

  private stopTimers(): void {
    clearTimeout(this.muteTimer);
    this.pager.stop();
  }
}
