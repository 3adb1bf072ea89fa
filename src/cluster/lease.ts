/**
 * The lease of a broker whose WAL has a remote replica. Such a broker may be failed over without noticing it. Most responses therefore wait
 * for a proof that this has not happened. Empty fetches and heartbeats are too frequent for that, so they are served while the lease is
 * valid. The safety of records does not depend on the lease, and a failover does not wait for it to expire.
 *
 * Two things renew the lease: a read of the metadata log to its end, and a proof that the WAL's replica is not fenced (sealed). The lease
 * starts when the request was sent, because the process may have been frozen before it saw the result. If another broker stores the
 * replica, each of its responses is such a proof. A replica in a bucket is checked once a second, but only while the metadata log has not
 * been read for 5 s.
 */
import type { Clock } from "../base/clock.ts";
import { PeriodicTasks } from "../base/periodic.ts";
import { ignoreTrouble } from "../base/trouble.ts";
import type { Logger, Metrics } from "../telemetry/telemetry.ts";

export const LEASE_MS = 10_000;
const CHECK_INTERVAL_MS = 1_000;
/**
 * If the metadata log has not been read for this long, the lease is renewed instead by checking that the WAL's remote replica is not
 * fenced. Even a broker that is alone reads the log every 4 s, so a healthy broker never makes that check.
 */
const CHECK_REPLICA_AFTER_MS = 5_000;

export const NO_LEASE = `this broker has reached neither the metadata log nor its WAL replica for ${LEASE_MS / 1000} s, and its partitions may have failed over`;

export interface LeaseOptions {
  /**
   * If another broker stores this broker's WAL replica, it confirms the replication requests. Returns the monotonic time at which the
   * newest confirmed request was sent, or -Infinity if there is none. Confirmations count only if the metadata log lists that broker as
   * storing the replica.
   */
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
  #checkReplica: (() => Promise<void> | undefined) | undefined;
  #renewedMs: number;
  #polledMs: number;
  #replicaCheckedMs = Number.NEGATIVE_INFINITY;
  #wasHeld = true;

  /** The lease begins now, so the broker must have just registered. */
  constructor(options: LeaseOptions) {
    this.#options = options;
    this.#renewedMs = options.clock.monotonicMs();
    this.#polledMs = this.#renewedMs;
    this.#tasks = new PeriodicTasks(options);
    this.#tasks.every(CHECK_INTERVAL_MS, () => {
      if (options.clock.monotonicMs() - this.#renewedMs >= CHECK_REPLICA_AFTER_MS) this.#renewByReplica();
      this.#reportChange();
    });
    const help = "1 while a broker with a remote WAL replica holds its lease. At 0 it sends its clients to other brokers.";
    options.metrics.observedGauge("weir_lease_held", help, () => (this.isHeld ? 1 : 0));
  }

  /**
   * Whether the lease is valid. The getter reads the clock, so it is right even just after a pause of the process, before any timer has
   * run.
   */
  get isHeld(): boolean {
    const { clock, getHolderConfirmedMs } = this.#options;
    const sinceMs = clock.monotonicMs() - LEASE_MS;
    return this.#renewedMs > sinceMs || this.#replicaCheckedMs > sinceMs || getHolderConfirmedMs() > sinceMs;
  }

  /** The time since the start of the last successful poll of the metadata log. */
  get unreadMs(): number {
    return this.#options.clock.monotonicMs() - this.#polledMs;
  }

  /** Notes a poll of the metadata log that began at `beganMs` and found no failover. Only a read to the log's end renews the lease. */
  notePoll(beganMs: number, isEnd: boolean): void {
    this.#polledMs = Math.max(this.#polledMs, beganMs);
    if (isEnd) this.#renewedMs = Math.max(this.#renewedMs, beganMs);
  }

  /**
   * Sets the function that checks whether a failover has fenced the WAL's remote replica. `check` resolves if the replica was not fenced
   * when the call began, and otherwise rejects within seconds. `check` returns undefined if this kind of replica needs no check, or if the
   * check would prove nothing without the metadata log.
   */
  checkReplicaBy(check: () => Promise<void> | undefined): void {
    this.#checkReplica = check;
  }

  /** Registers a listener that is called within a second, each time the lease expires. */
  onLost(listener: () => void): void {
    this.#lostListeners.push(listener);
  }

  close(): void {
    this.#tasks.close();
  }

  /**
   * Starts a check that the WAL's remote replica is not fenced, and renews the lease if it succeeds. Checks may overlap, because `LEASE_MS`
   * counts from a check's start. With sequential checks of 6 s each, the next result would come 12 s after that start, too late.
   */
  #renewByReplica(): void {
    const { clock, onBug } = this.#options;
    const beganMs = clock.monotonicMs();
    const renew = (): void => {
      this.#replicaCheckedMs = Math.max(this.#replicaCheckedMs, beganMs);
    };
    this.#checkReplica?.()?.then(renew, ignoreTrouble).catch(onBug);
  }

  #reportChange(): void {
    const { isHeld } = this;
    const { logger } = this.#options;
    if (isHeld === this.#wasHeld) return;
    this.#wasHeld = isHeld;
    if (isHeld)
      logger.info("broker.lease-renewed", "this broker has renewed its lease: no failover has happened, and it serves its clients again");
    else logger.warn("broker.lease-lost", `${NO_LEASE}; clients get retriable errors until it reaches one of them again`);
    if (!isHeld) for (const listener of this.#lostListeners) listener();
  }
}
