/**
 * Finds the committed transactions that a backup's restore point would contain only in part, and waits until the brokers have uploaded the
 * rest (docs/decisions/0044-a-point-completes-its-transactions.md). It does not write to the cluster's bucket.
 */
import type { AuditedCluster } from "../../audit/audited-cluster.ts";
import { unlessTrouble } from "../../base/trouble.ts";
import { TRANSACTIONS_TOPIC } from "../../config/topics/topic-names.ts";
import type { TopicPartition } from "../../coordinator/topic-partition.ts";
import { findSourceId } from "../../metadata/edits/topic-fork.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import type { SegmentObject } from "../../metadata/range-run.ts";
import { readStoredBatch, type StoredBatch } from "../../partition/batch/batch-layout.ts";
import type { Decompress } from "../../partition/batch/batch-validation.ts";
import { readMarker, type StoredMarker } from "../../partition/batch/control-batch.ts";
import { viewOf } from "../../protocol/big-endian.ts";
import { decompress } from "../../protocol/compression.ts";
import { CONTROL_BIT } from "../../protocol/record-batch.ts";
import { partitionKey } from "../../transaction/transaction-entry.ts";
import { replayTransactions } from "../../transaction/transaction-records.ts";
import type { BackupWorld } from "../backup-world.ts";
import { findLongestWaitMs, POLL_MS, UPLOAD_MS } from "../progress/upload-wait.ts";
import { CommitTracker } from "./commit-tracker.ts";
import { hasOwnTransactions, type LaterRanges } from "./later-ranges.ts";
import { groupByObject, OBJECT_GONE, objectGone, type PartitionRange, readBatches, type WantedRange } from "./range-batches.ts";
import { listNewestObjects, RemovedMarkers } from "./removed-markers.ts";
import { WalUploads } from "./wal-uploads.ts";

export interface SearchOptions {
  readonly cluster: AuditedCluster;
  /**
   * The offset ranges that brokers have uploaded since the restore point's metadata (`later.base`) was read. The list grows during the
   * search. A transaction belongs to the restore point if its commit is in that metadata, or in a range that is already listed when the
   * search starts.
   */
  readonly later: LaterRanges;
  /** The time at which the restore point's cluster metadata (`later.base`) was read. */
  readonly baseMs: number;
  /**
   * The time at which the metadata log was last read before the search for commits. Transactions committed up to then belong to the restore
   * point.
   */
  readonly pointMs: number;
  readonly uploadIntervalMs: number;
  readonly signal: AbortSignal;
}

/** How far back `__transaction_state` is read to find the partitions of committed transactions. */
const HISTORY_MS = 86_400_000;
/**
 * The margin for comparing an object's modification time with record timestamps. An object may enter the metadata some time after it was
 * stored, and the object store has a clock of its own.
 */
const STORED_SLACK_MS = 300_000;
/**
 * The longest time that a backup waits before it looks for commit markers in data that compaction or retention has removed. It first waits
 * for the brokers' next upload, because most missing markers arrive with that. It cannot wait long, because objects with removed data may
 * be deleted after only a minute.
 */
const LATEST_SEARCH_MS = 15_000;

/** Returns the header and the content of a commit marker, or undefined if the batch is something else. */
export function tryReadCommit(bytes: Uint8Array): (StoredBatch & StoredMarker) | undefined {
  const view = viewOf(bytes);
  const batch = readStoredBatch(view, 0);
  const marker = (batch.attributes & CONTROL_BIT) === 0 ? undefined : readMarker(bytes, view, batch);
  return marker?.isCommit === true ? { ...batch, ...marker } : undefined;
}

/**
 * Finds the committed transactions that belong to a backup point, and waits until their markers are uploaded. Returns undefined if the
 * cluster has never had a transaction. Rejects like `readBatches`, or with the signal's reason.
 */
export async function findCommits(options: SearchOptions, world: BackupWorld): Promise<CommitTracker | undefined> {
  const { cluster, later, baseMs, pointMs, uploadIntervalMs, signal } = options;
  const image = later.base;
  if (image.getTopic(TRANSACTIONS_TOPIC) === undefined) return undefined;
  const { clock } = world;
  const startMs = clock.monotonicMs();
  const windowMs = findLongestWaitMs(uploadIntervalMs);
  const sinceMs = baseMs - windowMs;
  const uploads = new WalUploads(image);
  const tracker = new CommitTracker({
    pointMs,
    sinceMs,
    findNewestMs: makeNewestFinder(image, cluster),
    getUploadedMs: () => uploads.leastMs,
  });
  const scanner = { ...options, tracker, world };
  let scannedCount = 0;
  const scanAdded = async (isInImage: boolean): Promise<void> => {
    const added = later.ranges.slice(scannedCount);
    scannedCount += added.length;
    for (const [object, ranges] of groupByObject(added)) await scan(object, ranges, isInImage, scanner);
    for (const { range } of added) uploads.note(range);
  };

  for (const [object, ranges] of await listRecent(image, sinceMs, options)) await scan(object, ranges, true, scanner);
  await scanAdded(true);
  if (tracker.lacksPartitions) await scanRemoved(image, sinceMs, scanner);
  const removed = new RemovedMarkers({ cluster, image, tracker, sinceMs, scanNewest: scanNewest.bind(undefined, scanner, sinceMs) }, world);
  // Returns whether the search can still find a commit marker for a partition. It cannot if the partition was deleted or created meanwhile,
  // or if the search has lost track of the partition's uploads before its end offset.
  const isFollowed = ({ topic, partition }: TopicPartition): boolean => {
    const topicId = image.getTopic(topic)?.topicId;
    if (topicId === undefined || image.getPartitionState(topicId, partition) === undefined) return false;
    return later.getEnd({ topicId, partition }) === cluster.log.image.getPartitionState(topicId, partition)?.committedEndOffset;
  };
  while (tracker.hasRecentCommits) {
    const waitedMs = clock.monotonicMs() - startMs;
    await cluster.log.readToEnd();
    await scanAdded(false);
    if (waitedMs >= Math.min(uploadIntervalMs + UPLOAD_MS, LATEST_SEARCH_MS)) await removed.search();
    if (waitedMs >= uploadIntervalMs + UPLOAD_MS) {
      tracker.closeLimits();
      if (waitedMs >= windowMs || !tracker.awaitsUploads(isFollowed)) break;
    }
    world.onProgress(() => "waiting for the brokers to upload the rest of committed transactions");
    await clock.sleep(POLL_MS, signal);
  }
  await removed.search();
  return tracker;
}

/** Returns the offset ranges that may have recent commit markers, and those of the transaction coordinators' logs, grouped by object. */
async function listRecent(image: ClusterImage, sinceMs: number, { cluster, pointMs }: SearchOptions) {
  const [ofCoordinators, others]: [PartitionRange[], PartitionRange[]] = [[], []];
  for (const topic of image.topics()) {
    if (!hasOwnTransactions(image, topic)) continue;
    const [found, fromMs] = topic.name === TRANSACTIONS_TOPIC ? [ofCoordinators, pointMs - HISTORY_MS] : [others, sinceMs];
    for (const [partition, { ranges }] of topic.partitions.entries()) {
      ranges.forEach((range) => {
        const isOwn = range.object.page === undefined && findSourceId(topic, range.object) === undefined;
        if (isOwn && range.maxTimestampMs >= fromMs)
          found.push({ topicId: topic.topicId, topic: topic.name, partition, range, sinceMs: fromMs });
      });
    }
  }
  // Also limit the search by the time at which each object was stored. Producers choose the timestamps of their records, and with
  // timestamps in the future a whole topic would be read.
  let oldestNumber = Number.POSITIVE_INFINITY;
  for (const [{ key, number }] of groupByObject(others).toReversed()) {
    const stored = await cluster.store.head(key);
    if (stored === undefined) throw objectGone(key);
    if (stored.lastModifiedMs < sinceMs - STORED_SLACK_MS) break;
    oldestNumber = number;
  }
  return groupByObject([...ofCoordinators, ...others.filter(({ range }) => range.object.number >= oldestNumber)]);
}

type Scanner = SearchOptions & { readonly tracker: CommitTracker; readonly world: BackupWorld };

/**
 * Reads records of `__transaction_state` below its log start offsets, to find the partitions of committed transactions. The coordinators
 * have removed those records when they rewrote their logs, but the objects stay in the bucket for a minute or longer.
 */
async function scanRemoved(image: ClusterImage, sinceMs: number, scanner: Scanner): Promise<void> {
  const { topicId, name: topic, partitions } = [...image.topics()].find(({ name }) => name === TRANSACTIONS_TOPIC)!;
  const ranges = Array.from(partitions.entries(), ([partition, { logStartOffset: endOffset }]) => {
    return { topicId, topic, partition, range: { baseOffset: 0, endOffset }, sinceMs: Number.NEGATIVE_INFINITY };
  });
  const isNeeded = (): boolean => scanner.tracker.lacksPartitions;
  await scanNewest(scanner, sinceMs, listNewestObjects(image), () => ranges, isNeeded);
}

/**
 * Scans segment objects for commit markers and transaction state, newest first. It stops when `isNeeded` returns false, or at the first
 * object that was stored before `sinceMs`. The results are treated as if the restore point already contained them.
 */
async function scanNewest(
  scanner: Scanner,
  sinceMs: number,
  objects: readonly SegmentObject[],
  listRanges: (object: SegmentObject) => readonly WantedRange[],
  isNeeded: () => boolean,
): Promise<void> {
  for (const object of objects.toSorted((left, right) => right.number - left.number)) {
    const stored = await scanner.cluster.store.head(object.key);
    if (stored === undefined) continue;
    if (stored.lastModifiedMs < sinceMs - UPLOAD_MS) return;
    await unlessTrouble(scan(object, listRanges(object), true, scanner), OBJECT_GONE);
    if (!isNeeded()) return;
  }
}

async function scan(object: SegmentObject, ranges: readonly WantedRange[], isInImage: boolean, scanner: Scanner): Promise<void> {
  const { cluster, tracker, world, signal } = scanner;
  signal.throwIfAborted();
  const unpack: Decompress = (codec, bytes, start, end, maxBytes) =>
    decompress(codec, bytes.subarray(start, end), maxBytes, world.blockCodecs);
  for await (const [place, batches] of readBatches(cluster.store, object, ranges, world)) {
    for (const { bytes, baseOffset } of batches) {
      if (place.topic === TRANSACTIONS_TOPIC) {
        replayTransactions(bytes, 0, unpack, {
          onTransaction: (transactionalId, fields) => fields && tracker.noteState(transactionalId, fields, isInImage),
          onUnknown: () => {},
          onUnreadable: () => {},
        });
        continue;
      }
      const marker = tryReadCommit(bytes);
      if (marker === undefined || marker.maxTimestampMs < place.sinceMs) continue;
      tracker.noteMarker(place, marker.producerId, marker.maxTimestampMs, baseOffset, isInImage);
    }
  }
}

function makeNewestFinder(image: ClusterImage, { log }: AuditedCluster): (place: TopicPartition) => number | undefined {
  const find = ({ topic: name, partition }: TopicPartition): number | undefined => {
    const topic = image.getTopic(name);
    const state = topic && image.getPartitionState(topic.topicId, partition);
    // A transaction names this partition, but the restore point's metadata lacks it. If the partition was deleted, return undefined, so
    // that no commit marker is expected. If it was created after the restore point, return 0, so that a marker is expected. The restore
    // point cannot contain that marker, so the transaction is reported as partial.
    if (topic === undefined || state === undefined) return partition < (log.image.getTopic(name)?.partitionCount ?? 0) ? 0 : undefined;
    if (!hasOwnTransactions(image, topic)) return undefined;
    let newestMs = state.ranges.count === 0 && state.committedEndOffset > 0 ? Number.POSITIVE_INFINITY : 0;
    state.ranges.forEach(({ maxTimestampMs }) => {
      newestMs = Math.max(newestMs, maxTimestampMs);
    });
    return newestMs;
  };
  const known = new Map<string, number | undefined>();
  return (place) => {
    const key = partitionKey(place);
    if (known.get(key) === undefined) known.set(key, find(place));
    return known.get(key);
  };
}
