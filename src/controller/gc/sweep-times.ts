/**
 * Decides when, and on which broker, the bucket is searched for leftover objects to delete. Each such search is called a sweep. A wrong
 * clock changes only how long leftovers stay.
 */
import type { Clock } from "../../base/clock.ts";
import { isServing, listServing } from "../../metadata/broker-status.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import type { MetadataLog } from "../../metadata/log/metadata-log.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import type { BrokerChannel } from "../broker-channel.ts";

export interface SweepDependencies {
  readonly log: MetadataLog;
  /** The object store, scoped to the cluster's prefix. */
  readonly store: ObjectStore;
  readonly channel: BrokerChannel;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly isInCharge: () => boolean;
  /**
   * Obsolete objects are deleted from the bucket in two rounds, because a delayed PUT may create one after the first round. This is the
   * time between the rounds, from `sweep.interval.ms`.
   */
  readonly sweepIntervalMs: number;
  /** The longest pause before a failed deletion of leftover objects is retried. */
  readonly graceMs: number;
  readonly onBug: (error: unknown) => void;
}

export const DEFAULT_SWEEP_INTERVAL_MS = 3_600_000;
/**
 * How long after a broker has stopped the objects that it left behind in the bucket are first deleted. It is long enough for a failover to
 * finish. It is no longer, because the broker that deletes them may itself run for only a minute.
 */
const FIRST_SWEEP_AFTER_MS = 5_000;

/** Returns how long to wait before the first attempt to delete objects from the bucket, after they have become obsolete. */
export function getFirstSweepPauseMs(intervalMs: number): number {
  return Math.min(FIRST_SWEEP_AFTER_MS, intervalMs);
}

/**
 * Returns the time until the second round of deleting leftover objects, which is due one interval after the first. The first round's time
 * may come from a machine whose clock is ahead, so the result is capped at one interval.
 */
export function getSecondSweepPauseMs(firstAtMs: number, intervalMs: number, clock: Clock): number {
  return Math.min(intervalMs, Math.max(0, firstAtMs + intervalMs - clock.earliestWallMs()));
}

/** Returns the milliseconds until the first of the given scheduled deletions of obsolete objects is due. `sweeps` must not be empty. */
export function getPauseUntilFirst(sweeps: Iterable<{ readonly dueMs: number }>, clock: Clock): number {
  const dueMs = Iterator.from(sweeps).reduce((first, sweep) => Math.min(first, sweep.dueMs), Number.POSITIVE_INFINITY);
  return Math.max(0, dueMs - clock.monotonicMs());
}

/**
 * Returns whether the broker `nodeId` is responsible for deleting obsolete objects from the bucket. Normally the controller is. But an idle
 * cluster elects no new controller after the old one stops or fails. The serving broker with the lowest node id is then responsible.
 */
export function standsInForController(image: ClusterImage, nodeId: number): boolean {
  const controller = image.getBroker(image.controllerNodeId);
  if (controller !== undefined && isServing(controller)) return controller.nodeId === nodeId;
  return listServing(image)[0]?.nodeId === nodeId;
}
