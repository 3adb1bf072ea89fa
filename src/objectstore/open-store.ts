/** Opens an object store with its decorators. From the outside in: bandwidth scheduling, retries, outage detection, metrics. */

import { Bandwidth, type Priority } from "../flow/network/bandwidth.ts";
import type { Logger, Metrics } from "../telemetry/telemetry.ts";
import type { BodyParts, StorePlace } from "./kinds/store-kind.ts";
import { MeteredStore } from "./metered-store.ts";
import type { ObjectStore } from "./object-store.ts";
import { RetryBudget } from "./retry-budget.ts";
import { DEFAULT_RETRY_POLICY, RetryingStore, type RetryPolicy } from "./retrying-store.ts";
import { ScheduledStore } from "./scheduled-store.ts";
import type { StoreUsage } from "./store-usage.ts";
import { WatchedStore } from "./store-watch.ts";

export interface OpenStoreDependencies extends BodyParts {
  readonly logger: Logger;
  readonly metrics: Metrics;
  /** Counts the store's requests and bytes, for the cost report. */
  readonly storeUsage?: StoreUsage;
  /** The scheduler of network bandwidth that the whole process shares. By default, the store gets a scheduler of its own. */
  readonly bandwidth?: Bandwidth;
}

/** Opens the main object store without sending a request. Rejects with a `Trouble` error that names the faulty setting. */
export async function openObjectStore(place: StorePlace, dependencies: OpenStoreDependencies): Promise<ObjectStore> {
  const { clock, random, logger, metrics, storeUsage } = dependencies;
  const metered = new MeteredStore(await place.open(dependencies), clock, metrics, storeUsage);
  const watched = new WatchedStore(metered, clock, logger, metrics);
  const retrying = new RetryingStore(watched, clock, random, DEFAULT_RETRY_POLICY, { budget: new RetryBudget(), metrics });
  return new ScheduledStore(retrying, dependencies.bandwidth ?? new Bandwidth(clock), "metadata");
}

/**
 * Opens an additional object store client for WAL replicas in a bucket. Its requests are counted in the same metrics as those of the
 * broker's main client. It has no gauges and reports no outages, because a WAL replica reports its own failures.
 */
export function openSideStore(place: StorePlace, dependencies: OpenStoreDependencies): Promise<ObjectStore> {
  return openFurtherStore(place, { ...dependencies, isForSides: true }, DEFAULT_RETRY_POLICY, "wal");
}

/**
 * The retry policy for Iceberg table files. An attempt gets 45 s, because a file may have 64 MiB, and the size of a read is not known in
 * advance.
 */
const TABLE_RETRY_POLICY = { ...DEFAULT_RETRY_POLICY, maxAttempts: 4, attemptMs: 45_000 };

/** Opens an additional store for table files. Its requests are counted with those of the main store, and it reports no outages. */
export function openTableStore(place: StorePlace, dependencies: OpenStoreDependencies): Promise<ObjectStore> {
  return openFurtherStore(place, { ...dependencies, isForTables: true }, TABLE_RETRY_POLICY, "background");
}

async function openFurtherStore(
  place: StorePlace,
  dependencies: OpenStoreDependencies,
  policy: RetryPolicy,
  priority: Priority,
): Promise<ObjectStore> {
  const { clock, random, metrics, storeUsage, bandwidth = new Bandwidth(clock) } = dependencies;
  const counting = { counter: metrics.counter.bind(metrics), histogram: metrics.histogram.bind(metrics), observedGauge: () => {} };
  const metered = new MeteredStore(await place.open(dependencies), clock, counting, storeUsage);
  return new ScheduledStore(new RetryingStore(metered, clock, random, policy, { metrics }), bandwidth, priority);
}
