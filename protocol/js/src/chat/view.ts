// One room's chat: builds the parts, and connects them to the room and to each other.
import type { Off } from "../index.js";
import { hasActions, openActions } from "./actions.js";
import { Announcer } from "./announcer.js";
import { onArrival } from "./arrivals.js";
import { Composer } from "./composer.js";
import { type Context, warn } from "./context.js";
import { create } from "./dom.js";
import type { Draft } from "./draft.js";
import { Header } from "./header.js";
import { Highlights } from "./highlights.js";
import { expectedReactionTime, freeHeight, keepHeights } from "./hold.js";
import { List } from "./list.js";
import { Notice } from "./notice.js";
import { type Desk, Panel } from "./panel.js";
import { openEmotes } from "./picker.js";
import { Quotes } from "./quotes.js";
import { Reactions } from "./reactions.js";
import { withReason } from "./sentences.js";
import { StatusLine } from "./status.js";
import { Video } from "./video.js";

export interface View {
  readonly elements: readonly HTMLElement[];
  readonly video: Video;
  /** Shows the current state. With `redraw`, messages look different, or others are hidden. */
  update(redraw?: boolean): void;
  /** The element has moved in the document, which resets its scroll position. */
  moved(): void;
  /** Also leaves the room. */
  close(): void;
}

export function chatView(context: Context, draft: Draft): View {
  const { room, strings, hold } = context;
  const video = new Video(context);
  const notice = new Notice(strings, hold);
  const sheetChanged = (isOpen: boolean) => {
    hold.moved(undefined /* area */, isOpen ? expectedReactionTime : undefined);
    if (isOpen) fitBars(); // the footer must not cover the sheet's buttons
  };
  const panel = new Panel(strings, notice, () => list.focus(), sheetChanged);
  const desk: Desk = { ...context, panel, notice };

  const quotes = new Quotes(room, () => {
    list.requestDraw();
    composer.update();
  });
  const list: List = new List(context, {
    quotes,
    attempt: notice.attempt,
    hasActions: (entry) => hasActions(context, entry),
    openActions: (entry) => openActions(desk, composer, entry),
    leftOut: () => status.noteLeftOut(),
  });
  const composer: Composer = new Composer(desk, {
    draft,
    quotes,
    notice,
    counted: () => status.update(composer.wait),
    sent: () => list.resume(),
    pickEmote: () => openEmotes(desk, composer),
  });

  const header = new Header(desk, video);
  const status = new StatusLine(context, () => list.showAll());
  const reactions = new Reactions(context, notice);
  const announcer = new Announcer(context);
  const highlights = new Highlights(desk, (entry) => openActions(desk, composer, entry));
  header.element.append(highlights.button);
  onArrival(context, quotes, (arrival) => {
    for (const part of [list, highlights, announcer]) part.add(arrival);
  });

  let { can } = room.state;
  const update = (redraw = false) => {
    if (redraw) {
      list.redraw();
      header.redraw();
      reactions.redraw();
      video.danmaku.redraw();
    }

    // The viewer's rights decide which lines are shown, and their buttons.
    if (can !== room.state.can) list.redraw();
    can = room.state.can;

    for (const part of [header, list, panel, reactions, composer]) part.update();
    status.update(composer.wait);
  };

  // A join also reports a clearing that is among the recent messages, but a newcomer has lost nothing.
  let hasSeenMessages = room.messages.length > 0;
  room.on("messages", (messages) => {
    hasSeenMessages ||= messages.length > 0;
  });
  room.on("purge", ({ cleared }) => cleared && hasSeenMessages && notice.inform(strings.cleared));
  room.on("denied", ({ reason }) => notice.complain(withReason(strings, strings.denied, reason)));
  room.on("reset", ({ reason }) => {
    if (reason !== "user") return;
    notice.clear();
    panel.close();
  });
  const unwatch = watchState(context, update);

  const stage = create("div", { class: "stage" }, header.banners, list.element, panel.element);
  const remarks = create("div", { class: "remarks" }, notice.element, status.element);
  const footer = create("div", { class: "footer" }, remarks, reactions.element, composer.element);
  hold.watch(stage);
  panel.closeOnClickIn(stage);
  footer.addEventListener("input", () => hold.release());
  composer.element.addEventListener("focusin", () => list.endKeyboardPause());

  // During a hold the bars keep their heights. A footer that grows then covers the end of the list, instead of pushing it up.
  const dock = create("div", { class: "dock" }, footer);
  const fitBars = () => {
    const bars = [header.element, dock];
    bars.forEach(freeHeight);
    if (hold.isHeld) keepHeights(bars);
  };
  hold.onChange(fitBars);

  return {
    elements: [header.element, stage, dock, announcer.element],
    video,
    update,
    moved() {
      announcer.stop();
      list.resume();
    },
    close() {
      unwatch();
      video.set(undefined, undefined);
      for (const part of [hold, panel, list, header, composer, status]) part.close();
      announcer.stop();
      room.leave();
    },
  };
}

/** Only the messages, to lay over a stream. It says why it is empty only if that will not change by itself. */
export function overlayView(context: Context): View {
  const { room } = context;
  const video = new Video(context);
  const status = new StatusLine(context);
  const quotes = new Quotes(room, () => list.requestDraw());
  const list: List = new List(context, {
    quotes,
    attempt: async () => false,
    hasActions: () => false,
    openActions() {},
    leftOut() {},
    lifetime: () => context.site.fade,
  });
  onArrival(context, quotes, (arrival) => list.add(arrival));

  const update = (redraw = false) => {
    if (redraw) {
      list.redraw();
      video.danmaku.redraw();
    }

    list.requestDraw(); // `fade` may have changed
    list.update();
    status.update(0);
  };
  const unwatch = watchState(context, update);

  return {
    elements: [create("div", { class: "stage" }, list.element), status.element],
    video,
    update,
    moved() {},
    close() {
      unwatch();
      video.set(undefined, undefined);
      list.close();
      status.close();
      room.leave();
    },
  };
}

/** Leaving the room removes the room's listeners, but not the client's. */
function watchState({ room, client }: Context, update: (redraw?: boolean) => void): Off {
  let reported = room.state.error;
  room.on("state", ({ phase, error }) => {
    // Viewers get a plain sentence, but the site's developer needs the cause. A client that stops reports that itself.
    const isNews = phase === "lost" && error !== reported && error?.code !== "banned" && client.state.phase !== "closed";
    if (isNews) warn(`cannot join ${room.name}:`, error?.message, error?.hint ?? "");
    reported = error;
    update();
  });
  room.on("hide", () => update(true));
  return client.on("state", () => update());
}
