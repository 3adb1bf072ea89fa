/**
 * The result of a `weir bench` run. It is the output of `--output json`, so its fields must stay compatible. Times are milliseconds since
 * the start.
 */
import type { BenchLoad } from "./bench-options.ts";

export interface Percentiles {
  readonly p50: number;
  readonly p90: number;
  readonly p99: number;
  readonly p999: number;
  readonly max: number;
}

export type RecordViolationKind = "lost" | "duplicate" | "out-of-order" | "changed" | "aborted" | "truncated" | "deleted" | "moved";
/**
 * The kinds of correctness violation that the bench reports. "data-loss" is not found in the records, but is an event that the cluster
 * itself has reported. Such a violation has the partition and offset -1, and 0 records.
 */
export type ViolationKind = RecordViolationKind | "data-loss";

export interface Violation {
  readonly kind: ViolationKind;
  /** The consumer group that found the violation, or "" if something else did, such as the reading after the load. */
  readonly group: string;
  readonly partition: number;
  /** The offset of the first record that the violation affects. */
  readonly offset: number;
  readonly records: number;
  /** A sentence for people that describes the violation, with its kind, partition, offset and number of records. */
  readonly message: string;
}

/**
 * A period in which records waited at least `stallMs` for their acknowledgement or delivery. It begins at the planned send time of the
 * first such record.
 */
export interface Stall {
  readonly startMs: number;
  readonly lengthMs: number;
  /**
   * The longest time that a record waited during this stall for its acknowledgement, and for its delivery to a consumer. Each is 0 if no
   * such wait reached `stallMs`.
   */
  readonly acknowledgementMs: number;
  readonly deliveryMs: number;
  readonly partitions: number;
  /** The node ids of the brokers that led the stalled partitions when the stall began. */
  readonly brokers: readonly number[];
  /** Whether the bench itself was paused for at least half of the stall. */
  readonly isOwnPause: boolean;
}

/** Requests that failed with one error. The bench has retried them. */
export interface BenchError {
  readonly code: string;
  readonly count: number;
  readonly firstMs: number;
  readonly lastMs: number;
  /** The message of the last failure. */
  readonly message: string;
}

export interface TimelinePoint {
  readonly startMs: number;
  readonly lengthMs: number;
  /**
   * The number of records that were acknowledged, and that were delivered to consumers, in this interval. A record counts as delivered once
   * for each consumer group.
   */
  readonly acknowledged: number;
  readonly delivered: number;
  /** The latency percentiles of this interval, until the acknowledgement and until the delivery. Each is null if no record was measured. */
  readonly acknowledgementMs: Percentiles | null;
  readonly deliveryMs: Percentiles | null;
  /** The fraction of the time for which the bench's event loop was busy, from 0 to 1. */
  readonly busyShare: number;
}

/**
 * The retention settings of the bench's topic. A limit of -1 means no limit. The flags say whether `cleanup.policy` has delete and compact.
 */
export interface RetentionSettings {
  readonly retentionMs: number;
  readonly retentionBytes: number;
  readonly isDeleted: boolean;
  readonly isCompacted: boolean;
}

/** The result of reading the whole topic once more after the load has ended. Its counts cover only acknowledged records. */
export interface SecondReading {
  readonly read: number;
  /** The number of records that the final read of the topic has verified to be at the offsets at which they were acknowledged. */
  readonly atOffsets: number;
  /** The number of records that could not be read again, because they were already below the log start offset. */
  readonly deleted: number;
  readonly unfinishedPartitions: number;
  readonly elapsedMs: number;
  /** The number of records that were read again during the load, by an extra reader that stays far behind the producers. */
  readonly readFarBehind: number;
}

export interface BenchResult {
  /**
   * The outcome of the bench's correctness check:
   * - passed: every consumer group has read every acknowledged record once, in order and unchanged. So has the final read of the whole
   *   topic after the load. Records that retention has deleted are excepted.
   * - violated: `violations` says what was wrong.
   * - incomplete: the check did not finish or could not decide, and `failure` says why.
   */
  readonly verdict: "passed" | "violated" | "incomplete";
  readonly failure: string | null;
  readonly isInterrupted: boolean;
  readonly topic: string;
  readonly load: BenchLoad;
  /** The start of the run, by the wall clock. */
  readonly startedAtMs: number;
  /** The time until the producers had finished. */
  readonly elapsedMs: number;
  readonly records: {
    readonly acknowledged: number;
    /** The number of records that each group has read. */
    readonly read: readonly number[];
    /** For each group, the number of records that were deleted before it reached them. */
    readonly deletedUnread: readonly number[];
    /** The records in transactions that the bench has aborted on purpose. */
    readonly aborted: number;
    /** The number of records that the cluster has rejected, or never responded to. They may have been stored nonetheless. */
    readonly unacknowledged: number;
    /** The records that were planned but not sent, because earlier records were still waiting when the run ended. */
    readonly unsent: number;
  };
  readonly secondReading: SecondReading;
  /**
   * `settings` are the most recent versions of the topic's retention settings on the server, the newest last. `unknownReason` says why they
   * could not be read.
   */
  readonly retention: { readonly settings: readonly RetentionSettings[]; readonly unknownReason: string | null };
  /**
   * The producers' batching. `maxBytes` is the size limit of a batch before compression. `meanRecords` is the mean number of records in an
   * acknowledged batch.
   */
  readonly batches: { readonly maxBytes: number; readonly lingerMs: number; readonly meanRecords: number };
  /** The throughput. It counts acknowledged records, and the bytes of their values before compression. */
  readonly rate: { readonly recordsPerSecond: number; readonly bytesPerSecond: number };
  /**
   * The latency until the acknowledgement, from each record's planned send time. With transactions it lasts until the transaction has
   * committed.
   */
  readonly acknowledgementMs: Percentiles | null;
  readonly deliveryMs: Percentiles | null;
  /** The longest stalls, in chronological order. */
  readonly stalls: readonly Stall[];
  readonly stallCount: number;
  /** The first correctness violations that were found, such as lost or duplicate records. `violationCount` is the number of all of them. */
  readonly violations: readonly Violation[];
  readonly violationCount: number;
  readonly errors: readonly BenchError[];
  /**
   * How busy the bench's own event loop was. `isLimit` is true if it was saturated for much of the run, so that the bench itself may have
   * limited the results.
   */
  readonly cpu: { readonly busyShare: number; readonly isLimit: boolean };
  readonly timeline: readonly TimelinePoint[];
}
