/**
 * Tracks what one application writes to one topic. It records whether the application writes to the busiest partition, and whether its
 * records are already past the topic's retention when they arrive.
 */
import { getInt32, getInt64Number } from "../../protocol/big-endian.ts";
import { MAX_TIMESTAMP_AT, RECORD_COUNT_AT } from "../../protocol/record-batch.ts";
import type { TopicWrites } from "./topic-writes.ts";

/**
 * A produced record is reported as already expired only if it is older than the topic's retention by more than this time. The margin allows
 * for retries to a topic with a very short retention.
 */
const LATE_MS = 60_000;
/**
 * A producer is reported for timestamps that are already past retention only after this many such records. Fewer are treated as late
 * events.
 */
const MIN_OLD_RECORDS = 5;
/**
 * The warning about a producer's expired timestamps is dropped when it sends a current timestamp, and has sent no expired one for this
 * long.
 */
const FIXED_MS = 60_000;
/**
 * The range of timestamps that are probably in seconds. As seconds, they lie between 2011 and 2106. As milliseconds, they lie in January or
 * February 1970.
 */
const SECONDS = { min: 1_293_840_000, max: 2 ** 32 };

export const isLikeSeconds = (timestamp: number): boolean => timestamp >= SECONDS.min && timestamp < SECONDS.max;

export interface TimeRules {
  readonly retentionMs: number;
  readonly isLogAppendTime: boolean;
  /** Whether `cleanup.policy` includes `delete`. */
  readonly isDeleted: boolean;
}

/** Returns the timestamp below which a record is already past its retention when it arrives. Returns 0 if no record can be. */
export function getExpiredBeforeMs({ retentionMs, isLogAppendTime, isDeleted }: TimeRules, wallMs: number): number {
  return isLogAppendTime || !isDeleted || retentionMs < 0 ? 0 : Math.max(0, wallMs - retentionMs - LATE_MS);
}

export interface OldRecords {
  records: number;
  /** The number of records that were not expired on arrival, counted since the first expired one. */
  currentRecords: number;
  timestamp: number;
  lastMs: number;
}

/**
 * Tracks what one application writes to one topic. Record timestamps and `expiredBeforeMs` are wall-clock times. All other times come from
 * the monotonic clock.
 */
export class WrittenRecords {
  /** The time at which the cached fields `writes` and `expiredBeforeMs` must be refreshed. */
  renewMs = 0;
  /** The topic's counts of records by partition. It is undefined if the topic is internal, or if too many topics are counted already. */
  writes: TopicWrites | undefined;
  expiredBeforeMs = 0;
  /**
   * The application's latest write to a hot partition, which is one that was receiving most of the topic's records. These two fields hold
   * that partition and the time of the write.
   */
  busiestPartition = -1;
  busiestMs = 0;
  #old: OldRecords | undefined;

  /**
   * Describes the records that were already past the topic's retention when they arrived. It is undefined unless most of the application's
   * records since the first such record were like that.
   */
  get old(): Readonly<OldRecords> | undefined {
    const old = this.#old;
    return old !== undefined && (old.records >= MIN_OLD_RECORDS || isLikeSeconds(old.timestamp)) ? old : undefined;
  }

  /** Records one accepted batch. This is on the hot path of Produce. `batch` must contain at least a whole batch header. */
  note(partition: number, batch: Uint8Array, nowMs: number): void {
    const records = getInt32(batch, RECORD_COUNT_AT);
    if (records <= 0) return;
    const { writes } = this;
    writes?.count(partition, records, batch.length);
    if (writes?.partition === partition) {
      this.busiestPartition = partition;
      this.busiestMs = nowMs;
    }
    const timestamp = getInt64Number(batch, MAX_TIMESTAMP_AT);
    if (timestamp >= 0 && timestamp < this.expiredBeforeMs) this.#noteOld(records, timestamp, nowMs);
    else if (this.#old !== undefined) this.#noteCurrent(this.#old, records, nowMs);
  }

  #noteOld(records: number, timestamp: number, nowMs: number): void {
    this.#old ??= { records: 0, currentRecords: 0, timestamp, lastMs: nowMs };
    this.#old.records += records;
    this.#old.timestamp = timestamp;
    this.#old.lastMs = nowMs;
  }

  #noteCurrent(old: OldRecords, records: number, nowMs: number): void {
    old.currentRecords += records;
    if (old.currentRecords >= old.records || nowMs - old.lastMs > FIXED_MS) this.#old = undefined;
  }
}
