// Validation of names, keys and kinds: docs/reference/protocol.md, section 2.
import { maxRoomName } from "../limits.js";
import { refusal, type Refusal } from "./refusal.js";

const roomName = /^[\p{L}\p{Nd}][\p{L}\p{Nd}\p{M}\-_.:~@+=]*$/u;
const userName = /^[\p{L}\p{Nd}_\-+@][\p{L}\p{Nd}\p{M}\-_.:~@+=|']*$/u;

export const feedPrefix = "mod:";

export function bytes(text: string): number {
  return new TextEncoder().encode(text).length;
}

function fault(name: string, form: RegExp): string | undefined {
  if (!name) return "must not be empty";
  if (bytes(name) > maxRoomName) return `must have at most ${maxRoomName} bytes`;
  if (!form.test(name) || /\p{M}{5}/u.test(name))
    return "must start with a letter or digit and contain only letters, digits and -_.:~@+=";
  return name === name.normalize("NFC") ? undefined : "must be in Unicode normalisation form C; send name.normalize('NFC')";
}

export function badRoom(name: string): Refusal | undefined {
  const invalid = fault(name, roomName);
  return invalid ? refusal("bad_room", `a room name ${invalid}`) : undefined;
}

export function badUser(id: string): string | undefined {
  return fault(id, userName);
}

export function badKey(key: string): Refusal | undefined {
  return /^[!-~]{1,64}$/.test(key) ? undefined : refusal("bad_key", "a key is 1 to 64 printable ASCII characters without spaces");
}

export function badKind(kind: string): Refusal | undefined {
  return /^[\w\-.:/]{0,32}$/.test(kind)
    ? undefined
    : refusal("bad_argument", 'a kind must be made of ASCII letters, digits and "-_.:/"');
}

export function badEpoch(epoch = ""): Refusal | undefined {
  return /^(0|[1-9a-z][0-9a-z]*)?$/.test(epoch)
    ? undefined
    : refusal("bad_argument", "send the epoch exactly as the server sent it");
}
