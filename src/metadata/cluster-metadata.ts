/**
 * The interface through which higher modules read and change the cluster's metadata.
 *
 * `image` is a consistent, immutable view of the metadata. It is replaced as a whole when the metadata log grows, so a caller must read
 * `image` again after each await. Every change goes through the controller, which responds only once the change is certainly in the log.
 */
import type { Gap } from "../base/collections/offset-gaps.ts";
export interface TopicView {
  readonly name: string;
  /**
   * The tenant that the prefix of the topic's name refers to, such as `shop` for the topic `shop.orders`. It is set even if no such tenant
   * exists (`maps/tenants.ts`). It is derived from the name, and is not stored.
   */
  readonly tenantName: string | undefined;
  /** The topic id is a UUID, written as 22 characters of base64url. */
  readonly topicId: string;
  readonly partitionCount: number;
  /**
   * The replication factor that the client requested at creation. A partition with an assigned replica list reports the length of that list
   * instead (`replica-assignments.ts`).
   */
  readonly replicationFactor: number;
  /** The settings that were set explicitly on the topic. Defaults are not included. */
  readonly configs: ReadonlyMap<string, string>;
  readonly isInternal: boolean;
  /**
   * The topic's retention settings as the metadata log last recorded them. A partition leader compares them with the current settings, to
   * notice that retention was shortened.
   */
  readonly retention?: TopicRetention;
}

/** The values of `cleanup.policy`, `retention.ms` and `retention.bytes`. */
export interface TopicRetention {
  readonly policy: string;
  readonly ms: string;
  readonly bytes: string;
}

/**
 * A partition leader sends this to the controller to report which retention settings it applies to a topic. `isShortened` is true if these
 * settings will soon delete records that the settings on record would keep.
 */
export interface RetentionUse {
  readonly topicId: string;
  readonly retention: TopicRetention;
  readonly isShortened: boolean;
}

/** The reasons for keeping a hidden copy of a topic for undeletion. The metadata log stores these strings, so they must not change. */
export const HiddenCause = { DELETION: "deletion", RETENTION: "retention" } as const;

export interface HiddenState {
  readonly cause: string;
  readonly hiddenAtMs: number;
  /**
   * The number of the metadata log entry that created this hidden copy of a topic, from which deleted records can be restored. The number
   * orders such copies by age without relying on a clock.
   */
  readonly slot: number;
  /** The total size of the record batches in this copy of a topic, which is kept for undeletion. */
  readonly sizeBytes: number;
  /**
   * The timestamp that decides when retention would first delete records, if this deleted topic were restored. Retention deletes a stored
   * offset range as a whole, once the range's newest record has expired. So this is the lowest of the ranges' newest timestamps: for two
   * ranges whose newest records are from 100 and 250, it is 100. It is undefined if no range has a timestamp.
   */
  readonly oldestMs: number | undefined;
}

/** A hidden copy of a topic. Its only purpose is to keep records for `weir topic undelete`. It has the original's name, and no leaders. */
export interface HiddenTopic extends TopicView {
  readonly hidden: HiddenState;
  /** The topics that this one was cloned from, with its direct source last. */
  readonly fork?: {
    readonly sources: readonly { readonly topicId: string; readonly objectNumber: number; readonly endOffsets: readonly number[] }[];
  };
  readonly partitions: readonly {
    readonly logStartOffset: number;
    readonly committedEndOffset: number;
    readonly compactedEndOffset?: number;
    readonly ranges: Iterable<{
      readonly endOffset: number;
      readonly sizeBytes: number;
      readonly object?: { readonly key: string; readonly page?: { readonly storedBytes: number } | undefined };
    }>;
  }[];
}

export interface PartitionView {
  /** The node id of the partition's leader, or -1 if the partition has no leader. */
  readonly ownerNodeId: number;
  /** The node id of the partition's last leader. It is set only while the partition has no leader. */
  readonly offlineOwnerNodeId?: number;
  /** The partition's leader epoch, which never decreases. */
  readonly leaderEpoch: number;
  readonly logStartOffset: number;
  readonly committedEndOffset: number;
  /**
   * The large ranges of offsets that the partition has skipped, as happens in a failover. The field is absent if the partition's uploaded
   * data has no such gap.
   */
  readonly gaps?: readonly Gap[];
  /** The ranges with billions of offsets that log compaction may have thinned out. Only the open log can tell whether they have gaps. */
  readonly sparseRanges?: readonly Gap[];
  /** The progress of log compaction. The field is absent if the partition was never compacted. */
  readonly compaction?: CompactionView;
}

export interface CompactionView {
  /** The offset from which the partition still has every record. Log compaction has removed records only below it. */
  readonly completeFromOffset: number;
  /**
   * The offset up to which log compaction has run. It is set only if a compaction run has ended inside a transaction, and is then lower
   * than `completeFromOffset`.
   */
  readonly endOffset?: number;
  /**
   * Transactions that were aborted below this offset have no records left, and none of their records can be restored. A Fetch response must
   * not list those transactions as aborted, because their abort markers may be gone.
   */
  readonly purgedEndOffset: number;
}

export interface BrokerView {
  readonly nodeId: number;
  readonly brokerEpoch: number;
  readonly rack: string | undefined;
  /** The broker's advertised listeners. */
  readonly listeners: readonly { readonly name: string; readonly host: string; readonly port: number; readonly securityProtocol: string }[];
  readonly isFenced: boolean;
  /**
   * Each broker numbers its requests to the controller. This is the number of its last request that the metadata log has recorded, or 0 if
   * there is none.
   */
  readonly lastSequence: number;
}

/**
 * The recovery status of a WAL that has a remote replica. `attempt` is set when a failover begins to recover the WAL. `retiredSlot` is set
 * once the WAL is fully uploaded and no longer used.
 */
export interface RemoteWalView {
  readonly walId: string;
  readonly attempt: object | undefined;
  readonly retiredSlot: number | undefined;
}

export interface ImageView {
  /** The cluster format, which says which features the cluster may store (`cluster-format.ts`). */
  readonly formatLevel: number;
  readonly clusterId: string;
  /** The number of the last metadata log entry that this image includes. */
  readonly slot: number;
  readonly controllerNodeId: number;
  readonly controllerEpoch: number;
  getTopic(name: string): TopicView | undefined;
  /** Lists the names of the topics that are equal to `name` if '.' and '_' count as the same character. */
  listCollidingTopics(name: string): readonly string[];
  /** Counts the partitions of all topics whose names have the tenant's prefix. The tenant need not exist yet. */
  countTenantPartitions(tenant: string): number;
  getTopicById(topicId: string): TopicView | undefined;
  getPartition(topicId: string, partition: number): PartitionView | undefined;
  /**
   * Returns the latest known time at which log compaction had not yet passed `offset` in this partition, or undefined if none is known. The
   * times of compaction runs are kept for at most `replaced.object.retention.ms`.
   */
  findCompactionMs(topicId: string, partition: number, offset: number): number | undefined;
  /**
   * Lists, in ascending order, the topic's partitions that may have been changed, added or deleted since the older metadata `before`. The
   * list is exact only if `before` is one metadata log entry older and the partition count is unchanged. Otherwise it has all partitions. A
   * partition that goes offline or online with its broker does not count as changed.
   */
  listChangedPartitions(before: ImageView, topicId: string): readonly number[];
  topics(): Iterable<TopicView>;
  hiddenTopics(): Iterable<HiddenTopic>;
  brokers(): readonly BrokerView[];
  /** The highest node id among the brokers that have left the cluster and were removed from the metadata, or 0 if there is none. */
  readonly removedNodeId: number;
  /** Lists the WALs that have a remote replica. A WAL that is no longer used stays listed until its replicas have been deleted. */
  remoteWals(): Iterable<RemoteWalView>;
  /**
   * Returns whether the broker has left and its WAL is no longer used. Such a broker stays registered only until its leftover objects are
   * deleted, so clients are not told about it.
   */
  isGone(nodeId: number): boolean;
  /**
   * Returns the finalized levels of Kafka's features, by name. A missing feature is at level 0. A feature may also be listed with level 0.
   */
  getFinalizedFeatures(): ReadonlyMap<string, number>;
  /**
   * Returns the settings of a resource other than a topic. `resourceType` is Kafka's ConfigResource.Type, which is 4 for brokers, 16 for
   * client metrics and 32 for groups. The broker name "" stands for the cluster-wide default. The result is empty if the resource has no
   * settings. The same Map object is returned until a setting changes.
   */
  getConfigs(resourceType: number, resourceName: string): ReadonlyMap<string, string>;
  /**
   * Returns a token by which a cache of settings can tell whether it is stale. The same token object is returned until a setting changes
   * for any Kafka config resource of the given type, such as brokers or groups.
   */
  getConfigsToken(resourceType: number): object;
  /** Lists the names of all Kafka config resources of one type, such as brokers or groups, for which any setting is stored. */
  configuredResources(resourceType: number): Iterable<string>;
}

export interface NewTopic {
  readonly name: string;
  readonly partitionCount: number;
  readonly replicationFactor: number;
  readonly configs: ReadonlyMap<string, string>;
  /**
   * The leader of each partition, if the client has chosen the leaders. The controller replaces a broker that has left the cluster
   * meanwhile.
   */
  readonly owners?: readonly number[];
  /** The brokers that the client's CreateTopics request assigned to each partition, if it assigned any. */
  readonly assignments?: readonly (readonly number[])[];
  readonly fork?: TopicFork;
  /** True if no client has asked for the topic, and `auto.create.topics.enable` creates it. */
  readonly isAutomatic?: boolean;
}

/**
 * Asks for a new topic that begins as a clone (fork) of the source topic's log. `endOffsets` says where the clone of each partition ends.
 * Each of those offsets must be a batch boundary. The source's records below it must be uploaded to the bucket and listed in the metadata.
 */
export interface TopicFork {
  readonly sourceTopicId: string;
  readonly endOffsets: readonly number[];
  /** If true, the clone also gets the records that log compaction has removed, as far as they are still kept (`uncleaned.ts`). */
  readonly isUncleaned?: boolean;
  /**
   * A deleted topic is restored by cloning the hidden copy that was kept of it. This field is set only for such a restore, and says what
   * then happens to the hidden copy:
   * - "removed": It is removed.
   * - "kept": It stays, because retention would at once delete records from the restored topic.
   * - "protected": It stays, because the client is not authorized to delete it.
   */
  readonly hiddenSource?: "removed" | "kept" | "protected";
  /**
   * Applies when a deleted topic is restored from its hidden copy. If true, the restored topic takes over the deleted topic's Iceberg
   * table, if there is one. If the table is not taken over, the hidden copy is kept.
   */
  readonly takesTable?: boolean;
  /** Applies when a deleted topic is restored. If true, the restored topic takes over the groups' offsets. */
  readonly takesOffsets?: boolean;
  /** The live topic that has the restored topic's name. It is deleted in the same metadata log entry, and can be undeleted itself. */
  readonly replaced?: ReplacedTopic;
}

export interface ReplacedTopic {
  readonly topicId: string;
  readonly hiddenAtMs: number;
  /** The mark that has stopped the topic's writes (`undelete/stopped-writes.ts`). */
  readonly stopMark?: string | undefined;
}

export interface TopicGrowth {
  readonly topicId: string;
  readonly totalCount: number;
  /**
   * The leaders of the new partitions, if the client has chosen them. The controller replaces a broker that has left the cluster meanwhile.
   */
  readonly owners?: readonly number[];
  readonly assignments?: readonly (readonly number[])[];
}

/** The controller's decision about one topic of a request. Failures are values, not exceptions. `api/` maps them to Kafka's error codes. */
export type TopicOutcome =
  | { readonly kind: "done"; readonly topic: TopicView }
  | { readonly kind: "exists" }
  | { readonly kind: "unknown-topic" }
  | { readonly kind: "invalid-partitions"; readonly message: string }
  | { readonly kind: "limit-exceeded"; readonly message: string }
  | { readonly kind: "invalid-fork"; readonly message: string };

/** A request to set or remove settings atomically, for one topic or one other Kafka config resource, such as a broker or a group. */
export interface ConfigChange {
  readonly resource:
    | { readonly kind: "topic"; readonly topicId: string }
    | { readonly kind: "other"; readonly type: number; readonly name: string };
  /**
   * Each item is a compare-and-set. `expected` is the setting's current value, or undefined if it is not set. If any current value differs,
   * nothing changes and the outcome is "conflict". An undefined `value` resets the setting to its default.
   */
  readonly sets: readonly { readonly name: string; readonly expected: string | undefined; readonly value: string | undefined }[];
}

/** The result of a change of settings. "old-release" means that a running broker cannot read the format that a raise asks for. */
export type ConfigOutcome = "done" | "unknown-topic" | "conflict" | "old-release";

/** Changes the finalized level of a feature from `expected` to `level`. A feature without a level counts as 0. */
export interface FeatureUpdate {
  readonly name: string;
  readonly expected: number;
  readonly level: number;
}

export type FeatureOutcome = "done" | "conflict";

/** A partition leader's request to raise the log start offset to `offset`. */
export interface LogStart {
  readonly topicId: string;
  readonly partition: number;
  readonly leaderEpoch: number;
  readonly offset: number;
  /**
   * The partition's data below this offset may be deleted from the bucket even if no checkpoint has saved its producers' state. That state
   * has expired anyway. Other data below the log start offset is kept until there is such a checkpoint. The value is at most the new log
   * start offset.
   */
  readonly releaseBelow: number;
}

export interface ClusterMetadata {
  readonly image: ImageView;
  /**
   * Calls `listener` after each change of the metadata, with the ids of the changed topics. After a reload from a snapshot, the set holds
   * "*", which means all topics.
   */
  onChange(listener: (topicIds: ReadonlySet<string>) => void): void;

  /**
   * Reads the metadata log to its end. Call it before telling a client that something does not exist, because another broker may just have
   * created it.
   *
   * The promise resolves with true once `image` has every change that was in the log before the call. It resolves with false if the object
   * store did not respond. The method returns undefined if this is the only broker, whose metadata is always current.
   */
  readOn(): Promise<boolean> | undefined;

  /**
   * Creates topics, and resolves once the outcome is certain. Rejects with a retryable `Trouble` error if the controller cannot be reached
   * within the deadline. The topics may or may not have been created in that case.
   */
  createTopics(topics: readonly NewTopic[], deadlineMs: number): Promise<readonly TopicOutcome[]>;
  /**
   * Deletes topics. A hidden copy of each is kept for undeletion, unless `isPurged` is set or the cluster keeps no such copies. A topic in
   * `stopMarks` is deleted only if it still has that mark (`undelete/stopped-writes.ts`). Otherwise the call rejects.
   */
  deleteTopics(
    topicIds: readonly string[],
    deadlineMs: number,
    isPurged?: boolean,
    stopMarks?: ReadonlyMap<string, string>,
  ): Promise<readonly TopicOutcome[]>;
  /**
   * Removes the copies of topics that were kept for undeletion, so those topics cannot be undeleted. A copy that is already gone is
   * skipped.
   */
  removeHidden(topicIds: readonly string[], deadlineMs: number): Promise<void>;
  /**
   * Records in the metadata log which retention settings the leaders apply to topics. If a topic's retention was shortened, a hidden copy
   * of the topic is made first, so that `weir topic undelete` can restore the records that now expire.
   */
  noteRetentions(uses: readonly RetentionUse[], deadlineMs: number): Promise<void>;
  createPartitions(changes: readonly TopicGrowth[], deadlineMs: number): Promise<readonly TopicOutcome[]>;
  alterConfigs(changes: readonly ConfigChange[], deadlineMs: number): Promise<readonly ConfigOutcome[]>;
  /** Updates all feature levels atomically. If any current level is not the expected one, nothing changes and the outcome is "conflict". */
  updateFeatures(updates: readonly FeatureUpdate[], deadlineMs: number): Promise<FeatureOutcome>;
  /**
   * Raises the cluster format (`cluster-format.ts`), which cannot be undone. Resolves with false if a registered broker runs a release that
   * cannot read that format.
   */
  raiseFormat(level: number, deadlineMs: number): Promise<boolean>;
  /**
   * Raises log start offsets, and returns one result for each. A result is false if the partition is gone or has another leader epoch. An
   * offset below the current log start changes nothing, and its result is true.
   */
  advanceLogStarts(starts: readonly LogStart[], deadlineMs: number): Promise<readonly boolean[]>;
  /** Returns a producer id that was never assigned before. The ids come from blocks that are reserved in the metadata log. */
  allocateProducerId(deadlineMs: number): Promise<number>;
}
