/**
 * Logs and exports as a metric how long each kind of object store request has gone without a success. Time in which this process was paused
 * does not count.
 */

import type { Clock } from "../../base/clock.ts";
import type { Condition } from "../../protocol/causes/conditions.ts";
import type { RemoteSides } from "../../storage/wal/sides/remote-sides.ts";
import type { Logger, Metrics } from "../../telemetry/telemetry.ts";
import { StallMeter } from "../sides/stall-meter.ts";
import { findStoreCause } from "./store-cause.ts";
import { type Stall, type StoreWork, WORKS, type Work } from "./store-work.ts";

export interface StallWatchOptions {
  readonly work: Pick<StoreWork, "findStall">;
  /** The remote replica of this broker's WAL, or undefined if the WAL has none. */
  readonly sides: Pick<RemoteSides, "getStallMs"> | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

export const CHECK_INTERVAL_MS = 1_000;
/**
 * Object store requests of one kind count as stalled after this long without a success. Most failures are fixed sooner, by a retry or by
 * moving the WAL's remote replica.
 */
const STALLED_MS = 2_000;
/**
 * A warning is logged once object store requests have gone without a success for this long. A single failed request never causes it,
 * because its stall stops counting sooner.
 */
const LOG_AFTER_MS = 15_000;

const NAMES: Readonly<Record<Work, string>> = {
  wal: "write to the WAL's replica in the bucket",
  uploads: "upload of a segment object",
  log: "write of the metadata log",
  reads: "read of a segment object",
};

export class StallWatch {
  readonly #options: StallWatchOptions;
  readonly #meters: ReadonlyMap<Work, StallMeter>;
  readonly #countedMs = new Map<Work, number>();
  readonly #logged = new Set<Work>();

  constructor(options: StallWatchOptions) {
    this.#options = options;
    this.#meters = new Map(WORKS.map((work) => [work, new StallMeter(options.clock, CHECK_INTERVAL_MS)]));
    const help = "How long this kind of object store request has failed or hung without a success.";
    for (const work of WORKS)
      options.metrics.observedGauge("weir_work_stalled_seconds", help, () => (this.find(work)?.forMs ?? 0) / 1000, { work });
  }

  /**
   * Returns how long object store requests of the kind `work` have been failing or hanging, and why. Returns undefined if that has lasted
   * for less than `STALLED_MS`, or if they succeed again.
   */
  find(work: Work): Stall | undefined {
    const stall = this.#measure(work);
    const forMs = Math.min(stall?.forMs ?? 0, this.#countedMs.get(work) ?? 0);
    return stall !== undefined && forMs >= STALLED_MS ? { ...stall, forMs } : undefined;
  }

  /** Returns a message and a cause if object store requests of the kind `work` have been stalled for at least `leastMs`. */
  describe(work: Work, leastMs = 0): Condition | undefined {
    const stall = this.find(work);
    if (stall === undefined || stall.forMs < leastMs) return undefined;
    const text = `no ${NAMES[work]} has succeeded for ${Math.round(stall.forMs / 1000)} s: ${stall.trouble?.message ?? "the object store does not respond"}`;
    return { text, cause: findStoreCause(stall.trouble) ?? "store" };
  }

  /** Updates the duration of each stall, and logs when a long stall begins or ends. Call it every `CHECK_INTERVAL_MS`. */
  check(): void {
    const { logger } = this.#options;
    for (const [work, meter] of this.#meters) {
      this.#countedMs.set(work, meter.check(this.#measure(work)?.forMs ?? 0));
      const message = this.describe(work, LOG_AFTER_MS)?.text;
      if (message === undefined) {
        if (this.#logged.delete(work)) logger.info("work.resumed", `no ${NAMES[work]} is stalled any more`, { work });
      } else if (!this.#logged.has(work)) {
        this.#logged.add(work);
        logger.warn("work.stalled", message, { work, remedy: this.find(work)?.trouble?.remedy });
      }
    }
  }

  /**
   * Returns the current stall of this kind of request. For WAL writes, the duration comes from the WAL itself. A WAL may move its remote
   * replica away from a failing bucket, so only the WAL knows whether acknowledgements are waiting.
   */
  #measure(work: Work): Stall | undefined {
    const stall = this.#options.work.findStall(work);
    if (work !== "wal") return stall;
    return { key: "", bytes: 0, trouble: undefined, ...stall, forMs: this.#options.sides?.getStallMs() ?? 0 };
  }
}
