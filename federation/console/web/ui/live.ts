// Data that is read again and again, and the panels that show it. A panel never shows old data as live.
import { explain } from "../api.ts";
import { type Child, el, update } from "./dom.ts";
import { duration, SECOND } from "./format.ts";
import { empty } from "./parts.ts";

/** How much later than planned an answer may come before the data counts as stale. */
const GRACE = 5 * SECOND; // while a core node is partitioned, some answers take 4 s

const sources = new Set<{ refresh(): void }>();
const painters = new Set<() => void>();

export function refreshAll() {
  for (const source of sources) source.refresh();
}

function paintAll() {
  for (const paint of painters) paint();
}

setInterval(paintAll, SECOND);
document.addEventListener("visibilitychange", () => {
  paintAll();
  if (!document.hidden) refreshAll();
});

function register<T>(set: Set<T>, item: T, life: AbortSignal) {
  set.add(item);
  life.addEventListener("abort", () => set.delete(item));
}

/** A Source calls load every so many milliseconds while the tab is visible, until life ends. */
export class Source<T> {
  data?: T;
  /** When data was current, by the wall clock, which also runs while the computer sleeps. */
  at = Date.now();
  private failure = "";
  private attempt = 0;
  private timer = 0;
  private readonly listeners: (() => void)[] = [];

  constructor(
    readonly life: AbortSignal,
    private readonly every: number,
    private readonly load: () => Promise<T>,
    /** Says why an answer is out of date already, if it is. */
    private readonly outdated: (data: T) => string | undefined = () => undefined,
  ) {
    register(sources, this, life);
    queueMicrotask(() => this.refresh());
  }

  /** Reads now. The answers to earlier requests are ignored. */
  async refresh() {
    clearTimeout(this.timer);
    if (this.life.aborted || document.hidden) return;

    const attempt = ++this.attempt;
    const began = Date.now();
    try {
      const data = await this.load();
      if (attempt !== this.attempt) return;
      this.data = data;
      this.failure = this.outdated(data) ?? "";
      if (!this.failure) this.at = Math.min(Date.now(), began + GRACE); // a very late answer may be old
    } catch (error) {
      if (attempt !== this.attempt) return;
      this.failure = explain(error);
    }

    if (this.life.aborted) return;
    this.timer = setTimeout(() => this.refresh(), this.every);
    for (const listener of this.listeners) listener();
    paintAll();
  }

  /** Drops the data, which no longer answers the question, and reads again. */
  restart() {
    this.data = undefined;
    this.failure = "";
    this.at = Date.now();
    paintAll();
    this.refresh();
  }

  /** Calls listener after every request. */
  listen(listener: () => void) {
    this.listeners.push(listener);
  }

  /** Why the data is stale; empty if it is not. */
  get problem(): string {
    return this.failure || (Date.now() - this.at > this.every + GRACE ? "Waiting for the server to respond." : "");
  }
}

type Freshness = Pick<Source<unknown>, "data" | "at" | "problem" | "life">;

interface Frame {
  title: string;
  /** The panel is stale if one of them is. */
  sources: [Freshness, ...Freshness[]];
  /** Controls beside the title. They are never redrawn. */
  tools?: Child;
  kind?: string;
}

/** A titled section around body that says whether its data is live. */
export function frame({ title, sources, tools, kind = "" }: Frame, body: Child, draw: () => void = () => {}) {
  const age = el("span", { class: "age" });
  const reason = el("p", { class: "reason" });
  const head = el("header", {}, el("h2", {}, title), age, el("div", { class: "tools" }, tools));
  const content = el("div", { class: "body" }, body);
  const section = el("section", { class: `panel ${kind}`, "aria-label": title, tabindex: -1 }, head, reason, content);

  function paint() {
    const stale = sources.find((s) => s.problem);
    const loading = sources.some((s) => s.data === undefined);
    section.dataset.fresh = stale ? "stale" : loading ? "loading" : "live";
    if (!stale) update(age, loading ? "Loading" : "Live");
    else update(age, stale.data === undefined ? "No data" : `Stale: ${duration(Date.now() - stale.at)} old`);
    update(reason, stale?.problem);
    draw();
  }

  register(painters, paint, sources[0].life);
  paint();
  return section;
}

/** A frame whose content is drawn from the data of a source, after each answer and once a second. */
export function panel<T>(title: string, source: Source<T>, draw: (data: T) => Child, more: Partial<Frame> = {}) {
  const body = el("div", { class: "content" });
  return frame({ title, sources: [source], ...more }, body, () =>
    update(body, source.data === undefined ? empty(source.problem ? "Nothing to show." : "Loading…") : draw(source.data)),
  );
}
