/**
 * Says which brokers are suspected of having failed, and since when. It only reports: a suspicion may be wrong, and moves nothing.
 *
 * A broker is suspected when its connection is lost, when it does not answer a ping, or when it has signed off and still has partitions.
 */
import type { Clock } from "../../base/clock.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import { hasLeft, isRunning } from "../../metadata/broker-status.ts";
import type { BrokerState } from "../../metadata/entities.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import type { PeerNetwork } from "../../peer/peer-network.ts";

export interface FailureDetectorOptions {
  readonly metadata: Pick<BrokerMetadata, "image">;
  readonly peers: Pick<PeerNetwork, "getState" | "onLost">;
  readonly nodeId: number;
  readonly clock: Pick<Clock, "monotonicMs">;
}

export interface Suspicion {
  /** The registration that is suspected. */
  readonly brokerEpoch: number;
  /** By the monotonic clock. */
  readonly sinceMs: number;
  /** How long it must last before anybody acts on it. */
  readonly graceMs: number;
}

export interface PeerReport {
  readonly nodeId: number;
  /** It is suspected, or its answer to a ping is overdue. */
  readonly isLate: boolean;
  readonly suspicion: Suspicion | undefined;
}

/** A ping that has no answer for so long is overdue. */
const LATE_MS = 250;
/** A ping that has no answer for so long raises a suspicion. */
const SILENCE_MS = 1_500;
/** A broker that was never reached may be starting, or this one is. */
const FIRST_CONTACT_MS = 1_500;
/** A broker that has stopped as the last of the cluster may be starting again now. */
const COMING_BACK_MS = 3_000;

/** The registrations of other brokers that have not ended. */
export function listOthers(image: ClusterImage, nodeId: number): readonly BrokerState[] {
  return image.brokers().filter((broker) => broker.nodeId !== nodeId && !hasLeft(broker));
}

export class FailureDetector {
  readonly #options: FailureDetectorOptions;
  /** Node id -> epoch of the registration whose connection was lost. A later registration may be starting. */
  readonly #lostEpochs = new Map<number, number>();
  readonly #lossListeners: (() => void)[] = [];
  /** By node id, as of the last check. */
  #suspicions = new Map<number, Suspicion | undefined>();

  constructor(options: FailureDetectorOptions) {
    this.#options = options;
    options.peers.onLost((nodeId) => {
      const broker = options.metadata.image.getBroker(nodeId);
      if (broker !== undefined) this.#lostEpochs.set(nodeId, broker.brokerEpoch);
      for (const listener of this.#lossListeners) listener();
    });
  }

  /** A connection was lost, so a check should not wait for its turn. */
  onLoss(listener: () => void): void {
    this.#lossListeners.push(listener);
  }

  /** One report for each other broker. A suspicion begins at the first check that finds its reason. */
  checkPeers(): readonly PeerReport[] {
    const { metadata, peers, nodeId: ownId } = this.#options;
    const reports = listOthers(metadata.image, ownId).map((broker): PeerReport => {
      const { nodeId } = broker;
      const suspicion = this.#trySuspect(broker);
      return { nodeId, suspicion, isLate: suspicion !== undefined || (peers.getState(nodeId)?.silentMs ?? 0) >= LATE_MS };
    });
    this.#suspicions = new Map(reports.map(({ nodeId, suspicion }) => [nodeId, suspicion]));
    return reports;
  }

  #trySuspect(broker: BrokerState): Suspicion | undefined {
    const graceMs = this.#findGraceMs(broker);
    if (graceMs === undefined) return undefined;
    const { nodeId, brokerEpoch } = broker;
    const known = this.#suspicions.get(nodeId);
    return { brokerEpoch, graceMs, sinceMs: known?.brokerEpoch === brokerEpoch ? known.sinceMs : this.#options.clock.monotonicMs() };
  }

  /** Undefined: there is no reason for a suspicion. */
  #findGraceMs(broker: BrokerState): number | undefined {
    const { peers, metadata } = this.#options;
    const { nodeId, walId, brokerEpoch } = broker;
    if (!isRunning(broker)) return metadata.image.hasPartitionsOf(walId) ? COMING_BACK_MS : undefined;
    const state = peers.getState(nodeId);
    if (state === undefined) return undefined;
    if (!state.isConnected) return this.#lostEpochs.get(nodeId) === brokerEpoch ? 0 : FIRST_CONTACT_MS;
    this.#lostEpochs.delete(nodeId);
    return state.silentMs >= SILENCE_MS ? 0 : undefined;
  }
}
