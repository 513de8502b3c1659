// In a very busy room, the page receives a sample and shows how many messages were skipped.
import type { Room } from "/sdk/barrage.js";
import { at } from "./page.js";

/** The rate that the page requests, in messages per second. */
export const deliverRate = 50;

const LINGER = 5000; // ms that the note stays visible after the last gap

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
    note.textContent = `This room is too fast to read. Showing ${deliverRate} messages a second; ${leftOut.toLocaleString("en")} left out.`;
    note.hidden = false;
    clearTimeout(timer);
    timer = setTimeout(hide, LINGER);
  });
}
