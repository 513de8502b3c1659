// The client: rooms and publishes that outlive any one connection.
import { checkEvent, unknownField } from "./check.js";
import { clientToken, type HasToken } from "./client-token.js";
import { Connection } from "./connection.js";
import { BarrageError, warn } from "./errors.js";
import { events } from "./events.js";
import { IgnoreList } from "./ignored.js";
import { type PageClient, watchPage } from "./page.js";
import { openRoom } from "./room/handle.js";
import { restore, save } from "./storage.js";
import type { Client, ClientEvents, ClientOptions } from "./types.js";

const optionNames: (keyof ClientOptions)[] = [
  "endpoints",
  "discover",
  "token",
  "WebSocket",
  "app",
  "storage",
  "ignored",
  "debug",
];

/**
 * Creates a client. It connects when the first room is opened and disconnects after the last one is left. Never throws: invalid
 * options are reported in `state`.
 */
export const createClient = (options: ClientOptions = {}): Client => {
  const problem = unknownField("the client's options", options, optionNames);
  if (problem) warn(new BarrageError("bad_argument", problem));

  const { on, emit } = events<ClientEvents>();
  const connection = new Connection(options, (state) => emit("state", state));
  restore(options, connection);

  const ignored = new IgnoreList(() => {
    for (const room of connection.rooms.values()) room.ignoredChanged();
    emit("ignored", ignored.users);
  });
  try {
    ignored.set(options.ignored ?? []);
  } catch (error) {
    warn(error as BarrageError);
  }

  const page: PageClient = {
    wake: () => connection.wake(),
    offline: () => connection.offline(),
    background(hidden) {
      connection.background(hidden);
      save(options, connection); // a phone may kill the app without warning
    },
    suspend() {
      connection.suspend();
      save(options, connection, connection.resume);
    },
  };
  const unwatch = watchPage(page);

  const client: Client & HasToken = {
    [clientToken]: () => connection.tokens.latest,
    get state() {
      return connection.state;
    },
    on(event, call) {
      checkEvent(event, ["state", "ignored"]);
      return on(event, call);
    },
    room: (name, roomOptions) => openRoom(connection, ignored, name, roomOptions ?? {}),
    get ignored() {
      return ignored.users;
    },
    ignore: (user) => ignored.add(user),
    unignore: (user) => ignored.remove(user),
    setIgnored: (users) => ignored.set(users),
    serverTime: () => connection.serverClock.now(),
    wake: page.wake,
    background: page.background,
    networkChanged: () => connection.changeNetwork(),
    reconnect: () => connection.reconnect(),
    close() {
      unwatch();
      connection.fail(new BarrageError("closed", "The client was closed"));
      save(options, connection);
    },
  };
  return client;
};
