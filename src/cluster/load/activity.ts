/** When clients have used a partition: one bit for each of the last 30 samples (a minute). The lowest bit is the newest. Pure. */
import type { Activity } from "./load-report.ts";

export const NO_ACTIVITY: Activity = { writes: 0, reads: 0 };
export const DIRECTIONS = ["writes", "reads"] as const;

const ALL_SAMPLES = 2 ** 30 - 1;
/** Clients count as regular if they were active in `activeSamples` samples that span at least `spanSamples`. Less could be one burst. */
const REGULAR = { activeSamples: 3, spanSamples: 5 };
/**
 * The number of extra idle samples that regular clients are allowed. A slow hand-over blocks a partition's clients before the old leader
 * sends their activity to the new one.
 */
const HAND_OVER_SAMPLES = 2;

export function addSample(bits: number, isActive: boolean): number {
  return ((bits << 1) | Number(isActive)) & ALL_SAMPLES;
}

export function isActiveWithin(bits: number, samples: number): boolean {
  return bits % 2 ** samples !== 0;
}

/**
 * Returns the longest pause in a partition's client activity (`bits`), in samples. Returns undefined if the clients are not regular, or if
 * their current silence is clearly longer than their earlier pauses.
 */
export function findLongestPause(bits: number): number | undefined {
  const samples = bits.toString(2);
  const pauses = samples.split("1").map(({ length }) => length);
  const openPause = pauses.pop()!;
  if (pauses.length < REGULAR.activeSamples || samples.length - openPause < REGULAR.spanSamples) return undefined;
  const longest = Math.max(...pauses);
  return openPause > longest + HAND_OVER_SAMPLES ? undefined : longest;
}
