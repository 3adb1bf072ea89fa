/**
 * Decides how blocks are compressed when processors are scarce. Compression gets the processor time that everything else leaves, less a
 * reserve. Unused time is saved up for one object, because uploads come in bursts. When half of that is spent, zstd's level 1 is used. When
 * all is spent, blocks are stored as they are, and merging compresses them later.
 *
 * The processors are read only when somebody asks, so an idle broker runs no timer.
 */
import type { Clock } from "../../base/clock.ts";

/** As in `machine/processor.ts`. */
export interface ProcessorTimes {
  readCores(): number;
  readUsedMs(): number;
  readIdleMs(): number;
}

export interface CompressionBudgetOptions {
  readonly clock: Clock;
  /** Undefined: compression never yields. */
  readonly yieldsTo?: ProcessorTimes | undefined;
  /** 0: nothing is compressed. */
  readonly segmentZstdLevel: number;
  readonly uploadSizeBytes: number;
}

interface Sample {
  readonly atMs: number;
  readonly usedMs: number;
  readonly idleMs: number;
}

/** zstd's negative levels save a third of the time and nearly double the bytes. Merging could not recognize their blocks either. */
const FAST_LEVEL = 1;
/** The kernel counts idle time in steps of 10 ms. */
const SAMPLE_MS = 100;
/** Left idle for requests: this share of the cores, and one core at most. */
const RESERVE_SHARE = 0.3;
/** Always granted. A broker with little to compress gains nothing by yielding to a busy neighbour. */
const MIN_CORES = 0.1;
/** Uploads compress on four threads. If they needed all of them, they would fall behind. */
const MAX_CORES = 3;
/** About twice what level 1 takes on a slow core. */
const SAVED_MS_PER_BYTE = 6 / (1024 * 1024);
const MIN_SAVED_MS = 200;
/** `hasRoom` is an average over about this time. */
const ROOM_MS = 5_000;

export class CompressionBudget {
  readonly level: number;
  readonly #options: CompressionBudgetOptions;
  readonly #maxSavedMs: number;
  #savedMs: number;
  /** Since the last sample. */
  #spentMs = 0;
  /** Idle cores beyond the reserve. */
  #roomCores = 0;
  #last: Sample | undefined;

  constructor(options: CompressionBudgetOptions) {
    this.#options = options;
    this.level = options.segmentZstdLevel;
    this.#maxSavedMs = Math.max(MIN_SAVED_MS, options.uploadSizeBytes * SAVED_MS_PER_BYTE);
    this.#savedMs = this.#maxSavedMs;
  }

  /** For the next blocks of an upload. 0: they are stored as they are. */
  chooseLevel(): number {
    this.#sample();
    if (this.#savedMs > this.#maxSavedMs / 2) return this.level;
    return this.#savedMs > 0 ? Math.min(this.level, FAST_LEVEL) : 0;
  }

  /** Compression for an upload has taken this processor time. */
  spend(cpuMs: number): void {
    if (this.#options.yieldsTo === undefined) return;
    this.#savedMs -= cpuMs;
    this.#spentMs += cpuMs;
  }

  /** Whether blocks that uploads have left uncompressed can be compressed now. */
  hasRoom(): boolean {
    return this.chooseLevel() > 0 && this.#roomCores >= 0;
  }

  #sample(): void {
    const { clock, yieldsTo: processor } = this.#options;
    const last = this.#last;
    const atMs = clock.monotonicMs();
    if (processor === undefined || (last !== undefined && atMs - last.atMs < SAMPLE_MS)) return;
    const now = { atMs, usedMs: processor.readUsedMs(), idleMs: processor.readIdleMs() };
    this.#last = now;
    if (last === undefined) return;
    const passedMs = atMs - last.atMs;
    const cores = processor.readCores();
    // A quota can be used up on an idle machine, and neighbours can use up the machine.
    const quotaLeft = cores - (now.usedMs - last.usedMs) / passedMs;
    // The kernel's count of idle time can step back.
    const machineLeft = Math.max(now.idleMs - last.idleMs, 0) / passedMs;
    const roomCores = (Number.isNaN(machineLeft) ? quotaLeft : Math.min(quotaLeft, machineLeft)) - Math.min(1, RESERVE_SHARE * cores);
    const grantedCores = Math.min(Math.max(roomCores + this.#spentMs / passedMs, MIN_CORES), MAX_CORES);
    this.#savedMs = Math.min(this.#savedMs + grantedCores * passedMs, this.#maxSavedMs);
    this.#spentMs = 0;
    this.#roomCores += (roomCores - this.#roomCores) * Math.min(1, passedMs / ROOM_MS);
  }
}
