/**
 * The consumer groups of one __consumer_offsets partition: heartbeats, classic members, and conversions between the protocols.
 *
 * Neighbours: `../members/shard-groups.ts` (writes, sessions), `consumer-heartbeat.ts` (the plans), `consumer-group.ts` (the state).
 */

import { readConsumerAssignors } from "../../config/checks/group-checks.ts";
import type { TenantLookup } from "../../security/tenant-lookup.ts";
import { ClassicGroup } from "../classic/classic-group.ts";
import type { GroupHost } from "../classic/group-host.ts";
import { encodeGroup, encodeGroupTombstone } from "../group-records.ts";
import {
  type ClientZone,
  type GroupError,
  type JoinAnswer,
  type JoinRequest,
  type LeaveResult,
  type LeavingMember,
  type MemberIdentity,
  refuseJoin,
  refuseSync,
  type SyncAnswer,
  type SyncRequest,
} from "../group-types.ts";
import { findLeaving } from "../members/member-plans.ts";
import { type LeavingHeartbeat, refuse } from "../members/member-types.ts";
import { type FoundGroup, type KnownGroup, ShardGroups, type ShardGroupsOptions } from "../members/shard-groups.ts";
import { readOwnerZones, type Zones } from "../zones/group-zones.ts";
import { describeSync, findClassicMember, findSyncError, hasToJoinAgain, planJoin } from "./classic-members.ts";
import { ConsumerGroup } from "./consumer-group.ts";
import { decodeChange, encodeChange } from "./consumer-group-records.ts";
import {
  type Assignment,
  type ConsumerGroupDescription,
  type ConsumerHeartbeat,
  type ConsumerMember,
  type ConsumerWords,
  type HeartbeatAnswer,
  isRefusal,
  type Refusal,
} from "./consumer-group-types.ts";
import { type PlanContext, planHeartbeat, planRemoval, planStaticLeave, proposeTargets } from "./consumer-heartbeat.ts";
import { canDowngrade, describeDowngraded, downgradesByJoin, migrationPolicyOf, planUpgrade } from "./group-conversion.ts";
import type { PatternMatches } from "./pattern-matches.ts";
import { findPatternScope } from "./pattern-topics.ts";
import { eachAssigned } from "./topic-partitions.ts";

export interface ConsumerGroupsOptions extends ShardGroupsOptions {
  /** Provides storage and timers to a group after it has been converted from a consumer group to a classic group. */
  readonly classicHost: GroupHost;
  /** Returns a version number that increases when topics are created, deleted or get more partitions. */
  topicsVersion(): number;
  readonly patterns: PatternMatches;
  readonly tenants: TenantLookup;
}

export class ConsumerGroups extends ShardGroups<ConsumerWords, ConsumerGroup, ConsumerGroupsOptions> {
  readonly kind = "consumer";
  protected readonly decode = decodeChange;

  protected create(groupId: string): ConsumerGroup {
    return new ConsumerGroup(groupId);
  }

  override startSessions(group: ConsumerGroup): void {
    super.startSessions(group);
    for (const member of group.members()) this.#startRebalance(group, member);
  }

  describe(groupId: string): Promise<ConsumerGroupDescription | Refusal> {
    return this.describeGroup(groupId, (group) => group.describe(this.#defaultAssignor));
  }

  // --- heartbeats ---

  /**
   * Handles ConsumerGroupHeartbeat. `onApplied` is called as soon as the heartbeat has been applied to the group in memory. The returned
   * promise resolves later, when the records are durable.
   */
  async heartbeat(request: ConsumerHeartbeat, onApplied?: () => void): Promise<HeartbeatAnswer | Refusal> {
    const { groupId, pattern = "" } = request;
    const isLeaving = request.memberEpoch < 0;
    const { patterns, tenants } = this.options;
    // Matching a pattern against many topics may take long, so other requests are served meanwhile.
    const finding = isLeaving || pattern === "" ? undefined : patterns.prepare(pattern, tenants.findNamePrefix(groupId));
    if (finding !== undefined) await finding;
    const durable = isLeaving ? this.leave(request) : this.#beat(request);
    onApplied?.();
    return durable;
  }

  async #beat(request: ConsumerHeartbeat): Promise<HeartbeatAnswer | Refusal> {
    const { groupId, memberId } = request;
    const found = this.#findGroup(groupId, request.memberEpoch === 0);
    if (isRefusal(found)) return found;
    const { group, records } = found;
    if (request.viewer !== undefined) group.viewers.set(memberId, request.viewer);
    this.reviewZones(group);
    const plan = planHeartbeat(group, request, this.#context(group.groupId));
    if (isRefusal(plan)) {
      if (group.getMember(memberId) === undefined) group.viewers.delete(memberId);
      return plan;
    }
    if (request.memberEpoch === 0) this.noteReplacement(group, memberId, request.instanceId);
    const before = group.getMember(memberId);
    const epochBefore = group.epoch;
    const failure = await this.commit(group, plan.changes, records, () => {
      group.isMetadataStale = false;
      this.hear(group, request);
      const member = group.getMember(memberId);
      if (member !== undefined && member.progress !== before?.progress) this.#startRebalance(group, member);
      group.zones.hear(request);
      if (group.epoch !== epochBefore) this.noteRebalance(group, `member ${memberId} sent a heartbeat`);
      this.noteChanges(group, memberId, before, epochBefore, request);
    });
    return failure === undefined ? plan.answer : refuse(failure, "");
  }

  #findGroup(groupId: string, joins: boolean): FoundGroup<ConsumerGroup> | Refusal {
    const known = this.options.groups.get(groupId);
    const upgrades = joins && known instanceof ClassicGroup && known.state !== "Empty";
    return upgrades ? this.#upgrade(known) : this.findOrCreate(groupId, joins);
  }

  /**
   * Builds the consumer group that replaces a classic group when a consumer-protocol member joins it, and the records for that conversion.
   * The replacement takes effect only if that member's heartbeat is accepted.
   */
  #upgrade(classic: ClassicGroup): FoundGroup<ConsumerGroup> | Refusal {
    const { groupId } = classic;
    const { maxSize, getTopic } = this.#context(groupId);
    const changes = planUpgrade(classic, { policy: this.#migration().policy, maxSize, getTopic });
    if (isRefusal(changes)) return changes;
    const group = new ConsumerGroup(groupId);
    for (const change of changes) group.apply(change);
    return { group, records: [encodeGroupTombstone(groupId), ...changes.map((change) => encodeChange(groupId, change))] };
  }

  async leave(request: LeavingHeartbeat): Promise<HeartbeatAnswer | Refusal> {
    const { groupId, memberId, memberEpoch } = request;
    const group = this.findGroup(groupId);
    if (isRefusal(group)) return group;
    const leaving = findLeaving(group, request);
    if (isRefusal(leaving)) return leaving;
    const { member, isTemporary } = leaving;
    this.noteDeparture(group, member, "left", undefined, !isTemporary);
    const failure = isTemporary ? await this.commit(group, planStaticLeave(member)) : await this.remove(group, [member], "left");
    if (failure !== undefined) return refuse(failure, "");
    return { memberId, memberEpoch, heartbeatIntervalMs: 0, assignment: undefined };
  }

  // --- members of the classic protocol ---

  async join(group: ConsumerGroup, request: JoinRequest): Promise<JoinAnswer> {
    const migration = this.#migration();
    const memberId = request.memberId === "" ? this.options.classicHost.newUuid() : request.memberId;
    if (this.#policyName() === "disabled") return refuseJoin("", "inconsistent-protocol");
    const downgrades = downgradesByJoin(group, request.groupInstanceId, migration);
    const plan = planJoin(group, request, memberId, downgrades, this.#context(group.groupId));
    // "member-id-required" gives the member the id to rejoin with. Other errors have no member id.
    if (isRefusal(plan)) return refuseJoin(plan.error === "member-id-required" ? memberId : "", plan.error);
    this.noteReplacement(group, memberId, request.groupInstanceId);
    const before = group.getMember(memberId);
    const epochBefore = group.epoch;
    const written = this.commit(group, plan.changes, [], () => {
      group.isMetadataStale = false;
      group.zones.hear({ memberId, zone: request.zone });
      const timers = group.timersOf(memberId);
      timers.join?.cancel();
      this.startSession(group, memberId);
      timers.sync ??= this.options.timers.create(() => this.expireMember(group, memberId, "did not send SyncGroup in time"));
      timers.sync.start(request.rebalanceTimeoutMs);
      if (group.epoch !== epochBefore) this.noteRebalance(group, `member ${memberId} joins by the classic protocol`);
      this.noteChanges(group, memberId, before, epochBefore, request);
    });
    if (downgrades && canDowngrade(group, new Set(), migration))
      this.#downgrade(group, new Set(), plan.hasSubscriptionChanged || group.state !== "Stable");
    const failure = await written;
    return failure === undefined ? plan.answer : refuseJoin(memberId, failure);
  }

  async sync(group: ConsumerGroup, request: SyncRequest): Promise<SyncAnswer> {
    const member = findClassicMember(group, request);
    if (typeof member === "string") return refuseSync(member);
    const error = findSyncError(group, member, request);
    if (error !== undefined) {
      if (error === "rebalance-in-progress") this.#awaitJoin(group, member);
      return refuseSync(error);
    }
    group.timersOf(member.memberId).sync?.cancel();
    this.startSession(group, member.memberId);
    const answer = describeSync(member, request, this.#context(group.groupId));
    const failure = await this.options.whenDurable();
    return failure === undefined ? answer : refuseSync(failure);
  }

  /** Handles a Heartbeat request of the classic protocol. */
  beatClassic(group: ConsumerGroup, identity: MemberIdentity & ClientZone, generation: number): GroupError | undefined {
    const member = findClassicMember(group, identity);
    if (typeof member === "string") return member;
    if (generation !== member.progress.epoch) return "illegal-generation";
    this.startSession(group, member.memberId);
    group.zones.hear(identity);
    if (!hasToJoinAgain(group, member, this.#context(group.groupId))) return undefined;
    this.#awaitJoin(group, member);
    return "rebalance-in-progress";
  }

  /**
   * Starts the timer that removes a classic member unless it rejoins within its rebalance timeout. A timer that already runs is not
   * restarted.
   */
  #awaitJoin(group: ConsumerGroup, { memberId, subscription }: ConsumerMember): void {
    const timers = group.timersOf(memberId);
    timers.join ??= this.options.timers.create(() => this.expireMember(group, memberId, "did not join again in time"));
    if (!timers.join.isStarted) timers.join.start(subscription.rebalanceTimeoutMs);
  }

  /** Handles LeaveGroup. An administrator can use it to remove members of the consumer protocol too. */
  async leaveMany(group: ConsumerGroup, identities: readonly LeavingMember[]): Promise<readonly LeaveResult[] | GroupError> {
    const leaving = new Map<string, ConsumerMember>();
    const results = identities.map(({ reason, ...identity }): LeaveResult => {
      const found = findNamed(group, identity);
      if (typeof found === "string") return { ...identity, error: found };
      if (!leaving.has(found.memberId)) this.noteDeparture(group, found, "left", reason);
      leaving.set(found.memberId, found);
      return identity;
    });
    const failure = leaving.size === 0 ? undefined : await this.remove(group, [...leaving.values()], "left");
    return failure ?? results;
  }

  // --- changes ---

  protected override onReplaced(former: KnownGroup, group: ConsumerGroup): void {
    super.onReplaced(former, group);
    for (const { memberId } of group.members()) this.startSession(group, memberId);
    if (group.size > 0)
      this.#noteConversion(group.groupId, "the group was converted from the classic to the consumer protocol", group.size);
  }

  /**
   * Converts a consumer group to a classic group, and replaces its records in one write. If the classic group must rebalance, its record is
   * written without a leader. A coordinator that later loads a record without a leader starts a rebalance, so that the partitions of the
   * members that left are assigned again.
   */
  #downgrade(group: ConsumerGroup, leaving: ReadonlySet<string>, rebalances: boolean): Promise<GroupError | undefined> {
    const { groups, wallMs, write, classicHost } = this.options;
    const { groupId } = group;
    const image = this.options.image();
    const stored = describeDowngraded(group, leaving, wallMs(), (topicId) => image.getTopicById(topicId)?.name);
    const classic = ClassicGroup.restore(groupId, stored, classicHost);
    const assignments = new Map(stored.members.map(({ memberId, assignment }) => [memberId, assignment]));
    const records = [...group.tombstones(), encodeGroup(classic, assignments, rebalances ? null : undefined)];
    return write(records, () => {
      groups.set(groupId, classic);
      this.options.onResized?.(groupId);
      group.end();
      classic.startSessions();
      if (rebalances) classic.rebalance("the group was converted to the classic protocol");
      else this.options.history.noteSettled(classic, undefined);
      this.#noteConversion(groupId, "the group was converted from the consumer to the classic protocol", classic.roster.size);
    });
  }

  #noteConversion(groupId: string, message: string, members: number): void {
    this.options.logger.info("group.converted", message, { group: groupId, members });
  }

  protected remove(group: ConsumerGroup, members: readonly ConsumerMember[], why: string): Promise<GroupError | undefined> {
    const leaving = new Set(members.map(({ memberId }) => memberId));
    if (canDowngrade(group, leaving, this.#migration())) return this.#downgrade(group, leaving, true);
    const changes = planRemoval(group, members, this.#context(group.groupId));
    return this.commit(group, changes, [], () => this.noteRebalance(group, `members ${why}`));
  }

  protected proposeTargets(group: ConsumerGroup, zones: Zones): ReadonlyMap<string, Assignment> {
    return proposeTargets(group, zones, this.#context(group.groupId));
  }

  protected listPartitions(_group: ConsumerGroup, target: Assignment): Iterable<readonly [string, number]> {
    return eachAssigned(target);
  }

  // --- time ---

  protected sessionTimeoutMs(group: ConsumerGroup, member: ConsumerMember): number {
    return member.subscription.classic?.sessionTimeoutMs ?? this.setting(group.groupId, "consumer.session.timeout.ms");
  }

  /** If the member must revoke partitions, this starts the timer that removes it unless it does so within its rebalance timeout. */
  #startRebalance(group: ConsumerGroup, member: ConsumerMember): void {
    const { classic, rebalanceTimeoutMs } = member.subscription;
    this.awaitRevocation(
      group,
      member,
      rebalanceTimeoutMs,
      ({ progress }) => classic === undefined && progress.state === "unrevoked-partitions",
    );
  }

  // --- settings ---

  #policyName(): string {
    return this.options.config.get("group.consumer.migration.policy").trim().toLowerCase();
  }

  #migration() {
    return { policy: migrationPolicyOf(this.#policyName()), classicMaxSize: this.options.classicHost.maxSize };
  }

  #context(groupId: string): PlanContext {
    const { config, patterns, tenants, topicsVersion, wallMs } = this.options;
    const image = this.options.image();
    return {
      nowMs: wallMs(),
      patternRefreshIntervalMs: config.getNumber("group.consumer.regex.refresh.interval.ms"),
      topicsVersion: topicsVersion(),
      patterns,
      ...findPatternScope(tenants, groupId),
      defaultAssignor: this.#defaultAssignor,
      maxSize: config.getNumber("group.consumer.max.size"),
      heartbeatIntervalMs: this.setting(groupId, "consumer.heartbeat.interval.ms"),
      assignmentIntervalMs: this.setting(groupId, "consumer.assignment.interval.ms"),
      getTopic: (name) => image.getTopic(name),
      getTopicById: (topicId) => image.getTopicById(topicId),
      findOwnerZone: readOwnerZones(image),
    };
  }

  /** The first of `group.consumer.assignors`. */
  get #defaultAssignor(): string {
    return readConsumerAssignors(this.options.config.get("group.consumer.assignors"))[0] ?? "uniform";
  }
}

/** Finds a member by member id, or by instance id alone if an administrator removes a static member. */
function findNamed(group: ConsumerGroup, { memberId, groupInstanceId }: MemberIdentity): ConsumerMember | GroupError {
  if (groupInstanceId === undefined) return group.getMember(memberId) ?? "unknown-member";
  const member = group.getStaticMember(groupInstanceId);
  if (member === undefined) return "unknown-member";
  return memberId !== "" && member.memberId !== memberId ? "fenced-instance" : member;
}
