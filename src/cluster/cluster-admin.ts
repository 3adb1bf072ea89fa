/** The interface through which request handlers administer the whole cluster. `peer-cluster-admin.ts` implements it. */

import type { WalRemoteConfig } from "../config/config.ts";
import type { MemoryStorage } from "../machine/memory-storage.ts";
import type { SupportedFeature } from "../metadata/features.ts";
import type { MachineName } from "../metadata/machines.ts";
import type { BalanceReport, BalanceRequest } from "../protocol/balance-report.ts";
import type { BuildReport, WalReport } from "../protocol/broker-report.ts";
import type { StreamId } from "../storage/types.ts";
import type { KnownWait } from "./takeover/wal-waits.ts";

/** A partition and its new leader. If `toNodeId` is undefined, the current leader stays, so a move in progress is cancelled. */
export interface MoveRequest extends StreamId {
  readonly toNodeId: number | undefined;
  /**
   * Set if the partition moves because its leader is being drained. Other requested moves pin the partition to its new leader, but this one
   * does not.
   */
  readonly isDrain?: true;
}

/**
 * The result of a request to move a partition. "idle" means that the request cancels a move, but none was in progress. "unreachable" means
 * that the partition's leader does not respond, so the outcome is unknown.
 */
export type MoveOutcome = "accepted" | "idle" | "unreachable";

export interface OngoingMove extends StreamId {
  readonly fromNodeId: number;
  readonly toNodeId: number;
}

/**
 * The state of a broker:
 * - "serving": the broker responds.
 * - "draining": it responds, and is about to stop.
 * - "silent": it is registered and does not respond.
 * - "stopped": it has stopped, and its partitions may be waiting for it to start again.
 * - "left": it has left the cluster, or it died and other brokers have its partitions.
 */
export type BrokerCondition = "serving" | "draining" | "silent" | "stopped" | "left";

export interface BrokerReport {
  readonly nodeId: number;
  readonly condition: BrokerCondition;
  readonly walId: string;
  /** The WAL's location as in the setting `wal`, without options. It is "" if the broker's registration does not have it. */
  readonly walPlace: string;
  /**
   * The newest version of the cluster's metadata format that the broker's release can read. It is undefined if the broker's registration
   * does not include it.
   */
  readonly formatLevel?: number | undefined;
  /** The broker's configured remote WAL replica, or undefined if it has none or does not respond. */
  readonly walRemote?: WalRemoteConfig | undefined;
  /** Why the remote replica of the broker's WAL is where it is. See `SideManager.reason`. */
  readonly sideReason?: string | undefined;
  /** Why the remote replica of the broker's WAL stays on a slow or cordoned broker. See `SideManager.obstacle`. */
  readonly sideObstacle?: string | undefined;
  /** The wall-clock time at which the broker began to serve, or undefined if it does not respond. */
  readonly startedAtMs: number | undefined;
  /** The number of the last metadata log entry (slot) that the broker has read, or undefined if it does not respond. */
  readonly slot: number | undefined;
  /** The feature levels that the broker's release supports, or undefined if it does not respond. */
  readonly features: readonly SupportedFeature[] | undefined;
  /** The build of Weir that the broker runs, or undefined if it does not respond. */
  readonly build?: BuildReport | undefined;
  /** The share of time in which the broker's event loop is busy. It is undefined if the broker does not respond, or does not know it. */
  readonly busyShare?: number | undefined;
  /**
   * What the broker knows of the failovers of other brokers: for each WAL that awaits recovery, what the recovery is waiting for. It is
   * undefined if the broker does not respond.
   */
  readonly waits?: readonly KnownWait[] | undefined;
  /** Which of the broker's storage paths are on a file system in memory. It is undefined if the broker does not respond. */
  readonly inMemory?: MemoryStorage | undefined;
  readonly machine?: MachineName | undefined;
}

export interface ClusterAdmin {
  /**
   * The broker that clients should send administrative requests to. It is the controller if that is reachable. Otherwise it is this broker,
   * which can serve such requests too.
   */
  readonly controllerNodeId: number;
  /**
   * Returns true if the metadata log lists the broker as running, but clients must not be sent to it. There are two cases:
   * - It does not respond to this broker, and has not responded to a suspicion of failure in the metadata log either.
   * - It is leaving the cluster, and has no partitions.
   */
  isDown(nodeId: number): boolean;
  /** Resolves when the leaders have accepted the moves, which continue after that. The outcomes are in the order of `requests`. */
  move(requests: readonly MoveRequest[], deadlineMs: number): Promise<readonly MoveOutcome[]>;
  listMoves(deadlineMs: number): Promise<readonly OngoingMove[]>;
  /** All registered brokers in order of node id. */
  describeBrokers(deadlineMs: number): Promise<readonly BrokerReport[]>;
  /** Describes the WALs of brokers that `describeBrokers` has returned, by node id. */
  describeWals(brokers: readonly BrokerReport[]): Promise<ReadonlyMap<number, WalReport>>;
  /**
   * Returns the partition balancer's report of the brokers' load. Resolves with undefined if there is no balancer (`cluster.brokers=one`).
   * Rejects with a Trouble if the broker that runs the balancer does not respond.
   */
  describeBalance(question: BalanceRequest, deadlineMs: number): Promise<BalanceReport<StreamId> | undefined>;
  /** Makes every leader upload the records of these topics that are only in its WAL. Rejects with a Trouble. */
  uploadTopics(topicIds: readonly string[], deadlineMs: number): Promise<void>;
  /**
   * Cordons a broker on behalf of an operator if `isKeptEmpty` is true, and otherwise uncordons it. Returns the reason if that is refused.
   * Rejects with a Trouble if the metadata log cannot be written in time.
   */
  keepEmpty(nodeId: number, isKeptEmpty: boolean, deadlineMs: number): Promise<string | undefined>;
  /**
   * Removes the registration of a broker that has left the cluster. Returns the reason if that is refused. Rejects with a Trouble if the
   * metadata log cannot be written in time.
   */
  removeBroker(nodeId: number, deadlineMs: number): Promise<string | undefined>;
}
