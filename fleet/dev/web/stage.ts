// The stage: an animated scene that stands for a live stream.
import { at } from "./page.js";
import { Scene } from "./scene.js";

const STILL = 20; // seconds; the frame that is shown with reduced motion

export function startScene(): void {
  const box = at("stage");
  const still = matchMedia("(prefers-reduced-motion: reduce)").matches;
  const light = matchMedia("(prefers-color-scheme: light)");
  const scene = new Scene(at<HTMLCanvasElement>("scene"));

  const resize = () => {
    const { clientWidth: width, clientHeight: height } = box;
    scene.resize(width, height, light.matches);
    if (still) scene.draw(STILL);
  };
  new ResizeObserver(resize).observe(box);
  light.addEventListener("change", resize);
  resize();

  // The scene needs only 30 frames a second; the messages move on every frame.
  let drawn = -1;
  const frame = (time: number) => {
    const now = time / 1000;
    if (!box.classList.contains("recorded") && now - drawn >= 1 / 31) {
      scene.draw(now + STILL);
      drawn = now;
    }
    requestAnimationFrame(frame);
  };
  if (!still) requestAnimationFrame(frame);

  // The chat flies over a video element. The scene is a canvas, so an empty video marks the area below the bar.
  new ResizeObserver(() => box.style.setProperty("--below-bar", `${at("bar").offsetHeight + 10}px`)).observe(at("bar"));
}
