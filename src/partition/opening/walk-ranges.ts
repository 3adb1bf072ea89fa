/** Iterates over a partition's uploaded offset ranges in the in-memory metadata, for callers that estimate the cost of a replay. */
import type { CommittedRange, CommittedRangesPort } from "../../storage/ports.ts";
import type { StreamId } from "../../storage/types.ts";

/** Yields the range that contains `fromOffset`, or else the first one above it, and then all later ones in offset order. */
export function* walkRanges(ranges: CommittedRangesPort, id: StreamId, fromOffset: number): Generator<CommittedRange> {
  for (let at = fromOffset; ;) {
    const range = ranges.findRange(id, at);
    if (range === undefined || range.endOffset <= at) return;
    yield range;
    at = range.endOffset;
  }
}
