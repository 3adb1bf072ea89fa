/**
 * To save memory, the metadata of old offset ranges is moved to pages in the bucket (`README.md`). This file chooses
 * the ranges to move, and the pages to load back into memory. The code has no side effects.
 */
import { assert } from "../../base/assert.ts";
import { SCHEMAS_TOPIC } from "../../config/topics/topic-names.ts";
import { findCheckpointEnd } from "../../metadata/edits/topic-fork.ts";
import type { TopicState } from "../../metadata/entities.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { isSettled } from "../../metadata/maps/settled-counts.ts";
import { depthOf } from "../../metadata/pages/page-members.ts";
import type { RangeEntry } from "../../metadata/range-run.ts";
import { isGapRange } from "../../partition/offset-gap.ts";
import type { StreamId } from "../../storage/types.ts";
import { isYieldedKey } from "../../storage/upload/object-keys.ts";

/** The number of offset ranges that a full page lists. A page is an object in the bucket that holds the metadata of old ranges. */
export const PAGE_WIDTH = 32;
/**
 * Objects that were uploaded uncompressed can be compressed later only while their metadata is in memory. A partition keeps the metadata of
 * at most this many times PAGE_WIDTH such objects in memory for that purpose. The rest may move to pages.
 */
const YIELDED_PAGES = 8;

/**
 * The rules for choosing the offset ranges whose metadata moves from memory to pages. `width` is the number
 * of ranges in a full page. The functions are called only for ranges that point to segment objects, never for those that point to pages.
 */
export interface PageRules {
  readonly width: number;
  /**
   * How many of a partition's oldest offset ranges keep their metadata in memory, and do not move to a page. Retention deletes these ranges
   * next. The default is `width`, the number of ranges in a full page.
   */
  readonly keptCount?: number;
  /**
   * Returns whether an offset range will not be merged again. Only then may its metadata move to the bucket. By default, that holds for all
   * ranges.
   */
  readonly isFinal?: (range: RangeEntry) => boolean;
  /**
   * Returns whether the metadata of an offset range must stay in memory, because its object is damaged or is known to hold other records
   * too. By default, no range must.
   */
  readonly isUnfit?: (range: RangeEntry) => boolean;
  /** If true, objects that were uploaded uncompressed keep their metadata in memory for now, because a merge is about to compress them. */
  readonly holdsYielded?: boolean;
  /** If true, the metadata of offset ranges that are not compacted yet stays in memory, because log compaction must see the age of each. */
  readonly holdsDirty?: boolean;
}

/**
 * Says whether the metadata of an offset range may move from memory to a page:
 * - "waits": Not yet. It is expected to move later, together with the adjacent ranges.
 * - "stays": It is not expected to move.
 * - "with TOPIC_IDS": It may move. The ids are those of its topic and of the clones that share the range. Only ranges with the same ids can
 *   go into one page.
 */
type Verdict = "waits" | "stays" | `with ${string}`;

/**
 * A topic or one of its clones, which may share offset ranges. Only its ranges within [fromOffset, endOffset) may have their metadata moved
 * from memory to the bucket.
 */
interface Relative {
  readonly topic: TopicState;
  readonly fromOffset: number;
  readonly endOffset: number;
}

/**
 * Chooses the offset ranges of a partition whose metadata should now move from memory to pages. Each returned
 * list has adjacent ranges, and becomes one page. The lists do not overlap. After the move, each page is a single range, so a later call
 * may combine several pages into a page of the next level.
 */
export function planPageOuts(image: ClusterImage, stream: StreamId, rules: PageRules): readonly (readonly RangeEntry[])[] {
  const topic = image.getTopicOrHidden(stream.topicId);
  const log = topic?.partitions[stream.partition];
  if (topic === undefined || log === undefined || log.ranges.count <= rules.width) return [];
  const ranges = [...log.ranges];
  const verdicts = ranges.map(makeJudge(image, topic, stream.partition, rules));
  const runs: (readonly RangeEntry[])[] = [];
  for (let from = 0, to = 1; from < ranges.length; from = to++) {
    const verdict = verdicts[from]!;
    if (verdict === "waits" || verdict === "stays") continue;
    const depth = depthOf(ranges[from]!.object);
    while (verdicts[to] === verdict && depthOf(ranges[to]!.object) === depth) to += 1;
    // The ranges [from, to) are the candidates for new pages. The indexes `from - 1` and `to` are always valid, because the
    // metadata of a partition's first and newest range never moves to a page.
    const isDeeper = (at: number): boolean => depthOf(ranges[at]!.object) > depth;
    const isBorder = (at: number): boolean => isDeeper(at) || (verdicts[at] !== "waits" && verdicts[at] !== verdict);
    let shortest = Number.POSITIVE_INFINITY;
    if (isDeeper(from - 1) && isDeeper(to)) shortest = 1;
    // These ranges may be too few to fill a page. They still get a page if their neighbours on both sides cannot join
    // them. Ranges that are themselves pages must fill at least half of the new page. The reason is that the neighbours can often join
    // later, and pages that list only two pages would make the tree of pages deep.
    else if (isBorder(from - 1) && isBorder(to)) shortest = depth === 0 ? 2 : Math.max(2, rules.width / 2);
    for (const run of divide(ranges.slice(from, to), rules.width, shortest)) runs.push(run);
  }
  for (const run of runs) checkRun(topic, stream.partition, run);
  return runs;
}

/**
 * Asserts that the metadata of these adjacent offset ranges may move to a page. They must have no deleted
 * records (rule P3 in `metadata/pages/README.md`). A new leader must also be able to open the partition without reading the page.
 */
function checkRun(topic: TopicState, partition: number, run: readonly RangeEntry[]): void {
  const { ranges, logStartOffset } = topic.partitions[partition]!;
  const [{ baseOffset }, last] = [run[0]!, run.at(-1)!];
  assert(
    baseOffset >= logStartOffset && baseOffset > ranges.get(0).baseOffset,
    "P3: no page begins a log, or has deleted records",
    baseOffset,
  );
  assert(!run.some((range) => mayBeCut(topic, partition, range)), "P3: a page that a fork has cut is no member", baseOffset);
  const endOffset = Math.min(ranges.get(ranges.count - 1).baseOffset, findCheckpointEnd(topic, partition));
  assert(last.endOffset <= endOffset && !topic.isInternal, "opening a log reads no page", last.endOffset, endOffset);
  assert(!isGapRange(last), "no page ends with a gap", last.endOffset);
}

/**
 * Divides adjacent offset ranges into groups of `width`, one for each new page. A remainder becomes a group only if it has
 * at least `shortest` ranges. No group ends with a range that is only a gap in the offsets, because retention deletes a gap together with
 * the records after it.
 */
function* divide(ranges: readonly RangeEntry[], width: number, shortest: number): Generator<readonly RangeEntry[]> {
  const end = ranges.findLastIndex((range) => !isGapRange(range)) + 1;
  let from = 0;
  while (end - from >= width) {
    let to = from + width;
    while (isGapRange(ranges[to - 1]!)) to += 1;
    yield ranges.slice(from, to);
    from = to;
  }
  if (end - from >= shortest) yield ranges.slice(from, end);
}

/**
 * Returns a function that tells whether the metadata of an offset range may move from memory to a page. The
 * function must be called for each range of the partition, in offset order.
 */
function makeJudge(image: ClusterImage, topic: TopicState, partition: number, rules: PageRules): (range: RangeEntry) => Verdict {
  const { width, keptCount = width, isFinal, isUnfit, holdsYielded, holdsDirty } = rules;
  const own = toRelative(topic, partition, keptCount);
  const { compactedEndOffset = 0 } = topic.partitions[partition]!;
  let family: readonly Relative[] | undefined;
  let yieldedCount = 0;
  return (range) => {
    const { object, baseOffset, endOffset } = range;
    if (isYieldedKey(object.key) && holdsYielded === true && ++yieldedCount <= (YIELDED_PAGES + 1) * width) return "waits";
    if (isNeeded(own, partition, range)) return "waits";
    // The compacted part of the log ends in some offset range. That range keeps its metadata in memory, because log compaction needs it to
    // measure the compacted and the uncompacted bytes.
    if (endOffset >= compactedEndOffset && (baseOffset < compactedEndOffset || holdsDirty === true)) return "waits";
    if (object.page === undefined) {
      if (isUnfit?.(range) === true) return "stays";
      // The metadata of an offset range stays in memory while the range may still be merged. That does not apply to the hidden copy of a
      // deleted topic, which is never merged.
      if (topic.hidden === undefined && isFinal?.(range) === false) return "waits";
    }
    if (!isSettled(image, object.key)) return "waits";
    const { references } = image.getObject(object.key)!;
    if (references === 1) return `with ${topic.topicId}`;
    family ??= listFamily(image, topic, partition).map((each) => toRelative(each, partition, keptCount));
    const users = family.filter((each) => hasRange(each.topic, partition, range));
    if (users.some((user) => isNeeded(user, partition, range))) return "waits";
    if (users.length !== references || users[0]!.topic !== topic) return "stays";
    return `with ${users.map((user) => user.topic.topicId).join()}`;
  };
}

/**
 * Returns the span of a partition's offsets whose metadata may move from memory to the bucket. The span leaves out the oldest `keptCount`
 * offset ranges, because retention deletes them next. It also leaves out the ranges that are read when the partition is opened: the newest
 * one, and those after the checkpoint of producer state.
 */
function toRelative(topic: TopicState, partition: number, keptCount: number): Relative {
  const { ranges } = topic.partitions[partition]!;
  const first = findFront(topic, partition) + keptCount;
  if (first >= ranges.count || topic.isInternal || topic.name === SCHEMAS_TOPIC) return { topic, fromOffset: 0, endOffset: 0 };
  const endOffset = Math.min(ranges.get(ranges.count - 1).baseOffset, findCheckpointEnd(topic, partition));
  return { topic, fromOffset: ranges.get(first).baseOffset, endOffset };
}

/** Returns whether the partition still needs the metadata of this offset range in memory, so that it must not move to the bucket yet. */
function isNeeded({ topic, fromOffset, endOffset }: Relative, partition: number, range: RangeEntry): boolean {
  if (range.baseOffset < fromOffset || range.endOffset > endOffset || mayBeCut(topic, partition, range)) return true;
  const { checkpoint, uncleaned = [] } = topic.partitions[partition]!;
  if (checkpoint?.object.key === range.object.key) return true;
  return uncleaned.some(({ ranges }) => ranges[0]!.baseOffset < range.endOffset && range.baseOffset < ranges.at(-1)!.endOffset);
}

/**
 * Returns the index of the partition's first offset range that has records at or above the log start offset. Retention checks that range
 * next.
 */
function findFront(topic: TopicState, partition: number): number {
  const { ranges, logStartOffset } = topic.partitions[partition]!;
  let at = 0;
  while (at < ranges.count && (ranges.get(at).endOffset <= logStartOffset || isGapRange(ranges.get(at)))) at += 1;
  return at;
}

/**
 * Returns whether a cloned topic might end its shared offsets in the middle of this page, and so use only the page's first
 * part. That is possible if the page is older than the clone, and is the last range that the clone shares with its source. Only reading the
 * page would show whether it extends beyond the shared offsets.
 */
function mayBeCut({ fork }: TopicState, partition: number, { object, endOffset }: RangeEntry): boolean {
  if (object.page === undefined || fork === undefined) return false;
  return fork.sources.some(({ objectNumber, endOffsets }) => object.number < objectNumber && endOffsets[partition] === endOffset);
}

/**
 * Lists a topic's family: the original topic and all clones that descend from it. The order is fixed, with the hidden copies of deleted
 * topics last. If several of these topics share an offset range, only the first of them moves the range's metadata between memory and the
 * bucket.
 */
function listFamily(image: ClusterImage, topic: TopicState, partition: number): readonly TopicState[] {
  const rootOf = ({ fork, topicId }: TopicState): string => fork?.sources[0]?.topicId ?? topicId;
  const rankOf = ({ hidden, topicId }: TopicState): string => `${Number(hidden !== undefined)}${topicId}`;
  const family = [...image.topicsAndHidden()].filter((each) => rootOf(each) === rootOf(topic) && partition < each.partitions.length);
  return family.sort((left, right) => (rankOf(left) < rankOf(right) ? -1 : 1));
}

function hasRange({ partitions }: TopicState, partition: number, { object, baseOffset, endOffset }: RangeEntry): boolean {
  const found = partitions[partition]!.ranges.find(baseOffset);
  return found?.object.key === object.key && found.baseOffset === baseOffset && found.endOffset === endOffset;
}

/**
 * Returns the pages whose offset ranges must be loaded back into memory. A page must be loaded if it may list
 * records that the partition no longer has, or records that retention deletes next (rule I4 in `metadata/pages/README.md`). A loaded page
 * may list further such pages, which a later call returns.
 */
export function planPageIns(image: ClusterImage, { topicId, partition }: StreamId): readonly RangeEntry[] {
  const topic = image.getTopicOrHidden(topicId);
  const ranges = topic?.partitions[partition]?.ranges;
  if (topic === undefined || ranges === undefined || topic.hidden !== undefined) return [];
  const pages = new Map<string, RangeEntry>();
  for (let at = Math.min(findFront(topic, partition), ranges.count - 1); at >= 0; at -= 1) {
    const range = ranges.get(at);
    if (range.object.page !== undefined) pages.set(range.object.key, range);
  }
  for (const { endOffsets } of topic.fork?.sources ?? []) {
    const range = ranges.find((endOffsets[partition] ?? 0) - 1);
    if (range !== undefined && mayBeCut(topic, partition, range)) pages.set(range.object.key, range);
  }
  const isDue = (range: RangeEntry | undefined): boolean => range?.object.page === undefined || pages.has(range.object.key);
  const { logStartOffset } = topic.partitions[partition]!;
  assert(isDue(ranges.find(0)) && isDue(ranges.find(logStartOffset)), "I4: a page that begins a log or has its start is paged in");
  return [...pages.values()];
}

/**
 * Some objects are uploaded uncompressed, and compressed later by a merge. This returns a partition's pages that list such
 * objects, oldest first. A page must be loaded into memory before a merge can compress its objects. The result is empty while the in-memory
 * metadata already lists enough uncompressed objects to merge.
 */
export function findYieldedPages(image: ClusterImage, { topicId, partition }: StreamId, width: number): readonly RangeEntry[] {
  const topic = image.getTopicOrHidden(topicId);
  const pages: RangeEntry[] = [];
  let yieldedCount = 0;
  topic?.partitions[partition]?.ranges.forEach((range) => {
    if (range.object.page?.hasYielded === true) pages.push(range);
    else if (isYieldedKey(range.object.key)) yieldedCount += 1;
  });
  if (topic === undefined || pages.length === 0 || yieldedCount >= YIELDED_PAGES * width) return [];
  // If a topic and its clones share a page, only one of them writes that page, and only that topic may load it back into
  // memory. If another topic loaded it, the writer's leader might lack the CPU time to compress the listed objects, and would move their
  // metadata out again.
  const family = listFamily(image, topic, partition);
  return pages.filter((page) => family.find((each) => hasRange(each, partition, page)) === topic);
}
