/** The state of one Kafka Streams group: its stored records, and what members report that is not stored. No IO and no decisions. */
import { SmallMap } from "../../base/collections/small-map.ts";
import type { Timer } from "../../coordinator/timer-queue.ts";
import type { TopologyDescription } from "../../protocol/messages/streams-group-topology-description-update.ts";
import { estimateBytes } from "../group-sizes.ts";
import type { CommitKind, CommittedPartition, Committer, GroupError, GroupRecord, OffsetFetcher } from "../group-types.ts";
import { type Blanks, FIRST_EPOCH, MemberGroup } from "../members/member-group.ts";
import { type ConfiguredTopology, configureTopology, type GetTopic } from "./configured-topology.ts";
import { encodeStreamsChange } from "./streams-group-records.ts";
import type { StreamsChange, StreamsProgress, StreamsWords, TaskOffsets } from "./streams-group-types.ts";
import { isReconciled, type OtherMembers } from "./streams-member.ts";
import { NO_TASKS, NONE_HELD, type TaskId, toTaskId } from "./tasks.ts";
import { listInputs, type Topology } from "./topology.ts";

export const NOT_VALIDATED = -1;
const NO_OFFSETS: TaskOffsets = { offsets: new Map(), endOffsets: new Map() };

export const BLANKS: Blanks<StreamsWords> = {
  subscription: {
    instanceId: undefined,
    rackId: undefined,
    clientId: "",
    clientHost: "",
    rebalanceTimeoutMs: -1,
    topologyEpoch: -1,
    processId: "",
    endpoint: undefined,
    clientTags: [],
  },
  target: NO_TASKS,
  progress: { epoch: 0, previousEpoch: 0, state: "stable", assigned: NONE_HELD, pendingRevocation: NONE_HELD },
  epoch: { epoch: FIRST_EPOCH, metadataHash: 0n, validatedTopologyEpoch: NOT_VALIDATED, assignmentConfigs: [] },
};

export class StreamsGroup extends MemberGroup<StreamsWords> {
  readonly kind = "streams";
  readonly protocolType = "streams";

  // The following fields are not stored, so a load resets them.
  /**
   * The timer of the initial rebalance delay, which starts with the first join of an empty group. No target assignment is computed while it
   * runs.
   */
  initialDelay: Timer | undefined;
  /** The member that asked all others to stop. It is remembered until the group is empty. */
  shutdownBy: string | undefined;
  /**
   * The version of the group's list of interactive query endpoints. It changes when a member's endpoint changes, or when a member that has
   * an endpoint gets different tasks.
   */
  endpointsEpoch = 0;
  #description: TopologyDescription | undefined;
  #descriptionBytes = 0;
  /** The wall-clock time at which a member was last asked to send a description of the topology. */
  descriptionAskedMs: number | undefined;
  readonly taskOffsets = new SmallMap<string, TaskOffsets>();

  #topology: Topology | undefined;
  #configured: ConfiguredTopology | undefined;
  /** The subtopologies that read each topic. It is built on demand. */
  #readers: Map<string, string[]> | undefined;
  /** The members that hold each task, in any role. In the middle of a load, a task can have several active owners. */
  readonly #holders = new SmallMap<TaskId, Set<string>>();

  constructor(groupId: string) {
    super(groupId, BLANKS);
  }

  get description(): TopologyDescription | undefined {
    return this.#description;
  }

  set description(description: TopologyDescription | undefined) {
    this.#description = description;
    this.#descriptionBytes = estimateBytes(description);
  }

  override get ownBytes(): number {
    return super.ownBytes + this.#descriptionBytes;
  }

  get state(): "Empty" | "NotReady" | "Assigning" | "Reconciling" | "Stable" {
    if (this.size === 0) return "Empty";
    if (this.#topology?.epoch !== this.epochRecord.validatedTopologyEpoch) return "NotReady";
    if (this.epoch > this.targetEpoch) return "Assigning";
    for (const { progress } of this.members()) if (!isReconciled(progress, this.targetEpoch)) return "Reconciling";
    return "Stable";
  }

  get topology(): Topology | undefined {
    return this.#topology;
  }

  /**
   * Returns the topology, resolved against the existing topics. It is computed on demand, so it is available after a load too. It is
   * undefined if the group has no topology.
   */
  getConfigured(getTopic: GetTopic): ConfiguredTopology | undefined {
    if (this.isMetadataStale) this.#configured = undefined;
    this.isMetadataStale = false;
    if (this.#topology !== undefined) this.#configured ??= configureTopology(this.#topology, getTopic);
    return this.#configured;
  }

  getTaskOffsets(memberId: string): TaskOffsets {
    return this.taskOffsets.get(memberId) ?? NO_OFFSETS;
  }

  /**
   * Returns two tests for a task, which both ignore the members in `memberIds`. One says whether any member runs it as an active task. The
   * other says whether a member in the process `processId` holds it in any role.
   */
  viewOthers(memberIds: readonly string[], processId: string): OtherMembers {
    const holders = (task: TaskId) =>
      [...(this.#holders.get(task) ?? [])].filter((id) => !memberIds.includes(id)).map((id) => this.getMember(id)!);
    return {
      runsActive: (task) => holders(task).some(({ progress }) => getActiveEpoch(progress, task) !== undefined),
      holdsInSameProcess: (task) => holders(task).some(({ subscription }) => subscription.processId === processId),
    };
  }

  // --- offsets ---

  isSubscribedTo(topic: string): boolean {
    return this.size > 0 && this.#getReaders().has(topic);
  }

  /**
   * Returns an error if the member may not commit these offsets. An older member epoch is accepted for tasks that the member has owned
   * since that epoch. Tasks that it is revoking count as owned.
   */
  findCommitError(committer: Committer, kind: CommitKind, offsets: Iterable<CommittedPartition>): GroupError | undefined {
    const { memberId, groupInstanceId, generation } = committer;
    if (generation < 0 && this.size === 0) return undefined;
    if (kind.isTransactional && generation === -1 && memberId === "" && groupInstanceId === undefined) return undefined;
    const progress = this.getMember(memberId)?.progress;
    if (progress === undefined) return "unknown-member";
    if (!kind.isTransactional && !kind.isNewClient) return "unsupported-version";
    if (generation === progress.epoch) return undefined;
    if (generation > progress.epoch) return "stale-member-epoch";
    for (const { topic, partition } of offsets) {
      const epochs = (this.#getReaders().get(topic) ?? []).map((subtopologyId) =>
        getActiveEpoch(progress, toTaskId(subtopologyId, partition)),
      );
      if (!epochs.some((epoch) => epoch !== undefined && epoch <= generation)) return "stale-member-epoch";
    }
    return undefined;
  }

  findFetchError(fetcher: OffsetFetcher | undefined): GroupError | undefined {
    if (fetcher === undefined) return undefined;
    const member = this.getMember(fetcher.memberId);
    if (member === undefined) return "unknown-member";
    return fetcher.memberEpoch === member.progress.epoch ? undefined : "stale-member-epoch";
  }

  // --- records ---

  encode(change: StreamsChange): GroupRecord {
    return encodeStreamsChange(this.groupId, change);
  }

  protected applyOwn({ value }: StreamsWords["own"]): void {
    this.#topology = value;
    this.#configured = undefined;
    this.#readers = undefined;
  }

  #getReaders(): ReadonlyMap<string, readonly string[]> {
    if (this.#readers !== undefined) return this.#readers;
    this.#readers = new SmallMap();
    for (const part of this.#topology?.subtopologies ?? []) {
      for (const topic of listInputs(part)) this.#readers.getOrInsert(topic, []).push(part.subtopologyId);
    }
    return this.#readers;
  }

  protected ownChanges(): StreamsWords["own"][] {
    return this.#topology === undefined ? [] : [{ kind: "topology", value: this.#topology }];
  }

  protected ownTombstones(): StreamsWords["own"][] {
    return [{ kind: "topology", value: undefined }];
  }

  protected countSubscription(): void {}

  protected countProgress(memberId: string, { assigned, pendingRevocation }: StreamsProgress, change: 1 | -1): void {
    for (const task of [assigned, pendingRevocation].flatMap(({ active, standby }) => [...active.keys(), ...standby])) {
      const holders = this.#holders.get(task) ?? new Set();
      if (change === 1) holders.add(memberId);
      else holders.delete(memberId);
      if (holders.size > 0) this.#holders.set(task, holders);
      else this.#holders.delete(task);
    }
  }

  protected override removeMember(memberId: string): void {
    super.removeMember(memberId);
    this.taskOffsets.delete(memberId);
    if (this.size > 0) return;
    this.shutdownBy = undefined;
    this.#configured = undefined;
    this.#readers = undefined;
  }

  override end(): void {
    super.end();
    this.initialDelay?.cancel();
  }
}

function getActiveEpoch({ assigned, pendingRevocation }: StreamsProgress, task: TaskId): number | undefined {
  return assigned.active.get(task) ?? pendingRevocation.active.get(task);
}
