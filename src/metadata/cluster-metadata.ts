/**
 * The interface to the cluster's metadata for the modules above. `image` is a consistent, immutable-by-contract view that is replaced as a
 * whole when the log moves; a reader that awaits takes it again. Every change goes through the controller into the metadata log, and is
 * answered only when its slot is certain.
 */
import type { Gap } from "../base/collections/offset-gaps.ts";
export interface TopicView {
  readonly name: string;
  /** 22-character base64url UUID. */
  readonly topicId: string;
  readonly partitionCount: number;
  /** As asked for at creation. A partition with an assigned list has the length of that list instead (`replica-assignments.ts`). */
  readonly replicationFactor: number;
  /** Explicitly set topic configurations only. */
  readonly configs: ReadonlyMap<string, string>;
  readonly isInternal: boolean;
  /** See `undelete/topic-retention.ts`. */
  readonly retention?: TopicRetention;
}

/** The values of `cleanup.policy`, `retention.ms` and `retention.bytes`. */
export interface TopicRetention {
  readonly policy: string;
  readonly ms: string;
  readonly bytes: string;
}

/** The retention that an owner applies to a topic. `isShortened`: it is about to delete records that the noted one keeps. */
export interface RetentionUse {
  readonly topicId: string;
  readonly retention: TopicRetention;
  readonly isShortened: boolean;
}

/** These values are stored. */
export const HiddenCause = { DELETION: "deletion", RETENTION: "retention" } as const;

export interface HiddenState {
  readonly cause: string;
  readonly hiddenAtMs: number;
  /** Orders hidden forks without a clock. */
  readonly slot: number;
  /** The size of its batches. */
  readonly sizeBytes: number;
  /** The lowest timestamp by which retention would judge one of its ranges. */
  readonly oldestMs: number | undefined;
}

/** A fork that only keeps records for `weir topic undelete`. It has the name of its source, and nobody owns its partitions. */
export interface HiddenTopic extends TopicView {
  readonly hidden: HiddenState;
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
  /** Node id of the owner, -1 when it has none. */
  readonly ownerNodeId: number;
  /** Only while it has no owner: the broker that had it last. */
  readonly offlineOwnerNodeId?: number;
  /** The leader epoch. Never falls. */
  readonly leaderEpoch: number;
  readonly logStartOffset: number;
  readonly committedEndOffset: number;
  /** Absent: the stored ranges show none. */
  readonly gaps?: readonly Gap[];
  /** Absent while log compaction has not been there. */
  readonly compaction?: CompactionView;
}

export interface CompactionView {
  /** From this offset on, log compaction has removed nothing. */
  readonly completeFromOffset: number;
  /** Up to where log compaction has been, if that is less. A run that ends inside a transaction leaves such a difference. */
  readonly endOffset?: number;
  /** Transactions that were aborted below it have no record left, and none can be restored. Readers must not be told of them, because their markers may be gone. */
  readonly purgedEndOffset: number;
}

export interface BrokerView {
  readonly nodeId: number;
  readonly brokerEpoch: number;
  readonly rack: string | undefined;
  /** Advertised listeners by name. */
  readonly listeners: readonly { readonly name: string; readonly host: string; readonly port: number; readonly securityProtocol: string }[];
  readonly isFenced: boolean;
  /** Sequence number of its last request in the log, or 0. For what these fields mean together, use `broker-status.ts`. */
  readonly lastSequence: number;
}

/** The part of `RemoteWal` that says whether a WAL was taken over. */
export interface RemoteWalView {
  readonly walId: string;
  readonly attempt: object | undefined;
  readonly retiredSlot: number | undefined;
}

export interface ImageView {
  /** See `cluster-format.ts`. */
  readonly formatLevel: number;
  readonly clusterId: string;
  /** Number of the last applied slot. */
  readonly slot: number;
  readonly controllerNodeId: number;
  readonly controllerEpoch: number;
  getTopic(name: string): TopicView | undefined;
  /** The names of topics that are equal to `name` if '.' and '_' count as the same. */
  listCollidingTopics(name: string): readonly string[];
  /** Counts in the topics with the tenant's prefix, also before the tenant exists. */
  countTenantPartitions(tenant: string): number;
  getTopicById(topicId: string): TopicView | undefined;
  getPartition(topicId: string, partition: number): PartitionView | undefined;
  /** The last time at which log compaction is known not to have passed `offset`. It is known for `replaced.object.retention.ms` at most. */
  findCompactionMs(topicId: string, partition: number, offset: number): number | undefined;
  /**
   * The partitions that records may have changed, added or deleted since an earlier image, in rising order. After a slot of commits these
   * are few. A partition goes offline or online through its broker, which does not count.
   */
  listChangedPartitions(before: ImageView, topicId: string): readonly number[];
  topics(): Iterable<TopicView>;
  hiddenTopics(): Iterable<HiddenTopic>;
  brokers(): readonly BrokerView[];
  /** The highest node id whose registration was removed. */
  readonly removedNodeId: number;
  /** The WALs with a remote side. A retired one stays until it has been swept. */
  remoteWals(): Iterable<RemoteWalView>;
  /** The broker has left and its WAL is retired. Its registration only waits for the sweeps, so clients are not shown it. */
  isGone(nodeId: number): boolean;
  /** Kafka's, by name; a feature that is not named is at level 0, and one may be named with 0. */
  getFinalizedFeatures(): ReadonlyMap<string, number>;
  /**
   * Settings of a resource that is no topic, by its ConfigResource.Type: brokers (4; "" is the cluster-wide default), client metrics (16), groups (32). Empty
   * when there are none; the same map as long as nothing changed.
   */
  getConfigs(resourceType: number, resourceName: string): ReadonlyMap<string, string>;
  /** The same object as long as no setting of a resource of this type has changed. */
  getConfigsToken(resourceType: number): object;
  /** Names of the resources of a type that have settings. */
  configuredResources(resourceType: number): Iterable<string>;
}

export interface NewTopic {
  readonly name: string;
  readonly partitionCount: number;
  readonly replicationFactor: number;
  readonly configs: ReadonlyMap<string, string>;
  /** The owner of each partition, if the client has chosen them. One that has left the cluster by now is replaced. */
  readonly owners?: readonly number[];
  /** The replica list of each partition, if the client has chosen them. A controller of an earlier release stores none. */
  readonly assignments?: readonly (readonly number[])[];
  readonly fork?: TopicFork;
}

/** The new topic begins with another one's log, which must be committed up to `endOffsets`, one for each partition. Each is the border of a batch. */
export interface TopicFork {
  readonly sourceTopicId: string;
  readonly endOffsets: readonly number[];
  /** With the records that log compaction has removed, as far as they are kept (`uncleaned.ts`). */
  readonly isUncleaned?: boolean;
  /** The source is a hidden fork. It stays if the new topic's retention deletes records at once ("kept"), or if the client may not delete it. */
  readonly hiddenSource?: "removed" | "kept" | "protected";
  /** The new topic gets the hidden fork's table. Otherwise a hidden fork that has one stays. */
  readonly takesTable?: boolean;
}

export interface TopicGrowth {
  readonly topicId: string;
  readonly totalCount: number;
  /** The owners of the new partitions. See `NewTopic`. */
  readonly owners?: readonly number[];
  readonly assignments?: readonly (readonly number[])[];
}

/** What the controller decided, per item: values, not exceptions. Kafka codes are chosen in api/. */
export type TopicOutcome =
  | { readonly kind: "done"; readonly topic: TopicView }
  | { readonly kind: "exists" }
  | { readonly kind: "unknown-topic" }
  | { readonly kind: "invalid-partitions"; readonly message: string }
  | { readonly kind: "limit-exceeded"; readonly message: string }
  | { readonly kind: "invalid-fork"; readonly message: string };

/** Sets or removes settings of one resource, all or none. */
export interface ConfigChange {
  readonly resource:
    | { readonly kind: "topic"; readonly topicId: string }
    | { readonly kind: "other"; readonly type: number; readonly name: string };
  /** `expected`: the value now, undefined when not set. When another change came first nothing happens: "conflict". `value` undefined: back to the default. */
  readonly sets: readonly { readonly name: string; readonly expected: string | undefined; readonly value: string | undefined }[];
}

/** "old-release": a registered broker runs a release that cannot read the setting. */
export type ConfigOutcome = "done" | "unknown-topic" | "conflict" | "old-release";

/** The finalised level of a feature, as it was seen (0: none) and as it is to be. */
export interface FeatureUpdate {
  readonly name: string;
  readonly expected: number;
  readonly level: number;
}

export type FeatureOutcome = "done" | "conflict";

/** The log of a partition is to begin at `offset`; asked by its owner. */
export interface LogStart {
  readonly topicId: string;
  readonly partition: number;
  readonly leaderEpoch: number;
  readonly offset: number;
  /** Ranges below it are dropped even when no checkpoint covers them: what they say of producers has expired. At most `offset`. */
  readonly releaseBelow: number;
}

export interface ClusterMetadata {
  readonly image: ImageView;
  /** Called after each change of `image`, with the topic ids that changed ("*" on a reload). */
  onChange(listener: (topicIds: ReadonlySet<string>) => void): void;

  /**
   * Resolves with true when the image holds everything that was certain at the call, and with false when the object store did not answer. Undefined while no other
   * broker uses the cluster: the image is up to date. Before a client is told that something does not exist, since another broker may have just made it.
   */
  readOn(): Promise<boolean> | undefined;

  /** Resolve when certain; reject with a Trouble (retryable) when the controller cannot be reached within the deadline: the outcome may then be either. */
  createTopics(topics: readonly NewTopic[], deadlineMs: number): Promise<readonly TopicOutcome[]>;
  /** A topic becomes a hidden fork, unless it is purged or the cluster keeps none. */
  deleteTopics(topicIds: readonly string[], deadlineMs: number, isPurged?: boolean): Promise<readonly TopicOutcome[]>;
  /** Hidden forks that are gone already are passed over. */
  removeHidden(topicIds: readonly string[], deadlineMs: number): Promise<void>;
  /** A topic whose retention is shortened gets a hidden fork. Needs the cluster format of hidden forks. */
  noteRetentions(uses: readonly RetentionUse[], deadlineMs: number): Promise<void>;
  createPartitions(changes: readonly TopicGrowth[], deadlineMs: number): Promise<readonly TopicOutcome[]>;
  alterConfigs(changes: readonly ConfigChange[], deadlineMs: number): Promise<readonly ConfigOutcome[]>;
  /** All or none: "conflict", and nothing is changed, when a level is not the expected one any more. */
  updateFeatures(updates: readonly FeatureUpdate[], deadlineMs: number): Promise<FeatureOutcome>;
  /** Lets the cluster store what needs this format (`cluster-format.ts`), for ever. False: a registered broker runs a release that does not read it. */
  raiseFormat(level: number, deadlineMs: number): Promise<boolean>;
  /**
   * Per item: false when the partition is gone or owned under another leader epoch. A start below the present one changes nothing and is
   * true.
   */
  advanceLogStarts(starts: readonly LogStart[], deadlineMs: number): Promise<readonly boolean[]>;
  /** A fresh producer id, never given twice; ids come from blocks recorded in the log. */
  allocateProducerId(deadlineMs: number): Promise<number>;
}
