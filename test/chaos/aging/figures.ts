/**
 * The figures that must not grow, and the rule that decides it.
 *
 * The time from the first quarter of the run to the rolling restart is cut into two windows. A figure grows if its level in the second one
 * exceeds that in the first one by more than its tolerance. So the restart, which resets a broker's memory, hides nothing. What outlives the
 * restart is also compared with the time after it. The level of memory is its minimum, and the level of anything else is its median.
 *
 * Some lifetimes are constants of the program, and no setting shortens them:
 *
 * | What                               | Levels off after                                                                               |
 * |------------------------------------|------------------------------------------------------------------------------------------------|
 * | Objects without references         | A minute                                                                                       |
 * | A broker's list of applications    | An hour, or at 2,000 applications                                                              |
 * | The history of a broker's groups   | 20,000 rebalances and departures, which is about 16 hours here. Memory's tolerance covers it  |
 * | The rates of the cluster           | A day. Their size does not depend on the load                                                  |
 * | The files of a table               | An hour, because they are swept once an hour                                                   |
 * | The steps of the floor             | Never. Each metadata snapshot leaves an object of 32 bytes (`metadata/log/floor.ts`)           |
 */
import { OBJECT_KINDS, type ObjectKind } from "./buckets.ts";

export interface Sample {
  /** Since the start of the load. */
  readonly minute: number;
  /** By the name of a figure, which " of OWNER" may follow. */
  readonly values: Readonly<Record<string, number>>;
}

export interface Figure {
  /** It may grow until this minute. */
  readonly settlesAt: number;
  /** The tolerance is this amount, plus `share` of the first level. */
  readonly slack: number;
  readonly share: number;
  readonly isMemory?: boolean;
  readonly outlivesRestart?: boolean;
  /** It rises and falls in so many minutes, so a shorter window says nothing. */
  readonly cycle?: number;
}

/** The compiler and the garbage collector of a new process take their time. `../leaks.ts` finds the leaks that this tolerance hides. */
const MEMORY: Figure = { settlesAt: 15, slack: 8, share: 0.05, isMemory: true };
const count = (settlesAt: number, slack: number): Figure => ({ settlesAt, slack, share: 0.1 });
/** The bulk load visits all brokers in four minutes. */
const stored = (slack: number): Figure => ({ settlesAt: 6, slack, share: 0.2, outlivesRestart: true, cycle: 4 });

function describeObjects(kind: ObjectKind, slack: number): Figure {
  if (kind === "floor") return { ...stored(slack), settlesAt: Number.POSITIVE_INFINITY };
  return kind === "table" ? { ...stored(slack), settlesAt: 60, cycle: 60 } : stored(slack);
}

export const FIGURES: Readonly<Record<string, Figure>> = {
  "memory (MiB)": MEMORY,
  "memory of children (MiB)": { ...MEMORY, slack: 32 },
  "file descriptors": count(1, 16),
  threads: count(1, 8),
  "metric series": count(1.5, 150),
  groups: { ...count(1.5, 15), outlivesRestart: true },
  "transactional ids": { ...count(1, 10), outlivesRestart: true },
  "share states": { ...count(1, 5), outlivesRestart: true },
  "ranges in the metadata": stored(50),
  ...Object.fromEntries(OBJECT_KINDS.map((kind) => [`${kind} objects`, describeObjects(kind, kind === "WAL" ? 200 : 30)])),
  ...Object.fromEntries(OBJECT_KINDS.map((kind) => [`${kind} KiB`, describeObjects(kind, kind === "snapshot" ? 16 : 1024)])),
};

const LEAST_SAMPLES = 4;

export const findFigure = (name: string): Figure | undefined => FIGURES[name] ?? FIGURES[name.slice(0, name.lastIndexOf(" of "))];

export function listValues(samples: readonly Sample[], name: string, from: number, to: number): number[] {
  return samples.flatMap(({ minute, values }) => (minute > from && minute <= to ? (values[name] ?? []) : []));
}

export function findLevel(values: readonly number[], isMemory = false): number | undefined {
  return values.toSorted((left, right) => left - right)[isMemory ? 0 : Math.floor(values.length / 2)];
}

export interface Verdict {
  readonly result: "flat" | "GROWS" | "not judged";
  /** The levels that were compared, and the tolerance. */
  readonly reason: string;
}

/** `restartMinute` is undefined if the run has ended before it. */
export function judge(samples: readonly Sample[], name: string, restartMinute: number | undefined): Verdict {
  const figure = findFigure(name);
  if (figure === undefined) return { result: "not judged", reason: "" };
  const { settlesAt, slack, share, isMemory, outlivesRestart, cycle = 0 } = figure;
  const end = samples.at(-1)?.minute ?? 0;
  const to = restartMinute ?? end;
  const from = Math.max(settlesAt, to / 3);
  const borders = [from, (from + to) / 2, to, ...(outlivesRestart ? [end] : [])];
  const windows = borders
    .slice(1)
    .map((border, at) => (border - borders[at]! < cycle ? [] : listValues(samples, name, borders[at]!, border)));
  const levels = windows.map((values) => (values.length < LEAST_SAMPLES ? undefined : findLevel(values, isMemory)));
  const [first, second, last] = levels;
  if (first === undefined || second === undefined)
    return { result: "not judged", reason: Number.isFinite(settlesAt) ? "the run is too short" : "it grows by design" };
  const getLimit = (level: number): number => Math.round(level * (1 + share) + slack);
  const grows = second > getLimit(first) || (last ?? 0) > getLimit(Math.max(first, second));
  const reason = `${levels.filter((level) => level !== undefined).join(", ")}; tolerance ${100 * share} % + ${slack}`;
  return { result: grows ? "GROWS" : "flat", reason };
}
