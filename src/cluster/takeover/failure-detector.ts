/**
 * Reports whether each other broker is connected and responds to pings. Silence may have any cause, so a report alone moves no partition.
 */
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
  /**
   * The other broker answers pings, but reports a connectivity problem of its own. It cannot reach the bucket, or cannot reach most
   * brokers, or is the only broker that cannot write to the bucket.
   */
  | "cut-off"
  /** The broker has not responded to a ping for 1 s, or its connection has closed and is not yet reestablished. */
  | "silent"
  /** The connection to the broker has closed, and the attempt to reconnect has failed. */
  | "lost"
  /**
   * This broker has never connected to the other broker since the other one registered in the cluster. Either of them may still be
   * starting.
   */
  | "unreached"
  /** The other broker cannot be pinged: the metadata log records it as stopped, or it has no listener for connections between brokers. */
  | "none";

export interface PeerReport {
  readonly broker: BrokerState;
  readonly contact: Contact;
  /** For how long a ping to the broker has been waiting for its response. It is infinite without a connection. */
  readonly silentMs: number;
  /**
   * The number of the newest metadata log entry that this broker had applied when it last saw the other broker answer pings in time. It is
   * undefined if that has not happened since the other broker registered.
   */
  readonly heardSlot: number | undefined;
  /** True if the other broker reports that its network bandwidth is or recently was used up. Its responses to pings may then be late. */
  readonly isBusy?: boolean;
}

/** What the failure detector remembers about its connection to another broker. It is reset when that broker registers again. */
interface History {
  readonly brokerEpoch: number;
  isLost: boolean;
  heardSlot: number | undefined;
}

/** A ping is overdue when it has had no response for this long. */
export const LATE_MS = 250;
/**
 * Another broker counts as unreachable once a ping to it has been unanswered for this long. This is shorter than the 1 s after which a
 * broker is suspected of having failed. So if this broker loses contact with several brokers at once, it knows that all are unreachable
 * before it suspects any of them.
 */
const REACHED_MS = 500;

/** Lists the other brokers that have not left the cluster. Stopped brokers are included. */
export function listOthers(image: ClusterImage, nodeId: number): readonly BrokerState[] {
  return image.brokers().filter((broker) => broker.nodeId !== nodeId && !hasLeft(broker));
}

export function isHeard({ contact }: PeerReport): boolean {
  return contact === "answering" || contact === "cut-off";
}

/** Counts the brokers that this broker can reach, including itself. */
export function countReached(reports: readonly PeerReport[]): number {
  return 1 + reports.filter(({ silentMs }) => silentMs < REACHED_MS).length;
}

/** Whether `count` brokers are a majority of all running brokers, including this one. */
export function isMajority(count: number, reports: readonly PeerReport[]): boolean {
  return 2 * count > 1 + reports.filter(({ broker }) => isRunning(broker)).length;
}

export class FailureDetector {
  readonly #options: FailureDetectorOptions;
  readonly #lossListeners: (() => void)[] = [];
  /** For each other broker, by node id: whether the connection to it was lost, and when it last answered pings in time. */
  #histories = new Map<number, History>();

  constructor(options: FailureDetectorOptions) {
    this.#options = options;
    options.peers.onLost((nodeId) => {
      const broker = options.metadata.image.getBroker(nodeId);
      if (broker !== undefined) this.#histories.set(nodeId, { ...this.#getHistory(broker), isLost: true });
      for (const listener of this.#lossListeners) listener();
    });
  }

  /** Calls `listener` when the connection to another broker is lost, so that the caller can check for a broker failure at once. */
  onLoss(listener: () => void): void {
    this.#lossListeners.push(listener);
  }

  /** Returns the current state of the connection to each other broker. */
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
