/**
 * The state that a partition's leader keeps between its periodic checks whether the partition needs log compaction. It is only in memory.
 * So a new leader must read the compacted part of the log once, to learn when its tombstones expire.
 */
import type { CompactionRules } from "../../partition/topic-rules.ts";

/**
 * The longest time that expired tombstones are left for the next ordinary compaction run, which comes soon in a busy partition. After this
 * time, the partition is compacted just to remove them.
 */
const EXPIRY_DELAY_MS = 6 * 3_600_000;
/**
 * A new leader does not know when the tombstones in the compacted part of a log expire. It waits at most this long before it scans that
 * part to find out. An ordinary compaction run in the meantime makes the scan unnecessary.
 */
const SCAN_DELAY_MS = 3_600_000;
/**
 * The longest pause in the compaction of a partition that keeps failing, in multiples of `log.cleaner.backoff.ms`. The pause about doubles
 * after each failure.
 */
const MAX_PAUSE_INTERVALS = 63;

export class CompactionNotes {
  #compactedEnd = -1;
  /** When this broker first saw the current end of the compacted part of the log. */
  #seenMs = 0;
  #dirtySinceMs: number | undefined;
  /** The earliest time at which a tombstone in the compacted part of the log may be removed, or undefined if that is not known yet. */
  #horizonMs: number | undefined;
  #minLagMs = 0;
  #agedEnd = 0;
  /**
   * A sample of the log end offset, taken at the monotonic time `sinceMs`. Once `min.compaction.lag.ms` has passed since then, the records
   * below that offset are old enough to compact, and it becomes `agedEnd`.
   */
  #aging: { readonly endOffset: number; readonly sinceMs: number } | undefined;
  #keepsLastBatch = false;
  #failures = 0;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;

  /**
   * When this broker first saw a record that is not compacted yet (dirty). The metadata cannot tell the age of such records, because it has
   * only the newest producer timestamp of each offset range.
   */
  get dirtySinceMs(): number | undefined {
    return this.#dirtySinceMs;
  }

  /** The offset below which records have been in the log for `min.compaction.lag.ms`, even if their timestamps lie in the future. */
  get agedEnd(): number {
    return this.#agedEnd;
  }

  /**
   * Tracks which records have been in the log for `min.compaction.lag.ms`, and raises `agedEnd` accordingly. `endOffset` is the log's
   * current end offset. `nowMs` is the time of the monotonic clock.
   */
  age(endOffset: number, minLagMs: number, nowMs: number): void {
    if (minLagMs !== this.#minLagMs) {
      this.#minLagMs = minLagMs;
      this.#agedEnd = 0;
    }
    if (this.#aging !== undefined && nowMs - this.#aging.sinceMs < minLagMs) return;
    this.#agedEnd = this.#aging?.endOffset ?? 0;
    this.#aging = { endOffset, sinceMs: nowMs };
  }

  check(compactedEnd: number, isDirty: boolean, nowMs: number): void {
    if (compactedEnd !== this.#compactedEnd) {
      this.#compactedEnd = compactedEnd;
      this.#seenMs = nowMs;
      this.#dirtySinceMs = undefined;
      this.#horizonMs = undefined;
    }
    this.#dirtySinceMs = isDirty ? (this.#dirtySinceMs ?? nowMs) : undefined;
  }

  /**
   * Records the earliest time at which a tombstone below `compactedEnd` may be removed. Call it after a run or a scan has read all that
   * part of the log.
   */
  noteHorizon(compactedEnd: number, horizonMs: number): void {
    if (compactedEnd !== this.#compactedEnd) this.#dirtySinceMs = undefined;
    this.#compactedEnd = compactedEnd;
    this.#horizonMs = horizonMs;
    this.#failures = 0;
  }

  /**
   * Records whether the log's last batch keeps its tombstones, which depends on the topic's `max.compaction.lag.ms`. When that changes to
   * false, the cached expiry time of the tombstones is dropped, because it was computed without the last batch.
   */
  noteRule(keepsLastBatch: boolean): void {
    if (this.#keepsLastBatch && !keepsLastBatch) this.#horizonMs = undefined;
    this.#keepsLastBatch = keepsLastBatch;
  }

  /**
   * Returns "expire" if tombstones in the compacted part of the log are overdue for removal. Returns "scan" if it is time to read that part
   * to learn when they expire.
   */
  findTombstoneWork({ deleteRetentionMs, maxLagMs, segmentMs }: CompactionRules, nowMs: number): "scan" | "expire" | undefined {
    const delayMs = Math.min(deleteRetentionMs, maxLagMs, segmentMs, EXPIRY_DELAY_MS);
    if (this.#horizonMs !== undefined) return nowMs > this.#horizonMs + delayMs ? "expire" : undefined;
    return nowMs >= this.#seenMs + Math.min(delayMs, SCAN_DELAY_MS) ? "scan" : undefined;
  }

  /**
   * Backs off from compacting this partition after a failure. Each attempt may read the whole partition before it fails, and other
   * partitions wait meanwhile. `nowMs` is the time of the monotonic clock.
   */
  noteFailure(nowMs: number, intervalMs: number): void {
    this.#pausedUntilMs = nowMs + intervalMs * Math.min(2 ** this.#failures - 1, MAX_PAUSE_INTERVALS);
    this.#failures += 1;
  }

  /** Returns whether compaction of this partition is still backing off after a failure. `nowMs` is the time of the monotonic clock. */
  isPaused(nowMs: number): boolean {
    return nowMs < this.#pausedUntilMs;
  }
}
