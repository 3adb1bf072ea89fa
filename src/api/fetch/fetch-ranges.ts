/**
 * Lets a zone proxy (relay) read uploaded records from the object store itself. The leader returns only the ranges of segment objects that
 * hold the records, and lists the aborted transactions at the same moment. Objects never change, so the proxy reads what the leader would
 * have read. A returned range always refers to a segment object, and never to a page of metadata.
 */
import type { PartitionLog } from "../../partition/partition-log.ts";
import type { AbortedTransaction } from "../../partition/transaction-state.ts";
import type { CommittedRange, CommittedRangesPort } from "../../storage/ports.ts";
import { findCachedRange, prefetchPages } from "../../storage/stream/paged-ranges.ts";
import type { ReadLimits } from "../../storage/types.ts";

export interface NamedRanges extends Omit<ReadLimits, "emptyBatchBytes"> {
  readonly fromOffset: number;
  readonly ranges: readonly CommittedRange[];
}

const RANGES_MAX = 4;
/**
 * The maximum number of aborted transactions that may begin within the object ranges that a leader returns to a zone proxy. A range may
 * have thousands, although only its first records fit into one response.
 */
const ABORTED_MAX = 64;

/**
 * Lists the ranges of segment objects from which a zone proxy can serve a fetch at `fromOffset`. `sizeBytes` is an estimate. Returns
 * undefined if no uploaded record lies between `fromOffset` and `limits.endOffset`, or if a page of metadata must be read first.
 */
export function nameRanges(
  committed: CommittedRangesPort,
  log: PartitionLog,
  fromOffset: number,
  limits: ReadLimits,
  isReadCommitted: boolean,
): { readonly named: NamedRanges; readonly sizeBytes: number; readonly aborted: readonly AbortedTransaction[] } | undefined {
  const ranges: CommittedRange[] = [];
  let sizeBytes = 0;
  let endOffset = fromOffset;
  do {
    const range = findCachedRange(committed, log, endOffset);
    if (range === undefined || range.page !== undefined || range.baseOffset >= limits.endOffset) break;
    ranges.push(range);
    sizeBytes += (range.sizeBytes * (range.endOffset - Math.max(endOffset, range.baseOffset))) / (range.endOffset - range.baseOffset);
    endOffset = Math.min(range.endOffset, limits.endOffset);
  } while (endOffset < limits.endOffset && sizeBytes < limits.maxBytes && ranges.length < RANGES_MAX);
  if (ranges.length === 0) return undefined;
  if (endOffset < limits.endOffset) prefetchPages(committed, log, endOffset);
  const aborted = isReadCommitted ? log.listAborted(fromOffset, endOffset) : [];
  // A transaction begins with a batch, so its first offset is a border at which the read can end.
  const borders = aborted.map(({ firstOffset }) => firstOffset).filter((offset) => offset > fromOffset);
  endOffset = borders.sort((left, right) => left - right)[ABORTED_MAX] ?? endOffset;
  return {
    named: { ...limits, endOffset, fromOffset, ranges },
    sizeBytes: Math.max(1, Math.min(Math.ceil(sizeBytes), limits.maxBytes)),
    aborted: aborted.filter(({ firstOffset }) => firstOffset < endOffset),
  };
}
