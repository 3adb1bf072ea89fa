/**
 * The storage of one partition log at its leader: append, read, look up by time, trim.
 *
 * Append is the hot path. It makes one copy into the WAL's memory buffer (the ring) and adds one row in the index of batches, without a
 * promise or a closure. A read of batches that are still in the ring returns references to them synchronously. All other reads use
 * `catch-up-reader.ts`.
 */
import { assert } from "../../base/assert.ts";
import type { AppendInput, Glance, Readiness, ReadLimits, RecordsSlice, Reservation, Stream, StreamId, TimeEstimate } from "../types.ts";
import { BATCH_ENTRY_KIND, type Wal } from "../wal/wal.ts";
import { type CatchUpReader, selectTail } from "./catch-up-reader.ts";
import { estimateTime, glance } from "./glance.ts";
import { emptySlice } from "./private-slice.ts";
import { ReadAhead } from "./read-ahead.ts";
import type { ReleaseTracker } from "./release-tracker.ts";
import type { StreamLog } from "./stream-log.ts";
import { TailSlice } from "./tail-slice.ts";
import { findFirstAtTime, findGreatestTime } from "./time-lookup.ts";

export interface LocalStreamOptions {
  readonly log: StreamLog;
  readonly wal: Wal;
  readonly releases: ReleaseTracker;
  readonly reader: CatchUpReader;
  /** Is called after each append to the partition, with the size of the appended batch. */
  readonly noteAppend: (log: StreamLog, bytes: number) => void;
  readonly dropRecoveredHeads: (log: StreamLog) => void;
}

export class LocalStream implements Stream {
  readonly id: StreamId;
  readonly log: StreamLog;
  readonly #wal: Wal;
  readonly #releases: ReleaseTracker;
  readonly #reader: CatchUpReader;
  readonly #noteAppend: (log: StreamLog, bytes: number) => void;
  readonly #dropRecoveredHeads: (log: StreamLog) => void;
  readonly #readAhead: ReadAhead;
  #isClosed = false;

  constructor(options: LocalStreamOptions) {
    this.log = options.log;
    this.id = options.log.id;
    this.#wal = options.wal;
    this.#releases = options.releases;
    this.#reader = options.reader;
    this.#noteAppend = options.noteAppend;
    this.#dropRecoveredHeads = options.dropRecoveredHeads;
    this.#readAhead = new ReadAhead(options.reader.windowLimits);
  }

  get nextOffset(): number {
    return this.log.nextOffset;
  }
  get durableEndOffset(): number {
    return this.log.durableEndOffset;
  }
  get committedEndOffset(): number {
    return this.log.committedEndOffset;
  }
  get localStartOffset(): number {
    this.#dropUnreachable();
    return this.log.tailStartOffset;
  }
  get recoveredHeads(): readonly Uint8Array[] {
    return this.log.recoveredHeads;
  }

  dropRecoveredHeads(): void {
    this.#dropRecoveredHeads(this.log);
  }

  append(input: AppendInput, reservation: Reservation): void {
    const { log } = this;
    assert(!this.#isClosed, "a closed stream takes no appends");
    assert(input.baseOffset === log.nextOffset, "an append begins at the next offset");
    assert(input.lastOffset >= input.baseOffset && input.end > input.start, "a batch covers offsets and has bytes");
    const { leaderEpoch, baseOffset, lastOffset, maxTimestampMs, source, start, end } = input;
    // A batch must have the partition's current leader epoch, because WAL recovery drops the entries of any other epoch.
    assert(leaderEpoch === log.leaderEpoch, "a batch has the leader epoch of its stream", leaderEpoch, log.leaderEpoch);
    const entry = { stream: this.id, kind: BATCH_ENTRY_KIND, leaderEpoch, baseOffset, lastOffset, maxTimestampMs, source, start, end };
    const location = this.#wal.append(entry, reservation);
    log.index.push(baseOffset, lastOffset, maxTimestampMs, location);
    log.nextOffset = lastOffset + 1;
    this.#releases.noteAppend(log, location.lsn, log.nextOffset);
    this.#noteAppend(log, end - start);
  }

  tryRead(fromOffset: number, limits: ReadLimits): RecordsSlice | undefined {
    const log = this.log;
    const endOffset = Math.min(limits.endOffset, log.durableEndOffset);
    if (fromOffset >= endOffset) return emptySlice(fromOffset);
    if (fromOffset < log.tailStartOffset) return undefined;
    const sequence = log.index.find(fromOffset);
    if (!log.index.holds(sequence)) return emptySlice(fromOffset);
    if (!this.#wal.isInRing(log.index.location(sequence))) return undefined;
    const bounded = endOffset === limits.endOffset ? limits : { ...limits, endOffset };
    const selection = selectTail(log, sequence, fromOffset, bounded, Number.MAX_SAFE_INTEGER - sequence);
    if (selection.sizeBytes === 0) return emptySlice(selection.nextOffset);
    assert(selection.nextOffset <= log.durableEndOffset, "a read passes the durable end", log.key, selection.nextOffset);
    return new TailSlice(this.#reader, log, sequence, log.index.baseOffset(sequence), selection.nextOffset, selection.sizeBytes);
  }

  async read(fromOffset: number, limits: ReadLimits, signal?: AbortSignal): Promise<RecordsSlice> {
    return this.tryRead(fromOffset, limits) ?? (await this.#reader.read(this.log, fromOffset, limits, this.#readAhead, signal));
  }

  announceRead(fromOffset: number, limits: ReadLimits): void {
    this.#reader.announce(this.log, fromOffset, limits, this.#readAhead);
  }

  getReadiness(fromOffset: number): Readiness {
    return this.#reader.getReadiness(this.log, fromOffset, this.#readAhead);
  }

  findWalWindow(offset: number): number | undefined {
    return this.#reader.findWindow(this.log, offset);
  }

  findUploadSlot(offset: number): number | undefined {
    return this.#reader.needsObjects(this.log, offset) ? this.#reader.objects.findUploadSlot(this.log.id, offset) : undefined;
  }

  glance(fromOffset: number, limits: ReadLimits): Promise<Glance> {
    return glance(this.#reader, this.log, fromOffset, limits);
  }

  estimateTime(offset: number): TimeEstimate | undefined {
    return estimateTime(this.#reader.objects, this.log, offset);
  }

  async findBatchByTimestamp(timestampMs: number, fromOffset: number, endOffset: number): Promise<number | undefined> {
    const bound = Math.min(endOffset, this.log.durableEndOffset);
    return (await findFirstAtTime(this.log, this.#reader.objects, timestampMs, fromOffset, bound))?.baseOffset;
  }

  async findMaxTimestampBatch(fromOffset: number, endOffset: number): Promise<{ baseOffset: number; maxTimestampMs: number } | undefined> {
    return await findGreatestTime(this.log, this.#reader.objects, fromOffset, Math.min(endOffset, this.log.durableEndOffset));
  }

  /**
   * Raises the partition's log start offset, and drops the index entries of uploaded batches below it. Batches that are not uploaded yet
   * stay in the index, and are still uploaded in order. The metadata log decides when they are deleted.
   */
  trimTo(logStartOffset: number): void {
    const log = this.log;
    assert(logStartOffset <= log.nextOffset, "the log start does not pass the log's end");
    if (logStartOffset <= log.logStartOffset) return;
    log.logStartOffset = logStartOffset;
    const sequence = log.index.find(logStartOffset);
    log.index.trimTo(Math.min(sequence, log.committedSequence));
  }

  /** Drops the index entries of uploaded batches that were overwritten both in the WAL's memory buffer and on its device. */
  #dropUnreachable(): void {
    const { index, committedSequence } = this.log;
    while (index.headSequence < committedSequence) {
      const head = index.headSequence;
      if (this.#wal.isOnDevice(index.lsn(head)) || this.#wal.isInRing(index.location(head))) return;
      index.trimTo(head + 1);
    }
  }

  close(): void {
    this.#isClosed = true;
  }
}
