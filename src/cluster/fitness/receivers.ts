/** Decides whether an unhealthy broker has a healthy one to which it could move its partitions. */
import { isLeaving, isProvenFaulty } from "../../metadata/balance/marks.ts";
import { listServing } from "../../metadata/broker-status.ts";
import type { BrokerState } from "../../metadata/entities.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { isAnswering, type PeerNetwork } from "../../peer/peer-network.ts";

export interface Surroundings {
  readonly metadata: { readonly image: ClusterImage };
  readonly peers: Pick<PeerNetwork, "getState">;
  readonly nodeId: number;
}

/** The last broker without a fault keeps its partitions, so a cause that follows the partitions cannot empty the cluster. */
export function hasFitReceiver({ metadata: { image }, peers, nodeId }: Surroundings): boolean {
  return listServing<BrokerState>(image).some((broker) => {
    const state = peers.getState(broker.nodeId);
    const isThere = isAnswering(state) && state?.isDraining !== true && state?.isCutOff !== true;
    return broker.nodeId !== nodeId && isThere && !isProvenFaulty(image, broker) && !isLeaving(image, broker);
  });
}
