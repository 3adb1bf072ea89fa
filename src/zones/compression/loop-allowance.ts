/**
 * Limits what compression takes of the event loop, where it delays acknowledgements. A piece that gets no turn is sent raw. All streams of a
 * broker share one allowance.
 */
import type { Clock } from "../../base/clock.ts";
import { payUntilMs } from "../../base/rates/paid-until.ts";
import { type LoopTime, wasLoopBusy } from "../../flow/saturation.ts";

export interface LoopAllowanceOptions {
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly processor: { readBusyMs(): number };
}

/** Compressing this much blocks the event loop for about a millisecond. */
const BURST_BYTES = 256 * 1024;
/**
 * At the usual rate, compression takes about a third of the event loop. At the rate of a busy loop it takes a few percent, which would not
 * relieve that loop.
 */
const BYTES_PER_MS = { usual: 80_000, busy: 4_000 };
const SAMPLE_MS = 1_000;

export class LoopAllowance {
  readonly #options: LoopAllowanceOptions;
  #paidMs = Number.NEGATIVE_INFINITY;
  #sampled: LoopTime | undefined;
  #bytesPerMs = BYTES_PER_MS.usual;

  constructor(options: LoopAllowanceOptions) {
    this.#options = options;
  }

  /** Returns whether this many bytes may be compressed now, and counts them if so. */
  take(bytes: number): boolean {
    const nowMs = this.#options.clock.monotonicMs();
    if (this.#sampled === undefined || nowMs - this.#sampled.atMs >= SAMPLE_MS) this.#sample(nowMs);
    const paidMs = payUntilMs(this.#paidMs, bytes / this.#bytesPerMs, nowMs - BURST_BYTES / this.#bytesPerMs);
    if (paidMs > nowMs) return false;
    this.#paidMs = paidMs;
    return true;
  }

  #sample(atMs: number): void {
    const now = { atMs, busyMs: this.#options.processor.readBusyMs() };
    this.#bytesPerMs = BYTES_PER_MS[this.#sampled !== undefined && wasLoopBusy(this.#sampled, now) ? "busy" : "usual"];
    this.#sampled = now;
  }
}
