/**
 * Detects that the volume of this broker's WAL is slow. It times all writes to the local device, including those for other brokers' WAL
 * replicas. Time spent on other machines is not included. In their responses to pings, brokers tell each other their write latency, and
 * whether their volume counts as slow.
 *
 * A write's *delay* is its latency minus an allowance for load. The allowance is the time that the volume needs for the bytes in flight, at
 * half its nominal throughput. For example, with 8 MB in flight on a volume of 125 MB/s, the allowance is 128 ms. A write of 100 ms then
 * shows only load. Moving a replica to another volume would not help, because the load would move with it.
 *
 * The volume is slow if, in 60 of the last 80 s, its median write delay was at least 20 ms and at least three times the latency of the
 * other brokers' volumes. If all volumes are slow, none counts as slow, so nothing moves. If their delay reaches 100 ms, each broker only
 * warns.
 *
 * While any volume looks slow, every broker makes small test writes to its own volume. That keeps an idle volume from being mistaken for a
 * fast one, and lets it serve as a reference.
 */
import type { Clock } from "../../base/clock.ts";
import { HoldDown } from "../../base/hold-down.ts";
import { type LoopTime, RELAPSE, wasLoopBusy } from "../../flow/saturation.ts";
import type { Processor } from "../../machine/processor.ts";
import type { VolumePulse } from "../../peer/peer-call.ts";
import type { HangWatch } from "../../storage/wal/hang-watch.ts";
import type { Logger, Metrics } from "../../telemetry/telemetry.ts";
import { MEDIAN_OF_A_PERIOD, WriteTimes } from "./write-times.ts";

export interface VolumeWatchOptions {
  readonly device: Pick<HangWatch, "onWritten">;
  /** The nominal throughput of the volume. */
  readonly bytesPerSecond: number;
  /** Returns the write times of the other brokers that respond. */
  readonly listOthers: () => readonly VolumePulse[];
  /** Begins one small write to the device. */
  readonly probe: () => void;
  readonly processor: Pick<Processor, "readBusyMs">;
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

export const SLOW_WRITE = { leastMs: 20, timesOthers: 3 };
/**
 * The volume counts as slow after `slow` slow samples among the last `window`. That ends after `quick` quick samples in a row. A sample
 * covers 2 s.
 */
const SAMPLES = { window: 40, slow: 30, quick: 5 };
/** A write that takes this long is slow on any kind of volume. */
const SLOW_FOR_ANY_MS = 100;
const ALLOWED_RATE_SHARE = 0.5;

export function declareSlowVolumeMetric(metrics: Metrics, isSlow: () => boolean): void {
  const help = "1 while the volume of this broker's WAL is much slower than those of the other brokers.";
  metrics.observedGauge("weir_wal_volume_slow", help, () => Number(isSlow()));
}

export class VolumeWatch {
  readonly #options: VolumeWatchOptions;
  readonly #times = new WriteTimes(MEDIAN_OF_A_PERIOD);
  readonly #delays = new WriteTimes(MEDIAN_OF_A_PERIOD);
  #onDelay: ((delayMs: number) => void) | undefined;
  #last: LoopTime;
  /** The median latency of writes to the volume, in the last sample of 2 s that had any. */
  #writeMs: number | undefined;
  /** Whether the volume was much slower than the other brokers' volumes in each recent sample, the newest last. */
  #samples: boolean[] = [];
  /**
   * For each recent sample, whether the volume's median write delay was at least `SLOW_FOR_ANY_MS`, regardless of the other brokers'
   * volumes.
   */
  #lateSamples: boolean[] = [];
  #quickCount = 0;
  /**
   * Set while the volume counts as slow, which it has since `sinceMs`. `writeMs` is its write latency in the last slow sample, and
   * `othersMs` is that of the other brokers' volumes at that time.
   */
  #verdict: { readonly writeMs: number; readonly othersMs: number; readonly sinceMs: number } | undefined;
  readonly #holdDown = new HoldDown({ firstHoldMs: 0, relapse: RELAPSE });

  constructor(options: VolumeWatchOptions) {
    const { device, bytesPerSecond, processor, clock, metrics } = options;
    this.#options = options;
    this.#last = { atMs: clock.monotonicMs(), busyMs: processor.readBusyMs() };
    device.onWritten((tookMs, inFlightBytes) => {
      const delayMs = tookMs - (1_000 * inFlightBytes) / (ALLOWED_RATE_SHARE * bytesPerSecond);
      this.#times.note(tookMs);
      this.#delays.note(delayMs);
      this.#onDelay?.(delayMs);
    });
    declareSlowVolumeMetric(metrics, () => this.isSlow);
  }

  get isSlow(): boolean {
    return this.#verdict !== undefined;
  }

  /**
   * The volume's write latency that this broker reports in pings, or undefined before the first write. While the volume is classed as slow,
   * its last slow sample is reported. The volume may be fast now only because other brokers have moved their WAL replicas off it. A fresh
   * sample would make them move those replicas straight back.
   */
  get pulse(): VolumePulse | undefined {
    if (this.#verdict !== undefined) return { writeMs: this.#verdict.writeMs, isSlow: true };
    return this.#writeMs === undefined ? undefined : { writeMs: this.#writeMs };
  }

  /** A warning if the volume is slow, for /readyz and `weir cluster`. */
  get warning(): string | undefined {
    if (this.#verdict === undefined) return this.#describeSharedSlowness();
    const { writeMs, othersMs } = this.#verdict;
    const figures = `a write took ${writeMs} ms, and ${othersMs} ms on other brokers`;
    if (this.#quickCount < SAMPLES.quick) return `the volume of this broker's WAL is slow: ${figures}; check or replace the volume`;
    const leftMinutes = Math.max(1, Math.ceil(this.#getHoldMs(this.#verdict.sinceMs) / 60_000));
    return `the volume of this broker's WAL was slow repeatedly: ${figures}; other brokers avoid it for ${leftMinutes} min more`;
  }

  /**
   * Sets the one listener that receives the delay of each write to the volume. The delay is the write's latency minus the time needed to
   * transfer the bytes that were in flight.
   */
  onDelay(listener: (delayMs: number) => void): void {
    this.#onDelay = listener;
  }

  /** Compares this volume's write latency with that of the other brokers, and decides whether it counts as slow. Call it every 2 s. */
  sample(): void {
    const { listOthers, probe, processor, clock } = this.#options;
    const now = { atMs: clock.monotonicMs(), busyMs: processor.readBusyMs() };
    // A sample does not count as slow if the event loop was busy, because a busy loop sees the end of a write late.
    const isBusy = wasLoopBusy(this.#last, now);
    this.#last = now;
    const [writeMs, delayMs] = [this.#times.endPeriod(), this.#delays.endPeriod()];
    this.#writeMs = writeMs ?? this.#writeMs;
    const othersMs = listOthers()
      .map((other) => other.writeMs)
      .sort((left, right) => left - right);
    if (this.isSlow || Math.max(this.#writeMs ?? 0, othersMs.at(-1) ?? 0) >= SLOW_WRITE.leastMs) probe();
    // With an even number of other brokers, take the lower median. So if two of three volumes are slow, both are compared with the good
    // one.
    const usualMs = othersMs[(othersMs.length - 1) >> 1];
    const isSlow = !isBusy && usualMs !== undefined && (delayMs ?? 0) >= Math.max(SLOW_WRITE.leastMs, SLOW_WRITE.timesOthers * usualMs);
    this.#samples = [...this.#samples.slice(1 - SAMPLES.window), isSlow];
    this.#lateSamples = [...this.#lateSamples.slice(1 - SAMPLES.window), !isBusy && (delayMs ?? 0) >= SLOW_FOR_ANY_MS];
    if (isSlow) this.#noteSlow({ writeMs: writeMs!, othersMs: usualMs }, now.atMs);
    // A volume that is classed as slow recovers only through samples whose writes were really fast. A sample does not count just because
    // load explains its latency, because it had no writes, or because the other volumes have become slow too.
    else if (writeMs !== undefined) this.#noteNotSlow(writeMs < SLOW_WRITE.leastMs || this.#isLike(writeMs, usualMs), now.atMs);
  }

  #describeSharedSlowness(): string | undefined {
    const late = this.#lateSamples;
    if (late.filter(Boolean).length < SAMPLES.slow || !late.slice(-SAMPLES.quick).includes(true)) return undefined;
    const remedy = "check the volumes' limits, and the status of the cloud";
    return `a write to the volume of this broker's WAL takes ${this.#writeMs} ms, and no other broker is known to be much quicker; ${remedy}`;
  }

  /**
   * Returns whether this volume is about as fast as the other brokers' volumes. The comparison uses their current latency, or their latency
   * when this volume was last found slow, whichever is lower.
   */
  #isLike(writeMs: number, usualMs: number | undefined): boolean {
    return writeMs < 2 * Math.min(usualMs ?? Number.POSITIVE_INFINITY, this.#verdict?.othersMs ?? 0);
  }

  #noteSlow(figures: { readonly writeMs: number; readonly othersMs: number }, nowMs: number): void {
    this.#quickCount = 0;
    if (this.#verdict !== undefined) {
      this.#verdict = { ...this.#verdict, ...figures };
      return;
    }
    if (this.#samples.filter(Boolean).length < SAMPLES.slow) return;
    this.#holdDown.expire(nowMs);
    this.#holdDown.begin();
    this.#verdict = { ...figures, sinceMs: nowMs };
    this.#options.logger.warn("wal.volume-slow", this.warning!, figures);
  }

  #noteNotSlow(isQuick: boolean, nowMs: number): void {
    this.#quickCount = isQuick ? this.#quickCount + 1 : 0;
    if (this.#verdict === undefined || this.#quickCount < SAMPLES.quick || this.#getHoldMs(this.#verdict.sinceMs) > 0) return;
    const slowMs = Math.round(nowMs - this.#verdict.sinceMs);
    this.#verdict = undefined;
    this.#samples = [];
    this.#holdDown.end(nowMs);
    this.#options.logger.info("wal.volume-quick", "the volume of this broker's WAL is as quick as the others again", { slowMs });
  }

  /**
   * Returns how much longer the volume must stay classed as slow, even if its writes are fast again. This minimum period grows each time
   * that the volume turns slow again.
   */
  #getHoldMs(sinceMs: number): number {
    return sinceMs + this.#holdDown.holdMs - this.#options.clock.monotonicMs();
  }
}
