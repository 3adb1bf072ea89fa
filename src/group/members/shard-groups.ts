/**
 * Serves the consumer, share or streams groups in one partition of __consumer_offsets. For a request, the records are computed, appended
 * and applied to memory in one synchronous step. The response is sent when they are durable. The members' session and revocation timeouts
 * also run here.
 *
 * Neighbours: `../coordinator-shard.ts` (the map of groups and the log), `../group-kinds.ts` (the types), `member-group.ts` (the state).
 */

import { isSameList } from "../../base/collections/lists.ts";
import { getEffectiveGroupSetting } from "../../config/checks/setting-errors.ts";
import type { Config } from "../../config/config.ts";
import type { TimerQueue } from "../../coordinator/timer-queue.ts";
import type { ImageView } from "../../metadata/cluster-metadata.ts";
import { ConfigResourceType } from "../../protocol/config-resource.ts";
import type { RebalanceCause } from "../../protocol/groups/group-history.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import { type GroupMetrics, REBALANCED } from "../group-metrics.ts";
import { encodeGroupTombstone } from "../group-records.ts";
import type { GroupError, GroupRecord, GroupType, JoinOrigin } from "../group-types.ts";
import type { GroupHistory } from "../history/group-history.ts";
import type { HistoryMember } from "../history/history-types.ts";
import { type Readings, readOwnerZones, ZONE_REBALANCE_INTERVAL_MS, type Zones } from "../zones/group-zones.ts";
import type { MemberGroup } from "./member-group.ts";
import { isTargetDue } from "./member-plans.ts";
import { type Change, type Decoded, type GroupWords, isRefusal, type Member, type Refusal, refuse } from "./member-types.ts";
import { mayReplace } from "./replacements.ts";

/** A group of any type: classic, consumer, share or streams. */
export interface KnownGroup {
  readonly kind: GroupType;
  readonly state: string;
  /** Ends the group, because it is deleted or replaced, or its coordinator has moved. Waiting requests receive `error`. */
  end(error: GroupError): void;
}

export interface ShardGroupsOptions {
  readonly config: Config;
  readonly timers: TimerQueue;
  readonly logger: Logger;
  readonly metrics: GroupMetrics;
  readonly history: GroupHistory;
  /** The groups by id, including those of other group types. */
  readonly groups: Map<string, KnownGroup>;
  wallMs(): number;
  image(): ImageView;
  /**
   * Appends the records to __consumer_offsets and calls `apply` in one synchronous step, and resolves when they are durable. If they are
   * rejected as too large, it does neither and resolves at once with the error.
   */
  write(records: readonly GroupRecord[], apply: () => void): Promise<GroupError | undefined>;
  whenDurable(): Promise<GroupError | undefined>;
  /** Is called after a change that may alter how much memory the group takes. */
  onResized?(groupId: string): void;
  /** Returns an error if the broker's memory budget has no room for the group's members to grow by `bytes`. */
  admitGrowth?(groupId: string, bytes: number): GroupError | undefined;
}

/** The group of a request, and the records that must be written first if it replaces another group. */
export interface FoundGroup<G> {
  readonly group: G;
  readonly records: readonly GroupRecord[];
}

export abstract class ShardGroups<W extends GroupWords, G extends MemberGroup<W>, Options extends ShardGroupsOptions = ShardGroupsOptions> {
  abstract readonly kind: GroupType;
  protected readonly options: Options;

  constructor(options: Options) {
    this.options = options;
  }

  // --- what each group type implements ---

  protected abstract create(groupId: string): G;
  /** Returns undefined if the record belongs to another group type. Throws DecodeError if it is not in Kafka's format. */
  protected abstract decode(type: number, key: Uint8Array, value: Uint8Array | null): Decoded<W> | undefined;
  protected abstract sessionTimeoutMs(group: G, member: Member<W>): number;
  /** Removes members from the group. `why` completes the log message "members ...", as in "members left". */
  protected abstract remove(group: G, members: readonly Member<W>[], why: string): Promise<GroupError | undefined>;
  /** Computes the target assignment that each member would get if the assignor ran now with `zones`. It does not change the group. */
  protected abstract proposeTargets(group: G, zones: Zones): ReadonlyMap<string, W["target"]>;
  /** The partitions that a member with this target reads. */
  protected abstract listPartitions(group: G, target: W["target"]): Iterable<readonly [topicId: string, partition: number]>;

  // --- load ---

  /** Decodes and applies one record while the partition is loaded. Returns false if the record belongs to another group type. */
  replayRecord(type: number, key: Uint8Array, value: Uint8Array | null): boolean {
    const decoded = this.decode(type, key, value);
    if (decoded?.change !== undefined) this.replay(decoded.groupId, decoded.change);
    return decoded !== undefined;
  }

  /**
   * Applies one record of __consumer_offsets during a load. If the group's offsets came earlier in the log, they have created a placeholder
   * classic group with the same id. That placeholder is then replaced.
   */
  replay(groupId: string, change: Change<W>): void {
    const { groups } = this.options;
    const known = this.getGroup(groupId);
    if (known !== undefined) {
      known.apply(change);
      if (change.kind === "group-epoch" && change.value === undefined) groups.delete(groupId);
      return;
    }
    // A tombstone is ignored if its group is already deleted, or has another type by now.
    if (change.value === undefined) return;
    const group = this.create(groupId);
    group.apply(change);
    groups.set(groupId, group);
  }

  onLoaded(): void {
    for (const group of this.all()) this.startSessions(group);
  }

  /** Starts the sessions after a load. Each member has one session timeout to show that it is alive. */
  startSessions(group: G): void {
    for (const { memberId } of group.members()) this.startSession(group, memberId);
  }

  /**
   * Topics were created, deleted or got more partitions. The next heartbeat of each group checks whether that concerns its subscriptions.
   */
  noteTopicsChanged(): void {
    for (const group of this.all()) group.isMetadataStale = true;
  }

  /**
   * Is called when this partition of __consumer_offsets is unloaded. It need not cancel the groups' timers, because the caller ends each
   * group.
   */
  close(): void {}

  // --- looking up groups ---

  *all(): Generator<G, void> {
    for (const group of this.options.groups.values()) if (group.kind === this.kind) yield group as KnownGroup as G;
  }

  getGroup(groupId: string): G | undefined {
    const group = this.options.groups.get(groupId);
    return group?.kind === this.kind ? (group as G) : undefined;
  }

  /** False once the group was deleted or replaced. */
  protected isCurrent(group: G): boolean {
    return this.getGroup(group.groupId) === group;
  }

  protected findGroup(groupId: string): G | Refusal {
    if (!this.options.groups.has(groupId)) return refuse("group-not-found", `Group ${groupId} not found.`);
    return this.getGroup(groupId) ?? refuse("group-not-found", `Group ${groupId} is not a ${this.kind} group.`);
  }

  /**
   * Finds the group, or creates it if the member joins. A new group is not yet in the coordinator's map of groups. It is added only when
   * the method `commit` writes its first records to __consumer_offsets.
   */
  protected findOrCreate(groupId: string, joins: boolean): FoundGroup<G> | Refusal {
    const known = this.options.groups.get(groupId);
    if (known === undefined) {
      if (joins) return { group: this.create(groupId), records: [] };
      return refuse("group-not-found", `${this.kind.charAt(0).toUpperCase()}${this.kind.slice(1)} group ${groupId} not found.`);
    }
    if (joins && mayReplace(this.kind, known)) return { group: this.create(groupId), records: [encodeGroupTombstone(groupId)] };
    const group = this.findGroup(groupId);
    return isRefusal(group) ? group : { group, records: [] };
  }

  /** Describes a group. It resolves only when the state that it reports is durable. */
  protected async describeGroup<Description>(groupId: string, describe: (group: G) => Description): Promise<Description | Refusal> {
    const group = this.findGroup(groupId);
    if (isRefusal(group)) return group;
    const described = describe(group);
    const failure = await this.options.whenDurable();
    return failure === undefined ? described : refuse(failure, "");
  }

  // --- changes ---

  /**
   * Writes `records` and then `changes` to __consumer_offsets, and applies the changes to the group. Resolves with undefined when they are
   * durable, or with an error if they may not be.
   */
  protected commit(
    group: G,
    changes: readonly Change<W>[],
    records: readonly GroupRecord[] = [],
    onApplied: () => void = () => {},
  ): Promise<GroupError | undefined> {
    const { groups, write, whenDurable } = this.options;
    const full = this.options.admitGrowth?.(group.groupId, group.countGrowth(changes));
    if (full !== undefined) return Promise.resolve(full);
    const all = [...records, ...changes.map((change) => group.encode(change))];
    if (all.length === 0) {
      onApplied();
      return whenDurable();
    }
    return write(all, () => {
      const former = groups.get(group.groupId);
      groups.set(group.groupId, group);
      if (former !== undefined && former !== group) this.onReplaced(former, group);
      for (const change of changes) group.apply(change);
      this.options.onResized?.(group.groupId);
      onApplied();
      this.#noteIfSettled(group);
    });
  }

  protected onReplaced(former: KnownGroup, _group: G): void {
    // Members that wait for a response from the replaced group get REBALANCE_IN_PROGRESS. They rejoin, and then find the new group.
    former.end("rebalance-in-progress");
  }

  protected noteRebalance(group: G, reason: string): void {
    const { logger, metrics } = this.options;
    metrics.rebalances.add(1);
    group.isRebalancing = true;
    const message = `the group is rebalancing: ${reason}`;
    logger.debug("group.rebalancing", message, { group: group.groupId, generation: group.epoch, members: group.size });
  }

  /**
   * Raises the group epoch, which starts a rebalance, if the assignor could give more members partitions in their own availability zone.
   * Call it before a heartbeat is processed.
   */
  protected reviewZones(group: G): void {
    const { logger, metrics, wallMs, image } = this.options;
    const nowMs = wallMs();
    if (!group.zones.isReviewDue(nowMs, group.targetEpoch) || group.epoch > group.targetEpoch || !this.isCurrent(group)) return;
    const { targetEpoch } = group;
    const isTargetOld = isTargetDue(group, { nowMs, assignmentIntervalMs: ZONE_REBALANCE_INTERVAL_MS });
    const members = [...group.members()];
    const read = (getTarget: (memberId: string) => W["target"] | undefined): Readings =>
      members.map(({ memberId }) => {
        const target = getTarget(memberId);
        return [memberId, target === undefined ? [] : this.listPartitions(group, target)];
      });
    const listTargets = () => read((memberId) => group.getTarget(memberId));
    const propose = (zones: Zones) => {
      const targets = this.proposeTargets(group, zones);
      return read((memberId) => targets.get(memberId));
    };
    const gain = group.zones.review({ members, targetEpoch, isTargetOld, listTargets, propose }, readOwnerZones(image()), nowMs);
    if (gain === undefined) return;
    // The write of the new group epoch is not awaited here. The response to the current heartbeat waits until this record is durable, and
    // reports its failure.
    void this.commit(group, [{ kind: "group-epoch", value: { ...group.epochRecord, epoch: group.epoch + 1 } }], [], () => {
      metrics.zoneRebalances.add(1);
      const message = "the group is rebalanced, so that more members consume from their own availability zone";
      logger.info("group.zone-rebalance", message, { group: group.groupId, generation: group.epoch, ...gain });
      const reason = "partitions or members are in other zones";
      this.noteRebalance(group, reason);
      this.options.history.noteRebalance(group, "coordinator", reason);
    });
  }

  // --- history ---

  /**
   * Adds an event to the group's history if a new process takes over the instance id of an active static member. Call it before applying
   * the records that a heartbeat or a JoinGroup writes.
   */
  protected noteReplacement(group: G, memberId: string, instanceId: string | undefined): void {
    const old = group.getStaticMember(instanceId);
    if (old === undefined || old.memberId === memberId || old.progress.epoch < 0) return;
    this.noteDeparture(group, old, "replaced", undefined, false);
    this.options.history.noteReplacement(group.groupId, instanceId!);
  }

  /**
   * Records in the group's history the join or rebalance that a heartbeat or a JoinGroup has caused. Call it after the request's records
   * are applied. `before` is the member's previous state.
   */
  protected noteChanges(group: G, memberId: string, before: Member<W> | undefined, epochBefore: number, origin?: JoinOrigin): void {
    const member = group.getMember(memberId);
    const rebalances = group.epoch !== epochBefore;
    if (member === undefined || (member === before && !rebalances)) return;
    const { history } = this.options;
    const timers = group.timersOf(memberId);
    // A negative epoch means a static member that had left temporarily. Its return counts as a join.
    if (before === undefined || before.progress.epoch < 0) {
      timers.membership = history.noteJoin(group, this.#describeMember(group, member), origin ?? {}, rebalances);
      return;
    }
    if (member.progress !== before.progress) history.noteAssigned(timers.membership);
    if (!rebalances) return;
    const [was, is] = [before.subscription, member.subscription];
    const hasOtherTopics = was.pattern !== is.pattern || !isSameList(was.topics ?? [], is.topics ?? []);
    if (was === is) history.noteRebalance(group, "topics-changed");
    else
      history.noteRejoin(group, this.#describeMember(group, member), hasOtherTopics ? "subscription-changed" : "rejoined", origin?.reason);
  }

  /**
   * Records in the group's history that a member leaves or is removed. Call it while the group still has the member. `rebalances` is false
   * if a static member keeps its assignment.
   */
  protected noteDeparture(group: G, member: Member<W>, cause: RebalanceCause, reason?: string, rebalances = true): void {
    const { history } = this.options;
    if (member.progress.epoch >= 0) history.noteDeparture(group, this.#describeMember(group, member), cause, reason, rebalances);
    else if (rebalances) history.noteRebalance(group, "coordinator", "a static member that had left did not come back");
  }

  #noteIfSettled(group: G): void {
    const { history, logger, metrics } = this.options;
    const { groupId, isRebalancing } = group;
    if (!(isRebalancing || history.isRebalancing(groupId)) || !group.isSettled) return;
    const [member] = group.members();
    history.noteSettled(group, member && this.#describeMember(group, member));
    group.isRebalancing = false;
    // As in a classic group, a rebalance that leaves the group empty does not count as completed.
    if (!isRebalancing || member === undefined) return;
    metrics.completedRebalances.add(1);
    logger.info("group.rebalanced", REBALANCED, { group: groupId, generation: group.epoch, members: group.size });
  }

  #describeMember(group: G, member: Member<W>): HistoryMember {
    const { memberId, subscription } = member;
    const { clientId, clientHost, rebalanceTimeoutMs } = subscription;
    const sessionTimeoutMs = this.sessionTimeoutMs(group, member);
    const { session, membership } = group.timers.get(memberId) ?? {};
    return { memberId, clientId, clientHost, sessionTimeoutMs, rebalanceTimeoutMs, session, membership };
  }

  // --- sessions and timeouts ---

  /** Restarts the member's session. Call it when the records of its heartbeat are applied. */
  protected hear(group: G, { memberId, memberEpoch }: { readonly memberId: string; readonly memberEpoch: number }): void {
    this.startSession(group, memberId);
    if (memberEpoch === 0 && group.getMember(memberId) !== undefined) group.timersOf(memberId).hasJoinedHere = true;
  }

  /** Restarts the member's session on a sign of life other than a heartbeat. */
  keepAlive(groupId: string, memberId: string): void {
    const group = this.getGroup(groupId);
    if (group !== undefined) this.startSession(group, memberId);
  }

  protected startSession(group: G, memberId: string): void {
    const member = group.getMember(memberId);
    if (member === undefined) return;
    const timers = group.timersOf(memberId);
    timers.session ??= this.options.timers.create(() =>
      this.expireMember(group, memberId, "did not send a heartbeat in time", "session-timeout"),
    );
    timers.sessionTimeoutMs = this.sessionTimeoutMs(group, member);
    timers.session.start(timers.sessionTimeoutMs);
  }

  /**
   * Starts the timer that removes a member unless it revokes its partitions or tasks within `timeoutMs`. Any earlier such timer of the
   * member is cancelled. No new one is started if `isRevoking` says that the member has nothing to revoke.
   */
  protected awaitRevocation(group: G, member: Member<W>, timeoutMs: number, isRevoking: (member: Member<W>) => boolean): void {
    const { memberId, progress } = member;
    const timers = group.timersOf(memberId);
    timers.rebalance?.cancel();
    if (!isRevoking(member)) return;
    timers.rebalance = this.options.timers.create(() => {
      const now = group.getMember(memberId);
      if (now === undefined || now.progress.epoch !== progress.epoch || !isRevoking(now)) return;
      this.expireMember(group, memberId, "did not revoke its partitions in time");
    });
    timers.rebalance.start(timeoutMs);
  }

  protected expireMember(group: G, memberId: string, why: string, cause: RebalanceCause = "rebalance-timeout"): void {
    const member = group.getMember(memberId);
    if (member === undefined || !this.isCurrent(group)) return;
    const { logger, metrics } = this.options;
    metrics.expiredMembers.add(1);
    const generation = member.progress.epoch;
    logger.info("group.member-expired", `a group member was removed: it ${why}`, { group: group.groupId, member: memberId, generation });
    this.noteDeparture(group, member, cause);
    void this.remove(group, [member], why);
  }

  /** Returns the group's own value of a setting, or else the broker's. */
  protected setting(groupId: string, name: string): number {
    const { config, image } = this.options;
    return Number(getEffectiveGroupSetting(config, image().getConfigs(ConfigResourceType.GROUP, groupId), name));
  }
}
