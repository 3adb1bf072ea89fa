/**
 * Which seeds and scenarios a short soak runs. The plan depends only on its arguments, and never on the commit or the clock.
 *
 * Each scenario gets one seed before any gets a second. Further seeds are divided by the scenarios' shares. A scenario's seeds follow from
 * its name, so a new scenario gives the others no new seeds.
 */
import { ALL_SCENARIOS } from "./find-scenario.ts";
import { getSoakKind } from "./soak-kinds.ts";

/** The first seed of `.ci/run`. Do not change it to get rid of a finding. */
export const FIXED_FIRST_SEED = 1_000;
/** The seeds of the scenarios begin this far above the first seed at most. */
const SPREAD = 5_000;

export interface Run {
  readonly seed: number;
  readonly scenario: string;
}

const hashOf = (text: string): number => Bun.hash.murmur32v3(text);

/** A kind with a simulation of its own has one scenario, which has the kind's name. */
export function listShares(kindName: string): { readonly name: string; readonly share: number }[] {
  const { shareOf } = getSoakKind(kindName);
  const shares = ALL_SCENARIOS.map((scenario) => ({ name: scenario.name, share: shareOf(scenario) })).filter(({ share }) => share > 0);
  return shares.length === 0 ? [{ name: kindName, share: 1 }] : shares;
}

/** How many seeds the short soak of this kind runs, or 0 if it has none. */
export function countSeeds(kindName: string, firstSeed: number): number {
  const { seeds = 0, fixedSeeds = seeds } = getSoakKind(kindName).short ?? {};
  return firstSeed === FIXED_FIRST_SEED ? fixedSeeds : seeds;
}

/** If `count` is less than the number of scenarios, `firstSeed` also decides which of them run. */
export function planShortSoak(kindName: string, firstSeed: number, count: number): Run[] {
  const candidates = listShares(kindName).flatMap(({ name, share }) =>
    Array.from({ length: count }, (_, earlier) => ({
      run: { seed: firstSeed + (hashOf(name) % SPREAD) + earlier, scenario: name },
      seedsPerShare: earlier / share,
      rank: hashOf(`${firstSeed} ${name}`),
    })),
  );
  candidates.sort((left, right) => left.seedsPerShare - right.seedsPerShare || left.rank - right.rank);
  return candidates.slice(0, count).map(({ run }) => run);
}
