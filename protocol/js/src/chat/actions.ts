// What a viewer can do with one message.
import type { Entry } from "../index.js";
import { eraseWhenDeleted, lineCard } from "./cards.js";
import type { Composer } from "./composer.js";
import { type Context, hasFeature } from "./context.js";
import { button, create } from "./dom.js";
import { ignore, mayIgnore } from "./ignoring.js";
import { type Desk, reasonInput } from "./panel.js";
import { nameOf } from "./people.js";
import { openSanction, quickTimeouts } from "./sanctions.js";
import { withoutBidiControls } from "./strings.js";
import { openUserMessages } from "./user-messages.js";

export function hasActions(context: Context, entry: Entry): boolean {
  const { can } = context.room.state;
  const { status, own } = entry;
  // After deleting a message, a moderator may still want to ban its author.
  if (status === "gone") return can.moderate && !own;
  return status === "sent" && (can.publish || can.moderate || mayIgnore(context, entry) || (own ? can.retractOwn : can.report));
}

export function openActions(desk: Desk, composer: Composer, entry: Entry): void {
  const { room, strings, panel, hold } = desk;
  const { can, settings } = room.state;
  const { seq, epoch, own } = entry;
  const exists = !entry.gone;
  const isPinned = settings.pinned?.seq === seq && (settings.pinned.epoch ?? epoch) === epoch;

  const write = (start: () => void) => () => {
    panel.close();
    hold.release();
    start();
  };
  const reply = write(() => composer.replyTo(entry));
  const mention = write(() => composer.insert(`@${withoutBidiControls(entry.name)}`));
  const pin = () => {
    hold.release(); // the banner waits for that
    return room.pin(isPinned ? null : entry);
  };

  const forMessage = create(
    "div",
    { class: "buttons" },
    can.publish && hasFeature(desk, "reply_to") && button(strings.reply, reply),
    can.publish && !own && button(strings.mention, mention),
    can.report && !own && !can.moderate && button(strings.report, () => openReport(desk, entry)),
    mayIgnore(desk, entry) && button(strings.ignore, () => ignore(desk, entry)),
    can.moderate && panel.finalButton(isPinned ? strings.unpin : strings.pin, pin),
    (can.moderate || (own && can.retractOwn)) && panel.finalButton(strings.delete, () => room.retract(entry), "danger"),
  );
  const forAuthor = create(
    "div",
    { class: "buttons" },
    button(strings.timeOut, () => openSanction(desk, "mute", entry), "danger"),
    button(strings.ban, () => openSanction(desk, "ban", entry), "danger"),
    button(strings.recentMessages, () => openUserMessages(desk, entry)),
  );

  // A purged message has no name. If the message is deleted now, the sheet stays, or a click would hit the line behind it.
  const card = lineCard(desk, { ...entry, name: entry.name || nameOf(room, entry.sender) });
  const erased = () => forMessage.classList.add("void");
  const mayPunish = can.moderate && !own;

  panel.open({
    title: strings.actions,
    content: [card, exists && forMessage, mayPunish && forAuthor, mayPunish && quickTimeouts(desk, entry)],
    isAllowed: () => hasActions(desk, entry) && room.state.can.moderate === can.moderate,
    cleanups: [...eraseWhenDeleted(desk, card, entry, erased), room.on("reset", () => panel.close())],
  });
}

function openReport(desk: Desk, entry: Entry): void {
  const { room, strings, panel, notice } = desk;
  const reason = reasonInput(strings);
  const report = async () => {
    await room.report(entry, reason.value.trim());
    notice.inform(strings.reported);
  };

  const card = lineCard(desk, entry);
  panel.open({
    title: strings.report,
    content: [card, reason, panel.confirmation(strings.sendReport, report)],
    isAllowed: () => room.state.can.report,
    cleanups: [...eraseWhenDeleted(desk, card, entry), room.on("reset", () => panel.close())],
  });
}
