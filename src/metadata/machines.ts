/** Says which brokers run on the same machine. Those are *neighbours*. A machine is known by its boot id, which its containers share. */
import { isRunning } from "./broker-status.ts";
import type { BrokerState } from "./entities.ts";
import type { ClusterImage } from "./image.ts";

/** Returns false if the machine of either broker is unknown. */
export function shareMachine(image: Pick<ClusterImage, "getMember">, leftId: number, rightId: number): boolean {
  const machineId = image.getMember(leftId)?.machineId ?? "";
  return machineId !== "" && machineId === image.getMember(rightId)?.machineId;
}

/** Lists the other running brokers on the machine of this one. */
export function listNeighbours(image: Pick<ClusterImage, "brokers" | "getMember">, nodeId: number): readonly BrokerState[] {
  return image.brokers().filter((other) => other.nodeId !== nodeId && isRunning(other) && shareMachine(image, nodeId, other.nodeId));
}
