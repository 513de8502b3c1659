// What users and their networks do to pages. A step in a room that the page does not show does nothing.
import { dueLines, show } from "./compare.mjs";
import { answerOf, Fault, until } from "./wait.mjs";
import { unchanged } from "./world.mjs";

/** Opens a page in the main room, in place of the one with this number. */
export function open(world, { page, ...settings }) {
  world.pages.get(page)?.close();
  world.pages.set(page, world.newPage(settings, world.rooms.slice(0, 1)));
}

export function join(world, { page, room }) {
  const joining = world.pages.get(page);
  if (joining && !joining.network.down) joining.join(room, world.model.head(room));
}

/** Leaves a room. The SDK keeps it for half a second, in case the page takes it again. */
export function leave(world, { page, room }) {
  const view = world.view(page, room);
  if (!view) return unchanged;
  view.page.leave(room);
}

export function reload(world, { page }) {
  const old = world.pages.get(page);
  if (old) world.pages.set(page, world.newPage({ ...old.settings, ...old.who }, old.views.keys(), old.close()));
}

/** Gives the page's user other rights. `by` says what makes the page fetch the new token. */
export async function changeToken(world, { page: number, grant, by }) {
  const page = world.pages.get(number);
  if (!page) return unchanged;
  page.who = { ...page.who, grant };
  if (by === "refresh" && page.settings.shortTokens) return;
  if (by !== "disconnect") return page.client.reconnect();
  const { user } = page.who;
  const connected = [...world.pages.values()].filter(
    ({ who, network, views }) => who.user === user && !network.down && views.size,
  );
  const before = connected.map(({ network }) => network.connections);
  world.accepted("disconnect", await world.api(world.backEnd, "POST", `/users/${user}/disconnect`, {}), () => []);
  await until(() => connected.some(({ network }, i) => network.connections === before[i]) && "disconnect: a page has stayed");
}

export function signIn(world, { page: number, user, grant }) {
  const page = world.pages.get(number);
  if (!page) return unchanged;
  const isAnother = user !== page.who.user;
  page.who = { user, grant };
  if (isAnother) for (const view of page.views.values()) view.forget(world.model.head(view.name));
  page.client.reconnect();
}

/** Breaks the connection. The next one works. */
export function cut(world, { page }) {
  world.pages.get(page)?.network.cut();
}

/** Breaks the connection, and all further ones until the step "online". */
export function offline(world, { page }) {
  const network = world.pages.get(page)?.network;
  if (!network) return unchanged;
  network.down = true;
  network.cut();
}

export function online(world) {
  const pages = [...world.pages.values()].filter(({ network }) => network.down);
  if (!pages[0]) return unchanged;
  for (const { network, client } of pages) {
    network.down = false;
    client.wake();
  }
}

/** Scrolls back. The list must grow, unless it has all that history contains; only then may `older` say that there is no more. */
export async function older(world, { page, room, limit }) {
  const view = world.view(page, room);
  if (!view || view.room.state.phase !== "joined") return unchanged;
  const { model } = world;
  const oldest = () => view.lines[0]?.seq ?? Infinity;
  const before = oldest();
  let answer;
  await until(async () => {
    answer = await answerOf(view.room.older(limit).then((more) => ({ more })));
    return ["rate_limited", "overloaded"].includes(answer.refused) && `answer to older: ${show(answer)}`;
  });
  const left = dueLines(model, view).filter(({ seq }) => seq >= model.keptFrom(room) && seq < oldest());
  // A page that has everything need not ask the server, which might refuse.
  if (answer.more === false && !left[0]) return;
  if (!world.accepted("older", answer, () => model.refusals(room, view.page.who, "history"))) return;
  if (!answer.more) throw new Fault(`older ends too early: the list begins at ${oldest()}, but ${left.at(-1).seq} is older`);
  if (oldest() === before)
    throw new Fault(`older finds nothing: it says that there is more, but the list still begins at ${before}`);
}

export function pause(world, { page, room }) {
  const view = world.view(page, room);
  // Before the first join there is nothing to scroll in.
  if (view?.joinedAt === undefined || view.pause) return unchanged;
  const current = view.room.state.phase === "joined" && !view.video;
  view.pause = { head: world.model.head(room), seqs: view.lines.map(({ seq }) => seq), current };
  view.room.pause();
}

export function resume(world) {
  const views = world.views.filter(({ pause }) => pause);
  if (!views[0]) return unchanged;
  for (const view of views) {
    view.pause = undefined;
    view.room.resume();
  }
}

/** Moves the video to a share of the log, to just before its beginning, far behind as in a recording, or to the present. */
export function seek(world, { page, room, to }) {
  const times = world.model.room(room).log.flatMap(({ time }) => time ?? []);
  const start = times[0] ?? Date.now();
  const dates = { before: start - 5000, recording: start - 300_000, live: Date.now() };
  world.view(page, room)?.seek(dates[to] ?? times[Math.floor(to * times.length)] ?? start);
}

export function unfollow(world) {
  if (!world.views.some(({ video }) => video)) return unchanged;
  for (const view of world.views) view.unfollow();
}
