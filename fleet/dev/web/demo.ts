// The demo's board: where the sample viewers are, and a button that takes a region down.
import type { createClient } from "/sdk/barrage.js";
import { at, button, make, notice } from "./page.js";
import { roomInUrl } from "./rooms.js";
import { SAMPLE_ROOM } from "./video.js";
import { request } from "./visitor.js";

const POLL_EVERY = 500; // ms

interface Region {
  name: string;
  down_ms: number;
  /** By the index of their home region. */
  viewers: number[];
}

interface Board {
  /** The room of the sample chat. */
  clock: string;
  /** Texts that the filter matches in that room. */
  words?: string[];
  console: string;
  regions: Region[];
  drill: { region: string; running: boolean; passed: boolean; result: string };
}

async function takeDown(region: string): Promise<void> {
  const response = await request(`/dev/demo/outage?${new URLSearchParams({ region })}`, { method: "POST" }).catch(
    () => undefined,
  );
  if (!response?.ok) notice((await response?.text()) ?? "The dev server cannot be reached.");
}

/** Adds the card of a region, and returns the function that updates it. */
function addCard({ name, viewers }: Region, index: number) {
  const [count, you] = [make("span", "count"), make("span", "here", "you")];
  const groups = viewers.map((_, home) => make("span", `home-${home}`));
  const action = button("Take down", () => takeDown(name));
  action.ariaLabel = `Take down ${name}`;
  const card = make(
    "li",
    `home-${index}`,
    make("p", "", make("b", "", name), you, count),
    make("div", "dots", ...groups),
    action,
  );
  card.dataset.region = name;
  at("demo-regions").append(card);
  return (now: Region, busy: boolean, visitorsRegion: string | undefined) => {
    const total = now.viewers.reduce((a, b) => a + b);
    count.replaceChildren(String(total), make("span", "wide", total === 1 ? " viewer" : " viewers"));
    you.hidden = visitorsRegion !== name;
    card.classList.toggle("down", now.down_ms > 0);
    action.disabled = busy;
    setText(action, now.down_ms > 0 ? `Down, ${Math.ceil(now.down_ms / 1000)} s` : "Take down");
    for (const [home, group] of groups.entries()) {
      const wanted = now.viewers[home] ?? 0;
      while (group.childElementCount > wanted) group.lastElementChild?.remove();
      while (group.childElementCount < wanted) group.append(make("i"));
    }
  };
}

/** Leaves the same text alone, so that a screen reader does not repeat it. */
function setText(element: HTMLElement, text: string): void {
  if (element.textContent !== text) element.textContent = text;
}

function describe({ regions, drill }: Board, wasDown: boolean): string {
  const down = regions.find((r) => r.down_ms > 0);
  if (down) return `Drill: ${down.name} is off the network. Its viewers notice the silence and move. Keep chatting!`;
  if (drill.running && wasDown) return `${drill.region} is back, and new viewers join it. Checking every test message …`;
  if (drill.running) return `Starting test clients. ${drill.region} goes down in a few seconds …`;
  if (drill.region) return `The drill of ${drill.region} ${drill.passed ? "passed." : "did not pass."} ${drill.result}`;
  return "Each dot is a sample viewer: a real client with scripted lines.";
}

/** Offers the sample words in the room where they apply. */
function showWords({ clock: room, words = [] }: Board, say: (text: string) => void): void {
  const row = at("demo-words");
  row.hidden = words.length === 0 || roomInUrl() !== room;
  if (!row.querySelector("button")) row.append(...words.map((word) => button(word, () => say(`I like ${word}`))));
}

function showStatus(board: Board, wasDown: boolean): void {
  const { regions, drill } = board;
  const hasResult = drill.result !== "" && regions.every((region) => region.down_ms === 0);

  const status = at("demo-status");
  status.classList.toggle("result", hasResult);
  status.classList.toggle("failed", hasResult && !drill.passed);
  setText(status, describe(board, wasDown));
}

export async function showDemo(client: ReturnType<typeof createClient>, say: (text: string) => void): Promise<never> {
  let cards: ReturnType<typeof addCard>[] | undefined;
  let wasDown = false;

  async function refresh() {
    const board = (await (await request("/dev/demo")).json()) as Board;
    if (!cards) {
      // As a member of a busy room, the page notices a silent edge within seconds, whichever room it shows.
      client.room(board.clock);
      cards = board.regions.map(addCard);
      at<HTMLAnchorElement>("demo-video").href = `?${new URLSearchParams({ room: SAMPLE_ROOM })}`;
      at<HTMLAnchorElement>("demo-console").href = board.console;
    }

    const down = board.regions.some((r) => r.down_ms > 0);
    wasDown = board.drill.running && (wasDown || down);
    for (const [i, region] of board.regions.entries()) cards[i]?.(region, down || board.drill.running, client.state.region);
    showStatus(board, wasDown);
    showWords(board, say);
    at("demo").hidden = false;
  }

  for (;;) {
    if (!document.hidden)
      await refresh().catch(() => setText(at("demo-status"), "The dev server cannot be reached, so these numbers are old."));
    await new Promise((resolve) => setTimeout(resolve, POLL_EVERY));
  }
}
