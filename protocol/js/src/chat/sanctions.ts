// Timeouts and bans, for moderators: giving one, and lifting those in force.
import type { MessageCopy, Room, UserSanction } from "../index.js";
import { serverTime } from "./context.js";
import { messageCard, personCard } from "./cards.js";
import { create, setChildren } from "./dom.js";
import { type Desk, field, reasonInput } from "./panel.js";
import { fold, nameOf } from "./people.js";
import { fill, formatDuration, formatTime, hour, isolate, minute, second } from "./strings.js";
import { type Terms, timeOut } from "./time-out.js";

type Action = UserSanction["action"];

const quickDurations = [minute, 10 * minute, hour];
const durations = [...quickDurations, 24 * hour];
const defaultDuration = 10 * minute;

/** How many sanctions are listed at a time. A room can have thousands. */
const pageSize = 50;

/** A sanction waits for the search for an earlier one, so that is limited: in entries, and in milliseconds for each request. */
const maxSearched = 1000;
const searchTimeout = 3 * second;

/** Sanctions a message's author, and offers to undo that. A ban ignores `terms.for`. */
async function sanction(desk: Desk, action: Action, message: MessageCopy, terms: Omit<Terms, "user">): Promise<void> {
  const { room, strings, notice } = desk;
  const { for: length, ...others } = terms;
  const user = message.sender;
  const name = message.name || nameOf(room, user);
  const isBan = action === "ban";

  // The new sanction replaces an earlier one, which may be a colleague's. Undoing it must not lift both.
  const moderator = room.state.user;
  const earlier = await findSanction(room, user, action);
  if (!stillModerates(desk, moderator)) return;

  // Without a known name, the id must not replace the name that an earlier sanction has.
  const person = name === user ? { user } : { user, name };
  const { kept, until } = await (isBan
    ? room.moderate({ action, ...person, ...others })
    : timeOut(desk, { ...person, ...terms }));

  const outcome = isBan ? strings.userBanned : strings.userTimedOut;
  const values = { name: isolate(name), duration: formatDuration(strings, length) };
  if (kept) return notice.inform(fill(strings.keptLonger, values));

  const offerLift = () => notice.inform(fill(outcome, values), () => lift(desk, action, user), strings.lift);
  if (earlier === "unknown") return offerLift();

  // In a raid, several moderators act on the same user within seconds. The protocol has no conditional write for sanctions, so
  // Undo still overwrites a change that is made between its read and its write.
  const undo = async () => {
    const current = await findSanction(room, user, action);
    if (!stillModerates(desk, moderator)) return;
    if (current === "unknown") return offerLift();

    // Whoever has lifted the new sanction wanted the user to have none.
    if (!current && earlier) return notice.inform(strings.lifted);

    const isReplaced = current && (current.by !== moderator || current.until !== until);
    if (isReplaced) return notice.inform(fill(strings.replacedSince, values));
    await (earlier ? restore(desk, earlier) : lift(desk, action, user));
  };
  notice.inform(fill(outcome, values), undo);
}

/** Checks, after a wait, that the moderator may still act. If not, it says so, unless another user has signed in. */
function stillModerates({ room, strings, notice }: Desk, moderator: string | undefined): boolean {
  const { user, can } = room.state;
  if (user === moderator && can.moderate) return true;

  if (!user || user === moderator) notice.complain(strings.forbidden);
  return false;
}

async function findSanction(room: Room, user: string, action: Action): Promise<UserSanction | undefined | "unknown"> {
  let searched = 0;
  try {
    for await (const sanction of room.sanctions({ timeout: searchTimeout })) {
      if (sanction.user === user && sanction.action === action) return sanction;
      if (++searched === maxSearched) return "unknown";
    }
    return undefined;
  } catch {
    return "unknown";
  }
}

/** Gives a sanction again, for the time that it has left. */
function restore(desk: Desk, { user, action, reason, until }: UserSanction): Promise<unknown> {
  const now = serverTime(desk.client);
  if (until && until <= now) return lift(desk, action, user);
  return desk.room.moderate({ action, user, reason, for: until && until - now });
}

function lift({ room }: Desk, action: Action, user: string): Promise<unknown> {
  return room.moderate({ action: action === "ban" ? "unban" : "unmute", user });
}

/** Buttons that act at once. They belong in a sheet that shows the message. */
export function quickTimeouts(desk: Desk, message: MessageCopy): HTMLElement {
  const { strings, panel } = desk;
  const buttons = quickDurations.map((length) => {
    const apply = () => sanction(desk, "mute", message, { for: length, reason: "", purge: true });
    return panel.finalButton(formatDuration(strings, length), apply, "danger");
  });

  const label = create("span", { class: "note grow" }, strings.timeOutNow);
  return create("div", { class: "row quick", role: "group", "aria-label": strings.timeOutNow }, label, ...buttons);
}

/** Asks before it acts. `proposed` fills in the form. */
export function openSanction(desk: Desk, action: Action, message: MessageCopy, proposed: { for?: number; reason?: string } = {}) {
  const { room, strings, panel } = desk;
  const isBan = action === "ban";
  const name = message.name || nameOf(room, message.sender);

  const chosen = proposed.for ?? defaultDuration;
  const choices = [...new Set([...durations, chosen])]
    .sort((a, b) => a - b)
    .map((value) => create("option", { value: `${value}`, selected: value === chosen }, formatDuration(strings, value)));
  const duration = create("select", {}, ...choices);
  const purge = create("input", { type: "checkbox", checked: true });
  const reason = reasonInput(strings);
  reason.value = proposed.reason ?? "";

  const apply = () => {
    const terms = { for: Number(duration.value), reason: reason.value.trim(), ...(purge.checked && { purge: true as const }) };
    return sanction(desk, action, message, terms);
  };

  panel.open({
    title: fill(isBan ? strings.banUser : strings.timeOutUser, { name: isolate(name) }),
    content: [
      messageCard(desk, { ...message, name }),
      !isBan && field(strings.duration, duration),
      field(strings.purge, purge),
      reason,
      panel.confirmation(isBan ? strings.ban : strings.timeOut, apply, "danger"),
    ],
    isAllowed: () => room.state.can.moderate,
  });
}

export function openSanctions(desk: Desk): void {
  const { room, strings, panel, notice, hold } = desk;
  const search = create("input", { dir: "auto", placeholder: strings.findUser, "aria-label": strings.findUser });
  const list = create("div", { class: "stack" });
  const note = create("p", { class: "note" }, strings.loading);

  // Each sanction is read and drawn once, when the first search gets that far.
  const sanctions = room.sanctions()[Symbol.asyncIterator]();
  const read: Promise<IteratorResult<UserSanction>>[] = [];
  const cards: HTMLElement[] = [];
  let limit = pageSize;

  const show = async () => {
    const typed = search.value;
    const query = fold(typed.trim());

    const found = [];
    for (let i = 0; found.length <= limit; i++) {
      const next = await (read[i] ??= sanctions.next());
      if (typed !== search.value) return;
      if (next.done) break;

      const { user, name = nameOf(room, user) } = next.value;
      if (fold(`${name} ${user}`).includes(query)) found.push((cards[i] ??= drawSanction(desk, name, next.value)));
    }

    setChildren(list, found.slice(0, limit));
    hold.moved(list);
    note.textContent = found.length > 0 ? "" : query ? strings.nobodyFound : strings.noSanctions;
    moreButton.hidden = found.length <= limit;
  };
  const moreButton = panel.callButton(strings.more, () => {
    limit += pageSize;
    return show();
  });
  moreButton.hidden = true;
  search.oninput = () => notice.attempt(show);

  const isAllowed = () => room.state.can.moderate;
  panel.open({ title: strings.sanctions, content: [search, list, note, moreButton], isTall: true, isAllowed });
  void notice.attempt(show);
}

function drawSanction(desk: Desk, name: string, { user, action, until, reason }: UserSanction): HTMLElement {
  const { strings, locale } = desk;
  const kind = action === "ban" ? strings.ban : strings.timeOut;
  const term = until ? `${kind} ${fill(strings.until, { time: formatTime(locale, until, serverTime(desk.client)) })}` : kind;
  return personCard(desk, { user, name }, reason ? [term, isolate(reason)] : [term], () => lift(desk, action, user));
}
