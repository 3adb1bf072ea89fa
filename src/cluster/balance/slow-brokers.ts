/**
 * Finds the broker whose WAL is slow: for 60 s its p99 of commits is above 20 ms, and three times the median of its kind. If many are slow
 * together, the cause is shared, and moves would only add load.
 */
import type { Health } from "../load/load-report.ts";

const SLOW = { aboveMs: 20, timesMedian: 3, forMs: 60_000 };
const LEAST_OF_KIND = 3;
/** The load of a slow broker may make the next one slow. */
const BETWEEN_MARKS_MS = 600_000;
export const SLOW_MARK_MS = 1_800_000;

export interface SlowBroker {
  readonly nodeId: number;
  readonly commitP99Ms: number;
  readonly medianMs: number;
}

/** Uploads fail, or over a third of the brokers wait for them. */
export function isStoreTroubled(healths: readonly Health[]): boolean {
  return (
    healths.some(({ isUploadFailing }) => isUploadFailing) || healths.filter(({ waitsForRoom }) => waitsForRoom).length > healths.length / 3
  );
}

export class SlowBrokers {
  #sinceMs = new Map<number, number>();

  /**
   * Call it with each survey. Returns the slow brokers, the slowest first, if one may be marked. `sinceLastMarkMs` is read from the marks
   * in the metadata log, so it holds across planners.
   */
  observe(healths: ReadonlyMap<number, Health>, nowMs: number, sinceLastMarkMs: number): readonly SlowBroker[] {
    const found = listSlow(healths);
    const slow = isStoreTroubled([...healths.values()]) || found.length > healths.size / 3 ? [] : found;
    this.#sinceMs = new Map(slow.map(({ nodeId }) => [nodeId, this.#sinceMs.get(nodeId) ?? nowMs]));
    if (sinceLastMarkMs < BETWEEN_MARKS_MS) return [];
    const lasting = slow.filter(({ nodeId }) => nowMs - this.#sinceMs.get(nodeId)! >= SLOW.forMs);
    return lasting.sort((left, right) => right.commitP99Ms - left.commitP99Ms);
  }
}

function listSlow(healths: ReadonlyMap<number, Health>): readonly SlowBroker[] {
  const timed = [...healths].flatMap(([nodeId, { walKind, commitP99Ms }]) =>
    commitP99Ms === undefined ? [] : [{ nodeId, walKind, commitP99Ms }],
  );
  return [...Map.groupBy(timed, ({ walKind }) => walKind).values()].flatMap((ofKind) => {
    if (ofKind.length < LEAST_OF_KIND) return [];
    const medianMs = ofKind.map(({ commitP99Ms }) => commitP99Ms).sort((left, right) => left - right)[ofKind.length >> 1]!;
    const slow = ofKind.filter(({ commitP99Ms }) => commitP99Ms > Math.max(SLOW.aboveMs, SLOW.timesMedian * medianMs));
    return slow.map(({ nodeId, commitP99Ms }) => ({ nodeId, commitP99Ms, medianMs }));
  });
}
