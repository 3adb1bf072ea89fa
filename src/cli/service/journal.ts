/** The journal takes the priority of a line from a prefix such as "<4>", and removes that prefix. No other reader gets one. */
import { fstatSync } from "node:fs";
import { readProcessEnvironment } from "../../base/system/process-environment.ts";
import type { LogLevel } from "../../telemetry/telemetry.ts";

/** A line without a prefix has the unit's `SyslogLevel=`, which is "info". */
const PREFIXES: Readonly<Record<LogLevel, string>> = { debug: "<7>", info: "", warn: "<4>", error: "<3>" };

const isJournal = new Map<number, boolean>();

export function withPriority(descriptor: 1 | 2, lines: string, level: LogLevel): string {
  if (PREFIXES[level] === "" || !isJournal.getOrInsertComputed(descriptor, leadsToJournal)) return lines;
  return lines.replace(/[^\n]+/g, (line) => PREFIXES[level] + line);
}

/** The variable alone proves nothing, because a process inherits it also when its output is redirected. */
function leadsToJournal(descriptor: number): boolean {
  const stream = readProcessEnvironment().JOURNAL_STREAM;
  if (stream === undefined) return false;
  try {
    const { dev, ino } = fstatSync(descriptor, { bigint: true });
    return stream === `${dev}:${ino}`;
  } catch {
    return false;
  }
}
