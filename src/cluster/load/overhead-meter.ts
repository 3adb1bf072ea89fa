/**
 * Estimates a broker's overhead: the share of its event loop that goes to requests without records, such as empty fetches, offset commits,
 * heartbeats and logins.
 *
 * The share of time in which the event loop is busy is no measure of load by itself. A loop that writes each record at once is busy long
 * before its limit, because more records only make its WAL commits larger. So the busy share is divided between records and other requests,
 * and each request weighs as much as a batch. For example, a loop that is 80 % busy with 2,000 small batches and 6,000 empty fetches a
 * second has an overhead of 60 %.
 *
 * The lowest estimate of the last minute counts. So a short burst of listings or logins does not make an autoscaler add a broker, and
 * clients that have left stop counting within 20 s.
 */
import type { Clock } from "../../base/clock.ts";
import { FIXED_BYTES } from "../../partition/traffic.ts";

export interface OverheadMeterOptions {
  /** Returns the share of time in which the event loop was recently busy, or undefined if it is unknown. */
  readonly readBusyShare: () => number | undefined;
  /** Returns the number of requests without records, such as heartbeats, that the broker has handled since its start. */
  readonly getRequestCount: () => number;
  /**
   * Returns the total load, in bytes, that records of non-internal topics have caused since the broker's start. It includes relayed
   * records.
   */
  readonly getRecordWorkBytes: () => number;
  readonly clock: Pick<Clock, "monotonicMs">;
}

/**
 * The broker estimates how much of its event loop goes to requests without records, over periods of this length. A period must be longer
 * than the consumers' default commit interval of 5 s, because they may all commit at once.
 */
const PERIOD_MS = 10_000;
const PERIODS = 6;
/**
 * The most event-loop time that is attributed to one request. A loop that is busier than its requests explain has another cause, such as a
 * noisy neighbour.
 */
const MOST_REQUEST_MS = 0.25;
/**
 * `broker.capacity` already assumes that this fraction of the event loop's time goes to requests without records. Only an estimate above it
 * is reported as overhead. For example, an estimate of 0.1 is reported as 0, one of 0.15 as 0.1, and one of 0.2 or more unchanged.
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

  /**
   * The fraction of the event loop's time, from 0 to 1, that goes to requests without records, such as heartbeats. It is based on the
   * lowest estimate of the last minute. It is undefined if the event loop's busy time is unknown.
   */
  get share(): number | undefined {
    const lasting = Math.min(...this.#estimates);
    if (Number.isNaN(lasting)) return undefined;
    return Math.round(1_000 * Math.max(0, Math.min(lasting, 2 * (lasting - ORDINARY_SHARE)))) / 1_000;
  }

  /** Adds a new estimate of the overhead if `PERIOD_MS` has passed. Call it after each sample of the partitions' load. */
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
