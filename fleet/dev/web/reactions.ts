// Reaction buttons with their totals, and the symbols that float up from them.
import { type BarrageError, type Room, react, watchReactions } from "/sdk/barrage.js";
import { at, button, make, notice } from "./page.js";

const SYMBOLS = new Map([
  ["heart", "❤️"],
  ["like", "★"],
  ["laugh", "😂"],
  ["wow", "😮"],
]);
const PUSH = 500; // ms between updates from the server
const MAX_SYMBOLS = 8; // maximum symbols per kind and update

const compact = new Intl.NumberFormat("en", { notation: "compact", maximumFractionDigits: 1 });
const reducedMotion = matchMedia("(prefers-reduced-motion: reduce)");

/** Shows the reactions of a room until it is left. */
export function showReactions(room: Room): void {
  let controls: ReturnType<typeof control>[] = [];
  at("reactions").replaceChildren();
  watchReactions(room, (reactions) => {
    if (`${reactions.map(({ kind }) => kind)}` !== `${controls.map(({ kind }) => kind)}`) {
      controls = reactions.map(({ kind }) => control(room, kind));
      at("reactions").replaceChildren(...controls.map(({ element }) => element));
    }
    for (const [i, { total, added }] of reactions.entries()) controls[i]?.update(total, added);
  });
}

function control(room: Room, kind: string) {
  const symbol = SYMBOLS.get(kind) ?? kind;
  const count = make("b");
  let own = 0; // the user's own reactions: already animated, but not yet in the total
  const tap = async () => {
    if (!(await react(room, kind))) return;
    own++;
    rise(element, symbol, 0);
  };
  const element = button(symbol, () => tap().catch((error: BarrageError) => notice(error.message)), "chip");
  element.append(count);
  const update = (total: number, added: number) => {
    count.textContent = total ? compact.format(total) : "";
    element.setAttribute("aria-label", `${kind}: ${total}`);
    for (let i = Math.min(added - own, MAX_SYMBOLS); i > 0; i--) rise(element, symbol, Math.random() * PUSH);
    own = Math.max(0, own - added);
  };
  return { kind, element, update };
}

function rise(from: HTMLElement, symbol: string, delay: number): void {
  if (reducedMotion.matches || document.hidden) return;
  const element = make("i", "", symbol);
  from.append(element);
  const height = at("stage").clientHeight * (0.3 + Math.random() * 0.25);
  const end = `translate(${Math.random() * 110 - 70}px, ${-height}px) scale(${1 + Math.random() * 0.7})`;
  const frames = { opacity: [1, 1, 0], transform: ["scale(.6)", end] };
  element.animate(frames, { duration: 2000, delay, easing: "ease-out" }).onfinish = () => element.remove();
}
