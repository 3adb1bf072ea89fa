/**
 * The lease of a broker whose WAL has a remote replica. After a failover that the broker has not noticed, it limits how long the broker
 * keeps serving requests that are too frequent to confirm, such as empty fetches and heartbeats. No record depends on it, and no takeover
 * waits for it.
 *
 * A read of the metadata log renews it, and so does a confirmation by the holder of a peer side. Both count from when they began, because
 * the process may have been frozen before it saw their result. The lease sends no request of its own.
 */
import type { Clock } from "../base/clock.ts";
import { PeriodicTasks } from "../base/periodic.ts";
import type { Logger, Metrics } from "../telemetry/telemetry.ts";

export const LEASE_MS = 10_000;
const REPORT_EVERY_MS = 1_000;

export const NO_LEASE = `this broker has reached neither the metadata log nor the broker that stores its WAL replica for ${LEASE_MS / 1000} s, and its partitions may have failed over`;

export interface LeaseOptions {
  /** When the newest question began that the listed holder has confirmed, by the monotonic clock. Negative infinity: never. */
  readonly getHolderConfirmedMs: () => number;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly onBug: (error: unknown) => void;
}

export class Lease {
  readonly #options: LeaseOptions;
  readonly #tasks: PeriodicTasks;
  readonly #lostListeners: (() => void)[] = [];
  #renewedMs: number;
  #wasHeld = true;

  /** The broker has just registered. */
  constructor(options: LeaseOptions) {
    this.#options = options;
    this.#renewedMs = options.clock.monotonicMs();
    this.#tasks = new PeriodicTasks(options);
    this.#tasks.every(REPORT_EVERY_MS, () => this.#reportChange());
    const help = "1 while a broker with a remote WAL replica holds its lease. At 0 it sends its clients to other brokers.";
    options.metrics.observedGauge("weir_lease_held", help, () => (this.isHeld ? 1 : 0));
  }

  /** It reads the clock, so it is right in the first turn after a freeze, before any timer has run. */
  get isHeld(): boolean {
    const { clock, getHolderConfirmedMs } = this.#options;
    const sinceMs = clock.monotonicMs() - LEASE_MS;
    return this.#renewedMs > sinceMs || getHolderConfirmedMs() > sinceMs;
  }

  /** Since the newest read of the log began that has shown no takeover of this broker. */
  get unreadMs(): number {
    return this.#options.clock.monotonicMs() - this.#renewedMs;
  }

  /** A read of the log that began at `beganMs` has shown no takeover of this broker. */
  renew(beganMs: number): void {
    this.#renewedMs = Math.max(this.#renewedMs, beganMs);
  }

  /** Called within a second of each loss. */
  onLost(listener: () => void): void {
    this.#lostListeners.push(listener);
  }

  close(): void {
    this.#tasks.close();
  }

  #reportChange(): void {
    const { isHeld } = this;
    const { logger } = this.#options;
    if (isHeld === this.#wasHeld) return;
    this.#wasHeld = isHeld;
    if (isHeld)
      logger.info("broker.lease-renewed", "this broker has renewed its lease: no failover has happened, and it serves its clients again");
    else logger.warn("broker.lease-lost", `${NO_LEASE}; clients get retriable errors until it reaches the object store again`);
    if (!isHeld) for (const listener of this.#lostListeners) listener();
  }
}
