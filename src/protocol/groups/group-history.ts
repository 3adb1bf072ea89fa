/**
 * Weir's own request for the history of a consumer group, such as its rebalances.
 *
 * The member ids, client ids and reasons in the history are chosen by clients, so code that displays them must escape them.
 */
import { checked, json, ownCall } from "../own-tags.ts";
import type { EventMember, Rewind } from "../report-schemas.ts";

export type RebalanceCause =
  | "joined"
  /** A member of the group has asked for a rebalance. */
  | "rejoined"
  | "subscription-changed"
  | "left"
  /** The member has left the group, and its stated reason or its behaviour shows that it has exceeded `max.poll.interval.ms`. */
  | "poll-timeout"
  /** No heartbeat came within the session timeout. */
  | "session-timeout"
  /** The member did not join again, ask for its assignment or give up partitions within the rebalance timeout. */
  | "rebalance-timeout"
  /** Another process has joined with the member's `group.instance.id`. */
  | "replaced"
  /** Subscribed topics were created or deleted, or got more partitions. */
  | "topics-changed"
  /** The group coordinator itself has started the rebalance. The event's `reason` says why. */
  | "coordinator";

export interface RetentionFields {
  readonly retentionMs: number;
  /** Whether the client set the retention in its OffsetCommit request (v2 to v4). Otherwise it is `offsets.retention.minutes`. */
  readonly isSetByClient?: boolean;
}

export type GroupEventFields = { /** Wall time. */ readonly atMs: number } & (
  | {
      readonly kind: "rebalance";
      /** The time until every member had its assignment, or the group was empty. Null if the rebalance has not ended. */
      readonly durationMs: number | null;
      readonly cause: RebalanceCause;
      /** The member that caused the rebalance. */
      readonly member: EventMember | null;
      /** The reason that the client gave in JoinGroup or LeaveGroup (KIP-800). */
      readonly reason: string | null;
      /** The number of members after the rebalance, or now if it has not ended. */
      readonly memberCount: number;
      /** A few other members that were removed during the rebalance because they timed out. */
      readonly removed?: readonly { readonly cause: RebalanceCause; readonly member: EventMember; readonly reason: string | null }[];
    }
  /** `topics` lists a few of the topics whose offsets have expired. */
  | ({ readonly kind: "offsets-expired"; readonly topics: readonly string[]; readonly partitions: number } & RetentionFields)
  /** The group had no offsets for the topic and began at its end, so it has skipped `records` records. */
  | { readonly kind: "began-at-end"; readonly topic: string; readonly records: number }
);

/** An offset commit that has moved a group's offsets backwards. The group reads the records in between again. */
export type RewindFields = Omit<Rewind, "message">;

/** A process has joined with the `group.instance.id` of a member that had not left. That need not cause a rebalance. */
export interface ReplacementFields {
  /** The wall time at which the member was replaced. */
  readonly atMs: number;
  readonly instance: string;
}

/** The events of one kind in the last hour. */
export interface RecentFields<Event> {
  /** The number of events in each 30 s of the last hour (`base/rates/trend.ts`). */
  readonly steps: readonly number[];
  /** The last few events, the latest first. */
  readonly latest: readonly Event[];
}

export interface GroupHistoryFields {
  /** The wall time from which the history is complete. The coordinator may have missed or dropped earlier events. */
  readonly sinceMs: number;
  /** The group's events, the latest first. */
  readonly events: readonly GroupEventFields[];
  /** The offset commits that went backwards. */
  readonly rewinds: RecentFields<RewindFields>;
  /** The static members that were replaced. */
  readonly replacements: RecentFields<ReplacementFields>;
}

/** Requests a group's history from its coordinator, which responds even if the group no longer exists. */
export const GROUP_HISTORY_CALL = ownCall<{ readonly group: string }, GroupHistoryFields>(
  10_148,
  checked(({ group }) => ({ group: typeof group === "string" ? group : "" })),
  json(),
);
