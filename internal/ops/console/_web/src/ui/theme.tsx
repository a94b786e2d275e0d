// Light or dark: as the system has it, unless the user chooses.
import { Store, useStore } from "../store";

const key = "distgear.theme";
const systemDark = matchMedia("(prefers-color-scheme: dark)");
const choice = new Store(localStorage.getItem(key) ?? "auto");

/** The theme in force: "light" or "dark". */
export const theme = new Store("");

function apply() {
  const system = systemDark.matches ? "dark" : "light";
  document.documentElement.dataset.theme = choice.value === "auto" ? system : choice.value;
  theme.set(document.documentElement.dataset.theme);
}

systemDark.addEventListener("change", apply);
apply();

function choose(value: string) {
  localStorage.setItem(key, value);
  choice.set(value);
  apply();
}

export function ThemeSelect() {
  return (
    <select aria-label="Theme" value={useStore(choice)} onChange={(e) => choose(e.currentTarget.value)}>
      <option value="auto">System theme</option>
      <option value="light">Light</option>
      <option value="dark">Dark</option>
    </select>
  );
}
