/**
 * The status of cluster links and the plan of a dry run, as a broker reports them. `--output json` prints these shapes, so they only gain
 * fields.
 */

export interface LinkProblem {
  /** Stable, kebab-case. */
  readonly code: string;
  readonly message: string;
  readonly remedy?: string;
  /** The topic and the group that the message names. A client that may not describe them does not get the message. */
  readonly topic?: string;
  readonly group?: string;
}

/** The code of a warning: the source's `max.message.bytes` allows larger batches than this cluster can store. */
export const SETTING_LOWERED = "link-setting-lowered";

/** The progress of a copy. A field is null if it is not known yet. */
export interface CopyProgress {
  /** Offsets between the copy's durable end and the end that the source reported last. */
  readonly lagRecords: number | null;
  /** The age of the newest fetch whose reported end is durable here, for the worst partition. Nothing acknowledged earlier can be lost. */
  readonly lagSeconds: number | null;
  /** The copied fraction of the source's offsets, from 0 to 1. */
  readonly copiedShare: number | null;
  /** An estimate. */
  readonly bytesLeft: number | null;
  readonly bytesPerSecond: number;
  readonly secondsLeft: number | null;
}

export interface LinkedTopicStatus extends CopyProgress {
  readonly topic: string;
  readonly partitions: number;
  /**
   * "following" is "copying" with a lag below 5 s. "conflict": an ordinary topic of this cluster has the name. "waiting": it is not linked
   * yet.
   */
  readonly state: "waiting" | "copying" | "following" | "promoting" | "stopped" | "conflict" | "promoted" | "failed-over";
  readonly problem: LinkProblem | null;
  /** Offsets that the source's retention deleted before they were copied. */
  readonly skippedOffsets: number;
  /** The time since a producer last wrote directly to the source. Null if no such write was seen. */
  readonly directWriteAgeSeconds: number | null;
  /** For a promoted topic: the source's end of each partition at the switch. */
  readonly endOffsets?: readonly number[];
}

export interface LinkedGroupStatus {
  readonly group: string;
  /** "moved" means that the group has moved in at least one topic. */
  readonly state: "copying" | "moved";
  /** null: the source does not answer. */
  readonly membersAtSource: number | null;
  readonly topics: readonly string[];
  /**
   * The topics whose offsets follow the source, and those in which the group has moved. Without these lists, `state` holds for all topics.
   */
  readonly copiedTopics?: readonly string[];
  readonly movedTopics?: readonly string[];
}

export interface LinkStatus extends CopyProgress {
  readonly name: string;
  /** The source's address. Null if it comes from the brokers' files. */
  readonly from: string | null;
  readonly sourceClusterId: string;
  readonly topicPatterns: readonly string[];
  readonly excludePatterns: readonly string[];
  readonly forwards: boolean;
  readonly acls: "once" | "follow" | "none";
  /** Absent: the link keeps the source's names. */
  readonly tenant?: string;
  /** For a link without a tenant: the tenants of this cluster that it leaves alone. Absent: there are none. */
  readonly otherTenants?: readonly string[];
  /** Why the link as a whole does not advance. */
  readonly problems: readonly LinkProblem[];
  /** What needs attention without stopping the link: settings that differ, clients that use the source after the switch. */
  readonly warnings: readonly LinkProblem[];
  readonly topics: readonly LinkedTopicStatus[];
  readonly groups: readonly LinkedGroupStatus[];
}

export interface PlannedTopic {
  readonly topic: string;
  readonly partitions: number;
  readonly records: number;
  /** The size of one replica. null: the source does not tell. */
  readonly sizeBytes: number | null;
}

export interface LinkPlan {
  readonly sourceClusterId: string;
  readonly topics: readonly PlannedTopic[];
  readonly groups: readonly string[];
  readonly aclCount: number;
  readonly quotaCount: number;
  /** How long copying would take. Only a dry run measures the speed. null: not known. */
  readonly estimatedSeconds: number | null;
  /** What will not move: name conflicts, dropped settings, principals without a user, transactional producers. */
  readonly warnings: readonly LinkProblem[];
  /** The problems that prevent the creation of the link. */
  readonly obstacles: readonly LinkProblem[];
}
