/**
 * Finds the offsets of a group that are older than `offsets.retention.minutes` (KIP-211). The retention time starts:
 * - when the group became empty, for an empty classic group.
 * - at the commit, for a topic that an active classic consumer group no longer subscribes to.
 * - at the commit, for a group that only stores offsets, and for a group of the consumer protocol (KIP-848).
 */

import type { TopicPartition } from "../../coordinator/topic-partition.ts";
import type { RetentionFields } from "../../protocol/groups/group-history.ts";
import type { AnyGroup } from "../any-group.ts";
import type { CommittedOffset } from "../group-types.ts";
import type { GroupOffsets } from "./offset-store.ts";

export interface ExpiryContext {
  /** The current wall-clock time. */
  readonly nowMs: number;
  readonly retentionMs: number;
  /** Returns true if the offset must not expire yet, because a transaction or a link may replace it, or a restore keeps it. */
  isPending(at: TopicPartition): boolean;
}

export interface Expiry {
  readonly expired: readonly TopicPartition[];
  /** True if no offset remains. That is also true of a group that had none. */
  readonly isAll: boolean;
}

export function findExpiredOffsets(group: AnyGroup, offsets: GroupOffsets, context: ExpiryContext): Expiry {
  if (offsets.size === 0) return { expired: [], isAll: true };
  const startOf = findStart(group);
  if (startOf === undefined) return { expired: [], isAll: false };
  const expired: TopicPartition[] = [];
  let isAll = true;
  for (const [topic, partitions] of offsets) {
    const isInUse = group.isSubscribedTo(topic);
    for (const [partition, committed] of partitions) {
      const at = { topic, partition };
      if (!isInUse && isExpired(committed, startOf(committed), context) && !context.isPending(at)) expired.push(at);
      else isAll = false;
    }
  }
  return { expired, isAll };
}

/**
 * Returns the retention time that applies to a committed offset. That is the one that the client set in its OffsetCommit, or else the
 * broker's `retentionMs`.
 */
export function findRetention({ commitTimestampMs, expireTimestampMs }: CommittedOffset, retentionMs: number): RetentionFields {
  if (expireTimestampMs === undefined) return { retentionMs };
  return { retentionMs: Math.max(0, Number(expireTimestampMs) - commitTimestampMs), isSetByClient: true };
}

/** Returns a function for the start of an offset's retention time, or undefined if no offset of the group can expire now. */
function findStart(group: AnyGroup): ((committed: CommittedOffset) => number) | undefined {
  if (group.kind !== "classic") return (committed) => committed.commitTimestampMs;
  if (group.protocolType === undefined) return (committed) => committed.commitTimestampMs;
  if (group.state === "Empty") return (committed) => group.stateTimestampMs ?? committed.commitTimestampMs;
  const isKnown = group.usesConsumerProtocol && group.subscribedTopics !== undefined;
  return isKnown && group.state === "Stable" ? (committed) => committed.commitTimestampMs : undefined;
}

function isExpired(committed: CommittedOffset, startMs: number, { nowMs, retentionMs }: ExpiryContext): boolean {
  if (committed.expireTimestampMs !== undefined) return BigInt(nowMs) >= committed.expireTimestampMs;
  return nowMs - startMs >= retentionMs;
}
