/**
 * Counts the strikes that have a judge of their own, and those that the judge has excused, by reason. Each excuse is right in some case.
 * But a judge that excuses most of its strikes no longer checks anything, and no finding would show that.
 *
 * One seed has too few strikes for that check. `nightly/cluster/excused-strikes.test.ts` makes it for fixed seeds, and `scripts/soak.ts`
 * for all seeds of a soak. The counts travel with a run's other tallies.
 * Counting draws no random number and sets no timer, so it does not change a seed's course.
 */

const PREFIX = "verdict/";
const JUDGED = "judged";
const RUN_ENDED = "the run has ended first";
/** A scenario whose strikes overlap promises no time, and looks only for lost or wrong data. */
export const OVERLAPS = "strikes overlap in this scenario";
/** The scenario promises such a client nothing during the hiccup. It is still judged afterwards. */
export const NEEDS_SLOW_PART = "the client needs the slow part";
/** These are shown, but count for neither side. They follow from the scenario and the length of the run, and no judge chooses them. */
const NOT_COUNTED = new Set([OVERLAPS, NEEDS_SLOW_PART, RUN_ENDED]);
/** With fewer strikes, chance could fail a sound judge. One that excuses a third has most of 50 excused in one soak of 200. */
export const LEAST_STRIKES = 50;

type Tallies = Iterable<readonly [name: string, count: number]>;

/** What becomes of one strike. The first outcome counts. */
export class Verdict {
  readonly #tallies: Map<string, number>;
  readonly #strike: string;
  #isOpen = true;

  constructor({ tallies }: { readonly tallies: Map<string, number> }, strike: string) {
    this.#tallies = tallies;
    this.#strike = strike;
    this.#add(RUN_ENDED, 1);
  }

  /** Without an excuse, the strike was judged. A wrong behaviour would then have been a finding. */
  end(excuse?: string): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.#add(RUN_ENDED, -1);
    this.#add(excuse ?? JUDGED, 1);
  }

  #add(outcome: string, count: number): void {
    const name = `${PREFIX}${this.#strike}/${outcome}`;
    const sum = (this.#tallies.get(name) ?? 0) + count;
    if (sum === 0) this.#tallies.delete(name);
    else this.#tallies.set(name, sum);
  }
}

export const isVerdict = (tallyName: string): boolean => tallyName.startsWith(PREFIX);

export interface VerdictSum {
  readonly strike: string;
  judged: number;
  excused: number;
  /** By reason, also those that are not counted. */
  readonly reasons: Map<string, number>;
}

/** `tallies` may be those of several runs, one after the other. */
export function sumVerdicts(tallies: Tallies): VerdictSum[] {
  const sums = new Map<string, VerdictSum>();
  for (const [name, count] of tallies) {
    if (!isVerdict(name)) continue;
    const [, strike = "", outcome = ""] = name.split("/");
    const sum = sums.getOrInsert(strike, { strike, judged: 0, excused: 0, reasons: new Map() });
    if (outcome === JUDGED) sum.judged += count;
    else sum.reasons.set(outcome, (sum.reasons.get(outcome) ?? 0) + count);
    if (outcome !== JUDGED && !NOT_COUNTED.has(outcome)) sum.excused += count;
  }
  return [...sums.values()].sort((left, right) => left.strike.localeCompare(right.strike));
}

export function describeVerdicts(sums: readonly VerdictSum[]): string[] {
  return sums.flatMap(({ strike, judged, excused, reasons }) => [
    `${strike}: ${judged} judged, ${excused} excused`,
    ...[...reasons]
      .sort(([, left], [, right]) => right - left)
      .map(([reason, count]) => `${String(count).padStart(8)}  ${reason}${NOT_COUNTED.has(reason) ? " (not counted)" : ""}`),
  ]);
}

/** Each kind of strike counts alone, so that a frequent one cannot hide another. */
export function listMostlyExcused(sums: readonly VerdictSum[], leastStrikes = LEAST_STRIKES): string[] {
  return sums
    .filter(({ judged, excused }) => excused > judged && judged + excused >= leastStrikes)
    .map(({ strike, judged, excused }) => `${strike} (${excused} of ${judged + excused})`);
}
