/**
 * The fallback search for a transaction's commit marker, when a backup has not found it in the partition's current data. It looks for proof
 * that the marker was uploaded, in the partition's saved producer state and in recently dropped objects.
 *
 * Log compaction, retention, DeleteRecords and the rewrite of a coordinator's log all remove markers. The normal search also misses the
 * markers of an undeleted topic, and those in objects that are listed only in pages.
 */
import type { AuditedCluster } from "../../audit/audited-cluster.ts";
import { forEachAtOnce } from "../../base/collections/lists.ts";
import { runSteps } from "../../base/work/steps.ts";
import type { TopicPartition } from "../../coordinator/topic-partition.ts";
import { HiddenCause } from "../../metadata/cluster-metadata.ts";
import { findSharedEnd, findSourceId } from "../../metadata/edits/topic-fork.ts";
import type { PartitionState, TopicState } from "../../metadata/entities.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import type { RangeEntry, SegmentObject } from "../../metadata/range-run.ts";
import { decodeCheckpoint } from "../../partition/checkpoint-format.ts";
import { NO_OFFSET } from "../../partition/producer-state.ts";
import { IndexCache } from "../../storage/segment/index-cache.ts";
import { readIndexIfWhole } from "../../storage/segment/read-index.ts";
import { isPageKey } from "../../storage/upload/object-keys.ts";
import { partitionKey } from "../../transaction/transaction-entry.ts";
import type { BackupWorld } from "../backup-world.ts";
import type { CommitTracker } from "./commit-tracker.ts";
import type { WantedRange } from "./range-batches.ts";

export interface RemovedMarkersOptions {
  readonly cluster: AuditedCluster;
  readonly image: ClusterImage;
  readonly tracker: CommitTracker;
  /** Segment objects are searched only for commit markers that were written at or after this time. */
  readonly sinceMs: number;
  /**
   * Scans the segment objects, newest first, and passes the commit markers that it finds to `tracker`. `listRanges` returns the offsets to
   * read in each object. The scan stops when `isNeeded` returns false.
   */
  readonly scanNewest: (
    objects: readonly SegmentObject[],
    listRanges: (object: SegmentObject) => readonly WantedRange[],
    isNeeded: () => boolean,
  ) => Promise<void>;
}

interface Place extends TopicPartition {
  readonly topicState: TopicState;
  readonly state: PartitionState;
}

const MAX_REMOVED_OBJECTS = 10_000;
const PARALLEL_READS = 16;

/**
 * Returns the newest segment objects in the metadata, including those that nothing refers to any more. Such an object stays in the bucket
 * for a minute or longer.
 */
export function listNewestObjects(image: ClusterImage): readonly SegmentObject[] {
  const objects = Array.from(image.objects(), ({ object }) => object);
  // Pages hold no records, so they are left out. They are recognized by their key and not by `object.page`, because that
  // field is cleared once a page's entries have moved back into the metadata.
  return objects.filter(({ number, key }) => !isPageKey(key) && number >= image.nextObjectNumber - MAX_REMOVED_OBJECTS);
}

export class RemovedMarkers {
  readonly #options: RemovedMarkersOptions;
  readonly #world: BackupWorld;
  /** The partitions that were already searched, by `partitionKey`. */
  readonly #searched = new Set<string>();
  readonly #indexes = new IndexCache();

  constructor(options: RemovedMarkersOptions, world: BackupWorld) {
    this.#options = options;
    this.#world = world;
  }

  /**
   * Searches the partitions in which the backup has not yet found a transaction's commit marker, in case the marker was removed. Each
   * partition is searched only once. Rejects with a Trouble.
   */
  async search(): Promise<void> {
    const { image, tracker, sinceMs, scanNewest } = this.#options;
    const lacking = [...tracker.listLacking(Number.NEGATIVE_INFINITY)].filter(([key]) => !this.#searched.has(key));
    if (lacking.length === 0) return;
    for (const [key] of lacking) this.#searched.add(key);
    this.#noteDeletions();
    const topics = new Map(Array.from(image.topics(), (topic) => [topic.name, topic]));
    const places = lacking.flatMap(([, place]): Place[] => {
      const topicState = topics.get(place.topic);
      const state = topicState?.partitions[place.partition];
      return topicState !== undefined && state !== undefined && hidesBatches(topicState, state) ? [{ ...place, topicState, state }] : [];
    });
    await forEachAtOnce(places, PARALLEL_READS, (place) => this.#readCheckpoint(place));

    // The partitions' saved producer state has now been read. It proves nothing for a producer that had an open transaction when it was
    // saved. So recent segment objects are searched for the markers that are still missing.
    const listOpen = (): readonly Place[] => {
      const recent = tracker.listLacking(sinceMs);
      return places.filter((place) => recent.has(partitionKey(place)));
    };
    const open = listOpen();
    if (open.length === 0) return;
    const objects = new Map(listNewestObjects(image).map((object) => [object.key, object]));
    for (const { state } of open) for (const object of await this.#listPaged([...state.ranges])) objects.set(object.key, object);
    const listRanges = (object: SegmentObject): readonly WantedRange[] =>
      open.map(({ topic, partition, topicState, state }) => {
        const endOffset = Math.min(state.committedEndOffset, findSharedEnd(topicState, partition, object));
        const topicId = findSourceId(topicState, object) ?? topicState.topicId;
        return { topicId, topic, partition, range: { baseOffset: 0, endOffset }, sinceMs };
      });
    await scanNewest([...objects.values()], listRanges, () => listOpen().length > 0);
  }

  /** Tells the tracker which topics were deleted and when. A marker may have gone to a deleted topic whose name a new topic now has. */
  #noteDeletions(): void {
    const { image, tracker } = this.#options;
    for (const { name, hidden } of image.topicsAndHidden())
      if (hidden?.cause === HiddenCause.DELETION) tracker.noteDeletion(name, hidden.hiddenAtMs);
  }

  /**
   * Reads the partition's checkpoint, which is its saved producer state. For each producer without an open transaction, it has the time of
   * the last marker. Batches are only ever removed below the checkpoint's offset, so the checkpoint reflects all removed markers.
   */
  async #readCheckpoint(place: Place): Promise<void> {
    const { cluster, tracker } = this.#options;
    const { crc32c } = this.#world;
    const { topicState, state, partition } = place;
    const object = state.checkpoint?.object;
    // A forked topic may still share the saved producer state (checkpoint) of the topic that it was forked from. Ignore such a checkpoint,
    // because it may reflect commit markers that the fork lacks.
    if (object === undefined || findSourceId(topicState, object) !== undefined) return;
    const index = await this.#indexes.get(object.key, () => readIndexIfWhole(cluster.store, crc32c, object.key, object.sizeBytes));
    const stored = index?.findStream({ topicId: topicState.topicId, partition })?.checkpoint;
    const bytes = stored && (await cluster.store.get(object.key, { start: stored.position, end: stored.position + stored.sizeBytes }));
    // A missing or damaged checkpoint of producer state cannot prove that a commit marker existed. The backup then reports the transaction
    // as partial, unless the marker is found elsewhere.
    if (bytes === undefined || crc32c(bytes, 0, bytes.length) !== stored?.crc) return;
    const { producers } = await runSteps(this.#world.clock, "a backup", decodeCheckpoint(bytes, crc32c));
    for (const { producerId, transactionFirstOffset, lastTimestampMs } of producers)
      if (transactionFirstOffset === NO_OFFSET) tracker.noteLastMarker(place, producerId, lastTimestampMs);
  }

  /** Reads the pages among `ranges`, and returns the recent segment objects that they list. */
  async #listPaged(ranges: readonly RangeEntry[]): Promise<readonly SegmentObject[]> {
    const { cluster, image, sinceMs } = this.#options;
    const found: SegmentObject[] = [];
    for (const { object, maxTimestampMs } of ranges.toReversed()) {
      if (object.page === undefined || maxTimestampMs < sinceMs) continue;
      const members = (await cluster.readPage(object)) ?? [];
      const recent = members.filter((member) => member.object.number >= image.nextObjectNumber - MAX_REMOVED_OBJECTS);
      // Pages are read newest first, and the search stops at the first one that lists no recently written object. The
      // timestamp check above is not enough, because with record timestamps in the future all pages would be read.
      if (recent.length === 0) break;
      found.push(...recent.map((member) => member.object).filter(({ page }) => page === undefined), ...(await this.#listPaged(recent)));
    }
    return found;
  }
}

function hidesBatches({ fork }: TopicState, { logStartOffset, compactedEndOffset = 0, ranges }: PartitionState): boolean {
  return logStartOffset > 0 || compactedEndOffset > 0 || fork !== undefined || [...ranges].some(({ object }) => object.page !== undefined);
}
