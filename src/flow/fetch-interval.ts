/**
 * Enforces a minimum interval between fetch responses to consumers that are up to date, while the event loop is busy. A response costs
 * about the same with one batch as with ten, so fewer and larger responses leave more of the loop for records.
 *
 * The interval rises by 5 ms after each sample in which the loop was 90 % busy, up to 20 ms. It falls by 5 ms for each sample below 85 %.
 * It counts from a consumer's last response with records. So a consumer is never delayed if it lags, takes longer than the interval to
 * fetch again, or has waited for a rare record.
 *
 * Samples are taken when responses are made, so an idle broker has no timer. `saturation.ts` measures the same busy share, but takes 20 s
 * to react, which is too slow here.
 */
import type { Clock } from "../base/clock.ts";
import type { Metrics } from "../telemetry/telemetry.ts";
import { type LoopTime, wasLoopBusy } from "./saturation.ts";

/**
 * The shortest time over which the event loop's busy share is measured. The kernel updates its count of the busy time every few
 * milliseconds, so a shorter sample would be inexact.
 */
export const SAMPLE_MS = 250;
const STEP_MS = 5;
const MAX_INTERVAL_MS = 20;
const CALM_SHARE = 0.85;

export interface FetchIntervalOptions {
  readonly clock: Pick<Clock, "monotonicMs">;
  /** Reports how long the event loop has been busy in total (`machine/processor.ts`). If that is NaN, no fetch is delayed. */
  readonly processor: { readBusyMs(): number };
  readonly metrics: Metrics;
}

export class FetchInterval {
  readonly #options: FetchIntervalOptions;
  /** The earliest time of each consumer's next response. */
  readonly #dueMs = new WeakMap<object, number>();
  #last: LoopTime;
  #intervalMs = 0;

  constructor(options: FetchIntervalOptions) {
    this.#options = options;
    this.#last = { atMs: options.clock.monotonicMs(), busyMs: options.processor.readBusyMs() };
    const help = "Least time between two responses to a consumer that is up to date. It is 0 unless the event loop is busy.";
    options.metrics.observedGauge("weir_fetch_interval_seconds", help, () => this.#readIntervalMs(options.clock.monotonicMs()) / 1000);
  }

  /** Notes that the consumer is up to date: it was just sent records up to the end of all its partitions. */
  noteUpToDate(consumer: object): void {
    const nowMs = this.#options.clock.monotonicMs();
    const intervalMs = this.#readIntervalMs(nowMs);
    if (intervalMs > 0) this.#dueMs.set(consumer, nowMs + intervalMs);
  }

  /** Returns how long the consumer's next fetch waits before it reads. */
  getPauseMs(consumer: object): number {
    if (this.#intervalMs === 0) return 0;
    return Math.max(0, (this.#dueMs.get(consumer) ?? 0) - this.#options.clock.monotonicMs());
  }

  #readIntervalMs(nowMs: number): number {
    const last = this.#last;
    const elapsedMs = nowMs - last.atMs;
    if (elapsedMs < SAMPLE_MS) return this.#intervalMs;
    const now = { atMs: nowMs, busyMs: this.#options.processor.readBusyMs() };
    this.#last = now;
    const isLoaded = now.busyMs - last.busyMs >= CALM_SHARE * elapsedMs;
    if (wasLoopBusy(last, now)) this.#intervalMs = Math.min(this.#intervalMs + STEP_MS, MAX_INTERVAL_MS);
    else if (!isLoaded) this.#intervalMs = Math.max(this.#intervalMs - STEP_MS * Math.floor(elapsedMs / SAMPLE_MS), 0);
    return this.#intervalMs;
  }
}
