/**
 * Handles gaps, which are the offsets that a partition skips after its WAL was lost (`recovery/abandonment.ts`). Consumers may have read
 * the lost records, so their offsets are never assigned again. A gap is stored as batches without records, under a leader epoch of its own.
 * Markers of committed transactions may follow under that epoch. Nothing else in the bucket records a gap.
 */

import { countRecords, GAP_STEP, type Gap, type Gaps } from "../base/collections/offset-gaps.ts";
import type { PartitionView } from "../metadata/cluster-metadata.ts";
import type { ClusterImage } from "../metadata/image.ts";
import { hasOnlyCopies, LINKED_TOPICS } from "../metadata/links/link-maps.ts";
import { isRestoring } from "../metadata/topics/restoring-topics.ts";
import { SHORTEST_GAP } from "../protocol/lag/lag-report.ts";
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
 * Returns the ranges of offsets (gaps) that a partition has skipped after a lost WAL or a failover from another cluster. There are two
 * sources, and the one that shows more skipped offsets is used:
 * - The cluster metadata (`view`). It misses gaps in old data whose list of objects was moved from memory to a large index object (a page).
 * - The leader epochs of an open `log`. They miss the gaps that a cluster link has copied, because those have no epoch of their own.
 */
export function findGaps(log: EpochLog | string | undefined, view: Pick<PartitionView, "gaps" | "committedEndOffset"> | undefined): Gaps {
  if (typeof log !== "object") return view?.gaps;
  const { logStartOffset, highWatermark } = log;
  const tailStart = view?.committedEndOffset ?? highWatermark;
  // If `GAP_STEP` or more offsets are not uploaded yet, they must be a range of skipped offsets (a gap). No WAL holds that many records of
  // a partition.
  const stored = highWatermark - tailStart < GAP_STEP ? view?.gaps : [...(view?.gaps ?? []), [tailStart, highWatermark] as const];
  const ofEpochs = tryListGaps(log);
  const count = (gaps: Gaps): number => countRecords(logStartOffset, highWatermark, gaps);
  return count(stored) < count(ofEpochs) ? stored : (ofEpochs ?? stored);
}

/** Lists the ranges of skipped offsets that the log's leader epochs show. Returns undefined if there are none. */
function tryListGaps(log: EpochLog): Gap[] | undefined {
  let gaps: Gap[] | undefined;
  for (let start = log.logStartOffset; log.highWatermark - start >= SKIPPED_OFFSETS; ) {
    const epoch = log.epochOf(start) ?? log.leaderEpoch;
    const end = Math.min(log.endOfEpoch(epoch)?.endOffset ?? start, log.highWatermark);
    if (epoch >= log.leaderEpoch || end <= start) break;
    if (isGapLength(end - start)) gaps = [...(gaps ?? []), [start, end]];
    start = end;
  }
  return gaps;
}
