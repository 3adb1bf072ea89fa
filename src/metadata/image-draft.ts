/**
 * A draft is the next metadata image while it is being built. It applies the records of one metadata log entry to an image, updates the
 * hash, and tracks which topics have changed. The controller evaluates changes against a draft, and the other brokers replay the log
 * through one. So both run the same code, and the hash in each log entry proves that they get the same result.
 *
 * The draft asserts these rules, whoever wrote the record:
 * - The end offset of a partition's uploaded records never decreases and never skips. If it is 100, the next upload must begin at 100.
 * - A leader epoch never decreases. After a move from epoch 4 to epoch 5, an upload under epoch 4 is invalid.
 * - A topic id always names the same topic.
 * - WAL positions and producer ids only increase.
 * - An object is removed only when nothing refers to it.
 */

import { assert } from "../base/assert.ts";
import { BrokerMap } from "./broker-map.ts";
import { allows, FORMAT_FEATURE, FORMAT_LEVELS, type FormatFeature, formatLevelOf } from "./cluster-format.ts";
import { addCount } from "./counts.ts";
import { CompactionEdits } from "./edits/compaction-edits.ts";
import { applyHiddenRecord } from "./edits/hidden-edits.ts";
import { ObjectEdits } from "./edits/object-edits.ts";
import { PageEdits } from "./edits/page-edits.ts";
import { replaceRange } from "./edits/range-replacement.ts";
import { findCheckpointEnd, forkFrom, forkPartition } from "./edits/topic-fork.ts";
import { TopicMap } from "./edits/topic-map.ts";
import { WalMap } from "./edits/wal-map.ts";
import {
  type BrokerState,
  type ControllerState,
  type CounterState,
  ENTITY,
  type HiddenFork,
  type MemberState,
  type ObjectState,
  type PartitionState,
  resolveTopic,
  type TopicState,
  type WalState,
} from "./entities.ts";
import { ClusterImage, type ImageParts } from "./image.ts";
import { ImageHash } from "./image-hash.ts";
import { RangeRun, type SegmentObject } from "./range-run.ts";
import type { CommittedRangeRecord, Placement, ReplacementRecord } from "./record-parts.ts";
import type { MetadataRecord, RecordBodies, TakeoverRecord } from "./records.ts";
import { changeResource } from "./resource-configs.ts";
import { TakeoverMap } from "./takeovers/takeover-map.ts";
import type { TakeoverState } from "./takeovers/takeover-state.ts";
import { undoSteps } from "./uncleaned.ts";

export class ImageDraft {
  /** The number of the metadata log entry whose changes are being applied to this editable copy of the cluster's metadata. */
  readonly slot: number;
  readonly #base: ImageParts;
  readonly #hash: ImageHash;
  #controller: ControllerState;
  #counters: CounterState;
  readonly #features: Map<string, number>;
  readonly #brokers: BrokerMap;
  readonly #wals: WalMap;
  readonly #takeovers: TakeoverMap;
  #configs: ImageParts["configs"];
  readonly #topics: TopicMap;
  readonly #objects: ObjectEdits;
  readonly #compaction: CompactionEdits;
  readonly #pages: PageEdits;
  readonly #partitionCounts: Map<string, number>;

  constructor(base: ClusterImage) {
    const { parts } = base;
    this.#base = parts;
    this.slot = parts.slot + 1;
    this.#hash = new ImageHash(parts.hash);
    this.#controller = parts.controller;
    this.#counters = parts.counters;
    this.#features = new Map(parts.features);
    this.#brokers = new BrokerMap(parts.brokersById, parts.members, this.#hash);
    this.#wals = new WalMap(parts.wals, this.#hash);
    this.#takeovers = new TakeoverMap(parts.takeovers, this.#hash, this.slot);
    this.#configs = parts.configs;
    this.#topics = new TopicMap(parts, this.#hash);
    this.#objects = new ObjectEdits(parts, this.#hash);
    this.#compaction = new CompactionEdits(this.#hash, this.#objects);
    this.#pages = new PageEdits(this.#objects, this.#topics);
    this.#partitionCounts = new Map(parts.partitionCounts);
  }

  get changedTopicIds(): ReadonlySet<string> {
    return this.#topics.changedIds;
  }

  get hash(): bigint {
    return this.#hash.value;
  }

  get controller(): ControllerState {
    return this.#controller;
  }

  get counters(): CounterState {
    return this.#counters;
  }

  getBroker(nodeId: number): BrokerState | undefined {
    return this.#brokers.get(nodeId);
  }

  brokers(): Iterable<BrokerState> {
    return this.#brokers.all();
  }

  /** The cluster format (`cluster-format.ts`). */
  get formatLevel(): number {
    return formatLevelOf(this.#features);
  }

  /**
   * Returns the details of a broker's process, such as its address for other brokers. They may be left from before the broker's last
   * restart. So the caller must compare their `brokerEpoch` with the broker's current epoch.
   */
  getMember(nodeId: number): MemberState | undefined {
    return this.#brokers.members.get(nodeId);
  }

  getWal(walId: string): WalState | undefined {
    return this.#wals.get(walId);
  }

  wals(): Iterable<WalState> {
    return this.#wals.byId.values();
  }

  get takeovers(): TakeoverState {
    return this.#takeovers.state;
  }

  hasPartitionsOf(walId: string): boolean {
    return this.#partitionCounts.has(walId);
  }

  countPartitionsOfWal(walId: string): number {
    return this.#partitionCounts.get(walId) ?? 0;
  }

  /** Returns the feature's finalized level, or undefined if the metadata log has none. */
  getFeature(name: string): number | undefined {
    return this.#features.get(name);
  }

  configuredResources(resourceType: number): Iterable<string> {
    return this.#configs.get(resourceType)?.keys() ?? [];
  }

  getConfigs(resourceType: number, resourceName: string): ReadonlyMap<string, string> | undefined {
    return this.#configs.get(resourceType)?.get(resourceName)?.configs;
  }

  getTopic(topicId: string): TopicState | undefined {
    return this.#topics.get(topicId);
  }

  topics(): Iterable<TopicState> {
    return this.#topics.all();
  }

  getTopicOrHidden(topicId: string): TopicState | undefined {
    return this.#topics.getOrHidden(topicId);
  }

  hiddenTopics(): Iterable<HiddenFork> {
    return this.#topics.hidden();
  }

  topicsAndHidden(): Iterable<TopicState> {
    return this.#topics.allAndHidden();
  }

  /**
   * Counts the partitions that are assigned to the broker. That includes partitions whose records are still in a WAL that the broker used
   * before its current one.
   */
  countPartitionsOf(nodeId: number): number {
    let count = 0;
    for (const [walId, ofWal] of this.#partitionCounts) if (this.#wals.get(walId)?.nodeId === nodeId) count += ofWal;
    return count;
  }

  getTopicByName(name: string): TopicState | undefined {
    return this.#topics.getByName(name);
  }

  countTenantPartitions(tenant: string): number {
    return this.#topics.dotted.countPartitions(tenant);
  }

  getObject(key: string): ObjectState | undefined {
    return this.#objects.get(key);
  }

  /** Finishes this edit of the cluster's metadata, and returns the result as a new immutable image. No method may be called afterwards. */
  done(): ClusterImage {
    return new ClusterImage({
      clusterId: this.#base.clusterId,
      slot: this.slot,
      hash: this.#hash.value,
      controller: this.#controller,
      counters: this.#counters,
      features: this.#features,
      brokersById: this.#brokers.byId,
      members: this.#brokers.members,
      wals: this.#wals.byId,
      takeovers: this.#takeovers.state,
      configs: this.#configs,
      ...this.#topics.done(),
      ...this.#objects.done(),
      partitionCounts: this.#partitionCounts,
    });
  }

  apply(record: MetadataRecord): void {
    switch (record.type) {
      case "controller-elected":
        this.#electController(record);
        return;
      case "broker-registered":
        this.#registerBroker(record);
        return;
      case "wal-opened":
        this.#wals.open(record);
        return;
      case "topic-created":
        this.#createTopic(record);
        return;
      case "topic-deleted":
        this.#deleteTopic(record.topicId);
        return;
      case "partitions-added":
        this.#addPartitions(record.topicId, record.placements);
        return;
      case "partition-owner":
        this.#setOwner(record);
        return;
      case "object-committed":
        this.#commitObject(record);
        return;
      case "objects-removed":
        for (const key of record.objectKeys) this.#removeObject(key);
        return;
      case "object-written-off":
        assert(this.#objects.get(record.objectKey) === undefined, `object ${record.objectKey} is written off and known`);
        this.#internObject(record.objectKey, 0, record.nodeId, record.walId);
        return;
      case "log-start-offset":
        this.#raiseLogStart(record);
        return;
      case "ranges-released":
        this.#releaseRanges(record);
        return;
      case "topic-config":
        this.#setTopicConfig(record);
        return;
      case "config":
        this.#setConfig(record);
        return;
      case "producer-id-block":
        this.#takeProducerIds(record);
        return;
      case "feature-level":
        this.#setFeature(record);
        return;
      case "change-outcome":
        this.#keepOutcome(record);
        return;
      case "cluster-format":
        assert(record.level > this.formatLevel, `cluster format ${record.level} after ${this.formatLevel}`);
        this.#setFeature({ name: FORMAT_FEATURE, level: record.level });
        return;
      case "broker-member":
        this.#requireFormat();
        this.#brokers.setMember(record);
        return;
      case "broker-ended":
        this.#endBroker(record);
        return;
      case "broker-removed":
        this.#removeBroker(record.nodeId);
        return;
      case "ranges-replaced":
        this.#replaceRanges(record);
        return;
      case "partition-cleaned":
        this.#editPartition("merging", record, (before) => this.#compaction.noteCompacted(before, record));
        return;
      case "fork-limit":
        this.#editPartition("merging", record, (before) => this.#compaction.limitForks(before, record));
        return;
      case "uncleaned-kept":
        this.#editPartition("uncleaned", record, (before) => this.#compaction.keepRanges(before, record, this.slot));
        return;
      case "uncleaned-released":
        this.#editPartition("uncleaned", record, (before) => this.#compaction.releaseSteps(before, record));
        return;
      case "topic-forked":
      case "topic-restored":
        this.#forkTopic(record, record.type === "topic-restored");
        return;
      case "topic-hidden":
      case "hidden-forked":
      case "retention-noted": {
        this.#requireFormat("pages");
        const parts = {
          topics: this.#topics,
          objects: this.#objects,
          compaction: this.#compaction,
          partitionCounts: this.#partitionCounts,
        };
        applyHiddenRecord(parts, record, this.#counters.nextObjectNumber);
        return;
      }
      case "ranges-paged":
        this.#pages.takeRanges(this.#addPage(record), record);
        return;
      case "replaced-paged":
        this.#pages.takeReplaced(this.#addPage(record), record);
        return;
      case "paged-in":
        this.#pages.pageIn(record);
        return;
      case "page-repaired":
        this.#pages.restoreMembers(record);
        return;
      default:
        this.#applyTakeoverRecord(record);
    }
  }

  #electController({ nodeId, epoch }: RecordBodies["controller-elected"]): void {
    assert(epoch === this.#controller.epoch + 1, `controller epoch ${epoch} after ${this.#controller.epoch}`);
    const before = this.#controller.epoch === 0 ? undefined : this.#controller;
    this.#controller = { nodeId, epoch };
    this.#hash.replace(ENTITY.controller, before, this.#controller);
  }

  #registerBroker({ nodeId, incarnation, walId, rack, listeners }: RecordBodies["broker-registered"]): void {
    const broker = { nodeId, brokerEpoch: this.slot, incarnation, walId, rack, listeners, isFenced: false };
    this.#brokers.set({ ...broker, lastSequence: 0, lastOutcomes: new Uint8Array(0) });
    this.#wals.register(walId, nodeId);
    this.#takeovers.closeSuspicion(nodeId);
    // When a broker registers, its partitions may go online or offline. So the topics of those partitions are marked as changed.
    for (const topic of this.#base.topicsById.values()) {
      if (topic.partitions.some((partition) => partition.ownerNodeId === nodeId)) this.#topics.changedIds.add(topic.topicId);
    }
  }

  /**
   * Records that a broker has left the cluster. No partition may still be assigned to the broker's current WAL. Partitions may still be
   * assigned to a WAL that the broker used under an earlier registration.
   */
  #endBroker(record: RecordBodies["broker-ended"]): void {
    this.#requireFormat();
    this.#brokers.end(record);
    this.#takeovers.closeSuspicion(record.nodeId);
    const { walId } = this.#brokers.get(record.nodeId)!;
    assert(!this.#partitionCounts.has(walId), `broker ${record.nodeId} leaves while partitions depend on its WAL ${walId}`);
  }

  #removeBroker(nodeId: number): void {
    this.#requireFormat();
    assert(this.countPartitionsOf(nodeId) === 0, `broker ${nodeId} is removed while it owns partitions`);
    this.#brokers.remove(nodeId);
    // A log below format 6 does not count removed node ids. Its replay must give the same state as its snapshots.
    if (allows(this, "sides")) this.#takeovers.noteRemoved(nodeId);
  }

  #applyTakeoverRecord(record: TakeoverRecord): void {
    this.#requireFormat("sides");
    this.#takeovers.apply(record);
    if (record.type !== "wal-removed") return;
    const isUsed = this.#partitionCounts.has(record.walId) || [...this.brokers()].some(({ walId }) => walId === record.walId);
    assert(!isUsed, `WAL ${record.walId} is removed while it is in use`);
    this.#wals.remove(record.walId);
  }

  #createTopic(record: RecordBodies["topic-created"]): void {
    const { topicId, name, replicationFactor, isInternal, configs, placements } = record;
    this.#topics.add(resolveTopic({ topicId, name, partitionCount: 0, replicationFactor, isInternal, configs, partitions: [] }));
    this.#addPartitions(topicId, placements);
  }

  /** Removes one topic from the metadata. It may be a live topic, or a hidden copy that was kept for `weir topic undelete`. */
  #deleteTopic(topicId: string): void {
    const topic = this.#topics.require(topicId);
    topic.partitions.forEach((partition, index) => {
      this.#compaction.remove(topicId, index, partition);
      if (topic.hidden === undefined) addCount(this.#partitionCounts, partition.ownerWalId, -1);
    });
    this.#objects.referAll(topic.partitions, -1);
    this.#topics.remove(topic);
  }

  /**
   * Makes a new topic a clone of an existing one, with which it shares the stored records. The metadata log entry need not list those
   * records, because every broker finds them in its own metadata of the existing topic.
   */
  #forkTopic({ topicId, sourceTopicId, endOffsets }: RecordBodies["topic-forked"], isUncleaned: boolean): void {
    this.#requireFormat(isUncleaned ? "uncleaned" : "merging");
    const source = this.#topics.require(sourceTopicId);
    assert(endOffsets.length === source.partitionCount, `a fork of ${source.partitionCount} partitions has ${endOffsets.length}`);
    const sources = isUncleaned ? source.partitions.map(undoSteps) : source.partitions;
    endOffsets.forEach((endOffset, index) => {
      const partition = forkPartition(sources[index]!, this.#topics.requirePartition(topicId, index), endOffset);
      this.#topics.setPartition(topicId, index, partition);
      this.#compaction.addForked(topicId, index, partition);
      this.#topics.rehashRanges(topicId, index, [], partition.ranges);
    });
    const topic = this.#topics.require(topicId);
    this.#objects.referAll(topic.partitions, 1);
    assert(topic.partitionCount === endOffsets.length && topic.fork === undefined, `${topicId} is forked when it was created`);
    this.#topics.set({ ...topic, fork: forkFrom(source, endOffsets, this.#counters.nextObjectNumber) });
  }

  #addPartitions(topicId: string, placements: readonly Placement[]): void {
    const empty = { leaderEpoch: 0, logStartOffset: 0, committedEndOffset: 0, ranges: RangeRun.EMPTY, checkpoint: undefined };
    const added = placements.flatMap(({ nodeId, walId, count }) => {
      addCount(this.#partitionCounts, walId, count);
      return Array.from({ length: count }, (): PartitionState => ({ ownerNodeId: nodeId, ownerWalId: walId, ...empty }));
    });
    this.#topics.addPartitions(topicId, added);
  }

  #setOwner({ topicId, partition: index, nodeId, walId, leaderEpoch }: RecordBodies["partition-owner"]): void {
    const partition = this.#topics.requirePartition(topicId, index);
    assert(leaderEpoch > partition.leaderEpoch, `leader epoch ${leaderEpoch} of ${topicId}-${index} after ${partition.leaderEpoch}`);
    assert(this.#wals.get(walId)?.nodeId === nodeId, `${topicId}-${index} is given to broker ${nodeId}, which has no WAL ${walId}`);
    addCount(this.#partitionCounts, partition.ownerWalId, -1);
    addCount(this.#partitionCounts, walId, 1);
    this.#topics.setPartition(topicId, index, { ...partition, ownerNodeId: nodeId, ownerWalId: walId, leaderEpoch });
  }

  #commitObject(record: RecordBodies["object-committed"]): void {
    const { objectKey, sizeBytes, nodeId, walId, walCommitted, ranges } = record;
    const object = this.#internObject(objectKey, sizeBytes, nodeId, walId);
    // When a partition gets a new checkpoint of producer state, it drops its reference to the bucket object with the previous one. Many
    // partitions may share that object. This map counts the dropped references per object, so that each reference count is updated once.
    const released = new Map<SegmentObject, number>();
    let references = 0;
    for (const range of ranges) references += this.#commitRange(object, range, released);
    this.#objects.refer(object, references);
    for (const [old, count] of released) this.#objects.refer(old, -count);
    if (walCommitted !== undefined) this.#wals.commit(walId, walCommitted);
  }

  /**
   * Appends one uploaded offset range to its partition. Returns the number of references that the new segment object `object` gains.
   * `object` may also hold a new checkpoint of the partition's producer state. The object with the previous checkpoint then loses a
   * reference. That loss is added to `released`, for the caller to apply.
   */
  #commitRange(object: SegmentObject, record: CommittedRangeRecord, released: Map<SegmentObject, number>): number {
    const { topicId, partition: index, leaderEpoch, baseOffset, endOffset, maxTimestampMs, sizeBytes } = record;
    const partition = this.#topics.requirePartition(topicId, index);
    assert(leaderEpoch === partition.leaderEpoch, "a commit has the leader epoch of its partition", topicId, index);
    const end = partition.committedEndOffset;
    assert(baseOffset === end && endOffset > end, "a commit begins at the committed end of its partition", topicId, index);
    const range = { baseOffset, endOffset, maxTimestampMs, sizeBytes, object };
    this.#hash.replace(ENTITY.range, undefined, { topicId, index, value: range });
    let references = 1;
    let { checkpoint } = partition;
    if (record.hasCheckpoint) {
      if (checkpoint !== undefined) addCount(released, checkpoint.object, 1);
      checkpoint = { object, endOffset };
      references++;
    }
    this.#topics.setPartition(topicId, index, {
      ...partition,
      committedEndOffset: endOffset,
      ranges: partition.ranges.append(range),
      checkpoint,
    });
    if (record.hasCheckpoint) return references - this.#dropRanges(topicId, index, Math.min(partition.logStartOffset, endOffset), object);
    return references;
  }

  #replaceRanges(record: RecordBodies["ranges-replaced"]): void {
    this.#requireFormat("merging");
    const { objectKey, sizeBytes, nodeId, walId, replacedAtMs, replacements } = record;
    assert(this.#objects.get(objectKey) === undefined, `object ${objectKey} takes the place of others and is known`);
    const object = this.#internObject(objectKey, sizeBytes, nodeId, walId);
    // Each offset range that moves to the new object drops a reference to an old object, which may hold ranges of many partitions. This map
    // counts the dropped references per old object, so that each reference count is updated once.
    const released = new Map<SegmentObject, number>();
    let references = 0;
    for (const replacement of replacements) references += this.#replaceRange(object, replacement, released);
    this.#objects.refer(object, references);
    for (const [old, count] of released) this.#objects.release(old, count, replacedAtMs);
  }

  /**
   * Replaces offset ranges of one partition by a range in the new `object`, and returns how many references that object gains. The
   * references that the old objects lose are added up in `released`.
   */
  #replaceRange(object: SegmentObject, replacement: ReplacementRecord, released: Map<SegmentObject, number>): number {
    const { topicId, partition: index } = replacement;
    const { partition, removed, added, movedFrom } = replaceRange(this.#topics.requirePartition(topicId, index), replacement, object);
    assert(!removed.some((old) => old.object.page !== undefined), "a page is replaced", topicId, index);
    this.#topics.rehashRanges(topicId, index, removed, added === undefined ? [] : [added]);
    this.#topics.setPartition(topicId, index, partition);
    const left = removed.map((range) => range.object).concat(movedFrom ?? []);
    for (const old of left) released.set(old, (released.get(old) ?? 0) + 1);
    return (added === undefined ? 0 : 1) + (movedFrom === undefined ? 0 : 1);
  }

  /**
   * Replaces one partition's state by the result of `edit`. Asserts first that the cluster's metadata format is new enough for `feature`.
   */
  #editPartition(
    feature: FormatFeature,
    { topicId, partition: index }: { readonly topicId: string; readonly partition: number },
    edit: (before: PartitionState) => PartitionState,
  ): void {
    this.#requireFormat(feature);
    this.#topics.setPartition(topicId, index, edit(this.#topics.requirePartition(topicId, index)));
  }

  /**
   * Raises a partition's log start offset, and drops the stored offset ranges below it. Ranges above the newest checkpoint of producer
   * state stay, because that state is rebuilt from them. They are dropped once a checkpoint covers them, or once that state has expired.
   *
   * For example, the checkpoint is at offset 80 and the log start rises to 100. A range [60, 80) is dropped, but a range [80, 100) stays.
   */
  #raiseLogStart({ topicId, partition: index, offset }: RecordBodies["log-start-offset"]): void {
    const partition = this.#topics.requirePartition(topicId, index);
    assert(offset >= partition.logStartOffset, `log start ${offset} of ${topicId}-${index} after ${partition.logStartOffset}`);
    this.#topics.setPartition(topicId, index, { ...partition, logStartOffset: offset });
    this.#dropRanges(topicId, index, Math.min(offset, findCheckpointEnd(this.#topics.require(topicId), index)));
  }

  #releaseRanges({ topicId, partition: index, offset }: RecordBodies["ranges-released"]): void {
    const { logStartOffset } = this.#topics.requirePartition(topicId, index);
    assert(offset <= logStartOffset, `ranges of ${topicId}-${index} released up to ${offset}, above the log start ${logStartOffset}`);
    this.#dropRanges(topicId, index, offset);
  }

  /**
   * Removes a partition's stored offset ranges that end at or below `offset`, and lowers the reference counts of their segment objects. The
   * exception is the object `counted`, whose reference count the caller must lower. The method returns by how much.
   */
  #dropRanges(topicId: string, index: number, offset: number, counted?: SegmentObject): number {
    const partition = this.#topics.requirePartition(topicId, index);
    const ranges = partition.ranges.dropBelow(offset);
    const dropped = partition.ranges.count - ranges.count;
    if (dropped === 0) return 0;
    let inCounted = 0;
    for (let at = 0; at < dropped; at++) {
      const range = partition.ranges.get(at);
      this.#hash.replace(ENTITY.range, { topicId, index, value: range }, undefined);
      if (range.object.key === counted?.key) inCounted++;
      else this.#objects.refer(range.object, -1);
    }
    this.#topics.setPartition(topicId, index, { ...partition, ranges });
    return inCounted;
  }

  #setTopicConfig({ topicId, name, value }: RecordBodies["topic-config"]): void {
    const topic = this.#topics.require(topicId);
    const configs = new Map(topic.configs);
    if (value === undefined) configs.delete(name);
    else configs.set(name, value);
    this.#topics.set({ ...topic, configs });
  }

  #setConfig(record: RecordBodies["config"]): void {
    const { configs, before, after } = changeResource(this.#configs, this.#base.configs, record);
    this.#hash.replace(ENTITY.config, before, after);
    this.#configs = configs;
  }

  #takeProducerIds({ firstId, count }: RecordBodies["producer-id-block"]): void {
    assert(firstId === this.#counters.nextProducerId, `producer ids from ${firstId}; next is ${this.#counters.nextProducerId}`);
    this.#setCounters({ ...this.#counters, nextProducerId: firstId + count });
  }

  #setFeature({ name, level }: RecordBodies["feature-level"]): void {
    const before = this.#features.get(name);
    this.#features.set(name, level);
    this.#hash.replace(ENTITY.feature, before === undefined ? undefined : { name, level: before }, { name, level });
  }

  #keepOutcome({ nodeId, brokerEpoch, sequence, outcomes }: RecordBodies["change-outcome"]): void {
    const broker = this.#brokers.get(nodeId);
    assert(broker !== undefined && broker.brokerEpoch === brokerEpoch, `outcome for broker ${nodeId} at epoch ${brokerEpoch}`);
    assert(sequence === broker.lastSequence + 1, `change ${sequence} of broker ${nodeId} after ${broker.lastSequence}`);
    this.#brokers.set({ ...broker, lastSequence: sequence, lastOutcomes: outcomes });
  }

  /** Asserts that the log had reached the format of a record. The replay of an old log passes through formats below the newest. */
  #requireFormat(feature: FormatFeature = "members"): void {
    assert(allows(this, feature), `a record of cluster format ${FORMAT_LEVELS[feature]} in format ${this.formatLevel}`);
  }

  #removeObject(key: string): void {
    assert(this.#objects.get(key)?.object.page === undefined, "a page is removed with its members", key);
    this.#objects.remove(key);
  }

  #addPage({ objectKey: key, sizeBytes, nodeId, walId, note }: RecordBodies["ranges-paged" | "replaced-paged"]): SegmentObject {
    this.#requireFormat("pages");
    return this.#addObject({ number: this.#counters.nextObjectNumber, key, sizeBytes, nodeId, walId, page: note });
  }

  #internObject(key: string, sizeBytes: number, nodeId: number, walId: string): SegmentObject {
    return this.#objects.get(key)?.object ?? this.#addObject({ number: this.#counters.nextObjectNumber, key, sizeBytes, nodeId, walId });
  }

  #addObject(object: SegmentObject): SegmentObject {
    this.#setCounters({ ...this.#counters, nextObjectNumber: object.number + 1 });
    this.#objects.add(object);
    return object;
  }

  #setCounters(counters: CounterState): void {
    const { nextProducerId, nextObjectNumber } = this.#counters;
    const before = nextProducerId === 0 && nextObjectNumber === 0 ? undefined : this.#counters;
    this.#counters = counters;
    this.#hash.replace(ENTITY.counters, before, counters);
  }
}
