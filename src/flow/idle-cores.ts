/**
 * Finds out whether more brokers on this machine would relieve a saturated event loop, and advises the settings that start them. The
 * machine's CPU times and cores are divided among its brokers, and all numbers here are this broker's part (`machine/processor.ts`).
 */
import type { Clock } from "../base/clock.ts";

export interface IdleCoresOptions {
  readonly processor: { readCores(): number; readUsedMs(): number; readIdleMs(): number };
  readonly clock: Pick<Clock, "monotonicMs">;
  /** The value of `machine.brokers`. */
  readonly brokerCount: number;
  /** True if the WAL is on a block device, which brokers cannot share. */
  readonly needsDevices: boolean;
}

/** The default of `broker.cores`. */
const CORES_PER_BROKER = 2;
/**
 * If a broker's event loop is busy but its process uses fewer cores than this, the loop is waiting for CPU time. More brokers would only
 * wait too.
 */
const LEAST_USED_CORES = 0.8;

export class IdleCores {
  readonly #options: IdleCoresOptions;
  #last: { readonly atMs: number; readonly usedMs: number; readonly idleMs: number } | undefined;
  /** The number of the machine's cores that were idle between the last two samples, and that its brokers may use. */
  #idleCount = 0;

  constructor(options: IdleCoresOptions) {
    this.#options = options;
  }

  /**
   * The advice to run more brokers on this machine. It is defined only if a core was idle while the event loop was last busy, and if the
   * advised settings would in fact start more brokers.
   */
  get advice(): string | undefined {
    // The count is NaN if the kernel does not report idle time.
    if (!(this.#idleCount >= 1)) return undefined;
    const needs = `each needs 1 GiB of memory${this.#options.needsDevices ? " and a device of its own in `wal`" : ""}`;
    const idle = this.#idleCount === 1 ? "1 core is idle" : `${this.#idleCount} cores are idle`;
    return `${idle}, so set brokers=auto to run more brokers on this machine (${needs})`;
  }

  /** Measures how many CPU cores of the machine are idle. It reads the kernel's counters only while the event loop is busy. */
  sample(isLoopBusy: boolean): void {
    const { processor, clock, brokerCount } = this.#options;
    const last = this.#last;
    const now = isLoopBusy ? { atMs: clock.monotonicMs(), usedMs: processor.readUsedMs(), idleMs: processor.readIdleMs() } : undefined;
    this.#last = now;
    if (last === undefined || now === undefined) return;
    const tookMs = now.atMs - last.atMs;
    const [used, idle, cores] = [(now.usedMs - last.usedMs) / tookMs, (now.idleMs - last.idleMs) / tookMs, processor.readCores()];
    const wouldHelp = used >= LEAST_USED_CORES && Math.round(cores * brokerCount) >= (brokerCount + 1) * CORES_PER_BROKER;
    // Count only the idle cores within this process's CPU quota, because the machine may have more that it is not allowed to use.
    this.#idleCount = wouldHelp ? Math.floor(Math.min(idle, cores - used) * brokerCount) : 0;
  }
}
