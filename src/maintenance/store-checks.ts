/**
 * Repeats the object store checks of a broker's start, because a bucket can be emptied or reconfigured under running brokers.
 *
 * | fault                | what has happened                                   | the broker                      |
 * |----------------------|-----------------------------------------------------|---------------------------------|
 * | `cluster-object`     | `weir.cluster` is gone, or names another cluster    | serves. No broker can start     |
 * | `metadata-log`       | a known log entry is gone, and was not pruned       | acknowledges and writes nothing |
 * | `conditional-writes` | the bucket, or the WAL's, lets a key be made twice  | acknowledges and writes nothing |
 *
 * The broker does not exit, for three reasons. The fault may be a transient error of the store. The broker's memory may have the last copy
 * of the metadata. And its consumers can still read. The broker resumes by itself when the check passes again.
 *
 * A broker that writes checks often. An idle one acknowledges nothing, so it checks seldom or never, and again as soon as it writes. Some
 * stores ignore the condition of a conditional PUT while versioning is on. So conditional writes are also checked as soon as a response
 * first has a version id.
 */
import { type PeriodicOptions, PeriodicTasks } from "../base/periodic.ts";
import { Trouble } from "../base/trouble.ts";
import type { Logger, Metrics } from "../telemetry/telemetry.ts";

const CHECKS = {
  "cluster-object": { busyMs: 60_000, idleMs: 900_000, stopsWrites: false },
  "metadata-log": { busyMs: 5_000, idleMs: 900_000, stopsWrites: true },
  "conditional-writes": { busyMs: 60_000, idleMs: 3_600_000, stopsWrites: true },
} as const;
export type StoreFault = keyof typeof CHECKS;

const CHECK_INTERVAL_MS = 2_000;
const FAULTY_EVERY_MS = 10_000;
const LOG_EVERY_MS = 60_000;

/**
 * A function that runs one health check of the object store. It resolves with the fault that it has found, or with undefined. It rejects
 * with a Trouble if the store does not respond.
 */
export type FindFault = (signal: AbortSignal) => Promise<Trouble | undefined>;

export interface StoreChecksOptions extends PeriodicOptions {
  readonly finders: Readonly<Record<StoreFault, FindFault>>;
  /**
   * Returns a number that changes whenever this broker writes, or sees a new entry of the metadata log. While it does not change, the
   * broker counts as idle, and checks the bucket less often.
   */
  readonly getProgress: () => number;
  /** Returns how many of the broker's buckets have responded to a write with a version id, which means that versioning is on. */
  readonly countVersioned: () => number;
  /** If false, a broker that writes nothing does not check the bucket's health at all, and so sends no requests for that. */
  readonly checksWhenIdle: boolean;
  /**
   * Is called after each health check of the object store. If the broker must stop writing, the argument is the fault that was found.
   * Otherwise it is undefined.
   */
  readonly onDistrust: (trouble: Trouble | undefined) => void;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

export class StoreChecks {
  readonly #options: StoreChecksOptions;
  readonly #tasks: PeriodicTasks;
  readonly #faults = new Map<StoreFault, { readonly trouble: Trouble; readonly loggedMs: number }>();

  /**
   * Starts the periodic health checks of the object store. They do not run at once, because the broker has just made them all at its start.
   */
  constructor(options: StoreChecksOptions) {
    this.#options = options;
    this.#tasks = new PeriodicTasks(options);
    for (const fault of Object.keys(CHECKS) as StoreFault[]) {
      const help = "1 while the object store fails this check of a running broker.";
      options.metrics.observedGauge("weir_store_fault", help, () => Number(this.#faults.has(fault)), { fault });
      this.#watch(fault);
    }
  }

  /** The object store fault that has made this broker stop writing, or undefined if there is none. */
  get distrust(): Trouble | undefined {
    return [...this.#faults].find(([fault]) => CHECKS[fault].stopsWrites)?.[1].trouble;
  }

  getWarnings(): readonly string[] {
    return [...this.#faults].flatMap(([fault, { trouble }]) => (CHECKS[fault].stopsWrites ? [] : [trouble.message]));
  }

  close(): void {
    this.#tasks.close();
  }

  #watch(fault: StoreFault): void {
    const { clock, getProgress, checksWhenIdle } = this.#options;
    const { busyMs } = CHECKS[fault];
    const idleMs = checksWhenIdle ? CHECKS[fault].idleMs : Number.POSITIVE_INFINITY;
    let last = { atMs: clock.monotonicMs(), progress: getProgress(), isOpen: false };
    const countVersioned = fault === "conditional-writes" ? this.#options.countVersioned : () => 0;
    let checkedVersioned = countVersioned();
    this.#tasks.every(CHECK_INTERVAL_MS, async (signal) => {
      const [atMs, progress, versioned] = [clock.monotonicMs(), getProgress(), countVersioned()];
      checkedVersioned = Math.min(checkedVersioned, versioned);
      const versionedMs = versioned === checkedVersioned ? Number.POSITIVE_INFINITY : last.isOpen ? FAULTY_EVERY_MS : 0;
      const isBusy = last.isOpen || progress !== last.progress;
      if (atMs - last.atMs < Math.min(versionedMs, this.#faults.has(fault) ? FAULTY_EVERY_MS : isBusy ? busyMs : idleMs)) return;
      last = { atMs, progress, isOpen: !(await this.#check(fault, signal)) };
      if (!last.isOpen) checkedVersioned = versioned;
    });
  }

  /**
   * Runs one health check of the object store, and records whether it has found the fault. Returns false if the store did not respond. The
   * recorded state then stays as it was.
   */
  async #check(fault: StoreFault, signal: AbortSignal): Promise<boolean> {
    const { finders, onDistrust } = this.#options;
    try {
      const trouble = await finders[fault](signal);
      if (signal.aborted) return false;
      this.#note(fault, trouble);
      onDistrust(this.distrust);
      return true;
    } catch (error) {
      if (error instanceof Trouble) return false;
      throw error;
    }
  }

  #note(fault: StoreFault, trouble: Trouble | undefined): void {
    const { clock, logger } = this.#options;
    const [known, nowMs] = [this.#faults.get(fault), clock.monotonicMs()];
    if (trouble === undefined) {
      if (this.#faults.delete(fault))
        logger.info("store.fault-gone", "the object store passes a periodic health check that it had failed", { fault });
    } else if (known === undefined || nowMs - known.loggedMs >= LOG_EVERY_MS) {
      this.#faults.set(fault, { trouble, loggedMs: nowMs });
      const effect = CHECKS[fault].stopsWrites ? "this broker acknowledges nothing" : "no broker can start or fail over";
      logger.error("store.fault", `${effect}: ${trouble.message}`, { fault, code: trouble.code, remedy: trouble.remedy });
    }
  }
}
