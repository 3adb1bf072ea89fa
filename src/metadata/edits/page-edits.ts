/**
 * A page is an object in the bucket that lists old data objects, so that their metadata need not stay in memory (`../pages/README.md`).
 * This class applies the metadata records that move objects from the in-memory image to a page, or back.
 *
 * The controller has already validated each record. The assertions here enforce two rules again, whoever wrote the record:
 * - An object leaves the image only together with all its references.
 * - An object returns to the image only from the page that lists it.
 */
import { assert } from "../../base/assert.ts";
import { cutMembers, hashMembers, spanMembers, toReplacedMember } from "../pages/page-members.ts";
import type { RangeEntry, SegmentObject } from "../range-run.ts";
import type { RecordBodies } from "../records.ts";
import type { ObjectEdits } from "./object-edits.ts";
import { findCheckpointEnd } from "./topic-fork.ts";
import type { TopicMap } from "./topic-map.ts";

export class PageEdits {
  readonly #objects: ObjectEdits;
  readonly #topics: TopicMap;

  constructor(objects: ObjectEdits, topics: TopicMap) {
    this.#objects = objects;
    this.#topics = topics;
  }

  /**
   * Frees memory by replacing the metadata of consecutive offset ranges of a partition with one pointer to `page`. `page` is an object in
   * the bucket that lists those ranges. The data objects of the ranges are also removed from the in-memory metadata. The caller must
   * already have added `page` to the metadata, with a reference count of 0.
   */
  takeRanges(page: SegmentObject, { topicIds, partition: index, baseOffset, endOffset }: RecordBodies["ranges-paged"]): void {
    let members: readonly RangeEntry[] = [];
    for (const topicId of topicIds) {
      const run = this.#topics.requirePartition(topicId, index).ranges.findExactly(baseOffset, endOffset);
      assert(run !== undefined && hashMembers(run) === page.page?.hash, `${page.key} does not list the ranges of ${topicId}-${index}`);
      this.#splice(topicId, index, run, [spanMembers(run, page)]);
      members = run;
    }
    for (const { object } of members) this.#objects.remove(object.key);
  }

  /**
   * Saves memory by moving the metadata of old, replaced objects to `page`, an object in the bucket that lists them. Merging or log
   * compaction has rewritten these objects, and they are kept for a while before they are deleted. The earliest of their rewrite times is
   * stored as the rewrite time of `page`.
   */
  takeReplaced(page: SegmentObject, { memberKeys }: RecordBodies["replaced-paged"]): void {
    const members = memberKeys.map((key) => toReplacedMember(this.#objects.require(key)));
    assert(hashMembers(members) === page.page?.hash, `${page.key} does not list the objects that it takes`);
    for (const key of memberKeys) this.#objects.remove(key);
    this.#objects.release(page, 0, Math.min(...members.map(({ replacedAtMs = 0 }) => replacedAtMs)));
  }

  pageIn(record: RecordBodies["paged-in"]): void {
    const { objectKey, members } = record;
    assert(this.#objects.require(objectKey).object.page?.hash === hashMembers(members), `${objectKey} is no page with this list`);
    this.restoreMembers({ ...record, baseOffset: members[0]!.baseOffset });
  }

  restoreMembers({ objectKey, topicIds, partition: index, baseOffset, members }: RecordBodies["page-repaired"]): void {
    const { page: _, ...plain } = this.#objects.require(objectKey).object;
    for (const { object, replacedAtMs } of members) {
      this.#objects.add(object);
      if (replacedAtMs !== undefined) this.#objects.release(object, 0, replacedAtMs);
    }
    for (const topicId of topicIds) {
      const { ranges, logStartOffset } = this.#topics.requirePartition(topicId, index);
      const range = ranges.find(baseOffset);
      assert(range?.object.key === objectKey, `${topicId}-${index} has no range in ${objectKey}`);
      // Move the offset ranges that a page lists back into memory. Drop those below the log start offset, but only if the
      // page held the partition's first ranges. An undeleted topic may still have ranges before the page, and dropping later ones would
      // leave a hole in its offsets.
      const isFirst = ranges.find(0)?.baseOffset === range.baseOffset;
      const keepFrom = isFirst ? Math.min(logStartOffset, findCheckpointEnd(this.#topics.require(topicId), index)) : 0;
      const kept = cutMembers(members, range.endOffset).filter(({ endOffset }) => endOffset > keepFrom);
      this.#splice(topicId, index, [range], kept);
    }
    this.#objects.remove(objectKey);
    this.#objects.add(plain);
  }

  #splice(topicId: string, index: number, removed: readonly RangeEntry[], added: readonly RangeEntry[]): void {
    const partition = this.#topics.requirePartition(topicId, index);
    const ranges = partition.ranges.splice(removed[0]!.baseOffset, removed.at(-1)!.endOffset, added);
    this.#topics.setPartition(topicId, index, { ...partition, ranges });
    this.#topics.rehashRanges(topicId, index, removed, added);
    for (const { object } of removed) this.#objects.refer(object, -1);
    for (const { object } of added) this.#objects.refer(object, 1);
  }
}
