// One connection to the server for several tabs, each of which speaks the whole protocol. What the server cannot say to each of them
// is said here.
import type * as wire from "./frames.js";
import type { SocketLike } from "./types.js";

/** Takes a frame of a tab; without one, the tab is gone. */
export type Take = (tab: string, frame?: string) => void;

type Answer = (reply: wire.ServerFrame) => void;

interface Room {
  /** Ends when the room has been joined, or not. */
  joining?: Promise<void>;
  /** The answer to a join at this moment, without messages: its head is the last one that the tabs have got. */
  joined?: wire.Joined;
  /** The newest messages, for tabs that come later. */
  log: wire.Message[];
  tabs: Set<string>;
}

/** A connection on which nothing comes for so long after a ping is dead. */
const answerWithin = 3000;
/** Messages of a room that are kept. A tab that has missed more is told of a gap. */
const maxLog = 1000;
/** So many earlier ones a resumed room brings, for tabs that are opened later. */
const earlier = 100;

/**
 * Connects for the tab `own`, by its first frame. `tell` sends a frame to tabs. `socket.onclose` belongs to the caller, and is called
 * for a dead connection, too.
 */
export function multiplex(socket: SocketLike, own: string, connect: string, tell: (tabs: string[], frame: string) => void): Take {
  const tabs = new Set<string>();
  const rooms = new Map<string, Room>();
  const answers = new Map<number, Answer>();
  const early: [tab: string, frame?: string][] = []; // what tabs say before the server has accepted us
  let hello: wire.Connected | undefined;
  let last = 0;
  let received = 0;

  const send = (frame: wire.ClientFrame) => socket.send(JSON.stringify(frame));
  const ask = (command: wire.ClientFrame, answer?: Answer) =>
    new Promise<void>((done) => {
      answers.set(++last, (reply) => done(answer?.(reply)));
      send({ ...command, id: last });
    });

  const take: Take = (tab, text) => {
    if (!hello) early.push([tab, text]);
    else if (text) command(tab, JSON.parse(text));
    else {
      tabs.delete(tab);
      for (const [name, room] of rooms) if (room.tabs.has(tab)) leave(tab, name);
    }
  };

  const command = (tab: string, frame: wire.ClientFrame) => {
    const { id, connect, join, publish, ping, heartbeat_mode } = frame;
    const answer: Answer = (reply) => tell([tab], JSON.stringify({ ...reply, id }));
    if (connect) {
      // The tabs cannot count their publishes together: each sends one at a time.
      answer({ connected: { ...hello, time_ms: hello!.time_ms! + Date.now(), limits: { ...hello!.limits, outstanding: 1 } } });
      tabs.add(tab);
      // The server may think that somebody looks at the application when nobody does, but not the other way round.
      if (!connect.heartbeat?.background) ask({ heartbeat_mode: {} });
    } else if (!tabs.has(tab)) return;
    else if (join) enter(tab, frame, answer);
    else if (frame.leave) leave(tab, frame.leave.room!, answer);
    else if (heartbeat_mode?.background) answer({ heartbeat_policy: {} });
    else if (!frame.heartbeat_ack) {
      delete publish?.order;
      ask(frame, (reply) => {
        Object.assign(hello!, reply.refreshed); // expires_ms
        answer(reply);
      });
      const before = received;
      if (ping) setTimeout(() => before === received && socket.onclose?.({ code: 1006, reason: "" }), answerWithin);
    }
  };

  const leave = (tab: string, name: string, answer?: Answer) => {
    const room = rooms.get(name);
    if (room?.joined) {
      room.tabs.delete(tab);
      if (room.tabs.size) return answer?.({ left: { room: name } });
      rooms.delete(name);
    }
    ask({ leave: { room: name } }, answer);
  };

  const enter = (tab: string, frame: wire.ClientFrame, answer: Answer) => {
    const { join } = frame;
    const { room: name, epoch, since, recent = 0 } = join as wire.Join & { room: string };
    const room = rooms.get(name);
    if (!room) {
      const fresh: Room = { tabs: new Set(), log: [] };
      const from = since && Math.max(0, since - earlier);
      rooms.set(name, fresh);
      fresh.joining = ask({ join: { ...join, since: from } }, (reply) => {
        if (!reply.joined) {
          rooms.delete(name);
          return answer(reply);
        }
        const { messages = [], gap, recovered, ...joined } = reply.joined;
        joined.head = messages.at(-1)?.seq ?? (recovered ? from : (gap?.last ?? joined.head));
        fresh.joined = joined;
        fresh.log = messages;
        command(tab, frame);
        if (!fresh.tabs.size) leave(tab, name); // the tab is gone
      });
    } else if (!room.joined) room.joining!.then(() => command(tab, frame));
    else {
      const { joined, log, tabs } = room;
      const first = log[0]?.seq ?? joined.head! + 1;
      const same = epoch === joined.epoch;
      const after = same ? since! : joined.head! - recent;
      const recovered = same && first <= after + 1;
      const gap = {
        room: name,
        first: since! + 1,
        last: same ? first - 1 : undefined,
        reason: same ? "slow" : "epoch",
        epoch: joined.epoch,
      };
      const missed = log.filter((message) => message.seq! > after);
      tabs.add(tab);
      answer({
        joined: {
          ...joined,
          messages: missed[0] && missed,
          recovered,
          gap: epoch && !recovered ? gap : undefined,
        },
      });
    }
  };

  const push = (frame: wire.ServerFrame, line: string) => {
    const { batch, gap, presence, room: state, sanction, heartbeat } = frame;
    const name = (batch ?? gap ?? presence ?? state ?? sanction)?.room;
    if (!name) {
      // How late it is cannot be said: each tab knows only of its own frames.
      if (heartbeat) send({ heartbeat_ack: { seq: heartbeat.seq } });
      return tell([...tabs], line);
    }
    const room = rooms.get(name);
    const joined = room?.joined;
    if (!joined) return;
    if (batch) {
      room.log = [...room.log, ...batch.messages!].slice(-maxLog);
      joined.head = room.log.at(-1)!.seq;
    }
    if (gap) {
      joined.head = gap.last ?? 0;
      joined.epoch = gap.epoch;
      room.log = [];
    }
    if (presence) joined.members = presence.members;
    if (state) {
      joined.state = state;
      joined.role = state.role || joined.role;
    }
    tell([...room.tabs], line);
    if (sanction?.action === "ban") rooms.delete(name);
  };

  socket.onopen = () => socket.send(connect);
  socket.onmessage = ({ data }) => {
    received++;
    for (const line of data.split("\n")) {
      if (!line) continue;
      const frame = JSON.parse(line);
      if (hello) {
        (answers.get(frame.id) ?? push)(frame, line);
        answers.delete(frame.id);
      } else if (frame.connected) {
        hello = frame.connected as wire.Connected;
        hello.time_ms! -= Date.now(); // how far our clock is off
        for (const said of early) take(...said);
      } else tell([own], line); // what is wrong with our token need not be wrong with those of others
    }
  };
  return take;
}
