/** All that the cluster's bucket has ever held: each image and each object. A restored cluster is compared with it. */
import type { BackupWorld } from "../../../src/backup/backup-world.ts";
import { readBatches } from "../../../src/backup/transactions/range-batches.ts";
import { findSourceId } from "../../../src/metadata/edits/topic-fork.ts";
import type { ClusterImage } from "../../../src/metadata/image.ts";
import { DATA_PREFIX } from "../../../src/metadata/log/keys.ts";
import type { RangeEntry } from "../../../src/metadata/range-run.ts";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import { streamKey } from "../../../src/storage/types.ts";
import { type NamedLog, PageTree } from "../checkers/page-tree.ts";
import type { BucketWatcher, Slot } from "../world/watched-bucket.ts";

export class Original implements BucketWatcher {
  readonly pages = new PageTree();
  /** By slot. */
  readonly images = new Map<number, ClusterImage>();
  readonly #objects: MemoryStore;
  /** By `streamKey`: the ranges as they were uploaded. */
  readonly #uploads = new Map<string, RangeEntry[]>();
  readonly #world: BackupWorld;

  constructor(world: BackupWorld) {
    this.#world = world;
    this.#objects = new MemoryStore(world.clock);
  }

  onCreated(key: string, bytes: Uint8Array): void {
    if (!key.startsWith(DATA_PREFIX)) return;
    this.pages.add(key, bytes);
    void this.#objects.put(key, bytes);
  }

  onSlot({ records, after }: Slot): void {
    this.images.set(after.slot, after);
    for (const record of records) {
      if (record.type !== "object-committed") continue;
      for (const range of record.ranges) {
        const found = after.getPartitionState(range.topicId, range.partition)?.ranges.find(range.baseOffset);
        if (found !== undefined) this.#uploads.getOrInsert(streamKey(range), []).push(found);
      }
    }
  }

  /** The batches of a log of an image, from its start on. */
  async readKept(log: NamedLog): Promise<readonly Buffer[]> {
    const { ranges, logStartOffset } = log.topic.partitions[log.partition]!;
    return this.#read(log, this.pages.listLeaves(ranges), logStartOffset);
  }

  /** The batches that were uploaded after that image. */
  readLater(log: NamedLog, endOffset: number): Promise<readonly Buffer[]> {
    const { topic, partition } = log;
    const uploads = this.#uploads.get(streamKey({ topicId: topic.topicId, partition })) ?? [];
    const ranges = uploads.filter(({ baseOffset }) => baseOffset < endOffset);
    return this.#read(log, ranges, topic.partitions[partition]!.committedEndOffset);
  }

  async #read({ topic, partition }: NamedLog, ranges: readonly RangeEntry[], fromOffset: number): Promise<readonly Buffer[]> {
    const found: Buffer[] = [];
    for (const range of ranges.filter(({ endOffset }) => endOffset > fromOffset)) {
      const topicId = findSourceId(topic, range.object) ?? topic.topicId;
      const wanted = { topicId, topic: topic.name, partition, range, sinceMs: Number.NEGATIVE_INFINITY };
      for await (const [, batches] of readBatches(this.#objects, range.object, [wanted], this.#world))
        for (const { bytes, lastOffset } of batches) if (lastOffset >= fromOffset) found.push(Buffer.from(bytes));
    }
    return found;
  }
}
