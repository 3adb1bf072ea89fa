/** The interfaces between the parts of cluster linking. `broker/links/` connects them. */
import type { Gap } from "../base/collections/offset-gaps.ts";
import type { KafkaClient } from "../client/kafka-client.ts";
import type { Link } from "../metadata/links/link-maps.ts";
import type { LinkedGroupStatus, LinkProblem } from "../protocol/links/link-reports.ts";
import type { StreamId } from "../storage/types.ts";

/** What is needed to connect to a link's source cluster. `sourceClusterId` is absent for a link that is not created yet. */
export type SourceAddress = Pick<Link, "name" | "from" | "tenant"> & { readonly sourceClusterId?: string };

/** Returns a key for caching the clients of `Sources.open`. A client can be reused for every `SourceAddress` with the same key. */
export function toSourceKey({ name, from, sourceClusterId, tenant }: SourceAddress): string {
  return JSON.stringify([name, from, sourceClusterId, tenant]);
}

export interface Sources {
  /**
   * Creates a Kafka client for a link's source cluster, with connections of its own. The caller must close it. It does not retry requests.
   * Each connection is checked for the source's cluster id. If the link has a tenant, the client takes and returns names with that tenant's
   * prefix, as this cluster stores them. Throws a Trouble if the link's file in `link.dir` cannot be used.
   */
  open(source: SourceAddress): KafkaClient;
}

/**
 * A partition leader's report of how far it has copied a partition from the link's source cluster. A field is null while its value is
 * unknown, for example because the source has not responded since the partition was opened.
 */
export interface PartitionCopy extends StreamId {
  readonly logStartOffset: number;
  /** The offset up to which the copy is durable here. */
  readonly endOffset: number;
  readonly sourceEndOffset: number | null;
  /**
   * The large ranges of offsets that a Weir source has skipped, for example at a failover. This is absent if the source has reported none.
   */
  readonly gaps?: readonly Gap[];
  /**
   * The copy's lag in time. Each Fetch response reports the source's end offset. This is the age of the newest Fetch request whose end
   * offset is already durable here. Records that the source has received since that request may be missing.
   */
  readonly lagMs: number | null;
  readonly bytesLeft: number | null;
  readonly bytesPerSecond: number;
  readonly skippedOffsets: number;
  /**
   * The time since a producer last wrote directly to the source cluster, instead of through this cluster. Such a write shows as a copied
   * batch that this broker had not forwarded. It is null if this leader has seen none.
   */
  readonly directWriteAgeMs: number | null;
  /**
   * For how long this leader has watched the source partition, since it first read its end offset. The leader cannot know whether producers
   * wrote directly to the source cluster before then.
   */
  readonly watchedMs: number;
  /**
   * A produced batch that was forwarded to the source cluster may have an unknown outcome. This is for how much longer the source may still
   * append such a batch. A promotion of the topic waits that long. The field is absent if the topic has no such batch.
   */
  readonly doubtMs?: number;
  readonly hasOpenTransaction: boolean;
  /** Why the copy does not advance at present. */
  readonly problem: LinkProblem | null;
}

/** The timeout for a change of the links in the metadata log. */
export const EDIT_DEADLINE_MS = 10_000;

/** A partition counts as following (caught up) while its lag is below this time. */
export const FOLLOWING_LAG_MS = 5_000;

export function isFollowing({ lagMs }: PartitionCopy): boolean {
  return lagMs !== null && lagMs < FOLLOWING_LAG_MS;
}

/** The interface to the linked partitions that this broker leads and copies. */
export interface LocalCopies {
  isFollowing(id: StreamId): boolean;
  /**
   * Notes that a produced batch is being forwarded to the source cluster. The batch may be copied back before the source's Produce response
   * arrives, and must then not be mistaken for a direct write to the source.
   */
  noteForwarding(id: StreamId): void;
  /**
   * Notes that the source has acknowledged a batch that this broker forwarded. The batch then does not count as a producer's direct write
   * to the source, even if it was copied back before this call.
   */
  noteForwarded(id: StreamId, baseOffset: number, endOffset: number): void;
  /**
   * Resolves with true when the copy is durable up to the offset. Resolves with false at the deadline, or when this broker stops copying
   * the partition.
   */
  awaitCopied(id: StreamId, endOffset: number, deadlineMs: number): Promise<boolean>;
  /**
   * Registers two callbacks with which a promotion checks for produced batches that are being forwarded to the source cluster:
   * - `settle` waits for a topic's forwarded batches, and resolves with true if none is left without a response. `ClusterCopies.catchUp`
   *   awaits it first for a topic in the state "promoting".
   * - `getDoubtMs` returns for how long a forwarded batch may still arrive at the source.
   */
  beforePromotion(settle: (topicId: string) => Promise<boolean>, getDoubtMs: (topicId: string) => number): void;
}

/**
 * The interface to the linked partitions of all brokers. A partition is missing from a result if it has no leader, or its leader does not
 * respond.
 */
export interface ClusterCopies {
  report(link: string, deadlineMs: number): Promise<readonly PartitionCopy[]>;
  /**
   * Waits until the topics are copied up to the source's current end offsets, and returns a report for each partition that has got there by
   * the deadline. Each leader first catches up with the caller's cluster metadata. It then asks the source for the end offset, and waits
   * until its copy is durable up to there.
   */
  catchUp(topicIds: readonly string[], deadlineMs: number): Promise<readonly PartitionCopy[]>;
}

export interface TaskReport {
  readonly problems?: readonly LinkProblem[];
  readonly warnings?: readonly LinkProblem[];
  readonly groups?: readonly LinkedGroupStatus[];
}

/**
 * A periodic task of the link controller, which runs on the cluster's controller broker. For a short time two brokers can run it at once.
 */
export interface LinkTask {
  /**
   * Runs the task once for a link. It is called every 5 s, never twice at once. A Trouble that it throws is shown in `weir link status`.
   */
  poll(link: Link, source: KafkaClient, signal: AbortSignal): Promise<TaskReport>;
}

/** The operations on consumer groups that the link commands need. */
export interface SwitchedGroups {
  /**
   * Returns, for each of these topics, the groups whose members read it at the source cluster. Rejects with a Trouble (an expected error).
   */
  findReaders(source: KafkaClient, topics: readonly string[]): Promise<ReadonlyMap<string, readonly string[]>>;
  /**
   * Moves the link's groups to this cluster. Call it after a promotion or failover is in the metadata log. `source` is undefined after a
   * failover. Rejects with a Trouble.
   */
  afterSwitch(link: Link, source: KafkaClient | undefined, promoted: readonly string[]): Promise<void>;
  /**
   * Resumes copying a group's offsets from the source. Call it after `weir link return` has written them to the source. Rejects with a
   * Trouble.
   */
  afterReturn(link: Link, source: KafkaClient, groupId: string): Promise<void>;
  /**
   * Deletes the copied group offsets for the topics in `deleted`, which are being deleted together with the link. A group that has nothing
   * else left is deleted too.
   */
  beforeDeletion(link: Link, deleted: readonly string[]): Promise<void>;
}
