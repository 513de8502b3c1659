// The controls for each setting of a room.
import { type Child, el } from "../ui/dom.ts";
import { lines, SECOND, words } from "../ui/format.ts";
import { check, field, input, select } from "../ui/parts.ts";

export interface SpamRule {
  rule: string;
  action?: string;
  limit?: number;
  window_ms?: number;
  allow?: string[];
  mute_ms?: number;
}

export interface Values {
  writers: string;
  tags: string[];
  slow_mode_ms: number;
  raid: boolean;
  moderators: string[];
  words: string[];
  data?: string;
  spam: SpamRule[];
}

export interface Editor<T> {
  label: string;
  view: Child;
  read(): T;
  write(value: T): void;
}

type Control = HTMLInputElement | HTMLSelectElement | HTMLTextAreaElement;

function text<T>(
  label: string,
  control: Control,
  help: string,
  parse: (text: string) => T,
  show: (value: T) => string,
): Editor<T> {
  const write = (value: T) => {
    control.value = show(value);
  };
  return { label, view: field(label, control, help), read: () => parse(control.value), write };
}

const area = () => el("textarea", { spellcheck: "false", rows: 3 });
const secondsBox = (more = {}) => input({ type: "number", min: 0, step: "any", ...more });
const toMs = (seconds: string) => Math.round(Number(seconds) * SECOND);
const toSeconds = (ms?: number) => (ms ? `${ms / SECOND}` : "");

function raid(): Editor<boolean> {
  const box = input({ type: "checkbox" });
  const view = el("div", { class: "field" }, check("Raid mode", box), el("small", {}, "Switches on the policy's raid rules."));
  const write = (on: boolean) => {
    box.checked = on;
  };
  return { label: "Raid mode", view, read: () => box.checked, write };
}

/** Bytes that a text area would change are shown in base64. */
function data(): Editor<string | undefined> {
  const box = area();
  const raw = input({ type: "checkbox" });
  return {
    label: "Application data",
    view: el(
      "div",
      { class: "field" },
      field("Application data", box, "Up to 4 KiB, for your clients."),
      check("This is base64", raw),
    ),
    read: () => (raw.checked ? box.value.trim() : btoa(String.fromCharCode(...new TextEncoder().encode(box.value)))),
    write(base64 = "") {
      const decoded = new TextDecoder("utf-8", { ignoreBOM: true }).decode(Uint8Array.from(atob(base64), (c) => c.charCodeAt(0)));
      raw.checked = /[\uFFFD\0-\x08\x0B-\x1F]/.test(decoded);
      box.value = raw.checked ? base64 : decoded;
    },
  };
}

const RULES = {
  repeats: "One user repeats a text",
  crowd: "Many users send one text",
  links: "Links",
  capitals: "Capitals",
  emoji: "Emoji",
  marks: "Combining marks",
  lines: "Line breaks",
  mentions: "Mentions",
  invisible: "Invisible text",
  hits: "Mute after many hits",
};
const INHERIT = { "": "As in the policy", pass: "Off" };
const ACTIONS = { ...INHERIT, flag: "Flag", mask: "Mask", shadow: "Shadow", hold: "Hold", block: "Block" };

function spamRule(rule: string, label: string) {
  const action = select(rule === "hits" ? { ...INHERIT, block: "Mute" } : ACTIONS);
  const limit = input({ type: "number", min: 0, placeholder: "default" });
  const span = secondsBox({ placeholder: "default" });
  const mute = secondsBox({ placeholder: "default" });
  const allow = input({ placeholder: "none" });
  const details = el(
    "div",
    { class: "details" },
    field("Number allowed", limit),
    ["repeats", "crowd", "hits"].includes(rule) && field("Within seconds", span),
    rule === "hits" && field("Mute for seconds", mute),
    rule === "links" && field("Allowed hosts", allow, "These replace the hosts that the policy allows."),
  );

  const adapt = () => {
    details.hidden = action.value in INHERIT;
  };
  action.onchange = adapt;

  return {
    view: el("div", { class: "rule", role: "group", "aria-label": `Rule ${rule}` }, field(label, action), details),
    read(): SpamRule[] {
      if (!action.value) return [];
      const verdict = rule === "hits" && action.value === "block" ? undefined : action.value; // hits takes no action
      return [
        {
          rule,
          action: verdict,
          limit: limit.value === "" ? undefined : Number(limit.value),
          window_ms: toMs(span.value),
          mute_ms: toMs(mute.value),
          allow: words(allow.value),
        },
      ];
    },
    write(rules: SpamRule[]) {
      const r = rules.find((r) => r.rule === rule);
      action.value = r ? r.action || "block" : "";
      limit.value = `${r?.limit ?? ""}`;
      span.value = toSeconds(r?.window_ms);
      mute.value = toSeconds(r?.mute_ms);
      allow.value = r?.allow?.join(" ") ?? "";
      adapt();
    },
  };
}

function spam(): Editor<SpamRule[]> {
  const rules = Object.entries(RULES).map(([rule, label]) => spamRule(rule, label));
  return {
    label: "Spam rules",
    view: el(
      "fieldset",
      {},
      el("legend", {}, "Spam rules"),
      rules.map((r) => r.view),
    ),
    read: () => rules.flatMap((r) => r.read()),
    write(all) {
      for (const r of rules) r.write(all);
    },
  };
}

export const newEditors = (): { [Name in keyof Required<Values>]: Editor<Values[Name]> } => ({
  writers: text(
    "Who may write",
    select({ everybody: "Everybody", tags: "Holders of a tag", moderators: "Moderators" }),
    "",
    String,
    String,
  ),
  tags: text("Tags", input(), "Such as: subscriber vip", words, (tags) => tags.join(" ")),
  slow_mode_ms: text("Slow mode, in seconds", secondsBox({ placeholder: "as in the policy" }), "", toMs, toSeconds),
  raid: raid(),
  moderators: text("Moderators", area(), "One user id on each line.", lines, (users) => users.join("\n")),
  words: text("Blocked words", area(), "One word or phrase on each line.", lines, (all) => all.join("\n")),
  data: data(),
  spam: spam(),
});
