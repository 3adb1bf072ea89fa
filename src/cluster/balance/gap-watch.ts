/**
 * Tracks how long each zone has had a gap, which means that a topic has too few of its partitions in that zone. The balancer moves
 * partitions into the zone only after the gap has lasted for `RETURN_AFTER_MS`.
 */
import { RETURN_AFTER_MS } from "./exile-watch.ts";

const CHECK_INTERVAL_MS = 10_000;
/**
 * The balancer regularly checks for topics with too few partitions in a zone. The interval between checks is at least this many
 * milliseconds per topic, such as 30 s for 10,000 topics. A check reads every topic, which takes about 1 ms per 1,000 topics.
 */
const PAUSE_PER_TOPIC_MS = 3;

export class GapWatch {
  /** The time since which at least one topic has had too few partitions in a zone, by zone. */
  #sinceMs = new Map<string, number>();
  #checkedMs = Number.NEGATIVE_INFINITY;

  async observe(listZonesWithGaps: () => Promise<Iterable<string>>, topicCount: number, nowMs: number): Promise<void> {
    if (nowMs - this.#checkedMs < Math.max(CHECK_INTERVAL_MS, topicCount * PAUSE_PER_TOPIC_MS)) return;
    this.#checkedMs = nowMs;
    const before = this.#sinceMs;
    const zones = await listZonesWithGaps();
    // If `postpone` was called during the `await`, it has replaced `#sinceMs`. An operator is then moving partitions, so `zones` is
    // discarded.
    if (this.#sinceMs !== before) return;
    this.#sinceMs = new Map(Array.from(zones, (zone) => [zone, this.#sinceMs.get(zone) ?? nowMs]));
  }

  /** Restarts the delay before partitions move into these zones. It is called after a plan has found no partitions to move there. */
  forget(zones: readonly string[]): void {
    for (const zone of zones) this.#sinceMs.delete(zone);
  }

  /**
   * Restarts the delay after which the balancer fills a zone that has too few partitions of a topic. It affects all zones, and is called
   * while an operator moves partitions.
   */
  postpone(): void {
    this.#sinceMs = new Map();
  }

  getWaitMs(zone: string, nowMs: number): number {
    return Math.max(0, (this.#sinceMs.get(zone) ?? nowMs) + RETURN_AFTER_MS - nowMs);
  }
}
