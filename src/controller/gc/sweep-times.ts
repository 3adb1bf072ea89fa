/** Decides when the sweeps that delete leftover objects run, and on which broker. A wrong clock changes only how long leftovers stay. */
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
  /** Leftover objects are deleted in two rounds, to catch late PUTs. This is the time between the rounds, from `sweep.interval.ms`. */
  readonly sweepIntervalMs: number;
  /** The longest pause before a failed deletion of leftover objects is retried. */
  readonly graceMs: number;
  readonly onBug: (error: unknown) => void;
}

export const DEFAULT_SWEEP_INTERVAL_MS = 3_600_000;
/**
 * How long the cleanup waits before it first deletes a stopped broker's leftover objects from the bucket. The wait is long enough for a
 * failover to finish. It is no longer, because the broker that does the cleanup may itself run for only a minute.
 */
const FIRST_SWEEP_AFTER_MS = 5_000;

/** Returns the time from the metadata change that makes objects obsolete to the first round of deleting them. */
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

/** Returns the time until the earliest of these cleanup tasks is due. The list must not be empty. */
export function getPauseUntilFirst(sweeps: Iterable<{ readonly dueMs: number }>, clock: Clock): number {
  const dueMs = Iterator.from(sweeps).reduce((first, sweep) => Math.min(first, sweep.dueMs), Number.POSITIVE_INFINITY);
  return Math.max(0, dueMs - clock.monotonicMs());
}

/**
 * Whether this broker does the controller's cleanup. After the controller stops or fails, an idle cluster elects no new one. The serving
 * broker with the lowest node id then does the cleanup.
 */
export function standsInForController(image: ClusterImage, nodeId: number): boolean {
  const controller = image.getBroker(image.controllerNodeId);
  if (controller !== undefined && isServing(controller)) return controller.nodeId === nodeId;
  return listServing(image)[0]?.nodeId === nodeId;
}
