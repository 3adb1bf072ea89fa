/** Weir's own requests for consumer lag and open transactions. */

import { countRecords, type Gap } from "../../base/collections/offset-gaps.ts";
import { GROUPS_TOPIC } from "../../config/topics/topic-names.ts";
import type { HistoryFindingFields } from "../groups/history-findings.ts";
import type { OpenTransactionFields } from "../open-transaction.ts";
import { checked, json, ownCall, pickStrings } from "../own-tags.ts";

/** The age from which an open transaction is reported as a finding. It is the producers' default transaction timeout. */
export const OLD_TRANSACTION_MS = 60_000;
/**
 * The minimum time without progress after which a consumer group is reported as stuck. The time is longer for a group with a longer
 * `max.poll.interval.ms`, or one that has always progressed slowly.
 */
export const STUCK_MS = 300_000;
/** The time without a commit after which a group that keeps fetching is reported. Sinks often commit only a few times an hour. */
export const UNCOMMITTED_MS = 3_600_000;

export interface PartitionLagFields {
  readonly topic: string;
  readonly partition: number;
  /** The committed offset, or the start offset of a share group. */
  readonly offset: number;
  /** The wall time of the last offset commit for this partition. It is null in a share group. */
  readonly committedAtMs: number | null;
  /** The time for which the oldest unread record has waited. It is 0 if there is none, and null if it is not known yet. */
  readonly lagMs: number | null;
  /** The offset of the oldest unread record, not counting transaction markers and aborted records. */
  readonly next: number | null;
  /** How long the oldest unread record has waited while members were subscribed to the topic. */
  readonly stuckMs: number;
  /** The number of offsets that were deleted from the partition before the group had committed them. */
  readonly deleted: number;
  /**
   * The ranges of offsets that the partition has skipped, for example in a failover. The field is absent if there are none, or if they are
   * not known.
   */
  readonly gaps?: readonly Gap[];
}

export interface GroupLagFields {
  readonly group: string;
  /** The age of the group's oldest unread record. It is the maximum of `lagMs` over its partitions. */
  readonly lagMs: number | null;
  /** The time of the latest offset commit in any of the group's partitions. */
  readonly committedAtMs: number | null;
  /** The lag of each partition. The list is empty unless the request has `hasPartitions`. */
  readonly partitions: readonly PartitionLagFields[];
}

export interface LagRequest {
  /** The groups whose lag is requested. Those of another coordinator are left out of the response. */
  readonly groups: readonly string[];
  readonly hasPartitions: boolean;
}

/** Counts the records that read_committed consumers cannot read yet because of an open transaction. */
export const countHeldBack = ({ firstOffset, endOffset, gaps }: OpenTransactionFields): number =>
  countRecords(firstOffset, endOffset, gaps);

/**
 * Returns how many records an open transaction hides from read_committed consumers in one partition. Reports use this to pick which of the
 * transaction's partitions to name. `__consumer_offsets` counts as 0, because consumers do not read its records.
 */
export function weighTransaction(open: OpenTransactionFields): number {
  return open.topic === GROUPS_TOPIC ? 0 : countHeldBack(open);
}

/**
 * Takes one entry for each partition with an open transaction, and collects the entries of the same transaction, in the given order. The
 * entries of a hanging transaction stay separate, because it must be aborted in each partition separately.
 */
export function groupTransactions<Open extends OpenTransactionFields>(open: readonly Open[]): Open[][] {
  return [...Map.groupBy(open, (each) => (each.state !== "hanging" && each.producer !== null ? each.producer.id : each)).values()];
}

/** The client id and the host of a consumer group member. The client id is chosen by the client, so it is untrusted text. */
export interface GroupClientFields {
  readonly clientId: string;
  readonly host: string;
}

/** Why a group is stuck in a partition, judged by the fetches of the member that the partition is assigned to. */
export type StuckCause =
  /** The member has rewound at least `count` times to fetch the stuck record again. */
  | { readonly kind: "retries"; readonly count: number }
  /** The member has fetched the partition before, but its fetch offset no longer advances. */
  | { readonly kind: "no-progress" }
  /** None of the member's open connections has fetched the partition. */
  | { readonly kind: "no-fetch" }
  /** The member keeps fetching without committing offsets, although the group used to commit promptly. */
  | { readonly kind: "no-commit"; readonly fetchOffset: number };

/**
 * A record that a consumer group has not consumed for `forMs`. If several partitions of the topic have such a record, this is the one in
 * the worst partition.
 */
interface WaitingRecord {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  readonly forMs: number;
}

/**
 * A record that remains unconsumed although the consumer group has, or has had, members. `partitions` is the number of partitions with such
 * a record.
 */
interface StalledRecord extends WaitingRecord {
  readonly partitions: number;
  /**
   * The longest time that the group has so far needed for one record of the topic. It is set only if the current wait far exceeds both this
   * time and the group's timeouts.
   */
  readonly usualMs?: number;
}

/**
 * A problem (finding) that the coordinator has detected in a group's progress. `clients` lists the members concerned.
 *
 * For the kind "rebalancing", `restarts` is the number of members that have joined and left, one after the other, while records waited.
 */
export type GroupFindingFields = {
  readonly group: string;
  readonly clients?: readonly GroupClientFields[];
} & (
  | ({ readonly kind: "rebalancing"; readonly restarts: number } & StalledRecord)
  /**
   * The group is stuck at one record. `cause` is absent if nothing is known about the fetches of the member that is assigned the partition.
   */
  | ({ readonly kind: "stuck"; readonly cause?: StuckCause } & StalledRecord)
  /**
   * Records were deleted before the group had committed them. `hasGoneOn` is true if the group has since committed offsets beyond them.
   * `isBehind` is true if members read the topic now, and are not known to have fetched those records.
   */
  | { readonly kind: "deleted"; readonly topic: string; readonly records: number; readonly hasGoneOn: boolean; readonly isBehind: boolean }
  /**
   * The consumer group commits the offset of the last record that it has processed, instead of the next offset to read. `count` is how
   * often it has done so.
   */
  | ({ readonly kind: "commits-too-low"; readonly count: number } & WaitingRecord)
  /** The group fetches without committing offsets. `offset` is null if it has no committed offsets at all. */
  | ({ readonly kind: "not-committing"; readonly offset: number | null; readonly fetchOffset: number } & Omit<WaitingRecord, "offset">)
  /**
   * Some partitions of `topic` are not assigned to any member. The first entry of `clients` is a member that subscribes to the topic. The
   * second entry, if there is one, is a member that does not.
   */
  | { readonly kind: "unassigned"; readonly topic: string; readonly partitions: number; readonly forMs: number }
  /** The consumer group began at the end of the topic, and so skipped `records` existing records. It has received nothing since. */
  | { readonly kind: "began-at-end"; readonly topic: string; readonly records: number; readonly forMs: number }
);

export type FindingKind = GroupFindingFields["kind"] | "transaction" | "offsets-expired";

export const toFindingKind = ({ kind }: HistoryFindingFields): FindingKind => (kind === "offsets-expired" ? kind : "rebalancing");

/** Filters the findings. A finding must match each field that is given. */
export interface FindingsRequest {
  readonly group?: string | undefined;
  readonly topic?: string | undefined;
}

/** The problems (findings) that one broker has detected in its groups and partitions. */
export interface LagFindings {
  readonly groups: readonly GroupFindingFields[];
  readonly transactions: readonly OpenTransactionFields[];
  /** The findings from the groups' histories, such as repeated rebalances. */
  readonly history: readonly HistoryFindingFields[];
  /** Readers of release 0.7.0 ignore `omitted` of a filtered request without this field. */
  readonly isFiltered: true;
  /** The number of findings of each kind that were left out, because there are too many. */
  readonly omitted: Readonly<Partial<Record<FindingKind, number>>>;
}

export const GROUP_LAG_CALL = ownCall<LagRequest, { readonly groups: readonly GroupLagFields[] }>(
  10_140,
  checked(({ groups, hasPartitions }) => ({ groups: pickStrings(groups), hasPartitions: hasPartitions === true })),
  json(),
);

/** Requests the open transactions in the partitions that a broker leads. If `topics` is null, all topics are included. */
export const OPEN_TRANSACTIONS_CALL = ownCall<
  { readonly topics: readonly string[] | null },
  { readonly transactions: readonly OpenTransactionFields[] }
>(
  10_141,
  checked(({ topics }) => ({ topics: topics === null ? null : pickStrings(topics) })),
  json(),
);

const FILTER = checked<FindingsRequest>(({ group, topic }) => ({
  group: typeof group === "string" ? group : undefined,
  topic: typeof topic === "string" ? topic : undefined,
}));

/** Requests the problems (findings) that a broker has detected in groups and transactions, optionally filtered by group or topic. */
export const LAG_FINDINGS_CALL = ownCall<FindingsRequest, LagFindings>(10_142, FILTER, json());
