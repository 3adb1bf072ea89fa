/** Logs and exports how long each kind of object store request has been stalled, without the time this process was paused. */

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
/** The time without success from which requests count as stalled. Retries and changes of the WAL replica fix most failures sooner. */
const STALLED_MS = 2_000;
/** A stall is logged once it has lasted this long. A single failed request counts as a stall for a shorter time, so it is not logged. */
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

  /** Returns the current stall, or undefined as soon as these requests succeed again. */
  find(work: Work): Stall | undefined {
    const stall = this.#measure(work);
    const forMs = Math.min(stall?.forMs ?? 0, this.#countedMs.get(work) ?? 0);
    return stall !== undefined && forMs >= STALLED_MS ? { ...stall, forMs } : undefined;
  }

  /** Describes the stall, or returns undefined if there is none that has lasted for `leastMs`. */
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
