/** Reads the batches and checkpoints of one topic from a backup point. Of an object it reads only the index and that topic's blocks. */
import { Trouble } from "../../base/trouble.ts";
import { finishSteps } from "../../base/work/steps.ts";
import { findSharedEnd, findSourceId } from "../../metadata/edits/topic-fork.ts";
import type { TopicState } from "../../metadata/entities.ts";
import { cutMembers } from "../../metadata/pages/page-members.ts";
import { PAGE_DAMAGED, readPage } from "../../metadata/pages/page-reader.ts";
import type { RangeEntry, SegmentObject } from "../../metadata/range-run.ts";
import { decodeCheckpoint, type PartitionCheckpoint } from "../../partition/checkpoint-format.ts";
import { cutCheckpoint } from "../../partition/forking.ts";
import { IndexCache } from "../../storage/segment/index-cache.ts";
import { openBlock } from "../../storage/segment/open-block.ts";
import { isUnreadable, readIndex, SHORT_TAIL_BYTES } from "../../storage/segment/read-index.ts";
import { segmentDamaged } from "../../storage/segment/segment-format.ts";
import type { BlockEntry, SegmentIndex } from "../../storage/segment/segment-index.ts";
import type { StreamId } from "../../storage/types.ts";
import type { Backup } from "../backup.ts";
import type { BackupWorld } from "../backup-world.ts";
import type { Point } from "../point-format.ts";

export interface TopicSource {
  readonly backup: Backup;
  readonly point: Point;
  readonly topic: TopicState;
  readonly world: BackupWorld;
}

/** The record batches of one block of a segment object. A block is a run of one partition's batches that is compressed as a unit. */
export interface ReadBatches {
  readonly partition: number;
  readonly batches: readonly Uint8Array[];
  /** The offset after the last batch. */
  readonly endOffset: number;
}

interface Wanted {
  readonly partition: number;
  readonly range: RangeEntry;
}

interface WantedBlock extends Wanted {
  readonly entry: BlockEntry;
}

/** The reads in flight, and their raw bytes. A topic with many slow partitions has many small reads. */
const AHEAD = { reads: 32, bytes: 16 * 1024 * 1024 };
const READ_BYTES = 4 * 1024 * 1024;
/** The assumed size of an index. */
const INDEX_BYTES = 1024 * 1024;
const READ_ATTEMPTS = 3;

/**
 * Lists a partition's offset ranges, with each page replaced by the ranges that it lists. The first range begins at
 * `fromOffset` at the earliest.
 */
export async function listRanges(source: TopicSource, partition: number, fromOffset: number): Promise<readonly RangeEntry[]> {
  const { backup, topic, world } = source;
  const found: RangeEntry[] = [];
  const add = async (ranges: readonly RangeEntry[]): Promise<void> => {
    for (const range of ranges.filter(({ endOffset }) => endOffset > fromOffset)) {
      const { key, page } = range.object;
      if (page === undefined) found.push({ ...range, baseOffset: Math.max(range.baseOffset, fromOffset) });
      else await add(cutMembers(await read(source, key, () => readPage(backup.store, world.crc32c, key, page.hash)), range.endOffset));
    }
  };
  const top: RangeEntry[] = [];
  topic.partitions[partition]!.ranges.forEach((range) => void top.push(range));
  await add(top);
  return found;
}

/**
 * Reads a partition's checkpoint (its saved producer state and leader epochs) from the backup, or returns undefined if it has none. A
 * forked topic may still use the checkpoint of the topic that it was forked from. That is then cut back to the offset at which the fork was
 * made.
 */
export async function readCheckpoint(source: TopicSource, partition: number): Promise<PartitionCheckpoint | undefined> {
  const { backup, topic, world } = source;
  const object = topic.partitions[partition]!.checkpoint?.object;
  if (object === undefined) return undefined;
  const place = (await openIndex(source, object)).findStream(toStream(topic, partition, object))?.checkpoint;
  const stored = await read(source, object.key, async () => {
    const bytes = place && (await backup.store.get(object.key, { start: place.position, end: place.position + place.sizeBytes }));
    if (bytes === undefined || world.crc32c(bytes, 0, bytes.length) === place?.crc) return bytes;
    throw segmentDamaged(object.key, `the checkpoint of ${topic.name}-${partition}`, "wrong CRC32C");
  });
  return cutCheckpoint(finishSteps(decodeCheckpoint(stored, world.crc32c)), findSharedEnd(topic, partition, object));
}

/**
 * Yields the batches of the given offset ranges, in order within each partition. `ranges` is indexed by partition. Rejects with the error
 * code "backup-damaged", or with an error of the object store.
 */
export function readTopic(source: TopicSource, ranges: readonly (readonly RangeEntry[])[]): AsyncGenerator<readonly ReadBatches[]> {
  async function* listReads(): AsyncGenerator<readonly WantedBlock[]> {
    for await (const reads of readAhead(
      groupByObject(ranges),
      (group) => planReads(source, group),
      () => INDEX_BYTES,
    ))
      yield* reads;
  }
  const measure = (blocks: readonly WantedBlock[]): number => blocks.reduce((sum, { entry }) => sum + entry.rawBytes, 0);
  return readAhead(listReads(), (blocks) => readBlocks(source, blocks), measure);
}

/** Reads the batches of the range's first block. */
export async function readFirstBatches(source: TopicSource, partition: number, range: RangeEntry): Promise<readonly Uint8Array[]> {
  const first = (await planReads(source, [{ partition, range }]))[0]?.[0];
  return (first && (await readBlocks(source, [first]))[0]?.batches) ?? [];
}

/**
 * Groups the offset ranges of all partitions by segment object, so that the index of a shared object is read only once. The oldest object
 * comes first, except that each partition's ranges must stay in offset order. For example, a merged object is newer than the objects with
 * the partition's later offsets, but is placed before them.
 */
function groupByObject(ranges: readonly (readonly RangeEntry[])[]): readonly (readonly Wanted[])[] {
  const all = ranges.flatMap((ofPartition, partition) => {
    let turn = Number.POSITIVE_INFINITY;
    return ofPartition.toReversed().map((range) => {
      turn = Math.min(turn - 0.5, range.object.number);
      return { partition, range, turn };
    });
  });
  const groups: Wanted[][] = [];
  for (const wanted of all.sort((left, right) => left.turn - right.turn)) {
    if (groups.at(-1)?.[0]?.range.object.key === wanted.range.object.key) groups.at(-1)!.push(wanted);
    else groups.push([wanted]);
  }
  return groups;
}

/**
 * Plans the GET requests for some offset ranges of one segment object. Adjacent blocks are combined into one request, up to about 4 MiB.
 */
async function planReads(source: TopicSource, group: readonly Wanted[]): Promise<readonly (readonly WantedBlock[])[]> {
  const { object } = group[0]!.range;
  const index = await openIndex(source, object);
  const blocks: WantedBlock[] = [];
  for (const { partition, range } of group) {
    const stream = toStream(source.topic, partition, object);
    if (index.findStream(stream) === undefined) throw await damaged(source, `${object.key} lacks the partition ${partition}`);
    for (const entry of index.listBlocks(stream, range.baseOffset, range.endOffset) ?? []) blocks.push({ partition, range, entry });
  }
  const reads: WantedBlock[][] = [];
  let rawBytes = 0;
  for (const block of blocks) {
    const last = reads.at(-1)?.at(-1)?.entry;
    if (last === undefined || last.position + last.storedBytes !== block.entry.position || rawBytes >= READ_BYTES) {
      reads.push([]);
      rawBytes = 0;
    }
    reads.at(-1)!.push(block);
    rawBytes += block.entry.rawBytes;
  }
  return reads;
}

function readBlocks(source: TopicSource, blocks: readonly WantedBlock[]): Promise<readonly ReadBatches[]> {
  const { backup, topic, world } = source;
  const [first, last] = [blocks[0]!, blocks.at(-1)!.entry];
  const { object } = first.range;
  const start = first.entry.position;
  return read(source, object.key, async () => {
    const bytes = await backup.store.get(object.key, { start, end: last.position + last.storedBytes });
    if (bytes === undefined) return undefined;
    const opened: ReadBatches[] = [];
    for (const { partition, range, entry } of blocks) {
      const stored = bytes.subarray(entry.position - start, entry.position - start + entry.storedBytes);
      const block = await openBlock(toStream(topic, partition, object), { objectKey: object.key, entry, stored }, world.jobs);
      const isInRange = (at: number): boolean => block.lastOffset(at) >= range.baseOffset && block.lastOffset(at) < range.endOffset;
      const taken = Array.from({ length: block.batchCount }, (_, at) => at).filter(isInRange);
      const batches = taken.map((at) => block.bytes.subarray(block.batchStart(at), block.batchStart(at + 1)));
      if (taken.length > 0) opened.push({ partition, batches, endOffset: block.lastOffset(taken.at(-1)!) + 1 });
    }
    return opened;
  });
}

function toStream(topic: TopicState, partition: number, object: SegmentObject): StreamId {
  return { topicId: findSourceId(topic, object) ?? topic.topicId, partition };
}

/** The checkpoints and first batches are read partition by partition, and most of them are in a few objects. */
const indexesOfBackups = new WeakMap<Backup, IndexCache>();

function openIndex(source: TopicSource, { key, sizeBytes }: SegmentObject): Promise<SegmentIndex> {
  const { backup, world } = source;
  const indexes = indexesOfBackups.getOrInsertComputed(backup, () => new IndexCache());
  const from = { store: backup.store, crc32c: world.crc32c, ranges: { getObjectBytes: () => sizeBytes, isShared: () => false } };
  return read(source, key, () => indexes.get(key, () => readIndex(from, key, SHORT_TAIL_BYTES)));
}

/** Runs `tryRead`, and retries it if the bytes are damaged, which may have happened in transit. */
async function read<Value>(source: TopicSource, key: string, tryRead: () => Promise<Value | undefined>): Promise<Value> {
  for (let attempt = 1; ; attempt++) {
    try {
      const value = await tryRead();
      if (value === undefined) throw await damaged(source, `${key} is missing`);
      return value;
    } catch (error) {
      if (!(error instanceof Trouble) || !(error.code === PAGE_DAMAGED || isUnreadable(error))) throw error;
      if (attempt === READ_ATTEMPTS) throw await damaged(source, error.message);
    }
  }
}

async function damaged({ backup, point, topic }: TopicSource, cause: string): Promise<Trouble> {
  await backup.refusePruned(point);
  const message = `topic ${topic.name} cannot be read from point ${point.number}: ${cause}`;
  const remedy = "put the object back and repeat the command, or delete the unfinished topic and choose another point with --at";
  return new Trouble({ code: "backup-damaged", message, remedy, retryable: false });
}

async function* readAhead<Item, Value>(
  items: Iterable<Item> | AsyncIterable<Item>,
  start: (item: Item) => Promise<Value>,
  measure: (item: Item) => number,
): AsyncGenerator<Value> {
  const started: { readonly reading: Promise<Value>; readonly bytes: number }[] = [];
  for await (const item of items) {
    const reading = start(item);
    // This only prevents an unhandled rejection. If the read fails, the error is thrown when the consumer of this generator reaches it.
    reading.catch(() => {});
    started.push({ reading, bytes: measure(item) });
    while (started.length > 1 && (started.length > AHEAD.reads || started.reduce((sum, { bytes }) => sum + bytes, 0) > AHEAD.bytes))
      yield started.shift()!.reading;
  }
  for (const { reading } of started) yield reading;
}
