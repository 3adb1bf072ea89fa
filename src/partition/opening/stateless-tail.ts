/**
 * Lets an evacuation upload a partition's tail (the records that are only in the WAL) without loading its producer state.
 *
 * An evacuation opens a log only to store a checkpoint with the tail, so that the new leader need not replay it. But the evacuation shares
 * the memory of a running broker, and the failed broker may have had a million producers. So a tail with a large state is uploaded without
 * a checkpoint, like most uploads of a running broker. The new leader loads the older checkpoint, and replays the batches above it.
 *
 * Neighbours: `hand-over.ts` asks for each partition, and `log-loader.ts` opens the others.
 */
import type { ClusterMetadata } from "../../metadata/cluster-metadata.ts";
import type { CommittedRangesPort } from "../../storage/ports.ts";
import type { MovableStorage } from "../../storage/storage.ts";
import type { StreamId } from "../../storage/types.ts";
import type { PartitionRegistry } from "../partition-registry.ts";

/**
 * The stored bytes of producer state that one hand-over may load, however short its tails are. Its partitions share them equally. They
 * take three times as much memory, and an evacuation runs four hand-overs at once, so this costs about 25 MiB.
 */
const LOADED_STATE_BYTES = 2 * 1024 * 1024;
/** A partition may also load a state of up to this share of its tail's size. Replaying such a tail would delay the new leader more. */
const STATE_SHARE_OF_TAIL = 1 / 4;

export interface StatelessTailOptions {
  readonly partitions: Pick<PartitionRegistry, "find">;
  readonly storage: MovableStorage;
  readonly metadata: Pick<ClusterMetadata, "image"> & { readonly committedRanges: CommittedRangesPort };
  /** The default is LOADED_STATE_BYTES. */
  readonly loadedStateBytes?: number | undefined;
}

/**
 * Queues the tail for its upload if the partition's producer state is too large to load. Returns false if the log must be opened instead.
 * `tailCount` is the number of partitions with a tail in the same hand-over. Rejects with a Trouble.
 */
export async function tryQueueWithoutState(id: StreamId, tailCount: number, options: StatelessTailOptions): Promise<boolean> {
  const { partitions, storage, metadata, loadedStateBytes = LOADED_STATE_BYTES } = options;
  const ranges = metadata.committedRanges;
  const place = ranges.getCheckpoint(id);
  // Without a checkpoint, the state is small. A fork must store a checkpoint of its own with its first upload.
  if (place === undefined || place.storedAs !== undefined || place.endOffset <= (ranges.getForkedEnd(id) ?? -1)) return false;
  const allowedBytes = loadedStateBytes / tailCount + storage.getWaitingBytes([id]) * STATE_SHARE_OF_TAIL;
  const replayedBytes = sumRanges(ranges, id, place.endOffset, allowedBytes);
  if (replayedBytes <= allowedBytes && replayedBytes + (await storage.readCheckpointSize(id)) <= allowedBytes) return false;
  const view = metadata.image.getPartition(id.topicId, id.partition);
  // During the read, the partition may have been deleted or opened, or have got another leader.
  if (view === undefined || partitions.find(id.topicId, id.partition) !== undefined || !storage.isRecovering(id)) return false;
  const { leaderEpoch, logStartOffset, committedEndOffset } = view;
  // Storage uploads the records of a closed stream too.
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
