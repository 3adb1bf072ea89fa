/**
 * The types of share groups (KIP-932). Several members can read the same partition, so a partition need not be revoked from one member
 * before it is assigned to another.
 */
import type { Assignment } from "../consumer/consumer-group-types.ts";
import type { ClientIdentity, ClientZone } from "../group-types.ts";
import type { Change, GroupEpoch, Member } from "../members/member-types.ts";

export interface ShareSubscription extends ClientIdentity {
  /** The member's `client.rack`. It counts as the member's zone, unless a zone is known from the member's connection. */
  readonly rackId: string | undefined;
  /** The topic names, sorted and without duplicates. */
  readonly topics: readonly string[];
}

export interface ShareProgress {
  readonly epoch: number;
  /** The previous epoch is still accepted from a member that may have missed the last response. */
  readonly previousEpoch: number;
  readonly assigned: Assignment;
}

export interface NamedPartitions {
  readonly name: string;
  /** The partition numbers, in ascending order. The list is never empty. */
  readonly partitions: readonly number[];
}

/** Which partitions have state in __share_group_state, by topic id. */
export interface StateIndex {
  /**
   * The partitions whose delivery state is being created, so it may or may not exist yet. They are not assigned to members until they are
   * initialized.
   */
  readonly initializing: ReadonlyMap<string, NamedPartitions>;
  readonly initialized: ReadonlyMap<string, NamedPartitions>;
  /** The names of the topics whose state is being deleted. Any of their partitions may still have state. */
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

/** A ShareGroupHeartbeat request. A field that is undefined has not changed since the member's last heartbeat. */
export interface ShareHeartbeat extends ClientIdentity, ClientZone {
  readonly groupId: string;
  readonly memberId: string;
  /** Epoch 0 joins the group, and -1 leaves it. */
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
  /** The share-partition's new start offset. If it is NO_START, the setting `share.auto.offset.reset` decides where delivery begins. */
  readonly startOffset: number;
}
