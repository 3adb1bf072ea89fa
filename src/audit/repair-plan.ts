/**
 * Plans how to rebuild lost metadata pages, which are objects that list old segment objects. It uses the indexes of the segment
 * objects that nothing refers to. `recovery/page-repair.ts` carries out the plan.
 *
 * Each segment object has a number in the metadata, and that number is lost with the page. A cloned topic uses the number to tell whether
 * the object stores records under the clone's topic id or under its source's. So each object gets an unused number that leads to the same
 * topic id. All pages are repaired together, because a number that seems unused could otherwise be in another lost page.
 */
import type { Crc32c } from "../base/crc32c.ts";
import { nonRetryable } from "../base/trouble.ts";
import type { TopicState } from "../metadata/entities.ts";
import type { PageMember } from "../metadata/pages/page-members.ts";
import { pageMissing } from "../metadata/pages/page-reader.ts";
import type { StreamId } from "../storage/types.ts";
import type { AuditedCluster } from "./audited-cluster.ts";
import { type LostPage, walkPages } from "./page-walk.ts";
import { type Reference, toReferences } from "./references.ts";
import { findUnnamedRanges, type UnnamedRange } from "./unnamed-objects.ts";
import { WalkedObjects } from "./walked-objects.ts";

export interface PlannedRepair {
  readonly objectKey: string;
  /** The partition that uses the lost page, or undefined if nothing refers to the page. */
  readonly stream: StreamId | undefined;
  readonly baseOffset: number;
  /**
   * Pages form a tree. These are the readable pages above the lost one, the topmost first. Their
   * entries must be moved back into the metadata before the repair.
   */
  readonly path: readonly { readonly objectKey: string; readonly members: readonly PageMember[] }[];
  readonly members: readonly PageMember[];
  readonly listedCount: number;
  readonly foundCount: number;
  /** The offsets for which no object was found. */
  readonly lost: readonly Reference[];
}

/**
 * Returns a repair for each missing or damaged page, which is an object that lists segment objects. Rejects with a `Trouble` error.
 */
export async function planRepairs(
  cluster: AuditedCluster,
  crc32c: Crc32c,
  onProgress: (text: string) => void,
): Promise<readonly PlannedRepair[]> {
  const numbers = new FreeNumbers(cluster.log.image.nextObjectNumber);
  const named = new WalkedObjects();
  const lost = await walkPages(cluster, {
    visit(placed) {
      named.add(placed);
      numbers.take(placed.range.object.number);
    },
    onProgress,
  });
  if (lost.length === 0) return [];
  for (const { object } of cluster.log.image.objects()) numbers.take(object.number);
  const onMember = ({ object }: PageMember): void => numbers.take(object.number);
  const unnamed = new Set(await findUnnamedRanges({ cluster, crc32c, named, onMember, onProgress }));
  const repairs: PlannedRepair[] = [];
  for (const places of Map.groupBy(lost, ({ range }) => range.object.key).values()) {
    const users = places.filter(({ log }) => log !== undefined).sort((left, right) => right.range.endOffset - left.range.endOffset);
    const { range, log, pages } = users[0] ?? places[0]!;
    const path = [];
    for (const page of pages) {
      const members = await cluster.readPage(page);
      if (members === undefined) throw pageMissing(page.key);
      path.push({ objectKey: page.key, members });
    }
    const found = log === undefined ? [] : takeMembers(users[0]!, unnamed);
    const listedCount = range.object.page!.objectCount;
    const foundCount = found.reduce((sum, { object }) => sum + 1 + (object.page?.objectCount ?? 0), 0);
    repairs.push({
      objectKey: range.object.key,
      stream: log && { topicId: log.topic.topicId, partition: log.partition },
      baseOffset: range.baseOffset,
      path,
      members: toMembers(found, users, numbers),
      listedCount,
      foundCount,
      lost: foundCount >= listedCount ? [] : users.flatMap((user) => findHoles(user, found)),
    });
  }
  return repairs;
}

/**
 * Works out which offset ranges a lost page listed. `unnamed` has the ranges of all objects that nothing refers to, in
 * offset order. Those that belong to the page's partition and lie within its offsets are removed from `unnamed` and returned.
 */
function takeMembers({ range, log }: LostPage, unnamed: Set<UnnamedRange>): readonly UnnamedRange[] {
  const { topic, partition } = log!;
  const found = [...unnamed].filter(({ storedAs, baseOffset }) => {
    const isWithin = storedAs.partition === partition && baseOffset >= range.baseOffset && baseOffset < range.endOffset;
    return isWithin && baseOffset < findSharedEnd(topic, storedAs);
  });
  for (const [at, member] of found.entries()) {
    unnamed.delete(member);
    const before = found[at - 1];
    if (before === undefined || before.endOffset <= member.baseOffset) continue;
    const message = `page ${range.object.key} cannot be rebuilt, because ${before.object.key} and ${member.object.key} both hold offset ${member.baseOffset} of ${topic.name}-${partition}`;
    throw nonRetryable("page-ambiguous", message, "compare them with `weir object inspect`, and move the older one out of the bucket");
  }
  return found;
}

/**
 * Returns the offset up to which the topic includes the records that are stored under the partition `storedAs`. That is Infinity if
 * `storedAs` is the topic's own partition. If the topic was cloned from that partition, it is the offset at which the clone ends.
 */
function findSharedEnd({ topicId, fork }: TopicState, storedAs: StreamId): number {
  if (storedAs.topicId === topicId) return Number.POSITIVE_INFINITY;
  const at = fork?.sources.findIndex((source) => source.topicId === storedAs.topicId) ?? -1;
  return at < 0 ? 0 : Math.min(...fork!.sources.slice(at).map(({ endOffsets }) => endOffsets[storedAs.partition] ?? 0));
}

/**
 * Turns the offset ranges that were found in the bucket into the entries of the rebuilt page. Each entry is extended down to
 * where the previous one ends. That closes the holes that log compaction leaves, for example. An entry that is itself a page keeps its own
 * offsets.
 */
function toMembers(found: readonly UnnamedRange[], users: readonly LostPage[], numbers: FreeNumbers): readonly PageMember[] {
  return found.map(({ storedAs, object, ...range }, at) => {
    let [from, to] = [0, users[0]!.range.object.number];
    for (const { log } of users.filter((user) => object.page === undefined && user.range.endOffset > range.baseOffset)) {
      const sources = log!.topic.fork?.sources ?? [];
      const place = sources.findIndex(({ topicId }) => topicId === storedAs.topicId);
      from = Math.max(from, (place < 0 ? sources.at(-1) : sources[place - 1])?.objectNumber ?? 0);
      to = Math.min(to, sources[place]?.objectNumber ?? to);
    }
    const baseOffset = object.page === undefined ? (found[at - 1]?.endOffset ?? users[0]!.range.baseOffset) : range.baseOffset;
    const { nodeId, walId } = users[0]!.range.object;
    // Retention normally uses the upload time for records without a timestamp. That time was lost with the page that is being rebuilt, so
    // the page's newest record timestamp is used instead.
    const maxTimestampMs = range.maxTimestampMs < 0 ? users[0]!.range.maxTimestampMs : range.maxTimestampMs;
    return { ...range, baseOffset, maxTimestampMs, object: { ...object, nodeId, walId, number: numbers.takeFree(from, to, object.key) } };
  });
}

/**
 * Returns the offsets of a lost page that none of the found objects holds, to report them as lost. In a compacted topic,
 * they include offsets that log compaction had removed from the beginning of an object's range.
 */
function findHoles(user: LostPage, found: readonly UnnamedRange[]): readonly Reference[] {
  const { baseOffset, endOffset } = user.range;
  const bases = [...found.map((range) => range.baseOffset), endOffset];
  const holes = bases.map((end, at) => ({ baseOffset: found[at - 1]?.endOffset ?? baseOffset, endOffset: Math.min(end, endOffset) }));
  return toReferences(
    holes.filter((hole) => hole.baseOffset < hole.endOffset).map((hole) => ({ ...user, range: { ...user.range, ...hole } })),
  );
}

/**
 * Hands out object numbers for the entries of rebuilt pages. The metadata log numbers objects in rising order and never
 * reuses a number. `limit` is the next number that it will assign. So a number below `limit` is safe to use if no known object has it.
 */
class FreeNumbers {
  readonly #limit: number;
  readonly #taken: Uint8Array;

  constructor(limit: number) {
    this.#limit = limit;
    this.#taken = new Uint8Array(Math.ceil(limit / 8));
  }

  take(number: number): void {
    if (number < this.#limit) this.#taken[Math.floor(number / 8)]! |= 1 << (number % 8);
  }

  takeFree(from: number, to: number, key: string): number {
    for (let number = Math.min(to, this.#limit) - 1; number >= from; number--) {
      if ((this.#taken[Math.floor(number / 8)]! & (1 << (number % 8))) !== 0) continue;
      this.take(number);
      return number;
    }
    const message = `${key} has the offsets of a lost page, but cannot have been one of its members`;
    throw nonRetryable("page-ambiguous", message, "move it out of the bucket");
  }
}
