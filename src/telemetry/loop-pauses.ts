/**
 * Measures the pauses of the event loop. While the loop has work, a timer repeats, and its delay is the pause. A long pause is logged with
 * the name of the work that took the largest part of it. An idle broker runs no timer.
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

const SAMPLE_MS = 5;
const BUCKETS_SECONDS = [0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 5];
const DEBUG_FROM_MS = 5;
/**
 * A pause of the event loop is logged at the level info if the loop's thread has used at least this much CPU time in it. A pause with less
 * CPU time is short, or was caused by the machine and not by the broker's work. It is recorded in the histogram, and logged only at the
 * level debug.
 */
const LOGGED_FROM_MS = 100;

export class LoopPauses {
  readonly #options: LoopPausesOptions;
  readonly #pauses: Histogram;
  /** The monotonic time at which the sampling timer is due, or undefined if it does not run. How late it fires is the measured pause. */
  #dueMs: number | undefined;
  #cpuMs = 0;
  /**
   * True if the event loop has begun new work since the sampling timer was set. If not, the broker is idle, and the timer is not set again.
   */
  #isBusy = false;
  #work = "";
  #workSinceMs = 0;
  /** The name of the piece of work that has run longest since the sampling timer was set. A logged pause is attributed to it. */
  #longestWork = "";
  #longestMs = 0;

  constructor(options: LoopPausesOptions) {
    this.#options = options;
    this.#pauses = options.metrics.histogram(
      "weir_event_loop_pause_seconds",
      "Event loop delay, which also delays requests. It is sampled every 5 ms while the broker has work.",
      BUCKETS_SECONDS,
    );
  }

  /** Records that the event loop begins the named piece of work, and starts the timer if none runs. Register it with `listenToWork`. */
  readonly noteWork = (work: string): void => {
    const nowMs = this.#options.clock.monotonicMs();
    if (this.#dueMs === undefined) this.#setTimer(nowMs, this.#options.readCpuMs());
    else {
      this.#endWork(nowMs);
      this.#isBusy = true;
    }
    this.#work = work;
  };

  #endWork(nowMs: number): void {
    if (nowMs - this.#workSinceMs > this.#longestMs) {
      this.#longestMs = nowMs - this.#workSinceMs;
      this.#longestWork = this.#work;
    }
    this.#workSinceMs = nowMs;
  }

  #setTimer(nowMs: number, cpuMs: number): void {
    this.#dueMs = nowMs + SAMPLE_MS;
    this.#cpuMs = cpuMs;
    this.#isBusy = false;
    this.#work = "other";
    this.#workSinceMs = nowMs;
    this.#longestMs = 0;
    this.#options.clock.schedule(SAMPLE_MS, this.#sample);
  }

  readonly #sample = (): void => {
    const { clock, logger, readCpuMs } = this.#options;
    const [nowMs, cpuMs] = [clock.monotonicMs(), readCpuMs()];
    const pauseMs = Math.max(0, nowMs - this.#dueMs!);
    this.#endWork(nowMs);
    this.#pauses.observe(pauseMs / 1_000);
    if (pauseMs >= DEBUG_FROM_MS) {
      const usedMs = cpuMs - this.#cpuMs;
      const [work, workMs] = [this.#longestWork, Math.round(this.#longestMs)];
      const fields = { pauseMs: Math.round(pauseMs), cpuMs: Math.round(usedMs), work, workMs };
      if (usedMs >= LOGGED_FROM_MS) logger.info("loop.paused", `the event loop was blocked, mostly by ${work}`, fields);
      else logger.debug("loop.paused", `the event loop was blocked for ${fields.pauseMs} ms, mostly by ${work}`, fields);
    }
    if (this.#isBusy) this.#setTimer(nowMs, cpuMs);
    else this.#dueMs = undefined;
  };
}
