// The flying layer: draws messages on a canvas, by the clock or by the position of a video.
import type { Off } from "../types.js";
import { blockers, type Flight, freeLane } from "./lanes.js";
import { attachRenderer, type VideoLike } from "./playback.js";
import { type FlyingMessage, paint } from "./sprite.js";
import type { Track } from "./types.js";
import { type Waiting, WaitingList } from "./waiting.js";

/** For how many seconds the viewer's own message waits for a free lane, before it displaces the messages of others. */
const maxOwnWait = 0.5;

/** For how many seconds a message stays in place, and for how many of these it fades. */
const stayTime = 6;
const fadeTime = 0.6;

/** A canvas of fewer CSS pixels than this uses the narrow layout. */
const narrowWidth = 560;
// `flightTime` is the seconds that a message takes to cross the canvas. `area` is the share of the height used for
// lanes.
const narrow = { fontSize: 19, flightTime: 6.5, area: 0.85 };
const wide = { fontSize: 27, flightTime: 10, area: 0.66 };

export interface FlyingOptions {
  /** Messages move with this video: they stop when it pauses, and follow its speed. */
  video?: VideoLike;
  /** How many pixels at the top stay free, such as for a title bar. */
  top?: () => number;
  /** Called before each frame is drawn, such as to move the canvas. */
  beforeFrame?: () => void;
}

export interface FlyingLayer {
  /** Shows a message as soon as a lane is free, or not at all if that takes over two seconds. The viewer's own goes first. */
  add(message: FlyingMessage): void;
  /** Removes a message, whether it is waiting or flying. */
  remove(seq: number): void;
  clear(): void;
  /** Clears the canvas and stops drawing. */
  close(): void;
}

/** Shows a track on a canvas that lies over the video. Give the canvas its size with CSS. */
export function attachCanvas(
  track: Track,
  canvas: HTMLCanvasElement,
  video: VideoLike,
  options?: Pick<FlyingOptions, "top">,
): Off {
  const layer = createFlyingLayer(canvas, { ...options, video });
  const stop = attachRenderer(track, video, {
    show: (comment) => layer.add(comment),
    remove: ({ seq }) => layer.remove(seq),
    seek: () => layer.clear(),
  });
  return () => {
    stop();
    layer.close();
  };
}

/**
 * Starts to draw on a canvas. Give it its size with CSS. Its attribute `data-flying` has the number of messages on the screen. For
 * users who prefer reduced motion, messages stay in place.
 */
export const createFlyingLayer = (canvas: HTMLCanvasElement, options: FlyingOptions = {}): FlyingLayer =>
  new Layer(canvas, options);

interface Airborne extends Flight {
  readonly seq: number;
  readonly own: boolean;
  readonly mode: FlyingMessage["mode"];
  readonly sprite: HTMLCanvasElement;
  readonly height: number;
}

class Layer implements FlyingLayer {
  private readonly context: CanvasRenderingContext2D;
  private readonly reducedMotion = matchMedia("(prefers-reduced-motion: reduce)");
  private queue = new WaitingList();
  private flights: Airborne[] = [];
  /** The id of the requested animation frame; 0 while there is nothing to draw. */
  private frame = 0;
  private width = 0;
  private height = 0;
  /** Canvas pixels per CSS pixel. */
  private ratio = 1;
  private top = 0;

  constructor(
    private readonly canvas: HTMLCanvasElement,
    private readonly options: FlyingOptions,
  ) {
    this.context = canvas.getContext("2d") as CanvasRenderingContext2D;
    canvas.dataset.flying = "0";
  }

  add(message: FlyingMessage): void {
    this.queue.add(message, this.now());
    this.frame ||= requestAnimationFrame(this.step);
  }

  remove(seq: number): void {
    this.queue.remove(({ message }) => message.seq === seq);
    this.flights = this.flights.filter((flight) => flight.seq !== seq);
  }

  clear(): void {
    this.queue = new WaitingList();
    this.flights = [];
  }

  close(): void {
    cancelAnimationFrame(this.frame);
    this.clear();
    // With nothing left to draw, this last step erases the canvas and requests no further frame.
    this.step();
  }

  private now(): number {
    return this.options.video?.currentTime ?? performance.now() / 1000;
  }

  private get layout() {
    return this.width < narrowWidth ? narrow : wide;
  }

  private get laneHeight(): number {
    return this.layout.fontSize * 1.75;
  }

  /** Runs for each frame while there is something to draw. */
  private readonly step = () => {
    const now = this.now();
    this.options.beforeFrame?.();
    this.measure();
    this.launch(now);
    this.draw(now);

    const count = `${this.flights.length}`;
    if (this.canvas.dataset.flying !== count) this.canvas.dataset.flying = count;
    this.frame = this.flights.length + this.queue.length > 0 ? requestAnimationFrame(this.step) : 0;
  };

  private measure(): void {
    const { canvas } = this;
    const ratio = Math.min(2, devicePixelRatio || 1);
    this.top = this.options.top?.() ?? 0;
    if (canvas.clientWidth === this.width && canvas.clientHeight === this.height && ratio === this.ratio) return;

    this.width = canvas.clientWidth;
    this.height = canvas.clientHeight;
    this.ratio = ratio;
    canvas.width = Math.round(this.width * ratio);
    canvas.height = Math.round(this.height * ratio);

    // Without a size from CSS, the canvas would now be larger, and grow again with each frame.
    if (canvas.clientWidth !== this.width) canvas.style.width = `${this.width}px`;
    if (canvas.clientHeight !== this.height) canvas.style.height = `${this.height}px`;
  }

  /** Moves waiting messages into free lanes. A lane is one row of the canvas. */
  private launch(now: number): void {
    // No message overtakes an earlier one of its mode.
    const fullModes = new Set<FlyingMessage["mode"]>();
    const staysInPlace = this.reducedMotion.matches;

    this.queue.offer(now, (waiting) => {
      const { mode: wanted = "scroll" } = waiting.message;
      const mode = wanted === "scroll" && staysInPlace ? "top" : wanted;

      const launched = !fullModes.has(mode) && this.enterLane(waiting, mode, now);
      if (!launched) fullModes.add(mode);
      return launched;
    });
  }

  /** Returns false if the message finds no lane. */
  private enterLane(waiting: Waiting, mode: FlyingMessage["mode"], now: number): boolean {
    const { fontSize, flightTime, area } = this.layout;
    const { seq, own = false } = waiting.message;
    const lanes = Math.max(2, Math.floor(((this.height - this.top) * area) / this.laneHeight));
    const sameMode = this.flights.filter((flight) => flight.mode === mode);

    // Painting is the costly part, and most messages of a busy room never fly. So first check that even the slowest one would fit.
    if (!own && freeLane(blockers(sameMode, 0, this.width, now), lanes) < 0) return false;

    waiting.sprite ??= paint(waiting.message, fontSize, this.ratio);
    const { sprite } = waiting;
    const width = sprite.width / this.ratio;
    const speed = mode === "scroll" ? (this.width + width) / flightTime : 0;

    const inTheWay = blockers(sameMode, speed, this.width, now);
    let lane = freeLane(inTheWay, lanes);

    // On a small screen, all lanes can stay taken for longer than a message may wait.
    // The viewer's own message then takes a lane, and removes the messages of others that are in its way.
    if (lane < 0 && own && now - waiting.since >= maxOwnWait) {
      const ownInTheWay = inTheWay.filter((flight) => flight.own);
      lane = freeLane(ownInTheWay, lanes);
      this.flights = this.flights.filter((flight) => flight.lane !== lane || !inTheWay.includes(flight));
    }
    if (lane < 0) return false;

    this.flights.push({ seq, own, mode, sprite, width, height: sprite.height / this.ratio, speed, lane, startedAt: now });
    return true;
  }

  private draw(now: number): void {
    const { context, ratio, laneHeight } = this;
    context.setTransform(ratio, 0, 0, ratio, 0, 0);
    context.clearRect(0, 0, this.width, this.height);

    // At whole pixels, a sprite is copied. Between them, it is resampled, which is slower and blurs it.
    const snap = (position: number) => Math.round(position * ratio) / ratio;

    // Draw each flight, and drop those that have ended. A flight without speed stays in the centre and fades out.
    this.flights = this.flights.filter(({ mode, sprite, width, height, speed, lane, startedAt }) => {
      const age = now - startedAt;
      const x = speed ? this.width - age * speed : Math.max(6, (this.width - width) / 2);
      const hasEnded = speed ? x < -width : age > stayTime;
      if (hasEnded) return false;

      const y = mode === "bottom" ? this.height - (lane + 1) * laneHeight : this.top + lane * laneHeight;
      context.globalAlpha = speed ? 1 : Math.min(1, (stayTime - age) / fadeTime);
      context.drawImage(sprite, snap(x), snap(y), width, height);
      return true;
    });
  }
}
