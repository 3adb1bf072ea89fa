/** The status line at the bottom of a terminal, which is redrawn in place. Any other output erases it first. */
import { writeSync } from "node:fs";
import { readProcessEnvironment } from "../base/system/process-environment.ts";
import { escapeControls } from "../base/trouble.ts";

const STDERR = 2;
const ERASE = "\r\x1b[K";
const USUAL_COLUMNS = 80;

let isDrawn = false;

export function hasStatusLine(): boolean {
  return process.stderr.isTTY === true && readProcessEnvironment().TERM !== "dumb";
}

export function drawStatusLine(text: string): void {
  // The text is cut to the terminal's width, because a status line that wraps could not be erased.
  const width = (process.stderr.columns || USUAL_COLUMNS) - 1;
  const line = escapeControls(text.trim().replaceAll("\n", "; "));
  write(ERASE + Bun.sliceAnsi(line, 0, width, "…"));
  isDrawn = true;
}

export function eraseStatusLine(): void {
  if (isDrawn) write(ERASE);
  isDrawn = false;
}

function write(text: string): void {
  try {
    writeSync(STDERR, text);
  } catch {
    // Ignore a failed write. The command keeps running if its terminal is gone.
  }
}
