/**
 * Coordinates the groups of one partition of __consumer_offsets. Their state is in memory and is rebuilt from the log. Every change is
 * written to the log before its response.
 *
 * Invariants
 * - The state in memory equals the log's records, including those that are not durable yet. A response is sent only when all that it
 *   reports is durable.
 * - Loading reads up to the end offset that the log had when loading began. A short read is retried, and never mistaken for the end.
 * - If an append fails or the partition moves away, this object (the shard) closes with all its groups. Waiting requests receive
 *   "not-coordinator", and the next coordinator loads the log.
 *
 * Neighbours: `coordinator/shard-log.ts` (the log), `group-records.ts` (its format), `classic/classic-group.ts`, `group-coordinator.ts`
 * (finds a group's shard).
 */

import { forEachInSlices } from "../base/collections/in-slices.ts";
import { randomUuidBytes } from "../base/random.ts";
import { TimeSlices } from "../base/time-slices.ts";
import { GROUPS_TOPIC } from "../config/topics/topic-names.ts";
import { inStretches } from "../coordinator/in-stretches.ts";
import { loadToEnd } from "../coordinator/load-to-end.ts";
import { LogRewrite } from "../coordinator/log-rewrite.ts";
import type { MarkerResult } from "../coordinator/marker-writer.ts";
import { PendingAnswers } from "../coordinator/pending-answers.ts";
import type { ShardLog } from "../coordinator/shard-log.ts";
import type { LogShard, ShardState } from "../coordinator/shard-set.ts";
import type { Timer, TimerQueue } from "../coordinator/timer-queue.ts";
import type { TopicPartition } from "../coordinator/topic-partition.ts";
import { reportUnreadable } from "../coordinator/unreadable-records.ts";
import { keepsRestoredOffsets } from "../metadata/maps/paused-retention.ts";
import type { TransactionMarker } from "../partition/transaction-ports.ts";
import { type AnyGroup, type AnyMemberGroup, findMember } from "./any-group.ts";
import { ClassicGroup } from "./classic/classic-group.ts";
import type { GroupHost, GroupView, StoredGroup } from "./classic/group-host.ts";
import { StoredGroups } from "./classic/stored-groups.ts";
import { type GroupPresence, HELD_JOIN_MS } from "./group-gate.ts";
import { type GroupKinds, serveKinds } from "./group-kinds.ts";
import { GroupMemory } from "./group-memory.ts";
import { REBALANCED } from "./group-metrics.ts";
import {
  buildBatches,
  encodeGroup,
  encodeGroupTombstone,
  encodeNewGroup,
  encodeOffset,
  encodeOffsetTombstone,
  type RecordVisitor,
  readGroupKey,
  replayBatches,
} from "./group-records.ts";
import { GroupStateRecords } from "./group-state-records.ts";
import {
  type ClientZone,
  type CommitKind,
  type CommitRequest,
  type CommittedOffset,
  type GroupError,
  type GroupRecord,
  type JoinAnswer,
  type JoinRequest,
  type LeaveResult,
  type LeavingMember,
  type MemberIdentity,
  type OffsetFetcher,
  refuseJoin,
  refuseSync,
  type SyncAnswer,
  type SyncRequest,
  type TransactionalCommitRequest,
} from "./group-types.ts";
import type { GroupHistory } from "./history/group-history.ts";
import { mayReplace } from "./members/replacements.ts";
import { markLoaded } from "./moves/member-timers.ts";
import { applyMarker, applyOffset } from "./offsets/apply-offsets.ts";
import { type FindFate, isKeptTopic, type OffsetChange, planMoves } from "./offsets/kept-offsets.ts";
import { tryBuildOffsetBatch } from "./offsets/offset-batch.ts";
import { findExpiredOffsets, findRetention } from "./offsets/offset-expiry.ts";
import { OffsetStore } from "./offsets/offset-store.ts";
import { PendingOffsets } from "./offsets/pending-offsets.ts";
import { addRejected, sortOffsets, toCommitted } from "./offsets/sort-offsets.ts";
import { type TransactionalCommitResult, TransactionalCommits } from "./offsets/transactional-commits.ts";
import type { ShardOptions } from "./shard-options.ts";

export class CoordinatorShard implements GroupHost, LogShard {
  readonly partition: number;
  readonly topicId: string;
  readonly timers: TimerQueue;
  readonly history: GroupHistory;
  readonly offsets = new OffsetStore();
  readonly pending = new PendingOffsets();
  /** The offsets of deleted topics, which clients do not see. */
  readonly kept = new OffsetStore();
  readonly kinds: GroupKinds;
  readonly memory: GroupMemory;
  /** The offset up to which the partition was loaded, and the monotonic time at which the load ended. */
  loaded: { readonly endOffset: number; readonly atMs: number } | undefined;
  readonly #transactional: TransactionalCommits;
  readonly #groups = new Map<string, AnyGroup>();
  /**
   * The classic groups whose stored record names no leader. They must rebalance when the load ends. The set is used only during the load.
   */
  readonly #leaderless = new Set<string>();
  readonly #stored = new StoredGroups();
  readonly #options: ShardOptions;
  readonly #log: ShardLog;
  readonly #rewrite: LogRewrite<GroupRecord>;
  #state: ShardState = "loading";
  readonly #answers: PendingAnswers;
  /** The timers that limit how long a write of a classic group's record may take. */
  readonly #storeDeadlines = new Set<Timer>();

  constructor(options: ShardOptions, log: ShardLog) {
    this.partition = options.partition;
    this.topicId = options.topicId;
    this.timers = options.timers;
    this.history = options.history;
    this.#options = options;
    this.#log = log;
    this.#answers = new PendingAnswers(options.timers, options.settings.commitTimeoutMs);
    const { offsets, pending } = this;
    const state = { groups: this.#groups, stored: this.#stored, offsets, pending, kept: this.kept };
    this.memory = new GroupMemory({ ...state, clientState: options.clientState });
    this.kinds = serveKinds({
      ...options,
      groups: this.#groups,
      classicHost: this,
      wallMs: () => this.wallMs(),
      write: (records, apply) => this.#write(records, apply),
      whenDurable: () => this.whenDurable(),
      onResized: (groupId) => this.memory.update(groupId),
      admitGrowth: (groupId, bytes) => this.memory.admitGrowth(groupId, bytes),
    });
    this.#transactional = new TransactionalCommits({
      ...options,
      log,
      offsetMetadataMaxBytes: options.settings.offsetMetadataMaxBytes,
      findError: (request) => this.#findTransactionalError(request),
      putPending: (producerId, groupId, at, committed) => {
        this.#applyOffset(groupId, at, committed, producerId);
        this.memory.update(groupId);
        options.metrics.commits.add(1);
      },
      endTransaction: (producerId, isCommit) => {
        const groupIds = pending.listGroups(producerId);
        this.#endTransaction(producerId, isCommit);
        for (const groupId of groupIds) this.memory.update(groupId);
      },
    });
    this.#rewrite = new LogRewrite(options.rewrites, log, new GroupStateRecords(state, (records) => this.#build(records)));
  }

  get state(): ShardState {
    return this.#state;
  }

  /** False if the log of this partition of __consumer_offsets has been closed. */
  get isServing(): boolean {
    return this.#log.log.isServing;
  }

  get endOffset(): number {
    return this.#log.log.logEndOffset;
  }

  get groupCount(): number {
    return this.#groups.size;
  }

  groups(): Iterable<AnyGroup> {
    return this.#groups.values();
  }

  getGroup(groupId: string): AnyGroup | undefined {
    return this.#groups.get(groupId);
  }

  getPresence(groupId: string): GroupPresence {
    const group = this.#groups.get(groupId);
    const hasMembers = group !== undefined && (group.kind === "classic" ? group.roster.size : group.size) > 0;
    const hasOffsets = this.offsets.ofGroup(groupId).size > 0 || this.pending.hasGroup(groupId);
    return { hasMembers, isUsed: hasMembers || hasOffsets || group?.kind === "share" };
  }

  // --- load ---

  /**
   * Rebuilds the groups and their offsets from this partition of __consumer_offsets. Resolves when `state` is "active" or "closed". It
   * never rejects.
   */
  async load(): Promise<void> {
    const { clock, logger, settings, decompress, partition } = this.#options;
    const startedMs = clock.monotonicMs();
    const visitor = this.#visitor();
    const endOffset = await loadToEnd({
      log: this.#log,
      clock,
      bufferBytes: settings.loadBufferBytes,
      isClosed: () => this.#isClosed(),
      replay: (bytes, fromOffset) => replayBatches(bytes, fromOffset, decompress, visitor),
      onProblem: ({ isMalformed, message, offset, endOffset }) =>
        logger.warn(
          isMalformed ? "group.load-failed" : "group.load-waits",
          `the group coordinator cannot load a partition yet: ${message}`,
          { partition, offset, endOffset },
        ),
    });
    if (this.#isClosed()) return;
    this.#state = "active";
    // Replaying the log has collected the old offset commits that moved an offset backwards. Discard them, so that the group's history does
    // not report them as new events.
    this.offsets.rewinds = [];
    for (const group of this.#groups.values()) {
      this.memory.update(group.groupId);
      if (group.kind !== "classic") continue;
      group.startSessions();
      // A group with more members than `group.max.size` is made to rebalance. That way all its members can still commit their offsets
      // before the last ones to rejoin are rejected.
      if (group.roster.size > this.maxSize) group.rebalance("the group has more members than group.max.size");
      else if (this.#leaderless.has(group.groupId))
        group.rebalance("its partitions have not been assigned since it became a classic group");
    }
    for (const kind of Object.values(this.kinds)) kind.onLoaded();
    for (const group of this.#groups.values()) markLoaded(group);
    this.loaded = { endOffset, atMs: clock.monotonicMs() };
    this.#leaderless.clear();
    this.#rewrite.onLoaded();
    const tookMs = Math.round(clock.monotonicMs() - startedMs);
    if (endOffset > 0) {
      const message = `the group coordinator has loaded a partition of ${GROUPS_TOPIC}`;
      logger.info("group.loaded", message, { partition, groups: this.#groups.size, offsets: this.offsets.count, endOffset, tookMs });
    }
  }

  #isClosed(): boolean {
    return this.#state === "closed";
  }

  #visitor(): RecordVisitor {
    const kinds = Object.values(this.kinds);
    return {
      onOffset: (groupId, at, committed, producerId, isRestated) => this.#applyOffset(groupId, at, committed, producerId, isRestated),
      onMarker: (producerId, isCommit) => this.#endTransaction(producerId, isCommit),
      onGroup: (groupId, stored, { value }) => {
        this.#stored.note(groupId, value);
        this.#applyStoredGroup(groupId, stored);
        this.#shareStored(groupId);
      },
      onUnreadable: reportUnreadable({
        ...this.#options,
        event: "group.record-unreadable",
        count: this.#options.metrics.unreadableRecords,
      }),
      onOther: (recordType, key, value) => {
        if (kinds.some((kind) => kind.replayRecord(recordType, key, value))) return;
        const { logger, partition } = this.#options;
        const message = `a record of unknown type in ${GROUPS_TOPIC} is ignored`;
        logger.warn("group.record-ignored", message, { partition, recordType });
      },
    };
  }

  #applyOffset(groupId: string, at: TopicPartition, committed: CommittedOffset | undefined, producerId?: number, isRestated = false): void {
    if (isKeptTopic(at.topic)) {
      if (committed === undefined) this.kept.remove(groupId, at);
      else this.kept.put(groupId, at, committed);
      return;
    }
    // If no member has ever joined the group, its offsets create it as a classic group without a protocol type.
    if (committed !== undefined) this.#getOrCreate(groupId);
    applyOffset(this, groupId, at, committed, producerId, isRestated);
  }

  #endTransaction(producerId: number, isCommit: boolean): void {
    for (const { groupId } of applyMarker(this, producerId, isCommit)) this.#getOrCreate(groupId);
    if (this.offsets.rewinds?.length) this.history.noteRewinds(this.offsets.rewinds.splice(0), "transaction");
  }

  #applyStoredGroup(groupId: string, stored: StoredGroup | undefined): void {
    if (stored !== undefined && stored.leaderId === undefined) this.#leaderless.add(groupId);
    else this.#leaderless.delete(groupId);
    if (stored !== undefined) this.#groups.set(groupId, ClassicGroup.restore(groupId, stored, this));
    else if (this.#groups.get(groupId)?.kind === "classic") this.#groups.delete(groupId);
  }

  #shareStored(groupId: string): void {
    const [group, record] = [this.#groups.get(groupId), this.#stored.get(groupId)];
    if (group?.kind === "classic" && record !== undefined) group.roster.shareWith(record, group.protocolName);
  }

  #getOrCreate(groupId: string): AnyGroup {
    return this.#groups.getOrInsertComputed(groupId, () => new ClassicGroup(groupId, this));
  }

  // --- membership ---

  join(request: JoinRequest): Promise<JoinAnswer> {
    const { groupId, memberId, groupInstanceId: instanceId, owner } = request;
    const known = this.#groups.get(groupId);
    const grownBytes = known?.kind === "classic" ? known.roster.countJoinGrowth(request) : 0;
    // A JoinGroup with a member id never adds a member to a classic group, because that group rejects ids that it has not assigned.
    const added = known?.kind === "classic" && memberId !== "" ? undefined : memberId;
    const full = this.memory.admitMember({ groupId, memberId: added, instanceId }, owner) ?? this.memory.admitGrowth(groupId, grownBytes);
    const answer = full === undefined ? this.#join(request) : Promise.resolve(refuseJoin("", full));
    this.memory.update(groupId);
    return answer;
  }

  #join(request: JoinRequest): Promise<JoinAnswer> {
    const { groupId, memberId } = request;
    const known = this.#groups.get(groupId);
    if (known?.kind === "consumer" && known.size > 0) return this.kinds.consumer.join(known, request);
    if (known === undefined && memberId !== "") return Promise.resolve(refuseJoin(memberId, "unknown-member"));
    if (known !== undefined && known.kind !== "classic" && !mayReplace("classic", known))
      return Promise.resolve(refuseJoin("", "inconsistent-protocol"));
    const group = known?.kind === "classic" ? known : this.#createClassic(groupId, known);
    const { promise, resolve } = Promise.withResolvers<JoinAnswer>();
    group.join(request, resolve);
    return promise;
  }

  /**
   * Creates a classic group and writes its first record. `former` is an empty group of another type with the same id, which is replaced.
   */
  #createClassic(groupId: string, former: AnyMemberGroup | undefined): ClassicGroup {
    const group = new ClassicGroup(groupId, this);
    const tombstones = former?.tombstones() ?? [];
    this.#append([...tombstones, encodeNewGroup(group)], () => {});
    former?.end();
    this.#groups.set(groupId, group);
    return group;
  }

  sync(request: SyncRequest): Promise<SyncAnswer> {
    const group = this.#groups.get(request.groupId);
    if (group?.kind === "consumer") return this.kinds.consumer.sync(group, request);
    if (group?.kind !== "classic") return Promise.resolve(refuseSync("unknown-member"));
    const full = this.memory.admitGrowth(group.groupId, group.roster.countSyncGrowth(request));
    if (full !== undefined) return Promise.resolve(refuseSync(full));
    const { promise, resolve } = Promise.withResolvers<SyncAnswer>();
    group.sync(request, resolve);
    return promise;
  }

  heartbeat(groupId: string, identity: MemberIdentity & ClientZone, generation: number): GroupError | undefined {
    const group = this.#groups.get(groupId);
    if (group?.kind === "consumer") return this.kinds.consumer.beatClassic(group, identity, generation);
    return group?.kind === "classic" ? group.heartbeat(identity, generation) : "unknown-member";
  }

  /**
   * Handles LeaveGroup. The last member of a classic group gets its response only when the record of the empty group is durable. Otherwise
   * the next coordinator could load that member again. Any other leave starts a rebalance, which writes nothing.
   */
  leave(groupId: string, identities: readonly LeavingMember[]): readonly LeaveResult[] | Promise<readonly LeaveResult[] | GroupError> {
    const group = this.#groups.get(groupId);
    if (group?.kind === "consumer") return this.kinds.consumer.leaveMany(group, identities);
    if (group?.kind !== "classic") return identities.map((identity) => ({ ...identity, error: "unknown-member" as const }));
    const results = group.leave(identities);
    this.memory.update(groupId);
    return group.state === "Empty" ? this.whenDurable().then((failure) => failure ?? results) : results;
  }

  // --- offsets ---

  /**
   * Handles OffsetCommit. Resolves with one error for the whole request, or with a list that has an error or undefined for each offset.
   * Undefined means that the offset is durable. `isNewClient` says that the client understands the error "group-not-found" (OffsetCommit
   * v9).
   */
  commit(request: CommitRequest, isNewClient: boolean): Promise<GroupError | readonly (GroupError | undefined)[]> {
    const { groupId, generation } = request;
    const known = this.#groups.get(groupId);
    if (known === undefined && generation >= 0) return Promise.resolve(isNewClient ? "group-not-found" : "illegal-generation");
    const error = known === undefined ? undefined : this.#findCommitError(known, request, { isTransactional: false, isNewClient });
    if (error !== undefined) return Promise.resolve(error);
    if (known?.kind === "classic" && (known.state === "Stable" || known.state === "PreparingRebalance")) known.keepAlive(request.memberId);
    // If earlier batches have waited for room in the WAL for longer than `offsets.commit.timeout.ms`, do not append this offset commit.
    // Batches would otherwise pile up in memory. The request is left to time out.
    if (this.#log.isOverdue(this.#options.settings.commitTimeoutMs)) return this.#answers.create<never>().promise;
    const full = this.memory.admitOffsets(request);
    if (typeof full === "string") return Promise.resolve(full);
    const offsets = full === undefined ? request.offsets : request.offsets.filter((_, index) => full[index] === undefined);
    this.history.noteCommit(groupId, known?.getMembership(request.memberId), offsets);
    const answer = this.putOffsets(groupId, offsets, request.retentionMs, request.memberId);
    return full === undefined ? answer : answer.then((results) => addRejected(results, full));
  }

  /**
   * Stores committed offsets without checking that the committer is a member of the group. OffsetCommit uses it after its checks. A cluster
   * link uses it to store the offsets that it mirrors from its source cluster.
   */
  putOffsets(
    groupId: string,
    offsets: CommitRequest["offsets"],
    retentionMs?: bigint,
    memberId = "",
  ): ReturnType<CoordinatorShard["commit"]> {
    const { sizeBytes } = this.offsets.getSummary(groupId);
    const answer = this.#putOffsets(groupId, offsets, retentionMs, memberId);
    if (sizeBytes === 0 || sizeBytes !== this.offsets.getSummary(groupId).sizeBytes) this.memory.update(groupId);
    return answer;
  }

  #putOffsets(
    groupId: string,
    offsets: CommitRequest["offsets"],
    retentionMs: bigint | undefined,
    memberId: string,
  ): ReturnType<CoordinatorShard["commit"]> {
    const nowMs = this.wallMs();
    const expireTimestampMs = retentionMs === undefined ? undefined : BigInt.asIntN(64, BigInt(nowMs) + retentionMs);
    const { settings, maxBatchBytes, crc32c, metrics } = this.#options;
    const { results, accepted } = sortOffsets(offsets, settings.offsetMetadataMaxBytes);
    if (accepted.length === 0) return Promise.resolve(results);
    const batch = expireTimestampMs === undefined ? tryBuildOffsetBatch(groupId, accepted, nowMs, maxBatchBytes(), crc32c) : undefined;
    const batches = batch
      ? [batch]
      : this.#build(
          accepted.map((at) => encodeOffset(groupId, at, toCommitted(at, nowMs, expireTimestampMs))),
          maxBatchBytes(),
        );
    if (batches === undefined) return Promise.resolve("record-too-large");
    // An optimization: the loop uses `group.groupId`, and not the equal string from the request. `group.groupId` is the same string
    // instance as the key of the offsets map, so the lookups need not compare characters.
    const group = this.#getOrCreate(groupId);
    for (const at of accepted) applyOffset(this, group.groupId, at, toCommitted(at, nowMs, expireTimestampMs), undefined, false);
    if (this.offsets.rewinds?.length) this.history.noteRewinds(this.offsets.rewinds.splice(0), findMember(group, memberId) ?? "other");
    metrics.commits.add(accepted.length);
    const { promise, resolve } = this.#answers.create<typeof results>();
    this.#log.append(batches, () => resolve(results));
    return promise;
  }

  /**
   * Checks whether the client may commit these offsets for the group, and returns the error for the whole request if not. Offsets whose
   * metadata is too long are left out of the check, because they get their own error.
   */
  #findCommitError(group: AnyGroup, request: CommitRequest | TransactionalCommitRequest, kind: CommitKind): GroupError | undefined {
    if (group.kind === "classic") return group.findCommitError(request, request.generation, kind.isTransactional);
    const { offsetMetadataMaxBytes } = this.#options.settings;
    const offsets = request.offsets.filter(({ metadata }) => metadata.length <= offsetMetadataMaxBytes);
    return group.findCommitError(request, kind, offsets);
  }

  // --- transactions ---

  /**
   * Stores offsets that take effect when the producer's transaction commits. Resolves when they are durable, with undefined for each stored
   * offset and an error for each rejected one.
   */
  commitTransactional(request: TransactionalCommitRequest, onApplied?: () => void): Promise<TransactionalCommitResult> {
    const answer = this.#answers.create<TransactionalCommitResult>();
    // `commit` rejects if the log is closed or storage has failed. In both cases this broker unloads the partition of __consumer_offsets,
    // so the client must look for the new coordinator.
    this.#transactional
      .commit(request, answer, onApplied)
      .catch(() => answer.resolve("not-coordinator"))
      .then(() => this.memory.update(request.groupId), this.#options.onBug);
    return answer.promise;
  }

  /** Writes the marker that commits or aborts a transaction in this partition. Rejects with a Trouble if the write fails. */
  writeMarker(marker: TransactionMarker): Promise<MarkerResult> {
    return this.#transactional.writeMarker(marker);
  }

  #findTransactionalError(request: TransactionalCommitRequest): GroupError | undefined {
    if (this.#isClosed()) return "not-coordinator";
    const known = this.#groups.get(request.groupId);
    const { isNewClient, generation } = request;
    if (known === undefined && generation >= 0) return isNewClient ? "group-not-found" : "illegal-generation";
    const errors =
      (known && this.#findCommitError(known, request, { isTransactional: true, isNewClient })) ?? this.memory.admitOffsets(request);
    // A transaction is aborted if any of its offsets is rejected, so the others need not be stored.
    const error = typeof errors === "string" ? errors : errors?.find((each) => each !== undefined);
    if (error === undefined) this.history.noteCommit(request.groupId, known?.getMembership(request.memberId), request.offsets);
    return error === "stale-member-epoch" && !isNewClient ? "illegal-generation" : error;
  }

  // --- reading and deleting ---

  /**
   * Resolves with undefined when all writes until now are durable. The state that the caller has just read may then be sent to a client.
   */
  whenDurable(): Promise<GroupError | undefined> {
    const { promise, resolve } = this.#answers.create<GroupError | undefined>();
    this.#log.whenDurable(() => resolve(undefined));
    return promise;
  }

  /** Checks whether the member may fetch the group's offsets (OffsetFetch v9). Returns the error if not. */
  findFetchError(groupId: string, fetcher: OffsetFetcher | undefined): GroupError | undefined {
    const group = this.#groups.get(groupId);
    return group === undefined || group.kind === "classic" ? undefined : group.findFetchError(fetcher);
  }

  noteTopicsChanged(): void {
    for (const kind of Object.values(this.kinds)) kind.noteTopicsChanged();
  }

  /** Deletes offsets of a group, and resolves when their tombstones are durable. */
  deleteOffsets(groupId: string, partitions: readonly TopicPartition[]): Promise<GroupError | readonly (GroupError | undefined)[]> {
    const group = this.#groups.get(groupId);
    if (group === undefined || group.kind === "share") return Promise.resolve("group-not-found");
    if (group.kind === "classic" && group.state !== "Empty" && !group.usesConsumerProtocol) return Promise.resolve("non-empty-group");
    const results = partitions.map(({ topic }) => (group.isSubscribedTo(topic) ? ("subscribed-to-topic" as const) : undefined));
    const isThere = (at: TopicPartition): boolean => this.offsets.get(groupId, at) !== undefined || this.pending.has(groupId, at);
    const gone = partitions.filter((at, index) => results[index] === undefined && isThere(at));
    return this.#removeOffsets(gone.map((at) => [groupId, at])).then((failure) => failure ?? results);
  }

  deleteGroup(groupId: string, why = "the group was deleted by a client"): Promise<GroupError | undefined> {
    const group = this.#groups.get(groupId);
    if (group === undefined) return Promise.resolve("group-not-found");
    if (group.state !== "Empty") return Promise.resolve("non-empty-group");
    void this.#removeOffsets(Array.from(this.kept.entries(groupId), ([at]) => [groupId, at]));
    const remove = (empty: AnyGroup) => this.#removeGroup(empty, why);
    return group.kind === "share" ? this.kinds.share.deleteGroup(groupId, remove) : remove(group);
  }

  #removeGroup(group: AnyGroup, why: string): Promise<GroupError | undefined> {
    const { groupId } = group;
    const offsets = Array.from(this.offsets.entries(groupId), ([at]) => at);
    for (const at of this.pending.ofGroup(groupId)) if (this.offsets.get(groupId, at) === undefined) offsets.push(at);
    const own = group.kind === "classic" ? [encodeGroupTombstone(groupId)] : group.tombstones();
    const records = [...offsets.map((at) => encodeOffsetTombstone(groupId, at)), ...own];
    return this.#write(records, () => {
      for (const at of offsets) this.#applyOffset(groupId, at, undefined);
      this.#groups.delete(groupId);
      this.memory.update(groupId);
      group.end("unknown-member");
      this.#options.onGroupDeleted?.(groupId);
      this.#options.logger.info("group.deleted", why, { group: groupId, offsets: offsets.length });
    });
  }

  #removeOffsets(gone: readonly (readonly [string, TopicPartition])[]): Promise<GroupError | undefined> {
    if (gone.length === 0) return Promise.resolve(undefined);
    return this.#write(
      gone.map(([groupId, at]) => encodeOffsetTombstone(groupId, at)),
      () => {
        for (const [groupId, at] of gone) this.#applyOffset(groupId, at, undefined);
        for (const groupId of new Set(gone.map(([each]) => each))) this.memory.update(groupId);
      },
    );
  }

  // --- housekeeping ---

  /** Removes expired offsets, and empty groups that have no offsets left. */
  expire(slices = new TimeSlices(this.#options.clock, "the expiry of offsets")): Promise<void> {
    return forEachInSlices(slices, [...this.#groups.values()], (group) => this.#isClosed() || this.#expire(group));
  }

  #expire(group: AnyGroup): void {
    const { groupId } = group;
    // Share groups are skipped. Their acknowledgements are stored in __share_group_state, and do not expire.
    if (this.#groups.get(groupId) !== group || group.kind === "share") return;
    const { settings, metrics, image, findMirror } = this.#options;
    const [nowMs, retentionMs] = [this.#options.clock.earliestWallMs(), settings.offsetsRetentionMs];
    const mirror = findMirror(image(), groupId);
    const isPending = (at: TopicPartition): boolean => {
      if (this.pending.has(groupId, at) || keepsRestoredOffsets(image(), image().getTopic(at.topic)?.topicId ?? "")) return true;
      if (mirror === undefined) return false;
      // A cluster link mirrors this group's offsets, but commits an offset only when it changes. So an offset must not expire while the
      // link still mirrors it. When a topic's consumers move to this cluster, the link commits all the group's offsets for that topic a
      // last time. Retention counts from that commit, because the group may have been empty on this cluster for much longer.
      const { topicId, commitTimestampMs } = this.offsets.get(groupId, at)!;
      return mirror.isFollowed(topicId) || nowMs - commitTimestampMs < retentionMs;
    };
    const context = { nowMs, retentionMs, isPending };
    const { expired, isAll } = findExpiredOffsets(group, this.offsets.ofGroup(groupId), context);
    if (expired.length > 0) {
      metrics.expiredOffsets.add(expired.length);
      const retention = findRetention(this.offsets.get(groupId, expired[0]!)!, retentionMs);
      void this.#removeOffsets(expired.map((at) => [groupId, at]));
      const kept = this.offsets.ofGroup(groupId);
      const lostTopics = [...new Set(expired.map(({ topic }) => topic))].filter((topic) => !kept.has(topic));
      this.history.noteExpired(groupId, expired, lostTopics, retention);
    }
    const isEmpty = group.state === "Empty" && (group.kind !== "classic" || group.pendingJoinCount === 0);
    const isUnused = isAll && isEmpty && !this.pending.hasGroup(groupId);
    if (isUnused) void this.#removeGroup(group, "the group was deleted: it is empty and has no offsets");
  }

  /** Removes the offsets of deleted topics, keeps them for an undeletion, or gives them to the undeleted topic. */
  followDeletions(findFate: FindFate): Promise<void> {
    const isMoving = (topic: string, topicId: string): boolean => findFate(topic, topicId) !== undefined;
    const undecided: [string, TopicPartition][] = [];
    for (const { groupId, at, committed } of this.pending.all()) {
      if (isMoving(at.topic, committed.topicId) && this.offsets.get(groupId, at) === undefined) undecided.push([groupId, at]);
    }
    void this.#removeOffsets(undecided);
    // The offsets of a replaced topic must leave their keys before those of the undeleted topic arrive there.
    const sources = [this.offsets, this.kept].map((store) => ({ store, topics: store.takeTopics(isMoving) }));
    const groupIds = new Set(sources.flatMap(({ store, topics }) => (topics.length === 0 ? [] : [...store.groupIds()])));
    const move = (groupId: string): void => {
      const changes = sources.flatMap(({ store, topics }) => planMoves(store.ofGroup(groupId), topics, findFate, this.wallMs()));
      if (changes.length > 0) this.#moveOffsets(groupId, changes);
    };
    return inStretches(this.#options.clock, groupIds, move, () => this.#isClosed());
  }

  #moveOffsets(groupId: string, planned: readonly OffsetChange[]): void {
    // A share group has no committed offsets. One may have taken the id of a group that had only kept offsets.
    const changes = planned.filter(([, committed]) => committed === undefined || this.#groups.get(groupId)?.kind !== "share");
    const records = changes.map(([at, committed]) =>
      committed ? encodeOffset(groupId, at, committed) : encodeOffsetTombstone(groupId, at),
    );
    void this.#write(records, () => {
      for (const [at, committed] of changes) this.#applyOffset(groupId, at, committed);
      this.memory.update(groupId);
    });
    const group = this.#groups.get(groupId);
    if (group?.kind !== "classic" && group?.kind !== "consumer") return;
    if (!changes.some(([{ topic }, committed]) => committed && !isKeptTopic(topic) && group.isSubscribedTo(topic))) return;
    // A member may have a position in another topic that had the name meanwhile, and would commit it over the restored offset. So the
    // members are removed. Their commits fail until they have joined again, and then they fetch the restored offsets.
    const members: { readonly memberId: string }[] = [...(group.kind === "classic" ? group.roster.all() : group.members())];
    const leaving = members.map(({ memberId }) => ({ memberId, groupInstanceId: undefined, reason: "a topic was undeleted" }));
    if (leaving.length > 0) void this.leave(groupId, leaving);
  }

  /** Unloads this partition of __consumer_offsets. Waiting and later requests get the error "not-coordinator". */
  close(): void {
    if (this.#state === "closed") return;
    this.#state = "closed";
    this.#log.close();
    this.memory.close();
    for (const group of this.#groups.values()) group.end("not-coordinator");
    for (const kind of Object.values(this.kinds)) kind.close();
    for (const deadline of this.#storeDeadlines) deadline.cancel();
    this.#answers.close();
  }

  // --- appends ---

  /**
   * Calls `apply` to change the state in memory, and appends the records in the same synchronous step, so that memory and log have the
   * changes in the same order. Resolves with undefined when the records are durable, or with an error.
   */
  #write(records: readonly GroupRecord[], apply: () => void): Promise<GroupError | undefined> {
    const { promise, resolve } = this.#answers.create<GroupError | undefined>();
    const failure = this.#append(records, () => resolve(undefined), apply);
    if (failure !== undefined) resolve(failure);
    return promise;
  }

  #append(records: readonly GroupRecord[], done: () => void, apply?: () => void): GroupError | undefined {
    const batches = this.#build(records);
    if (batches === undefined) return "record-too-large";
    apply?.();
    for (const { key, value } of records) {
      const groupId = readGroupKey(key);
      if (groupId === undefined) continue;
      this.#stored.note(groupId, value);
      this.#shareStored(groupId);
      if (this.#groups.has(groupId)) this.memory.update(groupId);
    }
    this.#log.append(batches, done);
    return undefined;
  }

  #build(records: readonly GroupRecord[], maxSingleBytes = this.#options.maxGroupBytes()) {
    return buildBatches(records, this.wallMs(), this.#options.maxBatchBytes(), this.#options.crc32c, maxSingleBytes);
  }

  // --- the GroupHost interface, which classic groups call ---

  /**
   * Returns how long an empty group waits for more members before its first rebalance. If a cluster link has just moved the group to this
   * cluster, the delay is at most HELD_JOIN_MS. Until the move, each JoinGroup was held for HELD_JOIN_MS and then rejected. So all members
   * retry within that time.
   */
  getInitialDelayMs({ groupId, generation }: GroupView): number {
    const { settings, image, findMirror } = this.#options;
    const hasJustMoved = generation === 0 && findMirror(image(), groupId)?.hasMoved === true;
    return hasJustMoved ? Math.min(settings.initialRebalanceDelayMs, HELD_JOIN_MS) : settings.initialRebalanceDelayMs;
  }

  get maxSize(): number {
    return this.#options.settings.maxSize;
  }

  /** Returns the wall-clock time for the timestamps of records and offset commits. */
  wallMs(): number {
    return this.#options.clock.latestWallMs();
  }

  newUuid(): string {
    const hex = Buffer.from(randomUuidBytes(this.#options.random)).toString("hex");
    return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-${hex.slice(12, 16)}-${hex.slice(16, 20)}-${hex.slice(20)}`;
  }

  store(group: GroupView, assignments: ReadonlyMap<string, Uint8Array>, done: (failure: GroupError | undefined) => void): void {
    let isDone = false;
    const finish = (outcome: GroupError | undefined): void => {
      if (isDone) return;
      isDone = true;
      deadline.cancel();
      this.#storeDeadlines.delete(deadline);
      done(outcome);
    };
    const deadline = this.timers.create(() => finish("not-available"));
    deadline.start(this.#options.settings.commitTimeoutMs);
    this.#storeDeadlines.add(deadline);
    const record = encodeGroup(group, assignments);
    const failure = this.#append([record], () => finish(undefined));
    if (failure === undefined) return;
    this.#options.logger.error("group.not-stored", "the state of the group is too large for one batch; it was not written", {
      group: group.groupId,
      members: group.roster.size,
      sizeBytes: record.value?.length,
      maxBatchBytes: this.#options.maxGroupBytes(),
    });
    finish(failure);
  }

  onRebalanceStarted({ groupId, generation, roster }: GroupView, reason: string): void {
    const { logger, metrics } = this.#options;
    metrics.rebalances.add(1);
    logger.debug("group.rebalancing", `the group is rebalancing: ${reason}`, { group: groupId, generation, members: roster.size });
  }

  onRebalanceJoined({ groupId, generation, protocolName, roster }: GroupView): void {
    const message = "all group members have joined; waiting for the leader's assignment";
    this.#options.logger.debug("group.joined", message, { group: groupId, generation, protocolName, members: roster.size });
  }

  onRebalanceCompleted({ groupId, generation, protocolName, roster }: GroupView): void {
    this.#options.metrics.completedRebalances.add(1);
    this.#options.logger.info("group.rebalanced", REBALANCED, { group: groupId, generation, protocolName, members: roster.size });
  }

  onPendingExpired({ groupId }: GroupView): void {
    this.memory.update(groupId);
  }

  onMembersExpired({ groupId, generation }: GroupView, memberIds: readonly string[], why: string): void {
    this.memory.update(groupId);
    const { logger, metrics } = this.#options;
    metrics.expiredMembers.add(memberIds.length);
    const message = `a group member was removed: it ${why}`;
    for (const member of memberIds) logger.info("group.member-expired", message, { group: groupId, member, generation });
  }
}
