/**
 * Chooses the planner, the broker that plans partition moves and computes the stats for autoscalers. It is the serving broker that has run
 * longest. The controller does not have this role, because it changes whenever a broker registers, and the planner's in-memory state would
 * be lost each time.
 *
 * It is safe if two brokers disagree about the planner for a while. A broker obeys only the broker that it considers the planner.
 */
import { isLeaving } from "../../metadata/balance/marks.ts";
import { listServing } from "../../metadata/broker-status.ts";
import type { BrokerState } from "../../metadata/entities.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import type { PeerNetwork } from "../../peer/peer-network.ts";
import { FRESH_MS } from "../load/load-report.ts";

/** Returns the node id of the planner, the broker that plans partition moves, as the broker `ownId` sees it. */
export function findPlanner(image: ClusterImage, peers: Pick<PeerNetwork, "getState">, ownId: number): number | undefined {
  const isThere = (nodeId: number): boolean => {
    const state = peers.getState(nodeId);
    return nodeId === ownId || (state?.isConnected === true && state.silentMs < FRESH_MS && image.getSuspicion(nodeId) === undefined);
  };
  const candidates = listServing<BrokerState>(image).filter(({ nodeId }) => isThere(nodeId));
  const rankOf = (broker: BrokerState): number => Number(isLeaving(image, broker));
  return candidates.sort((left, right) => rankOf(left) - rankOf(right) || left.brokerEpoch - right.brokerEpoch)[0]?.nodeId;
}
