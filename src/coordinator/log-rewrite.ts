/**
 * Compacts a coordinator's internal topic, in place of Kafka's log cleaner (decision 0008). When a partition's log is several times as
 * large as the coordinator's current state, the whole state is appended to the log again. This is called a rewrite. Then the log start
 * offset advances, which deletes the older records. On a load the last record of each key wins, so a crash at any step leaves the same
 * state.
 *
 * Invariants
 * - The state is written in small slices. Each slice is built from memory and appended in one synchronous step. So the log has the changes
 *   in the same order as memory.
 * - The log start offset never passes the last stable offset that the log had when the rewrite began. So a transaction that was open then,
 *   or began later, keeps all its records.
 * - The log start offset advances only when all rewritten records are durable and uploaded to the bucket. It advances durably, as for
 *   DeleteRecords.
 * - Only one slice is in flight at a time, and a coordinator rewrites only one log at a time.
 * - If the coordinator unloads the partition, the rewrite stops, and nothing is lost.
 *
 * Neighbours: `shard-log.ts` has the log. `group/group-state-records.ts` and `transaction/transaction-state-records.ts` supply the records.
 */
import type { Clock } from "../base/clock.ts";
import { Trouble } from "../base/trouble.ts";
import type { ClusterMetadata } from "../metadata/cluster-metadata.ts";
import type { CheckedBatch } from "../partition/batch/batch-validation.ts";
import type { CommittedRangesPort } from "../storage/ports.ts";
import type { Counter, Logger, Metrics } from "../telemetry/telemetry.ts";
import type { ShardLog } from "./shard-log.ts";

export interface StateRecord {
  readonly key: Uint8Array;
  /** The value is null for a tombstone. */
  readonly value: Uint8Array | null;
}

/** The in-memory state of one partition of an internal topic, expressed as the records from which a load would rebuild that state. */
export interface StateRecords<Item extends StateRecord> {
  /** Estimates the total size of the records. It must be cheap. */
  estimateBytes(): number;
  /**
   * Iterates over the records that describe the current state, and builds each one only when it is requested. State that is created during
   * the iteration may be left out, because its creation appends its own records to the log.
   */
  records(): Iterator<Item, void>;
  /** Packs the records into batches. Returns undefined if a record is larger than the topic's `max.message.bytes`. */
  build(records: readonly Item[]): readonly CheckedBatch[] | undefined;
}

export interface LogRewritesOptions {
  readonly topicName: string;
  readonly clock: Clock;
  readonly metadata: Pick<ClusterMetadata, "advanceLogStarts">;
  readonly logger: Logger;
  readonly metrics: Metrics;
  /** The log size from which a log may be rewritten. The default is REWRITE_ABOVE_BYTES. */
  readonly rewriteAboveBytes?: number | undefined;
  /**
   * Lists the segment objects that hold a log's records. It is set only if a partition can move to another broker, which must then load the
   * log. If it is set, even a small log is compacted when it is spread over many objects, because each object makes loading slower.
   */
  readonly movingRanges?: Pick<CommittedRangesPort, "getRanges"> | undefined;
  /**
   * Returns true while the coordinator still needs the old records of its log. A log is then compacted only if it is too large, and not
   * merely because it is spread over many segment objects.
   */
  readonly keepsHistory?: (() => boolean) | undefined;
}

/** The default size from which a log is rewritten. A smaller log loads in a fraction of a second. */
export const REWRITE_ABOVE_BYTES = 16 * 1024 * 1024;
/**
 * A coordinator compacts (rewrites) even a small log if it is spread over at least this many segment objects. Loading the log takes two
 * object store requests for each object, however little of the log the object holds.
 */
const REWRITE_FROM_OBJECTS = 12;
/**
 * A coordinator compacts its log by appending its whole state again. It does so when the log reaches this multiple of the state's size:
 * with 10 MB of state, at 30 MB. So compaction writes one byte for every two that were appended, and loading the log reads at most three
 * times the state.
 */
const MOST_TIMES_STATE = 3;
/**
 * To compact its log, a coordinator appends its whole state again, in slices of at most about this many bytes. Each slice is one
 * synchronous step of about a millisecond. A slice is also at most 1/SLICES_PER_LOG of the log size from which logs are compacted.
 */
const SLICE_BYTES = 64 * 1024;
const SLICES_PER_LOG = 8;
/**
 * A coordinator compacts its log by appending its state again in slices. After each slice, it pauses for this multiple of the time that the
 * slice took.
 */
const PAUSE_TIMES = 3;
/**
 * The shortest pause between two slices while a coordinator appends its state again to compact its log. It lets other work run even if a
 * slice took no measurable time.
 */
const MIN_PAUSE_MS = 1;
/** The interval for polling whether the rewritten records are in segment objects, and for retrying to advance the log start. */
const CHECK_INTERVAL_MS = 1_000;
/** The deadline of one request to the controller to advance the log start. */
const ADVANCE_DEADLINE_MS = 60_000;
/**
 * Sets how often a coordinator checks whether its log needs a rewrite (compaction). For example, if logs are rewritten from 16 MiB on, the
 * value 8 means one check for every 2 MiB that are appended.
 */
const CHECKS_PER_GROWTH = 8;

/** The settings, metrics and lock that all rewrites of one coordinator share. */
export class LogRewrites {
  readonly options: LogRewritesOptions;
  readonly aboveBytes: number;
  readonly sliceBytes: number;
  readonly rewrites: Counter;
  readonly writtenBytes: Counter;
  #lastTurn: Promise<void> = Promise.resolve();

  constructor(options: LogRewritesOptions) {
    const { metrics, topicName: topic } = options;
    this.options = options;
    this.aboveBytes = options.rewriteAboveBytes ?? REWRITE_ABOVE_BYTES;
    this.sliceBytes = Math.min(SLICE_BYTES, this.aboveBytes / SLICES_PER_LOG);
    this.rewrites = metrics.counter(
      "weir_coordinator_rewrites_total",
      "Compactions of an internal topic's partition, which its coordinator does by rewriting its current state.",
      { topic },
    );
    this.writtenBytes = metrics.counter(
      "weir_coordinator_rewritten_bytes_total",
      "Bytes that coordinators have written to compact their internal topics.",
      {
        topic,
      },
    );
  }

  /** Waits until all earlier callers have released the lock. Returns the function that releases it. */
  async takeTurn(): Promise<() => void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const before = this.#lastTurn;
    this.#lastTurn = promise;
    await before;
    return resolve;
  }
}

interface Progress {
  records: number;
  bytes: number;
}

/** Compacts one partition of an internal topic, by appending its whole state again and then advancing the log start offset. */
export class LogRewrite<Item extends StateRecord> {
  readonly #shared: LogRewrites;
  readonly #log: ShardLog;
  readonly #state: StateRecords<Item>;
  #isRunning = false;
  #isLoaded = false;
  /** The log size at which the need for a rewrite is checked again. */
  #nextCheckBytes: number;
  /**
   * The log's uploaded end offset when `#findScatteredBytes` last counted the log's segment objects. They are counted again only after a
   * further upload.
   */
  #countedEnd = 0;
  /** The factor that corrects `estimateBytes`. It is the bytes that the last rewrite wrote, divided by the estimate for that rewrite. */
  #correction = 1;

  constructor(shared: LogRewrites, log: ShardLog, state: StateRecords<Item>) {
    this.#shared = shared;
    this.#log = log;
    this.#state = state;
    this.#nextCheckBytes = shared.aboveBytes;
    log.watchGrowth(() => this.#startIfDue());
  }

  /** Allows rewrites to start. Call it when the coordinator has loaded the partition's whole state into memory. */
  onLoaded(): void {
    this.#isLoaded = true;
    this.#startIfDue();
  }

  #startIfDue(): void {
    const log = this.#log;
    if (this.#isRunning || !this.#isLoaded || log.isClosed) return;
    const scatteredBytes = this.#findScatteredBytes();
    if (log.sizes.bytes < this.#nextCheckBytes && scatteredBytes === 0) return;
    const { aboveBytes } = this.#shared;
    this.#nextCheckBytes = log.sizes.bytes + aboveBytes / CHECKS_PER_GROWTH;
    const freeableBytes = scatteredBytes > 0 ? scatteredBytes : log.sizes.bytesBelow(log.log.lastStableOffset);
    if (freeableBytes < aboveBytes && scatteredBytes === 0) return;
    const estimatedBytes = this.#state.estimateBytes();
    if (freeableBytes < MOST_TIMES_STATE * this.#correction * estimatedBytes) return;
    this.#isRunning = true;
    void this.#run(estimatedBytes);
  }

  /**
   * Returns how many bytes a rewrite would delete from the log, if those bytes are spread over at least REWRITE_FROM_OBJECTS segment
   * objects. Otherwise returns 0. It also returns 0 if no records of the log were uploaded since the last call.
   */
  #findScatteredBytes(): number {
    const { movingRanges, keepsHistory } = this.#shared.options;
    const { log } = this.#log;
    if (movingRanges === undefined || log.stream.committedEndOffset <= this.#countedEnd) return 0;
    this.#countedEnd = log.stream.committedEndOffset;
    if (keepsHistory?.() === true) return 0;
    const freeable = movingRanges
      .getRanges(log)
      .filter(({ endOffset }) => endOffset > log.logStartOffset && endOffset <= log.lastStableOffset);
    return freeable.length < REWRITE_FROM_OBJECTS ? 0 : freeable.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  }

  async #run(estimatedBytes: number): Promise<void> {
    const { clock } = this.#shared.options;
    const endTurn = await this.#shared.takeTurn();
    try {
      // The rewrite yields first, so that the append that triggered it can finish.
      await clock.sleep(0);
      if (this.#log.isClosed) return;
      await this.#rewrite(estimatedBytes, endTurn);
    } finally {
      endTurn();
      this.#isRunning = false;
    }
    this.#startIfDue();
  }

  async #rewrite(estimatedBytes: number, endTurn: () => void): Promise<void> {
    const log = this.#log;
    const { clock, logger, topicName: topic } = this.#shared.options;
    const { partition } = log.log;
    const startedMs = clock.monotonicMs();
    const startOffset = log.log.lastStableOffset;
    const before = { records: log.log.logEndOffset - log.log.logStartOffset, bytes: log.sizes.bytes };
    const written = await this.#write();
    if (written === "too-large") {
      this.#nextCheckBytes = log.sizes.bytes * 2;
      // From now on, do not rewrite the log just because it is spread over many segment objects. Otherwise each upload would trigger the
      // rewrite again, and it would fail again.
      this.#countedEnd = Number.POSITIVE_INFINITY;
      logger.warn(
        "coordinator.rewrite-failed",
        "a coordinator cannot compact its internal topic: a record is larger than the topic's max.message.bytes",
        { topic, partition },
      );
      return;
    }
    if (!(await log.allDurable())) return;
    const endOffset = log.log.logEndOffset;
    endTurn();
    if (estimatedBytes > 0 && written.bytes > 0) this.#correction = written.bytes / estimatedBytes;
    if (!(await this.#moveStart(startOffset, endOffset))) {
      this.#nextCheckBytes = log.sizes.bytes * 2;
      return;
    }
    log.sizes.trimTo(startOffset);
    this.#nextCheckBytes = this.#shared.aboveBytes;
    this.#shared.rewrites.add(1);
    logger.info("coordinator.rewritten", "a coordinator has compacted a partition of its internal topic by rewriting its current state", {
      topic,
      partition,
      recordsBefore: before.records,
      recordsAfter: log.log.logEndOffset - startOffset,
      recordsWritten: written.records,
      bytesBefore: before.bytes,
      bytesAfter: log.sizes.bytes,
      elapsedMs: Math.round(clock.monotonicMs() - startedMs),
    });
  }

  /** Appends the records of the whole state. It returns early if the log is closed. */
  async #write(): Promise<Progress | "too-large"> {
    const { clock } = this.#shared.options;
    const progress: Progress = { records: 0, bytes: 0 };
    const source = this.#state.records();
    for (;;) {
      const startedMs = clock.monotonicMs();
      const slice = takeSlice(source, this.#shared.sliceBytes);
      if (slice.length === 0) return progress;
      const batches = this.#state.build(slice);
      if (batches === undefined) return "too-large";
      this.#log.append(batches, () => {});
      const sizeBytes = batches.reduce((sum, { bytes }) => sum + bytes.length, 0);
      progress.records += slice.length;
      progress.bytes += sizeBytes;
      this.#shared.writtenBytes.add(sizeBytes);
      const tookMs = clock.monotonicMs() - startedMs;
      if (!(await this.#log.allDurable())) return progress;
      await clock.sleep(Math.max(MIN_PAUSE_MS, PAUSE_TIMES * tookMs));
    }
  }

  /**
   * Waits until the log is in segment objects up to `writtenEnd`, and then advances the log start to `offset`. Returns false if the
   * controller rejected that, or if the log was closed first.
   */
  async #moveStart(offset: number, writtenEnd: number): Promise<boolean> {
    const { clock, metadata } = this.#shared.options;
    const { log } = this.#log;
    const { topicId, partition, leaderEpoch } = log;
    // Wait until the rewritten records are uploaded. The old records in the bucket must not be deleted while their replacements are only in
    // the WAL.
    while (!this.#log.isClosed && log.stream.committedEndOffset < writtenEnd) await clock.sleep(CHECK_INTERVAL_MS);
    while (!this.#log.isClosed) {
      try {
        const [isAccepted] = await metadata.advanceLogStarts(
          [{ topicId, partition, leaderEpoch, offset, releaseBelow: 0 }],
          ADVANCE_DEADLINE_MS,
        );
        return isAccepted === true && !this.#log.isClosed;
      } catch (error) {
        if (!(error instanceof Trouble)) throw error;
      }
      await clock.sleep(CHECK_INTERVAL_MS);
    }
    return false;
  }
}

function takeSlice<Item extends StateRecord>(source: Iterator<Item, void>, sizeBytes: number): Item[] {
  const slice: Item[] = [];
  for (let bytes = 0; bytes < sizeBytes;) {
    const next = source.next();
    if (next.done === true) return slice;
    slice.push(next.value);
    bytes += next.value.key.length + (next.value.value?.length ?? 0);
  }
  return slice;
}
