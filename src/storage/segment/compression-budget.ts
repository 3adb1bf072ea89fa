/**
 * Decides how strongly uploads compress their blocks when CPU time is scarce. Compression gets the CPU time that everything else leaves,
 * minus a reserve. Unused time is saved up, to about what one object needs, because uploads come in bursts. When half of the saved time is
 * spent, zstd level 1 is used. When all is spent, blocks are stored uncompressed, and merging compresses them later.
 *
 * CPU usage is sampled only when a caller asks for a decision, so an idle broker runs no timer.
 */
import type { Clock } from "../../base/clock.ts";

/** Reports the number of available cores, the CPU time that was used, and the machine's idle time. `machine/processor.ts` implements it. */
export interface ProcessorTimes {
  readCores(): number;
  readUsedMs(): number;
  readIdleMs(): number;
}

export interface CompressionBudgetOptions {
  readonly clock: Clock;
  /** The source of CPU usage figures. If it is undefined, uploads always compress at the configured level, however busy the CPUs are. */
  readonly yieldsTo?: ProcessorTimes | undefined;
  /** The configured zstd level for segment objects. With 0, nothing is compressed. */
  readonly segmentZstdLevel: number;
  readonly uploadSizeBytes: number;
}

interface Sample {
  readonly atMs: number;
  readonly usedMs: number;
  readonly idleMs: number;
}

/**
 * The zstd level that uploads use when CPU time is scarce. zstd's negative levels would save a third of the time, but nearly double the
 * size. Their blocks also could not be recognized later, when merging recompresses weakly compressed blocks.
 */
const FAST_LEVEL = 1;
/** The shortest interval between two samples of CPU usage. It must be well above 10 ms, the step in which the kernel counts idle time. */
const SAMPLE_MS = 100;
/** The share of the cores that compression leaves idle for handling requests. The reserve is at most one core. */
const RESERVE_SHARE = 0.3;
/**
 * The CPU time, in cores, that the compression of uploads may always use, however busy the machine is. A broker with little to compress
 * would gain nothing by giving this time up to other processes.
 */
const MIN_CORES = 0.1;
/**
 * The most CPU time, in cores, that compression may use. It is one less than the four threads that compress uploads, because uploads would
 * fall behind if all four were always busy.
 */
const MAX_CORES = 3;
/**
 * Compression may save up unused CPU time for the next upload. This sets the limit, in milliseconds for each byte of the upload size: 6 ms
 * per MiB. That is about twice what zstd level 1 takes on a slow core.
 */
const SAVED_MS_PER_BYTE = 6 / (1024 * 1024);
const MIN_SAVED_MS = 200;
/**
 * The period of the moving average of idle cores. That average decides whether merging may compress blocks that uploads left uncompressed
 * (`hasRoom`).
 */
const ROOM_MS = 5_000;

export class CompressionBudget {
  readonly level: number;
  readonly #options: CompressionBudgetOptions;
  readonly #maxSavedMs: number;
  #savedMs: number;
  /** The CPU time that compression has used since CPU usage was last sampled. */
  #spentMs = 0;
  /** A moving average of the number of idle cores, minus the reserve for requests. It is negative if CPU time is scarce. */
  #roomCores = 0;
  #last: Sample | undefined;

  constructor(options: CompressionBudgetOptions) {
    this.#options = options;
    this.level = options.segmentZstdLevel;
    this.#maxSavedMs = Math.max(MIN_SAVED_MS, options.uploadSizeBytes * SAVED_MS_PER_BYTE);
    this.#savedMs = this.#maxSavedMs;
  }

  /** Returns the zstd level for the next blocks of an upload. With 0, they are stored uncompressed. */
  chooseLevel(): number {
    this.#sample();
    if (this.#savedMs > this.#maxSavedMs / 2) return this.level;
    return this.#savedMs > 0 ? Math.min(this.level, FAST_LEVEL) : 0;
  }

  /** Charges the budget for CPU time that the compression of an upload has used. */
  spend(cpuMs: number): void {
    if (this.#options.yieldsTo === undefined) return;
    this.#savedMs -= cpuMs;
    this.#spentMs += cpuMs;
  }

  /** Returns whether there is spare CPU time now to compress blocks that uploads have left uncompressed. */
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
    // The spare CPU capacity is the lower of two figures: the unused part of the process's CPU quota, and the machine's idle cores. Either
    // can run out while the other has not.
    const quotaLeft = cores - (now.usedMs - last.usedMs) / passedMs;
    // The kernel's counter of idle time can go backwards, so a negative difference counts as 0.
    const machineLeft = Math.max(now.idleMs - last.idleMs, 0) / passedMs;
    const roomCores = (Number.isNaN(machineLeft) ? quotaLeft : Math.min(quotaLeft, machineLeft)) - Math.min(1, RESERVE_SHARE * cores);
    const grantedCores = Math.min(Math.max(roomCores + this.#spentMs / passedMs, MIN_CORES), MAX_CORES);
    this.#savedMs = Math.min(this.#savedMs + grantedCores * passedMs, this.#maxSavedMs);
    this.#spentMs = 0;
    this.#roomCores += (roomCores - this.#roomCores) * Math.min(1, passedMs / ROOM_MS);
  }
}
