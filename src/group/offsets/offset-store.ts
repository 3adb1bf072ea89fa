/** The committed offsets in memory, by group, topic and partition. An offset that was never committed is absent, and never 0. */
import { SmallMap } from "../../base/collections/small-map.ts";
import type { TopicPartition } from "../../coordinator/topic-partition.ts";
import { OFFSET_BYTES, OFFSET_TOPIC_BYTES } from "../group-sizes.ts";
import type { CommittedOffset } from "../group-types.ts";

export type GroupOffsets = ReadonlyMap<string, ReadonlyMap<number, CommittedOffset>>;

export interface OffsetSummary {
  /** The number of topics in which the group has committed offsets. `count` is the number of those offsets. */
  readonly size: number;
  readonly count: number;
  /** The estimated bytes of memory that the group's committed offsets take. */
  readonly sizeBytes: number;
  /** The wall-clock time of the group's last offset commit, or 0. */
  readonly lastCommitMs: number;
  /** True if the group has committed an offset for the same partition more than once. */
  readonly isRepeated: boolean;
}

class Topics extends SmallMap<string, Map<number, CommittedOffset>> implements OffsetSummary {
  count = 0;
  sizeBytes = 0;
  lastCommitMs = 0;
  isRepeated = false;
}

const NOTHING = new Topics();

/** A committed offset that a lower one has replaced. */
export interface Rewind extends TopicPartition {
  readonly groupId: string;
  readonly from: bigint;
  readonly to: bigint;
}

export class OffsetStore {
  /**
   * If this is set to an array, it collects the commits that move an offset backwards, for the group's history. The code that sets it must
   * also empty it.
   */
  rewinds: Rewind[] | undefined;
  readonly #groups = new Map<string, Topics>();
  /**
   * The topic ids for which offsets were committed under each topic name, even if those offsets were removed since. They are used to find
   * the offsets of deleted topics.
   */
  readonly #topicIds = new Map<string, Set<string>>();
  /** The topic of the last `put`. The next offset usually has the same one. */
  #last = { topic: "", topicId: "" };
  #count = 0;

  /** The number of committed offsets, over all groups. */
  get count(): number {
    return this.#count;
  }

  /** Estimates the memory of all offsets, by visiting every group. */
  sumBytes(): number {
    return this.#groups.values().reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  }

  ofGroup(groupId: string): GroupOffsets {
    return this.#groups.get(groupId) ?? NOTHING;
  }

  getSummary(groupId: string): OffsetSummary {
    return this.#groups.get(groupId) ?? NOTHING;
  }

  get(groupId: string, { topic, partition }: TopicPartition): CommittedOffset | undefined {
    return this.#groups.get(groupId)?.get(topic)?.get(partition);
  }

  put(groupId: string, { topic, partition }: TopicPartition, committed: CommittedOffset): void {
    const topics = this.#groups.get(groupId) ?? this.#groups.getOrInsert(groupId, new Topics());
    const partitions = topics.get(topic) ?? this.#addTopic(topics, topic);
    const before = partitions.get(partition);
    partitions.set(partition, committed);
    if (before === undefined) this.#resize(topics, 1, OFFSET_BYTES + committed.metadata.length);
    else topics.sizeBytes += committed.metadata.length - before.metadata.length;
    topics.lastCommitMs = Math.max(topics.lastCommitMs, committed.commitTimestampMs);
    topics.isRepeated ||= before !== undefined && before.commitTimestampMs !== committed.commitTimestampMs;
    const { topicId, offset } = committed;
    if (before !== undefined && offset < before.offset && topicId === before.topicId)
      this.rewinds?.push({ groupId, topic, partition, from: before.offset, to: offset });
    if (topic !== this.#last.topic || topicId !== this.#last.topicId) this.#noteTopic(topic, topicId);
  }

  #addTopic(topics: Topics, topic: string): Map<number, CommittedOffset> {
    topics.sizeBytes += OFFSET_TOPIC_BYTES;
    return topics.getOrInsert(topic, new SmallMap());
  }

  #resize(topics: Topics, count: number, bytes: number): void {
    this.#count += count;
    topics.count += count;
    topics.sizeBytes += bytes;
  }

  #noteTopic(topic: string, topicId: string): void {
    this.#last = { topic, topicId };
    this.#topicIds.getOrInsertComputed(topic, () => new Set()).add(topicId);
  }

  /**
   * Returns the names of deleted topics for which offsets were committed. `isGone` says whether a topic has been deleted. The caller must
   * remove those offsets, because a later call returns the topic again only if a new offset was stored for it.
   */
  takeTopics(isGone: (topic: string, topicId: string) => boolean): string[] {
    const found: string[] = [];
    for (const [topic, topicIds] of this.#topicIds) {
      const gone = [...topicIds].filter((topicId) => isGone(topic, topicId));
      if (gone.length === 0) continue;
      found.push(topic);
      for (const topicId of gone) topicIds.delete(topicId);
      if (topicIds.size === 0) this.#topicIds.delete(topic);
    }
    this.#last = { topic: "", topicId: "" };
    return found;
  }

  remove(groupId: string, { topic, partition }: TopicPartition): void {
    const topics = this.#groups.get(groupId);
    const partitions = topics?.get(topic);
    const committed = partitions?.get(partition);
    if (topics === undefined || partitions === undefined || committed === undefined) return;
    partitions.delete(partition);
    this.#resize(topics, -1, -OFFSET_BYTES - committed.metadata.length - (partitions.size === 0 ? OFFSET_TOPIC_BYTES : 0));
    if (partitions.size === 0) topics.delete(topic);
    if (topics.size === 0) this.#groups.delete(groupId);
  }

  *entries(groupId: string): Generator<[TopicPartition, CommittedOffset]> {
    for (const [topic, partitions] of this.ofGroup(groupId)) {
      for (const [partition, committed] of partitions) yield [{ topic, partition }, committed];
    }
  }

  groupIds(): Iterable<string> {
    return this.#groups.keys();
  }
}
