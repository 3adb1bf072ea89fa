/** Decides from which offset batches are replayed to rebuild the producer state of a partition. Pure. */
import type { PartitionCheckpoint } from "./checkpoint-format.ts";

export interface ReplayStart {
  readonly replayStart: number;
  /** For a forked topic, the offset at which the replay begins among the batches that it shares with its source. */
  readonly sourceStart: number;
}

/**
 * Returns the offset from which batch headers are replayed to rebuild a partition's producer state. Normally the replay starts where the
 * checkpoint of that state ends. It includes batches below the log start offset, as long as they are still stored. Only the oldest batches
 * may be missing. A hole later in the log makes the replay fail.
 *
 * `findFirstKept` returns the base offset of the first stored range that ends above an offset, or the end of the log if there is none.
 */
export function findReplayStart(
  checkpoint: Pick<PartitionCheckpoint, "endOffset"> | undefined,
  logStartOffset: number,
  findFirstKept: (offset: number) => number,
): ReplayStart {
  const checkpointEnd = checkpoint?.endOffset ?? 0;
  const replayStart = Math.max(checkpointEnd, Math.min(findFirstKept(checkpointEnd), logStartOffset));
  // If there is no checkpoint, the batches that a forked topic shares with its source are replayed only from the log start offset. Older
  // ones may be gone, even a whole range of them, because a merge of small objects may drop the source's batches below the log start.
  return { replayStart, sourceStart: checkpoint === undefined ? logStartOffset : replayStart };
}
