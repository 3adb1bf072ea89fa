/**
 * Measures the pauses of the event loop. A pause lasts from the first named work of an iteration to that iteration's end, because no socket
 * is read meanwhile. A long pause is logged with the name of the work that took the largest part of it. No timer wakes the loop for this.
 *
 * The time of a garbage collection is attributed to the work that it interrupts.
 */
import type { Clock } from "../base/clock.ts";
import type { Histogram, Logger, Metrics } from "./telemetry.ts";

export interface LoopPausesOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
  /** Processor time of the event loop's thread. */
  readonly readCpuMs: () => number;
}

const BUCKETS_SECONDS = [0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 5];
const DEBUG_FROM_MS = 5;
/**
 * A pause of the event loop is logged at the level info if the loop's thread has used at least this much CPU time in it. A pause with less
 * CPU time is short, or was caused by the machine and not by the broker's work. It is recorded in the histogram, and logged only at the
 * level debug.
 */
const LOGGED_FROM_MS = 100;

/**
 * Reading the CPU time takes a system call, so a short iteration reads it only if the last reading is this old. A long pause can then be
 * charged with this much CPU time of earlier iterations.
 */
const CPU_READ_EVERY_MS = 20;

export class LoopPauses {
  readonly #options: LoopPausesOptions;
  readonly #pauses: Histogram;
  /** When the first work of this iteration began, or undefined if there was none. */
  #beganMs: number | undefined;
  #cpuMs = 0;
  #cpuReadMs = Number.NEGATIVE_INFINITY;
  #work = "";
  #workSinceMs = 0;
  /** The name of the piece of work that has run longest in this iteration. A logged pause is attributed to it. */
  #longestWork = "";
  #longestMs = 0;

  constructor(options: LoopPausesOptions) {
    this.#options = options;
    this.#pauses = options.metrics.histogram(
      "weir_event_loop_pause_seconds",
      "Duration of each iteration of the event loop that has work. Requests that arrive meanwhile wait for its end.",
      BUCKETS_SECONDS,
    );
  }

  /** Records that the event loop begins the named piece of work. Register it with `listenToWork`. */
  readonly noteWork = (work: string): void => {
    const nowMs = this.#options.clock.monotonicMs();
    if (this.#beganMs === undefined) this.#begin(nowMs);
    else this.#endWork(nowMs);
    this.#work = work;
    this.#workSinceMs = nowMs;
  };

  #endWork(nowMs: number): void {
    if (nowMs - this.#workSinceMs <= this.#longestMs) return;
    this.#longestMs = nowMs - this.#workSinceMs;
    this.#longestWork = this.#work;
  }

  #begin(nowMs: number): void {
    this.#beganMs = nowMs;
    this.#longestMs = 0;
    if (nowMs - this.#cpuReadMs >= CPU_READ_EVERY_MS) {
      this.#cpuMs = this.#options.readCpuMs();
      this.#cpuReadMs = nowMs;
    }
    this.#options.clock.defer(this.#end);
  }

  readonly #end = (): void => {
    const { clock, logger, readCpuMs } = this.#options;
    const nowMs = clock.monotonicMs();
    const pauseMs = nowMs - this.#beganMs!;
    this.#beganMs = undefined;
    this.#pauses.observe(pauseMs / 1_000);
    if (pauseMs < DEBUG_FROM_MS) return;
    this.#endWork(nowMs);
    const usedMs = Math.min(pauseMs, readCpuMs() - this.#cpuMs);
    const [work, workMs] = [this.#longestWork, Math.round(this.#longestMs)];
    const fields = { pauseMs: Math.round(pauseMs), cpuMs: Math.round(usedMs), work, workMs };
    if (usedMs >= LOGGED_FROM_MS) logger.info("loop.paused", `the event loop was blocked, mostly by ${work}`, fields);
    else logger.debug("loop.paused", `the event loop was blocked for ${fields.pauseMs} ms, mostly by ${work}`, fields);
  };
}
