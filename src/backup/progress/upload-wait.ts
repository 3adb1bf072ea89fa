/**
 * Makes a backup wait for the brokers' uploads. It waits for all records that were acknowledged before a given entry (slot) of the metadata
 * log was created. This needs no clock. The key of each uploaded object names the newest entry that its broker knew when it chose the
 * records to upload (`storage/upload/object-keys.ts`). So once an upload names the given entry or a later one, that broker's records are
 * all uploaded.
 *
 * An idle broker uploads nothing. Neither does a broker that is down or cannot reach the bucket. These cases cannot be told apart, so all
 * such brokers are reported as unconfirmed.
 */
import type { AuditedCluster } from "../../audit/audited-cluster.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { isEmptyWalNoted } from "../../metadata/maps/broker-notes.ts";
import type { SegmentObject } from "../../metadata/range-run.ts";
import type { StreamId } from "../../storage/types.ts";
import { tryReadUploadProof } from "../../storage/upload/object-keys.ts";
import type { BackupWorld } from "../backup-world.ts";
import { hasOwnTransactions, isUpload, type LaterRanges } from "../transactions/later-ranges.ts";
import { isChangelog, isCompacted, isGroupLog, isPurged } from "./progress-records.ts";

/** How much longer than `upload.interval.ms` a backup waits for a broker's next upload. It is the time that a healthy upload takes. */
export const UPLOAD_MS = 2_000;
export const POLL_MS = 500;
const LEAST_WAIT_MS = 60_000;
const WAIT_INTERVALS = 3;

export function findLongestWaitMs(uploadIntervalMs: number): number {
  return Math.max(LEAST_WAIT_MS, WAIT_INTERVALS * uploadIntervalMs);
}

export interface WaitOptions {
  readonly cluster: AuditedCluster;
  /** The offset ranges that were uploaded after the point's metadata image. The caller keeps them up to date with the metadata log. */
  readonly later: LaterRanges;
  readonly uploadIntervalMs: number;
  readonly signal: AbortSignal;
}

/** A partition with the broker that led it when the wait for uploads began. */
export interface OwnedPartition extends StreamId {
  readonly topic: string;
  readonly nodeId: number;
  readonly walId: string;
}

export class UploadWait {
  readonly #options: WaitOptions;
  readonly #world: BackupWorld;
  /** The cluster metadata at the time when the wait began. */
  readonly #image: ClusterImage;
  readonly #startMs: number;
  readonly #provenWalIds = new Set<string>();
  /**
   * When the backup last saw an upload from each broker, by WAL id. Each upload extends the wait for that broker, because another may
   * follow.
   */
  readonly #heardMs = new Map<string, number>();
  #seenCount: number;

  /**
   * Begins to wait for uploads. The wait covers all records that were acknowledged before the newest metadata log entry that the backup has
   * read so far.
   */
  constructor(options: WaitOptions, world: BackupWorld) {
    this.#options = options;
    this.#world = world;
    this.#image = options.cluster.log.image;
    this.#startMs = world.clock.monotonicMs();
    this.#seenCount = options.later.ranges.length;
  }

  /**
   * Waits for the brokers to upload their acknowledged records. Resolves with the partitions whose records may still be missing from the
   * bucket. Rejects with the object store's error, or with the signal's reason.
   */
  async run(): Promise<readonly OwnedPartition[]> {
    const { cluster, later, uploadIntervalMs, signal } = this.#options;
    const { clock, onProgress } = this.#world;
    const partitions = this.#listPartitions();
    let open = partitions;
    for (let readMs = this.#startMs; ;) {
      this.#noteUploads();
      open = open.filter((partition) => !this.#isUploaded(partition));
      const mayUpload = ({ walId }: OwnedPartition): boolean =>
        readMs < (this.#heardMs.get(walId) ?? this.#startMs) + uploadIntervalMs + UPLOAD_MS;
      if (!open.some(mayUpload) || readMs >= this.#startMs + findLongestWaitMs(uploadIntervalMs)) break;
      onProgress(() => "waiting for the brokers to upload the output of applications");
      await clock.sleep(POLL_MS, signal);
      readMs = clock.monotonicMs();
      await cluster.log.readToEnd();
    }
    // The restore point may also lack records if the backup has not seen all of a partition's uploads up to its current end offset. That
    // happens if the topic was deleted meanwhile, for example.
    const isCutOff = (stream: StreamId): boolean =>
      later.getEnd(stream) !== cluster.log.image.getPartitionState(stream.topicId, stream.partition)?.committedEndOffset;
    return [...open, ...partitions.filter(isCutOff), ...this.#listCreated()];
  }

  /**
   * Returns the partitions that were created after the restore point's copy of the cluster metadata was taken, but before this wait began.
   * They may hold the output of applications, and the restore point cannot include them.
   */
  #listCreated(): readonly OwnedPartition[] {
    const { base } = this.#options.later;
    return [...this.#image.topics()]
      .filter((topic) => !topic.isInternal && hasOwnTransactions(this.#image, topic))
      .flatMap(({ topicId, name: topic, partitions }) =>
        partitions.map(({ ownerNodeId: nodeId, ownerWalId: walId }, partition) => ({ topicId, topic, partition, nodeId, walId })),
      )
      .filter(({ topicId, partition }) => base.getPartitionState(topicId, partition) === undefined);
  }

  /** Lists the partitions that can hold the output of applications. */
  #listPartitions(): readonly OwnedPartition[] {
    const { base } = this.#options.later;
    const topics = [...base.topics()].filter((topic) => !isGroupLog(topic) && hasOwnTransactions(base, topic));
    const exemptWalIds = listSelfContained(this.#image);
    return topics
      .flatMap(({ topicId, name: topic, partitions }) =>
        partitions.map((before, partition) => {
          const { ownerNodeId: nodeId, ownerWalId: walId } = this.#image.getPartitionState(topicId, partition) ?? before;
          return { topicId, topic, partition, nodeId, walId };
        }),
      )
      .filter(({ walId }) => !exemptWalIds.has(walId));
  }

  #noteUploads(): void {
    const { ranges } = this.#options.later;
    for (const { range } of ranges.slice(this.#seenCount)) {
      const { key, walId } = range.object;
      const proof = tryReadUploadProof(key);
      if (proof === undefined) continue;
      this.#heardMs.set(walId, this.#world.clock.monotonicMs());
      if (proof.slot >= this.#image.slot) this.#provenWalIds.add(walId);
    }
    this.#seenCount = ranges.length;
  }

  #isUploaded({ topicId, partition, nodeId, walId }: OwnedPartition): boolean {
    const { image } = this.#options.cluster.log;
    // If the partition has moved to another leader, its records are uploaded, because a move requires that.
    if (this.#provenWalIds.has(walId) || image.getPartitionState(topicId, partition)?.ownerWalId !== walId) return true;
    const broker = image.getBroker(nodeId);
    return broker?.walId === walId && isEmptyWalNoted(image, broker);
  }
}

/**
 * Returns the ids of the WALs whose next upload the backup need not wait for, because the restore point is consistent without it.
 *
 * A restore point is consistent if it has all output that was written before its progress records, such as committed offsets. A complete
 * round of uploads has every record that its WAL had acknowledged by then. So if all uploaded progress records come from complete rounds of
 * a single WAL, the earlier output in that WAL is uploaded too, and that WAL is returned. This is typical of a single broker.
 */
function listSelfContained(image: ClusterImage): ReadonlySet<string> {
  const writers = new Set<string>();
  /**
   * The uploaded objects that hold progress records, such as committed offsets. Each must belong to a complete round of uploads, or the
   * output that was written before those records may still be missing.
   */
  const uploads: SegmentObject[] = [];
  /** The number of the newest object that completes a round of uploads, by WAL id. */
  const cutEnds = new Map<string, number>();
  for (const topic of image.topics()) {
    if (isPurged(topic)) return new Set();
    const isProgress = isGroupLog(topic) || isChangelog(topic) || isCompacted(topic);
    for (const { ranges, committedEndOffset, compactedEndOffset = 0 } of topic.partitions) {
      const object = ranges.find(committedEndOffset - 1)?.object;
      if (object === undefined) continue;
      if (isProgress) writers.add(object.walId);
      if (isProgress && isUpload(object.key) && compactedEndOffset < committedEndOffset) uploads.push(object);
      if (tryReadUploadProof(object.key)?.endsCut) cutEnds.set(object.walId, Math.max(cutEnds.get(object.walId) ?? 0, object.number));
    }
  }
  if (writers.size > 1 || uploads.some(({ number, walId }) => number > (cutEnds.get(walId) ?? -1))) return new Set();
  return writers.size === 1 ? writers : new Set(Array.from(image.wals(), ({ walId }) => walId));
}
