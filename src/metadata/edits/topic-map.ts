/**
 * The mutable table of topics that is used while a metadata log entry is applied. It includes the hidden copies that are kept for
 * undeletion. The class also updates the checksum of the cluster's metadata when topics, partitions or offset ranges change.
 */
import { assert } from "../../base/assert.ts";
import type { HiddenState } from "../cluster-metadata.ts";
import type { CowMapEdit } from "../cow-map.ts";
import { countRangesOf, ENTITY, type HiddenFork, type PartitionState, type TopicState } from "../entities.ts";
import type { ImageParts } from "../image.ts";
import type { ImageHash } from "../image-hash.ts";
import type { RangeEntry } from "../range-run.ts";
import { DottedNamesEdit } from "./dotted-names.ts";

type TopicParts = Pick<ImageParts, "topicsById" | "topicIdsByName" | "dotted" | "hiddenById" | "rangeCount" | "changedPartitions">;

export class TopicMap {
  /**
   * The ids of the topics that the current metadata log entry has changed. Deleted topics that are kept only so that an operator can
   * restore them are not included.
   */
  readonly changedIds = new Set<string>();
  readonly dotted: DottedNamesEdit;
  readonly #hash: ImageHash;
  readonly #topics: CowMapEdit<TopicState>;
  readonly #idsByName: CowMapEdit<string>;
  readonly #hidden: CowMapEdit<TopicState>;
  /**
   * The metadata is copy-on-write, so a topic's array of partitions is copied before its first change. These are the copies made so far, by
   * topic id. Further changes may modify them in place.
   */
  readonly #ownedPartitions = new Map<string, PartitionState[]>();
  readonly #changedPartitions = new Map<string, Set<number>>();
  #rangeCount: number;

  constructor({ topicsById, topicIdsByName, dotted, hiddenById, rangeCount }: TopicParts, hash: ImageHash) {
    this.#rangeCount = rangeCount;
    this.#hash = hash;
    this.#topics = topicsById.edit();
    this.#idsByName = topicIdsByName.edit();
    this.dotted = new DottedNamesEdit(dotted);
    this.#hidden = hiddenById.edit();
  }

  done(): TopicParts {
    return {
      topicsById: this.#topics.done(),
      topicIdsByName: this.#idsByName.done(),
      dotted: this.dotted.done(),
      hiddenById: this.#hidden.done(),
      rangeCount: this.#rangeCount,
      changedPartitions: this.#changedPartitions,
    };
  }

  get(topicId: string): TopicState | undefined {
    return this.#topics.get(topicId);
  }

  getOrHidden(topicId: string): TopicState | undefined {
    return this.#topics.get(topicId) ?? this.#hidden.get(topicId);
  }

  getByName(name: string): TopicState | undefined {
    const topicId = this.#idsByName.get(name);
    return topicId === undefined ? undefined : this.#topics.get(topicId);
  }

  all(): Iterable<TopicState> {
    return this.#topics.values();
  }

  hidden(): Iterable<HiddenFork> {
    return this.#hidden.values() as Iterable<HiddenFork>;
  }

  *allAndHidden(): Generator<TopicState> {
    yield* this.#topics.values();
    yield* this.#hidden.values();
  }

  /**
   * Returns the topic with this id, and asserts that it exists. It also finds a deleted topic whose data is still kept so that an operator
   * can restore it.
   */
  require(topicId: string): TopicState {
    const topic = this.getOrHidden(topicId);
    assert(topic !== undefined, "no topic", topicId);
    return topic;
  }

  requirePartition(topicId: string, index: number): PartitionState {
    const partition = this.require(topicId).partitions[index];
    assert(partition !== undefined, "no partition", topicId, index);
    return partition;
  }

  /** Adds a topic, which must not have partitions yet. */
  add(topic: TopicState): void {
    const { topicId, name, hidden } = topic;
    assert(this.getOrHidden(topicId) === undefined, `topic id ${topicId} exists`);
    if (hidden === undefined) {
      assert(this.#idsByName.get(name) === undefined, `topic ${name} exists`);
      this.#idsByName.set(name, topicId);
    }
    this.#rehash(undefined, topic);
    this.#put(topic);
  }

  /** Replaces a topic's own fields, such as its settings. Changes of its partitions must go through `setPartition`. */
  set(topic: TopicState): void {
    this.#rehash(this.require(topic.topicId), topic);
    this.#put(topic);
  }

  /** Deletes a topic for clients, but keeps it for undeletion. Its name becomes free for a new topic. */
  hide(topicId: string, hidden: HiddenState): void {
    const topic = this.require(topicId);
    this.set({ ...topic, hidden });
    this.#topics.delete(topicId);
    this.#idsByName.delete(topic.name);
    this.changedIds.add(topicId);
  }

  /**
   * Removes a topic from the metadata for good. It may be a live topic, or a deleted one that was kept so that an operator could restore
   * it. The caller must drop the references from the topic's partitions to their data objects.
   */
  remove(topic: TopicState): void {
    const { topicId, name, hidden, partitions } = topic;
    partitions.forEach((partition, index) => {
      this.#rangeCount -= countRangesOf(partition);
      this.rehashRanges(topicId, index, partition.ranges, []);
      this.#hash.replace(ENTITY.partition, { topicId, index, value: partition }, undefined);
    });
    this.#rehash(topic, undefined);
    this.#ownedPartitions.delete(topicId);
    if (hidden !== undefined) {
      this.#hidden.delete(topicId);
      return;
    }
    this.#topics.delete(topicId);
    this.#idsByName.delete(name);
    this.changedIds.add(topicId);
  }

  /** Appends partitions to a topic. They must not have offset ranges yet. */
  addPartitions(topicId: string, added: readonly PartitionState[]): void {
    const partitions = this.#ownPartitions(topicId);
    for (const partition of added) {
      this.#hash.replace(ENTITY.partition, undefined, { topicId, index: partitions.length, value: partition });
      partitions.push(partition);
    }
    this.set({ ...this.require(topicId), partitionCount: partitions.length });
  }

  /**
   * Replaces a partition's state. If its offset ranges have changed, the caller must also pass the removed and added ones to
   * `rehashRanges`, which updates the checksum of the cluster's metadata.
   */
  setPartition(topicId: string, index: number, partition: PartitionState): void {
    const partitions = this.#ownPartitions(topicId);
    this.#hash.replace(ENTITY.partition, { topicId, index, value: partitions[index]! }, { topicId, index, value: partition });
    this.#rangeCount += countRangesOf(partition) - countRangesOf(partitions[index]!);
    partitions[index] = partition;
    this.#changedPartitions.getOrInsertComputed(topicId, () => new Set()).add(index);
  }

  rehashRanges(topicId: string, index: number, removed: Iterable<RangeEntry>, added: Iterable<RangeEntry>): void {
    for (const value of removed) this.#hash.replace(ENTITY.range, { topicId, index, value }, undefined);
    for (const value of added) this.#hash.replace(ENTITY.range, undefined, { topicId, index, value });
  }

  #ownPartitions(topicId: string): PartitionState[] {
    let partitions = this.#ownedPartitions.get(topicId);
    if (partitions === undefined) {
      const topic = this.require(topicId);
      partitions = topic.partitions.slice();
      this.#ownedPartitions.set(topicId, partitions);
      this.#put({ ...topic, partitions });
    }
    return partitions;
  }

  #put(topic: TopicState): void {
    if (topic.hidden !== undefined) {
      this.#hidden.set(topic.topicId, topic);
      return;
    }
    this.#topics.set(topic.topicId, topic);
    this.changedIds.add(topic.topicId);
  }

  #rehash(before: TopicState | undefined, after: TopicState | undefined): void {
    const forkOf = (topic: TopicState | undefined) => topic?.fork && { topicId: topic.topicId, fork: topic.fork };
    const hiddenOf = (topic: TopicState | undefined) => topic?.hidden && { topicId: topic.topicId, hidden: topic.hidden };
    const retentionOf = (topic: TopicState | undefined) => topic?.retention && { topicId: topic.topicId, retention: topic.retention };
    this.dotted.replace(before, after);
    this.#hash.replace(ENTITY.topic, before, after);
    this.#hash.replace(ENTITY.retention, retentionOf(before), retentionOf(after));
    this.#hash.replace(ENTITY.fork, forkOf(before), forkOf(after));
    this.#hash.replace(ENTITY.hidden, hiddenOf(before), hiddenOf(after));
  }
}
