/**
 * Lets a relay read uploaded records from the object store itself. A relay is a broker that forwards fetches to a leader
 * in another zone.
 *
 * In place of the records, the leader returns their locations, as ranges of segment objects. It lists the aborted transactions at the same
 * moment. Objects never change, so the relay reads what the leader would have read. A returned range always refers to an object with
 * records. It never refers to a page, which is an object that lists old ranges.
 */
import type { PartitionLog } from "../../partition/partition-log.ts";
import type { AbortedTransaction } from "../../partition/producers/aborted-transactions.ts";
import type { CommittedRange, CommittedRangesPort } from "../../storage/ports.ts";
import { findCachedRange, prefetchPages } from "../../storage/stream/paged-ranges.ts";
import type { ReadLimits } from "../../storage/types.ts";
import { TINY_RANGE_BYTES } from "../../storage/upload/large-ranges.ts";

export interface NamedRanges extends Omit<ReadLimits, "emptyBatchBytes"> {
  readonly fromOffset: number;
  readonly ranges: readonly CommittedRange[];
}

const RANGES_MAX = 4;
/** An object with more ranges and checkpoints than this has an index that outweighs the records of a slow partition. */
const FEW_REFERENCES = 64;
/**
 * A leader answers a relay with the locations of records in the object store. At most this many aborted transactions may begin within
 * those records, and the rest is cut off. Otherwise it might list thousands, although only the first records fit into one response.
 */
const ABORTED_MAX = 64;

/**
 * Lists where the records from `fromOffset` on are stored, as ranges of segment objects. A broker that has forwarded the fetch can then
 * read them itself. `sizeBytes` is an estimate. Returns undefined in three cases:
 * - No uploaded record lies between `fromOffset` and `limits.endOffset`.
 * - The locations are not in memory, but in a page that has not been loaded.
 * - The records are a tiny range among many in their object. The leader's caches hold the indexes of its own unmerged objects. A relay
 *   would need those of all brokers.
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
    if (range.sizeBytes < TINY_RANGE_BYTES && (committed.countReferences?.(range.objectKey) ?? 0) > FEW_REFERENCES) break;
    ranges.push(range);
    sizeBytes += (range.sizeBytes * (range.endOffset - Math.max(endOffset, range.baseOffset))) / (range.endOffset - range.baseOffset);
    endOffset = Math.min(range.endOffset, limits.endOffset);
  } while (endOffset < limits.endOffset && sizeBytes < limits.maxBytes && ranges.length < RANGES_MAX);
  if (ranges.length === 0) return undefined;
  if (endOffset < limits.endOffset) prefetchPages(committed, log, endOffset);
  // If more than ABORTED_MAX aborted transactions begin in these records, end the result where the first excess transaction begins. That
  // offset is always a batch boundary.
  if (isReadCommitted) endOffset = log.aborted.findEndOf(ABORTED_MAX, fromOffset, endOffset);
  return {
    named: { ...limits, endOffset, fromOffset, ranges },
    sizeBytes: Math.max(1, Math.min(Math.ceil(sizeBytes), limits.maxBytes)),
    aborted: isReadCommitted ? log.listAborted(fromOffset, endOffset) : [],
  };
}
