// Multiplexes several tabs over one server connection. Each tab speaks the full protocol, so replies that the server cannot send
// to each tab separately are generated here.
import type * as wire from "./frames.js";
import type { SocketLike } from "./types.js";

/** Handles a frame from a tab. No frame means that the tab has closed. */
export type FrameHandler = (tab: string, frame?: string) => void;

type Answer = (reply: wire.ServerFrame) => void;

interface Room {
  /** Resolves when the join has succeeded or failed. */
  joining?: Promise<void>;
  /** An up-to-date join reply, without messages. Its head is the last seq that was sent to the tabs. */
  joined?: wire.Joined;
  /** Recent messages, for tabs that join later. */
  log: wire.Message[];
  tabs: Set<string>;
}

/** The connection is dead if nothing arrives within this many milliseconds of a ping. */
const pingTimeout = 3000;
/** Messages kept per room. A tab that has missed more gets a gap. */
const maxLog = 1000;
/** Extra messages requested when resuming a room, for tabs that are opened later. */
const resumeBacklog = 100;

/**
 * Connects on behalf of the tab `own`, using its connect frame. `forward` sends a frame to tabs. The caller sets
 * `socket.onclose`, which is also called when the connection is found dead.
 */
export function multiplex(
  socket: SocketLike,
  own: string,
  connect: string,
  forward: (tabs: string[], frame: string) => void,
): FrameHandler {
  const tabs = new Set<string>();
  const rooms = new Map<string, Room>();
  const answers = new Map<number, Answer>();
  const early: [tab: string, frame?: string][] = []; // frames sent by tabs before the handshake completed
  let hello: wire.Connected | undefined;
  let last = 0;
  let received = 0;

  const send = (frame: wire.ClientFrame) => socket.send(JSON.stringify(frame));
  const request = (command: wire.ClientFrame, answer?: Answer) =>
    new Promise<void>((done) => {
      answers.set(++last, (reply) => done(answer?.(reply)));
      send({ ...command, id: last });
    });

  const take: FrameHandler = (tab, text) => {
    if (!hello) early.push([tab, text]);
    else if (text) command(tab, JSON.parse(text));
    else {
      tabs.delete(tab);
      for (const [name, room] of rooms) if (room.tabs.has(tab)) leave(tab, name);
    }
  };

  const command = (tab: string, frame: wire.ClientFrame) => {
    const { id, connect, join, publish, ping, heartbeat_mode } = frame;
    const answer: Answer = (reply) => forward([tab], JSON.stringify({ ...reply, id }));
    if (connect) {
      // Tabs cannot share an order counter, so each sends one publish at a time.
      answer({ connected: { ...hello, time_ms: hello!.time_ms! + Date.now(), limits: { ...hello!.limits, outstanding: 1 } } });
      tabs.add(tab);
      // It is safe for the server to treat a background app as foreground, but not the reverse.
      if (!connect.heartbeat?.background) request({ heartbeat_mode: {} });
    } else if (!tabs.has(tab)) return;
    else if (join) enter(tab, frame, answer);
    else if (frame.leave) leave(tab, frame.leave.room!, answer);
    else if (heartbeat_mode?.background) answer({ heartbeat_policy: {} });
    else if (!frame.heartbeat_ack) {
      delete publish?.order;
      request(frame, (reply) => {
        Object.assign(hello!, reply.refreshed); // expires_ms
        answer(reply);
      });
      const before = received;
      if (ping) setTimeout(() => before === received && socket.onclose?.({ code: 1006, reason: "" }), pingTimeout);
    }
  };

  const leave = (tab: string, name: string, answer?: Answer) => {
    const room = rooms.get(name);
    if (room?.joined) {
      room.tabs.delete(tab);
      if (room.tabs.size) return answer?.({ left: { room: name } });
      rooms.delete(name);
    }
    request({ leave: { room: name } }, answer);
  };

  const enter = (tab: string, frame: wire.ClientFrame, answer: Answer) => {
    const { join } = frame;
    const { room: name, epoch, since, recent = 0 } = join as wire.Join & { room: string };
    const room = rooms.get(name);
    if (!room) {
      const fresh: Room = { tabs: new Set(), log: [] };
      const from = since && Math.max(0, since - resumeBacklog);
      rooms.set(name, fresh);
      fresh.joining = request({ join: { ...join, since: from } }, (reply) => {
        if (!reply.joined) {
          rooms.delete(name);
          return answer(reply);
        }
        const { messages = [], gap, recovered, ...joined } = reply.joined;
        joined.head = messages.at(-1)?.seq ?? (recovered ? from : (gap?.last ?? joined.head));
        fresh.joined = joined;
        fresh.log = messages;
        command(tab, frame);
        if (!fresh.tabs.size) leave(tab, name); // the tab has closed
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
      // No late_ms: each tab sees only its own frames, so none can measure it.
      if (heartbeat) send({ heartbeat_ack: { seq: heartbeat.seq } });
      return forward([...tabs], line);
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
    forward([...room.tabs], line);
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
        hello.time_ms! -= Date.now(); // now the clock offset
        for (const args of early) take(...args);
      } else forward([own], line); // our token's error may not apply to other tabs' tokens
    }
  };
  return take;
}
