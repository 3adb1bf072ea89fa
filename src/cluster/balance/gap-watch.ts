/** Tracks how long topics have had too few partitions in each zone, and decides when the balancer may fill those gaps. */
import { RETURN_AFTER_MS } from "./exile-watch.ts";

const CHECK_INTERVAL_MS = 10_000;
/**
 * The polling interval for each topic of the cluster. A poll reads every topic, which takes about a millisecond per thousand topics. So a
 * cluster with very many topics is polled less often than `CHECK_INTERVAL_MS`.
 */
const PAUSE_PER_TOPIC_MS = 3;

export class GapWatch {
  /** The time since which each zone has had gaps. */
  #sinceMs = new Map<string, number>();
  #checkedMs = Number.NEGATIVE_INFINITY;

  async observe(listZonesWithGaps: () => Promise<Iterable<string>>, topicCount: number, nowMs: number): Promise<void> {
    if (nowMs - this.#checkedMs < Math.max(CHECK_INTERVAL_MS, topicCount * PAUSE_PER_TOPIC_MS)) return;
    this.#checkedMs = nowMs;
    const before = this.#sinceMs;
    const zones = await listZonesWithGaps();
    // The result of this poll is dropped if `postpone` was called meanwhile.
    if (this.#sinceMs !== before) return;
    this.#sinceMs = new Map(Array.from(zones, (zone) => [zone, this.#sinceMs.get(zone) ?? nowMs]));
  }

  /** Restarts the delay before partitions move into these zones. It is called after a plan has found no partitions to move there. */
  forget(zones: readonly string[]): void {
    for (const zone of zones) this.#sinceMs.delete(zone);
  }

  /** Restarts all waits. It is called while an operator moves partitions. */
  postpone(): void {
    this.#sinceMs = new Map();
  }

  getWaitMs(zone: string, nowMs: number): number {
    return Math.max(0, (this.#sinceMs.get(zone) ?? nowMs) + RETURN_AFTER_MS - nowMs);
  }
}
