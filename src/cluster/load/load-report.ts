/**
 * What brokers tell each other about their load. It travels over the peer connections, and is stored nowhere. All work is in bytes a
 * second, as `partition/traffic.ts` counts it.
 */
import { peerCall } from "../../peer/peer-call.ts";

/** Every partition outside the coordinators' topics has this work, so idle ones are spread by number. */
export const IDLE_WORK = 10_000;
/** Autoscalers aim at this use. */
export const TARGET_USE = 0.6;
/** A report or a figure that is older counts as missing. */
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
  /** The short average of what it relays, which is no part of the other fields. Earlier releases do not report it. */
  readonly relayedWork?: number | undefined;
}

export interface Health {
  readonly capacity: number;
  /** The capacity is lower than its setting. */
  readonly isSaturated: boolean;
  /** The capacity as a part of its setting, if the network or the volume has shown it. Earlier releases do not report it. */
  readonly measuredShare?: number | undefined;
  /** Its lower capacity has just ended, and the cause was brief or has gone. Earlier releases do not report it. */
  readonly wasStrainHiccup?: boolean | undefined;
  /** Brokers of one kind are expected to commit equally fast. */
  readonly walKind: string;
  /** Over the last 10 s, and without the holder of its WAL replica. Absent: it has few commits, or it has just started. */
  readonly commitP99Ms?: number | undefined;
  /** As in `volume-watch.ts`. Earlier releases do not report it. */
  readonly isVolumeSlow?: boolean | undefined;
  readonly waitsForRoom: boolean;
  readonly isUploadFailing: boolean;
}

export interface LoadReport extends WorkTotals, Health {
  /** The newest slot that it has read. */
  readonly slot: number;
  /** `auto.leader.rebalance.enable` */
  readonly isBalanced: boolean;
  /** "wanted": it has joined, and has received nothing for that yet. "begun": it has received some. */
  readonly share: "wanted" | "begun" | "taken";
  /** It drains, or has partitions to move. */
  readonly isMoving: boolean;
  /** As `OverheadMeter.share`. Earlier releases do not report it. */
  readonly overhead?: number | undefined;
  /** Why it wants no partitions now, although it may have no mark. Earlier releases do not report it. */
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
  /** Absent: reports are missing. */
  readonly scaling?: { readonly cluster: ScalingStats; readonly zones: ReadonlyMap<string, ScalingStats> } | undefined;
  readonly loads: readonly { readonly nodeId: number; readonly work: number; readonly capacity: number }[];
  /** The object store holds brokers back, so no single one is to blame. */
  readonly isStoreTroubled: boolean;
}

/** In which of the last samples clients have written and read, as in `activity.ts`. */
export interface Activity {
  readonly writes: number;
  readonly reads: number;
}

/** Without IDLE_WORK. Earlier releases report no activity. */
export interface PartitionWork extends Averages, Partial<Activity> {
  readonly topicId: string;
  readonly partition: number;
  /** As in `Traffic`. */
  readonly hasWaited?: boolean;
}

/** What producers write to a topic at one broker, in bytes a second over 10 s. */
export interface TopicInflow {
  readonly topicId: string;
  /** From clients that are known to be in the broker's zone. */
  readonly local: number;
  readonly all: number;
}

/** The planner asks every broker. Null: the broker is still opening its partitions. */
export const SURVEY = peerCall<ClusterStats, LoadReport | null>("survey");
/** The planner asks a broker that is to give partitions for its busiest ones. */
export const WORK = peerCall<null, readonly PartitionWork[]>("work");
/** Before a plan in several zones, the planner asks every broker for its busiest topics. */
export const INFLOW = peerCall<null, readonly TopicInflow[]>("inflow");
/** The former owner tells the next one, which owns the partitions from `slot` on. `listeners`: those that its clients use. Earlier releases leave them out. */
export const AVERAGES = peerCall<
  { readonly slot: number; readonly partitions: readonly PartitionWork[]; readonly listeners?: readonly string[] },
  void
>("averages");
