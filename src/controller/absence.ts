/**
 * Finds the brokers that must receive no partitions because they do not respond, although the metadata log lists them as running. The log
 * learns that a broker has died only when its WAL is recovered, and that may never happen for a lost machine. A lost machine also sends no
 * TCP reset, so an open connection proves nothing.
 *
 * Rule: a broker receives partitions only if it has shown a sign of life after the change was requested. For example, broker 3 loses power
 * and a client then creates a topic. The controller pings brokers 2 and 3. Only broker 2 responds, so broker 3 gets no partition.
 *
 * The broker that requests a change can list the brokers that have just responded to it (`started-brokers.ts`). The controller accepts that
 * as a sign of life too.
 *
 * A broker that is suspected of having failed counts as absent without a ping. A broker that is shutting down counts as absent too.
 * Otherwise two brokers that stop together would pass their partitions back and forth.
 *
 * `controller.ts` calls this code before it places partitions. `outside-presence.ts` does the check for processes that have no
 * connections to the brokers.
 */

import type { Clock } from "../base/clock.ts";
import { Trouble } from "../base/trouble.ts";
import { isServing } from "../metadata/broker-status.ts";
import type { BrokerState } from "../metadata/entities.ts";
import type { ClusterImage } from "../metadata/image.ts";
import type { MemberInfo } from "../metadata/record-parts.ts";
import { PING } from "../peer/peer-call.ts";
import { isAnswering, type PeerNetwork, SILENCE_MS } from "../peer/peer-network.ts";
import type { Change, Request } from "./changes.ts";
import type { IsAbsent } from "./placement/placement.ts";

/**
 * A function that checks whether a broker's process is alive. The implementation that the controller uses resolves within
 * PRESENCE_WITHIN_MS.
 */
export type CheckPresence = (broker: BrokerState, member: MemberInfo | undefined) => Promise<boolean>;

/**
 * How long the controller waits for a broker to respond before it places partitions, counted from the first unanswered ping. This wait also
 * delays all other metadata changes, but only once for each broker that stops responding.
 */
export const PRESENCE_WITHIN_MS = SILENCE_MS;
/** The pause before a failed ping is retried. A broker that has only just registered may reject a connection or two. */
const PING_AGAIN_MS = 25;

/**
 * Pings the other brokers to which `requests` might assign partitions. Brokers that finish starting during the pings are pinged too.
 * Resolves with a function that returns true for every broker that has not responded. Returns undefined if there is no broker to ping.
 * `nodeId` is the controller's own id.
 */
export function findPresent(
  requests: readonly Request[],
  log: { readonly image: ClusterImage },
  { nodeId, checkPresence }: { readonly nodeId: number; readonly checkPresence: CheckPresence },
): Promise<IsAbsent> | undefined {
  /**
   * `asked` has the brokers that were pinged, and `present` those that responded. Both map a node id to the broker's epoch. A restart
   * changes that epoch, so a restarted broker is pinged again.
   */
  const asked = new Map<number, number>();
  const present = new Map<number, number>();
  const listGiving = (broker: BrokerState): readonly Change[] =>
    requests.flatMap((request) =>
      request.kind === "changes" && request.nodeId !== broker.nodeId ? request.changes.filter((change) => mayReceive(broker, change)) : [],
    );
  const listUnasked = (): readonly BrokerState[] =>
    log.image
      .brokers()
      .filter((broker) => broker.nodeId !== nodeId && isServing(broker) && log.image.getSuspicion(broker.nodeId) === undefined)
      .filter((broker) => asked.get(broker.nodeId) !== broker.brokerEpoch && listGiving(broker).length > 0);
  const ask = async (broker: BrokerState): Promise<void> => {
    asked.set(broker.nodeId, broker.brokerEpoch);
    const hasResponded = listGiving(broker).every((change) => namesResponder(change, broker));
    if (hasResponded || (await checkPresence(broker, log.image.getMember(broker.nodeId)))) present.set(broker.nodeId, broker.brokerEpoch);
  };
  const askAll = async (first: readonly BrokerState[]): Promise<IsAbsent> => {
    for (let brokers = first; brokers.length > 0; brokers = listUnasked()) await Promise.all(brokers.map(ask));
    return (broker) => present.get(broker.nodeId) !== broker.brokerEpoch;
  };
  const candidates = listUnasked();
  return candidates.length === 0 ? undefined : askAll(candidates);
}

function mayReceive({ nodeId }: BrokerState, change: Change): boolean {
  if (change.kind === "hand-over") return (change.toNodeId ?? nodeId) === nodeId;
  if (change.kind === "edit-links") return change.edit.op === "add-topic" || change.edit.op === "finish-resync";
  return change.kind === "create-topic" || change.kind === "create-partitions" || change.kind === "adopt";
}

function namesResponder(change: Change, { nodeId, brokerEpoch }: BrokerState): boolean {
  const responders = change.kind === "create-topic" || change.kind === "create-partitions" ? change.responders : undefined;
  return responders?.some((responder) => responder.nodeId === nodeId && responder.brokerEpoch === brokerEpoch) === true;
}

/**
 * Returns a function that checks with a ping whether a broker is alive. If a broker has lost its connection or missed a ping, later checks
 * fail at once, until its connection shows that it is back. `getEpoch` returns a broker's current epoch. `patienceMs` is the longest wait,
 * counted from the first unanswered ping.
 */
export function checkByPing(
  peers: Pick<PeerNetwork, "onLost" | "getState" | "request">,
  clock: Pick<Clock, "monotonicMs" | "sleep">,
  getEpoch: (nodeId: number) => number | undefined,
  patienceMs = PRESENCE_WITHIN_MS,
): CheckPresence {
  /**
   * Maps the node id of each unresponsive broker to the broker epoch that it had then. A later epoch means that the broker has restarted,
   * so it is pinged again.
   */
  const missed = new Map<number, number | undefined>();
  peers.onLost((nodeId) => missed.set(nodeId, getEpoch(nodeId)));
  const isWorthAsking = ({ nodeId, brokerEpoch }: BrokerState): boolean => {
    const state = peers.getState(nodeId);
    if (state === undefined) return false;
    if (missed.get(nodeId) === brokerEpoch) return isAnswering(state);
    return state.silentMs < patienceMs;
  };
  return async (broker) => {
    const withinMs = patienceMs - (peers.getState(broker.nodeId)?.silentMs ?? 0);
    const endMs = clock.monotonicMs() + withinMs;
    for (let leftMs = withinMs; leftMs > 0 && isWorthAsking(broker); leftMs = endMs - clock.monotonicMs()) {
      try {
        const answer = await peers.request(broker.nodeId, PING, { loopDelayMs: 0 }, leftMs);
        missed.delete(broker.nodeId);
        return answer?.isDraining !== true;
      } catch (error) {
        if (!(error instanceof Trouble)) throw error;
        if (error.code === "peer-timeout") break;
      }
      await clock.sleep(PING_AGAIN_MS);
    }
    missed.set(broker.nodeId, broker.brokerEpoch);
    return false;
  };
}
