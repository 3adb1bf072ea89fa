/** Writes lines to stdout and stderr synchronously, so that none is lost at exit, and formats an error as one line. */
import { writeSync } from "node:fs";
import { codeOf, escapeControls, stackOf, Trouble } from "../base/trouble.ts";
import type { LogLevel } from "../telemetry/telemetry.ts";
import { escapeOutput } from "./output.ts";
import { withPriority } from "./service/journal.ts";
import { eraseStatusLine } from "./status-line.ts";
import { printNow } from "./stdout.ts";

/** The number of attempts to write to a full pipe before the line is dropped. A stalled reader must not stop the broker. */
const WRITE_TRIES = 100;

let isStdoutLog = false;

/**
 * Declares that stdout carries a log instead of a command's result, as in `weir start`. A failed write to stdout then neither stops the
 * process nor changes its exit code.
 */
export function useStdoutAsLog(): void {
  isStdoutLog = true;
}

/** Writes a line to stdout (1) or stderr (2). `level` only sets the line's priority in the systemd journal. */
export function writeLine(descriptor: 1 | 2, line: string, level: LogLevel = "info"): void {
  const bytes = Buffer.from(withPriority(descriptor, escapeOutput(line.endsWith("\n") ? line : `${line}\n`), level));
  if (descriptor === 1 && !isStdoutLog) {
    printNow(bytes);
    return;
  }
  eraseStatusLine();
  let from = 0;
  for (let tries = 0; from < bytes.length && tries < WRITE_TRIES; tries++) {
    try {
      from += writeSync(descriptor, bytes, from);
    } catch (error) {
      if (codeOf(error) !== "EAGAIN") return;
    }
  }
}

export const warn = (text: string): void => writeLine(2, `weir: warning: ${escapeControls(text)}`, "warn");

/** Returns one line of the form "weir: MESSAGE; REMEDY (CODE)". */
export function renderTrouble(trouble: Trouble): string {
  const remedy = trouble.remedy === undefined ? "" : `; ${trouble.remedy.replace(/\.$/, "")}`;
  return `weir: ${trouble.message}${remedy} (${trouble.code})`.replace(/\s*[\r\n]+\s*/g, " ");
}

/** Returns the line and the exit code for the error that ended a command. For a bug, the line includes the stack. */
export function renderEnd(error: unknown): { readonly line: string; readonly exitCode: number } {
  if (error instanceof Trouble) return { line: renderTrouble(error), exitCode: error.exitCode };
  const stack = stackOf(error);
  return { line: `weir: broker.crashed: this is a bug, please report it: ${stack}`, exitCode: 1 };
}

export function endWithBug(error: unknown): never {
  writeLine(2, renderEnd(error).line, "error");
  process.exit(1);
}
