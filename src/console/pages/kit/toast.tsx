/**
 * Toasts: short pop-up messages that confirm an action, and disappear after a few seconds. An error that the user must act on should be
 * shown beside its form instead.
 */
import { signal } from "@preact/signals";
import { Icon } from "./icons.tsx";
import { UserText } from "./user-text.tsx";

const SHOWN_MS = 6000;
const MAX_SHOWN = 3;

const shown = signal<readonly { id: number; text: string; tone: "ok" | "danger" }[]>([]);
let nextId = 0;

export function toast(text: string, tone: "ok" | "danger" = "ok"): void {
  const id = nextId++;
  shown.value = [...shown.value, { id, text, tone }].slice(-MAX_SHOWN);
  setTimeout(() => {
    shown.value = shown.value.filter((other) => other.id !== id);
  }, SHOWN_MS);
}

export function Toasts() {
  return (
    <div class="toasts" role="status">
      {shown.value.map(({ id, text, tone }) => (
        <div key={id} class={`toast tone-${tone}`}>
          <Icon name={tone === "ok" ? "ok" : "error"} />
          <UserText text={text} />
        </div>
      ))}
    </div>
  );
}
