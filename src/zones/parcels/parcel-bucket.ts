/**
 * A bucket for the temporary objects (parcels) that carry records between zones. After a failure, the bucket is not used again until a test
 * PUT of an empty parcel succeeds quickly.
 */

import { Trouble } from "../../base/trouble.ts";
import type { Bandwidth } from "../../flow/network/bandwidth.ts";
import type { LentBytes } from "../relay-buffers.ts";
import { getTransferMs, HedgedCalls } from "./hedged-calls.ts";
import { ParcelBin, type ParcelBinOptions } from "./parcel-bin.ts";
import type { ParcelTiming } from "./parcel-timing.ts";

export interface ParcelBucketOptions extends ParcelBinOptions {
  readonly timing: ParcelTiming;
  readonly bandwidth: Bandwidth;
  readonly onFailing: (reason: string) => void;
  readonly onWorking: () => void;
}

const PROBE_EVERY_MS = 2_000;
/**
 * A bucket counts as slow after SLOW_PUTS consecutive slow PUTs that span SLOW_FOR_MS. Both must hold, so that neither a pause of this
 * process nor a short pause of the bucket counts.
 */
const SLOW_FOR_MS = 2_000;
const SLOW_PUTS = 5;

export class ParcelBucket {
  readonly timing: ParcelTiming;
  readonly bin: ParcelBin;
  readonly #options: ParcelBucketOptions;
  readonly #calls: HedgedCalls;
  #isFailing = false;
  #sentMs = Number.NEGATIVE_INFINITY;
  /** The number of consecutive slow PUTs, and the time when the first of them ended. */
  #slow: { count: number; readonly sinceMs: number } | undefined;

  constructor(options: ParcelBucketOptions) {
    this.#options = options;
    this.timing = options.timing;
    this.bin = new ParcelBin(options);
    const { puts } = options.timing;
    this.#calls = new HedgedCalls(options, options.store.limitsKeyWrites === true ? { ...puts, hedgeAfterMs: undefined } : puts);
  }

  get isFailing(): boolean {
    return this.#isFailing;
  }

  /**
   * Whether relayed records currently bypass this bucket because it is failing. It turns false 6 s after the last PUT. Otherwise an idle
   * broker would report an old failure for ever, because it retests the bucket only when it has records to relay.
   */
  get isAvoided(): boolean {
    return this.#isFailing && this.#options.clock.monotonicMs() - this.#sentMs < 3 * PROBE_EVERY_MS;
  }

  get isProbeDue(): boolean {
    return this.#isFailing && this.#options.clock.monotonicMs() - this.#sentMs > PROBE_EVERY_MS;
  }

  /** Stores one temporary object with relayed records (a parcel). Resolves to false if the PUT failed or timed out. */
  async put(key: string, { bytes, giveBack }: LentBytes): Promise<boolean> {
    const sentMs = this.#options.clock.monotonicMs();
    const isProbe = this.#isFailing;
    this.#sentMs = sentMs;
    this.bin.add(key);
    const { answer, settled } = await this.#calls.call(bytes.length, (call) => this.#options.store.put(key, bytes, call));
    void settled.then(giveBack);
    if (answer instanceof Trouble) this.#fail(`a relay object could not be stored: ${answer.message}`);
    else if (this.#options.clock.monotonicMs() - sentMs > this.timing.slowMs + getTransferMs(bytes.length)) this.#noteSlow();
    else this.#noteInTime(isProbe);
    return !(answer instanceof Trouble);
  }

  #noteInTime(isProbe: boolean): void {
    this.#slow = undefined;
    if (!isProbe || !this.#isFailing) return;
    this.#isFailing = false;
    this.#options.onWorking();
  }

  #noteSlow(): void {
    // A slow PUT does not count while this broker's network is saturated, because another bucket would be just as slow.
    if (this.#options.bandwidth.isFull) return;
    const nowMs = this.#options.clock.monotonicMs();
    this.#slow ??= { count: 0, sinceMs: nowMs };
    this.#slow.count += 1;
    if (this.#slow.count < SLOW_PUTS || nowMs - this.#slow.sinceMs < SLOW_FOR_MS) return;
    this.#fail(`storing a relay object takes more than ${this.timing.slowMs} ms`);
  }

  #fail(reason: string): void {
    if (this.#isFailing) return;
    this.#isFailing = true;
    this.#options.onFailing(reason);
  }
}
