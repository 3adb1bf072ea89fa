/**
 * Handles gaps, which are the offsets that a partition skips after its WAL was lost (`recovery/abandonment.ts`). Consumers may have read
 * the lost records, so their offsets are never assigned again. A gap is stored as batches without records, under a leader epoch of its own.
 * Markers of committed transactions may follow under that epoch. Nothing else in the bucket records a gap.
 */

import { countRecords, GAP_STEP, type Gap, type Gaps, hasGap, SHORTEST_GAP } from "../base/collections/offset-gaps.ts";
import type { PartitionView } from "../metadata/cluster-metadata.ts";
import type { ClusterImage } from "../metadata/image.ts";
import { hasOnlyCopies, LEADER_EPOCH_DISTANCE, LINKED_TOPICS } from "../metadata/topics/copied-topics.ts";
import { isRestoring } from "../metadata/topics/restoring-topics.ts";
import { BATCH_HEADER_BYTES } from "../protocol/record-batch.ts";
import type { CommittedRange } from "../storage/ports.ts";
import type { StoredBatch } from "./batch/batch-layout.ts";
import { MAX_EMPTY_OFFSETS, NO_TIMESTAMP } from "./batch/empty-batch.ts";
import type { EpochEnd, LeaderEpochStart } from "./leader-epochs.ts";
import { MAX_PRODUCERS_PER_PARTITION } from "./producer-state.ts";

/**
 * The number of offsets that a partition skips after its WAL was lost. It is more than a WAL can hold of one partition, and more than a
 * partition grows during one transaction.
 */
export const SKIPPED_OFFSETS = SHORTEST_GAP;

/** Returns how many offsets a partition skips if the records that are only in its leader's WAL are lost now. */
export function countSkippedOffsets(image: ClusterImage, topicId: string, partition: number): number {
  const entry = LINKED_TOPICS.get(image, topicId);
  // No offsets are skipped if the lost records come back at the same offsets. A cluster link fetches them again, and a restore sends them
  // again.
  if (hasOnlyCopies(entry) || isRestoring(image.getTopicById(topicId))) return 0;
  const { state, sourceEnds } = entry?.resync?.before ?? entry ?? {};
  if (state !== "failed-over") return SKIPPED_OFFSETS;
  // The topic is a former mirror that has failed over from its source cluster. The lost WAL may have held three ranges of offsets: records
  // copied from the source, the offsets that the failover skipped, and new records. The offsets that are skipped now must cover all three.
  const behind = Math.max(0, (sourceEnds?.[partition] ?? 0) - image.getPartition(topicId, partition)!.committedEndOffset);
  return (2 + Math.ceil(behind / SKIPPED_OFFSETS)) * SKIPPED_OFFSETS;
}

export function isGapBatch({ recordCount, producerId, baseOffset, lastOffset }: StoredBatch): boolean {
  return recordCount === 0 && producerId < 0 && lastOffset - baseOffset + 1 === MAX_EMPTY_OFFSETS;
}

/**
 * Returns whether an uploaded range holds only the empty batches with which a partition skips offsets after a lost WAL. Each such batch
 * covers 2^31 offsets. Those batches have no timestamp, but an upload may assign one to the range, so the range is also recognized by its
 * size.
 */
export function isGapRange({ baseOffset, endOffset, maxTimestampMs, sizeBytes }: Omit<CommittedRange, "objectKey">): boolean {
  const batchCount = (endOffset - baseOffset) / MAX_EMPTY_OFFSETS;
  return Number.isInteger(batchCount) && (maxTimestampMs === NO_TIMESTAMP || sizeBytes === batchCount * BATCH_HEADER_BYTES);
}

/**
 * Returns whether a leader epoch that spans `length` offsets consists of the offsets that were skipped after a lost WAL. The length is then
 * a multiple of SKIPPED_OFFSETS, plus at most one transaction marker for each producer.
 */
function isGapLength(length: number): boolean {
  return length >= SKIPPED_OFFSETS && length % SKIPPED_OFFSETS <= MAX_PRODUCERS_PER_PARTITION;
}

/**
 * Returns the end of the newest range of offsets that was skipped after a lost WAL, judging by the leader epochs. Returns 0 if there is
 * none.
 */
export function findGapEnd(epochs: readonly LeaderEpochStart[]): number {
  const isBehindGap = ({ startOffset }: LeaderEpochStart, index: number): boolean =>
    isGapLength(startOffset - (epochs[index - 1]?.startOffset ?? startOffset));
  return epochs.findLast(isBehindGap)?.startOffset ?? 0;
}

export interface EpochLog {
  readonly logStartOffset: number;
  readonly highWatermark: number;
  readonly leaderEpoch: number;
  epochOf(offset: number): number | undefined;
  endOfEpoch(epoch: number): EpochEnd | undefined;
}

/**
 * A gap is assumed beside at most this many other offsets, if their size does not help. With a higher limit, more compacted offsets would
 * be taken for a gap by chance. That hides a lag, which is worse than showing too much.
 */
const MOST_OFFSETS_BESIDE_GAP = 2 ** 26;

type GapView = Pick<PartitionView, "gaps" | "sparseRanges" | "committedEndOffset">;

/**
 * Returns the ranges of offsets (gaps) that a partition has skipped after a lost WAL or a failover from another cluster. There are two
 * sources:
 * - The cluster metadata (`view`). It misses gaps in compacted records, and in old data whose list of objects was moved to a large page.
 * - The leader epochs of an open `log`. They show the gaps that a cluster link has copied only roughly, because those have no epoch of
 *   their own.
 */
export function findGaps(log: EpochLog | string | undefined, view: GapView | undefined): Gaps {
  if (typeof log !== "object") return view?.gaps;
  const { logStartOffset, highWatermark } = log;
  if (highWatermark < GAP_STEP) return undefined;
  // No WAL holds `GAP_STEP` records of a partition. So a tail with that many offsets has a gap, or is a copy of compacted records.
  const tail = [view?.committedEndOffset ?? highWatermark, highWatermark] as const;
  const hasTailGap = hasGap(tail, logStartOffset, MOST_OFFSETS_BESIDE_GAP);
  const stored = [...(view?.gaps ?? []), ...(hasTailGap ? [tail] : [])];
  const ofEpochs = listEpochGaps(log, view?.sparseRanges ?? []);
  const joined = [...ofEpochs, ...stored.filter((gap) => !overlapsAny(gap, ofEpochs))].sort((left, right) => left[0] - right[0]);
  // A stored range can have two gaps, of which the epochs show only one.
  const count = (gaps: Gaps): number => countRecords(logStartOffset, highWatermark, gaps);
  const gaps = count(stored) < count(joined) ? stored : joined;
  return gaps.length === 0 ? undefined : gaps;
}

const overlapsAny = ([start, end]: Gap, others: readonly Gap[]): boolean => others.some((other) => other[0] < end && start < other[1]);

/**
 * Lists the ranges of skipped offsets that the log's leader epochs show. A copied gap makes the source's epoch before it 2^32 offsets
 * longer. That counts only in `sparseRanges`, for which the metadata has no answer.
 */
function listEpochGaps(log: EpochLog, sparseRanges: readonly Gap[]): Gap[] {
  const gaps: Gap[] = [];
  for (let start = log.logStartOffset; log.highWatermark - start >= SKIPPED_OFFSETS;) {
    const epoch = log.epochOf(start) ?? log.leaderEpoch;
    const end = Math.min(log.endOfEpoch(epoch)?.endOffset ?? start, log.highWatermark);
    if (epoch >= log.leaderEpoch || end <= start) break;
    const length = end - start;
    // The newest epoch of a copy still grows, so its length says nothing.
    const isCopied = epoch < log.leaderEpoch - LEADER_EPOCH_DISTANCE / 2 && end < log.highWatermark;
    const mayHaveGap = isCopied && length >= SKIPPED_OFFSETS && length % SKIPPED_OFFSETS <= MOST_OFFSETS_BESIDE_GAP;
    if (isGapLength(length) || (mayHaveGap && overlapsAny([start, end], sparseRanges))) gaps.push([start, end]);
    start = end;
  }
  return gaps;
}
