/**
 * Manages the share groups of one __consumer_offsets partition. It handles their heartbeats, and changes to the start offsets of an empty
 * group.
 *
 * Neighbours: `../members/shard-groups.ts` (log writes and session timeouts), `share-heartbeat.ts` (what a heartbeat changes),
 * `state-manager.ts` (the state of the share-partitions).
 */
import type { Assignment, HeartbeatAnswer } from "../consumer/consumer-group-types.ts";
import { eachAssigned } from "../consumer/topic-partitions.ts";
import type { GroupError } from "../group-types.ts";
import { findLeaving } from "../members/member-plans.ts";
import { isRefusal, LEAVE_EPOCH, type LeavingHeartbeat, type Refusal, refuse } from "../members/member-types.ts";
import { ShardGroups, type ShardGroupsOptions } from "../members/shard-groups.ts";
import type { ShardOptions } from "../shard-options.ts";
import { readOwnerZones, type Zones } from "../zones/group-zones.ts";
import { ShareGroup } from "./share-group.ts";
import { decodeShareChange } from "./share-group-records.ts";
import type { NamedPartitions, NewStart, ShareGroupDescription, ShareHeartbeat, ShareMember, ShareWords } from "./share-group-types.ts";
import { assignShares, planShareHeartbeat, planShareRemoval, type ShareContext } from "./share-heartbeat.ts";
import { StateCalls } from "./state-calls.ts";
import { listTopicIds, NO_STATES } from "./state-index.ts";
import { StateManager } from "./state-manager.ts";

export type ShareGroupsOptions = ShardGroupsOptions & Pick<ShardOptions, "clock" | "settings" | "shareState" | "shareOwners" | "onBug">;

export class ShareGroups extends ShardGroups<ShareWords, ShareGroup, ShareGroupsOptions> {
  readonly kind = "share";
  protected readonly decode = decodeShareChange;
  readonly #manager: StateManager;
  /** True while this partition of __consumer_offsets is fully loaded. */
  #isActive = false;

  constructor(options: ShareGroupsOptions) {
    super(options);
    this.#manager = new StateManager({
      ...options,
      calls: new StateCalls({ ...options, patienceMs: options.settings.commitTimeoutMs, isClosed: () => !this.#isActive }),
      isCurrent: (group) => this.#isActive && this.isCurrent(group),
      commit: (group, changes) => {
        if (!this.#isActive) return Promise.resolve("not-coordinator");
        // A new share group is not in the map of groups until its first records are written. Meanwhile a group of another type may have
        // been created with the same id. The write must then fail.
        const known = options.groups.get(group.groupId) ?? group;
        return known === group ? this.commit(group, changes) : Promise.resolve("group-not-found");
      },
    });
  }

  protected create(groupId: string): ShareGroup {
    return new ShareGroup(groupId);
  }

  override onLoaded(): void {
    super.onLoaded();
    this.#isActive = true;
    for (const group of this.all()) {
      this.#manager.forgetGoneTopics(group);
      this.#manager.settle(group);
    }
  }

  override noteTopicsChanged(): void {
    super.noteTopicsChanged();
    for (const group of this.all()) this.#manager.forgetGoneTopics(group);
  }

  override close(): void {
    this.#isActive = false;
    this.#manager.close();
  }

  // --- members ---

  async heartbeat(request: ShareHeartbeat): Promise<HeartbeatAnswer | Refusal> {
    const { groupId, memberId, memberEpoch } = request;
    if (memberEpoch === LEAVE_EPOCH) return this.leave(request);
    for (let orders = this.#manager.tryAwaitOrders(groupId); orders !== undefined; orders = this.#manager.tryAwaitOrders(groupId))
      await orders;
    if (!this.#isActive) return refuse("not-coordinator", "");
    const found = this.findOrCreate(groupId, memberEpoch === 0);
    if (isRefusal(found)) return found;
    const { group } = found;
    this.reviewZones(group);
    const plan = planShareHeartbeat(group, request, this.#context(groupId));
    if (isRefusal(plan)) return plan;
    const before = group.getMember(memberId);
    const { epoch: epochBefore, metadataHash } = group;
    const failure = await this.commit(group, plan.changes, [], () => {
      group.isMetadataStale = false;
      group.zones.hear(request);
      this.hear(group, request);
      this.#manager.watchForLoss(group, this.options.wallMs());
      if (group.epoch !== epochBefore) this.noteRebalance(group, `member ${memberId} sent a heartbeat`);
      if (
        group.epoch !== epochBefore &&
        group.metadataHash === metadataHash &&
        group.getMember(memberId)?.subscription === before?.subscription
      )
        this.options.history.noteRebalance(group, "coordinator", "new partitions are ready to be assigned");
      this.noteChanges(group, memberId, before, epochBefore);
      if (plan.changes.some(({ kind }) => kind === "state-index")) this.#manager.settle(group);
    });
    return failure === undefined ? plan.answer : refuse(failure, "");
  }

  async leave(request: LeavingHeartbeat): Promise<HeartbeatAnswer | Refusal> {
    const { groupId, memberId, memberEpoch } = request;
    const group = this.findGroup(groupId);
    if (isRefusal(group)) return group;
    const leaving = findLeaving(group, request);
    if (isRefusal(leaving)) return leaving;
    this.noteDeparture(group, leaving.member, "left");
    const failure = await this.remove(group, [leaving.member], "left");
    return failure === undefined ? { memberId, memberEpoch, heartbeatIntervalMs: 0, assignment: undefined } : refuse(failure, "");
  }

  protected remove(group: ShareGroup, members: readonly ShareMember[], why: string): Promise<GroupError | undefined> {
    const changes = planShareRemoval(group, members, this.#context(group.groupId));
    return this.commit(group, changes, [], () => this.noteRebalance(group, `members ${why}`));
  }

  protected proposeTargets(group: ShareGroup, zones: Zones): ReadonlyMap<string, Assignment> {
    return assignShares(group, [...group.members()], zones, this.#context(group.groupId));
  }

  protected listPartitions(_group: ShareGroup, target: Assignment): Iterable<readonly [string, number]> {
    return eachAssigned(target);
  }

  protected sessionTimeoutMs({ groupId }: ShareGroup): number {
    return this.setting(groupId, "share.session.timeout.ms");
  }

  #context(groupId: string): ShareContext {
    const { config, wallMs } = this.options;
    const image = this.options.image();
    return {
      nowMs: wallMs(),
      maxSize: config.getNumber("group.share.max.size"),
      heartbeatIntervalMs: this.setting(groupId, "share.heartbeat.interval.ms"),
      assignmentIntervalMs: this.setting(groupId, "share.assignment.interval.ms"),
      getTopic: (name) => image.getTopic(name),
      findOwnerZone: readOwnerZones(image),
    };
  }

  // --- admin requests ---

  describe(groupId: string): Promise<ShareGroupDescription | Refusal> {
    return this.describeGroup(groupId, (group) => group.describe());
  }

  /**
   * Returns the partitions for which the share group has delivery state, by topic id. As in Kafka, the result is empty if there is no such
   * share group.
   */
  async listInitialized(groupId: string): Promise<ReadonlyMap<string, NamedPartitions> | Refusal> {
    const { initialized } = this.getGroup(groupId)?.index ?? NO_STATES;
    const failure = await this.options.whenDurable();
    return failure === undefined ? initialized : refuse(failure, "");
  }

  /**
   * Sets the start offsets of an empty share group, and creates the group if there is none. If it fails with "not-available", some or all
   * of the offsets may still have been set.
   */
  alterOffsets(groupId: string, starts: readonly NewStart[]): Promise<Refusal | undefined> {
    return this.#hasMembers(groupId) ? Promise.resolve(refuse("non-empty-group", "")) : this.copyStarts(groupId, starts);
  }

  /**
   * Sets a share group's start offsets even if it has members. A cluster link calls it to mirror those offsets from its source cluster,
   * after checking that no member subscribes to these topics.
   */
  copyStarts(groupId: string, starts: readonly NewStart[]): Promise<Refusal | undefined> {
    return this.#order(groupId, true, async (group) => {
      const failure = starts.length === 0 ? undefined : await this.#manager.replaceStarts(group, starts);
      return failure === undefined ? undefined : refuse(failure, "");
    });
  }

  /**
   * Deletes an empty share group's offsets for these topics. In the result, `deleted` lists the topics that actually had offsets. It is
   * undefined if the group has never had any offsets.
   */
  deleteOffsets(groupId: string, topicIds: readonly string[]): Promise<{ readonly deleted: ReadonlySet<string> | undefined } | Refusal> {
    return this.#whileEmpty(groupId, async (group) => {
      if (group.index === NO_STATES) return { deleted: undefined };
      const deleted = new Set(topicIds).intersection(new Set(listTopicIds(group.index)));
      const failure = await this.#manager.deleteTopics(group, [...deleted]);
      return failure === undefined ? { deleted } : refuse(failure, "");
    });
  }

  /**
   * Deletes an empty share group. Its state in __share_group_state is deleted first, because without the group's records nothing would
   * refer to it.
   */
  async deleteGroup(
    groupId: string,
    removeRecords: (group: ShareGroup) => Promise<GroupError | undefined>,
  ): Promise<GroupError | undefined> {
    const result = await this.#whileEmpty(groupId, async (group) => {
      const failure = await this.#manager.deleteTopics(group, listTopicIds(group.index));
      return failure ?? (this.#isActive ? removeRecords(group) : "not-coordinator");
    });
    return typeof result === "object" ? result.error : result;
  }

  #hasMembers(groupId: string): boolean {
    return (this.getGroup(groupId)?.size ?? 0) > 0;
  }

  async #whileEmpty<Result>(groupId: string, job: (group: ShareGroup) => Promise<Result>): Promise<Result | Refusal> {
    return this.#hasMembers(groupId) ? refuse("non-empty-group", "") : this.#order(groupId, false, job);
  }

  /**
   * Runs `job`, an administrator's change of a share group's offsets. No member can join until it has ended. If the job fails halfway
   * through initializing or deleting share-partition state, that is completed in the background.
   */
  #order<Result>(groupId: string, creates: boolean, job: (group: ShareGroup) => Promise<Result>): Promise<Result | Refusal> {
    return this.#manager.order(groupId, async () => {
      if (!this.#isActive) return refuse("not-coordinator", "");
      const group = creates && !this.options.groups.has(groupId) ? this.create(groupId) : this.findGroup(groupId);
      if (isRefusal(group)) return group;
      const result = await job(group);
      this.#manager.settle(group);
      return result;
    });
  }
}
