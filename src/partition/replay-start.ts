/** Decides from which offset batches are replayed to rebuild the producer state of a partition. Pure. */
import type { PartitionCheckpoint } from "./checkpoint-format.ts";

export interface ReplayStart {
  readonly replayStart: number;
  /** Where the replay begins among the batches that a fork has from its source. */
  readonly sourceStart: number;
}

/**
 * Batches above the checkpoint are replayed even if they are below the log start offset, as far as their ranges are kept. Released ranges
 * are missing only at the front. A hole anywhere else makes the replay fail.
 *
 * `findFirstKept` returns the base offset of the first range that ends above an offset, or the end of the log if there is none.
 */
export function findReplayStart(
  checkpoint: Pick<PartitionCheckpoint, "endOffset"> | undefined,
  logStartOffset: number,
  findFirstKept: (offset: number) => number,
): ReplayStart {
  const checkpointEnd = checkpoint?.endOffset ?? 0;
  const replayStart = Math.max(checkpointEnd, Math.min(findFirstKept(checkpointEnd), logStartOffset));
  // Without a checkpoint, the replay of a fork's source begins at the log start. The merging of objects may have removed the source's
  // batches below it, even a whole range.
  return { replayStart, sourceStart: checkpoint === undefined ? logStartOffset : replayStart };
}
