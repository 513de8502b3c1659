// What the documentation promises: who may do what, and what each user sees of a room's log. It shares no code with the server
// or the SDK, and does no I/O. A `who` is a user with a token: { user, grant }.

const reading = ["join", "history", "members"];
const verbsOfRole = {
  muted: reading,
  member: [...reading, "publish"],
  moderator: [...reading, "publish", "moderate"],
  owner: [...reading, "publish", "moderate"],
};

/** What a token can say about the rooms of a sequence. */
export const grants = {
  none: { verbs: [] },
  reader: { verbs: ["join"] },
  writer: { verbs: ["join", "publish"] },
  muted: { role: "muted" },
  member: { role: "member" },
  moderator: { role: "moderator" },
  owner: { role: "owner" },
  backEnd: { role: "moderator", verbs: ["speak", "manage"] },
};

/** A sanction reaches the ranks below that of its author. */
export const ranks = { muted: 0, member: 0, moderator: 1, owner: 2, backEnd: 3, operator: 4 };

/** The word that triggers each action of the filter. */
export const words = { shadow: "zounds", mask: "gadzooks", block: "egads" };

export const nameOf = (user) => user.toUpperCase();

export class Model {
  policy = { verbs: [], role: "member", moderators: [], owners: [], filter: "enforce", retain: 1000, bytes: 4096 };
  /** The lowest retention so far. */
  retained = 1000;
  /**
   * { room, user, action, rank, reason, source, until, latest }. The source is "room", "pattern" (for all rooms) or "kick". If
   * the answer did not name the end, it is between `until` and `latest`.
   */
  sanctions = [];
  #rooms = new Map();

  /** The log has the message with seq n at index n - 1. */
  room(name) {
    if (!this.#rooms.has(name)) this.#rooms.set(name, { log: [], slowMode: 0 });
    return this.#rooms.get(name);
  }

  head(room) {
    return this.room(room).log.length;
  }

  /** History has certainly kept the messages from this seq on. */
  keptFrom(room) {
    return Math.max(1, this.head(room) - this.retained + 1);
  }

  /** The role that token and policy give. */
  role({ user, grant }) {
    const roles = [grants[grant].role, this.#namedRole(user), this.policy.role];
    return ["owner", "moderator", "muted", "member"].find((role) => roles.includes(role));
  }

  #namedRole(user) {
    if (this.policy.owners.includes(user)) return "owner";
    return this.policy.moderators.includes(user) ? "moderator" : undefined;
  }

  #grants({ user, grant }, verb) {
    const { role, verbs } = grants[grant];
    return [verbs, verbsOfRole[role], verbsOfRole[this.#namedRole(user)], this.policy.verbs].some((list) => list?.includes(verb));
  }

  /** The sanctions with this action that reach a user. */
  against(room, who, action) {
    const rank = ranks[this.role(who)];
    return this.sanctions.filter(
      (s) => (s.room === room || s.source === "pattern") && s.user === who.user && s.action === action && rank < s.rank,
    );
  }

  /** The codes with which the server may refuse a verb. With several causes, it may name any. Empty: it must allow the verb. */
  refusals(room, who, verb) {
    const muted = this.role(who) === "muted" || this.against(room, who, "mute").length > 0;
    return [
      !this.#grants(who, verb) && "forbidden",
      this.against(room, who, "ban").length > 0 && "banned",
      verb === "publish" && muted && "muted",
    ].filter(Boolean);
  }

  may(room, who, verb) {
    return this.refusals(room, who, verb).length === 0;
  }

  /** Like refusals, for a new message. A back end that speaks for a user is bound by the user's sanctions, but not by roles. */
  publishRefusals(room, who, text) {
    const author = { user: who.user, grant: "none" };
    const sanctioned = (action) => this.against(room, author, action).length > 0;
    const ofUser =
      who.grant === "backEnd"
        ? [sanctioned("ban") && "banned", sanctioned("mute") && "muted"]
        : this.refusals(room, who, "publish");
    return [...ofUser, text.length > this.policy.bytes && "too_large", this.#hits(text, "block") && "blocked"].filter(Boolean);
  }

  #hits(text, action) {
    return this.policy.filter === "enforce" && text.includes(words[action]);
  }

  /** Appends a message, and returns its seq. */
  publish(room, { user, key, text, time }) {
    const stored = this.#hits(text, "mask") ? text.replace(words.mask, "*".repeat(words.mask.length)) : text;
    return this.#append(room, {
      sender: user,
      name: nameOf(user),
      key,
      written: text,
      text: stored,
      time,
      shadow: this.#hits(text, "shadow"),
    });
  }

  /** Returns the seq of the retraction. Repeating it has no second effect. */
  retract(room, seq) {
    const message = this.room(room).log[seq - 1];
    message.gone = true;
    message.retractedBy ??= this.#append(room, { retracts: seq });
    return message.retractedBy;
  }

  /** Returns the seq of the purge. Repeating it at once has no second effect. */
  purge(room, user) {
    const { log } = this.room(room);
    if (log.at(-1)?.purge === user) return log.length;
    for (const message of log) if (message.sender === user) Object.assign(message, { gone: true, name: "" });
    return this.#append(room, { retracts: log.length + 1, purge: user });
  }

  #append(room, message) {
    const { log } = this.room(room);
    return log.push({ seq: log.length + 1, ...message });
  }

  /** The sanction that a new one of this kind would replace. */
  sameAs({ room, user, action, source }) {
    return this.sanctions.find(
      (s) => s.user === user && s.action === action && s.source === source && (s.room === room || source === "pattern"),
    );
  }

  lift(sanction) {
    const old = this.sameAs(sanction);
    this.sanctions = this.sanctions.filter((s) => s !== old);
  }

  impose(sanction) {
    this.lift(sanction);
    this.sanctions.push(sanction);
  }

  /** Removes and returns the sanction that has run out first, if any has. */
  runOut(now) {
    const [first] = this.sanctions.filter((s) => s.until <= now).sort((a, b) => a.until - b.until);
    if (first) this.lift(first);
    return first;
  }

  /** Returns a function that says what a user sees of a message: undefined if it makes no line in a chat. */
  lineFor(who) {
    const moderates = ranks[this.role(who)] >= ranks.moderator;
    return ({ seq, sender, name, time, text, shadow, gone, retracts }) => {
      const own = sender === who.user;
      if (retracts || (shadow && !moderates && !own)) return undefined;
      return {
        seq,
        sender,
        name,
        time,
        own,
        shadow: shadow && moderates,
        status: gone ? "gone" : "sent",
        text: gone ? "" : text,
      };
    };
  }

  lines(room, who) {
    return this.room(room).log.map(this.lineFor(who)).filter(Boolean);
  }

  /** The fields of `room.state` that follow from the rules. */
  state(room, who) {
    const joined = this.may(room, who, "join");
    const may = (verb) => joined && this.may(room, who, verb);
    const can = {
      publish: may("publish"),
      react: may("publish"),
      history: may("history"),
      members: may("members"),
      moderate: may("moderate"),
    };
    if (!joined) return { phase: "lost", user: who.user, can };
    const role = this.refusals(room, who, "publish").includes("muted") ? "muted" : this.role(who);
    return { phase: "joined", user: who.user, can, role, slowMode: this.room(room).slowMode, messageBytes: this.policy.bytes };
  }
}
