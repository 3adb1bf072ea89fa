/** Limits the batches that all share-partitions of a broker have loaded. Batches that are unused for a few seconds are evicted. */
import type { Timer, TimerQueue } from "../coordinator/timer-queue.ts";

export const MAX_LOADED_BYTES = 64 * 1024 * 1024;
/** The bookkeeping overhead in bytes for the batches of one log read. It is counted in addition to their size. */
const RUN_BYTES = 256;
const SWEEP_MS = 2_000;

export interface LoadedRun {
  readonly sizeBytes: number;
  /** True if these loaded batches were used since the last periodic check for unused ones. */
  isUsed: boolean;
  /** Tells the reader that has loaded these batches to drop its reference to them. */
  evict(): void;
}

export class LoadedMemory {
  /** The batches that are in memory, grouped by the log read that loaded them, oldest first. */
  readonly #runs = new Set<LoadedRun>();
  readonly #sweep: Timer;
  #bytes = 0;

  constructor(timers: TimerQueue) {
    this.#sweep = timers.create(() => {
      for (const run of this.#runs) {
        if (!run.isUsed) this.#evict(run);
        run.isUsed = false;
      }
      if (this.#runs.size > 0) this.#sweep.start(SWEEP_MS);
    });
  }

  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Registers newly loaded batches, and evicts the oldest ones while the total exceeds MAX_LOADED_BYTES. The new batches are always kept.
   */
  add(run: LoadedRun): void {
    this.#bytes += run.sizeBytes + RUN_BYTES;
    for (const old of this.#runs) {
      if (this.#bytes <= MAX_LOADED_BYTES) break;
      this.#evict(old);
    }
    this.#runs.add(run);
    if (!this.#sweep.isStarted) this.#sweep.start(SWEEP_MS);
  }

  touch(run: LoadedRun): void {
    run.isUsed = true;
  }

  remove(run: LoadedRun): void {
    if (this.#runs.delete(run)) this.#bytes -= run.sizeBytes + RUN_BYTES;
  }

  #evict(run: LoadedRun): void {
    this.remove(run);
    run.evict();
  }
}
