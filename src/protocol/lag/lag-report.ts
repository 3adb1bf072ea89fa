/** Weir's own requests for consumer lag and open transactions. Brokers of earlier releases do not know these calls. */

import { countRecords, GAP_STEP, type Gap } from "../../base/collections/offset-gaps.ts";
import { GROUPS_TOPIC } from "../../config/topics/topic-names.ts";
import { checked, EMPTY, json, ownCall, pickStrings } from "../own-tags.ts";
import type { HistoryFindingFields } from "./history-findings.ts";

/** The age from which an open transaction is reported as a finding. It is the producers' default transaction timeout. */
export const OLD_TRANSACTION_MS = 60_000;
/** The least time without progress after which a group is reported. Its own `max.poll.interval.ms` and its habits extend it. */
export const STUCK_MS = 300_000;
/** The time without a commit after which a group that keeps fetching is reported. Sinks often commit only a few times an hour. */
export const UNCOMMITTED_MS = 3_600_000;

/** The least number of offsets that a partition skips in a failover, in a restore or after a lost WAL. */
export const SHORTEST_GAP = 2 * GAP_STEP;

export interface PartitionLagFields {
  readonly topic: string;
  readonly partition: number;
  /** The committed offset, or the start offset of a share group. */
  readonly offset: number;
  /** Null in a share group. */
  readonly committedAtMs: number | null;
  /** The time for which the oldest unread record has waited. It is 0 if there is none, and null if it is not known yet. */
  readonly lagMs: number | null;
  /** The offset of that record, which is neither a transaction marker nor aborted. */
  readonly next: number | null;
  /** The time for which that record has waited although members subscribe to the topic. */
  readonly stuckMs: number;
  /** Offsets that were deleted before the group had committed them. */
  readonly deleted: number;
  /** The offset gaps. Absent if there are none, or if they are not known. */
  readonly gaps?: readonly Gap[];
}

export interface GroupLagFields {
  readonly group: string;
  /** The maximum over the group's partitions. */
  readonly lagMs: number | null;
  /** The time of the latest commit in any of the group's partitions. */
  readonly committedAtMs: number | null;
  /** Empty unless they were asked for. */
  readonly partitions: readonly PartitionLagFields[];
}

export interface LagRequest {
  /** Groups of another coordinator are left out of the answer. */
  readonly groups: readonly string[];
  readonly hasPartitions: boolean;
}

/** One transaction in one partition. */
export interface OpenTransactionFields {
  readonly topic: string;
  readonly partition: number;
  readonly firstOffset: number;
  /** The partition's high watermark. */
  readonly endOffset: number;
  /** The partition's offset gaps. Absent if it has none. */
  readonly gaps?: readonly Gap[];
  readonly ageMs: number;
  /**
   * - ongoing: its producer has not ended it.
   * - ending: it is decided, and its markers are being written.
   * - hanging: no coordinator knows it, so it never times out.
   * - copied: the topic is the copy of a link, and the transaction is open at the source.
   * - unknown: a coordinator has not answered.
   */
  readonly state: "ongoing" | "ending" | "hanging" | "copied" | "unknown";
  /** Null without READ on the topic and without DESCRIBE on the transactional id. */
  readonly producer: { readonly id: number; readonly epoch: number; readonly coordinatorEpoch: number } | null;
  /** Null if it is not known, or without DESCRIBE on it. */
  readonly transactionalId: string | null;
  /** A node id. */
  readonly coordinator: number | null;
  /** Null: it has no timeout, or that is not known. */
  readonly timesOutInMs: number | null;
  /**
   * The start time as the coordinator has recorded it. With the producer id, it distinguishes the transaction from later ones. Earlier
   * releases leave it out.
   */
  readonly startTimestampMs?: number | undefined;
}

/** The records that consumers with read_committed cannot read yet. */
export const countHeldBack = ({ firstOffset, endOffset, gaps }: OpenTransactionFields): number =>
  countRecords(firstOffset, endOffset, gaps);

/**
 * Weighs one partition of a transaction. The heaviest partition represents the transaction. The offsets topic weighs 0, because consumers
 * do not read it as records.
 */
export function weighTransaction(open: OpenTransactionFields): number {
  return open.topic === GROUPS_TOPIC ? 0 : countHeldBack(open);
}

/** The parts of each transaction, in the given order. A hanging one stays apart, because it must be ended in each partition. */
export function groupTransactions<Open extends OpenTransactionFields>(open: readonly Open[]): Open[][] {
  return [...Map.groupBy(open, (each) => (each.state !== "hanging" && each.producer !== null ? each.producer.id : each)).values()];
}

/** A member of a group. Clients choose their ids. */
export interface GroupClientFields {
  readonly clientId: string;
  readonly host: string;
}

/** The fetch behaviour of the member that is assigned a stuck partition. */
export type StuckCause =
  /** The member has gone back to the record at least `count` times. */
  | { readonly kind: "retries"; readonly count: number }
  /** It has fetched before, and no longer advances. */
  | { readonly kind: "no-progress" }
  /** None of its open connections has fetched the partition. */
  | { readonly kind: "no-fetch" }
  /** It goes on fetching, and the group used to commit promptly. */
  | { readonly kind: "no-commit"; readonly fetchOffset: number };

/** A record that has not been consumed. `partition` is the worst one of the topic. */
interface WaitingRecord {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  readonly forMs: number;
}

/** A record that waits although the group has, or has had, members. `partitions` counts the partitions with such records. */
interface StalledRecord extends WaitingRecord {
  readonly partitions: number;
  /**
   * Set only if the wait is far outside the group's habits and timeouts. It is the longest time that the group has needed for a record of
   * the topic. Earlier releases leave it out.
   */
  readonly usualMs?: number;
}

/**
 * `clients` lists the members that the finding is about. Earlier releases may leave them out, and also send kinds that are no longer
 * findings.
 */
export type GroupFindingFields = {
  readonly group: string;
  readonly clients?: readonly GroupClientFields[];
} /** `restarts` members have joined and left, one after the other, while records waited. */ & (
  | ({ readonly kind: "rebalancing"; readonly restarts: number } & StalledRecord)
  /** Without `cause`, the fetches are not known. */
  | ({ readonly kind: "stuck"; readonly cause?: StuckCause } & StalledRecord)
  /**
   * `hasGoneOn`: the group has committed offsets beyond the deleted records since. `isBehind`: members read the topic now, and are not
   * known to have fetched those records. Earlier releases leave it out.
   */
  | { readonly kind: "deleted"; readonly topic: string; readonly records: number; readonly hasGoneOn: boolean; readonly isBehind?: boolean }
  /** `count`: how often the group has committed the last record's own offset. */
  | ({ readonly kind: "commits-too-low"; readonly count: number } & WaitingRecord)
  /** `offset` null: the group has no offsets at all. */
  | ({ readonly kind: "not-committing"; readonly offset: number | null; readonly fetchOffset: number } & Omit<WaitingRecord, "offset">)
  /** The first of `clients` subscribes to `topic`. A second one does not. */
  | { readonly kind: "unassigned"; readonly topic: string; readonly partitions: number; readonly forMs: number }
  /** The members skipped `records` records when they began, and have received nothing since. */
  | { readonly kind: "began-at-end"; readonly topic: string; readonly records: number; readonly forMs: number }
);

export type FindingKind = GroupFindingFields["kind"] | "transaction" | "offsets-expired";

export const toFindingKind = ({ kind }: HistoryFindingFields): FindingKind => (kind === "offsets-expired" ? kind : "rebalancing");

/** A finding must match each field that is given. */
export interface FindingsRequest {
  readonly group?: string | undefined;
  readonly topic?: string | undefined;
}

/** The findings in one broker's groups and partitions. */
export interface LagFindings {
  readonly groups: readonly GroupFindingFields[];
  readonly transactions: readonly OpenTransactionFields[];
  /** Earlier releases leave it out. */
  readonly history?: readonly HistoryFindingFields[];
  /** The broker has applied the request's filter, also to `omitted`. Earlier releases leave it out. */
  readonly isFiltered?: true;
  /** The number of findings of each kind that were left out, because there are too many. */
  readonly omitted: Readonly<Partial<Record<FindingKind, number>>>;
}

export const GROUP_LAG_CALL = ownCall<LagRequest, { readonly groups: readonly GroupLagFields[] }>(
  10_140,
  checked(({ groups, hasPartitions }) => ({ groups: pickStrings(groups), hasPartitions: hasPartitions === true })),
  json(),
);

/** A group that has offsets and no members. */
export interface LastCommitFields {
  readonly group: string;
  readonly committedAtMs: number;
}

/** Each broker reports those of its groups without members that have committed last, the latest first. It measures no lag for that. */
export const LAST_COMMITS_CALL = ownCall<null, { readonly groups: readonly LastCommitFields[] }>(10_149, EMPTY, json());

/** Each broker reports the partitions that it leads. If `topics` is null, it reports those of all topics. */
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

/** Earlier releases send no bytes, and ignore the filter. */
export const LAG_FINDINGS_CALL = ownCall<FindingsRequest, LagFindings>(
  10_142,
  { ...FILTER, decode: (data) => (data.length === 0 ? {} : FILTER.decode(data)) },
  json(),
);
