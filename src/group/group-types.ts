/** The requests and results of the group coordinator. Errors are values, which `api/group-answers.ts` maps to Kafka's codes. */
import type { TopicPartition } from "../coordinator/topic-partition.ts";
import type { StateOwner } from "../flow/state/state-owners.ts";

/**
 * The errors that say that the broker's memory budget for one kind of group state is full. The client application that the group's memory
 * is charged to may then add no more of that state (`group-memory.ts`).
 */
export type FullError = `${"groups" | "members" | "offsets" | "share_state"}-full`;

/**
 * A request that names the client application that sent it, as `owner`. That application is charged for the memory that the request adds to
 * a group. A request without an owner is never rejected for lack of memory.
 */
export interface Owned {
  readonly owner?: StateOwner | undefined;
}

/** Why a request to a group has failed. */
export type GroupError =
  | FullError
  /** This broker does not lead the group's partition of __consumer_offsets, or that topic does not exist. */
  | "not-coordinator"
  /** The coordinator is still loading the group's partition of __consumer_offsets. */
  | "loading"
  /** The broker is stopping, or __consumer_offsets cannot be created now. */
  | "not-available"
  | "unknown-member"
  | "fenced-instance"
  | "illegal-generation"
  | "rebalance-in-progress"
  | "inconsistent-protocol"
  | "group-full"
  | "member-id-required"
  | "group-not-found"
  | "non-empty-group"
  | "subscribed-to-topic"
  | "metadata-too-large"
  /** A heartbeat of a streams group contradicts the group's topology. */
  | "invalid-request"
  /** A record of the group does not fit into one batch of __consumer_offsets. */
  | "record-too-large"
  /** A transactional commit is fenced, because a newer producer has the transactional id. */
  | "stale-producer-epoch"
  /** The transaction ended while its offsets were in flight. */
  | "invalid-transaction-state"
  /** A member of the consumer protocol must give up all its partitions, and rejoin. */
  | "fenced-member-epoch"
  /** An offset request has a member epoch that is not the member's current one. */
  | "stale-member-epoch"
  /** Another member has the instance id, and has not left. */
  | "unreleased-instance"
  | "invalid-regular-expression"
  /** A member of the consumer protocol must commit with a version of OffsetCommit that has member epochs. */
  | "unsupported-version";

/** A rejection by the transaction coordinator, with Kafka's error code. */
export interface TransactionRefusal {
  readonly gateCode: number;
}

/** The states of a classic group. */
export type GroupState = "Empty" | "PreparingRebalance" | "CompletingRebalance" | "Stable" | "Dead";

export interface MemberProtocol {
  readonly name: string;
  /** The coordinator treats these bytes as opaque. They may be a view of the request's frame. */
  readonly metadata: Uint8Array;
}

/** The client of a request, as DescribeGroups shows it. */
export interface ClientIdentity {
  readonly clientId: string;
  /** The address in the form "/127.0.0.1", as Java prints an InetAddress. */
  readonly clientHost: string;
}

export interface ClientZone {
  /** The client's availability zone, derived from its client id, listener or address. It is not stored in any record. */
  readonly zone?: string | undefined;
}

/** The details of a join that are used only to explain rebalances in the group's history (`history/`). */
export interface JoinOrigin {
  /**
   * Identifies the client's connection. If a member leaves and a join then arrives on the same connection, the same process has come back.
   */
  readonly connectionId?: number | undefined;
  /** The reason for joining, as the client has sent it (KIP-800). */
  readonly reason?: string | undefined;
}

export interface JoinRequest extends ClientIdentity, ClientZone, JoinOrigin, Owned {
  readonly groupId: string;
  /** It is "" if the client has no member id yet. */
  readonly memberId: string;
  readonly groupInstanceId: string | undefined;
  readonly protocolType: string;
  /** The protocols in the member's order of preference. */
  readonly protocols: readonly MemberProtocol[];
  readonly sessionTimeoutMs: number;
  readonly rebalanceTimeoutMs: number;
  /** True from JoinGroup v4 on. A new dynamic member then receives its id, and must rejoin with it (KIP-394). */
  readonly requiresKnownMemberId: boolean;
  /** True from JoinGroup v9 on. A static leader that restarts is then told to keep the assignment (KIP-814). */
  readonly supportsSkippingAssignment: boolean;
}

export interface JoinedMember {
  readonly memberId: string;
  readonly groupInstanceId: string | undefined;
  readonly metadata: Uint8Array;
}

export interface JoinAnswer {
  readonly error?: GroupError;
  readonly memberId: string;
  /** The generation that the member has joined, or -1 if there is an error. */
  readonly generation: number;
  readonly protocolType: string | undefined;
  readonly protocolName: string | undefined;
  readonly leaderId: string;
  readonly skipAssignment: boolean;
  /** Only the leader receives the list of members. */
  readonly members: readonly JoinedMember[];
}

export interface SyncRequest {
  readonly groupId: string;
  readonly memberId: string;
  readonly groupInstanceId: string | undefined;
  readonly generation: number;
  /** The member's protocol type and name. Both are undefined before SyncGroup v5. */
  readonly protocolType: string | undefined;
  readonly protocolName: string | undefined;
  /** Only the leader sends assignments. The values may be views of the request's frame. */
  readonly assignments: ReadonlyMap<string, Uint8Array>;
}

export interface SyncAnswer {
  readonly error?: GroupError;
  readonly protocolType: string | undefined;
  readonly protocolName: string | undefined;
  readonly assignment: Uint8Array;
}

/** The sender of a request, which is checked against the group's members. An instance id belongs to one member id (KIP-345). */
export interface MemberIdentity {
  readonly memberId: string;
  readonly groupInstanceId: string | undefined;
}

/** The member that fetches offsets, with its epoch (OffsetFetch v9). */
export interface OffsetFetcher {
  readonly memberId: string;
  readonly memberEpoch: number;
}

export interface LeavingMember extends MemberIdentity {
  /** The reason for leaving, as the client has sent it (KIP-800). */
  readonly reason?: string | undefined;
}

export interface LeaveResult extends MemberIdentity {
  readonly error?: GroupError;
}

export interface MemberDescription extends ClientIdentity {
  readonly memberId: string;
  readonly groupInstanceId: string | undefined;
  /** The member's protocol metadata and its assignment. Both are empty unless the group is Stable. */
  readonly metadata: Uint8Array;
  readonly assignment: Uint8Array;
}

export interface GroupDescription {
  readonly groupId: string;
  readonly state: GroupState;
  readonly protocolType: string;
  readonly protocolName: string;
  readonly members: readonly MemberDescription[];
}

export type GroupType = "classic" | "consumer" | "share" | "streams";

export interface ListedGroup {
  readonly groupId: string;
  readonly type: GroupType;
  readonly protocolType: string;
  readonly state: string;
}

/** `generation` is the generation of a classic group, or else the member epoch. It is -1 if the client is not a member. */
export interface Committer extends MemberIdentity {
  readonly generation: number;
}

export interface CommitKind {
  /** True if a transactional producer commits the offsets. It need not name the group member for which it commits (KIP-447). */
  readonly isTransactional: boolean;
  /** True if the request's version supports member epochs. */
  readonly isNewClient: boolean;
}

export interface CommittedPartition extends TopicPartition {
  readonly topicId: string;
}

/** The offset that a client commits for one partition. It may be any int64. */
export interface OffsetToCommit extends CommittedPartition {
  readonly offset: bigint;
  /** The leader epoch of the last consumed record, or -1 if the client has sent none. */
  readonly leaderEpoch: number;
  readonly metadata: string;
}

export interface CommitRequest extends MemberIdentity, Owned {
  readonly groupId: string;
  /** The generation of a classic group, or else the member epoch. It is -1 if the client is not a member. */
  readonly generation: number;
  /** How long the offsets are retained, from now. If it is undefined, the broker's retention applies. */
  readonly retentionMs: bigint | undefined;
  readonly offsets: readonly OffsetToCommit[];
}

/** A commit of offsets that take effect when the producer's transaction commits. */
export interface TransactionalCommitRequest extends MemberIdentity, Owned {
  readonly groupId: string;
  /** The generation of a classic group, or else the member epoch. It is -1 if the client is not a member. */
  readonly generation: number;
  readonly transactionalId: string;
  readonly producerId: number;
  readonly producerEpoch: number;
  /**
   * True if the request implicitly adds the group's partition of __consumer_offsets to the transaction (TxnOffsetCommit v5,
   * transaction.version 2).
   */
  readonly addsPartition: boolean;
  /** Whether to ask the transaction coordinator if the transaction is open (`transaction.partition.verification.enable`). */
  readonly isVerified: boolean;
  /** True if the client understands "group-not-found" (TxnOffsetCommit v6). */
  readonly isNewClient: boolean;
  readonly offsets: readonly OffsetToCommit[];
}

/** What a group last committed for a partition. */
export interface CommittedOffset {
  readonly topicId: string;
  readonly offset: bigint;
  readonly leaderEpoch: number;
  readonly metadata: string;
  /** The wall-clock time at which the offset was committed. */
  readonly commitTimestampMs: number;
  /** The wall-clock time at which the offset expires. It is set only if the client has sent a retention time (OffsetCommit v2-4). */
  readonly expireTimestampMs: bigint | undefined;
}

/** A record of __consumer_offsets. */
export interface GroupRecord {
  readonly key: Uint8Array;
  /** The value is null for a tombstone. */
  readonly value: Uint8Array | null;
  /**
   * True if this record repeats a committed offset while an open transaction has a newer, pending offset for the same partition. The
   * compaction of __consumer_offsets writes such records (`group-state-records.ts`).
   */
  readonly isRestated?: boolean;
}

export const NO_BYTES = new Uint8Array(0);

export function refuseJoin(memberId: string, error: GroupError): JoinAnswer {
  return {
    error,
    memberId,
    generation: -1,
    protocolType: undefined,
    protocolName: undefined,
    leaderId: "",
    skipAssignment: false,
    members: [],
  };
}

export function refuseSync(error: GroupError): SyncAnswer {
  return { error, protocolType: undefined, protocolName: undefined, assignment: NO_BYTES };
}

/** Returns true if both values are known, and are different. */
export function differs(asked: string | undefined, known: string | undefined): boolean {
  return asked !== undefined && known !== undefined && asked !== known;
}
