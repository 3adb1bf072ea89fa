/** The types of consumer groups (KIP-848): subscriptions, assignments and stored changes. All are immutable values. */
import type { ClientIdentity, ClientZone, JoinOrigin, MemberProtocol } from "../group-types.ts";
import type { Change, GroupEpoch, Member } from "../members/member-types.ts";

export { isRefusal, LEAVE_EPOCH, LEFT_STATIC_EPOCH, type Refusal } from "../members/member-types.ts";

/** Maps each topic id to its partitions, in ascending order. A topic without partitions has no entry. */
export type Assignment = ReadonlyMap<string, readonly number[]>;

/** Maps each topic id and partition to the member epoch in which the member received that partition (KIP-1251). */
export type OwnedPartitions = ReadonlyMap<string, ReadonlyMap<number, number>>;

export const NO_ASSIGNMENT: Assignment = new Map();
export const NO_PARTITIONS: OwnedPartitions = new Map();

/** A member that uses the classic protocol in a consumer group. */
export interface ClassicMembership {
  readonly sessionTimeoutMs: number;
  /** The protocols in the member's order of preference. Its JoinGroup response names the first one. */
  readonly protocols: readonly MemberProtocol[];
}

/** A member's subscription and client details (record ConsumerGroupMemberMetadata). */
export interface MemberSubscription extends ClientIdentity {
  readonly instanceId: string | undefined;
  /** The member's `client.rack`. It counts as the member's zone, unless a zone is known from the member's connection. */
  readonly rackId: string | undefined;
  readonly rebalanceTimeoutMs: number;
  /** The topic names, sorted and without duplicates. */
  readonly topics: readonly string[];
  /** A pattern in RE2's syntax, "" for none. */
  readonly pattern: string;
  readonly serverAssignor: string | undefined;
  readonly classic: ClassicMembership | undefined;
}

/** The member states of KIP-848, with the numbers that the record stores. */
export const MEMBER_STATES = { stable: 0, "unrevoked-partitions": 1, "unreleased-partitions": 2, unknown: 127 } as const;
export type MemberState = keyof typeof MEMBER_STATES;

/** A member's current assignment, on the way to its target (record ConsumerGroupCurrentMemberAssignment). */
export interface MemberProgress {
  readonly epoch: number;
  /** The previous epoch is still accepted from a member that may have missed the last response. */
  readonly previousEpoch: number;
  readonly state: MemberState;
  readonly assigned: OwnedPartitions;
  readonly pendingRevocation: OwnedPartitions;
}

export type ConsumerMember = Member<ConsumerWords>;

export const NO_PROGRESS: MemberProgress = {
  epoch: 0,
  previousEpoch: 0,
  state: "stable",
  assigned: NO_PARTITIONS,
  pendingRevocation: NO_PARTITIONS,
};

/** The topics that matched a pattern when it was last resolved (record ConsumerGroupRegularExpression). */
export interface ResolvedPattern {
  readonly topics: readonly string[];
  /** The version of the cluster's set of topics when the pattern was resolved (`TopicWatch.version`). */
  readonly version: bigint;
  /** The wall-clock time at which the pattern was resolved. */
  readonly timestampMs: number;
}

export interface ConsumerWords {
  readonly subscription: MemberSubscription;
  readonly target: Assignment;
  readonly progress: MemberProgress;
  readonly epoch: GroupEpoch;
  readonly own: { readonly kind: "pattern"; readonly pattern: string; readonly value: ResolvedPattern | undefined };
}

export type GroupChange = Change<ConsumerWords>;

/**
 * Tells which topics a member is authorized to see, if there is an authorizer. The member's regex subscription matches only those topics.
 */
export interface Viewer {
  /** Members with the same permissions have the same key. */
  readonly key: string;
  mayMatch(pattern: string, topic: string): boolean;
}

/** A ConsumerGroupHeartbeat request. A field that is undefined has not changed since the member's last heartbeat. */
export interface ConsumerHeartbeat extends ClientIdentity, ClientZone, JoinOrigin {
  /** Tells which topics the member is authorized to see. It is undefined if there is no authorizer. */
  readonly viewer?: Viewer | undefined;
  readonly groupId: string;
  readonly memberId: string;
  /** Epoch 0 joins the group, and -1 leaves it. With -2, a static member leaves temporarily. */
  readonly memberEpoch: number;
  readonly instanceId: string | undefined;
  readonly rackId: string | undefined;
  readonly rebalanceTimeoutMs: number | undefined;
  readonly topics: readonly string[] | undefined;
  readonly pattern: string | undefined;
  readonly serverAssignor: string | undefined;
  /** The partitions that the member has now. */
  readonly owned: Assignment | undefined;
}

export interface HeartbeatAnswer {
  readonly memberId: string;
  readonly memberEpoch: number;
  /** The time until the member's next heartbeat. It is 0 if the member leaves. */
  readonly heartbeatIntervalMs: number;
  /** Undefined if the assignment has not changed. */
  readonly assignment: Assignment | undefined;
}

export type ConsumerGroupState = "Empty" | "Assigning" | "Reconciling" | "Stable" | "Dead";

export interface ConsumerMemberDescription extends ClientIdentity {
  readonly memberId: string;
  readonly instanceId: string | undefined;
  readonly rackId: string | undefined;
  readonly epoch: number;
  readonly topics: readonly string[];
  readonly pattern: string;
  /** The member's current partitions, including those that it has yet to revoke. */
  readonly assigned: Assignment;
  readonly target: Assignment;
  readonly isClassic: boolean;
}

export interface ConsumerGroupDescription {
  readonly groupId: string;
  readonly state: ConsumerGroupState;
  readonly groupEpoch: number;
  readonly assignmentEpoch: number;
  readonly assignor: string;
  readonly members: readonly ConsumerMemberDescription[];
}
