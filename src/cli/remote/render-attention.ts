/** Renders findings (errors, warnings and notes) as text for a terminal. All commands use it. */
import { renderTime } from "../../base/text/render-time.ts";
import type { Attention } from "../../client/admin/attention.ts";
import { listApplicationLines, SENTENCE_CHARACTERS, showText } from "./client-text.ts";

const LABELS = { error: "error", warning: "warning", info: "note" } as const;
const LABEL_WIDTH = 9;

/** Renders each finding, with its remedy and its applications below it. Clients choose some of the strings, so all are escaped. */
export function renderAttention(attention: readonly Attention[], indent = ""): string {
  const line = (label: string, text: string): string => `${indent}${label.padEnd(LABEL_WIDTH)}${showText(text, SENTENCE_CHARACTERS)}\n`;
  return attention
    .flatMap(({ severity, message, remedy, atMs, applications = [] }) => [
      line(LABELS[severity], atMs === undefined ? message : `${renderTime(atMs)} ${message}`),
      ...[...(remedy === null ? [] : [remedy]), ...listApplicationLines(applications)].map((text) => line("", text)),
    ])
    .join("");
}
