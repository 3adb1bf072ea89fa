/** When the sweeps that delete leftover objects run, and on which broker. Clocks decide only how long leftovers stay. */
import type { Clock } from "../../base/clock.ts";
import { isServing, listServing } from "../../metadata/broker-status.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import type { MetadataLog } from "../../metadata/log/metadata-log.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import type { BrokerChannel } from "../broker-channel.ts";

export interface SweepDependencies {
  readonly log: MetadataLog;
  /** The cluster's folder. */
  readonly store: ObjectStore;
  readonly channel: BrokerChannel;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly isInCharge: () => boolean;
  /** `sweep.interval.ms`: the time between the two sweeps. */
  readonly sweepIntervalMs: number;
  /** The longest time from a failed sweep to the next attempt. */
  readonly graceMs: number;
  readonly onBug: (error: unknown) => void;
}

export const DEFAULT_SWEEP_INTERVAL_MS = 3_600_000;
/** It is short, because a broker may live for only a minute. It lets a takeover end first. */
const FIRST_SWEEP_AFTER_MS = 5_000;

/** From the slot that makes something dead to its first sweep. */
export function getFirstSweepPauseMs(intervalMs: number): number {
  return Math.min(FIRST_SWEEP_AFTER_MS, intervalMs);
}

/** `firstAtMs` may come from a machine whose clock is ahead, so the pause is never longer than the interval. */
export function getSecondSweepPauseMs(firstAtMs: number, intervalMs: number, clock: Clock): number {
  return Math.min(intervalMs, Math.max(0, firstAtMs + intervalMs - clock.earliestWallMs()));
}

/** The pause until the first of these is due. There must be one. */
export function getPauseUntilFirst(sweeps: Iterable<{ readonly dueMs: number }>, clock: Clock): number {
  const dueMs = Iterator.from(sweeps).reduce((first, sweep) => Math.min(first, sweep.dueMs), Number.POSITIVE_INFINITY);
  return Math.max(0, dueMs - clock.monotonicMs());
}

/** After a drain or a takeover, an idle cluster has no controller. The serving broker with the lowest node id then does its chores. */
export function standsInForController(image: ClusterImage, nodeId: number): boolean {
  const controller = image.getBroker(image.controllerNodeId);
  if (controller !== undefined && isServing(controller)) return controller.nodeId === nodeId;
  return listServing(image)[0]?.nodeId === nodeId;
}
