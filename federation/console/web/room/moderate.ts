// What a moderator can do to a message or a user.
import { ApiError, change, get, roomPath } from "../api.ts";
import { announce, ask } from "../ui/dialog.ts";
import { el } from "../ui/dom.ts";
import { DAY, HOUR, MINUTE } from "../ui/format.ts";
import { check, field, input, note, select } from "../ui/parts.ts";
import { author, content, type Message } from "./message.ts";

const LENGTHS = {
  [MINUTE]: "1 minute",
  [10 * MINUTE]: "10 minutes",
  [HOUR]: "1 hour",
  [DAY]: "1 day",
  [7 * DAY]: "1 week",
  "": "Until it is lifted",
};

export const moderate = (room: string, body: object) => change<{ kept?: boolean }>("POST", roomPath(room, "moderation"), body);

/** A moderation feed shows what users did in its room, so that is where they are stopped. A hashed name hides the room. */
const roomOf = (name: string) => name.replace(/^mod:(?!~)/, "");

function reasonField() {
  const box = input({ maxlength: 200 });
  return { box, field: field("Reason", box, "Users can see it.") };
}

export function retract(room: string, m: Message, epoch?: string) {
  const reason = reasonField();
  async function run() {
    await moderate(room, { action: "retract", seq: m.seq, epoch, reason: reason.box.value });
    announce("The message is retracted.");
  }
  ask({
    title: "Retract this message?",
    content: [el("blockquote", {}, el("div", { class: "head" }, author(m)), content(m)), reason.field],
    action: { label: "Retract", danger: true, run },
  });
}

export function purge(roomOrFeed: string, user: string) {
  const room = roomOf(roomOrFeed);
  const reason = reasonField();
  async function run() {
    await moderate(room, { action: "purge", user, reason: reason.box.value });
    announce(`The messages of ${user} are purged.`);
  }
  ask({
    title: `Purge the messages of ${user}?`,
    content: [note(`Everything that this user has written in ${room} is retracted. This cannot be undone.`), reason.field],
    action: { label: "Purge", danger: true, run },
  });
}

/** The cluster's level from which a clearing deletes nothing. */
const LEVEL_OF_HIDING = 6;
const CLEARING_HIDES = [
  "All messages are hidden from viewers, and the pin is removed unless it is locked. This cannot be undone.",
  "Nothing is deleted: you, exports and the back end can still read the messages.",
];
const CLEARING_DELETES = [
  "All messages, the pin and the moderation feed are deleted for everybody. This cannot be undone.",
  "When the cluster's upgrade is complete, clearing a room will only hide its messages.",
];

export function clear(room: string) {
  const reason = reasonField();
  async function run() {
    await moderate(room, { action: "clear", reason: reason.box.value });
    announce("The room is cleared.");
  }
  ask(async () => {
    const { level } = await get<{ level: number }>("/v1/level");
    return {
      title: `Clear ${room}?`,
      content: [...(level >= LEVEL_OF_HIDING ? CLEARING_HIDES : CLEARING_DELETES).map((text) => note(text)), reason.field],
      action: { label: "Clear", danger: true, run },
    };
  });
}

const SANCTIONS = {
  mute: { label: "Mute", effect: "can still read, but not write", done: "muted", length: `${10 * MINUTE}` },
  ban: { label: "Ban", effect: "has to leave, and cannot join", done: "banned", length: "" },
};

interface Terms {
  action: "mute" | "ban";
  user: string;
  duration_ms: number;
  keep_longer: boolean;
  purge: boolean;
  reason: string;
}

interface Sanction {
  user: string;
  action: string;
  until?: string;
}

/** Until its upgrade is complete, a cluster may lack the options. Plain commands then do the same. */
async function sanctionInSteps(room: string, { keep_longer, purge, ...terms }: Terms) {
  const { action, user, duration_ms, reason } = terms;
  const { sanctions } = await get<{ sanctions: Sanction[] }>(roomPath(room, "moderation"));
  const earlier = sanctions.find((s) => s.user === user && s.action === action);
  const endsLater = !!earlier && (!earlier.until || Date.parse(earlier.until) > Date.now() + duration_ms);

  const kept = keep_longer && endsLater;
  if (!kept) await moderate(room, terms);
  if (purge) await moderate(room, { action: "purge", user, reason });
  return { kept };
}

/** Without a user, the dialog asks for one. */
export function sanction(roomOrFeed: string, action: "mute" | "ban", user?: string) {
  const room = roomOf(roomOrFeed);
  const { label, effect, done, length } = SANCTIONS[action];
  const who = input({ required: true, value: user });
  const lasts = select(LENGTHS);
  const alsoPurge = input({ type: "checkbox" });
  const keepLonger = input({ type: "checkbox" });
  const reason = reasonField();
  keepLonger.checked = true;
  lasts.value = length;
  async function run() {
    const user = who.value.trim();
    const duration_ms = Number(lasts.value);
    const keep_longer = keepLonger.checked && duration_ms > 0; // one without an end shortens nothing
    const body = { action, user, duration_ms, keep_longer, purge: alsoPurge.checked, reason: reason.box.value };

    const { kept } = await moderate(room, body).catch((error) => {
      if (error instanceof ApiError && error.code === "unsupported") return sanctionInSteps(room, body);
      throw error;
    });
    announce(kept ? `User ${user} was already ${done} for longer. That stays in force.` : `User ${user} is ${done}.`);
  }
  ask({
    title: `${label} ${user ?? "a user"}?`,
    content: [
      note(`In ${room}, the user ${effect}.`),
      !user && field("User id", who),
      reason.field,
      field("For how long", lasts),
      check("Also purge the user's messages", alsoPurge),
      check(`Keep an earlier ${action} that lasts longer`, keepLonger),
    ],
    action: { label, danger: true, run },
  });
}
