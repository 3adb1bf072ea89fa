/**
 * Lets the failover of a dead broker upload a partition's records from the WAL without loading the partition's producer state.
 *
 * The failover opens a log only to store a checkpoint of that state with the records, so that the new leader need not replay them. But it
 * shares the machine's memory with a running broker, and the failed broker may have had a million producers. So if the state is large, the
 * records are uploaded without a checkpoint, like most uploads of a running broker. The new leader loads the older checkpoint, and replays
 * the batches above it.
 *
 * Neighbours: `hand-over.ts` calls this for each partition, and `log-loader.ts` opens the partitions whose state is small.
 */
import type { ClusterMetadata } from "../../metadata/cluster-metadata.ts";
import type { CommittedRangesPort } from "../../storage/ports.ts";
import type { MovableStorage } from "../../storage/storage.ts";
import type { StreamId } from "../../storage/types.ts";
import type { PartitionRegistry } from "../partition-registry.ts";

/**
 * The stored bytes of producer state that a failover may always load for one group of partitions that it hands over. The partitions share
 * this amount equally. Loaded state takes three times as much memory, and a failover hands over four groups at once, so this costs about 25
 * MiB.
 */
const LOADED_STATE_BYTES = 2 * 1024 * 1024;
/**
 * A failover may load additional producer state for a partition, up to this fraction of the bytes that the partition has only in the WAL.
 * Without a new checkpoint, the new leader would have to replay those bytes, which would take longer.
 */
const STATE_SHARE_OF_TAIL = 1 / 4;

export interface StatelessTailOptions {
  readonly partitions: Pick<PartitionRegistry, "find">;
  readonly storage: MovableStorage;
  readonly metadata: Pick<ClusterMetadata, "image"> & { readonly committedRanges: CommittedRangesPort };
  /** The stored bytes of producer state that may always be loaded for one group of partitions. The default is LOADED_STATE_BYTES. */
  readonly loadedStateBytes?: number | undefined;
}

/**
 * If the partition's producer state is too large to load, this queues its records in the WAL for an upload without a checkpoint, and
 * returns true. Otherwise it returns false, and the caller must open the log. `tailCount` is the number of partitions with records in the
 * WAL that are handed over together. Rejects with a Trouble.
 */
export async function tryQueueWithoutState(id: StreamId, tailCount: number, options: StatelessTailOptions): Promise<boolean> {
  const { partitions, storage, metadata, loadedStateBytes = LOADED_STATE_BYTES } = options;
  const ranges = metadata.committedRanges;
  const place = ranges.getCheckpoint(id);
  // Two kinds of partition are always opened. One without a checkpoint has only a small producer state. A forked partition that still uses
  // its source's checkpoint must store its own with its first upload.
  if (place === undefined || place.storedAs !== undefined || place.endOffset <= (ranges.getForkedEnd(id) ?? -1)) return false;
  const allowedBytes = loadedStateBytes / tailCount + storage.getWaitingBytes([id]) * STATE_SHARE_OF_TAIL;
  const replayedBytes = sumRanges(ranges, id, place.endOffset, allowedBytes);
  if (replayedBytes <= allowedBytes && replayedBytes + (await storage.readCheckpointSize(id)) <= allowedBytes) return false;
  const view = metadata.image.getPartition(id.topicId, id.partition);
  // During the read, the partition may have been deleted or opened, or have got another leader.
  if (view === undefined || partitions.find(id.topicId, id.partition) !== undefined || !storage.isRecovering(id)) return false;
  const { leaderEpoch, logStartOffset, committedEndOffset } = view;
  // Opening the storage stream queues its recovered records for upload. It can be closed at once, because storage uploads the records of a
  // closed stream too.
  storage.openStream(id, { leaderEpoch, logStartOffset, committedEndOffset, checkpointSource: undefined });
  storage.closeStream(id);
  return true;
}

/** Returns the size of the uploaded batches from `fromOffset` on. It stops counting once they exceed `limitBytes`. */
function sumRanges(ranges: CommittedRangesPort, id: StreamId, fromOffset: number, limitBytes: number): number {
  let bytes = 0;
  for (let at = fromOffset; bytes <= limitBytes; ) {
    const range = ranges.findRange(id, at);
    if (range === undefined || range.endOffset <= at) break;
    bytes += range.sizeBytes;
    at = range.endOffset;
  }
  return bytes;
}
