/** Reports whether each other broker is connected and responds to pings. It only reports: silence may have any cause, and moves nothing. */
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import { hasLeft, isRunning } from "../../metadata/broker-status.ts";
import type { BrokerState } from "../../metadata/entities.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { isAnswering, type PeerNetwork, type PeerState } from "../../peer/peer-network.ts";

export interface FailureDetectorOptions {
  readonly metadata: Pick<BrokerMetadata, "image">;
  readonly peers: Pick<PeerNetwork, "getState" | "onLost">;
  readonly nodeId: number;
}

export type Contact =
  | "answering"
  /** It answers, and says that it cannot reach the bucket or most brokers, or that it alone cannot write to the bucket. */
  | "cut-off"
  /** It has owed the answer to a ping for 1 s, or its connection has ended and the next one is not made yet. */
  | "silent"
  /** Its connection has ended, and the next attempt has failed. */
  | "lost"
  /** This registration has never been connected. It may be starting, or this broker is. */
  | "unreached"
  /** It has signed off, or has no peer listener. */
  | "none";

export interface PeerReport {
  readonly broker: BrokerState;
  readonly contact: Contact;
  /** For how long it has owed the answer to a ping. It is infinite without a connection. */
  readonly silentMs: number;
  /** The newest slot at the last check that found it answering in time. Undefined: no check has. */
  readonly heardSlot: number | undefined;
  /** As in `PeerState`. */
  readonly isBusy?: boolean;
}

/** What is remembered of one registration. */
interface History {
  readonly brokerEpoch: number;
  isLost: boolean;
  heardSlot: number | undefined;
}

/** A ping that has no answer for so long is overdue. */
export const LATE_MS = 250;
/** Less than the silence that raises a suspicion, so that brokers that were cut off at almost the same moment are not counted. */
const REACHED_MS = 500;

/** The registrations of other brokers that have not ended. */
export function listOthers(image: ClusterImage, nodeId: number): readonly BrokerState[] {
  return image.brokers().filter((broker) => broker.nodeId !== nodeId && !hasLeft(broker));
}

export function isHeard({ contact }: PeerReport): boolean {
  return contact === "answering" || contact === "cut-off";
}

/** How many brokers this one reaches, itself included. */
export function countReached(reports: readonly PeerReport[]): number {
  return 1 + reports.filter(({ silentMs }) => silentMs < REACHED_MS).length;
}

/** Whether `count` is more than half of this broker and the running ones of `reports`. */
export function isMajority(count: number, reports: readonly PeerReport[]): boolean {
  return 2 * count > 1 + reports.filter(({ broker }) => isRunning(broker)).length;
}

export class FailureDetector {
  readonly #options: FailureDetectorOptions;
  readonly #lossListeners: (() => void)[] = [];
  /** By node id. */
  #histories = new Map<number, History>();

  constructor(options: FailureDetectorOptions) {
    this.#options = options;
    options.peers.onLost((nodeId) => {
      const broker = options.metadata.image.getBroker(nodeId);
      if (broker !== undefined) this.#histories.set(nodeId, { ...this.#getHistory(broker), isLost: true });
      for (const listener of this.#lossListeners) listener();
    });
  }

  /** A connection was lost, so a check should not wait for its turn. */
  onLoss(listener: () => void): void {
    this.#lossListeners.push(listener);
  }

  /** One report for each other broker. */
  checkPeers(): readonly PeerReport[] {
    const { metadata, peers, nodeId } = this.#options;
    const histories = new Map<number, History>();
    const reports = listOthers(metadata.image, nodeId).map((broker): PeerReport => {
      const history = this.#getHistory(broker);
      histories.set(broker.nodeId, history);
      const state = isRunning(broker) ? peers.getState(broker.nodeId) : undefined;
      const silentMs = state?.isConnected === true ? state.silentMs : Number.POSITIVE_INFINITY;
      if (state?.isConnected === true) history.isLost = false;
      if (silentMs < LATE_MS) history.heardSlot = metadata.image.slot;
      return {
        broker,
        contact: classify(state, history),
        silentMs,
        heardSlot: history.heardSlot,
        ...(state?.isBusy ? { isBusy: true } : {}),
      };
    });
    this.#histories = histories;
    return reports;
  }

  #getHistory({ nodeId, brokerEpoch }: BrokerState): History {
    const known = this.#histories.get(nodeId);
    return known?.brokerEpoch === brokerEpoch ? known : { brokerEpoch, isLost: false, heardSlot: undefined };
  }
}

function classify(state: PeerState | undefined, { isLost, heardSlot }: History): Contact {
  if (state === undefined) return "none";
  if (isAnswering(state)) return state.isCutOff === true ? "cut-off" : "answering";
  if (isLost) return "lost";
  return state.isConnected || heardSlot !== undefined ? "silent" : "unreached";
}
