/** The colour theme that the user has chosen. Charts on a canvas must be redrawn when it changes. */
import { signal } from "@preact/signals";

export const theme = signal<"system" | "light" | "dark">("system");

const darkQuery = matchMedia("(prefers-color-scheme: dark)");
export const isSystemDark = signal(darkQuery.matches);
darkQuery.addEventListener("change", () => {
  isSystemDark.value = darkQuery.matches;
});
