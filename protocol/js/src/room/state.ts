// The values of `room.state`.
import type { BarrageError } from "../errors.js";
import type * as wire from "../frames.js";
import { maxMessage } from "../limits.js";
import type { Read } from "../read.js";
import type { RoomState } from "../types.js";
import { noPermissions } from "./rights.js";
import { publicSettingsOf } from "./settings.js";

/** What is known about a room that the user is not in. */
export const outside = {
  members: 0,
  role: undefined,
  can: noPermissions,
  sanction: undefined,
  survive: undefined,
  slowMode: 0,
  messageBytes: maxMessage,
  settings: publicSettingsOf(),
  review: undefined,
};

export const initialState: RoomState = { phase: "joining", ...outside, paused: false, unseen: 0 };

/** The part of the state that a join or a `room` push brings. The review queue's state comes only together with `rights`. */
export function rulesOf(state: Read<wire.RoomState> = {}, rights = state.rights): Partial<RoomState> {
  const { survive, slowMode = 0, messageBytes = maxMessage, settings } = state;
  const review = rights?.can?.includes("moderate") ? { waiting: 0, version: 0, ...state.review } : undefined;
  return { slowMode, messageBytes, settings: publicSettingsOf(settings), ...(survive && { survive }), ...(rights && { review }) };
}

/** The ban that an error stands for. `known` is the sanction so far, for edges that name none in their errors. */
export function banOf({ code, sanction }: BarrageError, known: RoomState["sanction"]): RoomState["sanction"] {
  if (code !== "banned") return undefined;
  if (sanction) return { ...sanction, action: "ban" };
  return known?.action === "ban" ? known : { action: "ban", until: undefined, reason: "", byRights: false };
}

/** Returns the changed state. The state, and each object in it, keeps its identity if it has the same content. */
export function changeState(state: RoomState, changes: Partial<RoomState>): RoomState {
  const content = (value: unknown) => JSON.stringify(value instanceof Error ? [value.message, value] : value, withoutCountdown);
  const changed = Object.entries(changes).filter(([name, value]) => content(value) !== content(state[name as keyof RoomState]));
  return changed.length > 0 ? { ...state, ...Object.fromEntries(changed) } : state;
}

/** Each refusal during a ban has a shorter `retryAfter`. That alone is no change. */
const withoutCountdown = (name: string, value: unknown) => (name === "retryAfter" ? undefined : value);
