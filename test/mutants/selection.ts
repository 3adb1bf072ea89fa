/** Which planted bugs one run of CI plants. All of them take hours of one core, so each run has a part. */
import type { Mutant } from "./mutant.ts";
import type { Noticed } from "./noticed.ts";

export const DAYS_OF_WEEK = 7;
/** A bug that has needed more seeds than this can take many minutes. Only nightly runs plant it. */
const QUICK_SEEDS = 10;

const hashOf = (text: string): number => Bun.hash.murmur32v3(text);

/** A hidden bug is planted as a part of another one. */
const listDue = (mutants: readonly Mutant[]): Mutant[] => mutants.filter(({ hiddenBy }) => hiddenBy === undefined);

/** The day of a bug depends only on its name, so a new bug does not make another one miss its week. `weekday`: 0 is Sunday. */
export function listForWeekday(mutants: readonly Mutant[], weekday: number): Mutant[] {
  return listDue(mutants).filter(({ name }) => hashOf(name) % DAYS_OF_WEEK === weekday);
}

/** Each commit has other bugs, and a second run of one commit has the same. */
export function listForCommit(
  mutants: readonly Mutant[],
  noticed: Readonly<Record<string, Noticed>>,
  commit: string,
  count: number,
): Mutant[] {
  const isQuick = ({ name, tests }: Mutant): boolean => {
    const last = noticed[name];
    return tests !== undefined || (last !== undefined && last.seed <= QUICK_SEEDS);
  };
  const rankOf = ({ name }: Mutant): number => hashOf(`${commit} ${name}`);
  return listDue(mutants)
    .filter(isQuick)
    .sort((a, b) => rankOf(a) - rankOf(b))
    .slice(0, count);
}
