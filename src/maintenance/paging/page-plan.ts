/** Chooses the old offset ranges whose metadata moves to a page in the bucket, and the pages to load back (`README.md`). Pure. */
import { assert } from "../../base/assert.ts";
import { SCHEMAS_TOPIC } from "../../config/topics/topic-names.ts";
import { allows } from "../../metadata/cluster-format.ts";
import { findCheckpointEnd } from "../../metadata/edits/topic-fork.ts";
import type { TopicState } from "../../metadata/entities.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { isSettled } from "../../metadata/maps/settled-counts.ts";
import { depthOf } from "../../metadata/pages/page-members.ts";
import type { RangeEntry } from "../../metadata/range-run.ts";
import { isGapRange } from "../../partition/offset-gap.ts";
import type { StreamId } from "../../storage/types.ts";
import { isYieldedKey } from "../../storage/upload/object-keys.ts";

/** The number of ranges (members) in a full page. */
export const PAGE_WIDTH = 32;
/**
 * How many of a partition's uncompressed objects are kept in the metadata in memory while they wait to be compressed. The unit is full
 * pages.
 */
const YIELDED_PAGES = 8;

/**
 * The inputs for choosing which ranges move to pages, apart from the cluster metadata. The functions are called only for ranges in segment
 * objects, never for pages.
 */
export interface PageRules {
  readonly width: number;
  /**
   * How many of a partition's oldest offset ranges keep their metadata in memory, and do not move to an index object in the bucket (a
   * page). Retention deletes these ranges next. The default is `width`, the number of ranges in a full page.
   */
  readonly keptCount?: number;
  /** Returns whether merging is done with the range. The default is true. */
  readonly isFinal?: (range: RangeEntry) => boolean;
  /**
   * Returns whether the range must not move to a page, because its object is damaged or is known to hold other records too. The default is
   * false.
   */
  readonly isUnfit?: (range: RangeEntry) => boolean;
  /** If true, uncompressed objects do not move to pages yet, because merging is about to compress them. */
  readonly holdsYielded?: boolean;
  /** If true, ranges that are not compacted yet do not move to pages, because log compaction must see the age of each. */
  readonly holdsDirty?: boolean;
}

/**
 * Whether a range's metadata may move to a page. "waits" means that it is expected to move later, together with the adjacent ranges.
 * "stays" means that it is not. Any other value allows it, and lists the ids of the topics that share the range through forks. Only ranges
 * with the same topics fit into one page.
 */
type Verdict = "waits" | "stays" | `with ${string}`;

/**
 * A topic that may share offset ranges with another one through a fork. Only its ranges within [fromOffset, endOffset) may move to pages.
 */
interface Relative {
  readonly topic: TopicState;
  readonly fromOffset: number;
  readonly endOffset: number;
}

/**
 * Returns the sequences of adjacent ranges that the partition's leader should now move to pages, one page for each. They do not overlap.
 * Once they have moved, the next call may find sequences of pages, which go into a higher page.
 */
export function planPageOuts(image: ClusterImage, stream: StreamId, rules: PageRules): readonly (readonly RangeEntry[])[] {
  const topic = image.getTopicOrHidden(stream.topicId);
  const log = topic?.partitions[stream.partition];
  if (topic === undefined || log === undefined || log.ranges.count <= rules.width || !allows(image, "pages")) return [];
  const ranges = [...log.ranges];
  const verdicts = ranges.map(makeJudge(image, topic, stream.partition, rules));
  const runs: (readonly RangeEntry[])[] = [];
  for (let from = 0, to = 1; from < ranges.length; from = to++) {
    const verdict = verdicts[from]!;
    if (verdict === "waits" || verdict === "stays") continue;
    const depth = depthOf(ranges[from]!.object);
    while (verdicts[to] === verdict && depthOf(ranges[to]!.object) === depth) to += 1;
    // A partition's first and newest range never move to a page, so there is a range before and after this sequence.
    const isDeeper = (at: number): boolean => depthOf(ranges[at]!.object) > depth;
    const isBorder = (at: number): boolean => isDeeper(at) || (verdicts[at] !== "waits" && verdicts[at] !== verdict);
    let shortest = Number.POSITIVE_INFINITY;
    if (isDeeper(from - 1) && isDeeper(to)) shortest = 1;
    // A short sequence between two ranges that cannot join it gets a page too. If it consists of pages, it must fill half a page. Such
    // borders come and go, and pages that list only two pages would make the tree deep.
    else if (isBorder(from - 1) && isBorder(to)) shortest = depth === 0 ? 2 : Math.max(2, rules.width / 2);
    for (const run of divide(ranges.slice(from, to), rules.width, shortest)) runs.push(run);
  }
  for (const run of runs) checkRun(topic, stream.partition, run);
  return runs;
}

/**
 * Asserts that a sequence of ranges may move to a page. It must have no deleted records (rule P3 in `metadata/pages/README.md`), and a new
 * leader must be able to open the partition without reading the page.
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
 * Divides the ranges into runs of `width`, and a remainder of at least `shortest`. No run ends with an offset gap, because retention
 * deletes a gap only with the records after it.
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

/** Returns a function that tells whether a range may move to a page. It must be called for each range of the partition, in order. */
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
    // A range that spans the end of the compacted part stays out of pages, because log compaction measures the bytes on each side of
    // that offset.
    if (endOffset >= compactedEndOffset && (baseOffset < compactedEndOffset || holdsDirty === true)) return "waits";
    if (object.page === undefined) {
      if (isUnfit?.(range) === true) return "stays";
      // Wait until merging is done with the range. That does not apply to a hidden topic that retains deleted records, which is never
      // merged.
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
 * Returns the span of offsets whose ranges may move to pages. It excludes the first `keptCount` ranges, on which retention works. It also
 * excludes the newest range and those above the checkpoint, which are read when the partition is opened.
 */
function toRelative(topic: TopicState, partition: number, keptCount: number): Relative {
  const { ranges } = topic.partitions[partition]!;
  const first = findFront(topic, partition) + keptCount;
  if (first >= ranges.count || topic.isInternal || topic.name === SCHEMAS_TOPIC) return { topic, fromOffset: 0, endOffset: 0 };
  const endOffset = Math.min(ranges.get(ranges.count - 1).baseOffset, findCheckpointEnd(topic, partition));
  return { topic, fromOffset: ranges.get(first).baseOffset, endOffset };
}

/** Returns whether the partition needs the range's metadata in memory for now, so that it must not move to a page. */
function isNeeded({ topic, fromOffset, endOffset }: Relative, partition: number, range: RangeEntry): boolean {
  if (range.baseOffset < fromOffset || range.endOffset > endOffset || mayBeCut(topic, partition, range)) return true;
  const { checkpoint, uncleaned = [] } = topic.partitions[partition]!;
  if (checkpoint?.object.key === range.object.key) return true;
  return uncleaned.some(({ ranges }) => ranges[0]!.baseOffset < range.endOffset && range.baseOffset < ranges.at(-1)!.endOffset);
}

/** Returns the index of the first range with live records, which retention checks next. */
function findFront(topic: TopicState, partition: number): number {
  const { ranges, logStartOffset } = topic.partitions[partition]!;
  let at = 0;
  while (at < ranges.count && (ranges.get(at).endOffset <= logStartOffset || isGapRange(ranges.get(at)))) at += 1;
  return at;
}

/**
 * Returns whether a forked topic may use only the first part of this page. That is so if the page is older than the fork, and the shared
 * offsets end with it. Only the page's content shows whether it extends beyond that end.
 */
function mayBeCut({ fork }: TopicState, partition: number, { object, endOffset }: RangeEntry): boolean {
  if (object.page === undefined || fork === undefined) return false;
  return fork.sources.some(({ objectNumber, endOffsets }) => object.number < objectNumber && endOffsets[partition] === endOffset);
}

/**
 * Lists the topics that descend from the same original topic through forks, in a fixed order with hidden ones last. If several share a
 * range, only the first of them moves it to or from a page.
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
 * Returns the pages that must be loaded back into memory, because they may list records that the partition no longer has or deletes next
 * (rule I4 in `metadata/pages/README.md`). They may list further such pages.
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
 * Returns the pages that list uncompressed objects, oldest first, so that they can be loaded and the objects compressed. It returns none
 * while the metadata in memory has enough such objects for merging to work on.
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
  // If forked topics share a page, only the one that also writes it loads it. Otherwise that topic's leader, which may lack CPU, would
  // move the ranges out again.
  const family = listFamily(image, topic, partition);
  return pages.filter((page) => family.find((each) => hasRange(each, partition, page)) === topic);
}
