/**
 * Finds out which brokers run on the same machine. Such brokers are called *neighbours*. A machine is identified by its kernel's boot id,
 * which is the same in all its containers.
 */
import { isRunning } from "./broker-status.ts";
import type { BrokerState } from "./entities.ts";
import type { ClusterImage } from "./image.ts";
import { HTTP_NOTES } from "./maps/broker-notes.ts";
import type { ConfigSource } from "./maps/metadata-map.ts";

type Image = Pick<ClusterImage, "brokers" | "getMember">;

/** Returns whether two brokers run on the same machine. Returns false if the machine of either broker is unknown. */
export function shareMachine(image: Pick<ClusterImage, "getMember">, leftId: number, rightId: number): boolean {
  const machineId = image.getMember(leftId)?.machineId ?? "";
  return machineId !== "" && machineId === image.getMember(rightId)?.machineId;
}

/** Lists the other running brokers that are on the same machine as the broker `nodeId`. */
export function listNeighbours(image: Image, nodeId: number): readonly BrokerState[] {
  return image.brokers().filter((other) => other.nodeId !== nodeId && isRunning(other) && shareMachine(image, nodeId, other.nodeId));
}

export interface MachineName {
  /** The machine's Linux boot id, a random id that the kernel generates at each boot. It is undefined if it is unknown. */
  readonly id: string | undefined;
  /**
   * A name for the machine, which is the host name or address of its first running broker. One broker is chosen because Kubernetes pods on
   * the same machine have different addresses. It is undefined if no broker of the machine has an address.
   */
  readonly name: string | undefined;
}

/** Groups brokers by the machine on which they run. A broker whose machine is unknown forms a group by itself. */
export function groupByMachine(image: Image, brokers: readonly BrokerState[]): readonly (readonly BrokerState[])[] {
  return [...Map.groupBy(brokers, ({ nodeId }) => image.getMember(nodeId)?.machineId || nodeId).values()];
}

/** Maps each broker's node id to the id and the name of the machine on which it runs. */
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
 * Returns the machine on which a failed broker ran. Its registration does not say that, because the process that recovers its WAL replaces
 * or removes it. The note of its HTTP address stays, and has its host. `others` has the machines of the serving brokers. If one of them has
 * the same host, the result is its machine. Returns undefined if the broker has left no note.
 */
export function recallMachine(source: ConfigSource, nodeId: number, others: ReadonlyMap<number, MachineName>): MachineName | undefined {
  const host = HTTP_NOTES.get(source, nodeId)?.machine;
  if (host === undefined) return undefined;
  for (const [otherId, machine] of others) if (HTTP_NOTES.get(source, otherId)?.machine === host) return machine;
  return { id: undefined, name: host };
}

/**
 * Returns the median number of running brokers per machine, which is at least 1. The median is used so that one machine whose brokers are
 * still starting does not lower the result. For example, the result for machines with 4, 4 and 1 brokers is 4.
 */
export function countBrokersPerMachine(image: Image, isCounted: (broker: BrokerState) => boolean): number {
  const brokers = image.brokers().filter((broker) => isRunning(broker) && isCounted(broker));
  const counts = groupByMachine(image, brokers).map(({ length }) => length);
  return counts.sort((left, right) => left - right)[Math.floor(counts.length / 2)] ?? 1;
}
