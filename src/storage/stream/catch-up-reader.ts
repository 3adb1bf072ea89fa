/**
 * Reads older records for lagging consumers. It tries the WAL device, the block cache and the bucket, in this order. The result of a read
 * is called a *slice*. There are three kinds of memory budget:
 *
 * - Slices have a budget of their own, so these reads never compete with reads of the newest records. A response may hold several slices
 *   while it waits for memory for one more. Such responses could deadlock, so the wait times out with the error code "catch-up-busy".
 * - A slice of recent records only points into the WAL's memory buffer (the ring), and may be overwritten before it is sent. Its records
 *   are then loaded when it reaches the head of its connection's output queue. These loads have a separate budget, whose memory is freed
 *   just by sending.
 * - Allocations above LARGE_BATCH_BYTES, for a large batch or a long slice of recent records, have separate budgets too. One such
 *   allocation may need a whole budget. In a shared budget, it would wait until all slow readers of smaller slices had finished.
 */
import { allocateUnfilled } from "../../base/buffer-pool.ts";
import type { Clock } from "../../base/clock.ts";
import { findFirstIndex } from "../../base/collections/lists.ts";
import { ignoreTrouble, Trouble } from "../../base/trouble.ts";
import { CallTimeout } from "../../base/waits/call-timeout.ts";
import { LARGE_BATCH_BYTES } from "../../config/limits.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import type { MemoryBudget, MemoryLease } from "../cache/memory-budget.ts";
import type { RangeReader } from "../storage.ts";
import type { Readiness, ReadLimits, RecordsSlice, StreamId } from "../types.ts";
import { OVERLAP_BYTES } from "../wal/chunk-cache.ts";
import { isDense } from "../wal/payload-reader.ts";
import type { OwnPayload, PayloadPlace, Wal } from "../wal/wal.ts";
import { WAL_BLOCK_BYTES } from "../wal/wal-device.ts";
import { BlocksSlice } from "./blocks-slice.ts";
import { DeviceReadAhead, type EarlyRead } from "./device-read-ahead.ts";
import { type ObjectReader, releasePieces, type Selection } from "./object-reader.ts";
import { emptySlice, PrivateSlice } from "./private-slice.ts";
import { FIRST_WINDOW_BYTES, ReadAhead, type WindowLimits } from "./read-ahead.ts";
import { ReadAheadRoom } from "./read-ahead-room.ts";
import type { StreamLog } from "./stream-log.ts";
import type { TailSource } from "./tail-slice.ts";

/** The most batches that one read for a consumer takes from the WAL device. */
const DEVICE_READ_BATCHES = 1_024;
/** The longest time that a read waits for memory before it fails. */
const BUDGET_WAIT_MS = 5_000;
/**
 * The most uncompressed bytes that are prefetched from the bucket for one sequential consumer. WINDOW_USUAL_BYTES is the normal limit.
 * WINDOW_MAX_BYTES applies if the consumer has to wait for the bucket despite the prefetching.
 */
const WINDOW_USUAL_BYTES = 16 * 1024 * 1024;
const WINDOW_MAX_BYTES = 256 * 1024 * 1024;
/**
 * The maximum number of attempts for one consumer read. Batches can be overwritten in the WAL while they are being read. The read is then
 * repeated, from the WAL device instead of memory, or from the bucket instead of the device.
 */
const MOVE_ATTEMPTS = 8;

export interface TailSelection {
  readonly firstSequence: number;
  readonly endSequence: number;
  readonly sizeBytes: number;
  readonly nextOffset: number;
}

/**
 * Selects the batches of a partition's WAL that fit the read's `limits`, starting at the batch number `firstSequence` of its in-memory
 * index. No records are read or copied.
 */
export function selectTail(
  log: StreamLog,
  firstSequence: number,
  fromOffset: number,
  limits: ReadLimits,
  maxBatches: number,
): TailSelection {
  const index = log.index;
  const end = Math.min(index.endSequence, firstSequence + maxBatches);
  let sizeBytes = 0;
  let nextOffset = fromOffset;
  let sequence = firstSequence;
  for (; sequence < end; sequence += 1) {
    const length = index.lengthBytes(sequence);
    if (index.lastOffset(sequence) >= limits.endOffset) break;
    // Batches without records are not sent to consumers, and the batches selected for one read must be contiguous. So the read stops before
    // an empty batch. If it starts with empty batches, it takes only those: it returns no bytes, and just advances `nextOffset`.
    const isEmpty = length === limits.emptyBatchBytes;
    if (isEmpty ? sizeBytes > 0 : sizeBytes === 0 && sequence > firstSequence) break;
    if (isEmpty) {
      nextOffset = index.lastOffset(sequence) + 1;
      continue;
    }
    if (sizeBytes + length > limits.maxBytes && !(limits.atLeastOneBatch && sizeBytes === 0)) break;
    sizeBytes += length;
    nextOffset = index.lastOffset(sequence) + 1;
  }
  return { firstSequence, endSequence: sequence, sizeBytes, nextOffset };
}

/**
 * Selects batches for a read from the WAL's device. If they are small and scattered over more than a window, the read ends with the window
 * of the first one (`wal/chunk-cache.ts`), and `isCut` is set.
 */
function selectOnDevice(
  { windowBlocks }: Wal,
  log: StreamLog,
  firstSequence: number,
  fromOffset: number,
  limits: ReadLimits,
): TailSelection & { readonly isCut?: true } {
  const { index } = log;
  const selection = selectTail(log, firstSequence, fromOffset, limits, DEVICE_READ_BATCHES);
  const { endSequence, sizeBytes } = selection;
  if (sizeBytes === 0 || sizeBytes >= (endSequence - firstSequence) * OVERLAP_BYTES) return selection;
  const firstLsn = index.lsn(firstSequence);
  const extentBlocks = index.lsn(endSequence - 1) - firstLsn;
  if (extentBlocks <= windowBlocks || isDense(sizeBytes, extentBlocks * WAL_BLOCK_BYTES)) return selection;
  const endLsn = firstLsn - (firstLsn % windowBlocks) + windowBlocks;
  const cutSequence = findFirstIndex(firstSequence, endSequence, (sequence) => index.lsn(sequence) >= endLsn);
  return { ...selectTail(log, firstSequence, fromOffset, limits, cutSequence - firstSequence), isCut: true };
}

interface ObjectRead {
  readonly id: StreamId;
  readonly objects: ObjectReader;
  readonly readAhead: ReadAhead;
  /**
   * The offset at which prefetching stops. It may lie beyond the offset ranges that this read is allowed to return. That is safe, because
   * prefetching only fills the cache. It finds the objects in this broker's own copy of the metadata.
   */
  readonly aheadEndOffset?: number;
}

export interface CatchUpReaderOptions {
  readonly wal: Wal;
  readonly objects: ObjectReader;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly sliceBudget: MemoryBudget;
  readonly largeSliceBudget: MemoryBudget;
  readonly loadBudget: MemoryBudget;
  readonly largeLoadBudget: MemoryBudget;
}

export class CatchUpReader implements TailSource {
  readonly wal: Wal;
  readonly objects: ObjectReader;
  /** The limits of the read-ahead from objects, for one consumer. */
  readonly windowLimits: WindowLimits;
  readonly #deviceAhead: DeviceReadAhead;
  readonly #options: CatchUpReaderOptions;

  constructor(options: CatchUpReaderOptions) {
    this.wal = options.wal;
    this.objects = options.objects;
    this.#options = options;
    this.#deviceAhead = new DeviceReadAhead(options.clock);
    const usualBytes = Math.min(Math.max(Math.floor(options.sliceBudget.capacityBytes / 8), 64 * 1024), WINDOW_USUAL_BYTES);
    const room = new ReadAheadRoom(options.clock, options.objects.cache.readAheadBytes);
    this.windowLimits = { usualBytes, maxBytes: WINDOW_MAX_BYTES, room };
  }

  close(): void {
    this.#deviceAhead.dropAll();
  }

  claimLoadBytes(bytes: number): Promise<MemoryLease> {
    return (bytes > LARGE_BATCH_BYTES ? this.#options.largeLoadBudget : this.#options.loadBudget).acquire(bytes);
  }

  async read(
    log: StreamLog,
    fromOffset: number,
    limits: ReadLimits,
    readAhead: ReadAhead,
    signal: AbortSignal | undefined,
  ): Promise<RecordsSlice> {
    let isDeviceGone = false;
    for (let attempt = 0; attempt < MOVE_ATTEMPTS; attempt += 1) {
      signal?.throwIfAborted();
      const endOffset = Math.min(limits.endOffset, log.durableEndOffset);
      if (fromOffset >= endOffset) return emptySlice(fromOffset);
      const sequence = log.index.find(fromOffset);
      const isInTail = fromOffset >= log.tailStartOffset && log.index.holds(sequence);
      const isCommitted = fromOffset < log.committedEndOffset;
      if (isInTail && !(isCommitted && (isDeviceGone || !this.wal.isOnDevice(log.index.lsn(sequence))))) {
        const slice = await this.#readTail(log, sequence, fromOffset, { ...limits, endOffset }, signal);
        if (slice !== undefined) return slice;
        isDeviceGone = true;
        continue;
      }
      if (!isCommitted) throw streamUnreadable(log.id, fromOffset, log.committedEndOffset);
      const clipped = { ...limits, endOffset: Math.min(endOffset, log.committedEndOffset) };
      return await this.#readObjects({ id: log.id, objects: this.objects, readAhead }, fromOffset, clipped, signal);
    }
    throw streamUnreadable(log.id, fromOffset, log.committedEndOffset);
  }

  /**
   * Prefetches the records that a consumer is about to read (`Stream.announceRead`). Only segment objects are prefetched, because the WAL
   * device responds quickly enough.
   */
  announce(log: StreamLog, fromOffset: number, limits: ReadLimits, readAhead: ReadAhead): void {
    if (!this.needsObjects(log, fromOffset)) return;
    const cursor = readAhead.take(fromOffset);
    readAhead.put(fromOffset, cursor);
    cursor.streamsInRotation = limits.streamsInRotation ?? 1;
    cursor.noteAnnounced(Math.min(limits.maxBytes, LARGE_BATCH_BYTES));
    this.objects.topUp(log.id, cursor, Math.min(limits.endOffset, log.committedEndOffset));
  }

  getReadiness(log: StreamLog, fromOffset: number, readAhead: ReadAhead): Readiness {
    if (!this.needsObjects(log, fromOffset)) return "ready";
    const cursor = readAhead.peek(fromOffset);
    if (cursor === undefined) return "absent";
    if (cursor.aheadOffset > fromOffset) {
      const readiness = this.objects.getReadiness(log.id, fromOffset);
      return readiness === "absent" ? "failed" : readiness;
    }
    if (cursor.hasFailed) return "failed";
    return cursor.isFetching ? "coming" : "absent";
  }

  needsObjects(log: StreamLog, offset: number): boolean {
    if (offset >= log.committedEndOffset) return false;
    if (offset < log.tailStartOffset) return true;
    const sequence = log.index.find(offset);
    return !(log.index.holds(sequence) && this.wal.isOnDevice(log.index.lsn(sequence)));
  }

  findWindow(log: StreamLog, offset: number): number | undefined {
    const sequence = log.index.find(offset);
    if (!log.index.holds(sequence) || this.needsObjects(log, offset)) return undefined;
    return Math.floor(log.index.lsn(sequence) / this.wal.windowBlocks);
  }

  openRanges(id: StreamId): RangeReader {
    const readAhead = new ReadAhead(this.windowLimits);
    const aheadEndOffset = Number.MAX_SAFE_INTEGER;
    return {
      read: (ranges, fromOffset, limits) =>
        this.#readObjects({ id, objects: this.objects.within(ranges), readAhead, aheadEndOffset }, fromOffset, limits, undefined),
    };
  }

  /**
   * Reads a partition's batches from the WAL. Returns undefined if the caller must look for them elsewhere. That is so if they were
   * overwritten meanwhile, or if they are damaged in the WAL and the first of them is already in the bucket.
   */
  async #readTail(
    log: StreamLog,
    sequence: number,
    fromOffset: number,
    limits: ReadLimits,
    signal: AbortSignal | undefined,
  ): Promise<RecordsSlice | undefined> {
    const bounded = { ...limits, maxBytes: Math.min(limits.maxBytes, LARGE_BATCH_BYTES) };
    const selection = selectOnDevice(this.wal, log, sequence, fromOffset, bounded);
    if (selection.sizeBytes === 0) return emptySlice(selection.nextOffset);
    const firstOffset = log.index.baseOffset(sequence);
    return await this.#deviceAhead.read({
      log,
      fromOffset,
      nextOffset: selection.nextOffset,
      maxBytes: bounded.maxBytes,
      readNow: async () => this.#readSelected(log, firstOffset, selection, await this.#acquire(selection.sizeBytes, signal)),
      // A prefetch of the next windows would push out the chunks that other partitions still need.
      tryBegin: (offset) => (selection.isCut ? undefined : this.#tryReadEarly(log, offset, bounded)),
    });
  }

  /** Starts a read-ahead from the WAL device. It leaves half of the memory budget free for reads that a consumer is waiting for. */
  #tryReadEarly(log: StreamLog, fromOffset: number, limits: ReadLimits): EarlyRead | undefined {
    const { index } = log;
    const sequence = index.find(fromOffset);
    if (!index.holds(sequence) || index.baseOffset(sequence) !== fromOffset) return undefined;
    if (!this.wal.isOnDevice(index.lsn(sequence)) || this.wal.isInRing(index.location(sequence))) return undefined;
    const selection = selectOnDevice(this.wal, log, sequence, fromOffset, limits);
    const { sizeBytes, nextOffset } = selection;
    const budget = this.#options.sliceBudget;
    const hasRoom = sizeBytes > 0 && sizeBytes <= LARGE_BATCH_BYTES && 2 * (budget.usedBytes + sizeBytes) <= budget.capacityBytes;
    const lease = hasRoom ? budget.tryAcquire(sizeBytes) : undefined;
    return lease && { nextOffset, slice: this.#readSelected(log, fromOffset, selection, lease).catch(ignoreTrouble) };
  }

  /**
   * Reads the selected batches from the WAL into a new buffer. `lease` is the memory reservation for it. This method either passes the
   * reservation on in its result, or releases it.
   */
  async #readSelected(
    log: StreamLog,
    firstOffset: number,
    selection: TailSelection,
    lease: MemoryLease,
  ): Promise<RecordsSlice | undefined> {
    let slice: RecordsSlice | undefined;
    try {
      const read = await this.#readBatches(log, selection);
      slice = read && new PrivateSlice(firstOffset, selection.nextOffset, read.payload, lease, read.memory);
      return slice;
    } finally {
      if (slice === undefined) lease.release();
    }
  }

  /**
   * Reads the selected batches from the WAL into one contiguous buffer. A single large batch on the device needs no copy, and is returned in the
   * buffer that the device has filled. Several batches have WAL entry headers between them, so they are copied.
   */
  async #readBatches(log: StreamLog, { firstSequence, endSequence, sizeBytes }: TailSelection): Promise<OwnPayload | undefined> {
    const place = endSequence === firstSequence + 1 && log.index.holds(firstSequence) ? placeOf(log, firstSequence) : undefined;
    if (place === undefined || sizeBytes < OVERLAP_BYTES || this.wal.isInRing(place.location)) {
      const memory = allocateUnfilled(sizeBytes);
      return (await this.copyTail(log, firstSequence, endSequence, memory)) ? { payload: memory, memory } : undefined;
    }
    try {
      return await this.wal.readOne(place);
    } catch (error) {
      if (this.#isLeftToObjects(error, log, place)) return undefined;
      throw error;
    }
  }

  /**
   * Copies batches from the WAL's memory buffer or its device into `target`. Returns false if some of the batches are no longer in the WAL.
   * It also returns false if the batches are damaged and the first of them is already uploaded, because the bucket then has a good copy.
   */
  async copyTail(log: StreamLog, firstSequence: number, endSequence: number, target: Uint8Array): Promise<boolean> {
    const { index } = log;
    const places: PayloadPlace[] = [];
    const positions: number[] = [];
    let position = 0;
    for (let sequence = firstSequence; sequence < endSequence; sequence += 1) {
      if (!index.holds(sequence)) return false;
      const location = index.location(sequence);
      const view = this.wal.tryView(location);
      if (view !== undefined) target.set(view, position);
      else {
        places.push(placeOf(log, sequence));
        positions.push(position);
      }
      position += location.length;
    }
    const [first] = places;
    if (first === undefined) return true;
    try {
      await this.wal.readAll(places, (i, bytes) => target.set(bytes, positions[i] as number));
      return true;
    } catch (error) {
      if (this.#isLeftToObjects(error, log, first)) return false;
      throw error;
    }
  }

  #isLeftToObjects(error: unknown, log: StreamLog, first: PayloadPlace): boolean {
    if (!(error instanceof Trouble)) return false;
    if (error.code === "wal-range-gone") return true;
    if (error.code !== "wal-damaged" || first.baseOffset >= log.committedEndOffset) return false;
    this.#options.logger.warn("wal.copy-damaged", error.message);
    return true;
  }

  async #readObjects(
    { id, objects, readAhead, aheadEndOffset }: ObjectRead,
    fromOffset: number,
    limits: ReadLimits,
    signal: AbortSignal | undefined,
  ): Promise<RecordsSlice> {
    const cursor = readAhead.take(fromOffset);
    const isSequential = cursor.windowBytes > 0;
    const maxBytes = Math.min(limits.maxBytes, LARGE_BATCH_BYTES, this.#options.sliceBudget.capacityBytes);
    let lease: MemoryLease | undefined = await this.#acquire(maxBytes, signal);
    let selection: Selection | undefined;
    try {
      if (fromOffset < cursor.aheadOffset && objects.getReadiness(id, fromOffset) === "absent") cursor.noteLoss(fromOffset);
      cursor.streamsInRotation = limits.streamsInRotation ?? 1;
      const windowBytes = Math.max(cursor.allowedBytes, Math.min(cursor.windowBytes, maxBytes));
      if (limits.isScan === true && !isSequential) {
        cursor.noteAnnounced(FIRST_WINDOW_BYTES);
        objects.topUp(id, cursor, limits.endOffset);
      }
      const startMs = this.#options.clock.monotonicMs();
      selection = await objects.select(id, fromOffset, { ...limits, maxBytes, windowBytes });
      const waitedMs = this.#options.clock.monotonicMs() - startMs;
      const { firstOffset, nextOffset, sizeBytes, pieces } = selection;
      cursor.noteRead(nextOffset, sizeBytes, waitedMs);
      // The consumer's read-ahead state is kept even if this read returns nothing. A batch that does not fit into this response will be
      // requested again for a later one.
      readAhead.put(nextOffset, cursor);
      if (sizeBytes === 0) {
        lease.release();
        return emptySlice(nextOffset);
      }
      const isWorthHolding = heldBytes(selection) <= 2 * sizeBytes;
      if (sizeBytes > lease.bytes) {
        lease.release();
        lease = undefined;
        lease = await this.#acquire(sizeBytes, signal);
      }
      lease.shrinkTo(sizeBytes);
      if (isSequential) {
        // A slow partition that refilled its own window would always be ready, and run ahead of those whose GETs it could share. In a
        // Fetch of several partitions, it waits until it is among the oldest, and is announced.
        const waitsForTurn = cursor.streamsInRotation > 1 && !limits.isScan && objects.findUploadSlot(id, nextOffset) !== undefined;
        if (!waitsForTurn) this.objects.topUp(id, cursor, aheadEndOffset ?? limits.endOffset);
        this.objects.notePassed(selection);
      }
      if (isWorthHolding) return new BlocksSlice(firstOffset, nextOffset, pieces, lease);
      const bytes = allocateUnfilled(sizeBytes);
      copySelection(selection, bytes);
      releasePieces(pieces);
      return new PrivateSlice(firstOffset, nextOffset, bytes, lease);
    } catch (error) {
      if (selection !== undefined) releasePieces(selection.pieces);
      lease?.release();
      throw error;
    }
  }

  async #acquire(bytes: number, signal: AbortSignal | undefined): Promise<MemoryLease> {
    const budget = bytes > LARGE_BATCH_BYTES ? this.#options.largeSliceBudget : this.#options.sliceBudget;
    const lease = signal?.aborted ? undefined : budget.tryAcquire(bytes);
    if (lease !== undefined) return lease;
    if (budget === this.#options.sliceBudget) this.#deviceAhead.dropAll();
    const timeout = new CallTimeout(this.#options.clock, BUDGET_WAIT_MS, signal, catchUpBusy);
    try {
      return await budget.acquire(bytes, timeout.signal);
    } finally {
      timeout.dispose();
    }
  }

  /**
   * Copies exactly the batches [firstOffset, nextOffset) into `target`. A Fetch response may point into the WAL's memory buffer. This is
   * called if the batches were overwritten there before they were sent. By now, the first ones may be only in segment objects, and the last
   * ones only in the WAL.
   *
   * Segment objects are not used for offsets that log compaction has reached. Compaction may have changed those batches, and a response
   * that is half sent cannot continue with different bytes.
   */
  readonly loadTail = async (log: StreamLog, firstOffset: number, nextOffset: number, target: Uint8Array): Promise<void> => {
    let offset = firstOffset;
    let position = 0;
    while (offset < nextOffset) {
      if (offset >= log.indexStartOffset) {
        const first = log.index.find(offset);
        const end = log.index.find(nextOffset - 1) + 1;
        if (await this.copyTail(log, first, end, target.subarray(position))) return;
      }
      if (offset < log.compactedEndOffset) break;
      const room = target.length - position;
      const endOffset = Math.min(nextOffset, log.committedEndOffset);
      const selection = await this.objects.select(log.id, offset, { endOffset, maxBytes: room, atLeastOneBatch: true, windowBytes: room });
      const isNext = selection.sizeBytes > 0 && selection.firstOffset === offset && selection.sizeBytes <= room;
      if (isNext) copySelection(selection, target.subarray(position));
      releasePieces(selection.pieces);
      if (!isNext) break;
      position += selection.sizeBytes;
      offset = selection.nextOffset;
    }
    if (position !== target.length) throw streamUnreadable(log.id, offset, log.committedEndOffset);
  };
}

function placeOf({ id, index, leaderEpoch }: StreamLog, sequence: number): PayloadPlace {
  return { location: index.location(sequence), stream: id, leaderEpoch, baseOffset: index.baseOffset(sequence) };
}

export function copySelection(selection: Selection, target: Uint8Array): void {
  let position = 0;
  for (const { held, firstBatch, endBatch } of selection.pieces) {
    const { block } = held;
    const start = block.batchStart(firstBatch);
    const end = block.batchStart(endBatch);
    target.set(block.bytes.subarray(start, end), position);
    position += end - start;
  }
}

/**
 * Returns how much cached memory a response would pin if it referred to these batches instead of copying them. That is the total size of
 * their cache blocks. The memory budget counts only the bytes that are sent, which can be far fewer.
 */
function heldBytes(selection: Selection): number {
  const { pieces } = selection;
  return pieces.reduce((sum, { held }, at) => (held === pieces[at - 1]?.held ? sum : sum + held.block.bytes.length), 0);
}

function catchUpBusy(): Trouble {
  return new Trouble({
    code: "catch-up-busy",
    message: `a read of older records waited ${BUDGET_WAIT_MS} ms for memory`,
    retryable: true,
    remedy: "Raise catch.up.memory.bytes if this repeats.",
  });
}

function streamUnreadable(id: StreamId, offset: number, committedEndOffset: number): Trouble {
  return new Trouble({
    code: "stream-unreadable",
    message: `offset ${offset} of topic ${id.topicId} partition ${id.partition} is neither in the WAL nor in the object store (committed end ${committedEndOffset})`,
    retryable: true,
  });
}
