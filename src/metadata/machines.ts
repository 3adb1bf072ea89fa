/** Says which brokers run on the same machine. Those are *neighbours*. A machine is known by its boot id, which its containers share. */
import { isRunning } from "./broker-status.ts";
import type { BrokerState } from "./entities.ts";
import type { ClusterImage } from "./image.ts";

type Image = Pick<ClusterImage, "brokers" | "getMember">;

/** Returns false if the machine of either broker is unknown. */
export function shareMachine(image: Pick<ClusterImage, "getMember">, leftId: number, rightId: number): boolean {
  const machineId = image.getMember(leftId)?.machineId ?? "";
  return machineId !== "" && machineId === image.getMember(rightId)?.machineId;
}

/** Lists the other running brokers on the machine of this one. */
export function listNeighbours(image: Image, nodeId: number): readonly BrokerState[] {
  return image.brokers().filter((other) => other.nodeId !== nodeId && isRunning(other) && shareMachine(image, nodeId, other.nodeId));
}

export interface MachineName {
  /** The boot id, or undefined if it is unknown. */
  readonly id: string | undefined;
  /** The host of the machine's first running broker. Pods of one node have different hosts. It is undefined if no broker has a host. */
  readonly name: string | undefined;
}

/** A broker whose machine is unknown is a group of its own. */
export function groupByMachine(image: Image, brokers: readonly BrokerState[]): readonly (readonly BrokerState[])[] {
  return [...Map.groupBy(brokers, ({ nodeId }) => image.getMember(nodeId)?.machineId || nodeId).values()];
}

/** Maps each node id to its machine. */
export function nameMachines(image: Image): ReadonlyMap<number, MachineName> {
  const sorted = image
    .brokers()
    .toSorted((left, right) => Number(isRunning(right)) - Number(isRunning(left)) || left.nodeId - right.nodeId);
  return new Map(
    groupByMachine(image, sorted).flatMap((brokers) => {
      const name = brokers.map(({ nodeId, listeners }) => image.getMember(nodeId)?.peerHost || listeners[0]?.host).find(Boolean);
      return brokers.map(({ nodeId }) => [nodeId, { id: image.getMember(nodeId)?.machineId || undefined, name }] as const);
    }),
  );
}

/**
 * Returns the median number of running brokers on a machine, which is at least 1. A machine whose brokers are still starting does not lower
 * it. For example, the result for machines with 4, 4 and 1 brokers is 4.
 */
export function countBrokersPerMachine(image: Image, isCounted: (broker: BrokerState) => boolean): number {
  const brokers = image.brokers().filter((broker) => isRunning(broker) && isCounted(broker));
  const counts = groupByMachine(image, brokers).map(({ length }) => length);
  return counts.sort((left, right) => left - right)[Math.floor(counts.length / 2)] ?? 1;
}
