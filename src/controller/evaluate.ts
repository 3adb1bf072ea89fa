/**
 * The controller's logic for accepting or rejecting a requested metadata change. Each change is checked against a mutable copy of the
 * metadata (a draft), and its resulting records are applied to that copy. The code is deterministic: the same draft, change, absent brokers
 * and loads give the same records. Nothing here awaits, so all changes of one log entry are decided against a consistent state.
 */

import { assert } from "../base/assert.ts";
import { isInternalTopicName, SCHEMAS_TOPIC } from "../config/topics/topic-names.ts";
import { getHomeZone } from "../metadata/balance/home-zone.ts";
import { PINS } from "../metadata/balance/pins.ts";
import { hasLeft, isServing } from "../metadata/broker-status.ts";
import type { ConfigChange, ConfigOutcome, FeatureOutcome, FeatureUpdate, LogStart } from "../metadata/cluster-metadata.ts";
import { type BrokerState, findForkLimit, type PartitionState } from "../metadata/entities.ts";
import type { ImageDraft } from "../metadata/image-draft.ts";
import { isEmptyWalNoted } from "../metadata/maps/broker-notes.ts";
import { endedEpochNote } from "../metadata/maps/ended-epochs.ts";
import { FAILURES } from "../metadata/maps/event-maps.ts";
import { topicIdOf } from "../metadata/maps/partition-key.ts";
import { inheritPause } from "../metadata/maps/paused-retention.ts";
import { TABLE_HOLDS } from "../metadata/maps/table-holds.ts";
import { findPartitionExcess, isTenantObstructed } from "../metadata/maps/tenant-rules.ts";
import { forgetHistories, inheritHistory, noteGrowth, noteUndeletion, REPLACED } from "../metadata/maps/topic-history.ts";
import { FORMER_WAL_PLACES } from "../metadata/maps/wal-places.ts";
import type { CommittedRangeRecord, Placement, ReplacementRecord } from "../metadata/record-parts.ts";
import type { MetadataRecord } from "../metadata/records.ts";
import { isRegistryTopic } from "../metadata/registry-notes.ts";
import { ASSIGNMENTS, assignmentRecords } from "../metadata/replica-assignments.ts";
import { describeRestoring, findRestoreMark, isRestoring } from "../metadata/topics/restoring-topics.ts";
import { touchesUncleaned } from "../metadata/uncleaned.ts";
import { findKeptTable, keepTable, passTableOn } from "../metadata/undelete/kept-tables.ts";
import { STOPPED_WRITES } from "../metadata/undelete/stopped-writes.ts";
import type { CommitRange, RangeCompaction, Replacement } from "../storage/ports.ts";
import { mayBalance, notePin, pinOwn, setMark } from "./balance-rules.ts";
import {
  type Change,
  type ChangeOutcome,
  type HandedPartition,
  type LeaveReason,
  refused,
  type TopicOutcomeKind,
  type UncleanedRelease,
} from "./changes.ts";
import { findForkError, TABLE_NAME_TAKEN } from "./fork-check.ts";
import { editLinks, forgetLinkedTopic, noteLostWal, raiseFirstLeaderEpochs, restoreLinkedTopic } from "./links/link-rules.ts";
import { pageIn, pageOut, refuseUsedKey } from "./page-rules.ts";
import { type IsAbsent, type Loads, PartitionPlacer } from "./placement/placement.ts";
import { type DraftEditor, tryRaiseFormat } from "./registration.ts";
import { forgetBroker, noteSweep, removeWal } from "./removal-rules.ts";
import { forgetEpochs, raiseCount } from "./settling-rules.ts";
import { closeSuspicion, findHeldReplica, retireWal, setSide, suspect } from "./takeover-rules.ts";
import { findStopError, noteFirstRetention, noteRecreation, noteRetention, removeHidden, toDeletionRecord } from "./undelete-rules.ts";

/** The most partitions that one topic may have. A CreateTopics or CreatePartitions request that asks for more is rejected. */
export const MAX_PARTITIONS_PER_TOPIC = 100_000;
/**
 * The most offset ranges that one uploaded object may hold. An upload is recorded atomically, in a single metadata record. This limit keeps
 * that record below about 16 MB.
 */
export const MAX_RANGES_PER_OBJECT = 200_000;

export class Evaluation implements DraftEditor {
  readonly draft: ImageDraft;
  readonly records: MetadataRecord[] = [];
  readonly #placer: PartitionPlacer;

  constructor(draft: ImageDraft, allowSeveralBrokers: boolean, isAbsent: IsAbsent, loads?: Loads) {
    this.draft = draft;
    this.#placer = new PartitionPlacer(draft, allowSeveralBrokers, isAbsent, loads);
  }

  add(record: MetadataRecord): void {
    this.draft.apply(record);
    this.records.push(record);
  }

  /**
   * Decides the metadata changes that the broker `asker` has sent in one request, and returns their outcomes in the same order. If the
   * broker also asks to leave the cluster, that is decided last. Otherwise the remaining changes could give it partitions after it has
   * left.
   */
  evaluateAll(changes: readonly Change[], asker: BrokerState): readonly ChangeOutcome[] {
    const outcomes = changes.map((change) => (change.kind === "leave" ? undefined : this.#evaluate(change, asker)));
    return changes.map((change, index) => outcomes[index] ?? this.#evaluate(change, asker));
  }

  #evaluate(change: Change, asker: BrokerState): ChangeOutcome {
    switch (change.kind) {
      case "create-topic":
        return this.#createTopic(change, asker);
      case "delete-topic": {
        const stopError = findStopError(this, change.topicId, change.stopMark);
        if (stopError !== undefined) return refused("topic-not-stopped", stopError);
        // A topic that is still being restored from a backup is deleted permanently, so that nobody can undelete an incomplete topic.
        return this.#deleteTopic(change.topicId, isRestoring(this.draft.getTopic(change.topicId)) ? undefined : change.hiddenAtMs);
      }
      case "remove-hidden":
        return removeHidden(this, change.topicIds);
      case "note-retentions":
        for (const note of change.notes) noteRetention(this, note);
        return { kind: "done" };
      case "create-partitions":
        return this.#createPartitions(change, asker);
      case "commit-object":
        return this.#commitObject(change, asker);
      case "replace-ranges":
        return this.#replaceRanges(change, asker);
      case "release-uncleaned":
        for (const release of change.releases) this.#releaseUncleaned(release);
        return { kind: "done" };
      case "page-out":
      case "page-replaced":
        return pageOut(this, change, asker);
      case "page-in":
        return pageIn(this, change);
      case "settle":
        return raiseCount(this, asker, change.count);
      case "forget-epochs":
        return forgetEpochs(this, change.swept);
      case "write-off-object":
        return refuseUsedKey(this, change.objectKey) ?? this.#writeOff(change, asker);
      case "remove-objects":
        return this.#removeObjects(change.objectKeys);
      case "advance-log-starts":
        return { kind: "ranges", accepted: change.starts.map((start) => this.#advanceLogStart(start, asker)) };
      case "alter-configs":
        return { kind: "config", outcome: this.#alterConfigs(change.change) };
      case "update-features":
        return { kind: "config", outcome: this.#updateFeatures(change.updates) };
      case "raise-format":
        return { kind: "config", outcome: tryRaiseFormat(this, change.level) ? "done" : "old-release" };
      case "take-producer-ids": {
        const firstId = this.draft.counters.nextProducerId;
        this.add({ type: "producer-id-block", firstId, count: change.count, nodeId: asker.nodeId });
        return { kind: "producer-ids", firstId, count: change.count };
      }
      case "edit-links":
        return this.#editLinks(change, asker);
      case "open-wal":
        return this.#openWal(change, asker);
      case "hand-over":
        return { kind: "ranges", accepted: change.partitions.map((partition) => this.#handOver(partition, change, asker)) };
      case "pin":
        return pinOwn(this, change, asker.walId);
      case "mark":
        return setMark(this, change);
      case "abandon-wal":
        return this.#abandonWal(change.walId, asker);
      case "set-side":
        return setSide(this, change.side, asker);
      case "suspect": {
        const { nodeId, brokerEpoch, reachedCount } = change;
        return suspect(this, { nodeId, brokerEpoch, reachedCount, senderNodeId: asker.nodeId });
      }
      case "alive":
        return closeSuspicion(this, asker);
      case "adopt":
        return this.#adopt(change.nodeId, asker);
      case "note-sweep":
        return noteSweep(this, change.walId, change.note);
      case "remove-wal":
        return removeWal(this, change.walId);
      case "leave":
        return this.#leave(change.reason, asker);
      case "remove-broker":
        return this.#removeBroker(change.nodeId);
    }
  }

  /**
   * Creates a topic. `isResync` says that it replaces a topic that has diverged from its source in another cluster. The partition quota is
   * then not checked, because the replacement must not fail halfway.
   */
  #createTopic(
    { topicId, topic, retention }: Extract<Change, { kind: "create-topic" }>,
    asker: BrokerState,
    isResync = false,
  ): ChangeOutcome {
    const { name, partitionCount, replicationFactor, configs, fork } = topic;
    const source = fork && this.draft.getTopic(fork.sourceTopicId);
    // A restore from a backup first fills a topic that clients cannot use. Its last step clones that topic under the same name, and the
    // clone replaces it.
    const restored = isRestoring(source) ? source : undefined;
    if (restored !== undefined && restored.name !== name) return topicOutcome("invalid-fork", describeRestoring(restored.name));
    const holder = restored === undefined ? this.draft.getTopicByName(name) : undefined;
    const replaced = holder && fork?.replaced;
    if (holder !== undefined && (holder.topicId !== replaced?.topicId || isRegistryTopic(holder))) return topicOutcome("exists");
    if (this.draft.getTopicOrHidden(topicId) !== undefined) return refused("topic-id-taken", `topic id ${topicId} is taken`);
    if (partitionCount < 1) return topicOutcome("invalid-partitions", "Number of partitions was set to an invalid non-positive value.");
    if (partitionCount > MAX_PARTITIONS_PER_TOPIC) return tooManyPartitions(partitionCount);
    const addedCount = partitionCount - (holder?.partitionCount ?? 0);
    const excess = isResync || restored !== undefined ? undefined : findPartitionExcess(this.draft, name, addedCount);
    if (excess !== undefined) return topicOutcome("limit-exceeded", excess);
    const stopError = replaced && findStopError(this, replaced.topicId, replaced.stopMark);
    const forkError = stopError ?? (fork && findForkError(this.draft, fork, partitionCount));
    if (forkError !== undefined) return topicOutcome("invalid-fork", forkError);
    const isLiving = (id: string): boolean => id !== replaced?.topicId && this.draft.getTopic(id) !== undefined;
    const planTable = () => (fork?.takesTable ? passTableOn(this.draft, fork.sourceTopicId, { topicId, name, configs }, isLiving) : []);
    if (planTable() === "name-taken") return topicOutcome("invalid-fork", TABLE_NAME_TAKEN);
    if (replaced !== undefined) {
      this.#deleteTopic(replaced.topicId, replaced.hiddenAtMs);
      this.add(REPLACED.record(replaced.topicId, true));
    }
    const ofTable = planTable();
    assert(ofTable !== "name-taken", "a deletion takes no table name");
    if (restored !== undefined) this.#deleteTopic(restored.topicId, 0);
    const isInternal = isInternalTopicName(name);
    const placements = this.#place(partitionCount, asker, getHomeZone(topic), topic.owners);
    this.add({ type: "topic-created", topicId, name, replicationFactor: Math.max(1, replicationFactor), isInternal, configs, placements });
    for (const record of assignmentRecords(topicId, 0, topic.assignments ?? [])) this.add(record);
    if (fork !== undefined) {
      const { sourceTopicId, endOffsets, isUncleaned = false } = fork;
      this.add({ type: isUncleaned ? "topic-restored" : "topic-forked", topicId, sourceTopicId, endOffsets });
      restoreLinkedTopic(this, topicId, name, fork);
      for (const record of ofTable) this.add(record);
      for (const record of inheritHistory(this.draft, this.draft.getTopicOrHidden(sourceTopicId)!, topicId)) this.add(record);
      if (fork.hiddenSource !== undefined) for (const record of inheritPause(this.draft, sourceTopicId, topicId)) this.add(record);
      if (fork.takesOffsets) this.add(noteUndeletion(this.draft, sourceTopicId, topicId));
      if (fork.hiddenSource === "removed" && findKeptTable(this.draft, sourceTopicId) === undefined) removeHidden(this, [sourceTopicId]);
    }
    if (restored !== undefined) removeHidden(this, [restored.topicId]);
    const leaderEpoch = findRestoreMark(topic)?.leaderEpoch;
    if (leaderEpoch !== undefined) {
      for (const [partition, { ownerNodeId: nodeId, ownerWalId: walId }] of [...this.draft.getTopic(topicId)!.partitions.entries()])
        this.add({ type: "partition-owner", topicId, partition, nodeId, walId, leaderEpoch });
    }
    noteFirstRetention(this, topicId, retention);
    if (topic.isAutomatic) noteRecreation(this, topicId, name);
    return topicOutcome("done");
  }

  #editLinks({ edit, retention }: Extract<Change, { kind: "edit-links" }>, asker: BrokerState): ChangeOutcome {
    return editLinks(this, edit, {
      nodeId: asker.nodeId,
      create: (topicId, topic) =>
        this.#createTopic({ kind: "create-topic", topicId, topic, retention }, asker, edit.op === "finish-resync"),
      delete: (topicId) => this.#deleteTopic(topicId, undefined),
    });
  }

  #deleteTopic(topicId: string, hiddenAtMs: number | undefined): ChangeOutcome {
    const topic = this.draft.getTopic(topicId);
    if (topic === undefined) return topicOutcome("unknown-topic");
    if (isRegistryTopic(topic)) return adoptedMeanwhile();
    const deletion = toDeletionRecord(this, topic, hiddenAtMs);
    for (const record of [deletion, ...(deletion.type === "topic-hidden" ? keepTable(this.draft, topicId) : [])]) this.add(record);
    const pins = PINS.listRemovals(this.draft, (resource) => topicIdOf(resource) === topicId);
    // This removes the stored replica assignments of every deleted topic, not only of the one being deleted now. Old logs have such
    // assignments left over.
    const isOrphan = (resource: string): boolean => this.draft.getTopic(topicIdOf(resource)) === undefined;
    const lists = ASSIGNMENTS.listRemovals(this.draft, isOrphan);
    for (const record of [...pins, ...lists, ...TABLE_HOLDS.listRemovals(this.draft, isOrphan)]) this.add(record);
    for (const record of forgetHistories(this.draft)) this.add(record);
    STOPPED_WRITES.remove(this, topicId);
    forgetLinkedTopic(this, topicId, topic.name);
    return topicOutcome("done");
  }

  #createPartitions({ growth }: Extract<Change, { kind: "create-partitions" }>, asker: BrokerState): ChangeOutcome {
    const { topicId, totalCount, owners, assignments } = growth;
    const topic = this.draft.getTopic(topicId);
    if (topic === undefined) return topicOutcome("unknown-topic");
    if (isRegistryTopic(topic)) return adoptedMeanwhile();
    const added = totalCount - topic.partitionCount;
    if (added <= 0) {
      const message = `The topic ${topic.name} currently has ${topic.partitionCount} partition(s); ${totalCount} would not be an increase.`;
      return topicOutcome("invalid-partitions", message);
    }
    if (totalCount > MAX_PARTITIONS_PER_TOPIC) return tooManyPartitions(totalCount);
    const excess = findPartitionExcess(this.draft, topic.name, added);
    if (excess !== undefined) return topicOutcome("limit-exceeded", excess);
    for (const record of noteGrowth(topic, totalCount)) this.add(record);
    this.add({ type: "partitions-added", topicId, placements: this.#place(added, asker, getHomeZone(topic), owners, topicId) });
    raiseFirstLeaderEpochs(this, topicId, totalCount - added);
    // The topic may have gained partitions since the sender chose the replica assignments. The assignments are ignored unless there is
    // exactly one for each partition that is added now.
    const lists = assignments?.length === added ? assignments : [];
    for (const record of assignmentRecords(topicId, totalCount - added, lists)) this.add(record);
    return topicOutcome("done");
  }

  #place(count: number, asker: BrokerState, zone: string | undefined, owners?: readonly number[], topicId?: string): readonly Placement[] {
    const placements = this.#placer.place(count, asker, zone, owners, topicId);
    for (const { nodeId, walId } of placements) this.#assertMayOwn(nodeId, walId);
    return placements;
  }

  /** Asserts that a partition's new leader is in the cluster and uses this WAL. Otherwise the partition would be offline from the start. */
  #assertMayOwn(nodeId: number, walId: string): void {
    const owner = this.draft.getBroker(nodeId);
    assert(owner !== undefined && !hasLeft(owner), `broker ${nodeId} is given a partition, but is not in the cluster`);
    assert(owner.walId === walId, `broker ${nodeId} is given a partition for WAL ${walId}, but has WAL ${owner.walId}`);
  }

  /**
   * Gives a partition a new leader and the next leader epoch. If the epoch goes from 5 to 6, the old leader's uploads under 5 are ignored.
   */
  #changeOwner(topicId: string, index: number, nodeId: number, walId: string): void {
    const read = (): PartitionState => this.draft.getTopic(topicId)!.partitions[index]!;
    const before = read();
    this.#assertMayOwn(nodeId, walId);
    assert(walId !== before.ownerWalId, `${topicId}-${index} is moved to WAL ${walId}, on which it depends already`);
    this.add({ type: "partition-owner", topicId, partition: index, nodeId, walId, leaderEpoch: before.leaderEpoch + 1 });
    notePin(this, topicId, index, undefined);
    const after = read();
    assert(
      after.leaderEpoch > before.leaderEpoch,
      `the new owner of ${topicId}-${index} has leader epoch ${after.leaderEpoch} after ${before.leaderEpoch}`,
    );
    assert(after.committedEndOffset === before.committedEndOffset, `a change of owner moved the committed end of ${topicId}-${index}`);
  }

  /**
   * Records an uploaded object in the metadata, and decides for each of its offset ranges whether the range becomes part of its partition.
   * For example, a partition has leader epoch 5 and uses the sender's WAL, and its uploaded records end at offset 100:
   * - A range from offset 100 with epoch 5 is accepted.
   * - A range with epoch 4 is not accepted, because the partition has moved since. The same holds if the topic is deleted. The object's
   *   other ranges are not affected.
   * - A range from offset 90 or 110 with epoch 5 would overlap the log or leave a gap in it. The whole object is then rejected.
   */
  #commitObject(change: Extract<Change, { kind: "commit-object" }>, asker: BrokerState): ChangeOutcome {
    const { objectKey, sizeBytes, walId, ranges } = change;
    if (ranges.length > MAX_RANGES_PER_OBJECT) return refused("commit-too-large", `${objectKey} has ${ranges.length} ranges`);
    if (asker.walId !== walId) return refused("commit-foreign-wal", `broker ${asker.nodeId} has WAL ${asker.walId}, not ${walId}`);
    const known = this.draft.getObject(objectKey);
    if (known !== undefined) {
      if (known.object.sizeBytes !== sizeBytes)
        return refused("commit-object-known", `${objectKey} is in the log with another size or written off`);
      return { kind: "ranges", accepted: ranges.map((range) => this.#isCommitted(objectKey, range)) };
    }
    const used = refuseUsedKey(this, objectKey);
    if (used !== undefined) return used;
    const position = this.draft.getWal(walId)!.committed;
    // The metadata stores the position up to which each WAL is uploaded. That position is not advanced while a failover recovers the WAL. A
    // retry of the failover may read a shorter replica of the WAL, and the position must not lie beyond that replica's end.
    const walCommitted = this.draft.takeovers.remoteWals.get(walId)?.attempt === undefined ? change.walCommitted : position;
    if (walCommitted.lsn < position.lsn)
      return refused("commit-below-wal", `LSN ${walCommitted.lsn} of WAL ${walId} after ${position.lsn}`);
    const accepted: boolean[] = [];
    const records: CommittedRangeRecord[] = [];
    /**
     * Each partition's end offset, including the offset ranges accepted so far from the object that is being committed. One object may hold
     * several ranges of the same partition.
     */
    const ends = new Map<PartitionState, number>();
    for (const range of ranges) {
      const { topicId, partition: index } = range.stream;
      const partition = this.draft.getTopic(topicId)?.partitions[index];
      const isOwned = partition !== undefined && partition.leaderEpoch === range.leaderEpoch && partition.ownerWalId === walId;
      accepted.push(isOwned);
      if (!isOwned) continue;
      const end = ends.get(partition) ?? partition.committedEndOffset;
      if (range.baseOffset !== end || range.endOffset <= end) {
        return refused(
          "commit-base-mismatch",
          `${objectKey}: [${range.baseOffset}, ${range.endOffset}) of ${topicId}-${index}, committed up to ${end}`,
        );
      }
      ends.set(partition, range.endOffset);
      const { leaderEpoch, baseOffset, endOffset, maxTimestampMs, sizeBytes, hasCheckpoint } = range;
      records.push({ topicId, partition: index, leaderEpoch, baseOffset, endOffset, maxTimestampMs, sizeBytes, hasCheckpoint });
    }
    this.add({ type: "object-committed", objectKey, sizeBytes, nodeId: asker.nodeId, walId, walCommitted, ranges: records });
    return { kind: "ranges", accepted };
  }

  /**
   * Records a new object that merging or log compaction has written, and points the rewritten offset ranges at it. The leader and its epoch
   * are not checked, because the records were already part of the log. Each partition is decided separately. So if retention, a topic's
   * deletion or another rewrite has changed one partition meanwhile, the data of the others is still accepted.
   */
  #replaceRanges(change: Extract<Change, { kind: "replace-ranges" }>, { nodeId, walId }: BrokerState): ChangeOutcome {
    const { objectKey, sizeBytes, replacedAtMs, replacements, cleaning: compaction } = change;
    const used = refuseUsedKey(this, objectKey);
    if (used !== undefined) return used;
    const judged = replacements.map((replacement) =>
      this.#mayCompact(replacement, compaction) ? this.#judgeReplacement(replacement) : undefined,
    );
    const records = judged.filter((record) => record !== undefined);
    for (const record of records) this.#keepUncleaned(record, compaction !== undefined, replacedAtMs);
    if (records.length === 0) this.add({ type: "object-written-off", objectKey, nodeId, walId });
    else this.add({ type: "ranges-replaced", objectKey, sizeBytes, nodeId, walId, replacedAtMs, replacements: records });
    const [compacted] = records;
    if (compacted !== undefined && compaction !== undefined) this.#noteCompacted(compacted, compaction);
    return { kind: "ranges", accepted: judged.map((record) => record !== undefined) };
  }

  #keepUncleaned({ topicId, partition, baseOffset, endOffset }: ReplacementRecord, isCompaction: boolean, replacedAtMs: number): void {
    if (endOffset === baseOffset) return;
    const isStep = isCompaction || touchesUncleaned(this.draft.getTopic(topicId)!.partitions[partition]!, baseOffset);
    if (isStep) this.add({ type: "uncleaned-kept", topicId, partition, baseOffset, endOffset, replacedAtMs });
  }

  #releaseUncleaned(release: UncleanedRelease): void {
    const oldest = this.draft.getTopic(release.topicId)?.partitions[release.partition]?.uncleaned?.[0];
    if (oldest !== undefined && oldest.slot <= release.lastSlot) this.add({ type: "uncleaned-released", ...release });
  }

  #noteCompacted({ topicId, partition }: ReplacementRecord, { endOffset, forkLimit }: RangeCompaction): void {
    const { compactedEndOffset = 0 } = this.draft.getTopic(topicId)!.partitions[partition]!;
    // The offset up to which the partition is compacted must never go down. The metadata may already have a higher one, from a compaction
    // that a former leader has finished meanwhile.
    if (endOffset !== undefined && endOffset > compactedEndOffset) this.add({ type: "partition-cleaned", topicId, partition, endOffset });
    const known = findForkLimit(this.draft.getTopic(topicId)!.partitions[partition]!);
    if (forkLimit > known) this.add({ type: "fork-limit", topicId, partition, offset: forkLimit });
  }

  /**
   * Returns whether the result of a log compaction may replace the partition's records. It may not if `cleanup.policy` has changed since
   * the compaction began, because an operator may just have turned compaction off to save the records.
   */
  #mayCompact({ stream }: Replacement, compaction: RangeCompaction | undefined): boolean {
    return compaction === undefined || this.draft.getTopic(stream.topicId)?.configs.get("cleanup.policy") === compaction.policy;
  }

  /**
   * Validates the result of merging or log compaction for one offset range of a partition. Returns the metadata record that points the
   * range at the new object, or undefined if the range has changed since it was read. The new object may also hold a copy of the
   * partition's producer state. That copy is ignored if the partition has newer state by now.
   */
  #judgeReplacement(replacement: Replacement): ReplacementRecord | undefined {
    const { stream, baseOffset, endOffset, maxTimestampMs, sizeBytes, objectKeys, checkpointKey } = replacement;
    const { topicId, partition: index } = stream;
    const partition = this.draft.getTopic(topicId)?.partitions[index];
    if (partition === undefined) return undefined;
    const hasCheckpoint = checkpointKey !== undefined && partition.checkpoint?.object.key === checkpointKey;
    if (endOffset > baseOffset) {
      const ranges = partition.ranges.findExactly(baseOffset, endOffset);
      const isUnchanged = ranges?.length === objectKeys.length && ranges.every(({ object }, at) => object.key === objectKeys[at]);
      if (!isUnchanged) return undefined;
      if (ranges.some(({ object }) => object.page !== undefined)) return undefined;
    } else if (!hasCheckpoint) return undefined;
    return { topicId, partition: index, baseOffset, endOffset, maxTimestampMs, sizeBytes, hasCheckpoint };
  }

  #isCommitted(objectKey: string, range: CommitRange): boolean {
    const found = this.draft.getTopic(range.stream.topicId)?.partitions[range.stream.partition]?.ranges.find(range.baseOffset);
    return found?.object.key === objectKey && found.baseOffset === range.baseOffset;
  }

  #advanceLogStart({ topicId, partition: index, leaderEpoch, offset, releaseBelow }: LogStart, asker: BrokerState): boolean {
    const partition = this.draft.getTopic(topicId)?.partitions[index];
    if (partition === undefined || partition.leaderEpoch !== leaderEpoch || partition.ownerNodeId !== asker.nodeId) return false;
    if (offset > partition.logStartOffset) this.add({ type: "log-start-offset", topicId, partition: index, offset });
    const now = this.draft.getTopic(topicId)!.partitions[index]!;
    const releasable = Math.min(releaseBelow, now.logStartOffset);
    const first = now.ranges.find(0);
    if (first !== undefined && first.endOffset <= releasable) {
      this.add({ type: "ranges-released", topicId, partition: index, offset: releasable });
    }
    return true;
  }

  #alterConfigs({ resource, sets }: ConfigChange): ConfigOutcome {
    const isTopic = resource.kind === "topic";
    const topic = isTopic ? this.draft.getTopic(resource.topicId) : undefined;
    if (isTopic && topic === undefined) return "unknown-topic";
    const configs = isTopic ? topic?.configs : this.draft.getConfigs(resource.type, resource.name);
    if (sets.some(({ name, expected }) => configs?.get(name) !== expected)) return "conflict";
    // The built-in schema registry can take over an existing `_schemas` topic only if the topic has exactly one partition. The requesting
    // broker has checked that, but partitions may have been added since.
    if (topic?.name === SCHEMAS_TOPIC && topic.partitionCount > 1) {
      if (isRegistryTopic({ name: topic.name, configs: new Map(sets.map(({ name, value }) => [name, value ?? ""])) })) return "conflict";
    }
    // A new tenant is rejected if its name prefix, such as `shop.`, conflicts with an existing topic, group or principal. The controller's
    // response says only "conflict". The requesting broker then retries, and finds the exact cause in its own copy of the metadata.
    if (isTenantObstructed(this.draft, { resource, sets })) return "conflict";
    for (const { name, expected, value } of sets) {
      if (value === expected) continue;
      if (isTopic) this.add({ type: "topic-config", topicId: resource.topicId, name, value });
      else this.add({ type: "config", resourceType: resource.type, resourceName: resource.name, name, value });
    }
    return "done";
  }

  #updateFeatures(updates: readonly FeatureUpdate[]): FeatureOutcome {
    if (updates.some(({ name, expected }) => (this.draft.getFeature(name) ?? 0) !== expected)) return "conflict";
    for (const { name, level } of updates) {
      if (level !== (this.draft.getFeature(name) ?? 0)) this.add({ type: "feature-level", name, level });
    }
    return "done";
  }

  #writeOff({ objectKey, walId }: Extract<Change, { kind: "write-off-object" }>, { nodeId }: BrokerState): ChangeOutcome {
    this.add({ type: "object-written-off", objectKey, nodeId, walId });
    return { kind: "done" };
  }

  /**
   * Makes the metadata forget objects that garbage collection has deleted from the bucket. Objects that are still referenced are skipped.
   * So are metadata pages (S3 objects that list other objects), whose lists must first be loaded into the metadata.
   */
  #removeObjects(keys: readonly string[]): ChangeOutcome {
    const objectKeys = keys.filter((key) => {
      const state = this.draft.getObject(key);
      return state?.references === 0 && state.object.page === undefined;
    });
    if (objectKeys.length > 0) this.add({ type: "objects-removed", objectKeys });
    return { kind: "done" };
  }

  #openWal({ walId, walEpoch, sealedLsn }: Extract<Change, { kind: "open-wal" }>, asker: BrokerState): ChangeOutcome {
    const wal = this.draft.getWal(walId);
    if (wal === undefined || asker.walId !== walId)
      return refused("wal-not-registered", `broker ${asker.nodeId} has WAL ${asker.walId}, not ${walId}`);
    if (walEpoch <= wal.walEpoch) return refused("wal-epoch-stale", `epoch ${walEpoch} of WAL ${walId} after ${wal.walEpoch}`);
    if (sealedLsn < wal.committed.lsn) {
      return refused("wal-behind-log", `WAL ${walId} ends at LSN ${sealedLsn}, and the log has committed it up to ${wal.committed.lsn}`);
    }
    this.add({ type: "wal-opened", walId, nodeId: asker.nodeId, walEpoch, sealedLsn });
    return { kind: "done" };
  }

  /**
   * Reassigns a partition, but only if all its records are uploaded and listed in the metadata. For example, the request of a leader whose
   * log ends at offset 120 is rejected while the metadata lists only the records below 100. So the new leader needs nothing from the old
   * leader's WAL, and continues at 120 under the next leader epoch.
   */
  #handOver(handed: HandedPartition, { toNodeId, cause }: Extract<Change, { kind: "hand-over" }>, asker: BrokerState): boolean {
    const { topicId, partition: index, leaderEpoch, endOffset } = handed;
    const partition = this.draft.getTopic(topicId)?.partitions[index];
    if (partition === undefined || partition.leaderEpoch !== leaderEpoch || partition.ownerWalId !== asker.walId) return false;
    if (partition.committedEndOffset !== endOffset) return false;
    assert(partition.ownerNodeId === asker.nodeId, `broker ${asker.nodeId} hands over a partition of broker ${partition.ownerNodeId}`);
    if (cause?.kind === "balancer" && !mayBalance(this.draft, handed, toNodeId, cause.nowMs)) return false;
    const owner = this.#placer.pickOther(handed, asker, toNodeId);
    if (owner === undefined) return false;
    assert(isServing(owner), `${topicId}-${index} is handed to broker ${owner.nodeId}, which does not serve`);
    this.#changeOwner(topicId, index, owner.nodeId, owner.walId);
    if (cause?.kind === "operator") notePin(this, topicId, index, cause.pinUntilMs);
    return true;
  }

  #abandonWal(lostWalId: string, { nodeId, walId }: BrokerState): ChangeOutcome {
    const lost = this.draft.getWal(lostWalId);
    if (lost?.nodeId !== nodeId || lostWalId === walId)
      return refused("wal-not-lost", `WAL ${lostWalId} is no former WAL of broker ${nodeId}`);
    noteLostWal(this, lostWalId);
    this.moveToWal(lostWalId, nodeId, walId);
    FORMER_WAL_PLACES.remove(this, lostWalId);
    retireWal(this, lostWalId);
    return { kind: "done" };
  }

  /**
   * Moves every partition of the WAL `fromWalId` to another WAL. Each partition continues after its last uploaded record, under the next
   * leader epoch.
   */
  moveToWal(fromWalId: string, nodeId: number, walId: string): void {
    this.#reassign(fromWalId, () => ({ nodeId, walId }));
  }

  #reassign(fromWalId: string, pickOwner: (topicId: string) => Pick<BrokerState, "nodeId" | "walId">): void {
    if (!this.draft.hasPartitionsOf(fromWalId)) return;
    for (const { topicId, partitions } of [...this.draft.topics()]) {
      for (const [partition, { ownerWalId }] of partitions.entries()) {
        if (ownerWalId !== fromWalId) continue;
        const { nodeId, walId } = pickOwner(topicId);
        this.#changeOwner(topicId, partition, nodeId, walId);
      }
    }
  }

  #adopt(nodeId: number, asker: BrokerState): ChangeOutcome {
    const stopped = this.draft.getBroker(nodeId);
    if (stopped === undefined || hasLeft(stopped) || !isEmptyWalNoted(this.draft, stopped))
      return refused("broker-changed", `broker ${nodeId} has not signed off with an empty WAL`);
    this.#reassign(stopped.walId, (topicId) => this.#placer.pickAny(topicId, stopped, asker));
    this.add({ type: "broker-ended", nodeId, brokerEpoch: stopped.brokerEpoch, reason: "evacuated" satisfies LeaveReason });
    return { kind: "done" };
  }

  #leave(reason: LeaveReason, { nodeId, brokerEpoch, walId }: BrokerState): ChangeOutcome {
    const left = this.#findTopic((partition) => partition.ownerWalId === walId);
    if (left !== undefined) return refused("broker-owns-partitions", `partitions of ${left} depend on WAL ${walId} of broker ${nodeId}`);
    // A broker that shuts down gracefully may not leave the cluster while it stores replicas of other brokers' WALs. A failed broker may,
    // because those WALs get new replicas anyway.
    const heldReplica = reason === "drained" ? findHeldReplica(this.draft, nodeId) : undefined;
    if (heldReplica !== undefined) return heldReplica;
    retireWal(this, walId);
    this.add({ type: "broker-ended", nodeId, brokerEpoch, reason });
    this.add(endedEpochNote(brokerEpoch));
    return { kind: "done" };
  }

  #removeBroker(nodeId: number): ChangeOutcome {
    const broker = this.draft.getBroker(nodeId);
    if (broker === undefined) {
      // The broker is no longer registered, but the metadata may still have an entry that describes its last failure. That happens when a
      // failover has unregistered the broker automatically. The request to remove the broker then deletes that entry, and succeeds.
      if (FAILURES.getText(this.draft, nodeId) === undefined) return refused("broker-unknown", `broker ${nodeId} is not registered`);
      FAILURES.remove(this, nodeId);
      return { kind: "done" };
    }
    if (!hasLeft(broker)) return refused("broker-not-ended", `broker ${nodeId} has not left the cluster`);
    // The error for a broker that still leads partitions does not name their topic. The client may not be authorized to see that name.
    const hasPartitions = this.#findTopic((partition) => partition.ownerNodeId === nodeId) !== undefined;
    if (hasPartitions) return refused("broker-owns-partitions", `broker ${nodeId} owns partitions`);
    forgetBroker(this, nodeId);
    FAILURES.remove(this, nodeId);
    return { kind: "done" };
  }

  /** Returns the name of the first topic that has a partition for which `matches` returns true, or undefined if there is none. */
  #findTopic(matches: (partition: PartitionState) => boolean): string | undefined {
    for (const { name, partitions } of this.draft.topics()) if (partitions.some(matches)) return name;
    return undefined;
  }
}

function topicOutcome(outcome: TopicOutcomeKind, message = ""): ChangeOutcome {
  return { kind: "topic", outcome, message };
}

/**
 * Rejects a change to the topic `_schemas`, because the built-in schema registry has just begun to use that topic. The broker that received
 * the request has checked this too (`api/topics/registry-topic.ts`), but the registry may have taken the topic over after that check.
 */
function adoptedMeanwhile(): ChangeOutcome {
  return topicOutcome("limit-exceeded", `Weir's schema registry has just adopted ${SCHEMAS_TOPIC}, which protects it from this change.`);
}

function tooManyPartitions(count: number): ChangeOutcome {
  return topicOutcome("limit-exceeded", `${count} partitions are more than the ${MAX_PARTITIONS_PER_TOPIC} that a topic may have.`);
}
