/** The committed offsets in memory, by group, topic and partition. An offset that was never committed is absent, and never 0 (case B2). */
import type { TopicPartition } from "../../coordinator/topic-partition.ts";
import type { CommittedOffset } from "../group-types.ts";

export type GroupOffsets = ReadonlyMap<string, ReadonlyMap<number, CommittedOffset>>;

const NOTHING: GroupOffsets = new Map();

/** A committed offset that a lower one has replaced. */
export interface Rewind extends TopicPartition {
  readonly groupId: string;
  readonly from: bigint;
  readonly to: bigint;
}

export class OffsetStore {
  /** While this is set, `put` adds to it each offset that goes backwards. Its owner empties it. */
  rewinds: Rewind[] | undefined;
  readonly #groups = new Map<string, Map<string, Map<number, CommittedOffset>>>();
  /** The topic ids with which each topic name was committed, even if those offsets were removed since. They reveal a deleted topic. */
  readonly #topicIds = new Map<string, Set<string>>();
  /** The topic of the last `put`. The next offset usually has the same one. */
  #last = { topic: "", topicId: "" };
  #count = 0;

  /** The number of committed offsets, over all groups. */
  get count(): number {
    return this.#count;
  }

  ofGroup(groupId: string): GroupOffsets {
    return this.#groups.get(groupId) ?? NOTHING;
  }

  get(groupId: string, { topic, partition }: TopicPartition): CommittedOffset | undefined {
    return this.#groups.get(groupId)?.get(topic)?.get(partition);
  }

  put(groupId: string, { topic, partition }: TopicPartition, committed: CommittedOffset): void {
    const partitions = this.#groups.get(groupId)?.get(topic) ?? this.#addTopic(groupId, topic);
    const before = partitions.get(partition);
    partitions.set(partition, committed);
    const { topicId, offset } = committed;
    if (before === undefined) this.#count += 1;
    else if (offset < before.offset && topicId === before.topicId)
      this.rewinds?.push({ groupId, topic, partition, from: before.offset, to: offset });
    if (topic !== this.#last.topic || topicId !== this.#last.topicId) this.#noteTopic(topic, topicId);
  }

  #addTopic(groupId: string, topic: string): Map<number, CommittedOffset> {
    const partitions = new Map<number, CommittedOffset>();
    this.#groups.getOrInsertComputed(groupId, () => new Map()).set(topic, partitions);
    return partitions;
  }

  #noteTopic(topic: string, topicId: string): void {
    this.#last = { topic, topicId };
    this.#topicIds.getOrInsertComputed(topic, () => new Set()).add(topicId);
  }

  /**
   * Returns the names of the topics with offsets for which `isGone` is true. The caller must remove those offsets. A topic is returned
   * again only after a new `put` for it.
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
    if (topics === undefined || partitions === undefined || !partitions.delete(partition)) return;
    this.#count -= 1;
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
