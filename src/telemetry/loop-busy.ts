/**
 * Measures how busy the event loop is: the fraction of the last 10 to 15 s in which its thread ran or waited for a core. For example, a
 * loop that uses up a CPU quota of half a core is 100 % busy. The kernel measures that time, so it adds no work to the event loop.
 */
import { type PeriodicOptions, PeriodicTasks } from "../base/periodic.ts";
import type { Metrics } from "./telemetry.ts";

export interface LoopBusyOptions extends PeriodicOptions {
  /** Reads the total time in which the event loop's thread has run or waited for a core. See `Processor` in `machine/processor.ts`. */
  readonly processor: { readBusyMs(): number };
  readonly metrics: Metrics;
}

const SAMPLE_EVERY_MS = 5_000;
const KEPT_SAMPLES = 3;

export class LoopBusy {
  readonly #options: LoopBusyOptions;
  readonly #tasks: PeriodicTasks;
  /** The latest readings of the busy time, oldest first. */
  readonly #samples: { readonly atMs: number; readonly busyMs: number }[] = [];

  constructor(options: LoopBusyOptions) {
    this.#options = options;
    this.#tasks = new PeriodicTasks(options);
    const help =
      "Share of the last 10 to 15 s in which the event loop ran or waited for a core, from 0 to 1. Kafka reports the idle share instead. Absent if the kernel does not report it.";
    options.metrics.observedSeries("weir_event_loop_busy_ratio", help, [], () => {
      const value = this.readShare();
      return value === undefined ? [] : [{ labels: {}, value }];
    });
  }

  start(): void {
    const { clock, processor } = this.#options;
    this.#tasks.nowAndEvery(SAMPLE_EVERY_MS, () => {
      if (this.#samples.push({ atMs: clock.monotonicMs(), busyMs: processor.readBusyMs() }) > KEPT_SAMPLES) this.#samples.shift();
    });
  }

  /**
   * Returns the fraction of recent time in which the event loop was busy, from 0 to 1. Returns undefined if the kernel does not report it,
   * or if no time has passed since `start` was called.
   */
  readShare(): number | undefined {
    const { clock, processor } = this.#options;
    const [oldest] = this.#samples;
    if (oldest === undefined) return undefined;
    const share = (processor.readBusyMs() - oldest.busyMs) / (clock.monotonicMs() - oldest.atMs);
    // The kernel updates the thread's busy time only in steps, so `share` can be a little above 1.
    return Number.isFinite(share) ? Math.min(1, Math.round(share * 1_000) / 1_000) : undefined;
  }

  close(): void {
    this.#tasks.close();
  }
}
