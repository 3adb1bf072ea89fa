/**
 * Functions on bit masks that record when clients have used a partition. The load is sampled every 2 s, and a mask has one bit for each of
 * the last 30 samples. The lowest bit is the newest sample. The code does no I/O.
 */
import type { Activity } from "./load-report.ts";

export const NO_ACTIVITY: Activity = { writes: 0, reads: 0 };
export const DIRECTIONS = ["writes", "reads"] as const;

const ALL_SAMPLES = 2 ** 30 - 1;
/** Clients count as regular if they were active in `activeSamples` samples that span at least `spanSamples`. Less could be one burst. */
const REGULAR = { activeSamples: 3, spanSamples: 5 };
/**
 * A partition's clients still count as regular if their current silence is at most this many 2 s samples longer than their longest earlier
 * pause. This allows for a slow partition move, which blocks the clients before the old leader reports their activity to the new one.
 */
const HAND_OVER_SAMPLES = 2;

export function addSample(bits: number, isActive: boolean): number {
  return ((bits << 1) | Number(isActive)) & ALL_SAMPLES;
}

export function isActiveWithin(bits: number, samples: number): boolean {
  return bits % 2 ** samples !== 0;
}

/**
 * Returns the longest run of idle samples between two active ones in a partition's activity mask. For example, 0b1001011 gives 2. Returns
 * undefined if the clients were active too rarely (`REGULAR`), or if their current silence is clearly longer than that run.
 */
export function findLongestPause(bits: number): number | undefined {
  const samples = bits.toString(2);
  const pauses = samples.split("1").map(({ length }) => length);
  const openPause = pauses.pop()!;
  if (pauses.length < REGULAR.activeSamples || samples.length - openPause < REGULAR.spanSamples) return undefined;
  const longest = Math.max(...pauses);
  return openPause > longest + HAND_OVER_SAMPLES ? undefined : longest;
}
