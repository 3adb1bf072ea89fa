/**
 * Finds the brokers that must receive no partitions because they do not respond, although the metadata log lists them as running. The log
 * learns of a death only when the WAL is evacuated, and that never happens for a lost machine. A lost machine also sends no reset, so an
 * open connection proves nothing.
 *
 * Rule: a broker receives partitions only if it has shown a sign of life after the change was asked for. Unknown counts as absent.
 * A suspect is absent without being asked. A broker that drains is absent too. Otherwise two that stop together would pass their
 * partitions back and forth.
 *
 * Neighbours: `controller.ts` asks before a batch that places partitions; `recovery/outside-presence.ts` checks for processes without peers.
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

/** Whether the process of this registration lives. Resolves within PRESENCE_WITHIN_MS. */
export type CheckPresence = (broker: BrokerState, member: MemberInfo | undefined) => Promise<boolean>;

/** Other changes wait meanwhile, once for each broker that falls silent. The time counts from its first unanswered ping. */
export const PRESENCE_WITHIN_MS = SILENCE_MS;
/** A broker that has only just registered refuses a connection or two. */
const PING_AGAIN_MS = 25;

/**
 * Asks all brokers that `requests` may give partitions to. undefined: there are none. `nodeId`: the controller, which is not asked.
 * The log may advance during the wait. Brokers that begin to serve then are asked too, because they may have been ready before the request.
 */
export function findPresent(
  requests: readonly Request[],
  log: { readonly image: ClusterImage },
  { nodeId, checkPresence }: { readonly nodeId: number; readonly checkPresence: CheckPresence },
): Promise<IsAbsent> | undefined {
  /** Node id -> epoch of the registration. */
  const asked = new Map<number, number>();
  const present = new Map<number, number>();
  const mayReceiveAny = (broker: BrokerState): boolean =>
    requests.some(
      (request) =>
        request.kind === "changes" && request.nodeId !== broker.nodeId && request.changes.some((change) => mayReceive(broker, change)),
    );
  const listUnasked = (): readonly BrokerState[] =>
    log.image
      .brokers()
      .filter((broker) => broker.nodeId !== nodeId && isServing(broker) && log.image.getSuspicion(broker.nodeId) === undefined)
      .filter((broker) => asked.get(broker.nodeId) !== broker.brokerEpoch && mayReceiveAny(broker));
  const ask = async (broker: BrokerState): Promise<void> => {
    asked.set(broker.nodeId, broker.brokerEpoch);
    if (await checkPresence(broker, log.image.getMember(broker.nodeId))) present.set(broker.nodeId, broker.brokerEpoch);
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

/**
 * A broker is present when it answers a ping. One that was lost, or has missed a ping, is not waited for again until its connection shows
 * that it is back. `getEpoch`: of its present registration.
 */
export function checkByPing(
  peers: Pick<PeerNetwork, "onLost" | "getState" | "request">,
  clock: Pick<Clock, "monotonicMs" | "sleep">,
  getEpoch: (nodeId: number) => number | undefined,
): CheckPresence {
  /** Node id -> epoch of the registration. A later one may be starting. */
  const missed = new Map<number, number | undefined>();
  peers.onLost((nodeId) => missed.set(nodeId, getEpoch(nodeId)));
  const isWorthAsking = ({ nodeId, brokerEpoch }: BrokerState): boolean => {
    const state = peers.getState(nodeId);
    if (state === undefined) return false;
    if (missed.get(nodeId) === brokerEpoch) return isAnswering(state);
    return state.silentMs < PRESENCE_WITHIN_MS;
  };
  return async (broker) => {
    const withinMs = PRESENCE_WITHIN_MS - (peers.getState(broker.nodeId)?.silentMs ?? 0);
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
