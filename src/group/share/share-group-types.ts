/** The types of share groups (KIP-932). Members share partitions, so nothing is revoked before another member gets it. */
import type { Assignment } from "../consumer/consumer-group-types.ts";
import type { ClientIdentity, ClientZone } from "../group-types.ts";
import type { Change, GroupEpoch, Member } from "../members/member-types.ts";

export interface ShareSubscription extends ClientIdentity {
  /** The member's zone, unless its connection has one. */
  readonly rackId: string | undefined;
  /** Sorted, without repetition. */
  readonly topics: readonly string[];
}

export interface ShareProgress {
  readonly epoch: number;
  /** Taken once more from a member that may have missed the last answer. */
  readonly previousEpoch: number;
  readonly assigned: Assignment;
}

export interface NamedPartitions {
  readonly name: string;
  /** Ascending, never empty. */
  readonly partitions: readonly number[];
}

/** Which partitions have state in __share_group_state, by topic id. */
export interface StateIndex {
  /** They may have state, and are not assigned yet. */
  readonly initializing: ReadonlyMap<string, NamedPartitions>;
  readonly initialized: ReadonlyMap<string, NamedPartitions>;
  /** With their names. Any of their partitions may still have state. */
  readonly deleting: ReadonlyMap<string, string>;
}

export interface ShareWords {
  readonly subscription: ShareSubscription;
  readonly target: Assignment;
  readonly progress: ShareProgress;
  readonly epoch: GroupEpoch;
  readonly own: { readonly kind: "state-index"; readonly value: StateIndex | undefined };
}

export type ShareMember = Member<ShareWords>;
export type ShareChange = Change<ShareWords>;

/** Undefined is "as before". */
export interface ShareHeartbeat extends ClientIdentity, ClientZone {
  readonly groupId: string;
  readonly memberId: string;
  /** 0 joins, -1 leaves. */
  readonly memberEpoch: number;
  readonly rackId: string | undefined;
  readonly topics: readonly string[] | undefined;
}

export interface ShareGroupDescription {
  readonly state: string;
  readonly groupEpoch: number;
  readonly assignmentEpoch: number;
  readonly assignor: string;
  readonly members: readonly ShareMember[];
}

export interface SharePartition {
  readonly topicId: string;
  readonly partition: number;
}

export interface NewStart extends SharePartition {
  readonly name: string;
  /** NO_START: `share.auto.offset.reset` decides. */
  readonly startOffset: number;
}
