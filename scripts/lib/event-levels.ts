/** Finds the levels of each log event in the sources, for docs/events.md. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Glob } from "bun";
import type { EventName } from "../../src/telemetry/events.ts";
import { repositoryRoot } from "./process.ts";

const LEVELS = ["debug", "info", "warn", "error"] as const;
type Level = (typeof LEVELS)[number];

/** The first argument is a name, or a condition with two names. */
const CALL = /[.#](debug|info|warn|error)\(\s*(?:[^"();]+\?\s*"([a-z.-]+)"\s*:\s*)?"([a-z.-]+)"/g;

/** The condition is assigned to `event`, which the next call logs. */
const VARIABLE = /const event = [^;]+\?\s*"([a-z.-]+)"\s*:\s*"([a-z.-]+)";.*?\.(debug|info|warn|error)\(\s*event\b/gs;

/** Helpers that take the name of an event, and log it at a fixed level. */
const HELPERS: readonly (readonly [RegExp, Level])[] = [
  [/\b(?:failedEvent|failing): "([a-z.-]+)"/g, "warn"],
  [/\bworking: "([a-z.-]+)"/g, "info"],
  [/"([a-z]+\.record-unreadable)"/g, "error"],
];

/** Events whose name or level is in a variable. */
const INDIRECT: Partial<Record<EventName, readonly Level[]>> = {
  "broker.cannot-read": ["error"],
  "broker.cannot-write": ["error"],
  "group.unloaded": ["info", "warn"],
  "transaction.unloaded": ["info", "warn"],
  "share.state-unloaded": ["info", "warn"],
  "peer.refused": ["debug", "warn"],
  "wal.copy-refused": ["info", "warn"],
  "log.repeated": LEVELS,
};

/** Returns a function that gives the levels of an event, the least severe first. */
export function readEventLevels(): (event: string) => readonly Level[] {
  const found = new Set(Object.entries(INDIRECT).flatMap(([event, levels]) => levels.map((level) => `${event} ${level}`)));
  for (const path of new Glob("src/**/*.ts").scanSync(repositoryRoot)) {
    const text = readFileSync(join(repositoryRoot, path), "utf8");
    for (const [, level, ...events] of text.matchAll(CALL)) for (const event of events) found.add(`${event} ${level}`);
    for (const [, a, b, level] of text.matchAll(VARIABLE)) found.add(`${a} ${level}`).add(`${b} ${level}`);
    for (const [pattern, level] of HELPERS) for (const [, event] of text.matchAll(pattern)) found.add(`${event} ${level}`);
  }
  return (event) => LEVELS.filter((level) => found.has(`${event} ${level}`));
}
