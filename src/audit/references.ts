/** Looks up in the cluster metadata what a segment object contains: the records and the producer state of each partition in it. */

import { findSourceId } from "../metadata/edits/topic-fork.ts";
import type { ClusterImage } from "../metadata/image.ts";
import type { RangeEntry, SegmentObject } from "../metadata/range-run.ts";
import { listUncleanedRanges } from "../metadata/uncleaned.ts";
import type { CheckedSegment } from "../storage/segment/check-segment.ts";
import type { StreamId } from "../storage/types.ts";
import type { PlacedRange, WalkedLog } from "./page-walk.ts";

export interface Reference {
  readonly topic: string;
  readonly topicId: string;
  readonly partition: number;
  /** True if the topic has been deleted. Its data is then needed only for `weir topic undelete`. */
  readonly isDeleted?: boolean;
  /**
   * The topic id under which the object stores the data. It can differ from `topicId`, because a forked (cloned) topic shares the objects
   * of its original.
   */
  readonly storedTopicId: string;
  /**
   * What the object holds. "producer-state" is the partition's newest checkpoint, which is needed to open the partition.
   * "uncleaned-records" are the records from before a log compaction. Only a restore reads those.
   */
  readonly what: "records" | "uncleaned-records" | "producer-state";
  /** The first offset of the records. It is 0 for producer state, which reflects all records up to `endOffset`. */
  readonly baseOffset: number;
  readonly endOffset: number;
}

/**
 * Finds out which partitions and offsets are stored in each object of `keys`, with one pass over the cluster metadata. Records below the
 * log start offset are left out.
 */
export function findReferences(image: ClusterImage, keys: ReadonlySet<string>): ReadonlyMap<string, readonly Reference[]> {
  const found = new Map<string, Reference[]>();
  const add = (key: string, reference: Reference) => found.getOrInsertComputed(key, () => []).push(reference);
  for (const topic of image.topicsAndHidden()) {
    for (const [partition, state] of topic.partitions.entries()) {
      const { ranges, checkpoint } = state;
      const log = { topic, partition };
      const addRanges = (what: Reference["what"], all: Iterable<RangeEntry>): void => {
        for (const range of all) {
          const reference = keys.has(range.object.key) ? toReference(log, range, what) : undefined;
          if (reference !== undefined) add(range.object.key, reference);
        }
      };
      addRanges("records", ranges);
      addRanges("uncleaned-records", listUncleanedRanges(state));
      if (checkpoint === undefined || !keys.has(checkpoint.object.key)) continue;
      const { object, endOffset } = checkpoint;
      add(object.key, { ...toPlace(log, object), what: "producer-state", baseOffset: 0, endOffset });
    }
  }
  return found;
}

/**
 * Converts offset ranges that `walkPages` has found to the topic, partition and offsets that a report shows. Ranges that no partition uses,
 * or that lie below the log start offset, are left out.
 */
export function toReferences(places: readonly PlacedRange[]): readonly Reference[] {
  return places.flatMap(({ log, range }) => (log && toReference(log, range, "records")) ?? []);
}

function toReference(log: WalkedLog, { object, baseOffset, endOffset }: RangeEntry, what: Reference["what"]): Reference | undefined {
  const { logStartOffset } = log.topic.partitions[log.partition]!;
  if (endOffset <= logStartOffset) return undefined;
  return { ...toPlace(log, object), what, baseOffset: Math.max(baseOffset, logStartOffset), endOffset };
}

function toPlace({ topic, partition }: WalkedLog, object: SegmentObject) {
  const { name, topicId, hidden } = topic;
  const place = { topic: name, topicId, partition, storedTopicId: findSourceId(topic, object) ?? topicId };
  return hidden === undefined ? place : { ...place, isDeleted: true };
}

/** Counts, for each object number, the references that are kept only to undo log compaction. */
export function countUncleanedReferences(image: ClusterImage): ReadonlyMap<number, number> {
  const counts = new Map<number, number>();
  for (const { partitions } of image.topicsAndHidden()) {
    for (const { object } of partitions.flatMap(listUncleanedRanges)) counts.set(object.number, (counts.get(object.number) ?? 0) + 1);
  }
  return counts;
}

/** Returns the parts of `references` that lie in the damaged blocks or checkpoints of a segment object. */
export function selectDamaged(references: readonly Reference[], segment: CheckedSegment): readonly Reference[] {
  const { index, damagedBlocks, damagedCheckpoints } = segment;
  if (index === undefined) return references;
  const damaged: Reference[] = [];
  for (let i = 0; i < index.streamCount; i += 1) {
    const { stream, firstBlock, blockCount } = index.getStream(i);
    const own = references.filter((reference) => isOf(reference, stream));
    if (damagedCheckpoints.has(i)) damaged.push(...own.filter(({ what }) => what === "producer-state"));
    for (let number = firstBlock; number < firstBlock + blockCount; number += 1) {
      if (!damagedBlocks.has(number)) continue;
      const block = index.getBlock(number);
      for (const reference of own) {
        const baseOffset = Math.max(reference.baseOffset, block.baseOffset);
        const endOffset = Math.min(reference.endOffset, block.endOffset);
        if (reference.what !== "producer-state" && baseOffset < endOffset) damaged.push({ ...reference, baseOffset, endOffset });
      }
    }
  }
  return damaged;
}

export function describeReference({ topic, partition, isDeleted, what, baseOffset, endOffset }: Reference): string {
  const log = `${isDeleted === true ? "the deleted " : ""}${topic}-${partition}`;
  if (what === "producer-state") return `producer state of ${log}`;
  const offsets = `${log} offsets ${baseOffset} to ${endOffset - 1}`;
  return what === "records" ? offsets : `${offsets} as they were before log compaction`;
}

function isOf(reference: Reference, { topicId, partition }: StreamId): boolean {
  return reference.storedTopicId === topicId && reference.partition === partition;
}
