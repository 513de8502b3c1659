// The dialog that asks before a change, and shows its result or its refusal.
import { explain } from "../api.ts";
import { type Child, el, fill } from "./dom.ts";
import { refreshAll } from "./live.ts";
import { button, buttons, note } from "./parts.ts";

export interface Sheet {
  title: string;
  content: Child;
  /** If run returns another sheet, it is shown next. Otherwise the dialog closes. */
  action?: { label: string; danger?: boolean; run(): Promise<Sheet | void> };
}

export function ask(first: Sheet | (() => Promise<Sheet>)) {
  const section = document.activeElement?.closest("section");
  const dialog = el("dialog", { "aria-labelledby": "dialog-title" });
  dialog.onclose = () => {
    dialog.remove(); // it may show secrets
    if (document.activeElement === document.body) section?.focus({ preventScroll: true }); // its button is gone
  };
  document.body.append(dialog);

  function show({ title, content, action }: Sheet) {
    if (!dialog.isConnected) return;
    const failure = el("p", { class: "alarm", role: "alert" });
    const close = button(action ? "Cancel" : "Close", () => dialog.close());
    const submit = action && el("button", { type: "submit", class: action.danger ? "danger" : "main" }, action.label);
    const form = el("form", {}, el("h2", { id: "dialog-title" }, title), content, failure, buttons(close, submit));

    form.onsubmit = async (event) => {
      event.preventDefault();
      if (!action || form.ariaBusy) return;
      form.ariaBusy = "true";
      failure.textContent = "";
      try {
        const next = await action.run();
        if (next) show(next);
        else dialog.close();
      } catch (error) {
        if (dialog.open) failure.textContent = explain(error);
        else announce(explain(error), "bad");
      }
      form.ariaBusy = null;
      refreshAll();
    };

    fill(dialog, form);
    if (!dialog.open) dialog.showModal();
    (form.querySelector<HTMLElement>("input, select, textarea") ?? close).focus();
  }

  if (typeof first !== "function") return show(first);
  show({ title: "One moment", content: note("Waiting for the server.") });
  first().then(show, (error) => show({ title: "That did not work", content: el("p", { class: "alarm" }, explain(error)) }));
}

export function closeDialogs() {
  for (const dialog of document.querySelectorAll("dialog")) dialog.close();
}

const NOTICE_MS = { good: 4000, bad: 12_000 };

/** Shows a short notice, which screen readers read out. */
export function announce(text: string, tone: "good" | "bad" = "good") {
  const notice = el("p", { class: tone }, text);
  document.getElementById("notices")?.replaceChildren(notice);
  setTimeout(() => notice.remove(), NOTICE_MS[tone]);
}

/** Makes a change that needs no confirmation, and announces its outcome. */
export async function act(done: string, change: Promise<unknown>) {
  await change.then(
    () => announce(done),
    (error) => announce(explain(error), "bad"),
  );
  refreshAll();
}
