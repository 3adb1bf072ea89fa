/**
 * Reads one partition for its Iceberg table. It reads only records that are in the object store, and whose transaction markers are there
 * too. So even the loss of a WAL cannot remove records from the log that the table already has.
 *
 * The reader ends early if the partition moves to another broker, or if the log start offset passes the reader's position. What it has
 * returned until then stays valid, and the next job continues from there.
 */
import type { BufferPool } from "../../base/buffer-pool.ts";
import type { Clock } from "../../base/clock.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import { TimeSlices } from "../../base/time-slices.ts";
import { keepTrouble, Trouble } from "../../base/trouble.ts";
import type { ClusterMetadata, PartitionView, TopicView } from "../../metadata/cluster-metadata.ts";
import { PartitionLog } from "../../partition/partition-log.ts";
import type { PartitionRegistry } from "../../partition/partition-registry.ts";
import type { TopicRulesCache } from "../../partition/topic-rules.ts";
import type { OffsetGap } from "../../protocol/tables/table-report.ts";
import { type CommittedBatches, copySlice, keepCommitted } from "./committed-batches.ts";
import type { CompactionMark, ConvertJob, PartitionProgress, PartitionStart } from "./table-job.ts";
import { aheadOfLog, lostChanges, TableStop } from "./table-stops.ts";

const READ_BYTES = 512 * 1024;
const TURN_BYTES = 16 * 1024 ** 2;
/**
 * Storage divides a reader's read-ahead budget by the number of partitions that the reader reads. An Iceberg job always claims to read this
 * many, so it gets only an eighth of the budget. That leaves most of the block cache to consumers.
 */
const STREAMS_IN_ROTATION = 8;
/**
 * How long a partition's reads may wait in total before read-ahead begins: 25 ms, and 8 ms more for each MiB read. Reads from a remote
 * object store wait longer than that. Read-ahead is avoided otherwise, because its blocks are decompressed in parallel, which takes CPU
 * time away from client requests for milliseconds.
 */
const TOLERATED_WAIT = { firstMs: 25, msPerByte: 8 / 1024 ** 2 };
/**
 * The assumed maximum duration of one run of log compaction. It is subtracted from the time at which a run's results were recorded, to
 * estimate when the run started. That start matters because a tombstone's `delete.retention.ms` counts from the start of the first run that
 * reaches it.
 */
const RUN_MS = 3_600_000;

export interface ReaderParts {
  readonly clock: Clock;
  readonly crc32c: Crc32c;
  readonly buffers: BufferPool;
  readonly metadata: Pick<ClusterMetadata, "image" | "readOn">;
  readonly partitions: Pick<PartitionRegistry, "find" | "open">;
  readonly topicRules: Pick<TopicRulesCache, "get">;
}

/** The batches of committed records that one read has returned for the offsets [from, to). */
export interface Chunk extends CommittedBatches {
  readonly reader: PartitionReader;
  readonly from: number;
  /** The pooled buffer that holds the batches. It must be returned to `ReaderParts.buffers`. */
  readonly memory: Uint8Array;
}

export class PartitionReader {
  readonly partition: number;
  /** No read begins at or after this offset. */
  readonly limitOffset: number;
  /** Why the reader has ended early. If it is not retryable, the table must stop. */
  failure: Trouble | undefined;
  readonly #parts: ReaderParts;
  readonly #job: ConvertJob;
  readonly #topic: TopicView;
  readonly #start: PartitionStart;
  #log: PartitionLog | undefined;
  #mark: CompactionMark | undefined;
  #deleted: OffsetGap | undefined;
  /**
   * The range of offsets that log compaction processed before they could be read into the Iceberg table. Some records in that range may
   * still exist.
   */
  #compacted: OffsetGap | undefined;
  /**
   * The offset ranges that are missing because a cluster link's source deleted them before they were copied. The list covers everything
   * read so far, which may be more than the job will convert into table rows.
   */
  readonly #uncopied: OffsetGap[] = [];
  #isOwned = true;
  #isEnded = false;
  #hasConverted = false;
  /**
   * How much longer this partition's reads may wait for storage before read-ahead is turned on. Once it is negative, read-ahead stays on
   * for the rest of the job.
   */
  #waitLeftMs = TOLERATED_WAIT.firstMs;
  /** The offset below which the job has converted everything. */
  #to: number;
  #readOffset: number;
  #endOffset: number;

  constructor(parts: ReaderParts, job: ConvertJob, topic: TopicView, start: PartitionStart, limitOffset = Number.POSITIVE_INFINITY) {
    this.#parts = parts;
    this.#job = job;
    this.#topic = topic;
    this.#start = start;
    this.#mark = start.mark;
    this.limitOffset = limitOffset;
    this.partition = start.partition;
    const view = this.#getView();
    this.#to = start.from ?? view?.logStartOffset ?? 0;
    this.#readOffset = this.#to;
    this.#endOffset = view === undefined ? -1 : Math.max(view.committedEndOffset, view.logStartOffset);
    this.#isOwned = typeof parts.partitions.find(topic.topicId, start.partition) !== "string";
    if (this.#isAppend && start.from === undefined && start.mark === undefined) this.#renewMark();
    // A partition without new records ends at once, so its log is never opened.
    this.#isEnded = !this.#isOwned || this.#to === this.#endOffset;
  }

  get isEnded(): boolean {
    return this.#isEnded;
  }

  get endOffset(): number {
    return this.#endOffset;
  }

  get hasAdvanced(): boolean {
    return this.#hasConverted || this.#deleted !== undefined;
  }

  /**
   * How far the job has converted the partition. It is undefined if this broker is not the partition's leader, unless the job had already
   * advanced before the leadership moved.
   */
  get progress(): PartitionProgress | undefined {
    if (!this.#isOwned && !this.hasAdvanced) return undefined;
    const { partition, from } = this.#start;
    const mark = this.#isAppend && (this.#mark?.[0] ?? 0) <= this.#to ? undefined : this.#mark;
    return { partition, from, to: this.#to, hasMore: this.#to < this.#endOffset, ...(mark && { mark }) };
  }

  /**
   * The offsets whose records were deleted or compacted before the table could read them. They are stored in the table together with
   * `progress`.
   */
  get gaps(): readonly OffsetGap[] {
    if (this.progress === undefined) return [];
    const passed = this.#uncopied.filter(({ to }) => to <= this.#to);
    return [this.#deleted, this.#compacted, ...passed].filter((gap) => gap !== undefined);
  }

  advanceTo(offset: number): void {
    this.#hasConverted ||= offset > this.#to;
    this.#to = offset;
  }

  endAtDamage(offset: number, damage: string): void {
    const message = `the batch at offset ${offset} of ${this.#name} is damaged: ${damage}`;
    const remedy =
      "Check the objects with weir audit. If they are whole, the batch was copied so, and DeleteRecords lets the table pass it.";
    this.#end(new Trouble({ code: "table-batch-damaged", message, remedy, retryable: true }));
  }

  /**
   * Reads this partition for one turn of the job's round robin over partitions. A turn ends after about 16 MiB. If `isAlone` says that no
   * other partition is left, it reads to the end. Storage is told the offset at which the turn will end, so that it does not prefetch
   * blocks that would only sit in the cache. Rejects only for a bug.
   */
  async *readTurn(isAlone: boolean, signal: AbortSignal): AsyncGenerator<Chunk> {
    let turnEnd = Number.POSITIVE_INFINITY;
    for (let turnBytes = 0; isAlone || turnBytes < TURN_BYTES;) {
      const chunk = await this.#read(turnEnd, signal);
      if (chunk === undefined) return;
      const { from, to, memory } = chunk;
      if (turnBytes === 0 && !isAlone) turnEnd = from + Math.ceil(((to - from) * TURN_BYTES) / memory.length);
      turnBytes += memory.length;
      yield chunk;
    }
  }

  /** Reads the next batches below the offset `turnEnd`. Returns undefined if there are none, or if the reader has ended. */
  async #read(turnEnd: number, signal: AbortSignal): Promise<Chunk | undefined> {
    try {
      signal.throwIfAborted();
      if (!this.#isEnded && this.#log === undefined) await this.#open();
      if (!this.#isEnded) return await this.#tryRead(this.#log!, turnEnd, signal);
    } catch (error) {
      const trouble = keepTrouble(error);
      if (this.#log?.isServing === false) this.#lose();
      else this.#end(trouble instanceof TableStop ? trouble : toRetryable(trouble));
    }
    return undefined;
  }

  get #isAppend(): boolean {
    return this.#job.table.mode === "append";
  }

  get #name(): string {
    return `partition ${this.partition} of topic ${this.#topic.name}`;
  }

  /**
   * Whether an operator has run `weir table resume` to accept the loss of the records below `endOffset`. Their loss then does not stop the
   * table.
   */
  #isAccepted(endOffset: number): boolean {
    return endOffset <= (this.#job.accepted?.endOffset ?? 0);
  }

  #getView(): PartitionView | undefined {
    return this.#parts.metadata.image.getPartition(this.#topic.topicId, this.partition);
  }

  #end(failure?: Trouble): void {
    this.#isEnded = true;
    this.failure ??= failure;
  }

  #lose(): void {
    this.#isOwned = false;
    this.#end();
  }

  async #open(): Promise<void> {
    const { partitions, metadata } = this.#parts;
    const { topicId } = this.#topic;
    const { from } = this.#start;
    // The table's offset is beyond the end that this broker knows. A former leader may have uploaded more records, in entries of the
    // metadata log that this broker has not read yet.
    if (this.#to > this.#endOffset && (await metadata.readOn()) === false) {
      throw new Trouble({ code: "metadata-unavailable", message: "the metadata log cannot be read", retryable: true });
    }
    // `partitions.find` is tried before `partitions.open`. While the log temporarily rejects appends, `open` would wait, although the log
    // can still be read.
    const log = partitions.find(topicId, this.partition) ?? (await partitions.open(topicId, this.partition));
    if (!(log instanceof PartitionLog) || !log.isServing) return this.#lose();
    const { logStartOffset, stream } = log;
    const logEnd = Math.max(stream.committedEndOffset, this.#getView()?.committedEndOffset ?? 0, logStartOffset);
    if (this.#to > logEnd) throw aheadOfLog(this.#topic, `the table is at offset ${from} of ${this.#name}, which ends at ${logEnd}`);
    if (from !== undefined && from < logStartOffset) {
      if (this.#job.files.length > 0 && !this.#isAccepted(logStartOffset))
        throw lostChanges(this.#topic, `offsets ${from} to ${logStartOffset - 1} of ${this.#name} were deleted`);
      this.#deleted = { partition: this.partition, from, to: logStartOffset };
    }
    this.#log = log;
    this.#to = Math.max(this.#to, logStartOffset);
    this.#readOffset = this.#to;
    this.#endOffset = Math.min(stream.committedEndOffset, log.uploadedStableOffset);
    if (!this.#isAppend && this.#job.files.length === 0) this.#renewMark();
    this.#checkCompaction();
  }

  async #tryRead(log: PartitionLog, turnEnd: number, signal: AbortSignal): Promise<Chunk | undefined> {
    const { buffers, clock, crc32c } = this.#parts;
    const from = this.#readOffset;
    if (!log.isServing) return void this.#lose();
    if (from >= Math.min(this.#endOffset, this.limitOffset) || from < log.logStartOffset) return void this.#end();
    const { purgedEndOffset } = log;
    const endOffset = Math.min(this.#endOffset, turnEnd);
    const sharing = { isScan: true, streamsInRotation: this.#waitLeftMs < 0 ? STREAMS_IN_ROTATION : Number.MAX_SAFE_INTEGER };
    const limits = { endOffset, maxBytes: READ_BYTES, atLeastOneBatch: true, ...sharing };
    const askedMs = clock.monotonicMs();
    const slice = await log.read(from, limits, signal);
    const { sizeBytes, nextOffset: to } = slice;
    if (this.#waitLeftMs >= 0) this.#waitLeftMs += sizeBytes * TOLERATED_WAIT.msPerByte - (clock.monotonicMs() - askedMs);
    const slices = new TimeSlices(clock, "a table");
    const memory = buffers.take(sizeBytes);
    const aborted = log.listAborted(from, to);
    try {
      // Discard the read if `aborted` may be incomplete. There are three cases:
      // - Log compaction has purged aborted transactions during the read, and the log has forgotten them.
      // - The log start offset has passed `from`. The log forgets aborted transactions below it.
      // - The log is closed. It then no longer updates the offsets that reveal the first two cases.
      const isPurged = log.purgedEndOffset !== purgedEndOffset && from < log.purgedEndOffset;
      if (isPurged || from < log.logStartOffset || !log.isServing) return undefined;
      this.#checkCompaction();
      if (to <= from && endOffset < this.#endOffset) return undefined;
      if (to <= from) {
        // The read returned nothing, because the offset at which this job must stop lies inside the next batch. So the job ends before that
        // batch.
        this.#endOffset = from;
        return void this.#end();
      }
      await copySlice(slice, memory, slices);
    } finally {
      slice.release();
    }
    const batches = await keepCommitted(memory.subarray(0, sizeBytes), { from, to, aborted }, crc32c, slices);
    for (const loss of batches.losses) this.#noteUncopied(loss);
    this.#readOffset = batches.to;
    if (batches.damage !== undefined) this.endAtDamage(batches.to, batches.damage);
    return { ...batches, reader: this, from, memory };
  }

  #noteUncopied({ from, to }: CommittedBatches["losses"][number]): void {
    if (!this.#isAppend && !this.#isAccepted(to))
      throw lostChanges(this.#topic, `the source of its link has deleted offsets ${from} to ${to - 1} of ${this.#name}`);
    this.#uncopied.push({ partition: this.partition, from, to });
  }

  #checkCompaction(): void {
    if (this.#isAppend) this.#noteCompacted();
    else this.#checkTombstones();
  }

  /**
   * Stops an upsert table if log compaction may have removed a tombstone that the table needs.
   *
   * The table needs an unread tombstone only if it has read an older value of the same key. Compaction removes that value when it first
   * passes the tombstone. It removes the tombstone itself `delete.retention.ms` later.
   *
   * `#mark` is a pair: an offset, and a time at which compaction had got that far. Below that offset, no needed tombstone can be lost.
   * Above it, tombstones count as safe until that time plus half of `delete.retention.ms`. The other half is a margin for a compaction run
   * that was already under way.
   */
  #checkTombstones(): void {
    const compactedEnd = this.#getCompactedEnd();
    if (compactedEnd <= this.#to) this.#renewMark();
    else this.#postdateMark();
    const [markOffset, markMs] = this.#mark ?? [0, 0];
    const { clock, topicRules } = this.#parts;
    const safeUntilMs = markMs + topicRules.get(this.#topic).compaction.deleteRetentionMs / 2;
    if (compactedEnd <= Math.max(markOffset, this.#readOffset) || clock.latestWallMs() < safeUntilMs) return;
    const what = `log compaction may have removed tombstones between offsets ${this.#readOffset} and ${compactedEnd} of ${this.#name}`;
    if (!this.#isAccepted(compactedEnd)) throw lostChanges(this.#topic, what);
    this.#noteCompacted();
  }

  #noteCompacted(): void {
    const compactedEnd = this.#getCompactedEnd();
    if (compactedEnd <= Math.max(this.#mark?.[0] ?? 0, this.#readOffset)) return;
    this.#compacted = { partition: this.partition, from: this.#compacted?.from ?? this.#to, to: compactedEnd };
    this.#renewMark();
  }

  /**
   * `#mark` is a pair of an offset and a time. It says that log compaction had not passed that offset at that time. The time can be far too
   * old, because an Iceberg table without new records makes no commits. This method advances it to the estimated start of the compaction
   * run that first passed the offset.
   */
  #postdateMark(): void {
    if (this.#mark === undefined) return;
    const { metadata, clock } = this.#parts;
    const [markOffset, markMs] = this.#mark;
    const passedMs = metadata.image.findCompactionMs(this.#topic.topicId, this.partition, Math.max(markOffset, this.#to));
    if (passedMs === undefined || passedMs > clock.latestWallMs()) return;
    this.#mark = [markOffset, Math.max(markMs, passedMs - RUN_MS)];
  }

  #renewMark(): void {
    this.#mark = [this.#getCompactedEnd(), this.#parts.clock.earliestWallMs()];
  }

  #getCompactedEnd(): number {
    const compaction = this.#getView()?.compaction;
    return compaction?.endOffset ?? compaction?.completeFromOffset ?? 0;
  }
}

/**
 * Makes an error retryable, so that the table waits instead of stopping. This applies to all errors of the partition's log and the object
 * store.
 */
export function toRetryable(trouble: Trouble): Trouble {
  const { code, message, remedy } = trouble;
  return trouble.retryable ? trouble : new Trouble({ code, message, ...(remedy !== undefined && { remedy }), retryable: true });
}
