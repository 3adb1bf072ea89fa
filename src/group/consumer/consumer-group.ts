/**
 * The state of one consumer group (KIP-848): members, target assignment and current assignment. It has no IO and makes no decisions.
 * `apply` takes one record at a time, during a load and afterwards.
 *
 *     Empty --member--> Assigning --target of the group's epoch--> Reconciling --all members there--> Stable
 *
 * Invariants
 * - The state is the result of applying the records in order. Counts and owners are derived from the members.
 * - A partition has at most one owner. A member owns a partition that it must revoke until it reports the revocation.
 *
 * `consumer-heartbeat.ts` and `classic-members.ts` decide which records a request produces. `shard-consumer-groups.ts` writes and applies
 * those records.
 */

import { SmallMap } from "../../base/collections/small-map.ts";
import type { CommitKind, CommittedPartition, Committer, GroupError, GroupRecord, OffsetFetcher } from "../group-types.ts";
import { FIRST_EPOCH, MemberGroup } from "../members/member-group.ts";
import { count } from "../members/member-plans.ts";
import { findCommitError, findFetchError, findStaleOffset } from "../offsets/consumer-offset-checks.ts";
import { encodeChange } from "./consumer-group-records.ts";
import {
  type ConsumerGroupDescription,
  type ConsumerGroupState,
  type ConsumerMember,
  type ConsumerWords,
  type GroupChange,
  LEFT_STATIC_EPOCH,
  type MemberProgress,
  type MemberSubscription,
  NO_ASSIGNMENT,
  NO_PROGRESS,
  type ResolvedPattern,
  type Viewer,
} from "./consumer-group-types.ts";
import { isReconciledTo } from "./consumer-member.ts";
import { eachPartition, partitionsOf, unionOf } from "./topic-partitions.ts";

export class ConsumerGroup extends MemberGroup<ConsumerWords> {
  readonly kind = "consumer";
  readonly protocolType = "consumer";
  readonly #owners = new SmallMap<string, Map<number, string>>();
  readonly #patterns = new SmallMap<string, ResolvedPattern>();
  /** The number of members that use each topic, pattern, assignor and classic protocol. */
  readonly #topicCounts = new SmallMap<string, number>();
  readonly #patternCounts = new SmallMap<string, number>();
  readonly #assignorCounts = new SmallMap<string, number>();
  readonly #protocolCounts = new SmallMap<string, number>();
  #classicCount = 0;
  /**
   * Maps each member id to the topics that the member is authorized to see. A member has an entry only once it has sent a heartbeat since
   * the group was loaded. The map is empty without an authorizer.
   */
  readonly viewers = new SmallMap<string, Viewer>();

  constructor(groupId: string) {
    super(groupId, BLANKS);
  }

  get classicCount(): number {
    return this.#classicCount;
  }

  getOwner(topicId: string, partition: number): string | undefined {
    return this.#owners.get(topicId)?.get(partition);
  }

  patterns(): ReadonlyMap<string, ResolvedPattern> {
    return this.#patterns;
  }

  /** Returns the number of members that subscribe to each pattern. */
  patternCounts(): ReadonlyMap<string, number> {
    return this.#patternCounts;
  }

  topicCounts(): ReadonlyMap<string, number> {
    return this.#topicCounts;
  }

  assignorCounts(): ReadonlyMap<string, number> {
    return this.#assignorCounts;
  }

  /** Returns the number of classic members that support the protocol. */
  supporters(protocol: string): number {
    return this.#protocolCounts.get(protocol) ?? 0;
  }

  isSubscribedTo(topic: string): boolean {
    if (this.#topicCounts.has(topic)) return true;
    for (const pattern of this.#patternCounts.keys()) if (this.#patterns.get(pattern)?.topics.includes(topic) === true) return true;
    return false;
  }

  get state(): ConsumerGroupState {
    if (this.size === 0) return "Empty";
    if (this.epoch > this.targetEpoch) return "Assigning";
    for (const member of this.members()) if (!isReconciledTo(member, this.targetEpoch)) return "Reconciling";
    return "Stable";
  }

  // --- offsets ---

  findCommitError(committer: Committer, kind: CommitKind, offsets: Iterable<CommittedPartition>): GroupError | undefined {
    return findCommitError(this, committer, kind) ?? findStaleOffset(this, committer, offsets);
  }

  findFetchError(fetcher: OffsetFetcher | undefined): GroupError | undefined {
    return fetcher === undefined ? undefined : findFetchError(this, fetcher);
  }

  // --- records ---

  encode(change: GroupChange): GroupRecord {
    return encodeChange(this.groupId, change);
  }

  protected applyOwn({ pattern, value }: ConsumerWords["own"]): void {
    if (value === undefined) this.#patterns.delete(pattern);
    else this.#patterns.set(pattern, value);
  }

  protected *ownChanges(): Generator<ConsumerWords["own"], void> {
    for (const [pattern, value] of this.#patterns) yield { kind: "pattern", pattern, value };
  }

  protected *ownTombstones(): Generator<ConsumerWords["own"], void> {
    for (const pattern of this.#patterns.keys()) yield { kind: "pattern", pattern, value: undefined };
  }

  protected override removeMember(memberId: string): void {
    this.viewers.delete(memberId);
    super.removeMember(memberId);
  }

  protected countProgress(memberId: string, progress: MemberProgress, change: 1 | -1): void {
    for (const owned of [progress.assigned, progress.pendingRevocation]) {
      for (const [topicId, partition] of eachPartition(owned)) {
        if (change === 1) this.#own(memberId, topicId, partition);
        else this.#disown(memberId, topicId, partition);
      }
    }
  }

  #own(memberId: string, topicId: string, partition: number): void {
    const ofTopic = this.#owners.get(topicId);
    if (ofTopic === undefined) this.#owners.set(topicId, new Map([[partition, memberId]]));
    else ofTopic.set(partition, memberId);
  }

  #disown(memberId: string, topicId: string, partition: number): void {
    const ofTopic = this.#owners.get(topicId);
    if (ofTopic?.get(partition) !== memberId) return;
    ofTopic.delete(partition);
    if (ofTopic.size === 0) this.#owners.delete(topicId);
  }

  protected countSubscription(_memberId: string, subscription: MemberSubscription, change: 1 | -1): void {
    const { topics, pattern, serverAssignor, classic } = subscription;
    for (const topic of topics) count(this.#topicCounts, topic, change);
    if (pattern !== "") count(this.#patternCounts, pattern, change);
    if (serverAssignor !== undefined) count(this.#assignorCounts, serverAssignor, change);
    if (classic === undefined) return;
    this.#classicCount += change;
    for (const { name } of classic.protocols) count(this.#protocolCounts, name, change);
  }

  // --- ConsumerGroupDescribe ---

  describe(defaultAssignor: string): ConsumerGroupDescription {
    return {
      groupId: this.groupId,
      state: this.state,
      groupEpoch: this.epoch,
      assignmentEpoch: this.targetEpoch,
      assignor: preferredAssignor(this.#assignorCounts) ?? defaultAssignor,
      members: Array.from(this.members(), ({ memberId, subscription, progress }) => ({
        memberId,
        instanceId: subscription.instanceId,
        rackId: subscription.rackId,
        epoch: progress.epoch,
        clientId: subscription.clientId,
        clientHost: subscription.clientHost,
        topics: subscription.topics,
        pattern: subscription.pattern,
        assigned: partitionsOf(unionOf(progress.assigned, progress.pendingRevocation)),
        target: this.getTarget(memberId),
        isClassic: subscription.classic !== undefined,
      })),
    };
  }
}

/** The placeholder for a member whose subscription record has not been applied yet. */
const UNKNOWN_SUBSCRIPTION: MemberSubscription = {
  instanceId: undefined,
  rackId: undefined,
  clientId: "",
  clientHost: "",
  rebalanceTimeoutMs: -1,
  topics: [],
  pattern: "",
  serverAssignor: undefined,
  classic: undefined,
};

const BLANKS = {
  subscription: UNKNOWN_SUBSCRIPTION,
  target: NO_ASSIGNMENT,
  progress: NO_PROGRESS,
  epoch: { epoch: FIRST_EPOCH, metadataHash: 0n },
};

/**
 * Returns the server-side assignor that most members request, or undefined if no member requests one. Ties are broken as in Kafka. An
 * assignor that no member had requested before (`isNew`) wins a tie. Otherwise "uniform" wins.
 */
export function preferredAssignor(counts: ReadonlyMap<string, number>, isNew: (name: string) => boolean = () => false): string | undefined {
  let preferred: string | undefined;
  for (const [name, count] of counts) {
    const most = preferred === undefined ? 0 : (counts.get(preferred) ?? 0);
    const winsTie = isNew(name) || (name === "uniform" && preferred !== undefined && !isNew(preferred));
    if (count > most || (count === most && winsTie)) preferred = name;
  }
  return preferred;
}

export function hasLeft({ progress }: ConsumerMember): boolean {
  return progress.epoch === LEFT_STATIC_EPOCH;
}
