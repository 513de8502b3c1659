// The page's client. The chat element shares it, so this is where the page adds to what the element publishes.
import { createClient, type Draft } from "/sdk/barrage.js";
import { at } from "./page.js";
import { isTrack, position } from "./video.js";
import { token } from "./visitor.js";

/** In a very busy room, the page receives a sample of this many messages a second. */
const deliverRate = 50;

export const client = createClient({ endpoints: "/", token, app: "barrage-dev/1" });

const join = client.room.bind(client);
client.room = (name, options) => {
  const room = join(name, { deliverRate, ...options });
  const publish = room.publish.bind(room);

  room.publish = (message, publishOptions) => {
    const draft: Draft = typeof message === "string" ? { text: message } : message;
    const began = performance.now();
    const outcome = publish(isTrack(name) ? { ...draft, danmaku: { at: position() } } : draft, publishOptions);

    // The chat shows failures.
    outcome.then(() => showLatency(performance.now() - began)).catch(() => {});
    return outcome;
  };
  return room;
};

let latency = 0;

/** Latency varies, so the page shows a moving average. */
function showLatency(took: number): void {
  latency = latency ? latency * 0.7 + took * 0.3 : took;
  at("latency").textContent = latency < 10 ? `${latency.toFixed(1)} ms` : `${Math.round(latency)} ms`;
}
