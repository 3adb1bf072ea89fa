/** Which planted bugs one run of CI plants. All of them take hours of one core, so each run has a part. */
import type { Mutant } from "./mutant.ts";

export const DAYS_OF_WEEK = 7;

/** `.ci/run` plants these on every commit. They are quick to notice, and lie in different parts. */
export const FIXED_BUGS: readonly string[] = [
  "trim-before-commit",
  "aborted-index-not-restored",
  "hand-over-above-committed",
  "seal-without-fence",
  "wal-zeros-land-on-a-commit",
  "gap-judged-before-earlier-answer",
  "heartbeat-answered-early",
  "page-d1-deleted-unread",
];

const hashOf = (text: string): number => Bun.hash.murmur32v3(text);

/** A hidden bug is planted as a part of another one. */
const listDue = (mutants: readonly Mutant[]): Mutant[] => mutants.filter(({ hiddenBy }) => hiddenBy === undefined);

/** The day of a bug depends only on its name, so a new bug does not make another one miss its week. `weekday`: 0 is Sunday. */
export function listForWeekday(mutants: readonly Mutant[], weekday: number): Mutant[] {
  return listDue(mutants).filter(({ name }) => hashOf(name) % DAYS_OF_WEEK === weekday);
}
