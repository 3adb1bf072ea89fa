/** noticed.json: the seed with which the simulator's clients noticed each bug when it was last found. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

export interface Noticed {
  /** The bug's fingerprint in that run. */
  readonly edit: string;
  readonly seed: number;
  readonly scenario: string;
  readonly anomaly: string;
}

const NOTICED_FILE = join(import.meta.dir, "noticed.json");

/** By the name of the bug. */
export function readNoticed(): Readonly<Record<string, Noticed>> {
  return JSON.parse(readFileSync(NOTICED_FILE, "utf8")) as Record<string, Noticed>;
}

export function writeNoticed(noticed: Readonly<Record<string, Noticed>>): void {
  writeFileSync(NOTICED_FILE, `${JSON.stringify(noticed, undefined, 2)}\n`);
}
