// The element's style sheet. Sites change it through the --barrage-* variables and ::part().
import { create } from "./dom.js";

const css = `
:host { display: grid; grid-template: minmax(0, 1fr) / minmax(0, 1fr); height: 480px; min-width: 0; }
:host([hidden]), [hidden] { display: none !important; }
* { box-sizing: border-box; }
p { margin: 0; }

.frame {
  --background: var(--barrage-background, #fff);
  --surface: var(--barrage-surface, #f2f2f5);
  --text: var(--barrage-text, #18181b);
  --muted: var(--barrage-muted, #5c5c68);
  --border: var(--barrage-border, #dcdce2);
  --accent: var(--barrage-accent, #4f46e5);
  --on-accent: var(--barrage-on-accent, #fff);
  --danger: var(--barrage-danger, #b42318);
  --mention: var(--barrage-mention, #ebeafd);
  --paid: var(--barrage-paid, #fff3cd);
  --radius: var(--barrage-radius, 8px);
  position: relative; display: flex; flex-direction: column; justify-content: flex-end; height: 100%; overflow: hidden;
  border: 1px solid var(--border); border-radius: var(--radius);
  background: var(--background); color: var(--text); color-scheme: light;
  font: var(--barrage-font-size, 14px) / 1.45 var(--barrage-font, system-ui, sans-serif);
  text-align: start; overflow-wrap: anywhere; container-type: size; contain-intrinsic-size: 340px 240px;
}
.frame.dark {
  --background: var(--barrage-background, #18181b);
  --surface: var(--barrage-surface, #27272c);
  --text: var(--barrage-text, #efeff1);
  --muted: var(--barrage-muted, #adadb8);
  --border: var(--barrage-border, #3a3a42);
  --accent: var(--barrage-accent, #a5a0ff);
  --on-accent: var(--barrage-on-accent, #18181b);
  --danger: var(--barrage-danger, #ff9c94);
  --mention: var(--barrage-mention, #2b2950);
  --paid: var(--barrage-paid, #3a3120);
  color-scheme: dark;
}

.row, .field { display: flex; align-items: center; gap: 6px; }
.grow { flex: 1; min-width: 0; }
.note { color: var(--muted); font-size: .9em; }
.label { color: var(--muted); font-size: .8em; font-weight: 600; }
.unseen { position: absolute; width: 1px; height: 1px; overflow: hidden; clip-path: inset(50%); }

button, .button, input, select { font: inherit; color: inherit; border-radius: calc(var(--radius) * .75); }
button, .button {
  flex: none; min-height: 32px; padding: 5px 12px; border: 1px solid var(--border);
  background: var(--background); font-weight: 500; text-decoration: none; cursor: pointer;
}
button:hover { background: var(--surface); }
button:disabled, button[aria-disabled] { cursor: default; opacity: .55; }
input, select { min-width: 0; min-height: 36px; padding: 0 10px; border: 1px solid var(--border); background: var(--background); }
input::placeholder { color: var(--muted); opacity: 1; }
input[type=checkbox] { width: 18px; height: 18px; min-height: 0; margin: 3px; accent-color: var(--accent); }
:focus-visible { outline: 2px solid var(--accent); outline-offset: -2px; }
svg { width: 20px; height: 20px; fill: none; stroke: currentColor; stroke-width: 1.8; stroke-linecap: round; stroke-linejoin: round; }
.icon { display: grid; place-items: center; width: 36px; height: 36px; padding: 0; border: 0; background: none; color: var(--muted); }
.icon[aria-pressed=true] { color: var(--accent); background: var(--mention); }
.icon.unread { background: radial-gradient(circle at 29px 7px, var(--danger) 3.5px, #0000 4px); color: var(--accent); }
.icon .emote { max-width: 32px; margin: 0; }
.primary, button.primary:hover { border-color: transparent; background: var(--accent); color: var(--on-accent); }
.primary:focus-visible { outline-offset: 2px; }
button.primary:disabled { background: var(--surface); color: var(--muted); }
.danger { color: var(--danger); }
.primary.danger, button.primary.danger:hover { background: var(--danger); color: var(--on-accent); }
.link { min-height: 24px; padding: 0 4px; border: 0; background: none; color: var(--accent); }

.header, .pinned, .announcement, .ticker { border-bottom: 1px solid var(--border); }
.header { flex: none; min-height: 45px; padding: 4px 6px; padding-inline-start: 12px; }
/* The bar keeps its height, or a growing count would move the banners. What needs a third row is left out. */
.title { display: flex; flex-wrap: wrap; align-items: baseline; gap: 0 8px; max-height: 2.5em; overflow: hidden; line-height: 1.25; white-space: nowrap; }
.count:not(:empty) { padding: 0 6px; border-radius: 9px; background: var(--accent); color: var(--on-accent); font-size: .85em; }
/* However many there are, the list keeps a line or more. The banners share the rest, down to a row each, and then scroll. */
.banners { display: grid; flex: none; grid-template: auto auto max-content / minmax(0, 1fr); max-height: min(60%, 100% - 2.3em); overflow-y: auto; }
.banners, .announcements, .grow, .remarks { scrollbar-width: thin; }
.banners > [role=status], .announcements { display: grid; overflow-y: auto; }
.banners > :has(.announcement), .announcement, .pinned { min-height: 2em; }
.pinned { display: flex; gap: 6px; padding: 0 12px; overflow: hidden; background: var(--surface); }
.pinned > .grow { max-height: 5.8em; margin-block: 4px; overflow-y: auto; }
.pinned > button { align-self: start; margin-top: 2px; }
.announcement { padding-inline: 12px 6px; overflow: hidden; background: var(--mention); }
.announcement .icon { align-self: start; height: 28px; }
.announcement > .grow { align-self: stretch; max-height: 2.9em; margin-block: 4px; overflow-y: auto; }
.ticker { display: flex; grid-row: 3; gap: 6px; padding: 5px 8px; overflow-x: auto; scrollbar-width: none; }
.ticker button::before { content: "★ " / ""; }
.ticker button {
  max-width: 15em; min-height: 26px; padding: 0 10px; overflow: hidden; border-color: #e0a100; border-radius: 13px;
  background: var(--paid); font-size: .9em; font-weight: 400; text-overflow: ellipsis; white-space: nowrap;
}

.stage { position: relative; display: flex; flex: 1; flex-direction: column; min-height: 0; overflow: hidden; }
.viewport { position: relative; flex: 1; contain: strict; }
.list {
  position: absolute; inset: 0; display: flex; flex-direction: column-reverse; overflow: hidden auto;
  overflow-anchor: none; overscroll-behavior: contain; scrollbar-width: thin;
}
.list > div { flex: none; padding: 6px 0; }
.older { display: block; margin: 4px auto; font-size: .9em; }
.resume { position: absolute; bottom: 8px; left: 50%; transform: translateX(-50%); border-radius: 16px; white-space: nowrap; }
/* The button must not cover the line that has the focus, which starts at the bottom. */
.keyboard .resume { top: 8px; bottom: auto; }
.keyboard .list { scroll-padding-top: 44px; }
.held {
  position: absolute; top: 4px; left: 50%; padding: 1px 10px; transform: translateX(-50%); border-radius: 12px;
  background: var(--accent); color: var(--on-accent); font-size: .86em; white-space: nowrap; pointer-events: none;
}
.empty { position: absolute; inset: 45% 12px auto; color: var(--muted); text-align: center; }

/* Containment also clips stacked marks, so that no message can paint over another. */
.message { position: relative; padding: 4px 12px; contain: content; }
.content { display: block; overflow: hidden; }
/* One message must not push all others out of view. Its actions show the whole text. */
.message:not(.paid) > .content:not(.long), .excerpt { display: -webkit-box; -webkit-box-orient: vertical; -webkit-line-clamp: 8; overflow: hidden; }
.paid .excerpt { display: block; }
.text a { color: var(--accent); }
.message.pending .text, .message.failed .text { color: var(--muted); }
.message.mentioned { background: var(--mention); box-shadow: inset 3px 0 var(--accent); }
.message.paid { margin: 4px 8px; padding: 6px 10px; border-radius: var(--radius); background: var(--paid); box-shadow: inset 0 0 0 1px #e0a100; }
.message.gone .note { font-style: italic; }
.name { color: var(--on-light); font-weight: 600; }
.dark .name { color: var(--on-dark); }
.name::after { content: ":"; color: var(--muted); font-weight: 400; }
.avatar { width: 20px; height: 20px; margin-inline-end: 5px; border-radius: 50%; object-fit: cover; vertical-align: -5px; }
.badge { margin-inline-end: 4px; }
img.badge { width: 18px; height: 18px; object-fit: contain; vertical-align: -4px; }
span.badge { display: inline-block; padding: 0 5px; border-radius: 4px; background: var(--border); font-size: .78em; font-weight: 600; vertical-align: 1px; }
span.moderator { background: #15753a; color: #fff; }
.emote { height: 1.7em; min-width: 1em; max-width: 6em; object-fit: contain; vertical-align: middle; }
.quote {
  display: block; max-width: 100%; overflow: hidden; color: var(--muted); font-size: .86em;
  text-overflow: ellipsis; white-space: nowrap;
}
button.quote { min-height: 24px; padding: 0; border: 0; background: none; font-weight: 400; text-decoration: underline dotted; }
.gap { display: flex; align-items: center; gap: 8px; padding: 6px 12px; color: var(--muted); font-size: .86em; }
.gap::before, .gap::after { content: ""; flex: 1; border-top: 1px dashed var(--border); }

/* On a touch screen the button stays invisible: a tap anywhere on the line opens its actions. */
.more { position: absolute; top: 2px; inset-inline-end: 6px; width: 30px; min-height: 24px; padding: 0; opacity: 0; }
.more::before {
  content: ""; position: absolute; top: 50%; left: 50%; width: 3px; height: 3px; margin: -1.5px; border-radius: 50%;
  background: currentColor; box-shadow: 6px 0, -6px 0;
}
.more:focus-visible, .card .more { opacity: 1; }
.message.sent:not(.paid, .mentioned):focus-within { background: var(--surface); }
@media (hover: hover) {
  .message.sent:not(.paid, .mentioned):hover { background: var(--surface); }
  .message:hover .more { opacity: 1; }
  .ticker { scrollbar-width: thin; } /* a mouse cannot swipe */
}

.panel {
  position: absolute; inset: auto 0 0; display: flex; flex-direction: column; max-height: 100%; outline: 0;
  border-top: 1px solid var(--border); border-radius: var(--radius) var(--radius) 0 0;
  background: var(--background); box-shadow: 0 0 0 100vmax #0002;
}
.panel.tall { top: 0; border-top: 0; border-radius: 0; }
.dark .panel { box-shadow: 0 0 0 100vmax #0006; }
.panel > .row { flex: none; padding: 4px 6px; padding-inline-start: 12px; }
.panel strong { overflow: hidden; text-overflow: ellipsis; white-space: nowrap; }
.sheet, .stack { display: grid; grid-template-columns: minmax(0, 1fr); gap: 8px; }
.sheet { padding: 0 12px 12px; overflow-y: auto; }
.sheet > :empty:not(input) { display: none; }
.card { position: relative; padding: 8px 10px; border-radius: var(--radius); background: var(--surface); }
.card .more { top: auto; bottom: 2px; min-height: 24px; border: 0; background: none; }
.card .buttons { margin-top: 6px; }
.buttons, .emotes { display: flex; flex-wrap: wrap; gap: 6px; }
.buttons button, .quick button { padding-inline: 6px; }
.buttons button, .buttons .choices { flex: auto; }
/* What can no longer be used keeps its space. */
.choices { position: relative; display: flex; gap: 6px; }
.choices .note { position: absolute; inset: 0; display: grid; place-items: center; white-space: nowrap; }
.void, .concealed, .done .choices button, .card:not(.done) .choices .note { visibility: hidden; }
.card.done { background: none; box-shadow: inset 0 0 0 1px var(--border); }
.sheet .message.paid { margin: 0; }
.field { min-height: 28px; }

.dock { display: flex; flex: none; flex-direction: column; justify-content: flex-end; }
/* It leaves space for the header and two lines. Only the notice and the status give way, and scroll. */
.footer {
  position: relative; display: flex; flex: none; flex-direction: column; justify-content: flex-end; max-height: calc(100cqh - 7.5em);
  padding: 8px; border-top: 1px solid var(--border); background: var(--background);
}
.remarks { overflow-y: auto; }
.notice:not(:empty) {
  max-height: 6em; margin-bottom: 8px; padding: 6px 10px; overflow: hidden;
  border-radius: var(--radius); background: var(--mention); font-size: .93em;
}
.notice.problem { background: var(--surface); color: var(--danger); }
.status { display: flex; align-items: center; gap: 8px; padding: 0 4px; overflow: hidden; color: var(--muted); font-size: .9em; }
.status.speaking, .status:not(.speaking) div[role=status]:not(:empty) { margin-bottom: 6px; }
.status.prominent { margin-bottom: 8px; padding: 6px 10px; border-radius: var(--radius); background: var(--surface); color: var(--text); font-size: .93em; }
.status div[role=status] { color: var(--muted); }
[role=timer] { color: var(--text); font-variant-numeric: tabular-nums; }
.reactions { display: flex; flex-wrap: wrap; gap: 4px; }
.reactions:not(:empty) { margin-bottom: 8px; }
/* It has space for any total, so that a growing one does not move the next button. */
.reactions button {
  position: relative; display: flex; align-items: center; justify-content: center; gap: 4px;
  min-width: 5em; min-height: 28px; padding: 0 4px; border-radius: 14px; font-size: .9em;
}
.reactions button > :empty { display: none; }
.emoji { font-family: "Apple Color Emoji", "Segoe UI Emoji", "Noto Color Emoji", sans-serif; }
.reactions .emote { height: 1.3em; }
.floating { position: absolute; opacity: 0; pointer-events: none; }
.composer { position: relative; }
.composer input { flex: 1; width: 0; }
[aria-invalid=true] + .note { color: var(--danger); font-weight: 600; }
.composer .quote { padding-inline-start: 4px; }
.suggestions {
  position: absolute; inset: auto 0 calc(100% + 4px); padding: 4px; border: 1px solid var(--border);
  border-radius: var(--radius); background: var(--background); box-shadow: 0 4px 16px #0003;
}
[role=option] { display: flex; align-items: center; gap: 8px; height: 32px; padding: 0 8px; overflow: hidden; border-radius: 4px; white-space: nowrap; cursor: pointer; }
[role=option][aria-selected=true] { background: var(--mention); }

/* Under a video on a phone, every line counts. */
@container (max-height: 400px) {
  .header { min-height: 37px; padding-block: 0; }
  .pinned .label { display: none; }
  .pinned > .grow { max-height: 2.9em; }
  .ticker { padding-block: 3px; }
  .footer { padding: 6px; }
  .panel > .row { padding-block: 0; }
  .stage:has(.panel:not([hidden])) + .dock .reactions { display: none; }
}
@container (max-width: 400px) {
  .header { gap: 2px; }
  .header .icon { width: 32px; }
}
@container (max-height: 280px) {
  .ticker, .reactions { display: none; }
  /* The header and a line come first, but not before the input and one row above it, such as Sign in. */
  .footer { max-height: max(100cqh - 5em, 7.5em); }
  .pinned > .grow { max-height: 1.45em; }
}

/* Below 16 px, iOS zooms in on an input that gets the focus. */
@media (pointer: coarse) {
  input, select { font-size: max(1em, 16px); }
  .sheet button { min-height: 40px; }
}
@media (forced-colors: active) {
  .message.mentioned, .message.paid, [role=option][aria-selected=true] { border: 1px solid; }
}

.frame.overlay { border: 0; background: var(--barrage-background, none); font-size: var(--barrage-font-size, 20px); pointer-events: none; }
.overlay.dark { --muted: var(--barrage-muted, #dcdce2); text-shadow: 0 0 2px #000, 0 1px 2px #000, 0 0 4px #000; }
.overlay .list { overflow: hidden; }
.overlay .message { font-weight: 500; }
.fading { opacity: 0; transition: opacity .5s; }
.overlay .message:not(.paid) > .content:not(.long), .overlay .excerpt { -webkit-line-clamp: 4; }
.overlay .badge { text-shadow: none; }
.overlay .message.mentioned { background: none; box-shadow: none; }
.overlay :is(.older, .resume, .empty, .gap, .gone, .shadowed, .long > button, .status:not(.stopped)) { display: none; }
`;

const sheets = new WeakMap<Document, CSSStyleSheet>();

/** A constructed style sheet needs no exception in a Content Security Policy. */
export function adoptStyles(root: ShadowRoot): void {
  // Safari has them from 16.4.
  if (!root.adoptedStyleSheets) {
    if (!root.querySelector("style")) root.append(create("style", {}, css));
    return;
  }

  // A template's document has no window, and draws nothing.
  const { ownerDocument } = root;
  if (!ownerDocument.defaultView) return;

  let sheet = sheets.get(ownerDocument);
  if (!sheet) {
    sheet = new ownerDocument.defaultView.CSSStyleSheet();
    sheet.replaceSync(css);
    sheets.set(ownerDocument, sheet);
  }
  root.adoptedStyleSheets = [sheet];
}
