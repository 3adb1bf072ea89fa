/**
 * Uploads the records of the WAL as segment objects. An upload begins when enough bytes have accumulated or the oldest record is old
 * enough. Several objects are uploaded at a time, but they are recorded in the metadata log (*committed*) strictly in WAL order. The WAL
 * may then reuse their space.
 *
 * Each upload begins with a *cut*: a synchronous snapshot of the WAL position, and of every partition's end offset and producer state. Each
 * object of the upload (a *part*) has its own key and is created once. Its memory is freed when all attempts to write it have ended. While
 * there is nothing to upload, no timer runs, so an idle broker stays idle.
 *
 * A partition with many bytes in an upload gets an object of its own, unless that would delay a waiting caller. The objects of such
 * partitions are committed together, in one metadata log entry.
 *
 * While uploads are stuck, the backlog is cut in steps, so that the WAL is freed step by step afterwards. A cut that has left the ring is
 * uploaded in the WAL's order (`part-queue.ts`).
 *
 * Invariant: each commit reports how far the WAL is uploaded (`walCommitted`). Every append below that position is in this commit, is in an
 * earlier confirmed commit, or belongs to a deleted partition. The position does not advance while recovered WAL entries wait for their
 * partitions to be opened.
 */

import { assert } from "../../base/assert.ts";
import type { Clock, TimerHandle } from "../../base/clock.ts";
import { messageOf, nonRetryable, type Trouble } from "../../base/trouble.ts";
import { abortableWait } from "../../base/waits/abortable-wait.ts";
import { noteWork } from "../../base/work/loop-work.ts";
import type { Bandwidth } from "../../flow/network/bandwidth.ts";
import type { EndlessRetry } from "../../objectstore/endless-retry.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import type { StoreUsage } from "../../objectstore/store-usage.ts";
import type { Counter, Logger, Metrics } from "../../telemetry/telemetry.ts";
import type { MemoryBudget } from "../cache/memory-budget.ts";
import type { CommittedRangesPort, ObjectCommitPort, RangeOutcome } from "../ports.ts";
import type { StreamLog } from "../stream/stream-log.ts";
import type { WalPosition } from "../types.ts";
import type { Wal } from "../wal/wal.ts";
import { WAL_BLOCK_BYTES } from "../wal/wal-device.ts";
import { type CutRoom, shouldDelayCut } from "./cut-delay.ts";
import { findLargeBytes } from "./large-ranges.ts";
import { uploadKey, yieldedKey } from "./object-keys.ts";
import type { ObjectWriter } from "./object-writer.ts";
import type { OpeningWait } from "./opening-wait.ts";
import { PartBuilder } from "./part-builder.ts";
import { PartQueue, type PartRole } from "./part-queue.ts";
import { type Part, takeRun, toCommit, type UploadedObject, type UploadedPart } from "./upload-parts.ts";
import { type CutRun, planDividedParts, planParts } from "./upload-plan.ts";
import { hasLeftRing, type WalOrderOptions } from "./wal-order.ts";

/**
 * If an upload has failed this many times to read the WAL device, the device is treated as failed. That applies only if the WAL has a
 * remote replica, from which a failover can recover the records. The attempts take about five seconds.
 */
const MIRROR_READ_ATTEMPTS = 8;

export interface UploaderOptions extends WalOrderOptions {
  readonly wal: Wal;
  readonly bandwidth: Bandwidth;
  readonly clock: Clock;
  readonly store: ObjectStore;
  readonly commits: ObjectCommitPort;
  readonly ranges: Pick<CommittedRangesPort, "getOwner" | "getCommittedEnd" | "imageSlot">;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly storeUsage?: StoreUsage;
  readonly builder: PartBuilder;
  /** Retries failed requests to the object store and to the metadata log. */
  readonly retry: EndlessRetry;
  /** Retries failed reads of the WAL's device. */
  readonly walRetry: EndlessRetry;
  readonly writer: ObjectWriter;
  /** Limits the memory that all running uploads together use for their objects. */
  readonly budget: MemoryBudget;
  readonly uploadIntervalMs: number;
  /**
   * If true, an upload begins before `uploadSizeBytes` have accumulated, as long as that costs little. A failover then has less to upload.
   * `LocalStorageOptions` describes `cutRoom` and `isUrgent`.
   */
  readonly keepsTailShort?: boolean;
  readonly cutRoom?: CutRoom | undefined;
  readonly isUrgent?: boolean;
  readonly maxParallelUploads: number;
  /** The position up to which this WAL is uploaded, according to the metadata log. */
  readonly committedPosition: WalPosition;
  /**
   * Returns whether the position up to which the WAL counts as uploaded may advance. It must not while recovered WAL entries wait for their
   * partitions to be opened.
   */
  readonly canAdvance: () => boolean;
  /** While `mustWait` is true, an upload begins only if a caller waits for it. */
  readonly openingWait: Pick<OpeningWait, "mustWait">;
  /**
   * Is called when `count` more batches of a partition are uploaded and recorded, or are no longer needed because the partition was deleted
   * or has moved.
   */
  readonly onCommitted: (log: StreamLog, count: number) => void;
  /** Is called when uploads stop because of an error that a retry cannot fix. */
  readonly onFailed: (error: unknown) => void;
}

/**
 * A request to upload only some partitions, whose appends have stopped. It does not advance the position up to which the WAL counts as
 * uploaded. The next upload of all partitions does that.
 */
export interface PartialFlush {
  readonly logs: ReadonlySet<StreamLog>;
  /** Is called in the event-loop iteration in which the last object of this upload is submitted to the metadata log. */
  readonly onCommitting: () => void;
}

interface FlushWaiter {
  readonly cutNumber: number;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

/**
 * An upload may start before `uploadSizeBytes` have accumulated, so that a failover would have less to upload. These are the minimums for
 * such an early upload: `bytes` in total, `streamBytes` for each partition on average, and `everyMs` since the last upload. They limit the
 * cost, because each upload takes two requests and adds one offset range for each partition to the metadata.
 */
const EARLY_CUT = { bytes: 16 * 1024 * 1024, streamBytes: 48 * 1024, everyMs: 1_000 };
const WINDOW_CUT_SHARE = 1 / 3;
/**
 * Uploaded objects are recorded in the metadata log in groups. This is a group's approximate size limit, as a multiple of
 * `uploadSizeBytes`. With the limit, the backlog after an outage is recorded step by step.
 */
const GROUP_SHARE = 8;
/**
 * When an upload is split into small objects, each counts this much against the limit on parallel uploads. So twice as many are sent at
 * once. That helps because a small PUT mostly waits for the store's latency.
 */
const DIVIDED_WEIGHT = 1 / 2;
/**
 * If a caller waits for an upload, as during a leader change, the upload is split into objects of this size that are sent in parallel. S3
 * takes 0.2 s to receive that much in one request. Only an upload of at least twice this size is split, because the split must make up for
 * the second metadata log entry that it needs.
 */
const URGENT_PIECE_BYTES = 16 * 1024 * 1024;

/** While uploads are stuck, a cut is made each time that the backlog has grown by this share of the WAL, or by the size of a group. */
const STEP_SHARE = 1 / 16;
const OPENING_POLL_MS = 100;

export class Uploader {
  readonly #options: UploaderOptions;
  readonly #wal: Wal;
  readonly #stopped = new AbortController();
  readonly #uploadedObjects: Counter;
  readonly #uploadedBytes: Counter;
  readonly #payloadBytes: Counter;

  #committedBytes = 0;
  #dirty: StreamLog[] = [];
  #dirtyBytes = 0;
  /**
   * The size of the records that are assigned to objects but are not in the bucket yet. `#storedShare` is the compression ratio of the last
   * object: its stored size divided by its uncompressed size.
   */
  #unsentBytes = 0;
  #storedShare = 1;
  #dirtySinceMs = 0;
  /**
   * When enough bytes are waiting for an upload, it may still be delayed to collect more. The delay is reconsidered when the waiting bytes
   * reach this value.
   */
  #delayedToBytes = 0;
  #timer: TimerHandle | undefined;
  #isCutDeferred = false;
  /** True if an upload was due but could not begin, because the limit on parallel uploads was reached. */
  #isCutWanted = false;
  #cutCount = 0;
  #committedCuts = 0;
  #lastCutLsn: number;
  #lastCutUsedBlocks: number;
  #lastCutMs: number;
  /**
   * The number of the newest metadata log entry that this broker knew when it last began an upload of all partitions. It is encoded in the
   * keys of uploaded objects (`UploadProof`).
   */
  #lastCutSlot = 0;
  readonly #queue: PartQueue;
  /** The objects whose upload has begun, in the order in which they will be recorded in the metadata log. */
  readonly #started: Part[] = [];
  #uploadingWeight = 0;
  /** The objects of an upload are recorded in the metadata log in groups. This counts those in which every object has begun to upload. */
  #startedGroupCount = 0;
  #isCommitting = false;
  #committedPosition: WalPosition;
  /**
   * The WAL position below which all records are uploaded. The metadata log may still have an older position (`#committedPosition`). In
   * that case, this position is reported with the next object that is recorded in the log.
   */
  #reachedPosition: WalPosition;
  /**
   * True if the last upload does not tell the metadata log how far the WAL is now uploaded. Another upload must then follow to report that
   * position, even if nothing more is appended.
   */
  #isPositionOwed = false;
  #flushWaiters: FlushWaiter[] = [];
  #failure: unknown;

  constructor(options: UploaderOptions) {
    this.#options = options;
    this.#wal = options.wal;
    this.#queue = new PartQueue(options);
    this.#committedPosition = options.committedPosition;
    this.#reachedPosition = options.committedPosition;
    this.#lastCutLsn = options.wal.headLsn;
    this.#lastCutUsedBlocks = options.wal.usedBlocks;
    this.#lastCutMs = options.clock.monotonicMs();
    const { metrics } = options;
    this.#uploadedObjects = metrics.counter("weir_upload_objects_total", "Segment objects committed to the metadata log.");
    this.#uploadedBytes = metrics.counter("weir_upload_object_bytes_total", "Bytes of segment objects committed.");
    this.#payloadBytes = metrics.counter(
      "weir_upload_payload_bytes_total",
      "Bytes of record batches in committed segment objects, before Weir's compression.",
    );
    metrics.observedGauge(
      "weir_upload_waiting_bytes",
      "Bytes of record batches in the WAL whose upload has not started.",
      () => this.#dirtyBytes,
    );
    metrics.observedGauge("weir_upload_parts", "Objects being uploaded or waiting for upload or commit.", () => this.#partCount);
  }

  /** The total size of the objects that this uploader has recorded in the metadata log. */
  get committedBytes(): number {
    return this.#committedBytes;
  }

  /** An estimate of the bytes that still have to be sent to the bucket, after compression. */
  get backlogBytes(): number {
    return (this.#dirtyBytes + this.#unsentBytes) * this.#storedShare;
  }

  /** The number of `flush` calls that are still waiting for their upload. */
  get awaitedCount(): number {
    return this.#flushWaiters.length;
  }

  /** The number of groups that are not recorded yet. */
  get #groupCount(): number {
    return this.#queue.groupCount + this.#startedGroupCount;
  }

  get #partCount(): number {
    return this.#queue.length + this.#started.length;
  }

  /**
   * Notes that a batch of `bytes` was appended to a partition, or recovered for it, and starts an upload if one is due. This is on the hot
   * path.
   */
  noteAppend(log: StreamLog, bytes: number): void {
    log.dirtyBytes += bytes;
    this.#dirtyBytes += bytes;
    if (!log.isDirty) {
      log.isDirty = true;
      if (this.#dirty.push(log) === 1) this.#startTimer();
    }
    if (this.#isCutDeferred || this.#isCutWanted) return;
    if (this.#isCutDueForNetwork() || this.#isCutDueBySize()) this.#requestCut();
  }

  #isCutDueBySize(): boolean {
    if (this.#dirtyBytes < this.#delayedToBytes) return false;
    return (this.#dirtyBytes >= this.#options.uploadSizeBytes || this.#isEarlyCutDue()) && !this.#delayCut();
  }

  #startTimer(): void {
    const { clock, uploadIntervalMs } = this.#options;
    this.#timer?.cancel();
    this.#timer = clock.schedule(uploadIntervalMs, this.#onTimer);
    this.#dirtySinceMs = clock.monotonicMs();
  }

  /** Delays an upload that is due by size, if waiting for more records is worthwhile. Returns whether it was delayed. */
  #delayCut(): boolean {
    const { cutRoom: room, clock, uploadIntervalMs: intervalMs, uploadSizeBytes } = this.#options;
    if (room === undefined) return false;
    const largeBytes = findLargeBytes(uploadSizeBytes);
    // Estimate the data that waits for upload by how much the WAL has grown since the last upload began. That misses batches which were
    // recovered at start-up, so use the total size of the waiting batches if it is larger.
    const walBytes = Math.max((this.#wal.headLsn - this.#lastCutLsn) * WAL_BLOCK_BYTES, this.#dirtyBytes);
    const cut = { logs: this.#dirty, walBytes, ageMs: clock.monotonicMs() - this.#dirtySinceMs };
    if (!shouldDelayCut(cut, { room, intervalMs, largeBytes })) return false;
    this.#delayedToBytes = this.#dirtyBytes + largeBytes;
    return true;
  }

  /**
   * Returns whether an upload should begin early because the network is slow. Smaller uploads keep the data flowing, so that producers need
   * not wait for one large upload.
   */
  #isCutDueForNetwork(): boolean {
    const { bandwidth, clock } = this.#options;
    if (this.#partCount > 0 || this.backlogBytes < WINDOW_CUT_SHARE * bandwidth.uploads.window.bytes) return false;
    return clock.monotonicMs() - this.#lastCutMs >= EARLY_CUT.everyMs;
  }

  #isEarlyCutDue(): boolean {
    const { keepsTailShort, clock } = this.#options;
    if (keepsTailShort !== true || this.#partCount > 0) return false;
    if (this.#dirtyBytes < Math.max(EARLY_CUT.bytes, this.#dirty.length * EARLY_CUT.streamBytes)) return false;
    return clock.monotonicMs() - this.#lastCutMs >= EARLY_CUT.everyMs;
  }

  readonly #onTimer = (): void => {
    this.#timer = undefined;
    this.#requestCut();
  };

  /**
   * Schedules an upload to begin after this event-loop iteration. The upload saves a checkpoint of the producer state, and the delay lets
   * the caller of an append update that state first.
   */
  #requestCut(): void {
    if (this.#isCutDeferred) return;
    this.#isCutDeferred = true;
    this.#options.clock.defer(this.#onDeferred);
  }

  readonly #onDeferred = (): void => {
    this.#isCutDeferred = false;
    if (this.#stopped.signal.aborted) return;
    const { openingWait, clock, maxParallelUploads } = this.#options;
    const isOpening = openingWait.mustWait;
    this.#isCutWanted = isOpening || (this.#groupCount >= maxParallelUploads && !this.#isStepDue());
    if (!this.#isCutWanted) this.#cut(false);
    if (!isOpening) return;
    this.#timer?.cancel();
    this.#timer = clock.schedule(OPENING_POLL_MS, this.#onTimer);
  };

  /** Returns whether a cut is due although the earlier ones are stuck. The checkpoints of all waiting cuts are in memory, which limits them. */
  #isStepDue(): boolean {
    const { uploadSizeBytes } = this.#options;
    const stepBlocks = Math.min(STEP_SHARE * this.#wal.capacityBlocks, (GROUP_SHARE * uploadSizeBytes) / WAL_BLOCK_BYTES);
    // Very small batches fill the WAL faster than its end advances (`Wal.usedBlocks`).
    const grownBlocks = Math.max(this.#wal.headLsn - this.#lastCutLsn, this.#wal.usedBlocks - this.#lastCutUsedBlocks);
    return grownBlocks >= stepBlocks && this.#queue.checkpointBytes < uploadSizeBytes;
  }

  /**
   * Starts an upload if the WAL is full or more than half full, and no upload is running. It is called whenever the WAL has finished a
   * commit or changed its state, so that the WAL cannot fill up without an upload.
   */
  noteWalPressure(): void {
    const wal = this.#wal;
    const isFull = wal.state.kind === "full";
    if (this.#isCutWanted && this.#isStepDue()) this.#requestCut();
    if (this.#partCount > 0 || (!isFull && wal.usedBlocks * 2 <= wal.capacityBlocks)) return;
    const isWorthwhile = wal.headLsn - this.#lastCutLsn >= wal.capacityBlocks / 16;
    if (isFull ? wal.usedBlocks > 0 && this.#options.canAdvance() : isWorthwhile) this.#requestCut();
  }

  /**
   * Begins an upload of all batches that no earlier upload includes. `isForced` is true if a caller is waiting for this upload. With
   * `partial`, only some partitions are uploaded. With `movesPosition`, an object is written even if there are no batches, to tell the
   * metadata log how far the WAL is uploaded.
   */
  #cut(isForced: boolean, partial?: PartialFlush, movesPosition = false): void {
    noteWork("an upload");
    const options = this.#options;
    const logs = partial === undefined ? this.#dirty : this.#dirty.filter((log) => partial.logs.has(log));
    const totalBytes = partial === undefined ? this.#dirtyBytes : logs.reduce((sum, log) => sum + log.dirtyBytes, 0);
    this.#dirty = partial === undefined ? [] : this.#dirty.filter((log) => !partial.logs.has(log));
    this.#dirtyBytes -= totalBytes;
    assert(this.#dirty.length > 0 || this.#dirtyBytes === 0, "bytes wait for an upload without a stream", this.#dirtyBytes);
    this.#delayedToBytes = 0;
    const mustMove = partial === undefined && (movesPosition || this.#isPositionOwed || this.#wal.state.kind === "full");
    if (logs.length === 0 && !mustMove) return;
    if (this.#dirty.length === 0) {
      this.#timer?.cancel();
      this.#timer = undefined;
    }
    const runs = logs.map((log) => takeRun(log, isForced));
    const walCut = this.#wal.cut();
    walCut.durable.catch(() => undefined);
    assert(walCut.lsn >= this.#lastCutLsn, "a cut lies before the previous one", walCut.lsn, this.#lastCutLsn);
    if (partial === undefined) [this.#lastCutLsn, this.#lastCutUsedBlocks] = [walCut.lsn, this.#wal.usedBlocks];
    this.#lastCutMs = options.clock.monotonicMs();
    this.#cutCount += 1;
    const isUrgent = isForced || options.isUrgent === true;
    const advances = partial === undefined && options.canAdvance();
    const earlierSlot = this.#lastCutSlot;
    if (advances) this.#lastCutSlot = options.ranges.imageSlot ?? 0;
    const shared = { cutLsn: walCut.lsn, durable: walCut.durable, cutNumber: this.#cutCount };
    const inner = { ...shared, advances: false, isLastOfCut: false, proof: { slot: earlierSlot, endsCut: false }, onCommitting: undefined };
    // The flag `endsCut` goes into the object's key. It tells a backup that once this object is recorded in the metadata log, the whole
    // upload is.
    const proof = advances ? { slot: this.#lastCutSlot, endsCut: true } : inner.proof;
    const last = { ...shared, advances, isLastOfCut: true, proof, onCommitting: partial?.onCommitting };
    this.#unsentBytes += totalBytes;
    this.#isPositionOwed = false;
    if (hasLeftRing(runs, options)) this.#queue.addBacklog(runs, inner, last);
    else this.#queueByPartition(runs, totalBytes, isUrgent, { inner, last });
    this.#startUploads();
  }

  #queueByPartition(runs: readonly CutRun[], totalBytes: number, isUrgent: boolean, roles: Record<"inner" | "last", PartRole>): void {
    const { uploadSizeBytes } = this.#options;
    const isDivided = !isUrgent || totalBytes >= 2 * URGENT_PIECE_BYTES;
    const pieceBytes = isUrgent ? Math.min(URGENT_PIECE_BYTES, uploadSizeBytes) : this.#findPieceBytes(totalBytes);
    const plans = isDivided
      ? planDividedParts(runs, uploadSizeBytes, findLargeBytes(uploadSizeBytes), pieceBytes)
      : planParts(runs, totalBytes, uploadSizeBytes);
    // An upload also tells the metadata log how far the WAL is uploaded. For that, its last object must be recorded after all the others,
    // which costs an extra log entry. A small upload saves that entry. It records all its objects together, and leaves it to the next
    // upload to report the WAL position.
    const isSmall = !isUrgent && totalBytes < uploadSizeBytes && this.#wal.usedBlocks * 8 <= this.#wal.capacityBlocks;
    const groupedCount = isDivided ? plans.length - (isSmall ? 0 : 1) : 0;
    const isLastAlone = plans.length === 1 || groupedCount < plans.length;
    this.#isPositionOwed = roles.last.advances && !isLastAlone;
    if (this.#isPositionOwed) this.#startTimer();
    // An object in a group proves nothing to a backup, because the controller could accept it and reject another one.
    const last = isLastAlone ? roles.last : { ...roles.last, proof: roles.inner.proof };
    let groupBytes = 0;
    plans.forEach((plan, i) => {
      groupBytes += plan.payloadBytes;
      const isLastOfGroup = i >= groupedCount - 1 || groupBytes >= GROUP_SHARE * uploadSizeBytes;
      if (isLastOfGroup) groupBytes = 0;
      const isLight = isDivided && plans.length > 1 && plan.payloadBytes < DIVIDED_WEIGHT * uploadSizeBytes;
      const role = i === plans.length - 1 ? last : roles.inner;
      this.#queue.add({ ...role, plan, isLastOfGroup, weight: isLight ? DIVIDED_WEIGHT : 1, uploaded: undefined });
    });
  }

  /** If the rest of the next cut now follows the WAL's order, a group that has begun ends with the objects that it has. */
  #followWal(): void {
    const begun = this.#started.at(-1);
    if (!this.#queue.followWal() || begun === undefined || begun.isLastOfGroup) return;
    begun.isLastOfGroup = true;
    this.#startedGroupCount += 1;
  }

  /**
   * Returns a smaller object size for an upload if memory is short, and otherwise undefined. Memory can be short because a running merge
   * takes half of the shared budget. A smaller object is sent sooner and frees its memory sooner, so uploads keep their speed.
   */
  #findPieceBytes(cutBytes: number): number | undefined {
    const { budget, uploadSizeBytes } = this.#options;
    const freeCuts = (budget.capacityBytes - budget.usedBytes) / PartBuilder.memoryBytes(cutBytes);
    return freeCuts >= 1.5 ? undefined : uploadSizeBytes / (freeCuts >= 0.5 ? 2 : 4);
  }

  #startUploads(): void {
    const { maxParallelUploads } = this.#options;
    while (this.#uploadingWeight < maxParallelUploads && this.#startedGroupCount < 2 * maxParallelUploads) {
      this.#followWal();
      const part = this.#queue.take();
      if (part === undefined) break;
      this.#uploadingWeight += part.weight;
      if (part.isLastOfGroup) this.#startedGroupCount += 1;
      part.uploaded = this.#upload(part).finally(() => {
        this.#uploadingWeight -= part.weight;
        if (!this.#stopped.signal.aborted) this.#startUploads();
      });
      part.uploaded.catch(() => undefined);
      this.#started.push(part);
    }
    if (!this.#isCommitting && this.#started.length > 0) {
      this.#isCommitting = true;
      void this.#commitStarted();
    }
  }

  async #upload(part: Part): Promise<UploadedObject> {
    const { budget, builder, walRetry } = this.#options;
    const { signal } = this.#stopped;
    await part.durable;
    const { payloadBytes, largestBlockBytes } = part.plan;
    const lease = await budget.acquire(PartBuilder.memoryBytes(payloadBytes, largestBlockBytes), signal);
    try {
      let failures = 0;
      const mayRetry = (trouble: Trouble): boolean => {
        // If the WAL device stays unreadable, the WAL fails. Its remote replica has the same records, and a failover recovers them from
        // there. A reader thread that cannot start says nothing about the device, so that error is not counted.
        if (trouble.code !== "thread-not-started" && ++failures === MIRROR_READ_ATTEMPTS) this.#wal.sides?.fail(trouble);
        return true;
      };
      const { bytes, hasYielded, reuse } = await walRetry.run("reading the WAL for an upload", signal, mayRetry, () =>
        builder.build(part.plan, () => this.awaitedCount > 0),
      );
      const name = (key: string): string => (hasYielded ? yieldedKey(uploadKey(key, part.proof)) : uploadKey(key, part.proof));
      const object = { key: await this.#options.writer.write(bytes, "uploads", signal, name), sizeBytes: bytes.length };
      this.#unsentBytes -= payloadBytes;
      if (payloadBytes > 0) this.#storedShare = Math.min(1, bytes.length / payloadBytes);
      reuse();
      return object;
    } finally {
      lease.release();
    }
  }

  /** Records the uploaded objects in the metadata log, one group at a time and in WAL order. */
  async #commitStarted(): Promise<void> {
    try {
      while (this.#started.length > 0) {
        const group: UploadedPart[] = [];
        while (group.at(-1)?.part.isLastOfGroup !== true) {
          // The next object is already being uploaded, because each finished upload starts the next one. The only exception is when the
          // uploader was stopped.
          const part = this.#started[group.length];
          if (part === undefined) this.#stopped.signal.throwIfAborted();
          assert(part?.uploaded !== undefined, "the next part of a group has begun");
          group.push({ part, object: await part.uploaded, outcomes: undefined });
        }
        await this.#commit(group);
        this.#started.splice(0, group.length);
        this.#startedGroupCount -= 1;
        this.#afterCommit(group.at(-1)!.part);
      }
      this.#isCommitting = false;
    } catch (error) {
      this.#isCommitting = false;
      this.#fail(error);
    }
  }

  async #commit(group: readonly UploadedPart[]): Promise<void> {
    const options = this.#options;
    const last = group.at(-1)!.part;
    const reached = last.advances ? await last.durable : this.#reachedPosition;
    assert(reached.lsn >= this.#reachedPosition.lsn, "the WAL's committed position only rises");
    // `walCommitted` tells the metadata log how far the WAL is uploaded. Only an object that is submitted alone reports the new position.
    // Objects that are submitted together all report the old one, because the controller may reject one of them and accept the others.
    const walCommitted = group.length === 1 ? reached : this.#reachedPosition;
    this.#assertMayCommit(group, walCommitted);
    const uploadedMs = options.clock.latestWallMs();
    const send = async (each: UploadedPart): Promise<void> => {
      each.outcomes ??= await options.commits.commitObject(toCommit(each, this.#wal.walId, walCommitted, uploadedMs));
    };
    const canRepeat = (trouble: Trouble) => trouble.retryable;
    let { onCommitting } = last;
    await options.retry.run("committing segment objects", this.#stopped.signal, canRepeat, async () => {
      const answers = Promise.allSettled(group.map(send));
      onCommitting?.();
      onCommitting = undefined;
      for (const answer of await answers) if (answer.status === "rejected") throw answer.reason;
    });
    for (const { part, outcomes } of group) this.#applyOutcomes(part, outcomes!);
    this.#reachedPosition = reached;
    if (walCommitted.lsn > this.#committedPosition.lsn) this.#wal.trimTo(walCommitted);
    this.#committedPosition = walCommitted;
    for (const each of group) this.#count(each);
  }

  /**
   * Asserts that the WAL is really uploaded up to the position that is about to be reported. The controller cannot check that position, and
   * recovery never reads the WAL below it again.
   */
  #assertMayCommit(group: readonly UploadedPart[], { lsn }: WalPosition): void {
    const { cutNumber, cutLsn } = group.at(-1)!.part;
    const [uncut] = this.#dirty;
    assert(cutNumber === this.#committedCuts + 1, "cuts are committed out of order", cutNumber, this.#committedCuts);
    assert(lsn <= cutLsn, "the committed position passes its cut", lsn, cutLsn);
    assert(
      uncut === undefined || lsn <= uncut.index.lsn(uncut.cutSequence),
      "the committed position passes a batch that is in no cut",
      lsn,
    );
    assert(lsn === this.#committedPosition.lsn || this.#options.canAdvance(), "the committed position passes recovered records", lsn);
    for (const { part } of group) {
      for (const { log, endOffset } of part.plan.runs) {
        assert(endOffset <= log.durableEndOffset, "an object has records that are not released", log.key, endOffset);
      }
    }
  }

  #count({ part: { plan }, object }: UploadedPart): void {
    this.#uploadedObjects.add(1);
    this.#options.storeUsage?.noteUpload(
      object.sizeBytes,
      plan.runs.map(({ log, sizeBytes }) => ({ topicId: log.id.topicId, sizeBytes })),
    );
    this.#committedBytes += object.sizeBytes;
    this.#uploadedBytes.add(object.sizeBytes);
    this.#payloadBytes.add(plan.payloadBytes);
  }

  /**
   * Applies the controller's decision about each offset range of an uploaded object. A rejected range ("gone") frees its space in the WAL
   * just like an accepted one. That is safe, because the partition was either deleted or has a new leader. It can get a new leader only
   * after all its records, including these, were uploaded.
   */
  #applyOutcomes(part: Part, outcomes: readonly RangeOutcome[]): void {
    const { ranges } = this.#options;
    assert(outcomes.length === part.plan.runs.length, "a commit is answered range by range");
    part.plan.runs.forEach((run, i) => {
      const { log } = run;
      const isInObjects = ranges.getCommittedEnd(log.id) >= run.endOffset || ranges.getOwner(log.id) === undefined;
      assert(isInObjects, "the WAL gives up records that the metadata log lacks", log.key, run.endOffset);
      if (outcomes[i] === "accepted") log.advanceCommitted(run.endOffset);
      else {
        this.#options.logger.info(
          "upload.range-gone",
          `the upload of offsets [${run.baseOffset}, ${run.endOffset}) of partition ${log.key} was not committed: the partition was deleted or has moved`,
          { term: log.leaderEpoch },
        );
      }
      const count = run.endSequence - log.committedSequence;
      assert(count >= 0, "parts of a stream are committed in order");
      log.committedSequence = run.endSequence;
      log.cutBytes -= run.sizeBytes;
      this.#options.onCommitted(log, count);
    });
  }

  #afterCommit(part: Part): void {
    // When no object is pending, all counters must be back at 0. A counter that has drifted would permanently stop uploads or block
    // producers.
    const isSettled = this.#groupCount === 0 && this.#uploadingWeight === 0 && this.#unsentBytes + this.#queue.checkpointBytes === 0;
    assert(this.#partCount > 0 || isSettled, "uploads are counted without a part", this.#groupCount, this.#unsentBytes);
    if (part.isLastOfCut) this.#committedCuts = part.cutNumber;
    const isReached = (waiter: FlushWaiter) => waiter.cutNumber <= this.#committedCuts;
    const reached = this.#flushWaiters.filter(isReached);
    this.#flushWaiters = this.#flushWaiters.filter((waiter) => !isReached(waiter));
    for (const waiter of reached) waiter.resolve();
    if (this.#stopped.signal.aborted) return;
    this.#startUploads();
    if (this.#isCutWanted) this.#requestCut();
    else this.noteWalPressure();
  }

  /**
   * Uploads everything that was appended so far, and resolves once it is recorded in the metadata log. With `partial`, only those
   * partitions are uploaded. Rejects if `signal` aborts, or if the uploader is closed or has failed.
   */
  flush(signal?: AbortSignal, partial?: PartialFlush): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    if (this.#stopped.signal.aborted) return Promise.reject(storageClosed());
    if (signal?.aborted) return Promise.reject(signal.reason);
    this.#cut(true, partial);
    return this.#whenCommitted(signal);
  }

  /**
   * Uploads everything, and tells the metadata log that the WAL is uploaded up to its end. A plain `flush` may not do so: if all records
   * were already uploaded partition by partition, it writes nothing.
   */
  async commitPosition(): Promise<void> {
    await this.flush();
    if (this.#committedPosition.lsn === this.#wal.headLsn || !this.#options.canAdvance()) return;
    this.#cut(true, undefined, true);
    await this.#whenCommitted();
  }

  #whenCommitted(signal?: AbortSignal): Promise<void> {
    const cutNumber = this.#cutCount;
    if (this.#committedCuts >= cutNumber) return Promise.resolve();
    return abortableWait(signal, (resolve, reject) => {
      const waiter: FlushWaiter = { cutNumber, resolve, reject };
      this.#flushWaiters.push(waiter);
      return () => {
        this.#flushWaiters = this.#flushWaiters.filter((other) => other !== waiter);
      };
    });
  }

  #fail(error: unknown): void {
    const wasClosed = this.#stopped.signal.aborted;
    this.#stop(error);
    if (wasClosed) return;
    this.#failure = error;
    this.#options.logger.error("upload.failed", `WAL uploads have stopped: ${messageOf(error)}`);
    this.#options.onFailed(error);
  }

  #stop(reason: unknown): void {
    this.#stopped.abort(reason);
    this.#timer?.cancel();
    this.#timer = undefined;
    const waiters = this.#flushWaiters;
    this.#flushWaiters = [];
    for (const waiter of waiters) waiter.reject(reason);
  }

  /** Stops uploading, and waits until the running attempts have ended. Records that are not yet uploaded and recorded stay in the WAL. */
  async close(): Promise<void> {
    this.#stop(storageClosed());
    await Promise.allSettled(this.#started.map((part) => part.uploaded));
  }
}

function storageClosed(): Trouble {
  return nonRetryable("storage-closed", "storage is closed; records that are not uploaded yet stay in the WAL");
}
