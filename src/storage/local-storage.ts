/**
 * Implements `Storage` for one broker. It connects the broker's WAL, uploader, block cache and readers, and opens partition logs with the
 * records that were recovered from the WAL. Only the WAL decides when records are durable. Only the metadata log decides which records a
 * segment object holds (`ports.ts`).
 */

import { assert } from "../base/assert.ts";
import { BufferPool } from "../base/buffer-pool.ts";
import type { Clock } from "../base/clock.ts";
import type { Crc32c } from "../base/crc32c.ts";
import type { Jobs } from "../base/jobs.ts";
import type { Random } from "../base/random.ts";
import type { RateLimiter } from "../base/rates/rate-limiter.ts";
import { messageOf, type Trouble } from "../base/trouble.ts";
import { Admission } from "../flow/admission.ts";
import { Bandwidth } from "../flow/network/bandwidth.ts";
import { EndlessRetry } from "../objectstore/endless-retry.ts";
import type { ObjectStore } from "../objectstore/object-store.ts";
import type { StoreUsage } from "../objectstore/store-usage.ts";
import type { Logger, Metrics } from "../telemetry/telemetry.ts";
import { AppendHold } from "./append-hold.ts";
import { CountedReads } from "./cache/counted-reads.ts";
import { MemoryBudget } from "./cache/memory-budget.ts";
import { SegmentCache } from "./cache/segment-cache.ts";
import { Rewriter } from "./compaction/rewriter.ts";
import { OUTPUT_MEMORY_SHARE } from "./merge/merge-plan.ts";
import { Merger } from "./merge/merger.ts";
import type { CheckpointPlace, CommittedRangesPort, ObjectCommitPort, ObjectReplacementPort } from "./ports.ts";
import { CompressionBudget, type ProcessorTimes } from "./segment/compression-budget.ts";
import type { IsBatchCompressed } from "./segment/data-block.ts";
import { REWRITE_MEMORY_IDLE_MS } from "./segment/repack-block.ts";
import { SEGMENT_TAIL_BYTES, segmentDamaged, segmentMissing } from "./segment/segment-format.ts";
import type { MovableStorage, OpenStreamOptions, RangeReader, Storage, StorageState } from "./storage.ts";
import { CatchUpReader } from "./stream/catch-up-reader.ts";
import { DamageHold } from "./stream/damage-hold.ts";
import { LocalStream } from "./stream/local-stream.ts";
import { ObjectReader } from "./stream/object-reader.ts";
import { findOwnRuns, RecoveredTails, streamNotSettled } from "./stream/recovered-tails.ts";
import { ReleaseTracker } from "./stream/release-tracker.ts";
import { RetainedTails } from "./stream/retained-tails.ts";
import { NO_HEADS, type StreamLog } from "./stream/stream-log.ts";
import { type Lsn, type Reservation, type Stream, type StreamId, type StreamKey, streamKey, type WalPosition } from "./types.ts";
import type { CutRoom } from "./upload/cut-delay.ts";
import type { MakeObjectKey } from "./upload/object-keys.ts";
import { ObjectWriter, type WrittenListener } from "./upload/object-writer.ts";
import { OpeningWait } from "./upload/opening-wait.ts";
import { PartBuilder } from "./upload/part-builder.ts";
import { Uploader } from "./upload/uploader.ts";
import type { RecoveredRun } from "./wal/recovered-runs.ts";
import type { DamageReport, Wal } from "./wal/wal.ts";

export interface LocalStorageOptions {
  readonly wal: Wal;
  /** The entries that `openWal` has recovered from the WAL. */
  readonly recovered: readonly RecoveredRun[];
  /** The unreadable parts of the WAL that `openWal` has found. It is undefined if the WAL is undamaged. */
  readonly damage?: DamageReport | undefined;
  /** Lists all partitions that this broker led when the WAL was opened. It is called only if the WAL is damaged. */
  readonly listStreams: () => Iterable<StreamId>;
  /** The position up to which this WAL is uploaded, according to the metadata log. It is undefined if the log has no position yet. */
  readonly committedPosition: WalPosition | undefined;
  readonly store: ObjectStore;
  readonly commits: ObjectCommitPort;
  readonly ranges: CommittedRangesPort;
  readonly makeObjectKey: MakeObjectKey;
  readonly isBatchCompressed: IsBatchCompressed;
  /**
   * The scheduler of network bandwidth that the object store client `store` uses too. By default, storage assumes that nothing else uses
   * the network.
   */
  readonly bandwidth?: Bandwidth;
  readonly clock: Clock;
  readonly random: Random;
  readonly jobs: Jobs;
  readonly crc32c: Crc32c;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly storeUsage?: StoreUsage;
  readonly blockCacheBytes: number;
  readonly catchUpMemoryBytes: number;
  readonly uploadSizeBytes: number;
  /**
   * If true, an upload begins before `uploadSizeBytes` have accumulated, as long as that costs little. This shortens a failover, which must
   * first upload what is only in the WAL. The default is false.
   */
  readonly keepsTailShort?: boolean;
  /**
   * With many partitions, an upload may be delayed until more than `uploadSizeBytes` have accumulated, so that the object holds more data
   * of each partition. This option limits the delay. If it is undefined, uploads are never delayed.
   */
  readonly cutRoom?: CutRoom | undefined;
  /**
   * True if the process serves no clients and only uploads a WAL, so that someone waits for every upload. An upload is then split into
   * several objects only if that makes it faster. The default is false.
   */
  readonly isUrgent?: boolean;
  readonly uploadIntervalMs: number;
  readonly segmentZstdLevel: number;
  /**
   * The source of CPU usage figures. If it is set, uploads compress less or not at all while CPU time is scarce. By default they always
   * compress.
   */
  readonly yieldsTo?: ProcessorTimes | undefined;
  /**
   * If true, the pooled memory of uploads is overwritten with a marker pattern before it is reused. Tests set this to detect a use after
   * release.
   */
  readonly poisonReleased?: boolean;
  /** The most uploads of segment objects that may run at once. The default is 4. */
  readonly maxParallelUploads?: number;
  /** The memory of all running uploads together. The default fits `maxParallelUploads` objects of `uploadSizeBytes`. */
  readonly uploadMemoryBytes?: number;
  /**
   * The memory for remembering where uploaded batches lie in the WAL, so that consumers can still read them from the ring or the device.
   * The default is the largest value, MAX_RETAINED_INDEX_BYTES.
   */
  readonly retainedIndexBytes?: number;
}

const BLANK_POSITION: WalPosition = { lsn: 0 as Lsn, predecessorChecksum: 0, walEpoch: 0 };
const CHECKPOINT_ATTEMPTS = 4;
const MAX_RETAINED_INDEX_BYTES = 64 * 1024 * 1024;

export class LocalStorage implements Storage, MovableStorage {
  readonly hold = new AppendHold();
  readonly admission: Admission;
  readonly #uploadsFailed = Promise.withResolvers<string>();
  /** Resolves with the reason if uploads have failed permanently. Only a restart of the broker resumes them. */
  readonly whenUploadsFailed = this.#uploadsFailed.promise;
  readonly #lasting: Omit<LocalStorageOptions, "damage" | "recovered" | "listStreams">;
  readonly #wal: Wal;
  readonly #ranges: CommittedRangesPort;
  readonly #releases = new ReleaseTracker();
  readonly #damageHold: DamageHold;
  readonly #recovered: RecoveredTails;
  readonly #retained: RetainedTails;
  readonly #openingWait: OpeningWait;
  readonly #reads: CountedReads;
  readonly #cache: SegmentCache;
  readonly #objects: ObjectReader;
  readonly #reader: CatchUpReader;
  readonly #retry: EndlessRetry;
  readonly #walRetry: EndlessRetry;
  readonly #writer: ObjectWriter;
  readonly #compression: CompressionBudget;
  readonly #uploader: Uploader;
  /** The memory budgets of reads and uploads, one for each purpose. None of them is in use while no read or upload is running. */
  readonly #sliceBudget: MemoryBudget;
  readonly #largeSliceBudget: MemoryBudget;
  readonly #loadBudget: MemoryBudget;
  readonly #largeLoadBudget: MemoryBudget;
  readonly #fetchBudget: MemoryBudget;
  readonly #uploadBudget: MemoryBudget;
  /** The pool of buffers that merging and log compaction use. */
  readonly #rewriteBuffers: BufferPool;
  readonly #open = new Map<StreamKey, LocalStream>();
  /** The state of each open partition, and of each closed partition that still has records which are not uploaded. */
  readonly #logs = new Map<StreamKey, StreamLog>();
  readonly #releaseListeners: ((streams: readonly Stream[]) => void)[] = [];
  #backgroundFlushCount = 0;
  #uploadFailure: string | undefined;

  constructor(options: LocalStorageOptions) {
    const { wal, metrics, bandwidth = new Bandwidth(options.clock) } = options;
    this.#wal = wal;
    this.#ranges = options.ranges;
    // The options that describe the WAL's recovery are not stored with the others. Otherwise the recovered entries would stay in memory
    // long after their partitions were opened.
    const { damage: _damage, recovered: _recovered, listStreams: _listStreams, ...lasting } = options;
    this.#lasting = lasting;
    [this.#damageHold, this.#recovered] = holdRecovered(options);
    this.#retained = new RetainedTails(wal, Math.min(options.retainedIndexBytes ?? Number.POSITIVE_INFINITY, MAX_RETAINED_INDEX_BYTES));
    this.#openingWait = new OpeningWait(options.clock, this.#recovered, options.uploadSizeBytes);
    this.#sliceBudget = new MemoryBudget(Math.max(Math.floor(options.catchUpMemoryBytes / 2), 1));
    this.#largeSliceBudget = new MemoryBudget(this.#sliceBudget.capacityBytes);
    this.#loadBudget = new MemoryBudget(Math.max(Math.floor(options.catchUpMemoryBytes / 4), 1));
    this.#largeLoadBudget = new MemoryBudget(this.#loadBudget.capacityBytes);
    this.#fetchBudget = new MemoryBudget(Math.max(Math.floor(options.catchUpMemoryBytes / 4), SEGMENT_TAIL_BYTES));
    const maxParallelUploads = options.maxParallelUploads ?? 4;
    this.#uploadBudget = new MemoryBudget(
      options.uploadMemoryBytes ?? maxParallelUploads * PartBuilder.memoryBytes(options.uploadSizeBytes),
    );
    this.#rewriteBuffers = new BufferPool({
      clock: options.clock,
      // The pool keeps as much free memory as one merge may use, less the size of one segment object. The background jobs keep the memory
      // for that one object themselves.
      retainedBytes: (OUTPUT_MEMORY_SHARE - 1) * options.uploadSizeBytes,
      idleMs: REWRITE_MEMORY_IDLE_MS,
      poisonReleased: options.poisonReleased ?? false,
    });
    this.#reads = new CountedReads(options.store);
    this.#cache = new SegmentCache({
      store: this.#reads,
      ranges: options.ranges,
      jobs: options.jobs,
      crc32c: options.crc32c,
      capacityBytes: options.blockCacheBytes,
      fetchBudget: this.#fetchBudget,
      clock: options.clock,
      poisonReleased: options.poisonReleased ?? false,
    });
    this.#objects = new ObjectReader(options.ranges, this.#cache);
    this.#reader = new CatchUpReader({
      wal,
      objects: this.#objects,
      clock: options.clock,
      logger: options.logger,
      sliceBudget: this.#sliceBudget,
      largeSliceBudget: this.#largeSliceBudget,
      loadBudget: this.#loadBudget,
      largeLoadBudget: this.#largeLoadBudget,
    });
    const { clock, random, logger } = options;
    this.#retry = new EndlessRetry(clock, random, logger, {
      failing: "upload.waiting",
      working: "upload.resumed",
      // Failed uploads are logged only from the third attempt on, because it is normal for one or two attempts to end without a response.
      fromAttempt: 3,
    });
    this.#walRetry = new EndlessRetry(clock, random, logger, { failing: "wal.unreadable", working: "wal.readable" });
    this.#writer = new ObjectWriter({ ...lasting, retry: this.#retry });
    // An upload may be delayed until more than `uploadSizeBytes` have accumulated (`cutRoom`). All of it is then compressed at once, so the
    // CPU budget for compression must allow for that larger burst.
    const burstBytes = Math.max(options.uploadSizeBytes, (options.cutRoom?.maxBytes ?? 0) / 2);
    this.#compression = new CompressionBudget({ ...lasting, uploadSizeBytes: burstBytes });
    this.#uploader = new Uploader({
      ...lasting,
      bandwidth,
      writer: this.#writer,
      builder: new PartBuilder({ ...lasting, compression: this.#compression }),
      retry: this.#retry,
      walRetry: this.#walRetry,
      budget: this.#uploadBudget,
      maxParallelUploads,
      committedPosition: options.committedPosition ?? BLANK_POSITION,
      canAdvance: () => this.#recovered.isEmpty,
      openingWait: this.#openingWait,
      onCommitted: this.#onCommitted,
      onFailed: (error) => {
        this.#uploadFailure = messageOf(error);
        this.#uploadsFailed.resolve(this.#uploadFailure);
      },
    });
    wal.onReleased(this.#onWalReleased);
    this.admission = new Admission({
      ...lasting,
      bandwidth,
      getSide: () => wal.sides?.listed.side,
      getBacklogBytes: () => this.#uploader.backlogBytes,
      isUploadAwaited: () => this.#uploader.awaitedCount > this.#backgroundFlushCount,
    });
    wal.onStateChange(({ kind }) => {
      if (kind === "failed") this.admission.close();
      this.#uploader.noteWalPressure();
    });
    metrics.observedGauge("weir_block_cache_bytes", "Private memory of cached blocks and indexes.", () => this.#cache.usedBytes);
    metrics.observedGauge(
      "weir_catch_up_bytes",
      "Private memory of responses read from the WAL device or from objects.",
      () => this.#sliceBudget.usedBytes + this.#largeSliceBudget.usedBytes,
    );
    metrics.observedGauge("weir_fetch_bytes", "Memory used by running reads of the object store.", () => this.#fetchBudget.usedBytes);
    metrics.observedGauge(
      "weir_held_partitions",
      "Partitions that are offline because the WAL is damaged where they may have records.",
      () => this.#damageHold.size,
    );
    metrics.observedGauge("weir_wal_full", "1 while the WAL is full and produce requests wait for uploads.", () =>
      wal.state.kind === "full" ? 1 : 0,
    );
    metrics.observedGauge("weir_upload_bytes", "Private memory used by running uploads.", () => this.#uploadBudget.usedBytes);
  }

  get state(): StorageState {
    const { kind, reason } = this.#wal.state;
    if (this.#uploadFailure !== undefined && kind !== "failed")
      return { kind: "failed", reason: `uploads have stopped: ${this.#uploadFailure}` };
    if (kind !== "full") return reason === undefined ? { kind } : { kind, reason };
    const trouble = this.storeTrouble;
    if (this.heldStreamCount > 0)
      return {
        kind: "wal-full",
        reason: `the WAL is damaged and keeps the records of ${this.heldStreamCount} offline partitions, which need its space`,
      };
    return {
      kind: "wal-full",
      reason:
        trouble === undefined ? "appends wait for uploads" : `writes to the WAL wait until its records are uploaded: ${trouble.message}`,
    };
  }

  /**
   * The error that is currently making uploads retry, if any. It comes from the object store, from the metadata log, or from reading the
   * WAL device.
   */
  get storeTrouble(): Trouble | undefined {
    return this.#retry.trouble ?? this.#walRetry.trouble;
  }

  /** The number of partitions that are kept offline because a damaged part of the WAL may have held some of their records. */
  get heldStreamCount(): number {
    return this.#damageHold.size;
  }

  /** The memory that reads and uploads currently hold. It must be 0 when all read results are released and no upload is running. */
  get heldBytes(): number {
    const budgets = [
      this.#sliceBudget,
      this.#largeSliceBudget,
      this.#loadBudget,
      this.#largeLoadBudget,
      this.#fetchBudget,
      this.#uploadBudget,
    ];
    return budgets.reduce((sum, { usedBytes }) => sum + usedBytes, 0);
  }

  tryReserve(bytes: number, batches: number, sender?: object): Reservation | undefined {
    if (this.hold.isHeld || (sender !== undefined && !this.admission.tryAdmit(sender, bytes))) return undefined;
    return this.#wal.tryReserve(bytes, batches);
  }

  reserve(bytes: number, batches: number, signal?: AbortSignal, sender?: object): Promise<Reservation> {
    const afterHold = (next: () => Promise<Reservation>) => (this.hold.isHeld ? this.hold.after(signal, next) : next());
    const reserve = () => afterHold(() => this.#wal.reserve(bytes, batches, signal));
    return sender === undefined ? reserve() : afterHold(() => this.admission.admit(sender, bytes, signal, reserve));
  }

  openStream(id: StreamId, options: OpenStreamOptions): Stream {
    const key = streamKey(id);
    assert(!this.#open.has(key), `stream ${key} is open once`);
    const log = this.#reopenLog(key, options) ?? this.#recovered.open(id, options);
    assert(log.leaderEpoch === options.leaderEpoch, "a stream goes on with the tail of another leader epoch", key, log.leaderEpoch);
    assert(log.durableEndOffset >= options.committedEndOffset, "an owner begins below the committed end", key, log.durableEndOffset);
    log.checkpointSource = options.checkpointSource;
    log.noteCompacted(options.compactedEndOffset ?? 0);
    this.#logs.set(key, log);
    const stream = new LocalStream({
      log,
      wal: this.#wal,
      releases: this.#releases,
      reader: this.#reader,
      noteAppend: (written, bytes) => this.#uploader.noteAppend(written, bytes),
      dropRecoveredHeads: this.#dropRecoveredHeads,
    });
    this.#open.set(key, stream);
    if (log.dirtyBytes > 0 && !log.isDirty) {
      const bytes = log.dirtyBytes;
      log.dirtyBytes = 0;
      this.#openingWait.noteOpened(log);
      this.#uploader.noteAppend(log, bytes);
    }
    return stream;
  }

  /**
   * Returns the state of a partition that was closed while some of its records were not uploaded yet. If the partition is opened again
   * under the same leader epoch, it continues with those records. Returns undefined if there is no such state to continue with.
   */
  #reopenLog(key: StreamKey, options: OpenStreamOptions): StreamLog | undefined {
    const log = this.#logs.get(key);
    if (log === undefined) return undefined;
    if (options.leaderEpoch > log.leaderEpoch) {
      // A partition gets a new leader epoch only after all its records are uploaded. So if this process still has records of the old epoch
      // beyond the uploaded end offset, another process has taken over, and this one is fenced.
      if (options.committedEndOffset < log.writtenEndOffset) throw streamNotSettled(key, options, log.nextOffset, log.leaderEpoch);
      this.#forget(log);
      return undefined;
    }
    if (options.committedEndOffset > log.durableEndOffset || options.leaderEpoch < log.leaderEpoch) {
      throw streamNotSettled(key, options, log.nextOffset, log.leaderEpoch);
    }
    log.advanceCommitted(options.committedEndOffset);
    log.logStartOffset = Math.max(log.logStartOffset, options.logStartOffset);
    return log;
  }

  closeStream(id: StreamId): void {
    const key = streamKey(id);
    const stream = this.#open.get(key);
    if (stream === undefined) return;
    stream.close();
    this.#open.delete(key);
    stream.log.checkpointSource = undefined;
    if (stream.log.isCommitted) this.#forget(stream.log);
  }

  getRecoveredStreams(): readonly StreamId[] {
    return this.#recovered.getStreams();
  }

  /**
   * Forgets what WAL recovery has found for a partition: its records, and whether some were lost. Call it when this broker no longer leads
   * the partition. If the metadata log still assigns the partition to this WAL, it does nothing, so the records are kept for the broker's
   * next start.
   */
  dropRecovered(id: StreamId): void {
    if (this.#ranges.getOwner(id)?.walId === this.#wal.walId) return;
    this.#recovered.drop(id);
    this.#uploader.noteWalPressure();
  }

  isRecovering(id: StreamId): boolean {
    return this.#recovered.isWaiting(id);
  }

  isRecoveredFromDevice(id: StreamId): boolean {
    const first = this.#recovered.findFirstWaiting(id);
    return first !== undefined && !this.#wal.isInRing(first);
  }

  /** Returns whether all records of these partitions are uploaded and recorded in the metadata log, so that none exists only in the WAL. */
  isAllCommitted(ids: readonly StreamId[]): boolean {
    return ids.every((id) => !this.isRecovering(id) && this.#logs.get(streamKey(id))?.isCommitted !== false);
  }

  getWaitingBytes(ids: readonly StreamId[]): number {
    return ids.reduce((sum, id) => sum + (this.#logs.get(streamKey(id))?.waitingBytes ?? this.#recovered.getWaitingBytes(id)), 0);
  }

  getCutOffset(id: StreamId): number {
    const key = streamKey(id);
    const log = this.#logs.get(key);
    // When a partition moves to another leader, the controller checks that its uploaded records end at the returned offset. The controller
    // cannot see records that are only in the WAL. So every record must already be part of a running or finished upload.
    assert(log?.isDirty !== true && !this.isRecovering(id), "a partition is handed over with records that are in no upload", key);
    return log?.cutOffset ?? this.#ranges.getCommittedEnd(id);
  }

  async flushStreams(ids: readonly StreamId[], onCommitting: () => void, signal: AbortSignal): Promise<void> {
    const logs = new Set(ids.map((id) => this.#logs.get(streamKey(id))).filter((log) => log !== undefined));
    await this.#uploader.flush(signal, { logs, onCommitting });
  }

  endStream(id: StreamId, leaderEpoch: number): void {
    const key = streamKey(id);
    const log = this.#logs.get(key);
    assert(!this.#recovered.isWaiting(id), `the recovered tail of ${key} was opened before it moved`);
    this.#recovered.drop(id);
    // The partition may already have moved back to this broker, and have been opened under a new leader epoch. It must then stay open.
    if (log === undefined || log.leaderEpoch !== leaderEpoch) return;
    assert(log.isCommitted, `all of ${key} is committed when it has another owner`);
    this.closeStream(id);
  }

  whenDurable(): Promise<void> {
    return this.#wal.whenDurable();
  }

  onReleased(listener: (streams: readonly Stream[]) => void): void {
    this.#releaseListeners.push(listener);
  }

  readonly #onWalReleased = (releasedThrough: Lsn): void => {
    const streams: Stream[] = [];
    for (const log of this.#releases.release(releasedThrough)) {
      const stream = this.#open.get(log.key);
      if (stream !== undefined) streams.push(stream);
    }
    if (streams.length > 0) for (const listener of this.#releaseListeners) listener(streams);
    this.#uploader.noteWalPressure();
  };

  readonly #onCommitted = (log: StreamLog, count: number): void => {
    this.#retained.noteCommitted(log, log.committedSequence, count);
    if (log.isCommitted && !this.#open.has(log.key) && this.#logs.get(log.key) === log) this.#forget(log);
  };

  readonly #dropRecoveredHeads = (log: StreamLog): void => {
    log.recoveredHeads = NO_HEADS;
    // The replay needed the recovered batches that were already uploaded. From now on their index counts against its limit.
    this.#retained.noteCommitted(log, log.recoveredUploadCount, log.recoveredUploadCount);
    log.recoveredUploadCount = 0;
    this.#openingWait.noteReplayed(log);
  };

  #forget(log: StreamLog): void {
    this.#dropRecoveredHeads(log);
    this.#logs.delete(log.key);
    this.#retained.forget(log);
  }

  get answeredReadCount(): number {
    return this.#reads.answeredCount;
  }

  async readCheckpoint(id: StreamId): Promise<Uint8Array | undefined> {
    let missingKey: string | undefined;
    for (let attempt = 0; attempt < CHECKPOINT_ATTEMPTS; attempt += 1) {
      const place = this.#ranges.getCheckpoint(id);
      if (place === undefined) return undefined;
      if (place.objectKey === missingKey) break;
      const { index, entry } = await this.#readIndexEntry(id, place);
      if (index !== undefined && entry?.checkpoint?.endOffset !== place.endOffset) {
        throw segmentDamaged(place.objectKey, "index", `it lacks the checkpoint of ${streamKey(id)} at ${place.endOffset}`);
      }
      const bytes = index === undefined || entry === undefined ? undefined : await this.#cache.readCheckpoint(index, entry);
      if (bytes !== undefined) return bytes;
      this.#cache.forget(place.objectKey);
      missingKey = place.objectKey;
    }
    throw segmentMissing(missingKey ?? "", `the checkpoint of ${streamKey(id)}`);
  }

  async readCheckpointSize(id: StreamId): Promise<number> {
    const place = this.#ranges.getCheckpoint(id);
    if (place === undefined) return 0;
    return (await this.#readIndexEntry(id, place)).entry?.checkpoint?.sizeBytes ?? 0;
  }

  /** Reads the index of the object that holds a checkpoint, and finds the partition in it. Both are undefined if the object is gone. */
  async #readIndexEntry(id: StreamId, { objectKey, storedAs = id }: CheckpointPlace) {
    const index = await this.#cache.getIndex(objectKey, storedAs);
    return { index, entry: index?.findStream(storedAs) };
  }

  openRanges(id: StreamId): RangeReader {
    return this.#reader.openRanges(id);
  }

  findBorder(id: StreamId, offset: number): Promise<number> {
    return this.#objects.findBorder(id, offset);
  }

  /** The total size of the objects that this broker has uploaded and recorded in the metadata log since it started. */
  get uploadedBytes(): number {
    return this.#uploader.committedBytes;
  }

  /** Creates the component that merges small segment objects. Merging and log compaction share their memory budget with uploads. */
  createMerger(replacements: ObjectReplacementPort, limiter: RateLimiter): Merger {
    return new Merger({ ...this.#rewriting, ranges: this.#ranges, cache: this.#cache, replacements, limiter });
  }

  createRewriter(replacements: ObjectReplacementPort, limiter: RateLimiter): Rewriter {
    return new Rewriter({ ...this.#rewriting, cache: this.#cache, replacements, limiter });
  }

  /**
   * Sets the listener that is called for each segment object that an upload, a merge or log compaction writes. There can be only one
   * listener.
   */
  onObjectWritten(listener: WrittenListener): void {
    this.#writer.onWritten(listener);
  }

  get #rewriting() {
    const { segmentZstdLevel: zstdLevel, uploadSizeBytes: objectBytes } = this.#lasting;
    const memory = { budget: this.#uploadBudget, buffers: this.#rewriteBuffers };
    return { ...this.#lasting, ...memory, zstdLevel, objectBytes, compression: this.#compression, writer: this.#writer };
  }

  noteCompacted(id: StreamId, endOffset: number): void {
    this.#logs.get(streamKey(id))?.noteCompacted(endOffset);
  }

  async flushToObjects(signal?: AbortSignal): Promise<void> {
    await this.#uploader.flush(signal);
  }

  /**
   * Uploads everything that was appended so far, like `flushToObjects`. It is meant for background work, so producers are not slowed down
   * to speed up this upload.
   */
  async flushInBackground(signal: AbortSignal): Promise<void> {
    this.#backgroundFlushCount += 1;
    await this.#uploader.flush(signal).finally(() => this.#backgroundFlushCount--);
  }

  /**
   * Records in the metadata log up to which position the WAL is uploaded, so that the broker's next start need not scan that part. Uploads
   * of single partitions (`flushStreams`) may not advance this position. So after such uploads, call this method when all records are
   * uploaded.
   */
  async commitPosition(): Promise<void> {
    await this.#uploader.commitPosition();
  }

  async close(): Promise<void> {
    this.admission.close();
    await this.#uploader.close();
    for (const stream of this.#open.values()) stream.close();
    this.#reader.close();
    await this.#wal.close();
  }
}

function holdRecovered({ damage, recovered, listStreams, ranges, wal }: LocalStorageOptions): [DamageHold, RecoveredTails] {
  const own = findOwnRuns(recovered, ranges, wal.walId);
  const damageHold = new DamageHold(damage, own, damage === undefined ? [] : listStreams());
  return [damageHold, new RecoveredTails(own, ranges, damageHold)];
}
