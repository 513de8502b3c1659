// A client: its rooms and publishes, over as many sessions as it takes.
import { fromBase64 } from "./bytes.js";
import { connection } from "./connection.js";
import type { SharedRoom } from "./core.js";
import { BarrageError } from "./errors.js";
import { events } from "./events.js";
import { watchPage } from "./page.js";
import { openRoom } from "./room.js";
import type { Client, ClientEvents, ClientOptions, RoomOptions, StorageLike } from "./types.js";

/**
 * Makes a client. It connects when there is a room, and disconnects when there is none any more. Nothing is thrown here: what
 * is wrong with the options is said by `state`.
 */
export const createClient = (options: ClientOptions = {}): Client => {
  const { on, emit } = events<ClientEvents>();
  const core = connection(options, emit);

  /** Storage may be full, forbidden, or hold what others wrote: then a refresh of the page finds nothing. */
  const store = (use: (storage: StorageLike, name: string) => void) => {
    if (options.storage === false) return;
    try {
      use(options.storage ?? sessionStorage, `barrage ${options.endpoints ?? options.discover}`);
    } catch {}
  };
  /** For the page that follows. Only the end of this one hands the client over: a copy of the page must not take it. */
  const save = (resume?: string) =>
    store((storage, name) => {
      storage.removeItem(name); // an old copy must not stay because the new one does not fit
      const publishes = [...core.outbox.unanswered].map((p) => [p.asSent, p.triedUntil]);
      storage.setItem(name, JSON.stringify([core.state.user, resume, publishes]));
    });
  store((storage, name) => {
    const [user, resume, publishes] = JSON.parse(storage.getItem(name)!);
    storage.removeItem(name);
    for (const [{ room, key, ...draft }, until] of publishes) {
      const timeout = until - Date.now();
      // Its key is remembered no longer than that.
      if (timeout > 0) core.outbox.add(room, { ...draft, data: draft.data && fromBase64(draft.data) }, { key, timeout }, true);
    }
    core.resume = resume || undefined; // JSON has only null
    core.state = { ...core.state, user };
  });

  const page = {
    ...core,
    background(hidden: boolean) {
      core.background(hidden);
      save(); // a phone may end the application without a word
    },
    suspend() {
      core.suspend();
      save(core.resume);
    },
  };
  const unwatch = watchPage(page);

  return {
    get state() {
      return core.state;
    },
    on,
    room: <T>(name: string, room: RoomOptions<T> = {}) =>
      ((core.openRooms.get(name) as SharedRoom<T>) ?? openRoom(core, name, room)).newHandle(),
    wake: core.wake,
    background: page.background,
    reconnect: core.reconnect,
    close() {
      unwatch();
      core.fail(new BarrageError("closed", "The client was closed"));
      save();
    },
  };
};
