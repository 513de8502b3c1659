// Plays the lines of protocol/testdata/behaviour, whose README says what they mean.
import { Clock } from "./behaviour-clock.mjs";
import { SdkApp } from "./behaviour-apps/sdk.ts";

const inOrder = ["message", "gap"];
const passing = ["presence", "rules", "sanction"];

export class Player {
  clock = new Clock();
  base = this.clock.now; // when the line before was done
  down = false;
  attempts = 0; // while down
  sockets = []; // that were opened
  dials = []; // that no line has answered
  frames = []; // that no line has taken, as the three below
  seen = [];
  closed = [];
  faults = [];
  over = false; // the client has given up
  values = new Map(); // of $names
  named = new Map(); // frames, by the `as` of their lines

  /** `App` is the application with its client. It acts on `app` lines, and reports in the terms of `sees` lines. */
  constructor({ endpoints = ["ws://a/v1/ws"], timeout = 30000, pings }, App = SdkApp) {
    const player = this;
    this.pings = pings;
    let tokens = 0;
    this.app = new App({
      endpoints,
      timeout,
      token: () => `t${++tokens}`,
      see: (what, has) => this.seen.push({ what, has, at: this.clock.now }),
      WebSocket: class extends Socket {
        constructor(url) {
          super(player, url);
        }
      },
    });
  }

  async end() {
    this.app.close();
    await this.clock.settle();
    this.clock.restore();
  }

  async play(line) {
    this.at = line.at;
    const { app, dial, client, reply, server, cut, down, closes, sees, shows, wait } = line;
    const [low, high] = line.within ?? [0, 100];
    await this.clock.settle();
    if (app) this.app.act({ ...line, text: line.text?.repeat(line.repeat ?? 1) });
    else if (dial) await this.until(low, high, `the client dials ${dial}`, () => this.dialled(line));
    else if (client) await this.until(low, high, `the client sends ${text(client)}`, () => this.sent(line));
    else if (reply) this.answer(line.to ? this.named.get(line.to) : this.last, reply, line);
    else if (server) this.on(line).say(server, line);
    else if (cut) this.on(line).finish(1006);
    else if (down !== undefined) this.setDown(line);
    else if (closes) {
      const socket = this.on(line);
      await this.until(low, high, "the client closes the connection", () => take(this.closed, (c) => c.socket === socket)?.at);
    } else if (sees) await this.until(low, high, `the application sees ${text(line)}`, () => this.told(line));
    else if (shows) this.checkScreen(line);
    else if (wait) {
      while (await this.clock.step(this.base + wait));
      this.quiet();
      this.base = this.clock.now;
    } else throw Error(`${this.at}: a line of no known kind`);
  }

  /** Waits until `find` says when something happened. */
  async until(low, high, what, find) {
    let more = true;
    for (;;) {
      await this.clock.settle();
      const at = find();
      const after = at - this.base;
      if (at !== undefined) {
        if ((low > 0 && after < low) || after > high)
          throw Error(`${this.at}: after ${after} ms, not within ${low} to ${high}: ${what}`);
        this.base = Math.max(this.base, at);
        return;
      }
      if (!more) throw Error(`${this.at}: not within ${low} to ${high} ms: ${what}${this.left()}`);
      more = await this.clock.step(this.base + high);
    }
  }

  setDown({ down, attempts }) {
    const wrong = attempts && this.compare(attempts, this.attempts, "the number of attempts");
    if (wrong) throw Error(`${this.at}: ${wrong}`);
    this.down = down;
    this.attempts = 0;
  }

  checkScreen({ shows, room, epoch }) {
    const shown = this.app.shown(room);
    const seqs = shown.map(({ seq }) => seq);
    if (text(seqs) !== text(shows)) throw Error(`${this.at}: the application shows ${text(seqs)}, not ${text(shows)}`);

    const stale = epoch && shown.find((message) => message.epoch !== epoch);
    if (stale) throw Error(`${this.at}: the application shows ${stale.seq} of the epoch ${stale.epoch}, not ${epoch}`);
  }

  /** Throws if something has happened that no line names. */
  quiet() {
    const left = this.left();
    if (left) throw Error(`${this.at}: no line names this:${left}`);
  }

  left() {
    const over = this.over || this.seen.some((s) => s.what === "closed");
    return [
      ...this.dials.map((d) => `the client dials ${d.url}`),
      ...this.closed.map((c) => `the client closed the connection to ${c.socket.url}`),
      ...this.frames
        .filter((f) => !isBuffered(f))
        .map((f) => `the client sent ${f.command} ${text(f.body)} after ${f.at - this.base} ms`),
      ...this.seen
        .filter((s) => !passing.includes(s.what) && !(over && s.what === "lost"))
        .map((s) => `the application saw ${s.what} ${text(s.has)}`),
      ...this.faults,
    ]
      .map((line) => `\n\t${line}`)
      .join("");
  }

  on({ on }) {
    return typeof on === "number" ? this.sockets[on - 1] : this.sockets.at(-1);
  }

  answer({ socket, id }, body, line) {
    socket.open.delete(id);
    socket.welcomed ||= !!body.connected;
    socket.say({ id, ...body }, line);
  }

  dialled({ dial, refused, meanwhile }) {
    const socket = this.dials.shift();
    const other = socket && dial !== true && dial !== socket.url;
    if (socket && !other) {
      if (refused) socket.finish(1006);
      else socket.accept();
      return socket.at;
    }
    if (other && !meanwhile) {
      this.dials.unshift(socket);
      this.faults = [`it dials ${socket.url}`];
      return undefined;
    }
    // Who comes to another address is welcomed, and loses the connection at once.
    if (other) {
      socket.accept();
      const hello = take(this.frames, (f) => f.socket === socket);
      this.answer(hello, meanwhile);
      this.frames = this.frames.filter((f) => f.socket !== socket);
      socket.finish(1006);
    }
    return undefined;
  }

  sent({ client, on, as, meanwhile, early }) {
    const [[command, want]] = Object.entries(client);
    for (;;) {
      const frame = this.frames.find(
        (f) => f.command === command && (early || !isBuffered(f)) && (on === undefined || f.socket === this.on({ on })),
      );
      if (!frame) return undefined;
      const wrongTime = early !== undefined && early !== frame.early ? `${command}: early is ${frame.early}` : "";
      const wrong = wrongTime || this.compare(want, frame.body, command);
      if (wrong && !meanwhile) {
        this.faults = [wrong];
        return undefined;
      }
      take(this.frames, (f) => f === frame);
      if (!wrong) {
        this.last = frame;
        if (as) this.named.set(as, frame);
        return frame.at;
      }
      this.answer(frame, meanwhile);
    }
  }

  told({ sees, within, at: _, ...want }) {
    for (;;) {
      const seen = this.seen.find(
        (s) =>
          (s.what === sees && (!want.publish || want.publish === s.has.publish)) ||
          (inOrder.includes(sees) && inOrder.includes(s.what)),
      );
      if (!seen) return undefined;
      const wrong = seen.what === sees ? this.compare(want, seen.has, sees) : `${seen.what} came first`;
      if (wrong && !passing.includes(sees)) {
        this.faults = [wrong];
        return undefined;
      }
      take(this.seen, (s) => s === seen);
      this.over ||= sees === "closed";
      if (!wrong) return seen.at;
    }
  }

  /** Says in what `has` differs from `want`. */
  compare(want, has, path) {
    const wrong = `${path} is ${text(has)}, not ${text(want)}`;
    if (Array.isArray(want)) {
      const [low, high] = want;
      return (typeof low === "number" ? low <= (has ?? 0) && (has ?? 0) <= high : want.includes(has)) ? "" : wrong;
    }
    if (want && typeof want === "object") {
      for (const [name, value] of Object.entries(want)) {
        const wrong = this.compare(value, has?.[name], `${path}.${name}`);
        if (wrong) return wrong;
      }
      return "";
    }
    if (want === null) return has ? wrong : "";
    if (typeof want === "string" && want[0] === "$") {
      for (const [name, value] of this.values) {
        if ((name === want) !== (value === has)) return `${path} is ${text(has)}, and ${name} was ${text(value)}`;
      }
      this.values.set(want, has);
      return has ? "" : `${path} is empty`;
    }
    return has === want || (has === undefined && !want && path !== "join.since") ? "" : wrong;
  }
}

/** The WebSocket class of a client whose server is a player. */
class Socket {
  readyState = 0;
  bufferedAmount = 0;
  open = new Set(); // ids without an answer
  greeted = false;
  welcomed = false; // connect was answered with connected

  constructor(player, url) {
    Object.assign(this, { player, url, at: player.clock.now });
    if (player.down) {
      player.attempts++;
      Promise.resolve().then(() => this.finish(1006));
    } else player.dials.push(this);
  }

  accept() {
    this.player.sockets.push(this);
    this.readyState = 1;
    this.onopen?.({});
  }

  say(frame, { and, separator = "\n" } = {}) {
    if (this.readyState !== 1) return;
    const withTimes = (name, value) => {
      const after = name.endsWith("_ms") && typeof value === "string" && /^\+(\d+)$/.exec(value);
      return after ? this.player.clock.now + +after[1] : value;
    };
    const data = (and ? [frame, and] : [frame]).map((each) => JSON.stringify(each, withTimes)).join(separator);
    this.leaving = !!frame.close; // whoever closes then answers
    this.onmessage?.({ data });
    if (frame.close) this.finish(frame.close.code, frame.close.name);
  }

  finish(code, reason = "") {
    if (this.readyState === 3) return;
    this.readyState = 3;
    if (code === 1006) this.onerror?.({});
    this.onclose?.({ code, reason });
  }

  close() {
    if (this.readyState > 1) return;
    const { player } = this;
    take(player.dials, (d) => d === this);
    if (this.readyState === 1 && !this.leaving) player.closed.push({ socket: this, at: player.clock.now });
    this.readyState = 2;
    Promise.resolve().then(() => this.finish(1005));
  }

  /** Takes frames of the client, and checks them against what is always true. */
  send(data) {
    const { player } = this;
    for (const line of data.split("\n")) {
      const { id, ...frame } = JSON.parse(line);
      const [[command, body]] = Object.entries(frame);
      if ((command === "connect") === this.greeted) player.faults.push(`connect must be the first frame, once: ${line}`);
      if (command !== "heartbeat_ack" && (!id || this.open.has(id)))
        player.faults.push(`an id must not be 0, and not in use: ${line}`);
      this.greeted = true;
      this.open.add(id);
      const sent = { socket: this, id, command, body, at: player.clock.now, early: command === "join" && !this.welcomed };
      const reply = (answer) => Promise.resolve().then(() => player.answer(sent, answer));
      if (command === "ping" && player.pings === "ignored") continue;
      if (command === "ping" && !player.pings) reply({ pong: { time_ms: "+0" } });
      else if (command === "history") reply({ error: { code: 130, name: "not_found" } });
      else player.frames.push(sent);
    }
  }
}

/** An edge does not look at a join until it has accepted the connection. */
const isBuffered = (frame) => frame.early && !frame.socket.welcomed;

/** Takes the first that fits out of a list. */
function take(list, fits) {
  const at = list.findIndex(fits);
  return at < 0 ? undefined : list.splice(at, 1)[0];
}

const text = (value) => JSON.stringify(value) ?? "absent";
