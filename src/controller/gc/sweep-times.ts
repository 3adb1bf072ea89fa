/** When sweeps run, and who runs them. Clocks decide only how long leftovers stay. */
import type { Clock } from "../../base/clock.ts";
import { isServing, listServing } from "../../metadata/broker-status.ts";
import type { ClusterImage } from "../../metadata/image.ts";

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

/** Until the first of the chores is due. Undefined: there is none, or another broker does them. */
export function getChorePauseMs(
  chores: ReadonlyMap<unknown, { readonly dueMs: number }>,
  { clock, isInCharge }: { readonly clock: Clock; readonly isInCharge: () => boolean },
): number | undefined {
  if (chores.size === 0 || !isInCharge()) return undefined;
  const dueMs = chores.values().reduce((first, chore) => Math.min(first, chore.dueMs), Number.POSITIVE_INFINITY);
  return Math.max(0, dueMs - clock.monotonicMs());
}

/** After a drain or a takeover, an idle cluster has no controller. The serving broker with the lowest node id then does its chores. */
export function standsInForController(image: ClusterImage, nodeId: number): boolean {
  const controller = image.getBroker(image.controllerNodeId);
  if (controller !== undefined && isServing(controller)) return controller.nodeId === nodeId;
  return listServing(image)[0]?.nodeId === nodeId;
}
