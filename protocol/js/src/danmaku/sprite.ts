// Renders a flying message once, to a canvas of its own.
import { scaleOf } from "./appearance.js";

/** Longer texts and names are cut. */
const maxLetters = 60;
const maxName = 18;

const family = 'system-ui, -apple-system, "Segoe UI", Roboto, "Noto Sans", "PingFang SC", "Microsoft YaHei", sans-serif';

export interface FlyingMessage {
  readonly seq: number;
  readonly text: string;
  /** Shown in small letters before the text. */
  readonly name?: string;
  /** Any CSS colour. Default white. */
  readonly color?: string;
  readonly mode?: "scroll" | "top" | "bottom";
  /** Relative to the default, 25. The layer scales fonts to its width. */
  readonly size?: number;
  /** When it was written, in Unix milliseconds. It stops waiting once a message that is over two seconds newer is added. */
  readonly time?: number;
  /** The viewer wrote it. It goes first, and has a frame. */
  readonly own?: boolean;
}

type Segmenter = new () => { segment(text: string): Iterable<{ segment: string }> };

/** Cuts between letters as a reader sees them, where the browser can. */
function shorten(text: string, most: number): string {
  if (text.length <= most) return text;
  const { Segmenter } = Intl as { Segmenter?: Segmenter };
  const start = text.slice(0, most * 16);
  const letters = Segmenter ? Array.from(new Segmenter().segment(start), ({ segment }) => segment) : [...start];
  return letters.length <= most ? start : `${letters.slice(0, most - 1).join("")}…`;
}

/** A small name, then the text with a dark outline that is readable on any background. `base` is the default font size. */
export function paint(message: FlyingMessage, base: number, ratio: number): HTMLCanvasElement {
  const { name = "", text, color = "#ffffff", own } = message;
  const size = base * scaleOf(message.size);
  const sprite = document.createElement("canvas");
  const c = sprite.getContext("2d") as CanvasRenderingContext2D;
  const who = shorten(name, maxName);
  const words = shorten(text.replace(/\s+/g, " "), maxLetters);
  const nameFont = `600 ${Math.round(base * 0.55)}px ${family}`;
  const textFont = `700 ${size}px ${family}`;
  const pad = own ? base * 0.6 : 6;
  c.font = nameFont;
  const nameWidth = who ? c.measureText(who).width + base * 0.4 : 0;
  c.font = textFont;
  const width = nameWidth + c.measureText(words).width + 2 * pad;
  const height = base * 1.6;
  sprite.width = Math.ceil(width * ratio);
  sprite.height = Math.ceil(height * ratio);
  c.scale(ratio, ratio);
  c.textBaseline = "middle";
  c.lineJoin = "round";
  if (own) {
    c.fillStyle = "rgba(12, 8, 36, .42)";
    c.strokeStyle = color;
    c.lineWidth = 1.6;
    c.beginPath();
    c.arc(height / 2, height / 2, height / 2 - 1, Math.PI / 2, -Math.PI / 2);
    c.arc(width - height / 2, height / 2, height / 2 - 1, -Math.PI / 2, Math.PI / 2);
    c.closePath();
    c.fill();
    c.stroke();
  }
  const write = (line: string, font: string, x: number, y: number, fill: string, outline: number) => {
    c.font = font;
    c.lineWidth = outline;
    c.strokeStyle = "rgba(6, 3, 24, .8)";
    c.strokeText(line, x, y);
    c.fillStyle = fill;
    c.fillText(line, x, y);
  };
  write(who, nameFont, pad, height / 2 + base * 0.12, "rgba(255, 255, 255, .82)", 3);
  write(words, textFont, pad + nameWidth, height / 2 + 1, color, size * 0.16);
  return sprite;
}
