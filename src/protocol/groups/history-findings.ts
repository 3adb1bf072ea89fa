/**
 * The problems that a group coordinator finds in the rebalance history of its consumer groups. The member ids, client ids and reasons in
 * them are chosen by clients, so they are untrusted text.
 */

import type { EventMember } from "../report-schemas.ts";
import type { RebalanceCause, RetentionFields } from "./group-history.ts";

export type RebalancePattern =
  /** Members are alive, but exceed `max.poll.interval.ms` or their rebalance timeout. */
  | "slow"
  /** Member after member is removed from the group by a timeout, each soon after it has joined. */
  | "expiring"
  /** Running processes take a `group.instance.id` from each other. */
  | "fencing"
  /** Members keep leaving the group soon after they have joined. */
  | "leaving"
  /** The same members rebalance again and again. */
  | "rejoining";

export type HistoryFindingFields = { readonly group: string } & (
  | {
      readonly kind: "rebalances";
      readonly pattern: RebalancePattern;
      /** `member`, `cause` and `reason` describe the most recent occurrence. */
      readonly member: EventMember;
      readonly cause: RebalanceCause;
      readonly reason: string | null;
      readonly count: number;
      /** The time since the first rebalance of this pattern. */
      readonly forMs: number;
      /** Whether the same client id caused each of the rebalances. */
      readonly isOneClient: boolean;
      /**
       * The harm that was done by members that keep timing out (the pattern "expiring"). "removed-alive" means that a removed member was
       * still alive, and has come back on the same connection. "others-waited" means that the other members had to wait until a member's
       * session timed out.
       */
      readonly harm?: "removed-alive" | "others-waited";
    }
  /** A rebalance has been waiting for `member` for `forMs`. */
  | { readonly kind: "waiting"; readonly member: EventMember; readonly forMs: number }
  /**
   * The group has become active again after its offsets expired. `member` is null if a client has only committed offsets, without joining.
   */
  | {
      readonly kind: "offsets-expired";
      readonly member: EventMember | null;
      /** A few of the topics whose offsets have expired. */
      readonly topics: readonly string[];
      readonly retention: RetentionFields;
      /** The time since the offsets expired. */
      readonly agoMs: number;
    }
);
