/** The problems that a coordinator finds in the history of its groups. Clients choose the member ids, client ids and reasons. */
import type { GroupMemberFields, RebalanceCause, RetentionFields } from "./group-history.ts";

export type RebalancePattern =
  /** Members that are alive miss `max.poll.interval.ms` or their rebalance timeout. */
  | "slow"
  /** One member after another is removed soon after it has joined. */
  | "expiring"
  /** Running processes take a `group.instance.id` from each other. */
  | "fencing"
  /** One member after another leaves soon after it has joined. */
  | "leaving"
  /** The same members rebalance again and again. */
  | "rejoining";

export type HistoryFindingFields = { readonly group: string } & (
  | {
      readonly kind: "rebalances";
      readonly pattern: RebalancePattern;
      /** `member`, `cause` and `reason` describe the most recent occurrence. */
      readonly member: GroupMemberFields;
      readonly cause: RebalanceCause;
      readonly reason: string | null;
      readonly count: number;
      /** The time since the first occurrence. */
      readonly forMs: number;
      /** It was the same client id each time. */
      readonly isOneClient: boolean;
      /**
       * What the pattern "expiring" has cost. "removed-alive": a removed member has come back on its connection. "others-waited": other
       * members had to wait for the end of its session. Earlier releases leave it out.
       */
      readonly harm?: "removed-alive" | "others-waited";
    }
  /** One rebalance waits for `member`. */
  | { readonly kind: "waiting"; readonly member: GroupMemberFields; readonly forMs: number }
  /** The group has come back without its offsets. `member` is null if it has only committed. */
  | {
      readonly kind: "offsets-expired";
      readonly member: GroupMemberFields | null;
      /** A few of the topics whose offsets have expired. */
      readonly topics: readonly string[];
      readonly retention: RetentionFields;
      /** The time since the offsets expired. */
      readonly agoMs: number;
    }
);
