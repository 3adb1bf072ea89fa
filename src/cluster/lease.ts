/**
 * The lease of a broker whose WAL has a remote replica. After a failover that the broker has not noticed, it limits how long the broker
 * keeps serving requests that are too frequent to confirm, such as empty fetches and heartbeats. No record depends on it, and no takeover
 * waits for it.
 *
 * A read of the metadata log renews it, and so does a proof that the replica is not sealed. Each counts from when it began, because the
 * process may have been frozen before it saw the result. The holder of a peer side gives that proof with every response. A replica in a
 * bucket is checked once a second, and only while the log is overdue.
 */
import type { Clock } from "../base/clock.ts";
import { PeriodicTasks } from "../base/periodic.ts";
import { ignoreTrouble } from "../base/trouble.ts";
import type { Logger, Metrics } from "../telemetry/telemetry.ts";

export const LEASE_MS = 10_000;
const CHECK_INTERVAL_MS = 1_000;
/**
 * The time without a read of the metadata log after which the replica is checked. A broker that is alone reads the log every 4 s, so a
 * healthy broker never pays for that check.
 */
const CHECK_REPLICA_AFTER_MS = 5_000;

export const NO_LEASE = `this broker has reached neither the metadata log nor its WAL replica for ${LEASE_MS / 1000} s, and its partitions may have failed over`;

export interface LeaseOptions {
  /**
   * Returns the monotonic start time of the newest request that the broker with this WAL's replica has confirmed, or -Infinity if there is
   * none. Only the broker that the metadata log lists for the replica counts.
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
  #replicaCheckedMs = Number.NEGATIVE_INFINITY;
  #wasHeld = true;

  /** The lease begins now, so the broker must have just registered. */
  constructor(options: LeaseOptions) {
    this.#options = options;
    this.#renewedMs = options.clock.monotonicMs();
    this.#tasks = new PeriodicTasks(options);
    this.#tasks.every(CHECK_INTERVAL_MS, () => {
      if (this.unreadMs >= CHECK_REPLICA_AFTER_MS) this.#renewByReplica();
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

  /** The time since the start of the newest read of the metadata log that has shown no takeover of this broker. */
  get unreadMs(): number {
    return this.#options.clock.monotonicMs() - this.#renewedMs;
  }

  /** Renews the lease, because a read of the metadata log that began at `beganMs` has shown no takeover of this broker. */
  renew(beganMs: number): void {
    this.#renewedMs = Math.max(this.#renewedMs, beganMs);
  }

  /**
   * Sets the function that checks whether the WAL's remote replica is fenced (sealed). `check` resolves if the replica was not fenced when
   * the call began, and otherwise rejects with a Trouble within seconds. It returns undefined if this kind of replica needs no check, or
   * can prove nothing without the metadata log.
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
   * Starts a check of the replica. Checks overlap, because sequential checks of 6 s each would leave 12 s between one check's start and the
   * next result.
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
