/**
 * Rebuilds the state of one partition log. It opens the partition's storage stream, including the records that WAL recovery has found. It
 * then reads the newest checkpoint of producer state, and replays the batch headers after it. `partition-registry.ts` decides whether the
 * log then serves clients.
 */
import { assert } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import { TimeSlices } from "../../base/time-slices.ts";
import { keepTrouble, Trouble } from "../../base/trouble.ts";
import { runSteps } from "../../base/work/steps.ts";
import { TaskQueue } from "../../base/work/task-queue.ts";
import type { Config } from "../../config/config.ts";
import type { ClusterMetadata, PartitionView } from "../../metadata/cluster-metadata.ts";
import type { CommittedRangesPort } from "../../storage/ports.ts";
import type { Storage } from "../../storage/storage.ts";
import type { ReadLimits, RecordsSlice, Stream, StreamId } from "../../storage/types.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import { forEachHead, forEachHeader } from "../batch/stored-batches.ts";
import { decodeCheckpoint, type PartitionCheckpoint } from "../checkpoint-format.ts";
import { REPLAYED_UPLOADS } from "../checkpoint-schedule.ts";
import type { Flows } from "../flows.ts";
import { cutCheckpoint } from "../forking.ts";
import { PartitionLog } from "../partition-log.ts";
import { findReplayStart } from "../replay-start.ts";
import type { TopicRulesCache } from "../topic-rules.ts";
import { walkRanges } from "./walk-ranges.ts";

export interface LogSources {
  readonly storage: Storage;
  /**
   * The locations of the partitions' uploaded batches in the bucket. They include batches below the log start offset, which are kept for
   * rebuilding the producer state.
   */
  readonly ranges: CommittedRangesPort;
  readonly metadata: Pick<ClusterMetadata, "image">;
  readonly config: Config;
  readonly topicRules: TopicRulesCache;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly crc32c: Crc32c;
  /** The number of batches after which a partition stores a new checkpoint of its producer state. The default is `CHECKPOINT_BATCHES`. */
  readonly checkpointBatches?: number;
}

export interface LogLoaderOptions extends LogSources {
  readonly flows: Flows;
  readonly onBusy: (log: PartitionLog) => void;
  readonly onFailedRead: (id: StreamId, offset: number) => void;
}

type LogPlace = Pick<PartitionView, "leaderEpoch" | "logStartOffset" | "committedEndOffset">;

/**
 * If more than this many logs are being opened at once, their work is queued and spread over event-loop iterations. One response of the
 * bucket can bring the checkpoints of a thousand partitions that have moved here. Without the queue, pings from other brokers would go
 * unanswered until all of them are open.
 */
const OPENED_AT_ONCE = 32;
/** The label under which the time spent on opening partitions is reported (`noteWork`). */
export const OPENING = "opening partitions";
/** The maximum number of bytes of batches that are read at once while a partition's producer state is rebuilt. */
const REBUILD_READ_BYTES = 4 * 1024 * 1024;
/**
 * A read that rebuilds producer state gets a size limit equal to the total size of the uploaded offset ranges that it covers. If it covers
 * more than this many ranges, the limit is simply REBUILD_READ_BYTES.
 */
const SIZED_RANGES = 64;

export class LogLoader {
  readonly #options: LogLoaderOptions;
  /** The logs that will continue to be opened in a later event-loop iteration. Each has at most one callback in this queue. */
  readonly #waiting: TaskQueue<() => void>;
  #loadingCount = 0;
  #stepCount = 0;

  constructor(options: LogLoaderOptions) {
    this.#options = options;
    this.#waiting = new TaskQueue(options.clock, OPENING, (resume) => resume());
  }

  /**
   * A counter that rises while any log that is being opened makes progress. Completed reads of consumers count too, because the reads for
   * opening a log may be queued behind them.
   */
  get progress(): number {
    return this.#stepCount + this.#options.storage.answeredReadCount;
  }

  /**
   * Opens the partition's storage stream, and rebuilds its producer state and leader epochs. The returned log does not serve requests yet,
   * and the caller must close its stream. If it rejects with a Trouble, the stream is already closed.
   */
  async load({ topicId, partition }: StreamId, { leaderEpoch, logStartOffset, committedEndOffset }: LogPlace): Promise<PartitionLog> {
    const { storage, ranges, crc32c, logger, checkpointBatches, flows, onBusy, onFailedRead } = this.#options;
    const id = { topicId, partition };
    const log: PartitionLog = new PartitionLog({
      topicId,
      partition,
      leaderEpoch,
      logStartOffset,
      crc32c,
      flows,
      onBusy: () => onBusy(log),
      checkpointBatches,
      isVerificationEnabled: () => this.#options.config.getBoolean("transaction.partition.verification.enable"),
      isLogAppendTime: () => this.#isLogAppendTime(topicId),
      isCompacted: () => this.#isCompacted(topicId),
      onFailedRead: (offset) => onFailedRead(id, offset),
    });
    const compactedEndOffset = this.#findCompactedEnd(id);
    const stream = storage.openStream(id, { leaderEpoch, committedEndOffset, logStartOffset, compactedEndOffset, checkpointSource: log });
    log.attachStream(stream);
    this.#loadingCount += 1;
    try {
      const { bytes, forkedEnd } = await this.#readState(id);
      if (this.#isCrowded) await this.#takeTurn();
      const checkpoint = bytes === undefined ? undefined : await this.#decode(id, bytes, forkedEnd !== undefined);
      if (this.#lacksOwnCheckpoint(id, checkpoint?.endOffset ?? 0)) log.requireCheckpoint();
      const findFirstKept = (offset: number): number => ranges.findRange(id, offset)?.baseOffset ?? ranges.getCommittedEnd(id);
      const { replayStart, sourceStart } = findReplayStart(checkpoint, logStartOffset, findFirstKept);
      if (checkpoint !== undefined) log.restoreCheckpoint(checkpoint, replayStart);
      let batches = 0;
      if (forkedEnd !== undefined) {
        batches = await this.#replay(log, stream, sourceStart, forkedEnd);
        log.leaveSource();
      }
      const ownStart = Math.max(replayStart, forkedEnd ?? 0);
      for (const _range of walkRanges(ranges, id, ownStart).take(REPLAYED_UPLOADS)) log.countReplayedRange();
      // The stream drops its heads if the partition moves away during the next await.
      const { recoveredHeads, nextOffset } = stream;
      const headsStart = recoveredHeads.length === 0 ? nextOffset : Math.max(ownStart, stream.localStartOffset);
      batches += await this.#replay(log, stream, ownStart, headsStart);
      if (headsStart < nextOffset) batches += await this.#replayRecovered(log, recoveredHeads, headsStart, nextOffset);
      stream.dropRecoveredHeads();
      logger.debug("partition.opened", "a partition log was opened", {
        topicId,
        partition,
        term: leaderEpoch,
        batches,
        endOffset: stream.nextOffset,
      });
      this.#stepCount += 1;
      return log;
    } catch (error) {
      storage.closeStream(id);
      throw error;
    } finally {
      this.#loadingCount -= 1;
    }
  }

  get #isCrowded(): boolean {
    return this.#loadingCount > OPENED_AT_ONCE;
  }

  /** One response of the bucket can let many logs continue. They do so one after the other, spread over event-loop iterations. */
  #takeTurn(): Promise<void> {
    return new Promise((resume) => this.#waiting.add(resume));
  }

  async #decode(id: StreamId, bytes: Uint8Array, isOfSource: boolean): Promise<PartitionCheckpoint> {
    const { clock, crc32c } = this.#options;
    const sharedEnd = isOfSource ? this.#findSharedEnd(id) : Number.POSITIVE_INFINITY;
    return cutCheckpoint(await runSteps(clock, OPENING, decodeCheckpoint(bytes, crc32c)), sharedEnd);
  }

  /**
   * A forked partition starts with the producer state checkpoint of the partition that it was forked from. Returns the offset up to which
   * that checkpoint is valid for the fork.
   */
  #findSharedEnd(id: StreamId): number {
    const { ranges } = this.#options;
    return ranges.getCheckpoint(id)?.sharedEnd ?? ranges.getStateEnd(id);
  }

  /**
   * Returns whether the partition's next upload must store a checkpoint of its producer state. A forked partition needs one, so that it no
   * longer depends on its source's checkpoint. A partition also needs one if the loaded checkpoint ends at a lower offset than the metadata
   * log records for it.
   */
  #lacksOwnCheckpoint(id: StreamId, checkpointEnd: number): boolean {
    const { ranges } = this.#options;
    return checkpointEnd <= (ranges.getForkedEnd(id) ?? -1) || checkpointEnd < ranges.getStateEnd(id);
  }

  /**
   * Reads the newest checkpoint of the partition's producer state. A partition of a forked (cloned) topic uses its source's checkpoint
   * until it has stored one of its own. Only in that case is `forkedEnd` set, to the offset at which the partition was forked.
   */
  async #readState(id: StreamId): Promise<{ readonly bytes: Uint8Array | undefined; readonly forkedEnd: number | undefined }> {
    const { storage, ranges } = this.#options;
    const findForkedEnd = (): number | undefined => {
      const place = ranges.getCheckpoint(id);
      return place === undefined || place.storedAs !== undefined ? ranges.getForkedEnd(id) : undefined;
    };
    for (;;) {
      const forkedEnd = findForkedEnd();
      const bytes = await storage.readCheckpoint(id);
      // A forked partition uses its source's checkpoint until it stores its own. If that switch happened during the read, read again. An
      // upload that began before the log was last closed can still cause the switch.
      if (findForkedEnd() === forkedEnd) return { bytes, forkedEnd };
    }
  }

  /**
   * Returns an upper bound for the offsets that log compaction has touched. The bound is the end of all uploaded records. Compaction's own
   * recorded end offset would not do, because compaction may rewrite a range that extends beyond it.
   */
  #findCompactedEnd(id: StreamId): number {
    return this.#isCompacted(id.topicId) ? this.#options.ranges.getCommittedEnd(id) : 0;
  }

  /** Rebuilds the log's producer state from the headers of its batches from `fromOffset` to `endOffset`. Returns the number of batches. */
  async #replay(log: PartitionLog, stream: Stream, fromOffset: number, endOffset: number): Promise<number> {
    const nowMs = this.#options.clock.latestWallMs();
    let batches = 0;
    for (let at = fromOffset; at < endOffset;) {
      const limits = { endOffset, maxBytes: this.#findReadBytes(stream.id, at, endOffset), atLeastOneBatch: true, isScan: true };
      const slice = stream.tryRead(at, limits) ?? (await this.#read(stream, at, limits));
      try {
        if (slice.sizeBytes === 0) {
          if (await this.#isCompactedAway(stream, at, endOffset)) break;
          // Unreadable batches must not be skipped, because producer state without them would accept duplicates.
          throw unreadable(log, at, endOffset);
        }
        if (this.#isCrowded) await this.#takeTurn();
        await forEachHeader(slice, (batch, bytes) => {
          log.replayBatch(batch, bytes, nowMs);
          batches += 1;
        });
        at = slice.nextOffset;
        this.#stepCount += 1;
      } finally {
        slice.release();
      }
    }
    return batches;
  }

  /** Replays the recovered batches from `fromOffset` on, without reading the WAL again. Returns their number. */
  async #replayRecovered(
    log: PartitionLog,
    recoveredHeads: readonly Uint8Array[],
    fromOffset: number,
    nextOffset: number,
  ): Promise<number> {
    const { clock } = this.#options;
    const [nowMs, slices] = [clock.latestWallMs(), new TimeSlices(clock, OPENING)];
    let [batches, at] = [0, fromOffset];
    // A first slice begins at once, so those of a thousand logs would run in one event-loop iteration.
    if (this.#isCrowded) await slices.next();
    for (const heads of recoveredHeads) {
      if (slices.isOver) await slices.next();
      forEachHead(heads, (batch) => {
        if (batch.lastOffset < fromOffset) return;
        log.replayBatch(batch, heads, nowMs);
        batches += 1;
        at = batch.lastOffset + 1;
      });
      this.#stepCount += 1;
    }
    assert(at === nextOffset, "the replay ends before the recovered batches", at, nextOffset);
    return batches;
  }

  /**
   * Returns the size limit for the next read while producer state is rebuilt. It is the stored size of the offsets to read, up to 4 MiB.
   * A tight limit matters, because a read reserves memory for its whole limit while it waits for the bucket. With 4 MiB for every read,
   * only 16 logs could be loaded at a time. Yet most partitions with little traffic have only a few hundred bytes to read.
   */
  #findReadBytes(id: StreamId, fromOffset: number, endOffset: number): number {
    let bytes = 0;
    let count = 0;
    for (const range of walkRanges(this.#options.ranges, id, fromOffset)) {
      bytes += range.sizeBytes;
      if (range.endOffset >= endOffset) return Math.min(Math.max(bytes, 1), REBUILD_READ_BYTES);
      if (++count === SIZED_RANGES) break;
    }
    return REBUILD_READ_BYTES;
  }

  /**
   * Reads batches, and retries on the error "catch-up-busy", which means that the memory for reads from the bucket is full. After a broker
   * starts, thousands of logs may be waiting for that memory. So the error is thrown only if none of those logs has made progress during
   * the attempt.
   */
  async #read(stream: Stream, fromOffset: number, limits: ReadLimits): Promise<RecordsSlice> {
    for (;;) {
      const { progress } = this;
      try {
        return await stream.read(fromOffset, limits);
      } catch (error) {
        if (keepTrouble(error).code !== "catch-up-busy" || this.progress === progress) throw error;
      }
    }
  }

  /**
   * A read from `fromOffset` to `endOffset` has returned nothing. Returns true if log compaction explains that, because the next stored
   * batch begins at or after `endOffset`. Compaction may remove the last batches before the offset at which a partition was forked.
   */
  async #isCompactedAway(stream: Stream, fromOffset: number, endOffset: number): Promise<boolean> {
    if (endOffset >= this.#findCompactedEnd(stream.id)) return false;
    const next = await stream.read(fromOffset, { endOffset: stream.nextOffset, maxBytes: 1, atLeastOneBatch: true });
    const isBeyond = next.sizeBytes > 0 && next.firstOffset >= endOffset;
    next.release();
    return isBeyond;
  }

  #isLogAppendTime(topicId: string): boolean {
    const topic = this.#options.metadata.image.getTopicById(topicId);
    return topic !== undefined && this.#options.topicRules.get(topic).isLogAppendTime;
  }

  /** Returns whether log compaction runs on the topic. It does not on internal topics, which their coordinators rewrite themselves. */
  #isCompacted(topicId: string): boolean {
    const topic = this.#options.metadata.image.getTopicById(topicId);
    return topic !== undefined && !topic.isInternal && this.#options.topicRules.get(topic).isCompacted;
  }
}

function unreadable(log: PartitionLog, fromOffset: number, endOffset: number): Trouble {
  return new Trouble({
    code: "partition-unreadable",
    message: `partition ${log.topicId}-${log.partition}: nothing can be read at offset ${fromOffset}, below its end ${endOffset}`,
    retryable: true,
    remedy: "Opening the partition is retried; it is unavailable until then.",
  });
}
