/** The chosen colours. A canvas must be drawn again when they change. */
import { signal } from "@preact/signals";

export const theme = signal<"system" | "light" | "dark">("system");

const darkQuery = matchMedia("(prefers-color-scheme: dark)");
export const isSystemDark = signal(darkQuery.matches);
darkQuery.addEventListener("change", () => {
  isSystemDark.value = darkQuery.matches;
});
