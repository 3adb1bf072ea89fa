/**
 * Removes missing and damaged objects from the metadata image of a forced restore, so that each partition opens and can be read to its end.
 *
 * Empty batches take the place of lost records, and consumers skip them. A partition whose checkpoint (its saved producer state) is lost
 * gets none, so its leader rebuilds that state from the batches. An empty checkpoint would make aborted records visible.
 */
import { ObjectEdits } from "../../metadata/edits/object-edits.ts";
import { TopicMap } from "../../metadata/edits/topic-map.ts";
import { ClusterImage } from "../../metadata/image.ts";
import { ImageDraft } from "../../metadata/image-draft.ts";
import { ImageHash } from "../../metadata/image-hash.ts";
import { pageMissing, readPage } from "../../metadata/pages/page-reader.ts";
import type { RangeEntry, SegmentObject } from "../../metadata/range-run.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { MAX_EMPTY_OFFSETS, makeEmptyBatch } from "../../partition/batch/empty-batch.ts";
import type { StreamId } from "../../storage/types.ts";
import type { BackupWorld } from "../backup-world.ts";
import type { Fault } from "../object-copier.ts";
import { SegmentBuilder } from "../segment-builder.ts";

interface Repair {
  readonly draft: ImageDraft;
  readonly store: ObjectStore;
  readonly world: BackupWorld;
  readonly lostKeys: ReadonlySet<string>;
}

interface LostRange extends StreamId {
  readonly range: RangeEntry;
}

interface FilledRange extends LostRange {
  readonly fillers: RangeEntry[];
}

/**
 * Returns the metadata image without the lost objects. `store` is the new cluster's object store, which already has all other objects. The
 * image keeps its position in the metadata log, so a repeated restore writes its snapshot at the same position.
 */
export async function dropLostObjects(
  image: ClusterImage,
  faults: readonly Fault[],
  store: ObjectStore,
  world: BackupWorld,
): Promise<ClusterImage> {
  const draft = new ImageDraft(image);
  const repair = { draft, store, world, lostKeys: new Set(faults.map(({ object }) => object.key)) };
  const byRoot = Map.groupBy(faults, ({ root }) => root.key);
  for (const key of [...byRoot.keys()].sort()) await pageIn(byRoot.get(key)![0]!.root, byRoot.get(key)!, repair);
  const filled = await writeFillers(listLostRanges(repair), repair);
  releaseLostSteps(repair);
  const { parts } = draft.done();
  const hash = new ImageHash(parts.hash);
  const [topics, objects] = [new TopicMap(parts, hash), new ObjectEdits(parts, hash)];
  for (const { topicId, partition: index, range, fillers } of filled) {
    const partition = topics.requirePartition(topicId, index);
    topics.setPartition(topicId, index, { ...partition, ranges: partition.ranges.splice(range.baseOffset, range.endOffset, fillers) });
    topics.rehashRanges(topicId, index, [range], fillers);
    objects.refer(range.object, -1);
    for (const { object } of fillers) objects.refer(object, 1);
  }
  for (const { topicId, partitions } of [...topics.allAndHidden()]) {
    for (const [index, partition] of [...partitions.entries()]) {
      if (partition.checkpoint === undefined || !repair.lostKeys.has(partition.checkpoint.object.key)) continue;
      topics.setPartition(topicId, index, { ...partition, checkpoint: undefined });
      objects.refer(partition.checkpoint.object, -1);
    }
  }
  for (const key of repair.lostKeys) if (objects.get(key) !== undefined) objects.remove(key);
  return new ClusterImage({ ...parts, ...topics.done(), ...objects.done(), slot: image.slot, hash: hash.value });
}

/**
 * If a page lists a lost object, directly or through other pages, this replaces the page in the metadata image by the
 * entries that it lists. Pages are immutable, so the lost object's entry can be edited only once it is in the image.
 */
async function pageIn(page: SegmentObject, faults: readonly Fault[], repair: Repair): Promise<void> {
  const { draft, store, world, lostKeys } = repair;
  if (page.page === undefined || lostKeys.has(page.key)) return;
  const members = await readPage(store, world.crc32c, page.key, page.page.hash);
  if (members === undefined) throw pageMissing(page.key);
  const users = listPartitions(draft).filter(({ state }) => state.ranges.find(members[0]!.baseOffset)?.object.key === page.key);
  const topicIds = users.map(({ topicId }) => topicId);
  draft.apply({ type: "paged-in", objectKey: page.key, topicIds, partition: users[0]?.partition ?? 0, members });
  for (const { object, baseOffset, endOffset } of members) {
    const below = faults.filter(({ member }) => member !== undefined && member.baseOffset >= baseOffset && member.baseOffset < endOffset);
    if (below.length > 0) await pageIn(object, below, repair);
  }
}

/** Lists the partitions sorted by topic id, because an `ImageDraft` has no fixed order of topics. */
function listPartitions(draft: ImageDraft) {
  return [...draft.topicsAndHidden()]
    .sort((left, right) => (left.topicId < right.topicId ? -1 : 1))
    .flatMap(({ topicId, partitions }) => partitions.map((state, partition) => ({ topicId, partition, state })));
}

/** Returns the offset ranges whose objects are lost, as one list for each affected partition. */
function listLostRanges({ draft, lostKeys }: Repair): readonly (readonly LostRange[])[] {
  return listPartitions(draft)
    .map(({ state, ...id }) => [...state.ranges].filter(({ object }) => lostKeys.has(object.key)).map((range) => ({ ...id, range })))
    .filter((ranges) => ranges.length > 0);
}

/**
 * Writes objects with empty batches to replace the lost ranges. An object can hold only one range of each partition, so each round takes
 * one lost range of each. The metadata does not refer to the new objects yet.
 */
async function writeFillers(lost: readonly (readonly LostRange[])[], repair: Repair): Promise<readonly FilledRange[]> {
  const { draft, store, world, lostKeys } = repair;
  // The keys of the new objects include a hash of the lost objects' keys. So if the restore is repeated and finds other objects lost, it
  // does not overwrite these new objects.
  const nonce = Bun.hash
    .xxHash64([...lostKeys].sort().join())
    .toString(16)
    .padStart(16, "0");
  const builder = new SegmentBuilder({ store, crc32c: world.crc32c, writer: "restore", nonce });
  const filled: FilledRange[] = [];
  for (let [round, known, left] = [0, 0, lost]; left.length > 0; round++, left = left.filter(({ length }) => length > round)) {
    const open = new Map<string, FilledRange>();
    for (const each of left.map((ranges) => ranges[round]!)) {
      const { baseOffset: first, endOffset, maxTimestampMs } = each.range;
      open.set(`${each.topicId} ${each.partition}`, { ...each, fillers: [] });
      for (let baseOffset = first; baseOffset < endOffset; baseOffset += MAX_EMPTY_OFFSETS) {
        const offsets = Math.min(MAX_EMPTY_OFFSETS, endOffset - baseOffset);
        // The leader epoch of the lost batches is unknown, so the empty batch gets epoch 0. That is harmless, because only a higher epoch
        // than the previous batch's counts as the start of a new epoch.
        const bytes = makeEmptyBatch({ baseOffset, offsets, leaderEpoch: 0 }, world.crc32c);
        await builder.add(each, 0, { bytes, baseOffset, lastOffset: baseOffset + offsets - 1, maxTimestampMs });
      }
    }
    for (const record of (await builder.finish()).slice(known)) {
      known += 1;
      if (record.type !== "object-committed") continue;
      draft.apply({ ...record, ranges: [] });
      const { object } = draft.getObject(record.objectKey)!;
      for (const { topicId, partition, baseOffset, endOffset, maxTimestampMs, sizeBytes } of record.ranges)
        open.get(`${topicId} ${partition}`)!.fillers.push({ baseOffset, endOffset, maxTimestampMs, sizeBytes, object });
    }
    for (const each of open.values()) filled.push(each);
  }
  return filled;
}

/**
 * Drops the parts of log compaction's undo history that need a lost object. That history has a partition's offset ranges as they were
 * before each recent compaction. The newest entry that refers to a lost object is dropped, together with all older ones.
 */
function releaseLostSteps({ draft, lostKeys }: Repair): void {
  for (const { topicId, partition, state } of listPartitions(draft)) {
    const step = state.uncleaned?.findLast(({ ranges }) => ranges.some(({ object }) => lostKeys.has(object.key)));
    if (step !== undefined) draft.apply({ type: "uncleaned-released", topicId, partition, lastSlot: step.slot });
  }
}
