// The stage: the animated scene and the messages that fly over it.
import { Flying, type FlyingMessage } from "./flying.js";
import { at } from "./page.js";
import { Scene } from "./scene.js";

const STILL = 20; // seconds; the frame that is shown with reduced motion

/** Starts the animation and returns the controls for flying messages. */
export function stage(): Pick<Flying, "add" | "drop" | "clear"> {
  const box = at("stage");
  const still = matchMedia("(prefers-reduced-motion: reduce)").matches;
  const light = matchMedia("(prefers-color-scheme: light)");
  const scene = new Scene(at<HTMLCanvasElement>("scene"));
  const flying = new Flying(at<HTMLCanvasElement>("flying"), still);

  const resize = () => {
    const { clientWidth: width, clientHeight: height } = box;
    scene.resize(width, height, light.matches);
    flying.resize(width, height, at("bar").offsetHeight + 10);
    if (still) scene.draw(STILL);
  };
  new ResizeObserver(resize).observe(box);
  light.addEventListener("change", resize);
  resize();

  // The scene needs only 30 frames a second; the messages move on every frame.
  let drawn = -1;
  let flown = 0;
  const frame = (time: number) => {
    const now = time / 1000;
    if (!still && now - drawn >= 1 / 31) {
      scene.draw(now + STILL);
      drawn = now;
    }
    flying.draw(now);
    if (flown !== flying.count) box.dataset.flying = String((flown = flying.count)); // for tests, which cannot see a canvas
    requestAnimationFrame(frame);
  };
  requestAnimationFrame(frame);
  return flying;
}

export type { FlyingMessage };
