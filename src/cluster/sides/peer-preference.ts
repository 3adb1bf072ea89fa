/**
 * Chooses the broker that stores the WAL replica (the holder) for `wal=mirror:DEVICE,peer:`. Among the serving brokers in another zone and
 * on another machine, it takes the one that stores the fewest replicas. For a broker without `broker.rack`, its machine counts as its zone.
 *
 * A broker that is to be kept free of partitions (cordoned) or has a slow volume is the last resort. The other brokers on its machine are
 * the next worst, because they often have the same problem. For example, the brokers of a spot instance may notice its termination warning
 * up to a second apart.
 */

import { assert } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import type { Trouble } from "../../base/trouble.ts";
import { REGION_COUNT } from "../../config/limits.ts";
import { hasMark } from "../../metadata/balance/marks.ts";
import { isServing, listServing } from "../../metadata/broker-status.ts";
import type { BrokerState } from "../../metadata/entities.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { groupByMachine, listNeighbours } from "../../metadata/machines.ts";
import { isInUse, listHeldBy } from "../../metadata/takeovers/remote-wals.ts";
import { isAnswering, type PeerNetwork, SILENCE_MS } from "../../peer/peer-network.ts";
import { type SidePlace, tryHolderId } from "../../storage/wal/sides/wal-side.ts";
import { SLOW_WRITE } from "../load/volume-watch.ts";
import { REPLICA_FAILURES } from "../replicas/replicas.ts";
import { FailureSeries } from "./failure-series.ts";
import { areApart, locate } from "./possible-holders.ts";
import type { BetterPlace, Drawback, SidePreference } from "./side-preference.ts";

export interface PeerPreferenceOptions {
  readonly metadata: { readonly image: ClusterImage };
  readonly peers: Pick<PeerNetwork, "getState" | "isNetworkBusy">;
  readonly nodeId: number;
  readonly clock: Clock;
}

/**
 * A broker is not chosen to store the WAL replica if it has left a ping unanswered for this long. When a zone is lost, its brokers time out
 * at slightly different moments. The limit keeps the replica from moving from one dead broker to the next.
 */
const CANDIDATE_SILENCE_MS = 400;

/**
 * The marks that keep partitions off a broker (cordons) also make it a poor choice for storing a WAL replica. These are the ones that
 * count, the worst first. A slow volume is worse than all of them, because it delays producers now.
 */
const CORDONS = [
  ["leaving", "is leaving"],
  ["operator", "is kept empty"],
  ["notice", "may lose its machine"],
  ["slow", "is slow"],
] as const;

/**
 * The error codes with which another broker rejects a WAL replica for a reason that only an operator can fix. The error messages say how to
 * fix it.
 */
const LASTING_REFUSALS: ReadonlySet<string> = new Set([
  REPLICA_FAILURES.tooLarge,
  REPLICA_FAILURES.noFreeRegion,
  REPLICA_FAILURES.noHolder,
]);

/**
 * The interval between checks whether the WAL replica should move to a broker that stores fewer replicas. A move copies the part of the WAL
 * that is in use.
 */
const SPREAD_EVERY_MS = 2_000;

interface Candidate {
  readonly broker: BrokerState;
  /**
   * The broker's penalty for being cordoned (to be kept free of partitions) or for having a slow volume. Higher is worse, and 0 means
   * neither.
   */
  readonly rank: number;
  readonly hasTroubledNeighbour: boolean;
  readonly hasSlowWrites: boolean;
  readonly replicaCount: number;
  /**
   * The mean number of WAL replicas that the brokers on this candidate's machine store. It matters because they share a network interface.
   */
  readonly machineReplicaMean: number;
}

interface Avoidance {
  /** The epoch of the broker that is avoided for the WAL replica. Once it restarts with a new epoch, it is no longer avoided. */
  readonly brokerEpoch: number;
  readonly failures: FailureSeries;
  /** The error with which the broker last rejected a WAL replica. It is set only if the cause needs an operator. */
  refusal?: Trouble | undefined;
}

/** While a ping to the broker that stores the replica has waited this long, the replica is checked at this interval. */
const LATE_PING_MS = 50;

export class PeerPreference implements SidePreference {
  readonly #options: PeerPreferenceOptions;
  /** The brokers that have recently lost or declined this WAL's replica, by node id. */
  readonly #avoided = new Map<number, Avoidance>();
  #nextSpreadMs = 0;

  constructor(options: PeerPreferenceOptions) {
    this.#options = options;
  }

  isPreferred(place: SidePlace): boolean {
    return place.kind === "peer";
  }

  choose(isUrgent = false): SidePlace | string {
    const elsewhere = this.#listElsewhere();
    if (elsewhere.length === 0) return "no broker serves on another machine and with another broker.rack";
    const best = this.#findBest(elsewhere, isUrgent);
    if (best !== undefined) return { kind: "peer", nodeId: best.broker.nodeId };
    const refusal = elsewhere.map((broker) => this.#getRefusal(broker)).find((found) => found !== undefined);
    const example = refusal === undefined ? "" : ` (${refusal.message})`;
    return `each broker in another zone is unreachable, has no space for a WAL replica, or has failed or declined recently${example}`;
  }

  findMisfit(): string | undefined {
    const refusals = this.#listElsewhere().map((broker) => this.#getRefusal(broker));
    if (refusals.length === 0 || refusals.some((refusal) => refusal?.code !== REPLICA_FAILURES.tooLarge)) return undefined;
    return `the WAL is too large for each broker in another zone (${refusals[0]!.message})`;
  }

  findFault(place: SidePlace, sinceAnswerMs: number): string | undefined {
    const holderId = holderOf(place);
    const holder = this.#options.metadata.image.getBroker(holderId);
    if (holder === undefined || !isServing(holder)) return "the broker that stores the WAL replica has stopped";
    // Move the replica away from a broker that cannot write to the object store. That broker would run this broker's failover, which needs
    // such writes.
    if (hasMark(this.#options.metadata.image, holder, "unwritable"))
      return "the broker that stores the WAL replica cannot write to the object store";
    const state = this.#options.peers.getState(holderId);
    // A late answer to a ping is excused if the network is saturated, or if the broker still acknowledges the replica's writes. If such a
    // broker stops receiving altogether, the stalled writes will reveal that.
    if (isAnswering(state)) return undefined;
    const isExcused = state?.isConnected === true && (sinceAnswerMs < SILENCE_MS || this.#mayBeCongested(holderId));
    return isExcused ? undefined : "the broker that stores the WAL replica does not respond";
  }

  getCheckWithinMs(place: SidePlace): number {
    return (this.#options.peers.getState(holderOf(place))?.silentMs ?? 0) > LATE_PING_MS ? LATE_PING_MS : Infinity;
  }

  findDrawback(place: SidePlace): Drawback | undefined {
    return this.#findDrawback(holderOf(place));
  }

  /**
   * Returns a better broker to store this broker's WAL replica, if several brokers of this machine have their replicas on the same broker.
   * That happens at startup: they all choose the first broker that serves on another machine, so its volume must write all their replicas.
   * Only the one with the highest node id moves its replica, and only to a broker that stores at least two replicas fewer.
   */
  takeBetter(place: SidePlace, mayMove: boolean): BetterPlace | undefined {
    const { metadata, nodeId, clock } = this.#options;
    if (!mayMove || clock.monotonicMs() < this.#nextSpreadMs) return undefined;
    this.#nextSpreadMs = clock.monotonicMs() + SPREAD_EVERY_MS;
    const { image } = metadata;
    const held = listHeldBy(image.remoteWals(), holderOf(place));
    const sharing = listNeighbours(image, nodeId).filter((other) => held.some(({ walId }) => walId === other.walId));
    if (sharing.length === 0 || sharing.some((other) => other.nodeId > nodeId)) return undefined;
    const best = this.#findBest(this.#listElsewhere(), false);
    if (best === undefined || best.replicaCount > held.length - 2 || best.rank > 0 || best.hasTroubledNeighbour || best.hasSlowWrites)
      return undefined;
    const reason = `its holder stores ${held.length} replicas, and broker ${best.broker.nodeId} stores ${best.replicaCount}`;
    return { place: { kind: "peer", nodeId: best.broker.nodeId }, reason, mayPause: false };
  }

  /** Returns whether the broker that `place` names has reported slow writes to its volume. The cause may be load or a fault. */
  hasSlowWrites(place: SidePlace): boolean {
    return (this.#options.peers.getState(holderOf(place))?.volume?.writeMs ?? 0) >= SLOW_WRITE.leastMs;
  }

  noteLost(place: SidePlace): void {
    this.#avoid(holderOf(place));
  }

  noteDeclined(place: SidePlace, trouble?: Trouble): void {
    this.#avoid(holderOf(place), trouble !== undefined && LASTING_REFUSALS.has(trouble.code) ? trouble : undefined);
  }

  close(): void {}

  #listElsewhere(): BrokerState[] {
    const { metadata, nodeId } = this.#options;
    const { image } = metadata;
    const own = image.getBroker(nodeId);
    return listServing<BrokerState>(image).filter((other) => own !== undefined && areApart(locate(image, own), locate(image, other)));
  }

  #findBest(elsewhere: readonly BrokerState[], isUrgent: boolean): Candidate | undefined {
    const { metadata, peers, nodeId } = this.#options;
    const { image } = metadata;
    const replicas = Map.groupBy([...image.remoteWals()].filter(isInUse), ({ side }) => tryHolderId(side.place));
    const countReplicas = (broker: BrokerState): number => replicas.get(broker.nodeId)?.length ?? 0;
    const isTroubled = (broker: BrokerState): boolean =>
      this.#findDrawback(broker.nodeId) !== undefined ||
      peers.getState(broker.nodeId)?.isDraining === true ||
      this.#isAvoided(broker, false);
    const candidates = groupByMachine(image, elsewhere).flatMap((machine) => {
      const troubled = machine.filter(isTroubled);
      return machine
        .filter((broker) => this.#isAvailable(broker, isUrgent) && countReplicas(broker) < REGION_COUNT - 1)
        .map((broker) => ({
          broker,
          rank: this.#findDrawback(broker.nodeId)?.rank ?? 0,
          hasTroubledNeighbour: troubled.some((other) => other !== broker),
          hasSlowWrites: this.hasSlowWrites({ kind: "peer", nodeId: broker.nodeId }),
          replicaCount: countReplicas(broker),
          machineReplicaMean: machine.reduce((sum, each) => sum + countReplicas(each), 0) / machine.length,
        }));
    });
    // Brokers that choose at the same moment must not all pick the same candidate. So equally good candidates are sorted by node id,
    // beginning at the lowest node id on this machine and wrapping around. This machine's first broker takes the first candidate, its
    // second broker the second, and so on.
    const ownIds = [nodeId, ...listNeighbours(image, nodeId).map((other) => other.nodeId)].sort((left, right) => left - right);
    const isBefore = ({ broker }: Candidate): number => Number(broker.nodeId < ownIds[0]!);
    candidates.sort((left, right) => compare(left, right) || isBefore(left) - isBefore(right) || left.broker.nodeId - right.broker.nodeId);
    const equals = candidates.filter((candidate) => compare(candidate, candidates[0]!) === 0);
    return equals[ownIds.indexOf(nodeId) % equals.length];
  }

  #isAvoided({ nodeId, brokerEpoch }: Pick<BrokerState, "nodeId" | "brokerEpoch">, isUrgent: boolean): boolean {
    const avoidance = this.#avoided.get(nodeId);
    return avoidance?.brokerEpoch === brokerEpoch && avoidance.failures.isPaused(this.#options.clock.monotonicMs(), isUrgent);
  }

  #getRefusal({ nodeId, brokerEpoch }: BrokerState): Trouble | undefined {
    const avoidance = this.#avoided.get(nodeId);
    return avoidance?.brokerEpoch === brokerEpoch ? avoidance.refusal : undefined;
  }

  #findDrawback(holderId: number): Drawback | undefined {
    const { metadata, peers } = this.#options;
    const volume = peers.getState(holderId)?.volume;
    if (volume?.isSlow === true)
      return { rank: CORDONS.length + 1, reason: `the volume of broker ${holderId} is slow`, slowWriteMs: volume.writeMs };
    const { image } = metadata;
    const holder = image.getBroker(holderId);
    const index = holder === undefined ? -1 : CORDONS.findIndex(([mark]) => hasMark(image, holder, mark));
    return index < 0 ? undefined : { rank: CORDONS.length - index, reason: `broker ${holderId} ${CORDONS[index]![1]}` };
  }

  /**
   * Returns whether the network to the broker `holderId` may be saturated. Only a sender notices saturation. So besides that broker's own
   * report, this checks this broker's network, and the reports of all brokers that send WAL replicas to `holderId`.
   */
  #mayBeCongested(holderId: number): boolean {
    const { metadata, peers } = this.#options;
    const held = new Set(listHeldBy(metadata.image.remoteWals(), holderId).map(({ walId }) => walId));
    const senders = metadata.image.brokers().filter(({ nodeId, walId }) => nodeId === holderId || held.has(walId));
    return peers.isNetworkBusy() || senders.some(({ nodeId }) => peers.getState(nodeId)?.isBusy === true);
  }

  #isAvailable({ nodeId, brokerEpoch, walId }: BrokerState, isUrgent: boolean): boolean {
    const { metadata, peers } = this.#options;
    if (this.#isAvoided({ nodeId, brokerEpoch }, isUrgent)) return false;
    // Skip a broker that is suspected of having failed, or whose own WAL has no remote replica. The latter reserves no space on its device
    // for the replicas of others.
    if (!isInUse(metadata.image.getRemoteWal(walId)) || metadata.image.getSuspicion(nodeId) !== undefined) return false;
    if (hasMark(metadata.image, { nodeId, brokerEpoch }, "unwritable")) return false;
    const state = peers.getState(nodeId);
    return state?.isConnected === true && state.isDraining !== true && state.silentMs < CANDIDATE_SILENCE_MS;
  }

  #avoid(nodeId: number, refusal?: Trouble): void {
    const { metadata, clock } = this.#options;
    for (const [id, { brokerEpoch }] of this.#avoided)
      if (metadata.image.getBroker(id)?.brokerEpoch !== brokerEpoch) this.#avoided.delete(id);
    const broker = metadata.image.getBroker(nodeId);
    if (broker === undefined) return;
    const avoidance = this.#avoided.getOrInsert(nodeId, { brokerEpoch: broker.brokerEpoch, failures: new FailureSeries() });
    avoidance.failures.noteFailure(clock.monotonicMs());
    avoidance.refusal = refusal;
  }
}

/** Compares two candidates for storing the WAL replica. The better one sorts first. */
function compare(left: Candidate, right: Candidate): number {
  return (
    left.rank - right.rank ||
    Number(left.hasTroubledNeighbour) - Number(right.hasTroubledNeighbour) ||
    // Prefer a broker with a `broker.rack`, because one without it may be in the same zone as this broker.
    Number(left.broker.rack === undefined) - Number(right.broker.rack === undefined) ||
    Number(left.hasSlowWrites) - Number(right.hasSlowWrites) ||
    left.replicaCount - right.replicaCount ||
    left.machineReplicaMean - right.machineReplicaMean
  );
}

function holderOf(place: SidePlace): number {
  assert(place.kind === "peer", "only a peer side has a holder");
  return place.nodeId;
}
