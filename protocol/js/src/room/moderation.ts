// The calls of a room's handle that moderate it, and that read and change its settings.
import type { Calls } from "../calls.js";
import { checkCallOptions, checkCount, checkModeration, checkSeq, checkSettingsChange, checkString } from "../check.js";
import { deadlineOf } from "../deadline.js";
import { temporary } from "../errors.js";
import { itemOf } from "../review.js";
import type { Room, UserSanction } from "../types.js";
import { encodeChange, settingsOf } from "./settings.js";

type ModerationCalls = Pick<Room, "moderate" | "retract" | "report" | "settings" | "configure" | "pin" | "review" | "sanctions">;

export function moderationCalls(calls: Calls, room: string): ModerationCalls {
  const self: ModerationCalls = {
    async moderate(moderation, options = {}) {
      checkModeration(moderation);
      checkCallOptions(options);

      const { for: duration, keepLonger, ...action } = moderation as { action: string; for?: number; keepLonger?: boolean };
      if (keepLonger) action.action += "_at_least";

      // A repeated clear would also remove what was written in between.
      const once = action.action === "clear";
      const reply = await calls.add({ moderate: { ...action, room, duration_ms: duration } }, deadlineOf(options), { once });
      if (once && !reply.moderated) throw temporary("timeout", "The connection broke before the reply", { outcome: "unknown" });

      const { item, ...result } = reply.moderated ?? {};
      return { ...result, ...(item && { item: itemOf(item) }) };
    },

    async retract(seq, options) {
      checkSeq("seq", seq);
      await self.moderate({ action: "retract", seq }, options);
    },

    async report(seq, reason = "", options = {}) {
      checkSeq("seq", seq);
      checkString("reason", reason);
      checkCallOptions(options);
      await calls.add({ moderate: { room, action: "report", seq, reason } }, deadlineOf(options));
    },

    async settings(options = {}) {
      checkCallOptions(options);
      const reply = await calls.add({ configure: { room } }, deadlineOf(options));
      return settingsOf(reply.configured?.settings);
    },

    async configure(change, options = {}) {
      checkSettingsChange(change);
      checkCallOptions(options, "ifVersion");
      checkCount("ifVersion", options.ifVersion);

      const configure = { room, ...encodeChange(change), if_version: options.ifVersion };
      const reply = await calls.add({ configure }, deadlineOf(options));
      return settingsOf(reply.configured?.settings);
    },

    async pin(seq, options) {
      if (seq !== null) checkSeq("seq", seq);
      return self.configure({ pinned: seq }, options);
    },

    async *review(options = {}) {
      checkCallOptions(options, "state");
      let cursor: string | undefined;
      do {
        const { review: page } = await calls.add({ review: { room, state: options.state, cursor } }, deadlineOf(options));
        yield* (page?.items ?? []).map(itemOf);
        cursor = page?.cursor;
      } while (cursor);
    },

    async *sanctions(options = {}) {
      checkCallOptions(options);
      let cursor: string | undefined;
      do {
        const { sanctions: page } = await calls.add({ sanctions: { room, cursor } }, deadlineOf(options));
        for (const sanction of page?.sanctions ?? []) yield { reason: "", by: "", ...sanction } as UserSanction;
        cursor = page?.cursor;
      } while (cursor);
    },
  };
  return self;
}
