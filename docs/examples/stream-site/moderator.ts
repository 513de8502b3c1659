// The moderator's tools: the room's modes and words, the review queue, and the sanctions.
import type { Entry, Moderation, ReviewItem, Room } from "@barrage-im/client";
import { at, attempt, button, element, listOf, said } from "./ui.js";

/** Returns a function that makes a moderator's buttons for a message. */
export function moderatorTools(room: Room) {
  const act = (label: string, action: () => Moderation) => button(label, () => room.moderate(action()).then(showSanctions));

  async function showSanctions(): Promise<void> {
    const rows = [];
    for await (const { user, action, reason } of room.sanctions()) {
      const lift = act("Lift", () => ({ action: `un${action}`, user }));
      rows.push(element("li", "", element("p", "", `${user}: ${action}`), element("small", "", reason), lift));
    }
    at("sanctions").replaceChildren(...rows);
  }

  function drawItem({ id: item, message, rule, reporters, reason }: ReviewItem): HTMLElement {
    const why = element("small", "", reporters.length ? `Reported (${reporters.length}): ${reason}` : `Held: ${rule}`);
    const approve = act("Approve", () => ({ action: "approve", item }));
    const deny = act("Deny", () => ({ action: "deny", item }));
    return element("li", "", said(message), why, approve, deny);
  }

  const showQueue = listOf("queue", drawItem, ({ id, reporters }) => `${id} ${reporters.length}`);
  room.watchReview(({ items, waiting, error }) => {
    at("waiting").textContent = error?.message ?? `${waiting}`;
    showQueue(items);
  });

  let version: number | undefined;
  room.on("state", ({ can, settings }) => {
    at("desk").hidden = !can.moderate;
    at("subscribers").checked = settings.writers === "tags";
    at("raid").checked = settings.raid;
    if (!can.moderate || version === settings.version) return;
    version = settings.version;
    attempt(async () => {
      const { words, slowMode } = await room.settings();
      at("slow").checked = slowMode > 0; // the room's own: the state's may come from raid mode
      if (document.activeElement !== at("words")) at("words").value = words.join(", ");
      await showSanctions();
    });
  });

  const setting = (id: string, change: (input: HTMLInputElement) => Parameters<Room["configure"]>[0]) =>
    at(id).addEventListener("change", () => attempt(() => room.configure(change(at(id)))));
  setting("subscribers", ({ checked }) => ({ writers: checked ? "tags" : null, tags: ["subscriber"] }));
  setting("slow", ({ checked }) => ({ slowMode: checked ? 5000 : null }));
  setting("raid", ({ checked }) => ({ raid: checked }));
  setting("words", ({ value }) => ({ words: value.split(",").flatMap((word) => word.trim() || []) }));

  return ({ seq, sender: user }: Entry, reason: () => string) => [
    button("Pin", () => room.pin(seq)),
    act("Remove", () => ({ action: "retract", seq, reason: reason() })),
    act("Mute 10 min", () => ({ action: "mute", user, for: 600_000, keepLonger: true, reason: reason() })),
    act("Ban", () => ({ action: "ban", user, purge: true, reason: reason() })),
  ];
}
