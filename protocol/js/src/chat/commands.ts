// Slash commands. Whatever begins with one slash is a command, so that a mistyped one is not published either.
import type { Message, Off } from "../index.js";
import { eraseWhenDeleted, messageCard } from "./cards.js";
import { hasFeature } from "./context.js";
import { button, create } from "./dom.js";
import { ignore, mayIgnore, openIgnored } from "./ignoring.js";
import type { Desk } from "./panel.js";
import { fold, peopleOf } from "./people.js";
import { openSanction, openSanctions } from "./sanctions.js";
import { hour, minute, second } from "./strings.js";
import { openClear, openTools } from "./tools.js";

/** Pasted text may begin with invisible characters. */
const slash = /^[\s\p{Cf}]*[/／]/u;

const units: Record<string, number> = { s: second, m: minute, h: hour, d: 24 * hour };

/** How many users with the same name are offered. */
const maxNamesakes = 20;

/** The sentence that says why a command has not run, if it has not. */
type Problem = string | void;

const forViewers = ["ignore", "unignore"];
const forModerators = ["timeout", "untimeout", "ban", "unban", "slow", "slowoff", "clear"];

/** Returns what follows the slash, or undefined if the text is a message. */
export function commandIn(text: string): string | undefined {
  const rest = text.replace(slash, "");
  return rest === text || /^[/／]/.test(rest) ? undefined : rest.trim();
}

/** The text to publish: "//shrug" becomes "/shrug". */
export function withoutEscape(text: string): string {
  return text.replace(slash, "").trim();
}

/** Runs a command such as "timeout @Eve 10m spam". If it cannot, it returns the sentence that says why. */
export function runCommand(desk: Desk, command: string): Problem {
  const { room, strings, notice } = desk;
  const [word, rest] = splitWord(command);
  const verb = fold(word);
  const verbs = room.state.can.moderate ? forModerators : forViewers;
  const usage = `${strings.commands} /${verbs.join(" /")}`;
  if (!verbs.includes(verb)) return [...forViewers, ...forModerators].includes(verb) ? strings.forbidden : usage;

  switch (verb) {
    case "ignore":
      return choose(desk, verb, rest, (message) => (mayIgnore(desk, message) ? ignore(desk, message) : strings.forbidden));
    case "unignore":
      return openIgnored(desk);
    case "ban":
      return choose(desk, verb, rest, (message, reason) => openSanction(desk, "ban", message, { reason }));
    case "timeout":
      return choose(desk, verb, rest, (message, terms) => {
        if (!/^\p{Nd}/u.test(terms)) return openSanction(desk, "mute", message, { reason: terms });

        // In "1h 30m", the second part is not meant as the reason.
        const [duration, reason] = splitDuration(terms);
        const [secondDuration] = splitDuration(reason);
        if (!duration || secondDuration) return strings.badDuration;
        return openSanction(desk, "mute", message, { for: duration, reason });
      });
    case "clear":
      return hasFeature(desk, "clear") ? openClear(desk) : strings.unsupported;
    case "slow":
    case "slowoff": {
      const isOff = verb === "slowoff" || fold(rest) === "off";
      const [slowMode, excess] = splitDuration(isOff ? "0" : rest || "30");
      if (excess) return strings.badDuration;

      // The tools show what is in force, which the room's policy may keep higher.
      openTools(desk);
      return void notice.attempt(() => room.configure({ slowMode }));
    }
    default:
      // The user may have written long ago, or never.
      return openSanctions(desk);
  }
}

function splitWord(text: string): [word: string, rest: string] {
  const [word = ""] = text.split(/\s/);
  return [word, text.slice(word.length).trim()];
}

/**
 * Splits off a duration such as "600", "10m", "10 min", "1 hour" or "2d", as milliseconds.
 *
 * A number without a unit must stand alone, because the next word may be a unit that is unknown here, as in "2 weeks".
 */
function splitDuration(text: string): [duration: number | undefined, rest: string] {
  // Input methods type full-width characters. Replacing them one for one lets the rest be cut from the text as it was typed.
  const narrowText = text.replace(/[！-～]/g, (character) => character.normalize("NFKC"));
  const pattern = /^(\d{1,7})(?:$|\s*(s(?:ec(?:ond)?)?|m(?:in(?:ute)?)?|h(?:our)?|d(?:ay)?)s?(?:\s+|$))/i;
  const [match, count, unit = "s"] = pattern.exec(narrowText) ?? [];
  if (!match) return [undefined, text];

  return [Number(count) * (units[fold(unit).charAt(0)] as number), text.slice(match.length)];
}

/**
 * Finds the user with whose name or id `text` begins, and gives `act` their latest message and the rest of the text.
 *
 * Names are not unique, and "Bob 600" may be a name too. So if several users match, the viewer chooses by their messages.
 */
function choose(desk: Desk, verb: string, text: string, act: (message: Message, rest: string) => Problem): Problem {
  const { room, strings, panel } = desk;
  const typed = text.replace(/^[@＠]/, "");
  const words = `${fold(typed).replace(/\s/g, " ")} `;
  const matches = new Map<string, { message: Message; run(): Problem }>();

  // A paused list has lines that are older than what is remembered.
  for (const message of [...room.messages, ...peopleOf(room).latest.values()]) {
    const { name, sender } = message;
    const match = [name, sender].find((label) => label && words.startsWith(`${fold(label)} `));
    const run = () => act(message, typed.slice(match?.length).trim());
    if (match && sender !== room.state.user) matches.set(sender, { message, run });
  }

  const [first] = matches.values();
  if (!first) return strings.unknownUser;

  // A sanction has a confirmation of its own.
  if (matches.size === 1 && forModerators.includes(verb)) return first.run();

  const cleanups: Off[] = [];
  const cards = [...matches.values()].slice(-maxNamesakes).map(({ message, run }) => {
    const card = messageCard(desk, message);
    const runOrComplain = () => {
      const problem = run();
      if (problem) desk.notice.complain(problem);
    };
    card.append(create("div", { class: "buttons" }, button(`/${verb}`, runOrComplain)));
    cleanups.push(...eraseWhenDeleted(desk, card, message));
    return card;
  });
  return panel.open({ title: strings.whichUser, content: cards, cleanups });
}
