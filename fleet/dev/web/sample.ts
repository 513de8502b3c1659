// In a room that is too fast to read, the page gets a sample and says how much it leaves out.
import type { Room } from "/sdk/barrage.js";
import { at } from "./page.js";

/** Messages a second that the page asks for. */
export const deliverRate = 50;

const LINGER = 5000; // ms; the note stays for so long after the last gap

let timer: ReturnType<typeof setTimeout> | undefined;

export function showSample(room: Room): void {
  const note = at("sample");
  let leftOut = 0;
  const hide = () => {
    leftOut = 0;
    note.hidden = true;
  };
  hide();
  room.on("gap", ({ reason, first, last = first }) => {
    if (reason !== "merged") return;
    leftOut += last - first + 1;
    note.textContent = `This room is too fast to read. You see ${deliverRate} messages a second; ${leftOut.toLocaleString("en")} left out.`;
    note.hidden = false;
    clearTimeout(timer);
    timer = setTimeout(hide, LINGER);
  });
}
