/**
 * Measures how much of each segment object is dead, which means deleted or copied to another object. It covers the objects with data of
 * this broker's partitions. The metadata log does not know what an object held when it was written, so the object's index is read. It is
 * read once, and again only when the references to the object have changed. So a cluster in which nothing is deleted causes no further
 * requests.
 *
 * The metadata of old objects may have moved to a page. Such objects have no dead parts, so neither they
 * nor the page are read (rules P3 and I4 of `metadata/pages/README.md`).
 *
 * The measurements are only in memory. A new process, or the new leader of a partition, measures again.
 */
import type { Clock } from "../../base/clock.ts";
import { TimeSlices } from "../../base/time-slices.ts";
import type { TopicState } from "../../metadata/entities.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { forEachUse, type ObjectUse } from "../../metadata/object-uses.ts";
import type { SegmentObject } from "../../metadata/range-run.ts";
import type { Ownership } from "../../partition/ownership.ts";
import type { TopicRulesCache } from "../../partition/topic-rules.ts";
import type { Merger } from "../../storage/merge/merger.ts";
import { type Liveness, measureObject } from "../../storage/segment/live-bytes.ts";
import type { SegmentIndex } from "../../storage/segment/segment-index.ts";
import { streamKey } from "../../storage/types.ts";

export interface ObjectSurveyOptions {
  readonly ownership: Pick<Ownership, "leaderEpochOf">;
  readonly topicRules: TopicRulesCache;
  readonly merger: Pick<Merger, "readIndex" | "canCopy">;
  readonly clock: Clock;
  /** Is called with the index of each segment object that was read to measure its dead bytes, so that other code need not read it again. */
  readonly onIndex?: (object: SegmentObject, index: SegmentIndex) => void;
}

/** The time since which an object holds deleted records, by the monotonic clock. */
export interface DeletionTime {
  readonly sinceMs: number;
  /**
   * False if the real time of the deletion is unknown, because the records were already deleted when this broker first checked the object.
   */
  readonly isKnown: boolean;
}

export interface SurveyedObject {
  readonly key: string;
  readonly sizeBytes: number;
  readonly liveBytes: number;
  /**
   * The bytes that a rewrite of this segment object would write. A topic and each of its clones get their own copy of shared records, so
   * this can exceed `liveBytes`.
   */
  readonly copyBytes: number;
  /** Says since when the segment object has held deleted records. It is undefined if the object holds none. */
  readonly deletion: DeletionTime | undefined;
  /**
   * The wall time by which retention will have deleted all records in the segment object. It is Infinity if some of its data never expires.
   */
  readonly expiryMs: number;
  /**
   * True if the segment object must stay in the bucket for `weir topic restore-uncleaned` or `weir topic undelete`. Copying its live
   * records elsewhere would then free no space.
   */
  readonly isPinned: boolean;
  /** True if the object has data of this broker's partitions that can be copied to a new object. */
  readonly isMovable: boolean;
  /** True if this broker counts the object in its metrics. Of the brokers whose partitions share an object, only one does. */
  readonly isCounted: boolean;
}

/**
 * What the cluster's metadata says about the use of one segment object, summed over all partitions that refer to it. Collecting it needs no
 * request to the bucket.
 */
interface Tally {
  readonly isCounted: boolean;
  /** A hash of which parts of the segment object are in use. When it changes, the object's dead bytes are measured again. */
  signature: number;
  count: number;
  expiryMs: number;
  isOwn: boolean;
  isPinned: boolean;
  isMovable: boolean;
  /**
   * Identifies the offset ranges in this object that contain deleted records, because they begin below the log start offset. An id consists
   * of the partition and the range's base offset. It stays the same when log compaction or merging copies the range, so the copy inherits
   * the time of the deletion.
   */
  cutRanges: string[] | undefined;
  /**
   * A deleted topic is kept as a hidden copy, so that the deletion can be undone. This is the wall time at which the oldest such copy that
   * uses this object was made, or undefined if none uses it.
   */
  hiddenAtMs: number | undefined;
}

interface Hold {
  readonly hiddenAtMs: number;
  /**
   * Since when the records in a hidden copy of a topic count as deleted. Such a copy keeps records so that the topic can be undeleted. This
   * time applies once the copy has been removed.
   */
  readonly deletion: DeletionTime;
}

interface Measured extends Liveness {
  /**
   * A hash of the references to the segment object when its dead bytes were measured. It is undefined if the object's index could not be
   * read, so that the next run measures the object again.
   */
  readonly signature: number | undefined;
  readonly copyBytes: number;
}

const INDEXES_AT_ONCE = 4;
/**
 * To measure segment objects, the survey lists which offset ranges and checkpoints use each of them. It handles the objects in groups with
 * about this many such references, to limit its memory.
 */
const USES_AT_ONCE = 100_000;

export class ObjectSurvey {
  readonly #options: ObjectSurveyOptions;
  /** Maps the key of each segment object to the last measurement of its live and dead bytes. */
  readonly #measured = new Map<string, Measured>();
  /**
   * The time since which each segment object has held deleted records, by the object's key. The same time is also stored under the id of
   * each partly deleted offset range (`Tally.cutRanges`), so that it carries over when the range is copied to a new object.
   */
  #deletions = new Map<string, DeletionTime>();
  /**
   * Deleted records are kept in a hidden copy of their topic, so that the deletion can be undone. For each segment object, by key, this map
   * has the oldest hidden copy that used the object when the objects were last measured.
   */
  #holds = new Map<string, Hold>();
  #last: { readonly atMs: number; readonly nextObjectNumber: number; readonly keys: ReadonlySet<string> } | undefined;

  constructor(options: ObjectSurveyOptions) {
    this.#options = options;
  }

  /**
   * Returns the live and dead bytes of each segment object with data of this broker's partitions. Rejects with a `Trouble` error if the
   * object store fails. The objects that were measured before the failure need not be measured again by the next call.
   */
  async run(image: ClusterImage, signal: AbortSignal): Promise<readonly SurveyedObject[]> {
    const atMs = this.#options.clock.monotonicMs();
    const tallies = await this.#tally(image);
    const keys = new Set([...tallies.keys()].map(({ key }) => key));
    for (const key of this.#measured.keys()) if (!keys.has(key)) this.#measured.delete(key);
    await this.#measureChanged(image, tallies, signal);

    const deletions = new Map<string, DeletionTime>();
    const holds = new Map<string, Hold>();
    const objects: SurveyedObject[] = [];
    for (const [object, { expiryMs, isPinned, isMovable, isCounted, hiddenAtMs, cutRanges = [] }] of tallies) {
      const { key, sizeBytes, page } = object;
      if (page !== undefined) {
        const bytes = sizeBytes + page.storedBytes;
        const sizes = { sizeBytes: bytes, liveBytes: bytes, copyBytes: bytes };
        objects.push({ key, ...sizes, deletion: undefined, expiryMs, isPinned, isMovable: false, isCounted });
        continue;
      }
      const measured = this.#measured.get(key)!;
      const names = [key, ...cutRanges];
      const hold = this.#holds.get(key);
      const ended = hold?.hiddenAtMs === hiddenAtMs ? undefined : hold?.deletion;
      if (hiddenAtMs !== undefined) holds.set(key, hold?.hiddenAtMs === hiddenAtMs ? hold : this.#makeHold(hiddenAtMs));
      const deletion = holdsDeleted(measured, image) ? takeEarlier(this.#findDeletionTime(object, names, atMs), ended) : undefined;
      if (deletion !== undefined) for (const name of names) deletions.set(name, deletion);
      const { liveBytes, copyBytes } = measured;
      objects.push({ key, sizeBytes, liveBytes, copyBytes, deletion, expiryMs, isPinned, isMovable, isCounted });
    }
    this.#deletions = deletions;
    this.#holds = holds;
    this.#last = { atMs, nextObjectNumber: image.nextObjectNumber, keys };
    return objects;
  }

  /**
   * Records that these objects were rewritten without their deleted records. Later deletions in the same ranges then get a new deletion
   * time.
   */
  noteRewritten(objects: readonly SurveyedObject[]): void {
    const ended = new Set(objects.map(({ deletion }) => deletion));
    const keys = new Set(objects.map(({ key }) => key));
    for (const [name, deletion] of this.#deletions) if (ended.has(deletion) && !keys.has(name)) this.#deletions.delete(name);
  }

  #findDeletionTime({ key, number }: SegmentObject, names: readonly string[], nowMs: number): DeletionTime {
    for (const name of names) {
      const known = this.#deletions.get(name);
      if (known !== undefined) return { ...known };
    }
    const last = this.#last;
    const isKnown = last !== undefined && (last.keys.has(key) || number >= last.nextObjectNumber);
    return { sinceMs: isKnown ? last.atMs : nowMs, isKnown };
  }

  /**
   * Works out since when the records in a hidden copy of a topic count as deleted. Such a copy keeps deleted records, so that the deletion
   * can be undone. They count as deleted from when the copy was made. If the copy already existed when this process first measured the
   * objects, that time is marked as unknown. The records are then removed after a shorter wait, because the full wait would begin again at
   * each restart.
   */
  #makeHold(hiddenAtMs: number): Hold {
    const { clock } = this.#options;
    const sinceMs = clock.monotonicMs() - Math.max(0, clock.latestWallMs() - hiddenAtMs);
    return { hiddenAtMs, deletion: { sinceMs, isKnown: this.#last !== undefined } };
  }

  async #tally(image: ClusterImage): Promise<ReadonlyMap<SegmentObject, Tally>> {
    const { ownership, topicRules, merger } = this.#options;
    const tallies = new Map<SegmentObject, Tally>();
    // First find the objects that this broker's partitions use, and track only those. Tracking every object of a large cluster would
    // take as much memory as its metadata.
    const ownObjects = new Set<SegmentObject>();
    await this.#forEachPartition(image, (topic, partition) => {
      if (ownership.leaderEpochOf(topic.topicId, partition) !== undefined)
        forEachUse(topic, partition, ({ object }) => ownObjects.add(object));
    });
    await this.#forEachPartition(image, (topic, partition) => {
      const { hidden } = topic;
      const isOwn = hidden === undefined && ownership.leaderEpochOf(topic.topicId, partition) !== undefined;
      const { isDeleted, retentionMs } = topicRules.get(topic);
      const keptMs = isDeleted && retentionMs >= 0 ? retentionMs : Number.POSITIVE_INFINITY;
      forEachUse(topic, partition, (use) => {
        if (!ownObjects.has(use.object)) return;
        let tally = tallies.get(use.object);
        if (tally === undefined) {
          const flags = { isCounted: isOwn, isOwn, isPinned: false, isMovable: false };
          tally = { ...flags, signature: 0, count: 0, expiryMs: 0, cutRanges: undefined, hiddenAtMs: undefined };
          tallies.set(use.object, tally);
        }
        tally.signature = (tally.signature + hashUse(use)) | 0;
        tally.count += 1;
        tally.isOwn ||= isOwn;
        tally.isPinned ||= use.isUncleaned || hidden !== undefined;
        if (hidden !== undefined) tally.hiddenAtMs = Math.min(tally.hiddenAtMs ?? hidden.hiddenAtMs, hidden.hiddenAtMs);
        tally.isMovable ||= isOwn && !use.isUncleaned && merger.canCopy(use.stream, use.object.key);
        // An object that holds a partition's current checkpoint of producer state never expires, because retention does not delete
        // checkpoints.
        tally.expiryMs = Math.max(tally.expiryMs, use.isCheckpoint ? Number.POSITIVE_INFINITY : use.maxTimestampMs + keptMs);
        if (use.fromOffset <= use.baseOffset || use.isUncleaned) return;
        tally.cutRanges ??= [];
        tally.cutRanges.push(`${streamKey(use.stream)}@${use.baseOffset}`);
      });
    });
    for (const [object, { isOwn }] of tallies) if (!isOwn) tallies.delete(object);
    return tallies;
  }

  async #measureChanged(image: ClusterImage, tallies: ReadonlyMap<SegmentObject, Tally>, signal: AbortSignal): Promise<void> {
    const changed = [...tallies].filter(
      ([{ key, page }, { signature }]) => page === undefined && this.#measured.get(key)?.signature !== signature,
    );
    while (changed.length > 0) {
      const uses = new Map<SegmentObject, ObjectUse[]>();
      for (let count = 0; count < USES_AT_ONCE && changed.length > 0;) {
        const [object, tally] = changed.pop()!;
        uses.set(object, []);
        count += tally.count;
      }
      await this.#forEachPartition(image, (topic, partition) => forEachUse(topic, partition, (use) => uses.get(use.object)?.push(use)));
      const waiting = [...uses];
      const measure = async ([object, own]: [SegmentObject, ObjectUse[]]): Promise<void> => {
        const index = await this.#options.merger.readIndex(object.key, signal);
        if (index !== undefined) this.#options.onIndex?.(object, index);
        const signature = index && tallies.get(object)!.signature;
        this.#measured.set(object.key, { ...measureUses(object, index, own), signature });
      };
      while (waiting.length > 0) await Promise.all(waiting.splice(-INDEXES_AT_ONCE).map(measure));
    }
  }

  async #forEachPartition(image: ClusterImage, visit: (topic: TopicState, partition: number) => void): Promise<void> {
    const slices = new TimeSlices(this.#options.clock, "reclaiming");
    for (const topic of image.topicsAndHidden()) {
      for (let partition = 0; partition < topic.partitionCount; partition += 1) {
        visit(topic, partition);
        if (slices.isOver) await slices.next();
      }
    }
  }
}

function takeEarlier(time: DeletionTime, other: DeletionTime | undefined): DeletionTime {
  return other === undefined ? time : { sinceMs: Math.min(time.sinceMs, other.sinceMs), isKnown: time.isKnown && other.isKnown };
}

/**
 * Returns an object's live bytes, and the bytes that a rewrite would write. An object without a readable index counts as fully live,
 * because nothing can be copied from it.
 */
function measureUses(
  { sizeBytes }: SegmentObject,
  index: SegmentIndex | undefined,
  uses: readonly ObjectUse[],
): Omit<Measured, "signature"> {
  if (index === undefined) return { liveBytes: sizeBytes, copyBytes: sizeBytes, hasCutBlock: false, unused: [] };
  const needed = uses.map((use) => ({ ...use, fromOffset: use.neededFrom }));
  // A topic and its clones may share a part of the object, and a rewrite gives each of them its own copy. To add up those copies, the first
  // topic's parts are counted in `copies[0]`, the second topic's in `copies[1]`, and so on.
  const copies: ObjectUse[][] = [];
  for (const ofStream of Map.groupBy(needed, ({ storedAs }) => streamKey(storedAs)).values()) {
    for (const [at, ofTopic] of [...Map.groupBy(ofStream, ({ stream }) => stream.topicId).values()].entries()) {
      copies[at] ??= [];
      copies[at].push(...ofTopic);
    }
  }
  const copyBytes = copies.reduce((sum, copy) => sum + measureObject(index, copy).liveBytes, 0);
  return { ...measureObject(index, uses), copyBytes };
}

/**
 * Returns whether a segment object holds records that were deleted, or removed by log compaction. Not all unused records are of that kind.
 * Some are old copies of live records that were merged into another object. Those only waste space, and do not count here until the records
 * are deleted.
 */
function holdsDeleted({ hasCutBlock, unused }: Liveness, image: ClusterImage): boolean {
  if (hasCutBlock) return true;
  return unused.some(({ stream, offset }) => {
    const partition = image.getPartitionState(stream.topicId, stream.partition);
    return partition === undefined || offset < Math.max(partition.logStartOffset, partition.compactedEndOffset ?? 0);
  });
}

function hashUse({ stream, fromOffset, neededFrom, endOffset, isCheckpoint }: ObjectUse): number {
  let hash = isCheckpoint ? 1 : 2;
  for (const value of [stream.partition, Math.min(fromOffset, endOffset), Math.min(neededFrom, endOffset), endOffset]) {
    hash = Math.imul(hash ^ value, 0x9e3779b1) + Math.floor(value / 2 ** 32);
    hash ^= hash >>> 15;
  }
  return hash;
}
