/**
 * Chooses the broker that plans partition moves and computes the stats for autoscalers: the serving broker that has run longest. The
 * controller changes with each registration, and would take the planner's memory with it.
 *
 * Nothing unsafe follows if two brokers disagree for a while. A broker gives partitions only for the one that it takes for the planner.
 */
import { isLeaving } from "../../metadata/balance/marks.ts";
import { listServing } from "../../metadata/broker-status.ts";
import { allows } from "../../metadata/cluster-format.ts";
import type { BrokerState } from "../../metadata/entities.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import type { PeerNetwork } from "../../peer/peer-network.ts";
import { FRESH_MS } from "../load/load-report.ts";

/** Brokers of earlier releases know none of the balancer's calls. */
export function knowsBalancer(image: ClusterImage, nodeId: number): boolean {
  const member = image.getMember(nodeId);
  return member !== undefined && allows(member, "balance");
}

/** Returns the planner's node id, from the point of view of the broker `ownId`. */
export function findPlanner(image: ClusterImage, peers: Pick<PeerNetwork, "getState">, ownId: number): number | undefined {
  const isThere = (nodeId: number): boolean => {
    const state = peers.getState(nodeId);
    return nodeId === ownId || (state?.isConnected === true && state.silentMs < FRESH_MS && image.getSuspicion(nodeId) === undefined);
  };
  const candidates = listServing<BrokerState>(image).filter(({ nodeId }) => knowsBalancer(image, nodeId) && isThere(nodeId));
  const rankOf = (broker: BrokerState): number => Number(isLeaving(image, broker));
  return candidates.sort((left, right) => rankOf(left) - rankOf(right) || left.brokerEpoch - right.brokerEpoch)[0]?.nodeId;
}
