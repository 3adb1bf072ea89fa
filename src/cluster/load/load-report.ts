/**
 * The messages in which brokers report their load to each other. They are sent over the connections between brokers, and are stored
 * nowhere. All load ("work") is in bytes a second, as `partition/traffic.ts` counts it.
 */
import { peerCall } from "../../peer/peer-call.ts";

/**
 * The base load, in bytes a second, that is added to every partition of a non-internal topic. It makes the balancer spread idle partitions
 * by count.
 */
export const IDLE_WORK = 10_000;
/** The utilization at which autoscalers aim. */
export const TARGET_USE = 0.6;
/** A broker's load report, or the cluster's stats, count as missing once they are this old. */
export const FRESH_MS = 6_000;
export const SURVEY_EVERY_MS = 2_000;

/** Moving averages over 10 s and over 60 s. */
export interface Averages {
  readonly short: number;
  readonly long: number;
}

export const NO_WORK: Averages = { short: 0, long: 0 };

export interface WorkTotals {
  readonly work: Averages;
  /** The load of the broker's busiest partition. */
  readonly hottest: Averages;
  /**
   * The broker's load in bytes a second, averaged over 10 s. Each partition counts with at most `TARGET_USE` of the broker's capacity. A
   * partition cannot be split between brokers, so its load above that limit is no reason to add brokers.
   */
  readonly divisibleWork: number;
  /**
   * The load from requests that the broker forwards to leaders in other zones, averaged over 10 s. It is not included in the other fields.
   */
  readonly relayedWork?: number | undefined;
}

export interface Health {
  readonly capacity: number;
  /** True if the broker could not keep up with its load, so that `capacity` is lower than the configured `broker.capacity`. */
  readonly isSaturated: boolean;
  /** The measured capacity divided by the configured one. It is set only if the broker has reached the limit of its network or volume. */
  readonly measuredShare?: number | undefined;
  /**
   * True if the broker has just stopped reporting a lowered capacity, because its overload was brief or the cause has gone. Autoscaling
   * then forgets the extra brokers that it wanted during the overload.
   */
  readonly wasStrainHiccup?: boolean | undefined;
  /** The kind of the broker's WAL and of its remote replica. Brokers of one kind are expected to have the same WAL commit latency. */
  readonly walKind: string;
  /**
   * The p99 latency of WAL commits over the last 10 s. If another broker stores the WAL's replica, the wait for that broker is not
   * included. It is absent if the broker has made few commits, or has just started.
   */
  readonly commitP99Ms?: number | undefined;
  /** True if the broker has found its WAL's volume much slower than those of other brokers (`volume-watch.ts`). */
  readonly isVolumeSlow?: boolean | undefined;
  readonly waitsForRoom: boolean;
  readonly isUploadFailing: boolean;
}

export interface LoadReport extends WorkTotals, Health {
  /** The number of the newest metadata log entry that the broker has read. */
  readonly slot: number;
  /** The broker's setting `auto.leader.rebalance.enable`. */
  readonly isBalanced: boolean;
  /**
   * The progress of a new broker in receiving its fair share of the partitions:
   * - "wanted": it has joined, and has received none yet.
   * - "begun": it has received some.
   * - "taken": it needs no more.
   */
  readonly share: "wanted" | "begun" | "taken";
  /** True if the broker is draining, or has partitions to move. */
  readonly isMoving: boolean;
  /** The share of the broker's event loop that requests without records take, from 0 to 1. It is absent if it is unknown. */
  readonly overhead?: number | undefined;
  /** The reason why the broker wants no more partitions for now. It can be set even if the broker is not cordoned. */
  readonly doubt?: string | undefined;
}

export interface ScalingStats {
  readonly use: number;
  readonly brokersWanted: number;
  /**
   * How long ago the load last required `brokersWanted` brokers. `brokersWanted` is the peak within `scaling.window.ms`. So if another
   * broker takes over computing these stats, this field tells it when that peak expires.
   */
  readonly wantedAgoMs: number;
}

/** The stats that the planner (the broker that runs the balancer) has computed from the last load reports. */
export interface ClusterStats {
  /** The figures for autoscalers, for the cluster and for each zone. They are absent while the load report of a broker is missing. */
  readonly scaling?: { readonly cluster: ScalingStats; readonly zones: ReadonlyMap<string, ScalingStats> } | undefined;
  readonly loads: readonly { readonly nodeId: number; readonly work: number; readonly capacity: number }[];
  /** True if the object store is slowing down the brokers. No single broker is to blame then. */
  readonly isStoreTroubled: boolean;
}

/**
 * Bit masks that show in which of the last 30 samples clients have written to and read from a partition. The lowest bit is the newest
 * sample.
 */
export interface Activity {
  readonly writes: number;
  readonly reads: number;
}

/** The measured load of one partition. It does not include `IDLE_WORK`, the base load that the balancer adds to every partition. */
export interface PartitionWork extends Averages, Partial<Activity> {
  readonly topicId: string;
  readonly partition: number;
  /**
   * True if a producer has evidently had to wait for the partition's leader, because it has sent records that it had held back. See
   * `Traffic.hasWaited`.
   */
  readonly hasWaited?: boolean;
}

/** What producers write to a topic at one broker, in bytes a second over 10 s. */
export interface TopicInflow {
  readonly topicId: string;
  /** The bytes from clients that are known to be in the broker's zone. */
  readonly local: number;
  readonly all: number;
}

/**
 * The request with which the partition balancer asks a broker for its load. The reply is null while the broker is still opening its
 * partitions.
 */
export const SURVEY = peerCall<ClusterStats, LoadReport | null>("survey");
/**
 * The request with which the partition balancer asks a broker for its busiest partitions. It is sent to brokers that may have to give up
 * partitions.
 */
export const WORK = peerCall<null, readonly PartitionWork[]>("work");
/**
 * The request with which the partition balancer asks a broker for its busiest topics, and for how much of their traffic comes from its own
 * zone. In a cluster with several zones, it is sent to every broker before moves are planned.
 */
export const INFLOW = peerCall<null, readonly TopicInflow[]>("inflow");
/**
 * After partitions have moved, their former leader sends their measured load to the new leader with this request. `slot` is the number of a
 * metadata log entry by which the move has taken effect. `listeners` names the listeners that the former leader's clients use.
 */
export const AVERAGES = peerCall<
  { readonly slot: number; readonly partitions: readonly PartitionWork[]; readonly listeners: readonly string[] },
  void
>("averages");
