/**
 * The group coordinator of this broker. It has a shard, which is the in-memory state of one partition of __consumer_offsets, for each such
 * partition that it leads and that is in use. A shard is opened on first use, or at startup if its partition has data.
 *
 * Neighbours: `coordinator-shard.ts` (the groups), the api module (Kafka's requests), the metadata module (partition leaders, and the
 * creation of the topic).
 */

import { PeriodicTasks } from "../base/periodic.ts";
import { type Random, randomUuid } from "../base/random.ts";
import { TimeSlices } from "../base/time-slices.ts";
import { runSteps, type Steps } from "../base/work/steps.ts";
import { LARGE_BATCH_BYTES } from "../config/limits.ts";
import { GROUPS_TOPIC } from "../config/topics/topic-names.ts";
import type { CoordinatorOptions } from "../coordinator/coordinator-options.ts";
import { LogRewrites } from "../coordinator/log-rewrite.ts";
import type { MarkerResult } from "../coordinator/marker-writer.ts";
import { readMaxBatchBytes } from "../coordinator/max-batch-bytes.ts";
import type { ShardLog } from "../coordinator/shard-log.ts";
import { ShardSet } from "../coordinator/shard-set.ts";
import type { ShareOwnersPort, ShareStatePort } from "../coordinator/share-state-port.ts";
import { TimerQueue } from "../coordinator/timer-queue.ts";
import type { TopicPartition } from "../coordinator/topic-partition.ts";
import type { ClientState } from "../flow/client-state.ts";
import type { StateOwner } from "../flow/state/state-owners.ts";
import type { NewTopic } from "../metadata/cluster-metadata.ts";
import { FORMER_IDS } from "../metadata/maps/topic-history.ts";
import { getFate } from "../metadata/undelete/deleted-topics.ts";
import type { TransactionGate, TransactionMarker } from "../partition/transaction-ports.ts";
import { readSubscription } from "../protocol/consumer-protocol.ts";
import { ZERO_UUID } from "../protocol/reader.ts";
import type { TenantLookup } from "../security/tenant-lookup.ts";
import type { AnyGroup } from "./any-group.ts";
import type { ConsumerHeartbeat, HeartbeatAnswer, Refusal } from "./consumer/consumer-group-types.ts";
import { PatternMatches } from "./consumer/pattern-matches.ts";
import { TopicWatch } from "./consumer/topic-watch.ts";
import { CoordinatorShard } from "./coordinator-shard.ts";
import { describeGroup } from "./describe-group.ts";
import type { FindMirror, GroupGate, GroupUse, UsedTopics } from "./group-gate.ts";
import type { GroupKinds } from "./group-kinds.ts";
import type { GroupMemory, Joiner } from "./group-memory.ts";
import { declareGroupMetrics, type GroupCounts, type GroupMetrics } from "./group-metrics.ts";
import { listRunningFirst } from "./group-rank.ts";
import {
  type ClientZone,
  type CommitRequest,
  type CommittedOffset,
  type GroupDescription,
  type GroupError,
  type JoinAnswer,
  type JoinRequest,
  type LeaveResult,
  type LeavingMember,
  type ListedGroup,
  type MemberIdentity,
  type OffsetFetcher,
  refuseJoin,
  refuseSync,
  type SyncAnswer,
  type SyncRequest,
  type TransactionalCommitRequest,
} from "./group-types.ts";
import { GroupHistory } from "./history/group-history.ts";
import { isRefusal, LEFT_STATIC_EPOCH, type LeavingHeartbeat } from "./members/member-types.ts";
import { GroupMoves, type MovePorts } from "./moves/group-moves.ts";
import { type GetSampled, readLags, withoutGaps } from "./offsets/group-lag.ts";
import { type FindFate, isKeptTopic, MAX_KEPT_BYTES } from "./offsets/kept-offsets.ts";
import type { TransactionalCommitResult } from "./offsets/transactional-commits.ts";
import type { ShardSettings } from "./shard-options.ts";
import type { SharePartition } from "./share/share-group-types.ts";
import { type ShareOffset, StateCalls } from "./share/state-calls.ts";

export interface GroupCoordinatorOptions extends CoordinatorOptions, MovePorts {
  readonly random: Random;
  readonly clientState: Pick<ClientState, "budgets">;
  /** Checks with the transaction coordinator that a transaction is open, before its offsets are accepted. */
  readonly gate: TransactionGate;
  readonly shareState: ShareStatePort;
  readonly shareOwners: ShareOwnersPort;
  readonly findMirror: FindMirror;
  readonly tenants: TenantLookup;
  readonly onBug: (error: unknown) => void;
}

const MINUTE_MS = 60_000;
/** The number of offsets that OffsetFetch looks up before it checks whether to yield to the event loop. */
const OFFSETS_IN_STEP = 256;

export interface TopicOffsetsWanted {
  readonly topic: string;
  /** The topic's current id, or Kafka's zero UUID if it is unknown. */
  readonly topicId: string;
  readonly partitions: readonly number[];
}

export interface TopicOffsets {
  readonly topic: string;
  readonly partitions: readonly FetchedOffset[];
}

export interface FetchedOffset {
  readonly partition: number;
  readonly committed: CommittedOffset | undefined;
  /** True if an open transaction may change the offset, and the client requires stable offsets (KIP-447). */
  readonly isUnstable: boolean;
}

interface Entry {
  readonly use: GroupUse;
  readonly topics: UsedTopics;
  /**
   * `adds` is set if the request may make the group use more memory. It names the member that would be added. `owner` is the application
   * whose memory budget is charged. `isShared` is true for a share group, which also needs state for each partition of `topics`.
   */
  readonly adds?: Pick<Joiner, "memberId" | "instanceId"> & { readonly owner: StateOwner | undefined; readonly isShared: boolean };
}

/**
 * The coordinator's state for the group's partition of __consumer_offsets, which serves a request. It is a promise if the request must wait
 * first, and then it may resolve to an error.
 */
type Admission = CoordinatorShard | Promise<CoordinatorShard | GroupError>;

export class GroupCoordinator {
  /**
   * Delays or rejects requests for a group that a cluster link mirrors, while the group may still be active on the source cluster. It is
   * set once, when the broker is constructed.
   */
  gate: GroupGate | undefined;
  /**
   * Returns the start and end offsets of a partition that another broker leads, as of the last poll for consumer lag. The field is set
   * once, when the broker is constructed.
   */
  getSampled: GetSampled | undefined;
  /** Is called after a group was deleted. It is set once, when the broker is constructed. */
  onGroupDeleted: ((groupId: string) => void) | undefined;
  readonly history: GroupHistory;
  readonly #options: GroupCoordinatorOptions;
  readonly #settings: ShardSettings;
  readonly #metrics: GroupMetrics;
  readonly #timers: TimerQueue;
  readonly #rewrites: LogRewrites;
  readonly #shards: ShardSet<CoordinatorShard>;
  readonly #moves: GroupMoves;
  readonly #topicWatch: TopicWatch;
  readonly #patterns: PatternMatches;
  readonly #tasks: PeriodicTasks;

  constructor(options: GroupCoordinatorOptions) {
    const { config, clock, logger, metadata, metrics } = options;
    this.#options = options;
    const listOffsetTopics = (groupId: string) => {
      const partition = this.partitionOf(groupId);
      const shard = Iterator.from(this.#shards.all()).find((each) => each.partition === partition);
      return shard?.offsets.ofGroup(groupId).keys() ?? [];
    };
    this.history = new GroupHistory({ clock, logger, partitionOf: (groupId) => this.partitionOf(groupId), listOffsetTopics });
    this.#tasks = new PeriodicTasks(options);
    this.#timers = new TimerQueue(clock);
    this.#topicWatch = new TopicWatch(metadata.image);
    this.#patterns = new PatternMatches(options.clock, this.#topicWatch);
    this.#settings = {
      initialRebalanceDelayMs: config.getNumber("group.initial.rebalance.delay.ms"),
      maxSize: config.getNumber("group.max.size"),
      offsetMetadataMaxBytes: config.getNumber("offset.metadata.max.bytes"),
      loadBufferBytes: config.getNumber("offsets.load.buffer.size"),
      offsetsRetentionMs: config.getNumber("offsets.retention.minutes") * MINUTE_MS,
      commitTimeoutMs: config.getNumber("offsets.commit.timeout.ms"),
    };
    this.#rewrites = new LogRewrites({ ...options, topicName: GROUPS_TOPIC });
    this.#shards = new ShardSet<CoordinatorShard>({
      ...options,
      topicName: GROUPS_TOPIC,
      describeTopic: () => this.#describeTopic(),
      createShard: (log, topicId) => this.#createShard(log, topicId),
      onLoaded: (shard) => {
        this.#moves.onLoaded(shard);
        this.#followDeletions([shard]);
      },
      onUnloaded: (shard, reason, level) => {
        const { partition, groupCount } = shard;
        logger[level]("group.unloaded", `the group coordinator has unloaded a partition of ${GROUPS_TOPIC}: ${reason}`, {
          partition,
          groups: groupCount,
        });
        this.#moves.onUnloaded(shard);
        this.history.forgetPartition(partition);
      },
      onOpenFailed: (partition, message) =>
        logger.warn("group.open-failed", `the group coordinator cannot open a partition: ${message}`, { partition }),
      onTopicNotCreated: (message) =>
        logger.warn("group.topic-not-created", `an internal topic could not be created: ${message}`, { topic: GROUPS_TOPIC }),
    });
    this.#moves = new GroupMoves({ ...options, topicName: GROUPS_TOPIC, shards: this.#shards });
    const counts: GroupCounts = {
      countGroups: (type, state) => this.#sumGroups((group) => (group.kind === type && group.state === state ? 1 : 0)),
      countMembers: () => this.#sumGroups((group) => (group.kind === "classic" ? group.roster.size : group.size)),
      countCrossing: () => this.#sumGroups((group) => (group.kind === "classic" ? 0 : group.zones.crossing)),
      countOffsets: () => this.#sum((shard) => shard.offsets.count),
      countPending: () => this.#sum((shard) => shard.pending.count),
      countLoading: () => this.#shards.openingCount + this.#sum((shard) => (shard.state === "loading" ? 1 : 0)),
      readLags: () =>
        readLags(listRunningFirst([...this.#shards.all()], clock.wallMs()), options.metadata, options.partitions, this.getSampled),
    };
    this.#metrics = declareGroupMetrics(metrics, counts, !config.getBoolean("exporter.metrics.enable"));
    metadata.onChange((topicIds) => this.#onMetadataChange(topicIds));
    FORMER_IDS.onChange(metadata, () => this.#followDeletions());
    this.#tasks.every(
      () => config.getNumber("offsets.retention.check.interval.ms"),
      () => this.#expireOffsets(),
    );
  }

  // --- finding a group's coordinator ---

  /** Returns the node id of the group's coordinator. It creates __consumer_offsets if that does not exist yet. */
  findCoordinator(groupId: string): Promise<number | GroupError> {
    return this.#shards.findOwner(groupId);
  }

  /** Returns the group's partition of __consumer_offsets, or undefined if that topic does not exist yet. */
  partitionOf(groupId: string): number | undefined {
    return this.#shards.partitionOf(groupId);
  }

  /**
   * Returns the coordinator's state for the group's partition of __consumer_offsets, for a request that changes the group. If a cluster
   * link mirrors the group, `gate` may first delay or reject the request.
   */
  #admit(groupId: string, use: GroupUse, listTopics: () => UsedTopics): Admission {
    const held = this.gate?.tryHold(groupId, use, listTopics);
    return held === undefined
      ? (this.#shards.tryShardOf(groupId) ?? this.#shards.shardOf(groupId))
      : held.then<CoordinatorShard | GroupError>((error) => error ?? this.#shards.shardOf(groupId));
  }

  /**
   * Runs `work` on the coordinator's state for the group's partition of __consumer_offsets. It bypasses `gate`, which holds back requests
   * for groups that a cluster link mirrors. The gate itself uses this method to read and write such groups.
   */
  async withShard<Answer>(groupId: string, work: (shard: CoordinatorShard) => Answer | Promise<Answer>): Promise<Answer | GroupError> {
    const shard = await this.#shards.shardOf(groupId);
    return shard instanceof CoordinatorShard ? work(shard) : shard;
  }

  #describeTopic(): NewTopic {
    const { config } = this.#options;
    return {
      name: GROUPS_TOPIC,
      partitionCount: config.getNumber("offsets.topic.num.partitions"),
      replicationFactor: config.getNumber("offsets.topic.replication.factor"),
      configs: new Map([
        ["cleanup.policy", "compact"],
        ["compression.type", "producer"],
        ["segment.bytes", config.get("offsets.topic.segment.bytes")],
      ]),
    };
  }

  #createShard(log: ShardLog, topicId: string): CoordinatorShard {
    const { metadata } = this.#options;
    return new CoordinatorShard(
      {
        ...this.#options,
        partition: log.log.partition,
        topicName: GROUPS_TOPIC,
        topicId,
        settings: this.#settings,
        timers: this.#timers,
        metrics: this.#metrics,
        history: this.history,
        rewrites: this.#rewrites,
        maxBatchBytes: () => readMaxBatchBytes(this.#options, GROUPS_TOPIC),
        maxGroupBytes: () => this.#readMaxGroupBytes(),
        image: () => metadata.image,
        topicsVersion: () => this.#topicWatch.version,
        onGroupDeleted: (groupId) => this.onGroupDeleted?.(groupId),
        patterns: this.#patterns,
      },
      log,
    );
  }

  /**
   * Returns the size limit of a group's record in __consumer_offsets. A classic group is stored as one record, with the subscriptions of
   * all its members. With the default limit for a producer's batch, 40 members that each subscribe to 400 topics could not form a group. So
   * the record may have 4 MiB, unless `max.message.bytes` is set on __consumer_offsets itself.
   */
  #readMaxGroupBytes(): number {
    const { metadata, config } = this.#options;
    const maxBatchBytes = readMaxBatchBytes(this.#options, GROUPS_TOPIC);
    if (metadata.image.getTopic(GROUPS_TOPIC)?.configs.has("max.message.bytes") === true) return maxBatchBytes;
    return Math.max(maxBatchBytes, Math.min(LARGE_BATCH_BYTES, config.sizeLimits.largestBatchBytes));
  }

  /** Loads all non-empty partitions that this broker leads. Until a partition is loaded, its requests get the error "loading". */
  loadOwned(): void {
    this.#shards.loadOwned();
  }

  #onMetadataChange(topicIds: ReadonlySet<string>): void {
    if (this.#shards.isClosed) return;
    const { image } = this.#options.metadata;
    if (this.#topicWatch.note(image, topicIds)) for (const shard of this.#shards.all()) shard.noteTopicsChanged();
    const isAnyGone = topicIds.has("*") || [...topicIds].some((topicId) => image.getTopicById(topicId) === undefined);
    if (isAnyGone) this.#followDeletions();
  }

  /** Takes the offsets of deleted topics from their groups, even if a new topic has the same name. An undeletion gives them back. */
  #followDeletions(shards = [...this.#shards.all()].filter(({ state }) => state === "active")): void {
    const { metadata, logger } = this.#options;
    let isFull: boolean | undefined;
    const findFate: FindFate = (name, topicId) => {
      const topic = metadata.image.getTopic(name);
      if (topic !== undefined && (topicId === ZERO_UUID || topic.topicId === topicId)) return undefined;
      const fate = getFate(metadata.image, topicId);
      if (fate !== "kept") return fate;
      if (isKeptTopic(name)) return undefined;
      if (isFull === undefined) {
        isFull = this.#sum(({ kept }) => kept.sumBytes()) > MAX_KEPT_BYTES;
        if (isFull)
          logger.warn("topic.undelete-limit", "too many offsets of deleted topics are kept; those of this one are not", {
            count: 1,
            firstTopic: name,
          });
      }
      return isFull ? "gone" : fate;
    };
    for (const shard of shards) void shard.followDeletions(findFate);
  }

  /**
   * Removes the expired offsets in all loaded partitions of __consumer_offsets. It does not wait for the tombstones to be durable, so a
   * slow partition delays neither the others nor the next check.
   */
  async #expireOffsets(): Promise<void> {
    this.#followDeletions();
    const slices = new TimeSlices(this.#options.clock, "the expiry of offsets");
    for (const shard of [...this.#shards.all()]) if (shard.state === "active") await shard.expire(slices);
  }

  /** True while members of groups that have just moved away may not know their new coordinator. */
  get hasStaleMembers(): boolean {
    return !this.#moves.staleMembers.isEmpty;
  }

  /**
   * Waits until this broker has briefed the new coordinators of the groups that moved away, but for at most `withinMs`. It tells them how
   * much session time each member has left, and which members have left their group.
   */
  whenMovesTold(withinMs: number): Promise<void> {
    return this.#moves.whenDelivered(withinMs);
  }

  /** Stops the coordinator. Waiting requests are told to find another coordinator. Later requests are rejected. */
  close(): void {
    if (this.#shards.isClosed) return;
    this.#tasks.close();
    this.#shards.close();
    this.#timers.close();
  }

  /**
   * Runs `request` for a consumer, share or streams group, if this broker is its coordinator. If the request joins the group or changes its
   * offsets, the caller must describe it in `entry`. It is then checked against memory limits, and held back if a cluster link still
   * mirrors the group.
   */
  async ask<Answer>(
    groupId: string,
    request: (kinds: GroupKinds, memory: GroupMemory) => Answer | Promise<Answer>,
    entry?: Entry,
  ): Promise<Answer | Refusal> {
    const shard = await (entry === undefined ? this.#shards.shardOf(groupId) : this.#admit(groupId, entry.use, () => entry.topics));
    if (!(shard instanceof CoordinatorShard)) return { error: shard, message: "" };
    if (entry?.adds === undefined) return request(shard.kinds, shard.memory);
    const { owner, isShared, memberId, instanceId } = entry.adds;
    const shared = isShared && entry.topics !== "any" ? this.#countPartitions(entry.topics) : undefined;
    const full = shard.memory.admitMember({ groupId, memberId, instanceId, shared }, owner);
    if (full !== undefined) return { error: full, message: "" };
    try {
      return await request(shard.kinds, shard.memory);
    } finally {
      shard.memory.update(groupId);
    }
  }

  #countPartitions(names: Iterable<string>): ReadonlyMap<string, number> {
    const topics = [...names].flatMap((name) => this.#options.metadata.image.getTopic(name) ?? []);
    return new Map(topics.map(({ topicId, partitionCount }) => [topicId, partitionCount]));
  }

  // --- membership ---

  async join(request: JoinRequest): Promise<JoinAnswer> {
    const shard = await this.#admit(request.groupId, "join", () => listSubscribed(request));
    if (shard instanceof CoordinatorShard) return shard.join(request);
    if (isMoving(shard)) this.#moves.hear(request);
    return refuseJoin(request.memberId, shard);
  }

  /** Returns a member id for a consumer that sends none (ConsumerGroupHeartbeat v0). It is a UUID in Kafka's format. */
  newMemberId(): string {
    return randomUuid(this.#options.random);
  }

  /**
   * Handles a heartbeat of the consumer protocol (KIP-848). `onApplied` is called once the group has changed, before the change is durable.
   */
  heartbeatConsumer(request: ConsumerHeartbeat, onApplied?: () => void, owner?: StateOwner): Promise<HeartbeatAnswer | Refusal> {
    const { memberEpoch, pattern = "", topics = [] } = request;
    const used = pattern === "" ? topics : "any";
    return this.beat(
      "consumer",
      request,
      ({ consumer }) => consumer.heartbeat(request, onApplied),
      memberEpoch === 0 ? used : undefined,
      owner,
    );
  }

  /**
   * Handles a heartbeat of a consumer, share or streams group. `joinedTopics` is set if the member joins the group, or subscribes to these
   * topics.
   */
  async beat<Answer extends object>(
    type: keyof GroupKinds,
    request: LeavingHeartbeat,
    heartbeat: (kinds: GroupKinds) => Promise<Answer | Refusal>,
    joinedTopics: UsedTopics | undefined,
    owner?: StateOwner,
  ): Promise<Answer | Refusal> {
    const { groupId, memberId, memberEpoch, instanceId, asksForShutdown } = request;
    const answer = await this.ask(
      groupId,
      (kinds, memory) => {
        memory.claim(groupId, owner);
        return heartbeat(kinds);
      },
      joinedTopics && {
        use: memberEpoch > 0 ? "member" : "heartbeat",
        topics: joinedTopics,
        adds: { owner, isShared: type === "share", memberId: memberEpoch === 0 ? memberId : undefined, instanceId },
      },
    );
    if (!isRefusal(answer) || !isMoving(answer.error)) return answer;
    if (memberEpoch >= 0) this.#moves.hear(request);
    else this.#moves.passOn({ type, groupId, memberId, instanceId, isTemporary: memberEpoch === LEFT_STATIC_EPOCH, asksForShutdown });
    return answer;
  }

  async sync(request: SyncRequest): Promise<SyncAnswer> {
    const shard = await this.#shards.shardOf(request.groupId);
    if (shard instanceof CoordinatorShard) return shard.sync(request);
    if (isMoving(shard)) this.#moves.hear(request);
    return refuseSync(shard);
  }

  async heartbeat(groupId: string, identity: MemberIdentity & ClientZone, generation: number): Promise<GroupError | undefined> {
    const shard = await this.#shards.shardOf(groupId);
    if (shard instanceof CoordinatorShard) return shard.heartbeat(groupId, identity, generation);
    if (isMoving(shard)) this.#moves.hear({ groupId, memberId: identity.memberId });
    return shard;
  }

  /**
   * Handles LeaveGroup. Clients do not retry that request. So if it is rejected because the group is moving to another coordinator, this
   * broker forwards it to the new coordinator.
   */
  async leave(groupId: string, identities: readonly LeavingMember[]): Promise<GroupError | readonly LeaveResult[]> {
    const shard = await this.#shards.shardOf(groupId);
    const results = shard instanceof CoordinatorShard ? await shard.leave(groupId, identities) : shard;
    if (typeof results === "string" && isMoving(results)) {
      for (const { memberId, groupInstanceId } of identities)
        this.#moves.passOn({ type: "classic", groupId, memberId, instanceId: groupInstanceId });
    }
    return results;
  }

  // --- offsets ---

  /**
   * Handles OffsetCommit. Returns an error for each offset, or undefined for one that is durable. `isNewClient` says that the client
   * understands the error "group-not-found" (OffsetCommit v9).
   *
   * `onApplied` is called when the offsets have been appended to the log, or rejected. The caller must not start the connection's next
   * request before that. The commit may still be waiting for a cluster link or for the log to open, and the next request would overtake it.
   */
  async commit(
    request: CommitRequest,
    isNewClient: boolean,
    onApplied?: () => void,
  ): Promise<GroupError | readonly (GroupError | undefined)[]> {
    const admission = this.#admitCommit(request);
    const shard = admission instanceof CoordinatorShard ? admission : await admission;
    const durable = shard instanceof CoordinatorShard ? shard.commit(request, isNewClient) : shard;
    onApplied?.();
    const results = await durable;
    if (typeof results === "string" && isMoving(results)) this.#moves.hear(request);
    return results;
  }

  /**
   * Returns the durable offsets of the `wanted` partitions, or else all offsets of the group. KIP-447 defines `requireStable`. `fetcher` is
   * undefined if the client does not identify itself as a member.
   */
  async fetch(
    groupId: string,
    wanted: readonly TopicOffsetsWanted[] | undefined,
    requireStable: boolean,
    fetcher?: OffsetFetcher,
    owner?: StateOwner,
  ): Promise<GroupError | readonly TopicOffsets[]> {
    const listTopics = () => wanted?.map(({ topic }) => topic) ?? [];
    const shard = await (fetcher === undefined ? this.#shards.shardOf(groupId) : this.#admit(groupId, "member", listTopics));
    if (!(shard instanceof CoordinatorShard)) return shard;
    const refusal =
      shard.findFetchError(groupId, fetcher) ?? (owner === undefined ? undefined : shard.memory.findGroupError(groupId, owner));
    if (refusal !== undefined) return refusal;
    if (wanted !== undefined) this.history.noteFetch(groupId, wanted);
    let found = runSteps(
      this.#options.clock,
      "OffsetFetch",
      pickOffsets(shard, groupId, wanted ?? listCommitted(shard, groupId), requireStable),
    );
    if (found instanceof Promise) {
      found = await found;
      // The group may have moved to another coordinator while the lookup of its offsets yielded to the event loop.
      if (shard.state !== "active" || !shard.isServing) return "not-coordinator";
    }
    return (await shard.whenDurable()) ?? found;
  }

  /**
   * Commits offsets that take effect when the producer's transaction commits. Resolves when they are durable. `onApplied` is called when
   * they have been appended to the log, and not if they are rejected.
   */
  async commitTransactional(request: TransactionalCommitRequest, onApplied?: () => void): Promise<TransactionalCommitResult> {
    const shard = await this.#admitCommit(request);
    return shard instanceof CoordinatorShard ? shard.commitTransactional(request, onApplied) : shard;
  }

  #admitCommit({ groupId, generation, offsets }: CommitRequest | TransactionalCommitRequest): Admission {
    return this.#admit(groupId, generation >= 0 ? "member" : "commit", () => offsets.map(({ topic }) => topic));
  }

  /** Writes the marker that ends a transaction in a partition of __consumer_offsets. Rejects with a Trouble. */
  async writeMarker(partition: number, marker: TransactionMarker): Promise<MarkerResult> {
    const shard = await this.#shards.shardAt(partition);
    return shard instanceof CoordinatorShard ? shard.writeMarker(marker) : "not-owner";
  }

  async deleteOffsets(groupId: string, partitions: readonly TopicPartition[]): Promise<GroupError | readonly (GroupError | undefined)[]> {
    const shard = await this.#admit(groupId, "administration", () => partitions.map(({ topic }) => topic));
    return shard instanceof CoordinatorShard ? shard.deleteOffsets(groupId, partitions) : shard;
  }

  // --- administration ---

  async deleteGroup(groupId: string): Promise<GroupError | undefined> {
    const shard = await this.#admit(groupId, "administration", () => "any");
    return shard instanceof CoordinatorShard ? shard.deleteGroup(groupId) : shard;
  }

  /** Describes a classic group. The result for any other group is "other-type". */
  async describe(groupId: string): Promise<GroupDescription | GroupError | "other-type"> {
    const shard = await this.#shards.shardOf(groupId);
    if (!(shard instanceof CoordinatorShard)) return shard;
    const group = shard.getGroup(groupId);
    if (group === undefined) return "group-not-found";
    return group.kind === "classic" ? describeGroup(group) : "other-type";
  }

  /** Reads a share group's start offsets and lags, whichever broker coordinates the group. Results are in the order of `partitions`. */
  async readShareOffsets(groupId: string, partitions: readonly SharePartition[]): Promise<(ShareOffset | "no-start" | "not-now")[]> {
    const calls = new StateCalls({ ...this.#options, patienceMs: this.#settings.commitTimeoutMs, isClosed: () => this.#shards.isClosed });
    return (await calls.readOffsets(groupId, partitions)).map((each, index) => {
      if (typeof each === "string" || each.lag === undefined) return each;
      return { ...each, lag: withoutGaps(each.lag, each.startOffset, partitions[index]!, this.#options, this.getSampled) };
    });
  }

  listShards(): Iterable<CoordinatorShard> {
    return this.#shards.all();
  }

  /** Lists all groups that this broker coordinates. */
  list(): readonly ListedGroup[] | GroupError {
    if (this.#shards.isClosed) return "not-available";
    if (this.#shards.openingCount > 0) return "loading";
    const listed: ListedGroup[] = [];
    for (const shard of this.#shards.all()) {
      if (shard.state === "loading") return "loading";
      for (const { groupId, kind, protocolType = "", state } of shard.groups()) listed.push({ groupId, type: kind, protocolType, state });
    }
    return listed;
  }

  #sum(count: (shard: CoordinatorShard) => number): number {
    let sum = 0;
    for (const shard of this.#shards.all()) sum += count(shard);
    return sum;
  }

  #sumGroups(count: (group: AnyGroup) => number): number {
    let sum = 0;
    for (const shard of this.#shards.all()) for (const group of shard.groups()) sum += count(group);
    return sum;
  }
}

function isMoving(error: GroupError): boolean {
  return error === "not-coordinator" || error === "loading";
}

function listSubscribed({ protocolType, protocols }: JoinRequest): UsedTopics {
  return protocolType === "consumer" ? protocols.flatMap(({ metadata }) => readSubscription(metadata)?.topics ?? []) : "any";
}

function* listCommitted({ offsets }: CoordinatorShard, groupId: string): Generator<TopicOffsetsWanted> {
  // Iterate over a copy of the topic names. While this generator is paused, a topic's offsets may be deleted and committed again, and the
  // live map would then return that topic twice.
  for (const topic of [...offsets.ofGroup(groupId).keys()]) {
    const committed = offsets.ofGroup(groupId).get(topic);
    if (committed !== undefined) yield { topic, topicId: ZERO_UUID, partitions: [...committed.keys()] };
  }
}

function* pickOffsets(
  shard: CoordinatorShard,
  groupId: string,
  wanted: Iterable<TopicOffsetsWanted>,
  requireStable: boolean,
): Steps<TopicOffsets[]> {
  const found: TopicOffsets[] = [];
  let count = 0;
  for (const { topic, topicId, partitions } of wanted) {
    const picked = new Array<FetchedOffset>(partitions.length);
    for (let at = 0; at < partitions.length; at++) {
      const partition = partitions[at]!;
      const isUnstable = requireStable && shard.pending.has(groupId, { topic, partition });
      const committed = shard.offsets.get(groupId, { topic, partition });
      const isOfAnother =
        committed !== undefined && topicId !== ZERO_UUID && committed.topicId !== ZERO_UUID && committed.topicId !== topicId;
      picked[at] = { partition, committed: isOfAnother || isUnstable ? undefined : committed, isUnstable };
      if (++count % OFFSETS_IN_STEP === 0) yield;
    }
    found.push({ topic, partitions: picked });
  }
  return found;
}
