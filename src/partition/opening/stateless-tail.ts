/**
 * Lets the failover of a dead broker upload a partition's records from the WAL without loading the partition's producer state.
 *
 * The failover opens a log only to store a checkpoint of that state with the records, so that the new leader need not replay them. But it
 * shares the machine's memory with a running broker, and the failed broker may have had a million producers. So if the state is large, the
 * records are uploaded without a checkpoint, like most uploads of a running broker. The new leader loads the older checkpoint, and replays
 * the batches above it.
 *
 * Producers that appear only in the WAL are not counted here. They take at most twice the size of their batches, and the
 * number of batches in a WAL is limited by its broker's memory.
 *
 * Neighbours: `hand-over.ts` calls this for each partition, and `log-loader.ts` opens the partitions whose state is small.
 */
import type { ClusterMetadata } from "../../metadata/cluster-metadata.ts";
import type { CommittedRangesPort } from "../../storage/ports.ts";
import type { MovableStorage } from "../../storage/storage.ts";
import type { StreamId } from "../../storage/types.ts";
import type { PartitionRegistry } from "../partition-registry.ts";
import { walkRanges } from "./walk-ranges.ts";

/**
 * A failover hands partitions over in groups. For each group it may always load this many stored bytes of producer state, divided equally
 * among the partitions. That costs about 25 MiB, because loaded state is three times as large, and four groups are handed over at once.
 */
const LOADED_STATE_BYTES = 2 * 1024 * 1024;
/**
 * Lets a failover load more producer state for a partition that has much data only in the WAL: up to this fraction of that data's size.
 * Loading the state lets the failover write a checkpoint. Without one, the new leader would have to replay the data, which takes longer.
 */
const STATE_SHARE_OF_TAIL = 1 / 4;
/** The limit of that further state for a whole group of partitions. It matters for a backlog, whose partitions all move together. */
const MAX_STATE_FOR_TAILS_BYTES = 32 * 1024 * 1024;

/** The partitions of one hand-over that have records in the WAL: their number, and the size of those records. */
export interface Tails {
  readonly count: number;
  readonly bytes: number;
}

export interface StatelessTailOptions {
  readonly partitions: Pick<PartitionRegistry, "find">;
  readonly storage: MovableStorage;
  readonly metadata: Pick<ClusterMetadata, "image"> & { readonly committedRanges: CommittedRangesPort };
  /** The stored bytes of producer state that may always be loaded for one group of partitions. The default is LOADED_STATE_BYTES. */
  readonly loadedStateBytes?: number | undefined;
}

/**
 * Queues a partition's records in the WAL for upload without a checkpoint of its producer state, if that state is too large to load.
 * Returns false if the state is small enough, and the caller must then open the log. Rejects with a `Trouble` error.
 */
export async function tryQueueWithoutState(id: StreamId, tails: Tails, options: StatelessTailOptions): Promise<boolean> {
  const { partitions, storage, metadata, loadedStateBytes = LOADED_STATE_BYTES } = options;
  const ranges = metadata.committedRanges;
  const place = ranges.getCheckpoint(id);
  // The log is always opened in two cases. A partition without a checkpoint has only a small producer state, which is cheap to load. A
  // cloned partition that still uses its source's checkpoint must store a checkpoint of its own with its first upload.
  if (place === undefined || place.storedAs !== undefined || place.endOffset <= (ranges.getForkedEnd(id) ?? -1)) return false;
  const share = Math.min(STATE_SHARE_OF_TAIL, MAX_STATE_FOR_TAILS_BYTES / tails.bytes);
  const allowedBytes = loadedStateBytes / tails.count + storage.getWaitingBytes([id]) * share;
  const replayedBytes = sumRanges(ranges, id, place.endOffset, allowedBytes);
  if (replayedBytes <= allowedBytes && replayedBytes + (await storage.readCheckpointSize(id)) <= allowedBytes) return false;
  const view = metadata.image.getPartition(id.topicId, id.partition);
  // While the checkpoint's size was being read, the partition may have been deleted, opened, or moved to another leader.
  if (view === undefined || partitions.find(id.topicId, id.partition) !== undefined || !storage.isRecovering(id)) return false;
  const { leaderEpoch, logStartOffset, committedEndOffset } = view;
  // Opening the storage stream queues its recovered records for upload. It can be closed at once, because storage uploads the records of a
  // closed stream too.
  storage.openStream(id, { leaderEpoch, logStartOffset, committedEndOffset, checkpointSource: undefined }).dropRecoveredHeads();
  storage.closeStream(id);
  return true;
}

/** Returns the size of the uploaded batches from `fromOffset` on. It stops counting once they exceed `limitBytes`. */
function sumRanges(ranges: CommittedRangesPort, id: StreamId, fromOffset: number, limitBytes: number): number {
  let bytes = 0;
  for (const range of walkRanges(ranges, id, fromOffset)) {
    bytes += range.sizeBytes;
    if (bytes > limitBytes) break;
  }
  return bytes;
}
