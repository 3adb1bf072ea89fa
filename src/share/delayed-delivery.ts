/**
 * Delayed delivery in a share-partition. It reads ahead in the log, holds back the records whose delivery time has not come, and makes them
 * available on time. When the limit of held-back or in-flight records is reached, it stops reading ahead. So records may be delivered late,
 * but never early.
 */
import { messageOf } from "../base/trouble.ts";
import type { Timer, TimerQueue } from "../coordinator/timer-queue.ts";
import type { Batch, BatchReader } from "./batch-reader.ts";
import type { DeferredRecords } from "./deferred-records.ts";
import { readDueTimes } from "./deliver-at.ts";
import { MAX_LOADED_BYTES } from "./loaded-memory.ts";
import type { ShareParts } from "./share-parts.ts";
import type { Window } from "./window.ts";

/** Delayed delivery reads ahead in the log. It yields to other requests after this many records or bytes. */
const STRETCH = { records: 4_096, bytes: 2 * 1024 * 1024 };
/**
 * Delayed delivery reads the delivery times of a batch only if the limit on held-back records leaves room for all its remaining records, or
 * for at least this many. Otherwise a large batch would be decompressed again and again, for a few records each time.
 */
const MIN_ROOM = 1_024;
/**
 * The longest interval between two checks for due records. Polling is needed because the wall clock can jump, and because another
 * share-partition can free room for deferred records.
 */
const CHECK_INTERVAL_MS = 250;
const PRELOAD = { aheadMs: 1_000, records: 4_096, bytes: MAX_LOADED_BYTES / 4, atOnce: 8 };

export interface DelayedDeliveryOptions {
  readonly parts: Pick<ShareParts, "clock" | "decompress" | "onBug">;
  readonly timers: TimerQueue;
  readonly window: Window;
  readonly deferred: DeferredRecords;
  readonly batches: BatchReader;
  readonly signal: AbortSignal;
  /** Starts loading the unread batch with this offset, which is needed and is not in memory. */
  load(offset: number): void;
  /** Asks the share-partition to call `advance` and to serve its members. */
  wake(): void;
  onMalformed(records: number, reason?: string): void;
}

export class DelayedDelivery {
  readonly #options: DelayedDeliveryOptions;
  readonly #timer: Timer;
  #isPaused = false;
  #nextPreloadMs = 0;

  constructor(options: DelayedDeliveryOptions) {
    this.#options = options;
    this.#timer = options.timers.create(options.wake);
  }

  advance(): void {
    const { window, deferred, parts } = this.#options;
    const wallMs = parts.clock.earliestWallMs();
    window.admitDue(wallMs);
    if (!this.#isPaused) this.#readAhead(wallMs);
    this.#timer.start(window.hasRoom ? Math.min(deferred.nextDueMs - wallMs, CHECK_INTERVAL_MS) : CHECK_INTERVAL_MS);
    if (parts.clock.monotonicMs() >= this.#nextPreloadMs) this.#preload(wallMs).catch(parts.onBug);
  }

  close(): void {
    this.#timer.cancel();
  }

  #readAhead(wallMs: number): void {
    const { window, batches, deferred, parts } = this.#options;
    const { endOffset } = batches;
    for (let records = 0, bytes = 0; window.nextUnread < endOffset && window.hasRoom;) {
      if (records >= STRETCH.records || bytes >= STRETCH.bytes) {
        this.#isPaused = true;
        parts.clock.defer(() => {
          this.#isPaused = false;
          this.#options.wake();
        });
        return;
      }
      const offset = window.nextUnread;
      const batch = batches.tryGet(offset);
      if (batch === undefined) {
        if (deferred.room > 0) this.#options.load(offset);
        return;
      }
      const fits = batch.bytes === undefined || deferred.room >= Math.min(batch.lastOffset - offset + 1, MIN_ROOM);
      if (fits) records += this.#sort(batch, wallMs);
      bytes += batch.bytes?.sizeBytes ?? 0;
      batch.bytes?.release();
      if (!fits) return;
    }
  }

  /**
   * Reads the due times of a batch's records, and defers each record or makes it available. Returns a measure of the work done, in records.
   */
  #sort({ bytes, baseOffset, lastOffset }: Batch, wallMs: number): number {
    const { window, deferred, parts, onMalformed } = this.#options;
    if (bytes === undefined) {
      window.pass(window.nextUnread, Math.min(window.lastUnread, lastOffset));
      return 1;
    }
    let times: ReadonlyMap<number, number> | undefined;
    try {
      times = readDueTimes(bytes, parts.decompress);
    } catch (error) {
      onMalformed(lastOffset - window.nextUnread + 1, messageOf(error));
    }
    while (window.nextUnread <= lastOffset && deferred.room > 0) {
      const dueMs = times?.get(window.nextUnread) ?? 0;
      if (Number.isNaN(dueMs)) onMalformed(1);
      window.schedule(dueMs || 0, wallMs);
    }
    return lastOffset - baseOffset + 1;
  }

  /**
   * Loads batches into memory ahead of time, so that their records can be delivered on time. It loads those whose records are available now
   * or will be due soon.
   */
  async #preload(wallMs: number): Promise<void> {
    const { window, deferred, batches, signal, parts } = this.#options;
    this.#nextPreloadMs = Number.POSITIVE_INFINITY;
    const available = window.listAvailable().map(({ firstOffset }) => firstOffset);
    const soon = deferred.listDueBy(wallMs + PRELOAD.aheadMs, PRELOAD.records).map(({ offset }) => offset);
    const offsets = [...available, ...soon].reverse();
    let loadedBytes = 0;
    const work = async (): Promise<void> => {
      while (offsets.length > 0 && loadedBytes < PRELOAD.bytes && !signal.aborted) {
        const offset = offsets.pop()!;
        if (offset < window.startOffset || offset >= batches.endOffset) continue;
        const batch = batches.tryGet(offset);
        batch?.bytes?.release();
        if (batch !== undefined) continue;
        // A failed read ends the preloading, and is not reported here. The batch is read again when it is delivered, and a failure is
        // reported then.
        const bytes = await batches.load(offset, 0, signal).catch(() => PRELOAD.bytes);
        loadedBytes += bytes;
      }
    };
    await Promise.all(Array.from({ length: PRELOAD.atOnce }, work));
    this.#nextPreloadMs = parts.clock.monotonicMs() + CHECK_INTERVAL_MS;
  }
}
