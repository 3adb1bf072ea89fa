/**
 * Estimates a broker's overhead: the share of its event loop that goes to requests without records, such as empty fetches, commits,
 * heartbeats and logins.
 *
 * The busy share itself is no measure of load. A loop that writes each record at once is busy long before its limit, because more records
 * only make its WAL commits larger. So the busy share is divided between records and other requests, and each request weighs as much as a
 * batch. For example, a loop that is 80 % busy with 2,000 small batches and 6,000 empty fetches a second has an overhead of 60 %.
 *
 * The lowest estimate of the last minute counts. So a listing or a storm of logins adds no broker, and clients that have left stop
 * counting within 20 s.
 */
import type { Clock } from "../../base/clock.ts";
import { FIXED_BYTES } from "../../partition/traffic.ts";

export interface OverheadMeterOptions {
  /** As `LoopBusy.readShare`. */
  readonly readBusyShare: () => number | undefined;
  /** The requests without records since the start. */
  readonly getRequestCount: () => number;
  /** As `WorkMeter.recordWorkBytes`. */
  readonly getRecordWorkBytes: () => number;
  readonly clock: Pick<Clock, "monotonicMs">;
}

/** The length of one measurement period. Consumers commit every 5 s by default, and may all do so at once. */
const PERIOD_MS = 10_000;
const PERIODS = 6;
/**
 * The most event-loop time that is attributed to one request. A loop that is busier than its requests explain has another cause, such as a
 * noisy neighbour.
 */
const MOST_REQUEST_MS = 0.25;
/**
 * The share of overhead that `broker.capacity` already allows for. An estimate counts in full from twice this share on, and in part between
 * the two.
 */
const ORDINARY_SHARE = 0.1;

export class OverheadMeter {
  readonly #options: OverheadMeterOptions;
  readonly #estimates = new Array<number>(PERIODS).fill(0);
  #last: { readonly atMs: number; readonly requestCount: number; readonly workBytes: number };

  constructor(options: OverheadMeterOptions) {
    this.#options = options;
    this.#last = this.#getTotals();
  }

  /** The overhead from 0 to 1, or undefined if the busy share is unknown. */
  get share(): number | undefined {
    const lasting = Math.min(...this.#estimates);
    if (Number.isNaN(lasting)) return undefined;
    return Math.round(1_000 * Math.max(0, Math.min(lasting, 2 * (lasting - ORDINARY_SHARE)))) / 1_000;
  }

  /** Call it after each sample of the work. */
  sample(): void {
    const [last, now] = [this.#last, this.#getTotals()];
    const elapsedMs = now.atMs - last.atMs;
    if (elapsedMs < PERIOD_MS) return;
    this.#last = now;
    const requests = now.requestCount - last.requestCount;
    const part = requests / Math.max(1, requests + (now.workBytes - last.workBytes) / FIXED_BYTES);
    const busyShare = this.#options.readBusyShare() ?? Number.NaN;
    this.#estimates.shift();
    this.#estimates.push(Math.min(part * busyShare, (requests * MOST_REQUEST_MS) / elapsedMs));
  }

  #getTotals() {
    const { clock, getRequestCount, getRecordWorkBytes } = this.#options;
    return { atMs: clock.monotonicMs(), requestCount: getRequestCount(), workBytes: getRecordWorkBytes() };
  }
}
