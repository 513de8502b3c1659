// Tells the visitor why they cannot write or read, and when that has ended.
import type { RoomState, Sanction } from "/sdk/barrage.js";
import { at, notice } from "./page.js";

function describe({ action, until, reason }: Sanction): string {
  const what = action === "ban" ? "You are banned from this room" : "You are muted in this room";
  const end = until ? ` until ${new Date(until).toLocaleTimeString()}` : "";
  return `${what}${end}${reason ? `: ${reason}` : "."}`;
}

/** Shows a notice if something has changed since `before`. */
export function explain(room: string, { phase, error, sanction }: RoomState, before?: RoomState): void {
  if (phase === "lost") {
    if (before?.phase === "lost" && before.error === error) return;
    const text = sanction ? describe(sanction) : `You are not in #${room}: ${error?.message}`;
    notice(text, { label: "Choose another", run: () => at("room").click() }, true);
  } else if (sanction) {
    if (sanction !== before?.sanction) notice(describe(sanction), undefined, true);
  } else if (before?.phase === "lost") notice(`You are back in #${room}.`);
  else if (before?.sanction) notice("You are no longer muted.");
}
