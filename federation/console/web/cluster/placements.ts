// Placements: where rooms should be, where their shards are, and the dialogs that change that.
import { change, get } from "../api.ts";
import { may } from "../session.ts";
import { act, ask } from "../ui/dialog.ts";
import { el } from "../ui/dom.ts";
import { capital, clock, number, SECOND, words } from "../ui/format.ts";
import { panel, Source } from "../ui/live.ts";
import { button, buttons, field, input, note, select, table, tag } from "../ui/parts.ts";

const MIB = 1 << 20;

interface Node {
  node: string;
  region: string;
}

interface Shard {
  shard: number;
  rooms: number;
  bytes: number;
  leader?: string;
  voters: Node[];
  learners: Node[];
  survives: string;
  splits?: boolean;
}

interface Wish {
  home?: string;
  regions?: string[];
  voters: number;
  learners: number;
  min_shards: number;
}

interface Placement extends Wish {
  name: string;
  goal: string;
  survives?: string;
  patterns: string[];
  confined_since?: string;
  waiting?: string;
  steps?: string[];
  blocked?: boolean;
  paused?: boolean;
  shard_details: Shard[];
}

type Placements = { placements: Placement[] };

const path = (name: string) => `v1/placements/${encodeURIComponent(name)}`;

/** Asks for a new placement, or for the changes to one. */
function edit(old?: Placement) {
  const name = input({ required: true });
  const home = input({ value: old?.home ?? "" });
  const survive = select({ region: "The loss of a region", zone: "The loss of a zone" });
  const regions = input({ value: old?.regions?.join(", ") ?? "" });
  const voters = select({ 3: "3", 5: "5", 7: "7", 0: "Every node" });
  const learners = input({ type: "number", min: 0, value: old?.learners ?? 0 });
  const shards = input({ type: "number", min: 0, value: old?.min_shards ?? 0 });
  survive.value = old?.goal ?? "region";
  voters.value = `${old?.voters ?? 3}`;

  const read = () => ({
    home: home.value.trim(),
    survive: survive.value,
    regions: words(regions.value),
    voters: Number(voters.value),
    learners: Number(learners.value),
    min_shards: Number(shards.value),
  });
  const before = new Map(Object.entries(read()));

  ask({
    title: old ? `Change ${old.name}` : "Add a placement",
    content: [
      !old && field("Name", name, "A policy chooses the placement by this name."),
      field("Home region", home, "The region where its leaders run. Empty: any region."),
      field("Survive", survive, "With zone, all voters are in the home region."),
      may("admin") && field("Only these regions", regions, "Only these regions may store its rooms. Empty: all."),
      field(
        "Voters",
        voters,
        old?.voters === 0 ? "If you change Survive, the regions or Learners, each shard gets 3 voters." : undefined,
      ),
      field("Learners", learners, "Copies outside the home region, without a vote."),
      field("Shards, at least", shards, "Shards are never merged again."),
    ],
    action: {
      label: old ? "Change" : "Add",
      async run() {
        // Only what was edited is sent, so that another user's changes stay.
        const edited = Object.entries(read()).filter(([key, value]) => `${value}` !== `${before.get(key)}`);
        if (old && edited.length === 0) return;
        // These would not reach the server as a name in the path.
        if (!old && /^\.{0,2}$/.test(name.value.trim())) throw new Error("a name must begin with a letter or digit");
        await change(old ? "PATCH" : "POST", path(old?.name ?? name.value.trim()), Object.fromEntries(edited));
      },
    },
  });
}

function confirm(label: string, title: string, effect: string, method: string, target: string) {
  const run = async () => void (await change(method, target, method === "POST" ? {} : undefined));
  return button(label, () => ask({ title, content: note(effect), action: { label, danger: true, run } }));
}

function state(p: Placement) {
  const left = p.steps ?? (p.waiting ? [p.waiting] : []);
  // Without steps, nothing is being changed: the placement waits for a leader.
  const busy = p.paused || !p.steps ? tag("waiting", "warn") : tag("changing", "accent");
  return [
    p.blocked && !p.paused ? tag("blocked", "bad") : left.length ? busy : tag("in place", "good"),
    left.map((step) => el("small", {}, capital(step))),
  ];
}

function stored({ regions, confined_since }: Placement) {
  if (!regions) return "In any region";
  const where = regions.join(", ");
  return confined_since
    ? [`Only in ${where}`, el("small", {}, `since ${clock(confined_since)}`)]
    : tag(`Not yet only in ${where}`, "warn");
}

/** Warns of less than the goal. A cluster of one node is meant to be that way. */
function survives(now: string | undefined, p: Placement) {
  const alone = p.voters === 0 && p.shard_details.every((s) => s.voters.length === 1 && s.learners.length === 0);
  if (!now) return "–";
  return now === p.goal || now === "region" || alone ? now : tag(`${now}, not ${p.goal}`, "warn");
}

function placements({ placements: all }: Placements) {
  const operator = may("operator");
  const rows = all.map((p) => {
    const builtIn = p.name === "default";
    const remove = confirm(
      "Remove",
      `Remove ${p.name}?`,
      "It must have no rooms, and no policy may refer to it.",
      "DELETE",
      path(p.name),
    );
    const controls = buttons(
      button("Change", () => edit(p)),
      may("admin") && !builtIn && remove,
    );

    const rooms = [...p.patterns, ...(builtIn ? ["all without a policy"] : [])].join(", ") || "No policy chooses it";
    const cells = [el("b", {}, p.name), rooms, p.home ?? "any", survives(p.survives, p), stored(p), state(p)];
    return { key: p.name, cells: operator ? [...cells, controls] : cells };
  });

  const paused = all.some((p) => p.paused);
  const pause = () => act(paused ? "Moves continue." : "Moves are paused.", change("PUT", "v1/moves", { paused: !paused }));
  return [
    table(["Placement", "Rooms", "Home", "Survives", "Stored", "State", ...(operator ? [""] : [])], rows, "No placements."),
    paused && note("No shard is split and no replica moves until an operator resumes."),
    operator &&
      buttons(may("admin") && button("Add a placement", () => edit()), button(paused ? "Resume moves" : "Pause moves", pause)),
  ];
}

const nodes = (all: Node[]) => (all.length ? all.map((n) => el("div", {}, `${n.node} (${n.region})`)) : "–");

function shards({ placements: all }: Placements) {
  const operator = may("operator");
  const effect = "Half of its rooms move to a new shard, and all of them pause for a moment. Shards are never merged again.";
  const rows = all.flatMap((p) =>
    p.shard_details.map((s) => {
      const cells = [
        el("b", {}, `${s.shard}`),
        p.name,
        s.voters.length ? number(s.rooms) : "?", // no replica answers
        s.voters.length ? number(s.bytes / MIB, " MiB") : "?",
        survives(s.survives, p),
        s.leader ?? tag("no leader", "bad"),
        nodes(s.voters),
        nodes(s.learners),
      ];

      const target = `v1/shards/${s.shard}/split`;
      const split = s.splits
        ? button("Cancel split", () => act("The split is cancelled, unless it had already finished.", change("DELETE", target)))
        : confirm("Split", `Split shard ${s.shard}?`, effect, "POST", target);
      return { key: `${s.shard}`, cells: operator ? [...cells, split] : cells };
    }),
  );

  const headings = ["Shard", "Placement", "#Rooms", "#Size", "Survives", "Leader", "Voters", "Learners"];
  return table(operator ? [...headings, ""] : headings, rows, "No shards.");
}

export function placementsPage(life: AbortSignal) {
  const source = new Source(life, 2 * SECOND, () => get<Placements>("v1/placements"));
  return [panel("Placements", source, placements), panel("Shards", source, shards)];
}
