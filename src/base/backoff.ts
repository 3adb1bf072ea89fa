/**
 * Exponential backoff with jitter. The pause before a retry doubles after each failure, up to a limit. It is randomized, so that callers
 * that failed together do not retry together.
 */
import type { Random } from "./random.ts";

export interface Backoff {
  /** The upper limit of the randomized pause after the first failure. It doubles with each further failure, up to `maxPauseMs`. */
  readonly firstPauseMs: number;
  readonly maxPauseMs: number;
  /** The jitter: each pause is its upper limit multiplied by a random factor from this range. The default is 0 to 1. */
  readonly shares?: readonly [least: number, most: number];
}

const ANY_SHARE = [0, 1] as const;
/**
 * The maximum number of times that a pause is doubled. Any real pause reaches `maxPauseMs` long before. Without this cap the factor would
 * overflow to Infinity, and a first pause of 0 would give NaN.
 */
const MAX_DOUBLINGS = 32;

/** The longest pause after `failures` (1 or more) in a row. */
export function longestPauseMs({ firstPauseMs, maxPauseMs }: Backoff, failures: number): number {
  return Math.min(maxPauseMs, firstPauseMs * 2 ** Math.min(failures - 1, MAX_DOUBLINGS));
}

export function drawPauseMs(backoff: Backoff, failures: number, random: Random): number {
  const [least, most] = backoff.shares ?? ANY_SHARE;
  return longestPauseMs(backoff, failures) * (least + (most - least) * random.nextFloat());
}
