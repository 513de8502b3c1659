// Who has made a command or written a line. A command is sent, and an unsent line is shown, only for its author.
import { authorUnknown, type BarrageError, userChanged } from "./errors.js";

/**
 * Whoever has the device from one `reconnect()` or change of user to the next. All that the application does in that time shares
 * one object, so it gets its user at once.
 */
export interface Author {
  /** Undefined until a connection or a token names the user. Null if none did in time: then it may have been anybody. */
  user?: string | null;
}

/** The error for a command that must not be sent any more. `actingUser` is the connection's user, if that is known. */
export function checkAuthor({ user }: Author, actingUser?: string): BarrageError | undefined {
  if (user === null) return authorUnknown();
  if (user === undefined || actingUser === undefined || user === actingUser) return undefined;
  return userChanged(user, actingUser);
}
