// What the user is and may do in a room (docs/reference/protocol.md, section 7.1). Edges of release 0.2.0 and earlier send no
// rights, so for them this is inferred from roles and sanctions.
import { type Sanction, sanctionOf } from "../errors.js";
import type * as wire from "../frames.js";
import type { Read } from "../read.js";
import type { Permissions, RoomState } from "../types.js";

export interface Rights {
  /** The role apart from a mute. */
  readonly role: "owner" | "moderator" | "member";
  readonly can: Permissions;
  readonly mute?: Sanction & { action: "mute" };
  /** The edge did not send these rights, and will not say when a mute runs out. */
  readonly inferred: boolean;
}

export const noPermissions: Permissions = {
  publish: false,
  react: false,
  history: false,
  members: false,
  moderate: false,
  report: false,
  retractOwn: false,
};

const unexplainedMute = { action: "mute", until: undefined, reason: "", byRights: false } as const;

export function rightsOf({ role = "member", can = [], mute }: Read<wire.Rights>): Rights {
  return {
    role: role as Rights["role"],
    can: {
      publish: can.includes("publish"),
      react: can.includes("react"),
      history: can.includes("history"),
      members: can.includes("members"),
      moderate: can.includes("moderate"),
      report: can.includes("report"),
      retractOwn: can.includes("retract_own"),
    },
    mute: mute && { ...sanctionOf(mute), action: "mute" },
    inferred: false,
  };
}

function infer(role: Rights["role"], mute: Rights["mute"]): Rights {
  const can = { ...noPermissions, publish: !mute, react: !mute, history: true, members: true, moderate: role !== "member" };
  return { role, can, mute, inferred: true };
}

/** The rights after a join. `before` may know the end and the reason of a mute. */
export function rightsAtJoin({ rights, role = "member" }: Read<wire.Joined>, before?: Rights): Rights {
  if (rights) return rightsOf(rights);
  return role === "muted" ? infer("member", before?.mute ?? unexplainedMute) : infer(role as Rights["role"], undefined);
}

/** The rights after a `room` push. */
export function rightsAfterPush(before: Rights, { rights, role }: Read<wire.RoomState>): Rights {
  if (rights) return rightsOf(rights);
  if (!role) return before;
  if (role === "muted") return infer("member", before.mute ?? { ...unexplainedMute, byRights: true });
  // A moderator's mute outlasts a change of role.
  return infer(role as Rights["role"], before.mute?.byRights ? undefined : before.mute);
}

/** The rights after a mute, or after its end. */
export function rightsAfterMute(before: Rights, sanction?: Sanction): Rights {
  if (!before.inferred) return before;
  return infer(before.role, sanction?.action === "mute" ? { ...sanction, action: "mute" } : undefined);
}

/** Whether the server sends this user the shadowed messages of others. */
export const seesShadows = (rights?: Rights) => !!rights && rights.role !== "member";

/** The part of the room's state that follows from the rights. */
export function stateOf({ role, can, mute }: Rights): Pick<RoomState, "role" | "can" | "sanction"> {
  return { role: mute ? "muted" : role, can, sanction: mute };
}
