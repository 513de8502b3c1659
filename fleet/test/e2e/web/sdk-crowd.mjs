// Members of rooms on the JavaScript SDK, in Node and in pages alike. What happens to them is recorded as events of
// package protocol/history, for its checker of promises.

const PATIENCE = 60_000; // ms that a publish may take, and a reader to come to the end of its room

/**
 * Lets every member join its room and publish there until quiet().
 *
 * clock.before and clock.after give nanoseconds: of two clocks that cannot be compared exactly, one that is not late and
 * one that is not early. So nothing seems to have been sent after it was seen.
 *
 * Without a pause, members publish only when told to. `prepare` gets each room, and `WebSocket` replaces the runtime's.
 */
export function crowd(createClient, { endpoints, members, pause, seed, clock, prepare, WebSocket }) {
  const events = [];
  const add = (kind, client, room, more) => {
    const at = Math.round(kind === "send" ? clock.before() : clock.after());
    events.push({ at, kind, client, room, ...more });
  };
  const random = randomFrom(seed);
  let talking = true;
  let acked = 0;
  let sent = 0;

  const all = members.map(({ name, room, token }, i) => {
    // Each begins at another edge, and knows them all.
    const mine = endpoints.map((_, j) => endpoints[(i + j) % endpoints.length]);
    const client = createClient({ endpoints: mine, token, storage: false, WebSocket });
    const self = { name, client, room: undefined, seq: 0, count: 0 };
    add("join", name, room);
    self.room = client.room(room);
    prepare?.(self.room);
    self.room.on("message", ({ epoch, seq, text }) => {
      add("deliver", name, room, { epoch, seq, id: text });
      self.seq = seq;
    });
    self.room.on("gap", ({ epoch, first, last, reason }) => {
      add("gap", name, room, { epoch, first, last, reason });
      self.seq = last ?? 0;
    });
    return self;
  });

  // say publishes one message. Where the outcome is not known it sends the same once more, under its key.
  const say = async (self) => {
    const key = `${self.name}/${++self.count}`;
    const note = (kind, more) => add(kind, self.name, self.room.name, { user: self.name, key, id: key, ...more });
    const publish = () => self.room.publish({ text: key, kind: "chat" }, { key, timeout: PATIENCE });
    note("send");
    sent++;
    try {
      const { epoch, seq } = await publish().catch((error) => {
        if (error.outcome !== "unknown") throw error;
        return publish();
      });
      note("ack", { epoch, seq });
      acked++;
    } catch (error) {
      note(error.outcome === "unknown" ? "unknown" : "refused", { reason: `${error.code}: ${error.message}`.slice(0, 200) });
    }
  };

  const talk = async (self) => {
    const answers = [];
    while (talking) {
      await sleep(-Math.log(1 - random()) * pause);
      if (talking) answers.push(say(self));
    }
    await Promise.all(answers);
  };
  const talks = pause ? all.map(talk) : [];
  const count = (test) => all.filter(({ room }) => test(room)).length;

  return {
    counts: () => ({ acked, sent }),
    /** How many members are in their room, and how many of them have at least half a list of messages to read. */
    seen: () => ({
      joined: count((room) => room.state.phase === "joined"),
      filled: count((room) => room.messages.filter(({ status }) => status === "sent").length >= 25),
    }),
    /** Lets every member publish one line, as after a goal. */
    say() {
      talks.push(...all.map(say));
    },
    /** Ends the publishing, and waits for the last answers. */
    async quiet() {
      talking = false;
      await Promise.all(talks);
    },
    /** Waits until everybody has read its room to the end; returns who has not. */
    async end(heads) {
      const patience = Date.now() + PATIENCE;
      const behind = [];
      for (const self of all) {
        const head = heads[self.room.name];
        while (self.seq < head && Date.now() < patience) await sleep(20);
        if (self.seq < head) behind.push(`${self.name} (at ${self.seq} of ${head}, ${JSON.stringify(self.client.state)})`);
        add("end", self.name, self.room.name);
      }
      for (const { client } of all) client.close();
      return behind;
    },
    events: () => events,
  };
}

const sleep = (ms) => new Promise((wake) => setTimeout(wake, ms));

/** Numbers from 0 to 1 that are the same for the same seed (mulberry32). */
function randomFrom(seed) {
  let state = seed >>> 0;
  return () => {
    state = (state + 0x6d2b79f5) >>> 0;
    let t = Math.imul(state ^ (state >>> 15), state | 1);
    t ^= t + Math.imul(t ^ (t >>> 7), t | 61);
    return ((t ^ (t >>> 14)) >>> 0) / 2 ** 32;
  };
}
