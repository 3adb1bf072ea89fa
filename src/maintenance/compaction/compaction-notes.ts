/**
 * What a partition's leader remembers between two checks of log compaction. None of it is stored. A new leader begins without it, and reads
 * the compacted part once to learn when its tombstones expire.
 */
import type { CompactionRules } from "../../partition/topic-rules.ts";

/**
 * The longest time that expired tombstones wait for an ordinary compaction run, which removes them in a busy partition. After it, the
 * partition is compacted just to remove them.
 */
const EXPIRY_DELAY_MS = 6 * 3_600_000;
/** The longest wait before the log is scanned for its delete horizons. An ordinary run finds them too. */
const SCAN_DELAY_MS = 3_600_000;
/** The longest backoff of a partition that keeps failing, in check intervals. The backoff doubles after each failure. */
const MAX_PAUSE_INTERVALS = 63;

export class CompactionNotes {
  #compactedEnd = -1;
  /** When this broker first saw the current end of the compacted part of the log. */
  #seenMs = 0;
  #dirtySinceMs: number | undefined;
  /** The earliest delete horizon below the compacted end, or undefined if it is not known. */
  #horizonMs: number | undefined;
  #minLagMs = 0;
  #agedEnd = 0;
  /** The log end offset at `sinceMs`. Once `min.compaction.lag.ms` has passed since then, it becomes `agedEnd`. */
  #aging: { readonly endOffset: number; readonly sinceMs: number } | undefined;
  #keepsLastBatch = false;
  #failures = 0;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;

  /**
   * When this broker first saw a dirty (not yet compacted) record. The ranges cannot tell, because each has only its newest producer
   * timestamp.
   */
  get dirtySinceMs(): number | undefined {
    return this.#dirtySinceMs;
  }

  /** The offset below which records have been in the log for `min.compaction.lag.ms`, even if their timestamps lie in the future. */
  get agedEnd(): number {
    return this.#agedEnd;
  }

  /** Advances `agedEnd`, given the log's current end offset. `nowMs` is the time of the monotonic clock. */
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
   * Records whether the log's last batch is exempt from tombstone removal. If that exemption ends, the known delete horizon is forgotten,
   * because it did not include that batch.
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
