// The flying messages. Each is rendered once to its own canvas, and then only moved.
import { Tracks } from "./tracks.js";
import { shorten } from "./page.js";

const MAX_QUEUED = 150; // beyond this, the oldest appear only in the list
const MAX_LETTERS = 60; // longer text is truncated here, but shown in full in the list
const MAX_NAME = 18;
const FONT = 'system-ui, -apple-system, "Segoe UI", Roboto, "Noto Sans", "PingFang SC", "Microsoft YaHei", sans-serif';

export interface FlyingMessage {
  seq: number;
  name: string;
  text: string;
  colour: string;
  mine: boolean;
}

interface Airborne {
  seq: number;
  sprite: HTMLCanvasElement;
  width: number;
  height: number;
  speed: number;
  track: number;
  y: number;
  startedAt: number;
}

export class Flying {
  private context: CanvasRenderingContext2D;
  private queue: (FlyingMessage & { sprite?: HTMLCanvasElement })[] = [];
  private air: Airborne[] = [];
  private tracks = new Tracks();
  private width = 0;
  private height = 0;
  private ratio = 1;
  private size = 27;
  private top = 0;

  /** `still`: for reduced motion, messages appear in place for a moment instead of flying. */
  constructor(
    private canvas: HTMLCanvasElement,
    private still: boolean,
  ) {
    this.context = canvas.getContext("2d") as CanvasRenderingContext2D;
  }

  /** `top` is the height of the area covered by the top bar. */
  resize(width: number, height: number, top: number): void {
    this.ratio = Math.min(2, devicePixelRatio || 1);
    this.width = width;
    this.height = height;
    this.top = top;
    this.canvas.width = Math.round(width * this.ratio);
    this.canvas.height = Math.round(height * this.ratio);
    this.size = width < 560 ? 19 : 27;
    const room = (height - top) * (width < 560 ? 0.85 : 0.66);
    this.tracks.resize(Math.max(2, Math.floor(room / this.trackHeight)));
  }

  private get trackHeight(): number {
    return this.size * 1.75;
  }

  add(message: FlyingMessage): void {
    this.queue.push(message);
    if (this.queue.length > MAX_QUEUED) this.queue.splice(0, this.queue.length - MAX_QUEUED);
  }

  /** Removes a retracted message, whether queued or flying. */
  drop(seq: number): void {
    this.queue = this.queue.filter((m) => m.seq !== seq);
    this.air = this.air.filter((m) => m.seq !== seq);
  }

  clear(): void {
    this.queue = [];
    this.air = [];
  }

  /** The number of messages on screen. */
  get count(): number {
    return this.air.length;
  }

  draw(now: number): void {
    this.launch(now);
    const { context: c, ratio } = this;
    c.setTransform(ratio, 0, 0, ratio, 0, 0);
    c.clearRect(0, 0, this.width, this.height);
    this.air = this.air.filter((m) => {
      const age = now - m.startedAt;
      if (this.still) {
        if (age > 6) return false;
        c.globalAlpha = Math.min(1, (6 - age) / 0.6);
        c.drawImage(m.sprite, Math.max(6, (this.width - m.width) / 2), m.y, m.width, m.height);
        c.globalAlpha = 1;
        return true;
      }
      const x = this.width - age * m.speed;
      if (x < -m.width) return false;
      c.drawImage(m.sprite, x, m.y, m.width, m.height);
      return true;
    });
  }

  private launch(now: number): void {
    for (let next = this.queue[0]; next; next = this.queue[0]) {
      next.sprite ??= paint(next, this.size, this.ratio);
      const { sprite } = next;
      const width = sprite.width / this.ratio;
      const speed = (this.width + width) / (this.width < 560 ? 6.5 : 10);
      // A message that does not move keeps its track for the time that a moving one would need.
      const track = this.still ? this.freeTrack() : this.tracks.place(width, speed, this.width, now);
      if (track < 0) return;
      this.air.push({
        seq: next.seq,
        sprite,
        width,
        speed,
        track,
        height: sprite.height / this.ratio,
        y: this.top + track * this.trackHeight,
        startedAt: now,
      });
      this.queue.shift();
    }
  }

  private freeTrack(): number {
    const taken = new Set(this.air.map((m) => m.track));
    return this.tracks.last.findIndex((_, i) => !taken.has(i));
  }
}

/** Renders a message: a small name, then the text with a dark outline that is readable on any background. */
function paint({ name, text, colour, mine }: FlyingMessage, size: number, ratio: number): HTMLCanvasElement {
  const sprite = document.createElement("canvas");
  const c = sprite.getContext("2d") as CanvasRenderingContext2D;
  const who = shorten(name, MAX_NAME);
  const words = shorten(text.replace(/\s+/g, " "), MAX_LETTERS);
  const nameFont = `600 ${Math.round(size * 0.55)}px ${FONT}`;
  const textFont = `700 ${size}px ${FONT}`;
  const pad = mine ? size * 0.6 : 6;
  c.font = nameFont;
  const nameWidth = c.measureText(who).width + size * 0.4;
  c.font = textFont;
  const width = nameWidth + c.measureText(words).width + 2 * pad;
  const height = size * 1.6;
  sprite.width = Math.ceil(width * ratio);
  sprite.height = Math.ceil(height * ratio);
  c.scale(ratio, ratio);
  c.textBaseline = "middle";
  c.lineJoin = "round";
  if (mine) {
    c.fillStyle = "rgb(12 8 36 / .42)";
    c.strokeStyle = colour;
    c.lineWidth = 1.6;
    c.beginPath();
    c.roundRect(1, 1, width - 2, height - 2, height / 2);
    c.fill();
    c.stroke();
  }
  const write = (line: string, font: string, x: number, y: number, fill: string, outline: number) => {
    c.font = font;
    c.lineWidth = outline;
    c.strokeStyle = "rgb(6 3 24 / .8)";
    c.strokeText(line, x, y);
    c.fillStyle = fill;
    c.fillText(line, x, y);
  };
  write(who, nameFont, pad, height / 2 + size * 0.12, "rgb(255 255 255 / .82)", 3);
  write(words, textFont, pad + nameWidth, height / 2 + 1, colour, size * 0.16);
  return sprite;
}
