// A room's settings. A field follows the server until the user edits it, and only edited fields are saved.
import { change, explain, get, roomPath } from "../api.ts";
import { act, announce } from "../ui/dialog.ts";
import { el, update } from "../ui/dom.ts";
import { SECOND } from "../ui/format.ts";
import { frame, Source } from "../ui/live.ts";
import { button, buttons, tag } from "../ui/parts.ts";
import { type Editor, newEditors, type Values } from "./editors.ts";
import { author, content, type Message } from "./message.ts";

interface Settings extends Values {
  version: number;
  pinned?: Message;
  locked?: string[];
}

const json = (value: unknown) => JSON.stringify(value ?? null);

class Field {
  /** What the server had, and what the editor showed, before the edit. */
  private stored?: string;
  private shown: string;

  constructor(
    readonly name: keyof Values,
    readonly editor: Editor<unknown>,
  ) {
    this.shown = json(editor.read());
  }

  get edited() {
    return json(this.editor.read()) !== this.shown;
  }

  differsFrom(settings: Settings) {
    return json(settings[this.name]) !== this.stored;
  }

  /** Keeps the edit, as a change of these settings. */
  rebase(settings: Settings) {
    this.stored = json(settings[this.name]);
  }

  reset(settings: Settings) {
    this.rebase(settings);
    this.editor.write(settings[this.name]);
    this.shown = json(this.editor.read());
  }
}

function pinned(path: string, m: Message | undefined) {
  if (!m) return null;
  const unpin = button("Unpin", () => act("The message is no longer pinned.", change("PATCH", path, { pinned: null })));
  return el("blockquote", {}, el("div", { class: "head" }, tag("pinned", "accent"), author(m), unpin), content(m));
}

function locks(path: string, labels: string[]) {
  if (labels.length === 0)
    return el("p", { class: "soft" }, "A restriction that you save is locked, so that only staff can change it.");
  const unlock = button("Unlock", () => act("The settings are unlocked.", change("PATCH", path, { locked: [] })));
  return el("p", {}, tag("locked", "accent"), ` Only staff can change: ${labels.join(", ")}. `, unlock);
}

export function settingsPanel(life: AbortSignal, room: string) {
  const path = roomPath(room, "settings");
  const source = new Source(life, 2 * SECOND, () => get<Settings>(path));
  const fields = Object.entries(newEditors()).map(([name, editor]) => new Field(name as keyof Values, editor));
  const pin = el("div");
  const locked = el("div");
  const status = el("div", { class: "grow", role: "status" });
  const failure = el("p", { class: "alarm", role: "alert" });
  let saving = false;

  const labelOf = (name: string) => fields.find((f) => f.name === name)?.editor.label ?? name;
  const conflicts = () => fields.filter((f) => source.data && f.edited && f.differsFrom(source.data));

  function each(step: "reset" | "rebase") {
    for (const f of fields) if (source.data) f[step](source.data);
    failure.textContent = "";
    draw();
  }

  function draw() {
    const settings = source.data;
    form.hidden = !settings;
    if (!settings || saving) return;

    for (const f of fields) if (!f.edited && f.differsFrom(settings)) f.reset(settings);
    const lost = conflicts().map((f) => f.editor.label);
    update(pin, pinned(path, settings.pinned));
    update(locked, locks(path, (settings.locked ?? []).map(labelOf)));
    update(
      status,
      lost.length > 0
        ? el(
            "p",
            { class: "warning" },
            `Somebody else has changed: ${lost.join(", ")}. `,
            button("Keep my edit", () => each("rebase")),
          )
        : el("span", { class: "soft" }, fields.some((f) => f.edited) && "Not saved yet."),
    );
  }

  async function save(event: Event) {
    event.preventDefault();
    if (saving) return;

    const edited = fields.filter((f) => f.edited);
    failure.textContent = conflicts().length > 0 ? "Not saved. Keep your edit or discard it first." : "";
    if (failure.textContent) return;
    if (edited.length === 0) return announce("Nothing was changed.");

    const sent = new Map(edited.map((f) => [f, json(f.editor.read())]));
    const body = { ...Object.fromEntries(edited.map((f) => [f.name, f.editor.read()])), if_version: source.data?.version };
    saving = true;
    try {
      const saved = await change<Settings>("PATCH", path, body);
      source.data = saved;
      for (const [field, value] of sent) {
        const editedMeanwhile = json(field.editor.read()) !== value;
        if (editedMeanwhile) field.rebase(saved);
        else field.reset(saved);
      }
      announce("The settings are saved.");
    } catch (error) {
      failure.textContent = `Not saved. ${explain(error)}`;
    }
    saving = false;
    source.refresh();
  }

  const form = el(
    "form",
    { onsubmit: save, oninput: draw },
    pin,
    locked,
    el(
      "div",
      { class: "fields" },
      fields.map((f) => f.editor.view),
    ),
    failure,
    buttons(
      status,
      button("Discard", () => each("reset")),
      el("button", { type: "submit", class: "main" }, "Save"),
    ),
  );
  addEventListener("beforeunload", (event) => fields.some((f) => f.edited) && event.preventDefault(), { signal: life });
  return frame({ title: "Settings", sources: [source], kind: "settings" }, form, draw);
}
