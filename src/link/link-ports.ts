/** The interfaces between the parts of cluster linking. `broker/links/` connects them. */
import type { Gap } from "../base/collections/offset-gaps.ts";
import type { KafkaClient } from "../client/kafka-client.ts";
import type { Link } from "../metadata/links/link-maps.ts";
import type { LinkedGroupStatus, LinkProblem } from "../protocol/links/link-reports.ts";
import type { StreamId } from "../storage/types.ts";

/** A link that does not exist yet has no cluster id. */
export type SourceAddress = Pick<Link, "name" | "from" | "tenant"> & { readonly sourceClusterId?: string };

/** A client that `Sources.open` has made can be reused for every address with the same key. */
export function toSourceKey({ name, from, sourceClusterId, tenant }: SourceAddress): string {
  return JSON.stringify([name, from, sourceClusterId, tenant]);
}

export interface Sources {
  /**
   * A client with connections of its own, which the caller closes. It does not retry. Each of its connections is checked for the source's
   * cluster id. It uses the names of this cluster, with the prefix of the link's tenant. Throws a Trouble if the link's file cannot be used.
   */
  open(source: SourceAddress): KafkaClient;
}

/** What the leader of a partition knows of its copy. A null means that the source has not responded since the partition was opened. */
export interface PartitionCopy extends StreamId {
  readonly logStartOffset: number;
  /** The offset up to which the copy is durable here. */
  readonly endOffset: number;
  readonly sourceEndOffset: number | null;
  /** The gaps in the source's offsets. This is absent if the source has reported none. */
  readonly gaps?: readonly Gap[];
  /** The age of the newest fetch whose reported end is durable here. */
  readonly lagMs: number | null;
  readonly bytesLeft: number | null;
  readonly bytesPerSecond: number;
  readonly skippedOffsets: number;
  /** The time since a batch was copied that this broker had not forwarded. It is null if there was none within `watchedMs`. */
  readonly directWriteAgeMs: number | null;
  /** How long this leader has been following the source. */
  readonly watchedMs: number;
  /** How long a forwarded batch of the topic may still arrive at the source. This is absent if none can. */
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

/** The copies of this broker's partitions. */
export interface LocalCopies {
  isFollowing(id: StreamId): boolean;
  /** Notes that a batch is being sent to the source. Its copy may arrive before its acknowledgement. */
  noteForwarding(id: StreamId): void;
  /** The source has acknowledged a batch that this broker forwarded. It is no direct write, even if it was copied before this call. */
  noteForwarded(id: StreamId, baseOffset: number, endOffset: number): void;
  /** Resolves with true when the copy is durable up to the offset, and with false at the deadline or when the partition is lost. */
  awaitCopied(id: StreamId, endOffset: number, deadlineMs: number): Promise<boolean>;
  /** `catchUp` awaits `settle` for a topic in the state "promoting". It resolves with true when no forwarded batch of it is unanswered. */
  beforePromotion(settle: (topicId: string) => Promise<boolean>, getDoubtMs: (topicId: string) => number): void;
}

/** The copies of all brokers. A partition whose owner does not answer, or that has none, is missing in a response. */
export interface ClusterCopies {
  report(link: string, deadlineMs: number): Promise<readonly PartitionCopy[]>;
  /**
   * Each owner first reads the metadata log up to the caller's slot. It then answers for a partition when it durably has the end that a
   * fetch begun after this call has reported. A partition that is not there at the deadline is missing.
   */
  catchUp(topicIds: readonly string[], deadlineMs: number): Promise<readonly PartitionCopy[]>;
}

export interface TaskReport {
  readonly problems?: readonly LinkProblem[];
  readonly warnings?: readonly LinkProblem[];
  readonly groups?: readonly LinkedGroupStatus[];
}

/** One part of the link controller's work. The link controller runs at the controller. Two brokers can run it at once for a while. */
export interface LinkTask {
  /** Called for each link every 5 s, never twice at once. A Trouble becomes a problem in the link's status. */
  poll(link: Link, source: KafkaClient, signal: AbortSignal): Promise<TaskReport>;
}

/** The operations on consumer groups that the link commands need. */
export interface SwitchedGroups {
  /** Returns the groups that have members at the source which read one of these topics, by topic name. Rejects with a Trouble. */
  findReaders(source: KafkaClient, topics: readonly string[]): Promise<ReadonlyMap<string, readonly string[]>>;
  /** Call it after a switch is in the metadata log. Without `source` the switch is a failover. Rejects with a Trouble. */
  afterSwitch(link: Link, source: KafkaClient | undefined, promoted: readonly string[]): Promise<void>;
  /** `weir link return` has written the group's offsets to the source, so they are copied again. Rejects with a Trouble. */
  afterReturn(link: Link, source: KafkaClient, groupId: string): Promise<void>;
  /** Deletes the groups that the link has made for these copies, which are deleted with it. */
  beforeDeletion(link: Link, deleted: readonly string[]): Promise<void>;
}
