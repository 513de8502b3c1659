// The choice between light and dark. The browser remembers it.
import { select } from "./parts.ts";

const KEY = "barrage-theme";

export function themeChoice() {
  const choice = select({ "": "Auto", light: "Light", dark: "Dark" }, { "aria-label": "Theme", class: "theme" });
  choice.value = document.documentElement.dataset.theme = localStorage.getItem(KEY) ?? "";
  choice.onchange = () => {
    document.documentElement.dataset.theme = choice.value;
    localStorage.setItem(KEY, choice.value);
  };
  return choice;
}
