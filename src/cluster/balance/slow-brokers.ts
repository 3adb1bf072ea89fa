/**
 * Finds the broker whose WAL is slow, so that it can be cordoned. Either the broker reports a slow volume (`load/volume-watch.ts`), or for
 * 75 s the p99 latency of its WAL commits is above both 20 ms and three times the median of the brokers with the same kind of WAL. If many
 * brokers are slow together, the cause is shared, and moving partitions would only add load.
 *
 * The cordon ends when the broker has not been slow for 10 s. If it is cordoned again within an hour, its load is the likely cause, and the
 * cordon stays for all of `SLOW_MARK_MS`.
 */
import type { Health, LoadReport } from "../load/load-report.ts";

/**
 * A broker's WAL is slow if its p99 write latency stays high for `forMs`. High means above `aboveMs`, and also above `timesMedian` times
 * the median of the brokers. Each p99 value covers the last 10 s. So a slowdown of 60 s is visible for 70 s, which is too short to count.
 */
const SLOW = { aboveMs: 20, timesMedian: 3, forMs: 75_000 };
/**
 * A broker with more than this multiple of the median load is not judged by its WAL latency, because larger writes take longer. Ordinary
 * balancing relieves it.
 */
const COMPARABLE_WORK = 1.5;
const LEAST_OF_KIND = 3;
/**
 * The minimum time between two decisions to move all partitions off a slow broker (to cordon it). The moved load may make another broker
 * slow.
 */
const BETWEEN_MARKS_MS = 600_000;
export const SLOW_MARK_MS = 1_800_000;
const RECOVERED_MS = 10_000;
const RELAPSE_WITHIN_MS = 3_600_000;

type Timed = Health & Pick<LoadReport, "work">;

export interface SlowBroker {
  readonly nodeId: number;
  /**
   * The p99 latency of the broker's WAL commits, and the median over comparable brokers. They are absent if the broker itself reports a
   * slow volume, which it does only after a minute of observation.
   */
  readonly times?: { readonly commitP99Ms: number; readonly medianMs: number };
}

/** Returns whether any broker's uploads fail, or over a third of the brokers wait for uploads to free space in their WALs. */
export function isStoreTroubled(healths: readonly Health[]): boolean {
  return (
    healths.some(({ isUploadFailing }) => isUploadFailing) || healths.filter(({ waitsForRoom }) => waitsForRoom).length > healths.length / 3
  );
}

export class SlowBrokers {
  #sinceMs = new Map<number, number>();
  /**
   * The last time at which each broker was found slow, by node id. A broker that is new, or whose load reports were missing, counts as last
   * slow at the time of its next report.
   */
  #doubtedMs = new Map<number, number>();
  /** By node id, when this broker's balancer last allowed each formerly slow broker to get partitions again. */
  readonly #unmarkedMs = new Map<number, number>();
  #markedMs = Number.NEGATIVE_INFINITY;

  /**
   * Returns the slow brokers, the slowest first. Returns none if it is too soon to move all partitions off another one (to cordon it). Call
   * it after each poll of the brokers' load. `sinceLastMarkMs` is the time since a slow broker was last cordoned. It comes from the
   * metadata log, so it stays valid when another broker takes over the balancer.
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

  /**
   * Returns whether a broker that was kept free of partitions (cordoned) for being slow may get partitions again. It must have been fast
   * for the last `RECOVERED_MS`. The result is always false after a relapse, that is, if an earlier cordon ended within the last
   * `RELAPSE_WITHIN_MS`.
   */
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
