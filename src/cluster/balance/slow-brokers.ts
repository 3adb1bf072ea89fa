/**
 * Finds the broker whose WAL is slow. Either it reports a slow volume (`load/volume-watch.ts`), or for 75 s its p99 of commits is above
 * 20 ms, and three times the median of its kind. If many are slow together, the cause is shared, and moves would only add load.
 *
 * Its mark ends when it has not been slow for 10 s. If it is marked again within an hour, its load is the likely cause, and the mark stays
 * for all of SLOW_MARK_MS.
 */
import type { Health, LoadReport } from "../load/load-report.ts";

/** The thresholds for a slow WAL. A p99 covers 10 s, so a hiccup of 60 s shows for 70 s, which is below `forMs`. */
const SLOW = { aboveMs: 20, timesMedian: 3, forMs: 75_000 };
/** The multiple of the median load above which a broker is left to the ordinary balancing, because larger commits take longer. */
const COMPARABLE_WORK = 1.5;
const LEAST_OF_KIND = 3;
/** The minimum time between two cordons (marks). The load of a slow broker may make the next one slow. */
const BETWEEN_MARKS_MS = 600_000;
export const SLOW_MARK_MS = 1_800_000;
const RECOVERED_MS = 10_000;
const RELAPSE_WITHIN_MS = 3_600_000;

type Timed = Health & Pick<LoadReport, "work">;

export interface SlowBroker {
  readonly nodeId: number;
  /** The times are absent if the broker has itself found its volume slow, which has taken a minute already. */
  readonly times?: { readonly commitP99Ms: number; readonly medianMs: number };
}

/** Returns whether uploads fail, or over a third of the brokers wait for them. */
export function isStoreTroubled(healths: readonly Health[]): boolean {
  return (
    healths.some(({ isUploadFailing }) => isUploadFailing) || healths.filter(({ waitsForRoom }) => waitsForRoom).length > healths.length / 3
  );
}

export class SlowBrokers {
  #sinceMs = new Map<number, number>();
  /** By node id: when the broker was last slow or had no report. */
  #doubtedMs = new Map<number, number>();
  /** By node id: when this planner last ended its mark. */
  readonly #unmarkedMs = new Map<number, number>();
  #markedMs = Number.NEGATIVE_INFINITY;

  /**
   * Call it with each survey. Returns the slow brokers, the slowest first, if one may be marked. `sinceLastMarkMs` is read from the marks
   * in the metadata log, so it holds across planners.
   */
  observe(healths: ReadonlyMap<number, Timed>, nowMs: number, sinceLastMarkMs: number): readonly SlowBroker[] {
    const ofVolumes = [...healths].flatMap(([nodeId, { isVolumeSlow }]): SlowBroker[] => (isVolumeSlow === true ? [{ nodeId }] : []));
    const found = [...ofVolumes, ...listSlow(healths).filter(({ nodeId }) => healths.get(nodeId)!.isVolumeSlow !== true)];
    const slow = isStoreTroubled([...healths.values()]) || found.length > healths.size / 3 ? [] : found;
    this.#sinceMs = new Map(slow.map(({ nodeId }) => [nodeId, this.#sinceMs.get(nodeId) ?? nowMs]));
    const isSlow = (nodeId: number): boolean => found.some((each) => each.nodeId === nodeId);
    this.#doubtedMs = new Map(healths.keys().map((nodeId) => [nodeId, isSlow(nodeId) ? nowMs : (this.#doubtedMs.get(nodeId) ?? nowMs)]));
    for (const [nodeId, atMs] of this.#unmarkedMs) if (nowMs - atMs >= RELAPSE_WITHIN_MS) this.#unmarkedMs.delete(nodeId);
    if (Math.min(sinceLastMarkMs, nowMs - this.#markedMs) < BETWEEN_MARKS_MS) return [];
    const lasting = slow.filter(({ nodeId, times }) => times === undefined || nowMs - this.#sinceMs.get(nodeId)! >= SLOW.forMs);
    return lasting.sort((left, right) => (right.times?.commitP99Ms ?? Number.MAX_VALUE) - (left.times?.commitP99Ms ?? Number.MAX_VALUE));
  }

  /** Returns whether the cordon (mark) of a slow broker may end, as of the last `observe`. */
  hasRecovered(nodeId: number, nowMs: number): boolean {
    return nowMs - (this.#doubtedMs.get(nodeId) ?? nowMs) >= RECOVERED_MS && !this.#unmarkedMs.has(nodeId);
  }

  noteMarked(nowMs: number): void {
    this.#markedMs = nowMs;
  }

  noteUnmarked(nodeId: number, nowMs: number): void {
    this.#unmarkedMs.set(nodeId, nowMs);
  }
}

function listSlow(healths: ReadonlyMap<number, Timed>): readonly SlowBroker[] {
  const timed = [...healths].flatMap(([nodeId, { walKind, commitP99Ms, work }]) =>
    commitP99Ms === undefined ? [] : [{ nodeId, walKind, commitP99Ms, work: work.short }],
  );
  return [...Map.groupBy(timed, ({ walKind }) => walKind).values()].flatMap((ofKind) => {
    if (ofKind.length < LEAST_OF_KIND) return [];
    const findMedian = (key: "commitP99Ms" | "work"): number =>
      ofKind.map((each) => each[key]).sort((left, right) => left - right)[ofKind.length >> 1]!;
    const [medianMs, mostWork] = [findMedian("commitP99Ms"), COMPARABLE_WORK * findMedian("work")];
    const slow = ofKind.filter(
      ({ commitP99Ms, work }) => work <= mostWork && commitP99Ms > Math.max(SLOW.aboveMs, SLOW.timesMedian * medianMs),
    );
    return slow.map(({ nodeId, commitP99Ms }) => ({ nodeId, times: { commitP99Ms, medianMs } }));
  });
}
