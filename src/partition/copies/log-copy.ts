/**
 * The behaviour of a partition log while a cluster link copies its topic from another cluster, or while it is restored from a backup.
 *
 * A copied batch keeps its bytes, including its offsets and its leader epoch, so there can be offsets without records between batches. The
 * storage layer needs consecutive offset ranges, and stores each batch's range separately from its bytes. So that range begins at the log's
 * previous end, even if the batch itself begins later.
 */
import type { Crc32c } from "../../base/crc32c.ts";
import { SOURCE_END_STEP } from "../../metadata/topics/copied-topics.ts";
import { viewOf } from "../../protocol/big-endian.ts";
import type { Reservation } from "../../storage/types.ts";
import { patchOffsetAndEpoch, readStoredBatch, type StoredBatch } from "../batch/batch-layout.ts";
import { makeMarker } from "../batch/control-batch.ts";
import { type EmptyBatch, MAX_EMPTY_OFFSETS, makeEmptyBatch, NO_TIMESTAMP } from "../batch/empty-batch.ts";
import type { PartitionCheckpoint } from "../checkpoint-format.ts";
import type { EpochEnd, LeaderEpochs } from "../leader-epochs.ts";
import type { OpenTransaction } from "../transaction-ports.ts";
import { type CopiedBatch, type CopyRefusal, MAX_COPIED_OFFSET, refuseCopy, refuseOffset } from "./copied-batch.ts";
import { ReadersAhead } from "./readers-ahead.ts";

/**
 * The result of appending a copied batch. "known" means that the batch is entirely below the log end offset. "not-owner" means that the log
 * is closed, frozen for a move, or no longer a copy.
 */
export type CopyOutcome = "appended" | "known" | "not-owner" | CopyRefusal;

/** The members of `PartitionLog` that `LogCopy` reads. */
export interface CopiedLog {
  readonly logStartOffset: number;
  readonly logEndOffset: number;
  readonly leaderEpoch: number;
  epochOf(offset: number): number | undefined;
  listOpenTransactions(): readonly OpenTransaction[];
}

/** The private operations of `PartitionLog` that it gives only to `LogCopy`, for appending batches from another cluster or a backup. */
export interface CopyAccess {
  readonly crc32c: Crc32c;
  readonly epochs: LeaderEpochs;
  /** Appends the batch unchanged, and updates the producer state, the transactions and the leader epochs from it. */
  store(batch: StoredBatch, bytes: Uint8Array, reservation: Reservation, nowMs: number): void;
  /** Ends the producer's open transaction as committed, without a marker. */
  settle(producerId: number): void;
}

export class LogCopy {
  readonly readersAhead = new ReadersAhead();
  /**
   * The producer state and leader epochs from a backup. If it is set, the partition's checkpoints store it instead of the state that is
   * derived from the copied batches (`restored-log.ts`).
   */
  restoredState: Omit<PartitionCheckpoint, "endOffset"> | undefined;
  readonly #log: CopiedLog;
  readonly #access: CopyAccess;
  /** The first leader epoch that belongs to this cluster and not to the source. */
  readonly #firstOwnEpoch: number;
  /** The offset after the last record that was copied since the log was opened. */
  #recordsEndOffset = 0;
  #sourceLogStartOffset = 0;
  #isFailingOver = false;

  constructor(log: CopiedLog, access: CopyAccess, firstTerm: number) {
    this.#log = log;
    this.#access = access;
    // `firstTerm` is the copy's first leader epoch in this cluster. A link failover leaves a gap in the offsets, and may store that gap
    // under the epoch `firstTerm - 1`. So that epoch belongs to this cluster too.
    this.#firstOwnEpoch = firstTerm - 1;
  }

  get sourceLogStartOffset(): number {
    return this.#sourceLogStartOffset;
  }

  get isFailingOver(): boolean {
    return this.#isFailingOver;
  }

  /**
   * Answers OffsetForLeaderEpoch for a copied partition, if `epoch` is the newest copied leader epoch or a later one. The end offset is
   * then unbounded, because a consumer may have read further at the source cluster than has been copied. Returns undefined for older
   * epochs.
   */
  findOpenEpoch(epoch: number): EpochEnd | undefined {
    return epoch >= (this.#access.epochs.latest ?? 0) ? { epoch, endOffset: Number.MAX_SAFE_INTEGER } : undefined;
  }

  append(batch: CopiedBatch, reservation: Reservation, nowMs: number): CopyOutcome {
    const { baseOffset, lastOffset, leaderEpoch } = batch;
    const { logEndOffset } = this.#log;
    if (lastOffset < logEndOffset) return "known";
    if (leaderEpoch >= this.#firstOwnEpoch) {
      const message = `The source's leader epoch ${leaderEpoch} has reached the epochs of this cluster, which begin at ${this.#firstOwnEpoch}.`;
      return refuseCopy("epoch-too-high", message, "Run `weir link resync` for the topic.");
    }
    // A batch may begin below this log's end, if the source's log start offset lies inside it. It is rejected only if it overlaps copied
    // records.
    if (baseOffset < logEndOffset && this.#hasRecordsFrom(baseOffset)) {
      const message = `The source's batch from offset ${baseOffset} to ${lastOffset} overlaps records that were copied before.`;
      return refuseCopy("source-diverged", message, "Run `weir link resync` for the topic.");
    }
    this.#access.store(batch, batch.bytes, reservation, nowMs);
    if (batch.recordCount > 0) this.#recordsEndOffset = lastOffset + 1;
    return "appended";
  }

  #hasRecordsFrom(offset: number): boolean {
    return offset < this.#recordsEndOffset || this.#log.listOpenTransactions().some(({ firstOffset }) => firstOffset >= offset);
  }

  /**
   * Advances the log end offset to `offset` without adding records. However far the end moves, this appends one empty batch that covers
   * only the offset `offset - 1`. So it cannot be mistaken for the empty batches that mark a lost WAL, which cover many offsets.
   */
  skipTo(offset: number, reservation: Reservation, isLoss = false): CopyOutcome {
    const { logEndOffset } = this.#log;
    if (!Number.isInteger(offset) || offset > MAX_COPIED_OFFSET) return refuseOffset(offset);
    if (offset <= logEndOffset) return "known";
    this.#storeEmpty({ baseOffset: offset - 1, offsets: 1, leaderEpoch: this.#log.epochOf(logEndOffset) ?? -1, isLoss }, reservation);
    return "appended";
  }

  /**
   * Appends an abort marker at an offset at which the source has no record. The marker has no timestamp, so a search by timestamp has the
   * same result as at the source.
   */
  abort(open: OpenTransaction, reservation: Reservation, nowMs: number): void {
    this.#storeOwn(this.#makeAbort(open, NO_TIMESTAMP, this.#log.epochOf(this.#log.logEndOffset) ?? -1), reservation, nowMs);
  }

  #makeAbort(open: OpenTransaction, timestampMs: number, leaderEpoch: number): Uint8Array {
    const bytes = makeMarker({ ...open, isCommit: false, transactionVersion: 0 }, timestampMs, false, this.#access.crc32c);
    patchOffsetAndEpoch(bytes, this.#log.logEndOffset, leaderEpoch);
    return bytes;
  }

  #storeEmpty(batch: EmptyBatch, reservation: Reservation): void {
    this.#storeOwn(makeEmptyBatch(batch, this.#access.crc32c), reservation, 0);
  }

  #storeOwn(bytes: Uint8Array, reservation: Reservation, nowMs: number): void {
    this.#access.store(readStoredBatch(viewOf(bytes), 0), bytes, reservation, nowMs);
  }

  /** Stops the copying from the source, because the topic fails over to this cluster. */
  beginFailover(): void {
    this.#isFailingOver = true;
  }

  /**
   * Completes the failover of a copied partition from the link's source cluster to this one. It has three steps:
   * - If the log ends far below `sourceEndOffset`, the source's end, it skips to that offset.
   * - It skips 2^32 offsets with two empty batches (`offset-gap.ts`).
   * - It appends an abort marker for each transaction that the source had left open.
   *
   * Steps that an earlier leader has done show in the log, and are not repeated. Returns false if `reserve` found no room in the WAL, and
   * the call must be repeated.
   */
  tryFailOver(reserve: () => Reservation | undefined, nowMs: number, sourceEndOffset = 0): boolean {
    const log = this.#log;
    if (sourceEndOffset - log.logEndOffset > SOURCE_END_STEP && this.#listOwnEpochs().length === 0) {
      const room = reserve();
      if (room === undefined) return false;
      this.skipTo(sourceEndOffset, room);
      room.release();
    }
    for (let leaderEpoch = this.#findGapEpoch(); leaderEpoch !== undefined; leaderEpoch = this.#findGapEpoch()) {
      const room = reserve();
      if (room === undefined) return false;
      this.#storeEmpty({ baseOffset: log.logEndOffset, offsets: MAX_EMPTY_OFFSETS, leaderEpoch }, room);
      room.release();
    }
    const gapStartOffset = this.#listOwnEpochs()[0]!.startOffset;
    // A link failover leaves a gap in the offsets. If the log start offset has moved past the beginning of that gap, the failover was
    // completed earlier, and no transaction is left to abort.
    if (gapStartOffset > 0 && gapStartOffset === log.logStartOffset && !this.#endsWithGap(gapStartOffset)) return true;
    for (const open of log.listOpenTransactions()) {
      if (open.firstOffset >= gapStartOffset) continue;
      const room = reserve();
      if (room === undefined) return false;
      this.#storeOwn(this.#makeAbort(open, nowMs, log.leaderEpoch), room, nowMs);
      room.release();
    }
    return true;
  }

  #endsWithGap(gapStartOffset: number): boolean {
    return this.#log.logEndOffset - gapStartOffset === 2 * MAX_EMPTY_OFFSETS;
  }

  /**
   * A failover skips offsets by appending two empty batches. Returns the leader epoch for the next of them, or undefined if both are in the
   * log.
   */
  #findGapEpoch(): number | undefined {
    const [first, second] = this.#listOwnEpochs();
    if (first === undefined) return this.#log.leaderEpoch - 1;
    return second === undefined && this.#log.logEndOffset - first.startOffset === MAX_EMPTY_OFFSETS ? first.epoch : undefined;
  }

  #listOwnEpochs() {
    return this.#access.epochs.entries.filter(({ epoch }) => epoch >= this.#firstOwnEpoch);
  }

  /**
   * Treats the open transactions that begin below `stableOffset` as committed. That is the source cluster's last stable offset, so the
   * source has ended them all, and any markers have been copied. A transaction that is still open here therefore has no marker at the
   * source. That happens if the source is a Weir topic that was forked or resynced in the middle of the transaction (`forking.ts`).
   */
  settleBelow(stableOffset: number): void {
    for (const { producerId, firstOffset } of this.#log.listOpenTransactions())
      if (firstOffset < stableOffset) this.#access.settle(producerId);
  }

  noteSourceLogStart(offset: number): void {
    if (offset > this.#sourceLogStartOffset && offset <= MAX_COPIED_OFFSET) this.#sourceLogStartOffset = offset;
  }
}
