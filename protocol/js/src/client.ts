// The client: rooms and publishes that outlive any one connection.
import { fromBase64 } from "./bytes.js";
import { connection } from "./connection.js";
import type { SharedRoom } from "./core.js";
import { BarrageError } from "./errors.js";
import { events } from "./events.js";
import { watchPage } from "./page.js";
import { openRoom } from "./room.js";
import type { Client, ClientEvents, ClientOptions, RoomOptions, StorageLike } from "./types.js";

/**
 * Creates a client. It connects when the first room is opened and disconnects after the last one is left. Never throws: invalid
 * options are reported in `state`.
 */
export const createClient = (options: ClientOptions = {}): Client => {
  const { on, emit } = events<ClientEvents>();
  const core = connection(options, emit);

  /** Storage may be full, blocked or hold foreign data. In that case nothing survives a page reload. */
  const store = (use: (storage: StorageLike, name: string) => void) => {
    if (options.storage === false) return;
    try {
      use(options.storage ?? sessionStorage, `barrage ${options.endpoints ?? options.discover}`);
    } catch {}
  };
  /** Saves state for the next page load. `resume` is saved only on suspend, so that a duplicated tab cannot take it over. */
  const save = (resume?: string) =>
    store((storage, name) => {
      storage.removeItem(name); // leave no stale state behind if the new state does not fit
      const publishes = [...core.outbox.pending].map((p) => [p.encoded, p.triedUntil]);
      storage.setItem(name, JSON.stringify([core.state.user, resume, publishes]));
    });
  store((storage, name) => {
    const [user, resume, publishes] = JSON.parse(storage.getItem(name)!);
    storage.removeItem(name);
    for (const [{ room, key, ...draft }, until] of publishes) {
      const timeout = until - Date.now();
      // After the timeout, the server may have forgotten the key.
      if (timeout > 0) core.outbox.add(room, { ...draft, data: draft.data && fromBase64(draft.data) }, { key, timeout }, true);
    }
    core.resume = resume || undefined; // JSON turns undefined into null
    core.state = { ...core.state, user };
  });

  const page = {
    ...core,
    background(hidden: boolean) {
      core.background(hidden);
      save(); // a phone may kill the app without warning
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
