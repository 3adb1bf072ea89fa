/** Counts the objects that brokers hold after a full collection, and finds what grows. It works for the executable and for the source. */
import { rmSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { BOUNDED_HOLDERS } from "./bounded-holders.ts";
import type { Census } from "./census.ts";

export class HeapProbe {
  /** The variables with which the broker must start. */
  readonly environment: Readonly<Record<string, string>>;
  readonly #path: string;

  /** `path` is for a socket. */
  constructor(path: string) {
    rmSync(path, { force: true });
    this.#path = path;
    this.environment = { BUN_OPTIONS: `--preload=${join(import.meta.dir, "probe.ts")}`, TEST_HEAP_SOCKET: path };
  }

  /** It stops the broker for about a second. */
  async takeCensus(): Promise<Census> {
    return (await json(connect(this.#path))) as Census;
  }
}

export async function countAll(probes: Iterable<HeapProbe>): Promise<Census> {
  const sum: Census = {};
  for (const census of await Promise.all(Array.from(probes, (probe) => probe.takeCensus())))
    for (const [label, objects] of Object.entries(census)) sum[label] = (sum[label] ?? 0) + objects;
  return sum;
}

export const isBounded = (label: string): boolean => BOUNDED_HOLDERS.includes(label.slice(0, label.lastIndexOf(": ")));

/** Returns the labels that have gained at least `least` objects, with their gains, the largest first. Bounded holders are left out. */
export function findGrowth(before: Census, after: Census, least: number): ReadonlyMap<string, number> {
  const gains = Object.entries(after).map(([label, objects]) => [label, objects - (before[label] ?? 0)] as const);
  return new Map(gains.filter(([label, gain]) => gain >= least && !isBounded(label)).sort(([, left], [, right]) => right - left));
}
