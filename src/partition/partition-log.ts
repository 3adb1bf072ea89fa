/**
 * The log of one partition that this broker leads, with Kafka's semantics: offsets, idempotence, transactions, leader epochs, appends and
 * reads. Its bytes are kept by the storage layer, as a `Stream`.
 *
 * Invariants
 * - `append` and `appendMarker` are synchronous. They check the leadership and the producer, assign the offset, patch the batch and copy
 *   it. Nothing in them awaits, so producer state and log always agree.
 * - Readers see only durable records. The high watermark is the stream's durable end. read_committed reads up to the last stable offset.
 * - A closed log (deleted, or led under another leader epoch) appends nothing, wakes everything that waits on it, and is never opened
 *   again.
 * - A transaction may have been open when records were lost with a WAL. Its producer and coordinator must then retry, until
 *   `transaction/reconciliation.ts` ends it.
 *
 * Neighbours: `partition-registry.ts` opens and closes logs, `fetch-waiters.ts` waits on them, `storage/` stores the bytes.
 */

import { assert } from "../base/assert.ts";
import type { Crc32c } from "../base/crc32c.ts";
import type { Trouble } from "../base/trouble.ts";
import type { StateOwner } from "../flow/state/state-owners.ts";
import { getInt64Number, viewOf } from "../protocol/big-endian.ts";
import { BASE_TIMESTAMP_AT, CONTROL_BIT, TRANSACTIONAL_BIT } from "../protocol/record-batch.ts";
import type { CheckpointBytes, CheckpointSource, Readiness, ReadLimits, RecordsSlice, Reservation, Stream } from "../storage/types.ts";
import { addToSequence, patchOffsetAndEpoch, type StoredBatch, toEntryTime } from "./batch/batch-layout.ts";
import type { CheckedBatch } from "./batch/batch-validation.ts";
import { chooseMarkerTime, makeMarker, readMarker } from "./batch/control-batch.ts";
import { checkpointBytesAtMost, encodeCheckpoint, type PartitionCheckpoint } from "./checkpoint-format.ts";
import { CHECKPOINT_BATCHES, CheckpointSchedule } from "./checkpoint-schedule.ts";
import type { CopiedBatch } from "./copies/copied-batch.ts";
import { type CopyOutcome, LogCopy } from "./copies/log-copy.ts";
import { Flow } from "./flows.ts";
import { type EpochEnd, LeaderEpochs } from "./leader-epochs.ts";
import { findGapEnd, isGapBatch, SKIPPED_OFFSETS } from "./offset-gap.ts";
import type { PartitionLogOptions, PartitionMemory } from "./partition-log-options.ts";
import { NO_OFFSET, NO_SEQUENCE, type ProducedBatch, type ProducerSnapshot, ProducerState } from "./producer-state.ts";
import type { AbortedTransaction, ReadonlyAborted } from "./producers/aborted-transactions.ts";
import { Traffic } from "./traffic.ts";
import type { MarkerLog, MarkerOutcome, OpenTransaction, TransactionMarker } from "./transaction-ports.ts";
import { TransactionState } from "./transaction-state.ts";
import { UnreleasedBatches } from "./unreleased-batches.ts";
import { NO_GUARD, type VerificationStart, Verifications } from "./verification.ts";
import { WaiterList } from "./waiters/fetch-waiter.ts";

export type AppendOutcome =
  | { readonly kind: "appended"; readonly baseOffset: number }
  /** The batch is a retry. It gets its original response, once everything that was appended so far is durable. */
  | { readonly kind: "duplicate"; readonly baseOffset: number; readonly maxTimestampMs: number }
  | { readonly kind: "not-owner" }
  | { readonly kind: "out-of-order" }
  | { readonly kind: "stale-epoch" }
  /**
   * The batch's transaction has not been verified with the coordinator, or a marker has invalidated that verification. Or the batch is not
   * transactional, although its producer has an open transaction.
   */
  | { readonly kind: "invalid-transaction-state" };

type TimedBatch = ProducedBatch & { readonly maxTimestampMs: number };

const NOT_OWNER = { kind: "not-owner" } as const;
const STALE_EPOCH = { kind: "stale-epoch" } as const;
const COORDINATOR_FENCED = { kind: "coordinator-fenced" } as const;

const MAX_EPOCH = 32_767;

export class PartitionLog implements CheckpointSource, MarkerLog {
  readonly topicId: string;
  readonly partition: number;
  readonly leaderEpoch: number;
  /** The long polls that wait for the next durable records. `fetch-waiters.ts` manages the list. */
  readonly waiters = new WaiterList();
  readonly traffic: Traffic;
  readonly flow: Flow;
  /** Reports a failed read of records for a client (`partition-faults.ts`). */
  readonly noteFailedRead: (offset: number) => void;
  /**
   * Set for a partition of an internal topic, such as `__consumer_offsets`, whose coordinator cannot load its state although the log can be
   * read. It says why.
   */
  loadTrouble: Trouble | undefined;

  readonly #crc32c: Crc32c;
  readonly #checkpoints: CheckpointSchedule;
  readonly #isVerificationEnabled: () => boolean;
  readonly #isLogAppendTime: () => boolean;
  readonly #producers = new ProducerState();
  readonly #transactions = new TransactionState();
  readonly #verifications = new Verifications();
  readonly #epochs = new LeaderEpochs();
  #stream: Stream | undefined;
  #copy: LogCopy | undefined;
  #logStartOffset: number;
  #purgedEndOffset = 0;
  #isServing = false;
  #isFrozen = false;
  /** True while the topic is about to be deleted. Records are then rejected, but transactions can still end. */
  isStopped = false;
  #isHandedOver = false;
  /**
   * Set only if the partition has moved here from another broker. Until this monotonic time, an unknown producer may still retry first
   * batches that the previous leader rejected (`expectsFirstBatches`).
   */
  #guardEndMs: number | undefined;
  readonly #unreleased = new UnreleasedBatches();
  /**
   * The last stable offset at the time when waiting fetches were last notified. `#isStableBehind` says whether it was below the high
   * watermark then.
   */
  #toldStableEnd = 0;
  #isStableBehind = false;

  constructor(options: PartitionLogOptions) {
    this.topicId = options.topicId;
    this.partition = options.partition;
    this.leaderEpoch = options.leaderEpoch;
    this.traffic = new Traffic(options.onBusy);
    this.flow = new Flow(options.topicId, options.flows);
    this.noteFailedRead = options.onFailedRead ?? (() => {});
    this.#logStartOffset = options.logStartOffset;
    this.#crc32c = options.crc32c;
    this.#checkpoints = new CheckpointSchedule(options.checkpointBatches ?? CHECKPOINT_BATCHES, options.isCompacted ?? (() => false));
    this.#isVerificationEnabled = options.isVerificationEnabled ?? (() => true);
    this.#isLogAppendTime = options.isLogAppendTime ?? (() => false);
  }

  get isServing(): boolean {
    return this.#isServing && !this.#isHandedOver;
  }

  /** True while appends are blocked because the partition is moving to another leader (`hand-over.ts`). */
  get isFrozen(): boolean {
    return this.#isFrozen;
  }

  get stream(): Stream {
    assert(this.#stream !== undefined, "the partition log has no stream yet");
    return this.#stream;
  }

  get logStartOffset(): number {
    return this.#logStartOffset;
  }

  /** The offset below which log compaction has removed the records of aborted transactions (see `forgetAborted`). */
  get purgedEndOffset(): number {
    return this.#purgedEndOffset;
  }

  get logEndOffset(): number {
    return this.stream.nextOffset;
  }

  get highWatermark(): number {
    return this.stream.durableEndOffset;
  }

  /** First offset of the earliest undecided transaction, at most the high watermark. */
  get lastStableOffset(): number {
    const { highWatermark } = this;
    const { firstUnstableOffset } = this.#transactions;
    return firstUnstableOffset < highWatermark ? Math.max(firstUnstableOffset, this.#logStartOffset) : highWatermark;
  }

  /** The offset at which a consumer with this isolation level must stop. */
  getVisibleEnd(isReadCommitted: boolean): number {
    return isReadCommitted ? this.lastStableOffset : this.highWatermark;
  }

  /**
   * The last stable offset, counting only transaction markers that are uploaded to the bucket. Log compaction stays below this offset.
   * A commit marker that is only in the WAL can be lost with it. Its transaction can then still be aborted, and the older records with the
   * same keys are needed again.
   */
  get uploadedStableOffset(): number {
    const first = this.#transactions.findFirstWithoutUploadedMarker(this.stream.committedEndOffset);
    return Math.min(this.lastStableOffset, Math.max(first, this.#logStartOffset));
  }

  /**
   * Returns whether the partition knows which sequence number this producer must send next, because it remembers a batch or marker of it.
   */
  knowsProducer(producerId: number): boolean {
    return this.#producers.knowsSequence(producerId);
  }

  /** Returns whether a batch of this producer would add a producer entry. */
  isNewProducer(producerId: number): boolean {
    return producerId >= 0 && this.#producers.getEpoch(producerId) === undefined;
  }

  /** Returns whether the log has this batch of an idempotent producer, or a later one of the same epoch. */
  hasSequenceOf({ producerId, producerEpoch, lastSequence }: Pick<CheckedBatch, "producerId" | "producerEpoch" | "lastSequence">): boolean {
    const known = this.#producers.getLastSequence(producerId, producerEpoch);
    // Sequence numbers wrap at 2^31. So `known` counts as at or after `lastSequence` if it is less than 2^30 ahead, modulo 2^31.
    return known !== NO_SEQUENCE && ((known - lastSequence) & 0x7fffffff) < 2 ** 30;
  }

  isDuplicate(batch: CheckedBatch): boolean {
    return batch.producerId >= 0 && this.#producers.check(batch).kind === "duplicate";
  }

  /**
   * True if the log has skipped a range of offsets because batches may have been lost (`offset-gap.ts`). That happens after the loss of a
   * WAL, or in a failover from another cluster.
   */
  get hasGap(): boolean {
    return this.#producers.gapEndOffset > 0;
  }

  /** True if this broker opened the partition as its new leader. */
  get hasMovedHere(): boolean {
    return this.#guardEndMs !== undefined;
  }

  /**
   * Returns true if the partition has just moved here from another broker. The previous leader may have rejected a new producer's first
   * batches. The producer retries them here, and its later batches must not overtake them. See `api/produce/batch-order.ts`.
   */
  expectsFirstBatches(monotonicMs: number): boolean {
    return this.#guardEndMs !== undefined && monotonicMs < this.#guardEndMs;
  }

  get producerCount(): number {
    return this.#producers.size;
  }

  // --- opening (called by the registry, in this order) ---

  attachStream(stream: Stream): void {
    assert(this.#stream === undefined, "a partition log gets one stream");
    this.#stream = stream;
  }

  /**
   * Restores the log's state from a checkpoint. The caller then replays the batches from `replayStart` on.
   * If `replayStart` is after the checkpoint's end, the batches in between are not replayed, and their effect on producer state is unknown.
   * All producers are then forgotten, as in Kafka. The replay still finds open transactions that have records at or after `replayStart`.
   */
  restoreCheckpoint(checkpoint: PartitionCheckpoint, replayStart: number): void {
    for (const { epoch, startOffset } of checkpoint.leaderEpochs) this.#epochs.assign(epoch, startOffset);
    this.#producers.noteGap(findGapEnd(checkpoint.leaderEpochs));
    if (replayStart > checkpoint.endOffset) return;
    const open: [number, number][] = [];
    for (const producer of checkpoint.producers) {
      this.#producers.restore(producer);
      if (producer.transactionFirstOffset !== NO_OFFSET) open.push([producer.transactionFirstOffset, producer.producerId]);
    }
    this.#transactions.restore(open, checkpoint.aborted);
  }

  /**
   * Replays a batch that was written after the checkpoint of producer state. It is called while the log is being opened. `bytes` holds the
   * batch.
   */
  replayBatch(batch: StoredBatch, bytes: Uint8Array, nowMs: number): void {
    this.#epochs.noteBatch(batch.leaderEpoch, batch.baseOffset);
    const { gapEndOffset } = this.#producers;
    const isMarkerOfGap = gapEndOffset > 0 && batch.baseOffset === gapEndOffset && (batch.attributes & CONTROL_BIT) !== 0;
    if (isMarkerOfGap || isGapBatch(batch)) this.#producers.noteGap(batch.lastOffset + 1);
    if (batch.producerId >= 0) {
      if ((batch.attributes & CONTROL_BIT) !== 0) this.#replayMarker(batch, bytes, nowMs);
      else {
        const lastSequence = batch.baseSequence < 0 ? NO_SEQUENCE : addToSequence(batch.baseSequence, batch.lastOffset - batch.baseOffset);
        // A transactional batch opens its transaction even if log compaction has removed all its records, because those records can be
        // restored. The transaction will still be ended: compaction keeps a marker that lies after the checkpoint of producer state.
        const isTransactional = (batch.attributes & TRANSACTIONAL_BIT) !== 0;
        this.#noteProduced({ ...batch, lastSequence, isTransactional }, batch.baseOffset, batch.lastOffset, nowMs);
      }
    }
    this.#checkpoints.countBatch(batch.end - batch.start);
  }

  /**
   * Resets the producer state when the replay reaches the fork point. The batches before it belong to the topic that this one was forked
   * from (`forking.ts`).
   */
  leaveSource(): void {
    this.#producers.leaveSource();
  }

  #replayMarker(batch: StoredBatch, bytes: Uint8Array, nowMs: number): void {
    const marker = readMarker(bytes, viewOf(bytes), batch);
    if (marker === undefined) return;
    const { producerId, producerEpoch, maxTimestampMs } = batch;
    this.#noteMarker({ producerId, producerEpoch, ...marker }, batch.baseOffset, maxTimestampMs, nowMs);
  }

  /**
   * Makes the loaded log serve clients. Its state is charged to `memory` until `close`.
   * If the partition came from another broker, a new producer's first batch may still be at that broker. So until `guardEndMs`, the log
   * does not let the producer's later batches overtake it (`arrivals.ts`).
   */
  startServing(guardEndMs: number, memory?: PartitionMemory): void {
    this.#chargeTo(memory);
    // After a move, the log normally waits for unknown producers to retry their first batches. Do not wait if the log ends with offsets
    // that were skipped after a lost WAL. Those batches may have been acknowledged and then lost, so they would never be retried.
    const endsWithGap = this.logEndOffset > 0 && this.#producers.gapEndOffset === this.logEndOffset;
    if (this.leaderEpoch > (this.#epochs.latest ?? 0) && !endsWithGap) this.#guardEndMs = guardEndMs;
    this.#transactions.onDurable(this.highWatermark, this.stream.committedEndOffset);
    this.#transactions.trimTo(this.#logStartOffset);
    this.#toldStableEnd = this.lastStableOffset;
    this.#isStableBehind = this.#toldStableEnd < this.highWatermark;
    if (this.#copy === undefined) this.#epochs.assign(this.leaderEpoch, this.logEndOffset);
    this.#epochs.trimTo(this.#logStartOffset);
    this.#isServing = true;
  }

  #chargeTo(memory: PartitionMemory | undefined): void {
    this.#producers.chargeTo(memory);
    this.#transactions.countIn(memory?.tallies.abortedTransactions);
    this.#epochs.countIn(memory?.tallies.leaderEpochs);
    this.#verifications.countIn(memory);
  }

  // --- appending ---

  /**
   * Appends a batch, synchronously. `batch` must have passed `validateFramedBatch`, and `reservation` must hold WAL space for its bytes.
   * The batch is patched in place and copied before the call returns.
   *
   * `guard` is the result of `startVerification`, once the coordinator has verified the transaction. A batch with a producer id but without
   * sequence numbers comes from the group coordinator, and holds a transactional offset commit. The memory for a new producer's state is
   * charged to the application `owner`.
   */
  append(batch: CheckedBatch, reservation: Reservation, nowMs: number, guard: number = NO_GUARD, owner?: StateOwner): AppendOutcome {
    if (!this.#isServing || this.#isFrozen) return NOT_OWNER;
    if (this.#copy !== undefined || this.isStopped) return NOT_OWNER;
    const { producerId } = batch;
    if (producerId >= 0) {
      if (this.#isOpenAtGap(producerId)) return NOT_OWNER;
      const mustVerify = batch.isTransactional && this.#isVerificationEnabled();
      const verdict = this.#producers.check(batch, guard, this.#verifications.get(producerId), mustVerify);
      if (verdict.kind !== "next") return verdict;
    }
    const baseOffset = this.stream.nextOffset;
    const lastOffset = baseOffset + batch.recordCount - 1;
    this.#write(batch.bytes, lastOffset, batch.maxTimestampMs, reservation);
    this.flow.countProduced(batch.bytes.length, batch.recordCount);
    this.traffic.noteProducer(nowMs - getInt64Number(batch.bytes, BASE_TIMESTAMP_AT), nowMs - batch.maxTimestampMs);
    if (producerId >= 0) this.#noteProduced(batch, baseOffset, lastOffset, nowMs, owner);
    return { kind: "appended", baseOffset };
  }

  #write(bytes: Uint8Array, lastOffset: number, maxTimestampMs: number, reservation: Reservation): void {
    const { stream, leaderEpoch } = this;
    const baseOffset = stream.nextOffset;
    patchOffsetAndEpoch(bytes, baseOffset, leaderEpoch);
    stream.append({ baseOffset, lastOffset, maxTimestampMs, leaderEpoch, source: bytes, start: 0, end: bytes.length }, reservation);
    this.#unreleased.add(lastOffset + 1, bytes.length);
    this.traffic.countAppend(bytes.length);
    this.#checkpoints.countBatch(bytes.length);
  }

  /** Updates the producer state for a data batch with a producer id at [baseOffset, lastOffset]. */
  #noteProduced(batch: TimedBatch, baseOffset: number, lastOffset: number, nowMs: number, owner?: StateOwner): void {
    const { producerId, producerEpoch, maxTimestampMs } = batch;
    if (batch.baseSequence === NO_SEQUENCE) this.#producers.touch(producerId, producerEpoch, maxTimestampMs, nowMs);
    else {
      const remembered = { firstSequence: batch.baseSequence, lastSequence: batch.lastSequence, lastOffset, maxTimestampMs };
      if (this.#producers.record(producerId, producerEpoch, remembered, nowMs, owner)) this.#checkpoints.countNewProducer();
    }
    if (!batch.isTransactional) return;
    this.#verifications.clear(producerId);
    if (this.#producers.beginTransaction(producerId, baseOffset)) this.#transactions.begin(producerId, baseOffset, nowMs);
  }

  // --- while a cluster link or a restore copies records into the log (`copies/log-copy.ts`) ---

  /** True if clients may not append, because a cluster link or a restore from a backup copies records into the log. */
  get isCopy(): boolean {
    return this.#copy?.isFailingOver === false;
  }

  /**
   * The state of copying records from another cluster or a backup. Unlike `isCopy`, it stays set while the failover from that cluster is
   * being completed.
   */
  get copy(): LogCopy | undefined {
    return this.#copy;
  }

  /**
   * Puts the log into copy mode, in which only a cluster link or a restore appends to it. `firstTerm` is the copy's first leader epoch in
   * this cluster. For a log that is being opened, call it before `startServing`.
   */
  beginCopy(firstTerm: number): void {
    const store = this.#storeCopied.bind(this);
    const access = { crc32c: this.#crc32c, epochs: this.#epochs, store, settle: this.#settle.bind(this) };
    this.#copy = new LogCopy(this, access, firstTerm);
  }

  /** Ends the copying from another cluster. From now on, clients append to the log. */
  endCopy(): void {
    this.#copy = undefined;
    this.#epochs.assign(this.leaderEpoch, this.logEndOffset);
    this.#wakeAll();
  }

  /** Appends a batch from a cluster link's source or from a backup, with its original offsets. `reservation` must hold WAL space for it. */
  appendCopy(batch: CopiedBatch, reservation: Reservation, nowMs: number): CopyOutcome {
    return this.#findWritableCopy()?.append(batch, reservation, nowMs) ?? "not-owner";
  }

  /**
   * Advances the log end offset to `offset`, in a log that is copied from another cluster. It is used when the source has no batches
   * between the two offsets. `reservation` must hold WAL space for one batch of BATCH_HEADER_BYTES.
   */
  skipCopyTo(offset: number, reservation: Reservation, isLoss = false): CopyOutcome {
    return this.#findWritableCopy()?.skipTo(offset, reservation, isLoss) ?? "not-owner";
  }

  noteSourceLogStart(offset: number): void {
    this.#copy?.noteSourceLogStart(offset);
  }

  /**
   * Aborts an open transaction in a copied log. The marker is appended at the log end, which must be an offset at which the source cluster
   * has no record. `reservation` must hold WAL space for a marker. Returns false if the log is closed, frozen or no longer a copy.
   */
  abortCopied(open: OpenTransaction, reservation: Reservation, nowMs: number): boolean {
    const copy = this.#findWritableCopy();
    copy?.abort(open, reservation, nowMs);
    return copy !== undefined;
  }

  settleCopiedBelow(stableOffset: number): void {
    if (this.lastStableOffset < stableOffset) this.#findWritableCopy()?.settleBelow(stableOffset);
  }

  #findWritableCopy(): LogCopy | undefined {
    return this.#isServing && !this.#isFrozen && this.isCopy ? this.#copy : undefined;
  }

  #storeCopied(batch: StoredBatch, source: Uint8Array, reservation: Reservation, nowMs: number): void {
    const { stream, leaderEpoch } = this;
    const { start, end, lastOffset } = batch;
    const maxTimestampMs = toEntryTime(batch.maxTimestampMs);
    stream.append({ baseOffset: stream.nextOffset, lastOffset, maxTimestampMs, leaderEpoch, source, start, end }, reservation);
    this.#unreleased.add(lastOffset + 1, end - start);
    this.traffic.countAppend(end - start);
    this.flow.countProduced(end - start, batch.recordCount);
    this.replayBatch(batch, source, nowMs);
  }

  #settle(producerId: number): void {
    this.#transactions.end(producerId, this.#producers.endTransaction(producerId), this.logEndOffset - 1, false);
    this.requireCheckpoint();
    this.onReleased();
  }

  // --- transactions ---

  /**
   * For a forked topic, lists the open transactions that began below `forkedEnd`, the offset at which it was forked. They were copied from
   * the source topic, so no coordinator will end them in this one.
   */
  listOrphans(forkedEnd: number): readonly ProducerSnapshot[] {
    return this.#producers.listOpen().filter(({ transactionFirstOffset }) => transactionFirstOffset < forkedEnd);
  }

  listOpenTransactions(): readonly OpenTransaction[] {
    if (this.#transactions.openCount === 0) return [];
    return this.#producers.listOpen().map((entry) => {
      const { producerId, epoch: producerEpoch, coordinatorEpoch, transactionFirstOffset: firstOffset } = entry;
      const hasRecordsBehindGap = (entry.batches.at(-1)?.lastOffset ?? NO_OFFSET) - firstOffset >= SKIPPED_OFFSETS;
      return { producerId, producerEpoch, coordinatorEpoch, firstOffset, isAtGap: this.#isOpenAtGap(producerId), hasRecordsBehindGap };
    });
  }

  /**
   * Returns the wall-clock time at which the transaction began in this partition, or a later time if that is not known. Returns undefined
   * if the transaction has ended.
   */
  getTransactionStartMs({ producerId, firstOffset }: OpenTransaction): number | undefined {
    const entry = this.#producers.get(producerId);
    return entry?.transactionFirstOffset === firstOffset ? (this.#transactions.getStartMs(firstOffset) ?? entry.lastUsedMs) : undefined;
  }

  #isOpenAtGap(producerId: number): boolean {
    const latestOffset = this.logEndOffset - SKIPPED_OFFSETS;
    if (this.#transactions.firstUnstableOffset > latestOffset) return false;
    const firstOffset = this.#producers.getTransactionFirstOffset(producerId);
    return firstOffset !== NO_OFFSET && firstOffset <= latestOffset;
  }

  /** The coordinator epoch of the producer's newest marker, or -1. */
  getMarkerEpoch(producerId: number): number {
    return this.#producers.getCoordinatorEpoch(producerId);
  }

  /** Returns whether the producer's transaction is open here. Its batches then need no verification. */
  hasOpenTransaction(producerId: number, producerEpoch: number): boolean {
    return this.#producers.hasOpenTransaction(producerId, producerEpoch);
  }

  /**
   * Returns NO_GUARD if the transaction is open here. Otherwise it returns the verification guard to pass to `append` once the coordinator
   * has verified the transaction (UnifiedLog.maybeStartTransactionVerification).
   */
  startVerification(start: VerificationStart, nowMs: number): number | "stale-epoch" | "not-owner" {
    if (!this.#isServing) return "not-owner";
    const { producerId, producerEpoch } = start;
    if (producerEpoch < (this.#producers.getEpoch(producerId) ?? producerEpoch)) return "stale-epoch";
    if (this.hasOpenTransaction(producerId, producerEpoch)) return NO_GUARD;
    return this.#verifications.start(producerId, producerEpoch, start.baseSequence, start.supportsEpochBump, nowMs).guard;
  }

  /**
   * Appends the commit or abort marker that ends a producer's transaction. Epochs are checked as in Kafka's ProducerAppendInfo. With
   * transaction.version 2, the marker's epoch must be higher than the epoch of the transaction's batches, unless it is the maximum epoch.
   * With earlier versions, the two may also be equal.
   */
  appendMarker(marker: TransactionMarker, reservation: Reservation, nowMs: number): MarkerOutcome {
    if (!this.#isServing || this.#isFrozen) return NOT_OWNER;
    // The marker is acknowledged but not written if a cluster link copies this log. No transaction of this cluster has records in it, and
    // only the source cluster ends the copied transactions.
    if (this.#copy !== undefined) return this.isCopy ? { kind: "appended", offset: NO_OFFSET } : NOT_OWNER;
    const { producerId, producerEpoch } = marker;
    const knownEpoch = this.#producers.getEpoch(producerId);
    const firstOffset = knownEpoch === undefined ? undefined : this.#producers.getTransactionFirstOffset(producerId);
    const { onlyFirstOffset, waitsAtGap = onlyFirstOffset === undefined } = marker;
    if (waitsAtGap && this.#isOpenAtGap(producerId)) return NOT_OWNER;
    if (onlyFirstOffset !== undefined && onlyFirstOffset !== firstOffset) return STALE_EPOCH;
    const lastEpoch = knownEpoch ?? -1;
    if (producerEpoch < lastEpoch) return STALE_EPOCH;
    // If the marker has the producer's current epoch and no transaction is open, the coordinator is retrying it after a crash. Such a
    // marker has no effect.
    const isRepeated = firstOffset === NO_OFFSET || producerEpoch === MAX_EPOCH;
    if (marker.transactionVersion >= 2 && producerEpoch === lastEpoch && !isRepeated) return STALE_EPOCH;
    if (knownEpoch !== undefined && this.getMarkerEpoch(producerId) > marker.coordinatorEpoch) return COORDINATOR_FENCED;
    const timestampMs = chooseMarkerTime(marker, nowMs);
    const offset = this.stream.nextOffset;
    this.#write(makeMarker(marker, timestampMs, this.#isLogAppendTime(), this.#crc32c), offset, timestampMs, reservation);
    this.#noteMarker(marker, offset, timestampMs, nowMs);
    return { kind: "appended", offset };
  }

  #noteMarker(
    marker: Pick<TransactionMarker, "producerId" | "producerEpoch" | "isCommit" | "coordinatorEpoch">,
    offset: number,
    timestampMs: number,
    nowMs: number,
  ): void {
    const { producerId } = marker;
    this.#producers.touch(producerId, marker.producerEpoch, timestampMs, nowMs);
    this.#verifications.noteMarker(producerId, marker.producerEpoch);
    const firstOffset = this.#producers.endTransaction(producerId, marker.coordinatorEpoch);
    if (firstOffset !== NO_OFFSET) this.#transactions.end(producerId, firstOffset, offset, !marker.isCommit);
  }

  /** Lists the aborted transactions that may have records in [fromOffset, endOffset), for read_committed consumers. */
  listAborted(fromOffset: number, endOffset: number): readonly AbortedTransaction[] {
    return this.#transactions.aborted.list(fromOffset, endOffset);
  }

  /** All aborted transactions that the log remembers. There can be millions. Work that pauses needs a `copy`. */
  get aborted(): ReadonlyAborted {
    return this.#transactions.aborted;
  }

  listProducers(): ReturnType<ProducerState["copyEntries"]> {
    return this.#producers.copyEntries();
  }

  /** Called after the high watermark has risen. Tells the waiting fetches how many bytes have become readable. */
  onReleased(): void {
    const durableEnd = this.highWatermark;
    const released = this.#unreleased.release(durableEnd);
    this.#transactions.onDurable(durableEnd, this.stream.committedEndOffset);
    const stableEnd = this.lastStableOffset;
    const hasMoved = stableEnd > this.#toldStableEnd;
    const followsReleases = stableEnd === durableEnd && !this.#isStableBehind;
    this.#toldStableEnd = stableEnd;
    this.#isStableBehind = stableEnd < durableEnd;
    this.waiters.forEach((waiter) => {
      if (!waiter.isReadCommitted || followsReleases) waiter.addBytes(released);
      else if (hasMoved) waiter.wake();
      else waiter.noteChange?.();
    });
  }

  // --- reading ---

  /** Reads synchronously. Returns undefined if the first batch is not in memory. */
  tryRead(fromOffset: number, limits: ReadLimits): RecordsSlice | undefined {
    return this.stream.tryRead(fromOffset, limits);
  }

  /** Reads batches, from the WAL or the object store if they are not in memory. Rejects with a Trouble. */
  read(fromOffset: number, limits: ReadLimits, signal?: AbortSignal): Promise<RecordsSlice> {
    return this.stream.read(fromOffset, limits, signal);
  }

  /** Tells storage that a `read` with these arguments will follow soon, so that it can prefetch the blocks from the object store. */
  announceRead(fromOffset: number, limits: ReadLimits): void {
    this.stream.announceRead(fromOffset, limits);
  }

  findWalWindow(offset: number): number | undefined {
    return this.stream.findWalWindow(offset);
  }

  findUploadSlot(offset: number): number | undefined {
    return this.stream.findUploadSlot(offset);
  }

  getReadiness(fromOffset: number): Readiness {
    return this.stream.getReadiness(fromOffset);
  }

  /** Returns the end of the largest epoch not above `epoch`, at most the high watermark. Returns undefined if the epoch is unknown. */
  endOfEpoch(epoch: number): EpochEnd | undefined {
    return this.#copy?.findOpenEpoch(epoch) ?? this.#epochs.endOf(epoch, this.highWatermark);
  }

  epochOf(offset: number): number | undefined {
    return this.#epochs.epochOf(offset);
  }

  // --- lifecycle ---

  freeze(): void {
    this.#isFrozen = true;
  }

  /**
   * Marks the partition as handed over, because another broker may lead it by now. `freeze` only stops appends, and this stops reads as
   * well.
   */
  markHandedOver(): void {
    this.#isHandedOver = true;
    this.waiters.forEach((waiter) => void waiter.noteChange?.());
  }

  unfreeze(): void {
    this.#isFrozen = false;
    this.#isHandedOver = false;
  }

  /** Moves the log start offset forward to the value that the metadata log now has. */
  advanceLogStart(logStartOffset: number): void {
    if (logStartOffset <= this.#logStartOffset) return;
    this.#logStartOffset = logStartOffset;
    this.#epochs.trimTo(logStartOffset);
    this.#transactions.trimTo(logStartOffset);
    this.stream.trimTo(logStartOffset);
    this.#wakeAll();
  }

  /**
   * Forgets the aborted transactions below `purgedEndOffset`. Log compaction has removed their records, and removes their markers next.
   * Batches that were read below that offset before this call must not be sent to a read_committed consumer, because they may contain
   * aborted records that are no longer listed.
   */
  forgetAborted(purgedEndOffset: number): void {
    if (purgedEndOffset <= this.#purgedEndOffset) return;
    this.#purgedEndOffset = purgedEndOffset;
    this.#transactions.trimTo(purgedEndOffset);
  }

  expireProducers(nowMs: number, expirationMs: number, idleMinutes = 0): number {
    this.#verifications.expire(nowMs, expirationMs);
    return this.#producers.expire(nowMs, expirationMs, idleMinutes);
  }

  forgetIdleProducers(idleMinutes: number, isChosen: (owner: StateOwner) => boolean): number {
    return this.#producers.forgetIdle(idleMinutes, isChosen);
  }

  close(): void {
    this.#chargeTo(undefined);
    this.#isServing = false;
    this.#wakeAll();
  }

  #wakeAll(): void {
    this.waiters.forEach((waiter) => void waiter.wake());
  }

  takeCheckpoint(force: boolean): CheckpointBytes | undefined {
    if (!this.#isServing) return undefined;
    const { entries: epochs } = this.#epochs;
    const { size, batchCount } = this.#producers;
    const sizeBytes = checkpointBytesAtMost(epochs.length, size, batchCount, this.#transactions.aborted.size);
    if (!this.#checkpoints.tryTake(sizeBytes, force)) return undefined;
    return this.encodeState();
  }

  /** Notes that opening has replayed the batches of one more uploaded range. */
  countReplayedRange(): void {
    this.#checkpoints.countUpload();
  }

  /** Makes the partition's next upload store a checkpoint of its producer state and leader epochs. */
  requireCheckpoint(): void {
    this.#checkpoints.require();
  }

  /**
   * Encodes the producer state, aborted transactions and leader epochs as a checkpoint at the log end. If the log has no storage stream,
   * the caller must pass `endOffset`.
   */
  encodeState(endOffset = this.logEndOffset): CheckpointBytes {
    if (this.#copy?.restoredState !== undefined) return encodeCheckpoint({ ...this.#copy.restoredState, endOffset }, this.#crc32c);
    const { entries: epochs } = this.#epochs;
    const { aborted } = this.#transactions;
    return encodeCheckpoint({ endOffset, leaderEpochs: epochs, producers: this.#producers.entries(), aborted }, this.#crc32c);
  }
}
