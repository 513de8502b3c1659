// An older edge ignores the fields that it does not know. So a command that needs a feature is sent only to an edge that lists it.
import { BarrageError } from "./errors.js";
import type * as wire from "./frames.js";
import type { Session } from "./session.js";

function featureOf({ publish, history, moderate }: wire.ClientFrame): string | undefined {
  if (publish?.reply_to) return "reply_to";
  if (history?.user) return "history_user";
  if (moderate?.action === "clear") return "clear";
  if (moderate?.purge && moderate.action?.startsWith("mute")) return "mute_purge";
  return undefined;
}

/** Returns an error if the session's edge would not understand the command. */
export function checkFeature(session: Session, command: wire.ClientFrame): BarrageError | undefined {
  const feature = featureOf(command);
  if (!feature || session.hello?.features?.includes(feature)) return undefined;
  return new BarrageError("unsupported", `This server does not support ${feature}. Upgrade it, or do without`);
}
