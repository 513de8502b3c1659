// Whether another user may continue after the messages that a room has delivered (docs/reference/protocol.md, section 9.2).
import type { Rights } from "./rights.js";

/** A moderator's mute is meant for one user. One that follows from the rights is the same for many, such as all visitors. */
const isReadOnly = ({ role, mute, can }: Rights) => role === "member" && !can.publish && (!mute || mute.byRights);

export class Viewer {
  /** Everything so far was the same for any read-only user. */
  readOnly = true;
  private hadHistory = false;

  sawRights(rights: Rights): void {
    this.readOnly &&= isReadOnly(rights);
    this.hadHistory ||= rights.can.history;
  }

  /** Whether a user with these rights may keep the messages and the position. */
  mayPassTo(rights: Rights): boolean {
    return this.readOnly && isReadOnly(rights) && (rights.can.history || !this.hadHistory);
  }
}
