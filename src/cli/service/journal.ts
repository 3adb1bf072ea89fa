/**
 * Adds a priority prefix such as "<4>" to each line that goes to the systemd journal, which reads and removes it. Output to anything else
 * gets no prefix.
 */
import { fstatSync } from "node:fs";
import { readProcessEnvironment } from "../../base/system/process-environment.ts";
import type { LogLevel } from "../../telemetry/telemetry.ts";

/**
 * The syslog priority prefix for each log level. "info" needs none, because the journal gives a line without a prefix the unit's
 * `SyslogLevel=`, which is "info".
 */
const PREFIXES: Readonly<Record<LogLevel, string>> = { debug: "<7>", info: "", warn: "<4>", error: "<3>" };

const isJournal = new Map<number, boolean>();

export function withPriority(descriptor: 1 | 2, lines: string, level: LogLevel): string {
  if (PREFIXES[level] === "" || !isJournal.getOrInsertComputed(descriptor, leadsToJournal)) return lines;
  return lines.replace(/[^\n]+/g, (line) => PREFIXES[level] + line);
}

/**
 * Returns whether the file descriptor is connected to the journal. JOURNAL_STREAM alone proves nothing, because a process inherits it even
 * when its output is redirected.
 */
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
