/**
 * The base class of consumer, share and streams groups. It holds the members, the epochs and the target assignments, which it builds from
 * the records of __consumer_offsets. It does no IO and makes no decisions. `apply` takes one record at a time, during a load and
 * afterwards. Each group type adds its own records, and the state that it derives from its members.
 *
 * Invariant: the state is the result of applying the records in order.
 */

import { SmallMap } from "../../base/collections/small-map.ts";
import type { Timer } from "../../coordinator/timer-queue.ts";
import { countGrowth, estimateBytes, FREE_MEMBER_BYTES } from "../group-sizes.ts";
import type { CommitKind, CommittedPartition, Committer, GroupError, GroupRecord, GroupType, OffsetFetcher } from "../group-types.ts";
import { type AwaitedMember, type HistoryGroup, type Membership, sendsHeartbeats } from "../history/history-types.ts";
import { GroupZones } from "../zones/group-zones.ts";
import type { Change, CommonChange, GroupWords, Member } from "./member-types.ts";

/** The timers of a member. Each is created when it is first needed. */
export interface MemberTimers {
  session?: Timer;
  sessionTimeoutMs?: number;
  /**
   * True if the member has joined since this coordinator loaded the group. If another broker then forwards a request of this member to
   * leave the group, that request is older than the join, and is ignored.
   */
  hasJoinedHere?: true;
  /** The deadline for revoking partitions. A member that misses it is fenced. */
  rebalance?: Timer;
  /** The deadlines of a classic member for its JoinGroup and its SyncGroup. */
  join?: Timer;
  sync?: Timer;
  membership?: Membership | undefined;
}

/**
 * The initial group epoch and target assignment epoch of a new group. If the first member subscribes to no topics, its join raises neither.
 */
export const FIRST_EPOCH = 1;

/**
 * The placeholder values for a member's subscription, target assignment and current assignment, and for the group epoch. Each is used until
 * the record with the real value has been applied.
 */
export type Blanks<W extends GroupWords> = Pick<W, "subscription" | "target" | "progress" | "epoch">;

export abstract class MemberGroup<W extends GroupWords> implements HistoryGroup {
  abstract readonly kind: GroupType;
  /** The protocol type that ListGroups shows. */
  abstract readonly protocolType: string;
  readonly groupId: string;
  readonly timers = new SmallMap<string, MemberTimers>();
  readonly zones = new GroupZones();
  /** True if the subscribed topics may have changed since `metadataHash` was computed. */
  isMetadataStale = true;
  /** True from the start of a rebalance at this coordinator until every member has its assignment. */
  isRebalancing = false;
  readonly #blanks: Blanks<W>;
  readonly #members = new SmallMap<string, Member<W>>();
  readonly #staticIds = new SmallMap<string, string>();
  readonly #targets = new SmallMap<string, W["target"]>();
  #epochRecord: W["epoch"];
  #targetEpoch = FIRST_EPOCH;
  #targetTimestampMs = 0;
  #memberBytes = 0;
  #ownBytes: number | undefined = 0;

  constructor(groupId: string, blanks: Blanks<W>) {
    this.groupId = groupId;
    this.#blanks = blanks;
    this.#epochRecord = blanks.epoch;
  }

  // --- what each group type implements ---

  /** The state is "Empty" if the group has no members. */
  abstract get state(): string;
  abstract encode(change: Change<W>): GroupRecord;
  /**
   * Returns whether a member subscribes to the topic. While one does, the group's offsets of that topic can neither be deleted nor expire.
   */
  abstract isSubscribedTo(topic: string): boolean;
  /**
   * Returns the error for the whole request if the client may not commit these offsets for the group. `offsets` excludes any offset whose
   * metadata is too long, because such an offset gets an error of its own.
   */
  abstract findCommitError(committer: Committer, kind: CommitKind, offsets: Iterable<CommittedPartition>): GroupError | undefined;
  /**
   * Returns an error if the client may not fetch the group's offsets. `fetcher` is undefined if it does not identify itself as a member.
   */
  abstract findFetchError(fetcher: OffsetFetcher | undefined): GroupError | undefined;
  protected abstract applyOwn(change: W["own"]): void;
  /**
   * Yields the records that only this group type has. They are built lazily, so each reflects the state at the moment when it is yielded.
   */
  protected abstract ownChanges(): Iterable<W["own"]>;
  protected abstract ownTombstones(): Iterable<W["own"]>;
  /** Updates the state that is derived from members. `change` is 1 if the value is added, and -1 if it is removed. */
  protected abstract countSubscription(memberId: string, subscription: W["subscription"], change: 1 | -1): void;
  protected abstract countProgress(memberId: string, progress: W["progress"], change: 1 | -1): void;

  // --- reading ---

  get epochRecord(): W["epoch"] {
    return this.#epochRecord;
  }

  get epoch(): number {
    return this.#epochRecord.epoch;
  }

  get metadataHash(): bigint {
    return this.#epochRecord.metadataHash;
  }

  get targetEpoch(): number {
    return this.#targetEpoch;
  }

  /** The wall-clock time of the last target assignment, or 0 if there was none yet. */
  get targetTimestampMs(): number {
    return this.#targetTimestampMs;
  }

  get size(): number {
    return this.#members.size;
  }

  /** The estimated memory of the members' subscriptions, targets and assignments. */
  get memberBytes(): number {
    return this.#memberBytes;
  }

  /** The estimated memory of the group's type-specific records, which consumer, share and streams groups do not have in common. */
  get ownBytes(): number {
    this.#ownBytes ??= estimateBytes([...this.ownChanges()]);
    return this.#ownBytes;
  }

  /**
   * Returns how many more bytes the subscriptions of existing members will take after `changes`. Those bytes must fit into the memory
   * budget. Growth up to FREE_MEMBER_BYTES for each member does not count.
   */
  countGrowth(changes: readonly Change<W>[]): number {
    let bytes = 0;
    for (const change of changes as readonly CommonChange<W>[]) {
      const before = change.kind === "member" ? this.#members.get(change.memberId) : undefined;
      if (before !== undefined) bytes += countGrowth(estimateBytes(before.subscription), estimateBytes(change.value), FREE_MEMBER_BYTES);
    }
    return bytes;
  }

  members(): Iterable<Member<W>> {
    return this.#members.values();
  }

  getMember(memberId: string): Member<W> | undefined {
    return this.#members.get(memberId);
  }

  getStaticMember(instanceId: string | undefined): Member<W> | undefined {
    const memberId = instanceId === undefined ? undefined : this.#staticIds.get(instanceId);
    return memberId === undefined ? undefined : this.#members.get(memberId);
  }

  getTarget(memberId: string): W["target"] {
    return this.#targets.get(memberId) ?? this.#blanks.target;
  }

  targets(): ReadonlyMap<string, W["target"]> {
    return this.#targets;
  }

  // --- what the rebalance history reads from the group ---

  /** True if every member has its assignment. */
  get isSettled(): boolean {
    return this.size === 0 || this.state === "Stable";
  }

  getMembership(memberId: string): Membership | undefined {
    return this.timers.get(memberId)?.membership;
  }

  hasMemberBefore(timeMs: number): boolean {
    for (const memberId of this.#members.keys())
      if ((this.getMembership(memberId)?.joinedMs ?? Number.NEGATIVE_INFINITY) < timeMs) return true;
    return false;
  }

  findAwaited(nowMs: number): AwaitedMember | undefined {
    for (const [memberId, { rebalance, join, session, sessionTimeoutMs = 0 }] of this.timers) {
      const deadline = rebalance?.isStarted === true ? rebalance : join;
      const member = this.#members.get(memberId);
      if (deadline?.isStarted !== true || member === undefined || !sendsHeartbeats({ session, sessionTimeoutMs }, nowMs)) continue;
      const { clientId, clientHost, rebalanceTimeoutMs = 0 } = member.subscription;
      return { member: { memberId, clientId, clientHost }, forMs: rebalanceTimeoutMs - (deadline.dueMs - nowMs) };
    }
    return undefined;
  }

  // --- records ---

  apply(change: Change<W>): void {
    const common = change as CommonChange<W>;
    switch (common.kind) {
      case "group-epoch":
        this.#epochRecord = common.value ?? this.#blanks.epoch;
        return;
      case "target-epoch":
        this.#targetEpoch = common.value?.epoch ?? FIRST_EPOCH;
        this.#targetTimestampMs = Math.max(0, common.value?.timestampMs ?? 0);
        return;
      case "target":
        this.#memberBytes += estimateBytes(common.value) - estimateBytes(this.#targets.get(common.memberId));
        if (common.value === undefined) this.#targets.delete(common.memberId);
        else this.#targets.set(common.memberId, common.value);
        return;
      case "member":
        if (common.value === undefined) this.removeMember(common.memberId);
        else this.#putMember(common.memberId, common.value);
        return;
      case "progress":
        this.#applyProgress(common.memberId, common.value);
        return;
      default:
        this.#ownBytes = undefined;
        this.applyOwn(change as W["own"]);
    }
  }

  protected removeMember(memberId: string): void {
    this.cancelTimers(memberId);
    this.zones.forget(memberId);
    const member = this.#members.get(memberId);
    if (member === undefined) return;
    this.#count(memberId, member.subscription, -1);
    this.#countProgress(memberId, member.progress, -1);
    this.#members.delete(memberId);
  }

  #putMember(memberId: string, subscription: W["subscription"]): Member<W> {
    const before = this.#members.get(memberId);
    if (before !== undefined) this.#count(memberId, before.subscription, -1);
    const member = { memberId, subscription, progress: before?.progress ?? this.#blanks.progress };
    this.#members.set(memberId, member);
    this.#count(memberId, subscription, 1);
    return member;
  }

  /**
   * Applies the record of a member's current assignment. An unknown member is created with a placeholder subscription, because in a
   * compacted log the record of its subscription may come later.
   */
  #applyProgress(memberId: string, progress: W["progress"] | undefined): void {
    const known = this.#members.get(memberId);
    if (known === undefined && progress === undefined) return;
    const { subscription, progress: before } = known ?? this.#putMember(memberId, this.#blanks.subscription);
    this.#countProgress(memberId, before, -1);
    const next = progress ?? this.#blanks.progress;
    this.#members.set(memberId, { memberId, subscription, progress: next });
    this.#countProgress(memberId, next, 1);
  }

  #countProgress(memberId: string, progress: W["progress"], change: 1 | -1): void {
    if (progress !== this.#blanks.progress) this.#memberBytes += change * estimateBytes(progress);
    this.countProgress(memberId, progress, change);
  }

  #count(memberId: string, subscription: W["subscription"], change: 1 | -1): void {
    this.#memberBytes += change * (memberId.length + estimateBytes(subscription));
    this.countSubscription(memberId, subscription, change);
    const { instanceId } = subscription;
    if (instanceId === undefined) return;
    if (change === 1) this.#staticIds.set(instanceId, memberId);
    else if (this.#staticIds.get(instanceId) === memberId) this.#staticIds.delete(instanceId);
  }

  /**
   * Yields the records that make up the group's whole state. They are built lazily, so each reflects the state at the moment when it is
   * yielded.
   */
  *changes(): Generator<Change<W>, void> {
    yield { kind: "group-epoch", value: this.#epochRecord };
    for (const [memberId, { subscription }] of this.#members) yield { kind: "member", memberId, value: subscription };
    yield* this.ownChanges();
    for (const [memberId, value] of this.#targets) yield { kind: "target", memberId, value };
    yield { kind: "target-epoch", value: { epoch: this.#targetEpoch, timestampMs: this.#targetTimestampMs } };
    for (const [memberId, { progress }] of this.#members) {
      if (progress !== this.#blanks.progress) yield { kind: "progress", memberId, value: progress };
    }
  }

  *records(): Generator<GroupRecord, void> {
    for (const change of this.changes()) yield this.encode(change);
  }

  /** Yields the records of each member, for size estimates. `sharedRecords` returns the group's other records. */
  *memberRecords(): Generator<readonly GroupRecord[], void> {
    for (const { memberId, subscription, progress } of this.#members.values()) {
      yield [
        this.encode({ kind: "target", memberId, value: this.getTarget(memberId) }),
        this.encode({ kind: "member", memberId, value: subscription }),
        this.encode({ kind: "progress", memberId, value: progress }),
      ];
    }
  }

  sharedRecords(): GroupRecord[] {
    return [this.encode({ kind: "group-epoch", value: this.#epochRecord }), ...Array.from(this.ownChanges(), (own) => this.encode(own))];
  }

  /** Returns the tombstones that delete the whole group. */
  tombstones(): GroupRecord[] {
    const changes: Change<W>[] = [];
    const memberIds = [...this.#members.keys()];
    for (const memberId of memberIds) changes.push({ kind: "progress", memberId, value: undefined });
    for (const memberId of new Set([...memberIds, ...this.#targets.keys()])) changes.push({ kind: "target", memberId, value: undefined });
    changes.push({ kind: "target-epoch", value: undefined });
    for (const memberId of memberIds) changes.push({ kind: "member", memberId, value: undefined });
    changes.push(...this.ownTombstones(), { kind: "group-epoch", value: undefined });
    return changes.map((change) => this.encode(change));
  }

  // --- timers ---

  timersOf(memberId: string): MemberTimers {
    return this.timers.getOrInsert(memberId, {});
  }

  cancelTimers(memberId: string): void {
    const timers = this.timers.get(memberId);
    for (const timer of [timers?.session, timers?.rebalance, timers?.join, timers?.sync]) timer?.cancel();
    this.timers.delete(memberId);
  }

  /** Cancels all timers, because the group is deleted or its coordinator has moved. */
  end(): void {
    for (const memberId of [...this.timers.keys()]) this.cancelTimers(memberId);
  }
}
