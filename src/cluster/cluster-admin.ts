/** The interface through which request handlers administer the whole cluster. `peer-cluster-admin.ts` implements it. */

import type { WalRemoteConfig } from "../config/config.ts";
import type { MemoryStorage } from "../machine/memory-storage.ts";
import type { SupportedFeature } from "../metadata/features.ts";
import type { BalanceReport, BalanceRequest } from "../protocol/balance-report.ts";
import type { BuildReport, WalReport } from "../protocol/broker-report.ts";
import type { StreamId } from "../storage/types.ts";
import type { KnownWait } from "./takeover/wal-waits.ts";

/** A partition and the broker that is to own it. undefined: the one that owns it now, so a move that is under way is cancelled. */
export interface MoveRequest extends StreamId {
  readonly toNodeId: number | undefined;
  /** The move only empties its broker, so it does not pin the partition. */
  readonly isDrain?: true;
}

/** "idle": there was nothing to cancel. "unreachable": the partition's owner does not answer, and what it does is not known. */
export type MoveOutcome = "accepted" | "idle" | "unreachable";

export interface OngoingMove extends StreamId {
  readonly fromNodeId: number;
  readonly toNodeId: number;
}

/**
 * "serving": it answers. "draining": it answers, and is about to stop. "silent": it is registered and does not answer. "stopped": it has stopped, and partitions may wait for its next start. "left": it has
 * left the cluster, or it died and others have its partitions.
 */
export type BrokerCondition = "serving" | "draining" | "silent" | "stopped" | "left";

export interface BrokerReport {
  readonly nodeId: number;
  readonly condition: BrokerCondition;
  readonly walId: string;
  /** As in the setting `wal`, without options; "" when its registration does not say it. */
  readonly walPlace: string;
  /** The newest cluster format that its release reads. Undefined: its registration does not say it. */
  readonly formatLevel?: number | undefined;
  /** The remote side that it is configured for. Undefined: it has none, or it does not answer. */
  readonly walRemote?: WalRemoteConfig | undefined;
  /** As `SideManager.reason`. */
  readonly sideReason?: string | undefined;
  /** As `SideManager.obstacle`. */
  readonly sideObstacle?: string | undefined;
  /** Wall time at which it began to serve; undefined when it does not answer. */
  readonly startedAtMs: number | undefined;
  /** Up to which slot it has read the metadata log; undefined when it does not answer. */
  readonly slot: number | undefined;
  /** Feature levels that its release understands; undefined when it does not answer. */
  readonly features: readonly SupportedFeature[] | undefined;
  /** Undefined when it does not answer. */
  readonly build?: BuildReport | undefined;
  /** The busy share of its event loop. Undefined when it does not answer, or does not know it. */
  readonly busyShare?: number | undefined;
  /** What it does about the WALs of failed brokers. Undefined when it does not answer, or runs an earlier release. */
  readonly waits?: readonly KnownWait[] | undefined;
  /** Which of its paths are kept in memory. Undefined when it does not answer, or runs an earlier release. */
  readonly inMemory?: MemoryStorage | undefined;
}

export interface ClusterAdmin {
  /** Whom clients should ask to change the cluster: the controller while it can be reached, else this broker, which can do it too. */
  readonly controllerNodeId: number;
  /**
   * The metadata log lists the broker as running, but clients are not sent to it. Either it answers neither this broker nor its suspicion,
   * or it is leaving and has no partitions.
   */
  isDown(nodeId: number): boolean;
  /** Answers when the owners have taken the moves, which go on after that. In the order of `requests`. */
  move(requests: readonly MoveRequest[], deadlineMs: number): Promise<readonly MoveOutcome[]>;
  listMoves(deadlineMs: number): Promise<readonly OngoingMove[]>;
  /** All registered brokers in order of node id. */
  describeBrokers(deadlineMs: number): Promise<readonly BrokerReport[]>;
  /** By node id, for brokers as `describeBrokers` has found them. */
  describeWals(brokers: readonly BrokerReport[]): Promise<ReadonlyMap<number, WalReport>>;
  /** Undefined: there is no balancer (`cluster.brokers=one`). Rejects with a Trouble if the planner does not answer. */
  describeBalance(question: BalanceRequest, deadlineMs: number): Promise<BalanceReport<StreamId> | undefined>;
  /** Every owner uploads the newest records of these topics. Rejects with a Trouble. */
  uploadTopics(topicIds: readonly string[], deadlineMs: number): Promise<void>;
  /** Sets or removes the operator's mark. Returns why not. Rejects with a Trouble when the metadata log cannot be written in time. */
  keepEmpty(nodeId: number, isKeptEmpty: boolean, deadlineMs: number): Promise<string | undefined>;
  /** Forgets a broker that has left. Returns why not. Rejects with a Trouble when the metadata log cannot be written in time. */
  removeBroker(nodeId: number, deadlineMs: number): Promise<string | undefined>;
}
