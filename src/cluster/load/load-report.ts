/**
 * What brokers tell each other about their load. It travels over the peer connections, and is stored nowhere. All work is in bytes a
 * second, as `partition/traffic.ts` counts it.
 */
import { peerCall } from "../../peer/peer-call.ts";

/** The base load of every partition outside the coordinators' topics. By it, idle partitions are spread by count. */
export const IDLE_WORK = 10_000;
/** The utilization at which autoscalers aim. */
export const TARGET_USE = 0.6;
/** The age from which a report or a figure counts as missing. */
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
  /** The load of its busiest partition. */
  readonly hottest: Averages;
  /** The short average, with no partition above TARGET_USE. More brokers would not help such a partition. */
  readonly divisibleWork: number;
  /** The short average of the load that the broker relays, which is not part of the other fields. Earlier releases do not report it. */
  readonly relayedWork?: number | undefined;
}

export interface Health {
  readonly capacity: number;
  /** True if the capacity is lower than its setting. */
  readonly isSaturated: boolean;
  /** The capacity as a part of its setting, if the network or the volume has shown it. Earlier releases do not report it. */
  readonly measuredShare?: number | undefined;
  /** True if a period of lowered capacity has just ended, and its cause was brief or has gone. Earlier releases do not report it. */
  readonly wasStrainHiccup?: boolean | undefined;
  /** Brokers of one kind are expected to commit equally fast. */
  readonly walKind: string;
  /**
   * The p99 of WAL commits over the last 10 s, without the wait for the replica's holder. It is absent if the broker has few commits or has
   * just started.
   */
  readonly commitP99Ms?: number | undefined;
  /** As in `volume-watch.ts`. Earlier releases do not report it. */
  readonly isVolumeSlow?: boolean | undefined;
  readonly waitsForRoom: boolean;
  readonly isUploadFailing: boolean;
}

export interface LoadReport extends WorkTotals, Health {
  /** The newest slot of the metadata log that the broker has read. */
  readonly slot: number;
  /** `auto.leader.rebalance.enable` */
  readonly isBalanced: boolean;
  /**
   * The progress of filling a new broker. With "wanted", it has joined and received no partitions yet. With "begun", it has received some.
   */
  readonly share: "wanted" | "begun" | "taken";
  /** True if the broker is draining, or has partitions to move. */
  readonly isMoving: boolean;
  /** As `OverheadMeter.share`. Earlier releases do not report it. */
  readonly overhead?: number | undefined;
  /** The reason why the broker wants no partitions now, although it may have no mark. Earlier releases do not report it. */
  readonly doubt?: string | undefined;
}

export interface ScalingStats {
  readonly use: number;
  readonly brokersWanted: number;
  /** The time since `brokersWanted` brokers were last needed. The next planner continues the window with it. */
  readonly wantedAgoMs: number;
}

/** What the planner has concluded from the last reports. */
export interface ClusterStats {
  /** It is absent while reports of brokers are missing. */
  readonly scaling?: { readonly cluster: ScalingStats; readonly zones: ReadonlyMap<string, ScalingStats> } | undefined;
  readonly loads: readonly { readonly nodeId: number; readonly work: number; readonly capacity: number }[];
  /** True if the object store holds brokers back, so that no single broker is to blame. */
  readonly isStoreTroubled: boolean;
}

/** In which of the last samples clients have written and read, as in `activity.ts`. */
export interface Activity {
  readonly writes: number;
  readonly reads: number;
}

/** The load of one partition, without IDLE_WORK. Earlier releases report no activity. */
export interface PartitionWork extends Averages, Partial<Activity> {
  readonly topicId: string;
  readonly partition: number;
  /** As in `Traffic`. */
  readonly hasWaited?: boolean;
}

/** What producers write to a topic at one broker, in bytes a second over 10 s. */
export interface TopicInflow {
  readonly topicId: string;
  /** The bytes from clients that are known to be in the broker's zone. */
  readonly local: number;
  readonly all: number;
}

/** The planner's request for a broker's load. The reply is null while the broker is still opening its partitions. */
export const SURVEY = peerCall<ClusterStats, LoadReport | null>("survey");
/** The planner asks a broker that is to give partitions for its busiest ones. */
export const WORK = peerCall<null, readonly PartitionWork[]>("work");
/** Before a plan in several zones, the planner asks every broker for its busiest topics. */
export const INFLOW = peerCall<null, readonly TopicInflow[]>("inflow");
/**
 * Sends the load averages of partitions from their former leader to the next one, which leads them from `slot` on. `listeners` are those
 * that the former leader's clients use. Earlier releases leave them out.
 */
export const AVERAGES = peerCall<
  { readonly slot: number; readonly partitions: readonly PartitionWork[]; readonly listeners?: readonly string[] },
  void
>("averages");
