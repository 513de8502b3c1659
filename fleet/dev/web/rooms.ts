// Room selection: from the URL, from the list of visited rooms, or typed in.
import { info } from "./info.js";
import { at, button, make, memory } from "./page.js";

const KEPT = 8; // number of visited rooms in the list
const LOBBY = "lobby";
const DEFAULT_ROOM = info.room ?? LOBBY;

export const roomInUrl = () => new URLSearchParams(location.search).get("room")?.normalize("NFC") || DEFAULT_ROOM;

const visited = (): string[] => {
  try {
    const list: unknown = JSON.parse(memory.get("rooms") || "[]");
    return Array.isArray(list) ? list.filter((name) => typeof name === "string") : [];
  } catch {
    return [];
  }
};

/** Remembers a room that was joined successfully. */
export function remember(room: string): void {
  memory.set("rooms", JSON.stringify([room, ...visited().filter((name) => name !== room)].slice(0, KEPT)));
}

const suggested: string[] = [];

/** Offers more rooms in the dialog. */
export function suggest(rooms: string[]): void {
  suggested.push(...rooms);
}

/** Sets up the room picker dialog. */
export function roomDialog(enter: (room: string) => void): void {
  const dialog = at<HTMLDialogElement>("rooms");
  const name = at<HTMLInputElement>("room-name");
  const go = (room: string) => {
    dialog.close();
    if (room === roomInUrl()) return;
    const address = new URL(location.href);
    address.searchParams.set("room", room);
    history.pushState(null, "", address);
    enter(room);
  };
  at("room").addEventListener("click", () => {
    name.value = "";
    const rooms = [...new Set([...visited(), DEFAULT_ROOM, LOBBY, ...suggested])];
    at("visited").replaceChildren(
      ...rooms.map((room) => {
        const choice = button(`#${room}`, () => go(room));
        if (room === roomInUrl()) choice.setAttribute("aria-current", "true");
        return make("li", "", choice);
      }),
    );
    dialog.showModal();
  });
  at<HTMLFormElement>("room-form").addEventListener("submit", (event) => {
    event.preventDefault();
    const room = name.value.trim().replace(/^#/, "").replace(/\s+/g, "-").normalize("NFC");
    if (room) go(room);
  });
  dialog.addEventListener("click", (event) => {
    if (event.target === dialog) dialog.close(); // a click outside the dialog
  });
  addEventListener("popstate", () => enter(roomInUrl()));
}
