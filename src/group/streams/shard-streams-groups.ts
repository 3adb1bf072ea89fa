/**
 * Serves the Kafka Streams groups of one __consumer_offsets partition: heartbeats, the initial rebalance delay, and describing groups.
 * `streams-heartbeat.ts` computes the records and the response for a heartbeat.
 */
import { getEffectiveGroupSetting } from "../../config/checks/setting-errors.ts";
import { ConfigResourceType } from "../../protocol/config-resource.ts";
import type { TopologyDescription } from "../../protocol/messages/streams-group-topology-description-update.ts";
import type { GroupError } from "../group-types.ts";
import { findLeaving, refuseUnknown } from "../members/member-plans.ts";
import { isRefusal, type LeavingHeartbeat, type Refusal, refuse } from "../members/member-types.ts";
import { ShardGroups } from "../members/shard-groups.ts";
import { readOwnerZones, type Zones } from "../zones/group-zones.ts";
import { StreamsGroup } from "./streams-group.ts";
import { decodeStreamsChange } from "./streams-group-records.ts";
import type { StreamsAnswer, StreamsHeartbeat, StreamsMember, StreamsWords, TaskOffsets } from "./streams-group-types.ts";
import {
  listInputIds,
  planDelayedTargets,
  planHeartbeat,
  planRemoval,
  planStaticLeave,
  proposeTargets,
  type StreamsContext,
} from "./streams-heartbeat.ts";
import { splitTaskId, type Tasks } from "./tasks.ts";
import type { Topology } from "./topology.ts";

export interface DescribedStreamsMember extends StreamsMember, TaskOffsets {
  readonly target: Tasks;
}

export interface DescribedStreamsGroup {
  readonly state: string;
  readonly groupEpoch: number;
  readonly assignmentEpoch: number;
  /** The group's Kafka Streams topology. Once the topology is ready, it includes the partition counts of its internal topics. */
  readonly topology: Topology | undefined;
  readonly description: TopologyDescription | undefined;
  readonly members: readonly DescribedStreamsMember[];
}

/**
 * The coordinator asks one member at a time to send a description of its topology. If none arrives within this time, it asks a member
 * again.
 */
const DESCRIPTION_WAIT_MS = 30_000;
/**
 * A streams group's list of interactive query endpoints has an epoch, which is not stored. After a load it is set to the wall-clock time
 * modulo this number. The epoch is an int32, so a start below 2^30 leaves room for a billion increments.
 */
const LOADED_ENDPOINTS_EPOCHS = 2 ** 30;

export class StreamsGroups extends ShardGroups<StreamsWords, StreamsGroup> {
  readonly kind = "streams";
  protected readonly decode = decodeStreamsChange;

  protected create(groupId: string): StreamsGroup {
    return new StreamsGroup(groupId);
  }

  protected sessionTimeoutMs({ groupId }: StreamsGroup): number {
    return this.setting(groupId, "streams.session.timeout.ms");
  }

  override startSessions(group: StreamsGroup): void {
    super.startSessions(group);
    for (const member of group.members()) {
      this.#awaitRevocation(group, member);
      // The group's list of interactive query endpoints has an epoch, which is not stored. So derive a new epoch from the clock. If it
      // restarted at 0, it could equal the epoch of an outdated list that a member still has.
      if (member.subscription.endpoint !== undefined) group.endpointsEpoch = Math.floor(this.options.wallMs()) % LOADED_ENDPOINTS_EPOCHS;
    }
  }

  // --- heartbeats ---

  /**
   * Handles StreamsGroupHeartbeat. It changes the group in memory synchronously, and resolves when the change is durable. If
   * `keepsDescriptions` is true, the response may ask the member to send a description of its topology.
   */
  async heartbeat(request: StreamsHeartbeat, keepsDescriptions: boolean): Promise<StreamsAnswer | Refusal> {
    const { groupId, memberId, memberEpoch } = request;
    if (memberEpoch < 0) return this.leave(request);
    const found = this.findOrCreate(groupId, memberEpoch === 0);
    if (isRefusal(found)) return found;
    const { group, records } = found;
    this.reviewZones(group);
    const delayMs =
      group.size === 0 && group.initialDelay?.isStarted !== true ? this.setting(groupId, "streams.initial.rebalance.delay.ms") : 0;
    const plan = planHeartbeat(group, request, this.#context(groupId, delayMs > 0 || group.initialDelay?.isStarted === true));
    if (isRefusal(plan)) return plan;
    if (memberEpoch === 0) this.noteReplacement(group, memberId, request.instanceId);
    const before = group.getMember(memberId);
    const epochBefore = group.epoch;
    let needsDescription = false;
    const failure = await this.commit(group, plan.changes, records, () => {
      const member = group.getMember(memberId)!;
      group.zones.hear(request);
      group.taskOffsets.set(memberId, plan.taskOffsets);
      group.endpointsEpoch = plan.answer.endpointsEpoch;
      if (request.asksForShutdown) this.#noteShutdown(group, memberId);
      if (delayMs > 0) this.#startInitialDelay(group, delayMs);
      this.hear(group, request);
      if (member.progress !== before?.progress) this.#awaitRevocation(group, member);
      if (group.epoch !== epochBefore) this.noteRebalance(group, `member ${memberId} sent a heartbeat`);
      this.noteChanges(group, memberId, before, epochBefore);
      needsDescription = keepsDescriptions && request.isNewClient && this.#asksForDescription(group, member);
    });
    return failure === undefined ? { ...plan.answer, needsDescription } : refuse(failure, "");
  }

  async leave(request: LeavingHeartbeat): Promise<StreamsAnswer | Refusal> {
    const group = this.findGroup(request.groupId);
    if (isRefusal(group)) return group;
    const leaving = findLeaving(group, request);
    if (isRefusal(leaving)) return leaving;
    const { member, isTemporary } = leaving;
    this.noteDeparture(group, member, "left", undefined, !isTemporary);
    if (request.asksForShutdown) this.#noteShutdown(group, member.memberId);
    const failure = await (isTemporary ? this.commit(group, planStaticLeave(member)) : this.remove(group, [member], "left"));
    if (failure !== undefined) return refuse(failure, "");
    return { memberEpoch: request.memberEpoch, statuses: [], endpointsEpoch: 0, missingTopics: [] };
  }

  protected remove(group: StreamsGroup, members: readonly StreamsMember[], why: string): Promise<GroupError | undefined> {
    return this.commit(group, planRemoval(group, members), [], () => {
      if (members.some(({ subscription }) => subscription.endpoint !== undefined)) group.endpointsEpoch += 1;
      this.noteRebalance(group, `members ${why}`);
    });
  }

  protected proposeTargets(group: StreamsGroup, zones: Zones): ReadonlyMap<string, Tasks> {
    return proposeTargets(group, zones, this.#context(group.groupId, false));
  }

  protected *listPartitions(group: StreamsGroup, { active }: Tasks): Iterable<readonly [string, number]> {
    const image = this.options.image();
    const inputIds = new Map<string, readonly string[]>();
    const findInputIds = (id: string): readonly string[] => {
      const part = group.topology?.subtopologies.find(({ subtopologyId }) => subtopologyId === id);
      return part === undefined ? [] : listInputIds(part, (name) => image.getTopic(name));
    };
    for (const task of active) {
      const { subtopologyId, partition } = splitTaskId(task);
      for (const topicId of inputIds.getOrInsertComputed(subtopologyId, findInputIds)) yield [topicId, partition];
    }
  }

  #noteShutdown(group: StreamsGroup, memberId: string): void {
    if (group.shutdownBy !== undefined) return;
    group.shutdownBy = memberId;
    const fields = { group: group.groupId, member: memberId };
    this.options.logger.warn("group.shutdown-requested", "a member of a streams group asked all members to stop", fields);
  }

  // --- time ---

  #startInitialDelay(group: StreamsGroup, delayMs: number): void {
    group.initialDelay ??= this.options.timers.create(() => {
      group.initialDelay = undefined;
      if (!this.isCurrent(group)) return;
      const changes = planDelayedTargets(group, this.#context(group.groupId, false));
      if (changes.length > 0) void this.commit(group, changes);
    });
    group.initialDelay.start(delayMs);
  }

  #awaitRevocation(group: StreamsGroup, member: StreamsMember): void {
    const isRevoking = ({ progress }: StreamsMember): boolean => progress.state === "unrevoked-tasks" && progress.epoch >= 0;
    this.awaitRevocation(group, member, member.subscription.rebalanceTimeoutMs, isRevoking);
  }

  // --- descriptions ---

  describe(groupId: string): Promise<DescribedStreamsGroup | Refusal> {
    return this.describeGroup(groupId, (group) => {
      const { topology, state, description } = group;
      const configured = group.getConfigured((name) => this.options.image().getTopic(name));
      const isReady = topology !== undefined && configured !== undefined && configured.problem === undefined;
      return {
        state,
        groupEpoch: group.epoch,
        assignmentEpoch: group.targetEpoch,
        topology: isReady ? { epoch: topology.epoch, subtopologies: [...configured.subtopologies] } : topology,
        description,
        members: Array.from(group.members(), (member) => ({
          ...member,
          ...group.getTaskOffsets(member.memberId),
          target: group.getTarget(member.memberId),
        })),
      };
    });
  }

  #asksForDescription(group: StreamsGroup, { subscription }: StreamsMember): boolean {
    if (group.description !== undefined || subscription.topologyEpoch !== group.topology?.epoch) return false;
    const nowMs = this.options.wallMs();
    if (group.descriptionAskedMs !== undefined && Math.abs(nowMs - group.descriptionAskedMs) < DESCRIPTION_WAIT_MS) return false;
    group.descriptionAskedMs = nowMs;
    return true;
  }

  /**
   * Stores the description of the topology that a member has sent. It is kept only in memory, so the next coordinator asks a member again.
   */
  keepDescription(groupId: string, memberId: string, topologyEpoch: number, description: TopologyDescription): Refusal | undefined {
    const group = this.findGroup(groupId);
    if (isRefusal(group)) return group;
    if (group.getMember(memberId) === undefined) return refuseUnknown(group, memberId);
    const known = group.topology?.epoch ?? -1;
    if (topologyEpoch !== known)
      return refuse("invalid-request", `Topology epoch ${topologyEpoch} does not match the group's current topology epoch ${known}.`);
    group.description = description;
    this.options.onResized?.(groupId);
    return undefined;
  }

  #context(groupId: string, isDelayed: boolean): StreamsContext {
    const { config, wallMs } = this.options;
    const image = this.options.image();
    const tags = getEffectiveGroupSetting(
      config,
      image.getConfigs(ConfigResourceType.GROUP, groupId),
      "streams.rack.aware.assignment.tags",
    );
    return {
      nowMs: wallMs(),
      maxSize: config.getNumber("group.streams.max.size"),
      assignmentIntervalMs: this.setting(groupId, "streams.assignment.interval.ms"),
      isDelayed,
      standbyReplicas: this.setting(groupId, "streams.num.standby.replicas"),
      rackTags: tags.split(",").flatMap((tag) => tag.trim() || []),
      getTopic: (name) => image.getTopic(name),
      findOwnerZone: readOwnerZones(image),
    };
  }
}
