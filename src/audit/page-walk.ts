/**
 * Visits every stored offset range of every partition. That includes the ranges that are listed in pages, the objects in the bucket
 * that hold old metadata. Then it visits the objects listed in unreferenced pages. Only the pages that are being walked are held in memory.
 *
 * During the walk, a broker may load a page's entries back into the cluster metadata, and delete the page. The page's partition is then
 * walked again with newer metadata, so an object may be visited twice. An object that stays in use during the whole walk is never left out,
 * unless its page is lost.
 */
import { forEachAtOnce } from "../base/collections/lists.ts";
import { Trouble } from "../base/trouble.ts";
import type { TopicState } from "../metadata/entities.ts";
import type { ClusterImage } from "../metadata/image.ts";
import { cutMembers, depthOf, type PageMember, toReplacedMember } from "../metadata/pages/page-members.ts";
import { PAGE_DAMAGED } from "../metadata/pages/page-reader.ts";
import type { SegmentObject } from "../metadata/range-run.ts";
import type { AuditedCluster } from "./audited-cluster.ts";

export interface WalkedLog {
  /** The topic. It may be a hidden topic, which keeps deleted records so that they can be restored. */
  readonly topic: TopicState;
  readonly partition: number;
}

export interface PlacedRange {
  /**
   * A run of consecutive offsets of one partition, with the object that stores it. If the partition belongs to a forked topic that shares
   * only the first part of the run, the range is cut to that part.
   */
  readonly range: PageMember;
  /** The partition that uses this offset range, or undefined if none does. */
  readonly log: WalkedLog | undefined;
  /**
   * The chain of pages through which the range is reached, beginning with the one that the cluster metadata refers to. It
   * is empty if the metadata lists the range directly.
   */
  readonly pages: readonly SegmentObject[];
}

/** A page that cannot be read. If several forked topics share it, it is reported once for each of them. */
export interface LostPage extends PlacedRange {
  /** A description of the page's damage, or undefined if the page is missing. */
  readonly damage: string | undefined;
}

export interface WalkOptions {
  /** Called for each offset range. It is called for a page too, before the ranges that the page lists. */
  readonly visit: (placed: PlacedRange) => void;
  readonly isWanted?: (log: WalkedLog) => boolean;
  readonly onProgress?: ((text: string) => void) | undefined;
}

const LOGS_AT_ONCE = 8;
const PAGES_AT_ONCE = 8;
const MAX_ROUNDS = 20;

export function hasPages(image: ClusterImage): boolean {
  return Iterator.from(image.objects()).some(({ object }) => object.page !== undefined);
}

/**
 * Visits every offset range of the cluster, and returns the pages that cannot be read. When it resolves, it has seen every partition and
 * page of the newest metadata that was read. Rejects with a Trouble.
 */
export function walkPages(cluster: AuditedCluster, options: WalkOptions): Promise<readonly LostPage[]> {
  return new PageWalk(cluster, options).run();
}

/**
 * Finds the offset ranges that are stored in the objects for which `isSought` is true. It searches the cluster metadata and its pages, and
 * returns the ranges by object key. An object is left out if the metadata lists it but no partition refers to it.
 */
export async function findPlaces(
  cluster: AuditedCluster,
  isSought: (object: SegmentObject) => boolean,
  options: Omit<WalkOptions, "visit"> = {},
): Promise<{ readonly places: ReadonlyMap<string, readonly PlacedRange[]>; readonly lost: readonly LostPage[] }> {
  const found: PlacedRange[] = [];
  const visit = (placed: PlacedRange): void => void (isSought(placed.range.object) && found.push(placed));
  const lost = await walkPages(cluster, { ...options, visit });
  const newest = new Map(found.map((placed) => [`${placed.range.object.key} ${placed.log?.topic.topicId}`, placed]));
  return { places: Map.groupBy(newest.values(), ({ range }) => range.object.key), lost };
}

/**
 * Returns those offset ranges of `places` that their partitions still use, according to the newest cluster metadata. A range counts as used
 * if that cannot be checked because the page that lists it is unreadable.
 */
export async function selectInUse(cluster: AuditedCluster, places: readonly PlacedRange[]): Promise<readonly PlacedRange[]> {
  await cluster.log.readToEnd();
  const verdicts = await Promise.all(places.map((placed) => isInUse(cluster, placed)));
  return places.filter((_, at) => verdicts[at]);
}

async function isInUse(cluster: AuditedCluster, { range: { object, baseOffset }, log }: PlacedRange): Promise<boolean> {
  let range = log && cluster.log.image.getTopicOrHidden(log.topic.topicId)?.partitions[log.partition]?.ranges.find(baseOffset);
  while (range?.object.page !== undefined && range.object.key !== object.key) {
    const members = await tryReadPage(cluster, range.object);
    if (members === undefined || typeof members === "string") return true;
    range = members.find(({ endOffset }) => endOffset > baseOffset);
  }
  return range?.object.key === object.key;
}

/** Returns the entries of a page. For a damaged page it returns a description of the damage, and for a missing page undefined. */
async function tryReadPage(cluster: AuditedCluster, page: SegmentObject): Promise<readonly PageMember[] | string | undefined> {
  try {
    return await cluster.readPage(page);
  } catch (error) {
    if (!(error instanceof Trouble && error.code === PAGE_DAMAGED)) throw error;
    return error.message.replace(`page ${page.key} is damaged: `, "");
  }
}

class PageWalk {
  readonly #cluster: AuditedCluster;
  readonly #options: WalkOptions;
  /**
   * The topics and pages that have been walked. A topic is stored as its id and its partition count, and an unreferenced page as its key.
   */
  readonly #seen = new Set<string>();
  readonly #lost: LostPage[] = [];
  #readCount = 0;

  constructor(cluster: AuditedCluster, options: WalkOptions) {
    this.#cluster = cluster;
    this.#options = options;
  }

  /**
   * Walks in rounds until no new page is found. Each round covers what is new since the last one: forked topics, and pages that have become
   * unreferenced.
   */
  async run(): Promise<readonly LostPage[]> {
    const { log } = this.#cluster;
    for (let round = 0; round < MAX_ROUNDS; round++) {
      const readBefore = this.#readCount;
      await forEachAtOnce(this.#listNewLogs(log.image), LOGS_AT_ONCE, (walked) => this.#walkLog(walked));
      const unused = [...log.image.garbage.values()].filter(({ object }) => object.page !== undefined && this.#isNew(object.key));
      await forEachAtOnce(unused, LOGS_AT_ONCE, async (state) => {
        this.#lost.push(...(await this.#confirm(await this.#descend([toReplacedMember(state)], undefined, []))));
      });
      if (this.#readCount === readBefore) return this.#lost;
      await log.readToEnd();
    }
    throw tooBusy();
  }

  *#listNewLogs(image: ClusterImage): Generator<WalkedLog> {
    const { isWanted = () => true } = this.#options;
    for (const topic of image.topicsAndHidden()) {
      if (!this.#isNew(`${topic.topicId} ${topic.partitionCount}`)) continue;
      for (let partition = 0; partition < topic.partitionCount; partition++) if (isWanted({ topic, partition })) yield { topic, partition };
    }
  }

  #isNew(name: string): boolean {
    return this.#seen.size < this.#seen.add(name).size;
  }

  async #walkLog({ topic: { topicId }, partition }: WalkedLog): Promise<void> {
    for (let round = 0; round < MAX_ROUNDS; round++) {
      const topic = this.#cluster.log.image.getTopicOrHidden(topicId);
      if (topic === undefined) return;
      const unread = await this.#descend([...topic.partitions[partition]!.ranges], { topic, partition }, []);
      const lost = await this.#confirm(unread);
      if (lost.length < unread.length) continue;
      this.#lost.push(...lost);
      return;
    }
    throw tooBusy();
  }

  /**
   * Returns those of the unreadable pages that are really lost. A page is lost if the newest cluster metadata still refers
   * to it, directly or through other pages. The other pages were deleted by a broker during the walk.
   */
  async #confirm(unread: readonly LostPage[]): Promise<readonly LostPage[]> {
    const { log } = this.#cluster;
    if (unread.length > 0) await log.readToEnd();
    return unread.filter(({ range, pages }) => log.image.getObject((pages[0] ?? range.object).key)?.object.page !== undefined);
  }

  /**
   * Visits `ranges` and everything that their pages list, and returns the pages that cannot be read. Only pages that list no other pages
   * are read in parallel, which bounds the number of requests.
   */
  async #descend(ranges: readonly PageMember[], log: WalkedLog | undefined, pages: readonly SegmentObject[]): Promise<readonly LostPage[]> {
    const unread: LostPage[] = [];
    const open = async (range: PageMember): Promise<void> => {
      const members = await tryReadPage(this.#cluster, range.object);
      this.#options.onProgress?.(`${this.#readCount} pages read`);
      this.#readCount += 1;
      if (members === undefined || typeof members === "string") {
        unread.push({ range, log, pages, damage: members });
        return;
      }
      const own = log === undefined ? members : cutMembers(members, range.endOffset);
      // A forked topic may use only a page's first entries. The others are visited as unused, because they stay in the bucket as long as
      // the page does.
      const rest = members.slice(own.length);
      const path = [...pages, range.object];
      unread.push(...(await this.#descend(own, log, path)), ...(await this.#descend(rest, undefined, path)));
    };
    for (const range of ranges) this.#options.visit({ range, log, pages });
    const lowest = ranges.filter(({ object }) => depthOf(object) === 1);
    if (lowest.length > 0) await forEachAtOnce(lowest, PAGES_AT_ONCE, open);
    for (const range of ranges) if (depthOf(range.object) > 1) await open(range);
    return unread;
  }
}

function tooBusy(): Trouble {
  const message = "the cluster's metadata pages change faster than they can be read";
  return new Trouble({ code: "pages-changing", message, remedy: "repeat the command", retryable: true });
}
