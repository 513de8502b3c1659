// Whether another user may continue after the messages that a room has delivered (docs/reference/protocol.md, section 9.2).
import type { Rights } from "./rights.js";

const isReadOnly = ({ role, mute, can }: Rights) => role === "member" && !mute && !can.publish;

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
