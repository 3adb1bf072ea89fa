/** Warns when this machine's wall clock cannot be trusted. `objectstore/checked-clock.ts` keeps a wrong clock from expiring data early. */
import { type PeriodicOptions, PeriodicTasks } from "../base/periodic.ts";
import type { Logger } from "../telemetry/telemetry.ts";

const REPORTED_FROM_MS = 60_000;
const CHECK_INTERVAL_MS = 10_000;
const LOG_EVERY_MS = 600_000;

export interface ClockReportOptions extends PeriodicOptions {
  /**
   * Returns whether the object store reports its own time, against which this machine's clock can be checked. If it does not, only a jump
   * of this machine's clock can be noticed.
   */
  readonly hasStoreTime: () => boolean;
  readonly logger: Logger;
}

export class ClockReport {
  readonly #options: ClockReportOptions;
  readonly #tasks: PeriodicTasks;
  #loggedMs: number | undefined;

  constructor(options: ClockReportOptions) {
    this.#options = options;
    this.#tasks = new PeriodicTasks(options);
    this.#tasks.nowAndEvery(CHECK_INTERVAL_MS, () => this.#report());
  }

  /**
   * A warning for the operator if this machine's wall clock is a minute or more away from the object store's, or has jumped by that much.
   * Otherwise it is undefined.
   */
  get warning(): string | undefined {
    const { clock, hasStoreTime } = this.#options;
    const aheadMs = 2 * clock.wallMs() - clock.earliestWallMs() - clock.latestWallMs();
    if (Math.abs(aheadMs) < REPORTED_FROM_MS) return undefined;
    const minutes = `${Math.round(Math.abs(aheadMs) / 60_000)} min`;
    const what = hasStoreTime()
      ? `is ${minutes} ${aheadMs > 0 ? "ahead of" : "behind"} the object store's`
      : `has jumped ${minutes} ${aheadMs > 0 ? "ahead" : "back"}`;
    return `this machine's clock ${what}, so data expires only when it is due by both times`;
  }

  close(): void {
    this.#tasks.close();
  }

  #report(): void {
    const { clock, logger } = this.#options;
    const [{ warning }, nowMs] = [this, clock.monotonicMs()];
    if (warning === undefined) {
      if (this.#loggedMs !== undefined) logger.info("clock.trusted", "this machine's wall clock is correct again, and expiry follows it");
      this.#loggedMs = undefined;
    } else if (this.#loggedMs === undefined || nowMs - this.#loggedMs >= LOG_EVERY_MS) {
      this.#loggedMs = nowMs;
      logger.warn("clock.doubted", warning);
    }
  }
}
