/** When clients have used a partition: one bit for each of the last 30 samples (a minute). The lowest bit is the newest. Pure. */
import type { Activity } from "./load-report.ts";

export const NO_ACTIVITY: Activity = { writes: 0, reads: 0 };
export const DIRECTIONS = ["writes", "reads"] as const;

const ALL_SAMPLES = 2 ** 30 - 1;
/** The minimum activity of regular clients. Less could be one burst. */
const REGULAR = { activeSamples: 3, spanSamples: 5 };
/** The number of idle samples that are allowed for a slow hand-over, which holds clients back before their activity is passed on. */
const HAND_OVER_SAMPLES = 2;

export function addSample(bits: number, isActive: boolean): number {
  return ((bits << 1) | Number(isActive)) & ALL_SAMPLES;
}

export function isActiveWithin(bits: number, samples: number): boolean {
  return bits % 2 ** samples !== 0;
}

/**
 * Returns the longest pause of regular clients, in samples. Returns undefined if they are not regular, or have been silent for clearly
 * longer.
 */
export function findLongestPause(bits: number): number | undefined {
  const samples = bits.toString(2);
  const pauses = samples.split("1").map(({ length }) => length);
  const openPause = pauses.pop()!;
  if (pauses.length < REGULAR.activeSamples || samples.length - openPause < REGULAR.spanSamples) return undefined;
  const longest = Math.max(...pauses);
  return openPause > longest + HAND_OVER_SAMPLES ? undefined : longest;
}
