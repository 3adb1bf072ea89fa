/**
 * Keeps the committed offsets of a deleted topic for as long as it can be undeleted, and gives them to the undeleted topic.
 *
 * As in Kafka, clients see no offsets of a deleted topic, and a new topic of its name begins without any. So the offsets move to another
 * key in __consumer_offsets, whose topic is `@TOPIC_ID`. No topic can have that name, so releases before 0.8.0 remove such offsets.
 * A kept offset does not need its group to exist, and does not expire by itself.
 */
import type { TopicPartition } from "../../coordinator/topic-partition.ts";
import type { TopicFate } from "../../metadata/undelete/deleted-topics.ts";
import type { CommittedOffset } from "../group-types.ts";
import type { GroupOffsets } from "./offset-store.ts";

/** One broker keeps offsets of deleted topics until they take this much memory. */
export const MAX_KEPT_BYTES = 32 * 1024 * 1024;

export const isKeptTopic = (topic: string): boolean => topic.startsWith("@");

/** A new value for an offset's key. Undefined removes the offset. */
export type OffsetChange = readonly [at: TopicPartition, committed: CommittedOffset | undefined];

/** Returns what has become of the topic for which an offset was committed, or undefined if the offset stays under `topic`. */
export type FindFate = (topic: string, topicId: string) => TopicFate | undefined;

/** Plans where a group's offsets of `topics` move. Each new key is written before the old one is removed, so a crash loses no offset. */
export function planMoves(offsets: GroupOffsets, topics: readonly string[], findFate: FindFate, nowMs: number): OffsetChange[] {
  const changes: OffsetChange[] = [];
  for (const topic of topics) {
    for (const [partition, committed] of offsets.get(topic) ?? []) {
      const fate = findFate(topic, committed.topicId);
      if (fate === undefined) continue;
      if (fate === "kept") changes.push([{ topic: `@${committed.topicId}`, partition }, committed]);
      if (typeof fate === "object") {
        const { name, topicId } = fate;
        changes.push([
          { topic: name, partition },
          { ...committed, topicId, commitTimestampMs: nowMs, expireTimestampMs: undefined },
        ]);
        if (name === topic) continue;
      }
      changes.push([{ topic, partition }, undefined]);
    }
  }
  return changes;
}
