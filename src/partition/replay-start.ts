/** Decides from which offset batches are replayed to rebuild the producer state of a partition. Pure. */
import type { PartitionCheckpoint } from "./checkpoint-format.ts";

export interface ReplayStart {
  readonly replayStart: number;
  /** Where the replay begins among the batches that a fork has from its source. */
  readonly sourceStart: number;
}

/**
 * State above the checkpoint is replayed also from below the log start, as far as its ranges are kept. What was released there is gone
 * from the front. A hole anywhere else is met by the replay, which fails.
 *
 * `findFirstKept` returns the base offset of the first range that ends above an offset, or the end of the log if there is none.
 */
export function findReplayStart(
  checkpoint: PartitionCheckpoint | undefined,
  logStartOffset: number,
  findFirstKept: (offset: number) => number,
): ReplayStart {
  const checkpointEnd = checkpoint?.endOffset ?? 0;
  const replayStart = Math.max(checkpointEnd, Math.min(findFirstKept(checkpointEnd), logStartOffset));
  // Without a checkpoint, merging may have removed the source's batches below the log start, even all of a range.
  return { replayStart, sourceStart: checkpoint === undefined ? logStartOffset : replayStart };
}
