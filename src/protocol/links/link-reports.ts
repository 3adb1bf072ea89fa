/**
 * The status of cluster links and the plan of a dry run, as a broker reports them. `--output json` prints these types, so fields may only
 * be added.
 */

export interface LinkProblem {
  /** The problem's code in kebab-case. It stays the same between releases. */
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
  /** The number of offsets between the durable end of the copy and the end offset that the source reported last. */
  readonly lagRecords: number | null;
  /**
   * How far the copy is behind the source in time, for the worst partition. Each fetch from the source reports the source's end offset. The
   * lag is the age of the newest fetch whose end offset the copy has durably reached. So a failover loses no record that the source
   * acknowledged more than `lagSeconds` ago.
   */
  readonly lagSeconds: number | null;
  /** The copied fraction of the source's offsets, from 0 to 1. */
  readonly copiedShare: number | null;
  /** An estimate of the bytes that are still to be copied. */
  readonly bytesLeft: number | null;
  readonly bytesPerSecond: number;
  readonly secondsLeft: number | null;
}

export interface LinkedTopicStatus extends CopyProgress {
  readonly topic: string;
  readonly partitions: number;
  /**
   * The state of the topic's copy. "following" means that it is being copied with a lag below 5 s. "conflict" means that an ordinary topic
   * in this cluster already has the same name. "waiting" means that the topic is not linked yet.
   */
  readonly state: "waiting" | "copying" | "following" | "promoting" | "stopped" | "conflict" | "promoted" | "failed-over";
  readonly problem: LinkProblem | null;
  /** The number of offsets that the source's retention deleted before they were copied. */
  readonly skippedOffsets: number;
  /** The time since a producer last wrote directly to the source. Null if no such write was seen. */
  readonly directWriteAgeSeconds: number | null;
  /** For a promoted topic, this has each partition's end offset at the source at the time of the promotion. */
  readonly endOffsets?: readonly number[];
}

export interface LinkedGroupStatus {
  readonly group: string;
  /**
   * Whether the group's offsets are still copied from the source. "moved" means that the group now consumes at least one topic in this
   * cluster.
   */
  readonly state: "copying" | "moved";
  /** The number of the group's members at the source cluster, or null if the source does not respond. */
  readonly membersAtSource: number | null;
  readonly topics: readonly string[];
  /**
   * The topics whose offsets are still copied from the source, and those that the group now consumes in this cluster. Without these lists,
   * `state` holds for all topics.
   */
  readonly copiedTopics?: readonly string[];
  readonly movedTopics?: readonly string[];
}

export interface LinkStatus extends CopyProgress {
  readonly name: string;
  /** The bootstrap address of the source cluster. It is null if the address comes from the link's properties file at each broker. */
  readonly from: string | null;
  readonly sourceClusterId: string;
  readonly topicPatterns: readonly string[];
  readonly excludePatterns: readonly string[];
  readonly forwards: boolean;
  readonly acls: "once" | "follow" | "none";
  /** The tenant whose prefix the copied topics get. If it is absent, they keep their names from the source. */
  readonly tenant?: string;
  /**
   * For a link that has no tenant, this lists the tenants of this cluster that the link leaves alone. It does not touch the topics or other
   * names that have their prefixes. The field is absent if there are none.
   */
  readonly otherTenants?: readonly string[];
  /** Why the link as a whole does not advance. */
  readonly problems: readonly LinkProblem[];
  /** Problems that do not stop the link, such as settings that differ, or clients that still use the source after a promotion. */
  readonly warnings: readonly LinkProblem[];
  readonly topics: readonly LinkedTopicStatus[];
  readonly groups: readonly LinkedGroupStatus[];
}

export interface PlannedTopic {
  readonly topic: string;
  readonly partitions: number;
  readonly records: number;
  /** The size of one replica of the topic, or null if the source does not report it. */
  readonly sizeBytes: number | null;
}

export interface LinkPlan {
  readonly sourceClusterId: string;
  readonly topics: readonly PlannedTopic[];
  readonly groups: readonly string[];
  readonly aclCount: number;
  readonly quotaCount: number;
  /** How long copying would take, or null if that is not known. Only a dry run measures the speed. */
  readonly estimatedSeconds: number | null;
  /**
   * Warnings about what the link will not copy: name conflicts, dropped settings, principals without a user, and transactional producers.
   */
  readonly warnings: readonly LinkProblem[];
  /** The problems that prevent the creation of the link. */
  readonly obstacles: readonly LinkProblem[];
}

/** The code of a link's problem in a cluster that runs on a copy of its bucket. */
export const LINK_PAUSED = "link-paused";
