// The moderator's panel: actions on messages, users and the room, and the queue of held messages.
import type { BarrageError, Client, Entry, Moderation, Room } from "/sdk/barrage.js";
import { at, button, make, memory, notice } from "./page.js";
import { request } from "./visitor.js";

const MINUTE = 60_000;
const MAX_NAME = 128; // bytes in a room name; rooms with longer names have a differently named feed
const SHOWN = 20; // maximum number of held messages on the page

const placeOf = (entry: Entry) => `${entry.epoch}:${entry.seq}`;

/** Until an upgrade is complete, the cluster refuses `keepLonger`. A user who has no such sanction does not need it. */
async function moderate(room: Room, command: Moderation) {
  try {
    return await room.moderate(command);
  } catch (error) {
    if (!("keepLonger" in command) || (error as BarrageError).code !== "unsupported") throw error;

    for await (const { user, action } of room.sanctions()) {
      if (user === command.user && action === command.action) throw new Error(`this user already has a ${action}`);
    }
    return room.moderate({ ...command, keepLonger: false });
  }
}

export class Desk {
  private box = at("desk");
  private waiting = at<HTMLOListElement>("held");
  private slow = at<HTMLSelectElement>("slow");
  private words = at<HTMLInputElement>("words");
  private room?: Room;
  private feed?: Room;
  /** Feed positions already handled. The feed itself does not record decisions. */
  private decided = new Set<string>();

  constructor(private client: Client) {
    this.slow.addEventListener("change", () =>
      this.act(
        { action: "slow", for: Number(this.slow.value) },
        this.slow.value === "0" ? "Slow mode is off." : "Slow mode is on.",
      ),
    );
    at<HTMLFormElement>("hold").addEventListener("submit", (event) => {
      event.preventDefault();
      void this.hold();
    });
  }

  /** Whether the user is currently moderating this room. */
  get open(): boolean {
    return this.room !== undefined;
  }

  /** Opens the panel for a room, or closes it. */
  show(room: Room | undefined): void {
    this.feed?.leave();
    this.feed = undefined;
    this.room = room;
    this.box.hidden = !room;
    this.decided = new Set(room ? memory.get(`decided-${room.name}`).split(" ") : []);
    this.draw([]);
    if (!room) return;
    const name = `mod:${room.name}`;
    if (new TextEncoder().encode(name).length <= MAX_NAME) {
      this.feed = this.client.room(name, { recent: SHOWN });
      this.feed.on("messages", (entries) => this.draw(entries));
    }
    this.rules(room);
    void this.readWords();
  }

  /** Shows the room's current settings. */
  rules(room: Room): void {
    const pause = String(room.state.slowMode);
    if (![...this.slow.options].some((o) => o.value === pause)) this.slow.add(new Option(`${Number(pause) / 1000} s`, pause));
    this.slow.value = pause;
  }

  /** The moderation buttons for a message. */
  tools(entry: Entry): HTMLElement | undefined {
    if (!this.room) return undefined;
    const who = entry.name || entry.sender;
    const tools = make(
      "div",
      "tools",
      button("Retract", () => this.act({ action: "retract", seq: entry.seq }, "The message was retracted.")),
    );
    if (entry.own) return tools;
    const lift = (action: "unmute" | "unban") => ({
      label: "Undo",
      run: () => void this.act({ action, user: entry.sender }, `${who} was ${action === "unmute" ? "unmuted" : "unbanned"}.`),
    });
    tools.append(
      button("Mute for a minute", () =>
        this.act(
          { action: "mute", user: entry.sender, for: MINUTE, keepLonger: true },
          `${who} is muted for a minute.`,
          lift("unmute"),
        ),
      ),
      button("Ban for 10 minutes", () =>
        this.act(
          { action: "ban", user: entry.sender, for: 10 * MINUTE, keepLonger: true },
          `${who} is banned for 10 minutes.`,
          lift("unban"),
        ),
      ),
    );
    return tools;
  }

  private async act(action: Moderation, done: string, undo?: { label: string; run: () => void }): Promise<boolean> {
    try {
      const result = this.room && (await moderate(this.room, action));
      // There is nothing to undo if an earlier sanction was kept.
      if (result?.kept) notice(`A longer ${action.action} is already in force.`);
      else notice(done, undo);
      return true;
    } catch (error) {
      notice(`That did not work: ${(error as BarrageError).message}`);
      return false;
    }
  }

  private draw(entries: readonly Entry[]): void {
    const open = entries.filter((e) => e.kind === "held" && e.status === "sent" && !this.decided.has(placeOf(e))).slice(-SHOWN);
    at("held-count").textContent = open.length ? String(open.length) : "";
    const decide = (entry: Entry) => {
      this.decided.add(placeOf(entry));
      memory.set(`decided-${this.room?.name}`, [...this.decided].slice(-2 * SHOWN).join(" "));
      this.draw(this.feed?.messages ?? []);
    };
    this.waiting.replaceChildren(
      ...open.map((entry) => {
        const text = make("span", "text", entry.text);
        text.dir = "auto";
        const approve = button("Approve", async () => {
          approve.disabled = true;
          if (await this.act({ action: "approve", seq: entry.seq }, "The message was approved.")) decide(entry);
          else approve.disabled = false;
        });
        return make(
          "li",
          "",
          make("b", "", make("bdi", "", entry.name || entry.sender)),
          " ",
          text,
          make(
            "div",
            "tools",
            approve,
            button("Dismiss", () => decide(entry)),
          ),
        );
      }),
    );
  }

  private async readWords(): Promise<void> {
    try {
      const answer = await request("/dev/words");
      if (answer.ok) this.words.value = ((await answer.json()) as string[]).join(", ");
    } catch {
      // The server cannot be reached; the page already shows that.
    }
  }

  private async hold(): Promise<void> {
    const words = this.words.value
      .split(",")
      .map((w) => w.trim())
      .filter(Boolean);
    const query = new URLSearchParams(words.map((w) => ["word", w]));
    try {
      const answer = await request(`/dev/words?${query}`, { method: "POST" });
      if (!answer.ok) throw new Error((await answer.text()).trim());
      notice(words.length ? "Messages with these words are now held for review." : "Messages are no longer held.");
    } catch (error) {
      notice(`That did not work: ${(error as Error).message}`);
    }
  }
}
