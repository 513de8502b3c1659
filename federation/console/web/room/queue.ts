// The review queue: messages that the filter has held, or that members have reported.
import { get, roomPath } from "../api.ts";
import { act } from "../ui/dialog.ts";
import { el } from "../ui/dom.ts";
import { actor, number, SECOND } from "../ui/format.ts";
import { panel, Source } from "../ui/live.ts";
import { Pages } from "../ui/pages.ts";
import { button, buttons, list, note, select, tag, time, userText } from "../ui/parts.ts";
import { author, content, type Message } from "./message.ts";
import { moderate, sanction } from "./moderate.ts";

interface Item {
  id: number;
  state: "waiting" | "approved" | "denied";
  source: "held" | "report";
  time_ms: number;
  message?: Message;
  rule?: string;
  match?: string;
  categories?: string[];
  reason?: string;
  reporters?: string[];
  decided_by?: string;
  decided_ms?: number;
  decision_reason?: string;
}

const why = (item: Item) =>
  note(
    item.source === "report" ? `Reported by ${item.reporters?.join(", ") || "a member"}` : `Held by ${item.rule ?? "the filter"}`,
    item.categories && ` (${item.categories.join(", ")})`,
    item.match && [", matched “", userText(item.match), "”"],
    item.reason && [": ", userText(item.reason)],
  );

const decision = (item: Item) =>
  note(
    tag(item.state, item.state === "approved" ? "good" : "bad"),
    ` by ${actor(item.decided_by || "an operator")}`,
    item.decided_ms ? [", ", time(item.decided_ms)] : null,
    item.decision_reason && [": ", userText(item.decision_reason)],
  );

function controls(room: string, { id, source, message }: Item) {
  const decide = (label: string, action: string, title: string) =>
    // The second half of a double click would hit the item that has moved up.
    button(label, (click) => click.detail < 2 && act(`${title}.`, moderate(room, { action, item: id })), { title });
  const [approve, deny] =
    source === "held"
      ? ["The message is published", "The message is not published"]
      : ["The message stays", "The message is retracted"];
  const user = message?.sender;
  return buttons(
    decide("Approve", "approve", approve),
    decide("Deny", "deny", deny),
    user && button("Mute", () => sanction(room, "mute", user), { class: "quiet" }),
    user && button("Ban", () => sanction(room, "ban", user), { class: "quiet" }),
  );
}

const row = (room: string, item: Item) =>
  el(
    "li",
    { "data-key": item.id },
    el("div", { class: "head grow" }, item.message && author(item.message)),
    time(item.time_ms),
    item.message && content(item.message, item.match),
    why(item),
    item.state === "waiting" ? controls(room, item) : decision(item),
  );

export function queuePanel(life: AbortSignal, room: string) {
  const state = select({ waiting: "Waiting", decided: "Decided" }, { "aria-label": "Items to show" });
  const pages = new Pages(() => source.restart());
  const source = new Source(life, 2 * SECOND, () =>
    get<{ items: Item[]; cursor?: string; waiting: number }>(roomPath(room, "review"), {
      state: state.value,
      cursor: pages.cursor,
    }),
  );
  state.onchange = () => pages.reset();
  const none = () => (state.value === "waiting" ? "No messages are waiting for review." : "Nothing has been decided yet.");
  return panel(
    "Review queue",
    source,
    ({ items, cursor, waiting }) => [
      el("p", { class: "soft" }, waiting > 0 && `${number(waiting)} waiting`),
      list(
        items.map((item) => row(room, item)),
        none(),
      ),
      pages.controls(cursor),
    ],
    { tools: state, kind: "queue" },
  );
}
