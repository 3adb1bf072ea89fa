/** Chooses light or dark colours, or those of the system. The browser remembers the choice. */
import { effect } from "@preact/signals";
import { Icon } from "../kit/icons.tsx";
import { tryStorage } from "../kit/storage.ts";
import { theme } from "../kit/theme.ts";

const KEY = "weir-theme";
const NEXT = { system: "light", light: "dark", dark: "system" } as const;

const stored = tryStorage((storage) => storage.getItem(KEY));
if (stored === "light" || stored === "dark") theme.value = stored;
effect(() => {
  document.documentElement.dataset.theme = theme.value;
  tryStorage((storage) => storage.setItem(KEY, theme.value));
});

export function ThemeSwitch() {
  const switchTheme = () => {
    theme.value = NEXT[theme.value];
  };
  return (
    <button type="button" class="nav-item" onClick={switchTheme}>
      <Icon name={theme.value} />
      <span class="nav-wide">Theme: {theme.value}</span>
    </button>
  );
}
