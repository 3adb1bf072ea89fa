/**
 * Finds the large gaps in a partition's offsets. Such a gap is left by a restore from a backup, by a lost WAL, or by the failover of a
 * cluster link. The search uses only the offset ranges in the metadata, so every broker knows the gaps without opening the partition's log.
 *
 * A gap spans a multiple of 2^31 offsets, and a record takes at least a byte. So a range of 2^31 + 5 offsets and 900 bytes has a gap and 5
 * records. Log compaction also leaves billions of offsets in few bytes, and so does a copy of a compacted topic. Such a range is *sparse*.
 * The metadata cannot tell whether it has a gap, so none is assumed. The leader epochs of the open log decide (`partition/offset-gap.ts`).
 *
 * The search also misses a gap in a range of 2 GiB or more. Old ranges become that large when their metadata moves to the bucket.
 */
import { GAP_STEP, type Gap, hasGap } from "../../base/collections/offset-gaps.ts";
import type { PartitionView } from "../cluster-metadata.ts";
import type { PartitionState } from "../entities.ts";
import type { RangeRun } from "../range-run.ts";

type StoredGaps = Pick<PartitionView, "gaps" | "sparseRanges">;

interface Search {
  readonly logStartOffset: number;
  readonly compactedEndOffset: number;
  readonly found: StoredGaps | undefined;
}

const KNOWN = new WeakMap<RangeRun, Search>();

/** Returns the large gaps and the sparse ranges of a partition, or undefined if it has neither. */
export function findStoredGaps(state: PartitionState): StoredGaps | undefined {
  const { ranges, logStartOffset, committedEndOffset, compactedEndOffset = 0 } = state;
  if (committedEndOffset < GAP_STEP || logStartOffset >= committedEndOffset) return undefined;
  const known = KNOWN.get(ranges);
  if (known?.logStartOffset === logStartOffset && known.compactedEndOffset === compactedEndOffset) return known.found;
  const gaps: Gap[] = [];
  const sparseRanges: Gap[] = [];
  ranges.forEach(({ baseOffset, endOffset, sizeBytes }) => {
    if (endOffset - baseOffset < GAP_STEP || sizeBytes >= GAP_STEP) return;
    const range = [baseOffset, endOffset] as const;
    (baseOffset >= compactedEndOffset && hasGap(range, logStartOffset, sizeBytes) ? gaps : sparseRanges).push(range);
  });
  const found =
    gaps.length + sparseRanges.length === 0
      ? undefined
      : { ...(gaps.length > 0 && { gaps }), ...(sparseRanges.length > 0 && { sparseRanges }) };
  KNOWN.set(ranges, { logStartOffset, compactedEndOffset, found });
  return found;
}
