/**
 * Chooses the broker that stores the WAL replica (the holder) for `wal=mirror:DEVICE,peer:`. It is a serving broker in another zone and on
 * another machine, with the fewest replicas. A broker without `broker.rack` is in a zone that consists of its machine.
 * A broker that is cordoned or has a slow volume is the last resort. Its neighbours come just before it, because the cause is often their
 * machine's. For example, the brokers of a machine read a spot notice up to a second apart.
 */
import { assert } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import type { Trouble } from "../../base/trouble.ts";
import { hasMark } from "../../metadata/balance/marks.ts";
import { isServing, listServing } from "../../metadata/broker-status.ts";
import type { BrokerState } from "../../metadata/entities.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { listNeighbours } from "../../metadata/machines.ts";
import { isInUse, listHeldBy } from "../../metadata/takeovers/remote-wals.ts";
import { isAnswering, type PeerNetwork, SILENCE_MS } from "../../peer/peer-network.ts";
import type { SidePlace } from "../../storage/wal/sides/wal-side.ts";
import { REGION_COUNT } from "../../storage/wal/wal-format.ts";
import { SLOW_WRITE } from "../load/volume-watch.ts";
import { REPLICA_FAILURES } from "../replicas/replicas.ts";
import { FailureSeries } from "./failure-series.ts";
import { areApart, locate } from "./possible-holders.ts";
import type { Drawback, SidePreference } from "./side-preference.ts";

export interface PeerPreferenceOptions {
  readonly metadata: { readonly image: ClusterImage };
  readonly peers: Pick<PeerNetwork, "getState" | "isNetworkBusy">;
  readonly nodeId: number;
  readonly clock: Clock;
}

/**
 * The ping delay from which a broker is not chosen as holder. When a zone is lost, its brokers have been silent for slightly different
 * times, and none of them may replace the first one.
 */
const CANDIDATE_SILENCE_MS = 400;

/** The cordons (marks) of a holder, the worst first. A slow volume is worse than all of them, because it delays producers now. */
const CORDONS = [
  ["leaving", "is leaving"],
  ["operator", "is kept empty"],
  ["notice", "may lose its machine"],
  ["slow", "is slow"],
] as const;

/** The rejections that need an operator. Each has its remedy in its message. */
const LASTING_REFUSALS: ReadonlySet<string> = new Set([
  REPLICA_FAILURES.tooLarge,
  REPLICA_FAILURES.noFreeRegion,
  REPLICA_FAILURES.noHolder,
]);

interface Avoidance {
  /** The epoch of the avoided broker. Its next process is not avoided. */
  readonly brokerEpoch: number;
  readonly failures: FailureSeries;
  /** Its last failure, if that needs an operator. */
  refusal?: Trouble | undefined;
}

export class PeerPreference implements SidePreference {
  readonly #options: PeerPreferenceOptions;
  /** By node id. */
  readonly #avoided = new Map<number, Avoidance>();

  constructor(options: PeerPreferenceOptions) {
    this.#options = options;
  }

  isPreferred(place: SidePlace): boolean {
    return place.kind === "peer";
  }

  choose(isUrgent = false): SidePlace | string {
    const { metadata, nodeId } = this.#options;
    const { image } = metadata;
    const elsewhere = this.#listElsewhere();
    if (elsewhere.length === 0) return "no broker serves on another machine and with another broker.rack";
    const ranked = elsewhere
      .filter((broker) => this.#isAvailable(broker, isUrgent))
      .map((broker) => ({
        broker,
        replicaCount: listHeldBy(image.remoteWals(), broker.nodeId).length,
        rank: this.#findDrawback(broker.nodeId)?.rank ?? 0,
        ...this.#describeNeighbours(broker),
        hasSlowWrites: this.hasSlowWrites({ kind: "peer", nodeId: broker.nodeId }),
      }))
      .filter(({ replicaCount }) => replicaCount < REGION_COUNT - 1)
      .sort(
        (left, right) =>
          left.rank - right.rank ||
          Number(left.hasTroubledNeighbour) - Number(right.hasTroubledNeighbour) ||
          // A broker without a rack may be in this zone after all.
          Number(left.broker.rack === undefined) - Number(right.broker.rack === undefined) ||
          Number(left.hasSlowWrites) - Number(right.hasSlowWrites) ||
          left.replicaCount - right.replicaCount ||
          left.replicasPerNeighbour - right.replicasPerNeighbour ||
          // Each owner begins after its own node id, so owners that choose at the same moment spread out.
          Number(left.broker.nodeId < nodeId) - Number(right.broker.nodeId < nodeId),
      );
    if (ranked[0] !== undefined) return { kind: "peer", nodeId: ranked[0].broker.nodeId };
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
    // Only the holder could take this WAL over.
    if (hasMark(this.#options.metadata.image, holder, "unwritable"))
      return "the broker that stores the WAL replica cannot write to the object store";
    const state = this.#options.peers.getState(holderId);
    // A late ping proves nothing on a saturated network, or while the holder acknowledges writes. A replica that moves no byte does.
    if (isAnswering(state)) return undefined;
    const isExcused = state?.isConnected === true && (sinceAnswerMs < SILENCE_MS || this.#mayBeCongested(holderId));
    return isExcused ? undefined : "the broker that stores the WAL replica does not respond";
  }

  findDrawback(place: SidePlace): Drawback | undefined {
    return this.#findDrawback(holderOf(place));
  }

  /** Returns whether the holder's last writes were slow, whether from load or from a fault. */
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

  #describeNeighbours({ nodeId }: BrokerState): { readonly hasTroubledNeighbour: boolean; readonly replicasPerNeighbour: number } {
    const { metadata, peers } = this.#options;
    const { image } = metadata;
    const neighbours = listNeighbours(image, nodeId);
    const isTroubled = (other: BrokerState): boolean =>
      this.#findDrawback(other.nodeId) !== undefined || peers.getState(other.nodeId)?.isDraining === true || this.#isAvoided(other, false);
    const replicaCount = neighbours.reduce((sum, other) => sum + listHeldBy(image.remoteWals(), other.nodeId).length, 0);
    return { hasTroubledNeighbour: neighbours.some(isTroubled), replicasPerNeighbour: replicaCount / Math.max(1, neighbours.length) };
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
   * Only a sender notices a saturated network. So a holder whose network is saturated by replicas does not report it, but their owners do.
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
    // A device-only WAL has no regions.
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

function holderOf(place: SidePlace): number {
  assert(place.kind === "peer", "only a peer side has a holder");
  return place.nodeId;
}
