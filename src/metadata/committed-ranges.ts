/**
 * Answers the storage module's questions about which segment objects in the bucket hold a partition's records. It always uses this broker's
 * newest metadata.
 */
import type { CheckpointPlace, CommittedRange, CommittedRangesPort, StreamOwner } from "../storage/ports.ts";
import type { StreamId } from "../storage/types.ts";
import { findCheckpointEnd, findForkedEnd, findSharedEnd, findSourceId } from "./edits/topic-fork.ts";
import type { PartitionState, TopicState } from "./entities.ts";
import type { MetadataLog } from "./log/metadata-log.ts";
import { cutMembers, type PageMember } from "./pages/page-members.ts";
import type { PageReader } from "./pages/page-reader.ts";
import type { RangeEntry, SegmentObject } from "./range-run.ts";

export class ImageCommittedRanges implements CommittedRangesPort {
  readonly #log: Pick<MetadataLog, "image">;
  readonly #pages: PageReader;

  constructor(log: Pick<MetadataLog, "image">, pages: PageReader) {
    this.#log = log;
    this.#pages = pages;
  }

  get imageSlot(): number {
    return this.#log.image.slot;
  }

  findRange(stream: StreamId, offset: number): CommittedRange | undefined {
    const range = this.#partition(stream)?.ranges.find(offset);
    return range === undefined ? undefined : toCommittedRange(range, findStoredAs(this.#topic(stream), stream, range.object));
  }

  getRanges(stream: StreamId): readonly CommittedRange[] {
    const ranges: CommittedRange[] = [];
    const topic = this.#topic(stream);
    topic?.partitions[stream.partition]?.ranges.forEach((range) => {
      ranges.push(toCommittedRange(range, findStoredAs(topic, stream, range.object)));
    });
    return ranges;
  }

  async readPage(stream: StreamId, range: CommittedRange): Promise<readonly CommittedRange[] | undefined> {
    return this.#toRanges(stream, range, await this.#pages.read(range.objectKey, range.page!.hash));
  }

  getCachedPage(stream: StreamId, range: CommittedRange, offset?: number): readonly CommittedRange[] | undefined {
    const members = this.#pages.getCached(range.objectKey);
    if (members === undefined || offset === undefined) return this.#toRanges(stream, range, members);
    const member = members.find(({ endOffset }) => offset < endOffset);
    return this.#toRanges(stream, range, member === undefined ? [] : [member]);
  }

  getRangesToken(stream: StreamId): object | undefined {
    return this.#partition(stream)?.ranges;
  }

  getObjectBytes(objectKey: string): number | undefined {
    return this.#log.image.getObject(objectKey)?.object.sizeBytes;
  }

  /**
   * Returns whether this object in the bucket is known to have data of several partitions. One partition refers to an object at most twice:
   * once for its records, and once for its saved producer state. So a third reference proves that the object is shared.
   *
   * The result is false for an old object whose metadata was moved from memory to the bucket. Only objects with the records of a single
   * partition are moved that way.
   */
  isShared(objectKey: string): boolean {
    return this.countReferences(objectKey) > 2;
  }

  countReferences(objectKey: string): number {
    return this.#log.image.getObject(objectKey)?.references ?? 0;
  }

  getCommittedEnd(stream: StreamId): number {
    return this.#partition(stream)?.committedEndOffset ?? 0;
  }

  getOwner(stream: StreamId): StreamOwner | undefined {
    const partition = this.#partition(stream);
    return partition === undefined ? undefined : { walId: partition.ownerWalId, leaderEpoch: partition.leaderEpoch };
  }

  getCheckpoint(stream: StreamId): CheckpointPlace | undefined {
    const checkpoint = this.#partition(stream)?.checkpoint;
    if (checkpoint === undefined) return undefined;
    const place = { objectKey: checkpoint.object.key, endOffset: checkpoint.endOffset };
    const storedAs = findStoredAs(this.#topic(stream), stream, checkpoint.object);
    if (storedAs === undefined) return place;
    return { ...place, storedAs, sharedEnd: findSharedEnd(this.#topic(stream)!, stream.partition, checkpoint.object) };
  }

  getForkedEnd({ topicId, partition }: StreamId): number | undefined {
    const topic = this.#log.image.parts.topicsById.get(topicId);
    return topic && findForkedEnd(topic, partition);
  }

  getStateEnd({ topicId, partition }: StreamId): number {
    const topic = this.#log.image.parts.topicsById.get(topicId);
    return topic === undefined ? 0 : findCheckpointEnd(topic, partition);
  }

  #toRanges(stream: StreamId, page: CommittedRange, members: readonly PageMember[] | undefined): readonly CommittedRange[] | undefined {
    const topic = this.#topic(stream);
    if (topic === undefined || members === undefined) return undefined;
    return cutMembers(members, page.endOffset).map((range) => ({
      ...toCommittedRange(range, findStoredAs(topic, stream, range.object)),
      objectBytes: range.object.sizeBytes,
    }));
  }

  #topic({ topicId }: StreamId): TopicState | undefined {
    return this.#log.image.parts.topicsById.get(topicId);
  }

  #partition(stream: StreamId): PartitionState | undefined {
    return this.#log.image.getPartitionState(stream.topicId, stream.partition);
  }
}

function toCommittedRange(range: RangeEntry, storedAs: StreamId | undefined): CommittedRange {
  const { object, baseOffset, endOffset, maxTimestampMs, sizeBytes } = range;
  const committed = { objectKey: object.key, baseOffset, endOffset, maxTimestampMs, sizeBytes };
  if (object.page !== undefined) return { ...committed, page: object.page };
  return storedAs === undefined ? committed : { ...committed, storedAs };
}

/**
 * A cloned topic (fork) shares objects in which the records are stored under the source topic's id. Returns that source partition, or
 * undefined if the object stores the records under the topic's own id.
 */
function findStoredAs(topic: TopicState | undefined, { partition }: StreamId, object: SegmentObject): StreamId | undefined {
  const sourceId = topic?.fork === undefined ? undefined : findSourceId(topic, object);
  return sourceId === undefined ? undefined : { topicId: sourceId, partition };
}
