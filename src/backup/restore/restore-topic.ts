/**
 * Implements `weir restore --topic`, which sends one topic of a backup's restore point to a running cluster. The brokers' side is in
 * `api/own/restore-request.ts`.
 *
 * The restore may take several passes. Each continues at the end offsets that the restored partitions have reached. Another pass is needed
 * if a broker has lost batches that were not durable yet.
 */
import { groupBySize, mapAtOnce } from "../../base/collections/lists.ts";
import { joinInSteps } from "../../base/pieced-bytes.ts";
import { renderBytes } from "../../base/text/render-bytes.ts";
import { nonRetryable } from "../../base/trouble.ts";
import { finishSteps } from "../../base/work/steps.ts";
import type { RangeEntry } from "../../metadata/range-run.ts";
import { findPurgedEnd } from "../../metadata/uncleaned.ts";
import { readStoredBatch } from "../../partition/batch/batch-layout.ts";
import { PartitionLog } from "../../partition/partition-log.ts";
import { findReplayStart } from "../../partition/replay-start.ts";
import { viewOf } from "../../protocol/big-endian.ts";
import type { RestorePiece } from "../../protocol/topics/restore-call.ts";
import { listRanges, readCheckpoint, readFirstBatches, readTopic, type TopicSource } from "./topic-reader.ts";

/**
 * Sends record batches or checkpoints of producer state to the partitions' leaders. Resolves with each partition's end offset, or rejects
 * with a `Trouble` error.
 */
export type SendPieces = (verb: "append" | "checkpoint", pieces: readonly RestorePiece[]) => Promise<readonly number[]>;

export type VisitBatch = (bytes: Uint8Array) => void;

export interface PlannedPartition {
  readonly partition: number;
  readonly logStartOffset: number;
  readonly endOffset: number;
  /** The size of the partition's data in the backup, without the offset ranges that lie entirely below its log start offset. */
  readonly sizeBytes: number;
  readonly ranges: readonly RangeEntry[];
}

const MAX_PASSES = 20;
/** How many partitions read a page, a checkpoint or their first block at once. */
const PARTITIONS_AT_ONCE = 64;
const PIECES_BYTES = 4 * 1024 * 1024;
const PIECE_HEAD_BYTES = 8 * 1024;
const NO_BYTES = new Uint8Array();

export function planPartitions(source: TopicSource): Promise<readonly PlannedPartition[]> {
  return mapAtOnce(source.topic.partitions, PARTITIONS_AT_ONCE, async ({ logStartOffset, committedEndOffset, checkpoint }, partition) => {
    source.world.onProgress(() => `listing the objects of partition ${partition}`);
    // Start reading at the partition's checkpoint (its saved producer state) if that is below the log start offset, because the state of
    // transactions may depend on the batches in between. A forked topic is read from the beginning, because its checkpoint comes from the
    // original topic, and may have to be cut back.
    const ranges = await listRanges(
      source,
      partition,
      source.topic.fork === undefined ? Math.min(checkpoint?.endOffset ?? 0, logStartOffset) : 0,
    );
    const kept = ranges.filter(({ endOffset }) => endOffset > logStartOffset);
    // The log start offset can be above the backup's end offset, if DeleteRecords has deleted records that were not uploaded yet.
    const endOffset = Math.max(committedEndOffset, logStartOffset);
    return { partition, logStartOffset, endOffset, sizeBytes: sumBytes(kept), ranges };
  });
}

/**
 * Returns whether any partition begins with a batch that is older than `timeMs`. It may have to read the first batches. The maximum
 * timestamp of each offset range in the backup is not enough, because the restored topic will be divided into different ranges.
 */
export async function hasOlderBatch(source: TopicSource, partitions: readonly PlannedPartition[], timeMs: number): Promise<boolean> {
  const isOlder = ({ maxTimestampMs }: { readonly maxTimestampMs: number }): boolean => maxTimestampMs >= 0 && maxTimestampMs < timeMs;
  const kept = partitions.map(({ ranges, logStartOffset }) => cutRanges(ranges, logStartOffset));
  let isFound = kept.some((ranges) => ranges.some(isOlder));
  await mapAtOnce(kept, PARTITIONS_AT_ONCE, async ([first], at) => {
    const batches = isFound || first === undefined ? [] : await readFirstBatches(source, partitions[at]!.partition, first);
    isFound ||= batches.some((bytes) => isOlder(readStoredBatch(viewOf(bytes), 0)));
  });
  return isFound;
}

/**
 * Calls `visit` for the batches of each partition in the backup, from its log start offset on. Nothing is restored. Rejects with a Trouble.
 */
export async function visitBatches(source: TopicSource, partitions: readonly PlannedPartition[], visit: VisitBatch): Promise<void> {
  const kept = partitions.map(({ ranges, logStartOffset }) => cutRanges(ranges, logStartOffset));
  for await (const blocks of readTopic(source, kept)) {
    source.world.onProgress(() => "reading the schema ids of the records");
    for (const { batches } of blocks) for (const bytes of batches) visit(bytes);
  }
}

/**
 * Sends a topic's batches from the backup to the partition leaders. Resolves when the cluster has uploaded all partitions, including the
 * checkpoints of their producer state. `visit` is called at least once for each batch from the log start offset on, even if an earlier,
 * interrupted restore has already sent that batch.
 */
export async function copyPartitions(
  source: TopicSource,
  partitions: readonly PlannedPartition[],
  send: SendPieces,
  visit?: VisitBatch,
): Promise<void> {
  for (let pass = 0; pass < MAX_PASSES; pass++) if (await tryCopy(source, partitions, send, visit)) return;
  const message = `the brokers have lost restored batches ${MAX_PASSES} times`;
  throw nonRetryable("restore-unstable", message, "see `weir cluster events`, and repeat the command");
}

/**
 * Makes one attempt to send all batches that the new partitions still lack. Returns false if a broker has meanwhile lost batches that it
 * had accepted, so that another attempt is needed.
 */
async function tryCopy(
  source: TopicSource,
  partitions: readonly PlannedPartition[],
  send: SendPieces,
  visit?: VisitBatch,
): Promise<boolean> {
  const { point, topic, world } = source;
  const sendAll = async (verb: Parameters<SendPieces>[0], pieces: readonly RestorePiece[]): Promise<readonly number[]> => {
    const ends: number[] = [];
    for (const group of groupBySize(pieces, PIECES_BYTES, ({ bytes }) => bytes.length + PIECE_HEAD_BYTES))
      ends.push(...(await send(verb, group)));
    return ends;
  };
  const isTaken = async (verb: Parameters<SendPieces>[0], pieces: readonly RestorePiece[]): Promise<boolean> =>
    (await sendAll(verb, pieces)).every((end, at) => end >= pieces[at]!.endOffset);
  const ends = [
    ...(await sendAll(
      "append",
      partitions.map(({ partition }) => ({ partition, fromOffset: 0, endOffset: 0, bytes: NO_BYTES })),
    )),
  ];

  const states = await mapAtOnce(partitions, PARTITIONS_AT_ONCE, (planned) => openState(source, planned));
  const wanted = partitions.map(({ partition, ranges, logStartOffset }) => {
    const sentEnd = visit === undefined ? ends[partition]! : 0;
    return cutRanges(ranges, Math.min(Math.max(sentEnd, logStartOffset), states[partition]!.replayStart));
  });
  const totalBytes = partitions.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  let doneBytes = Math.max(0, totalBytes - sumBytes(wanted.flat()));

  for await (const blocks of readTopic(source, wanted)) {
    const pieces: RestorePiece[] = [];
    for (const { partition, batches, endOffset } of blocks) {
      const { log, replayStart } = states[partition]!;
      const fromOffset = ends[partition]!;
      const firstOffset = Math.max(fromOffset, partitions[partition]!.logStartOffset);
      const missing = batches.filter((bytes) => {
        const batch = readStoredBatch(viewOf(bytes), 0);
        if (batch.lastOffset >= replayStart) log.replayBatch(batch, bytes, point.timeMs);
        if (batch.lastOffset >= partitions[partition]!.logStartOffset) visit?.(bytes);
        doneBytes += bytes.length;
        return batch.lastOffset >= firstOffset;
      });
      if (missing.length === 0) continue;
      pieces.push({ partition, fromOffset, endOffset, bytes: Buffer.concat(missing) });
      ends[partition] = endOffset;
    }
    if (!(await isTaken("append", pieces))) return false;
    world.onProgress(() => `${renderBytes(Math.min(doneBytes, totalBytes))} of ${renderBytes(totalBytes)} restored`);
  }

  // Also send each partition's end offset without any batch, because log compaction may have removed its last batches.
  const rests = partitions.map(({ partition, endOffset }) => ({
    partition,
    fromOffset: Math.min(ends[partition]!, endOffset),
    endOffset,
    bytes: NO_BYTES,
  }));
  const checkpoints = partitions.map(({ partition, logStartOffset, endOffset }) => {
    const { log } = states[partition]!;
    log.forgetAborted(Math.max(logStartOffset, findPurgedEnd(topic.partitions[partition]!)));
    log.leaveSource();
    return { partition, fromOffset: logStartOffset, endOffset, bytes: finishSteps(joinInSteps(log.encodeState(endOffset))) };
  });
  return (await isTaken("append", rests)) && isTaken("checkpoint", checkpoints);
}

/** Opens a `PartitionLog` without storage, which only tracks the partition's transactions and leader epochs. */
async function openState(source: TopicSource, { partition, logStartOffset, endOffset }: PlannedPartition) {
  const { topic, world } = source;
  const { leaderEpoch, ranges } = topic.partitions[partition]!;
  const log = new PartitionLog({ topicId: topic.topicId, partition, leaderEpoch, logStartOffset, crc32c: world.crc32c });
  const checkpoint = await readCheckpoint(source, partition);
  const start = findReplayStart(checkpoint, logStartOffset, (offset) => ranges.find(offset)?.baseOffset ?? endOffset);
  const replayStart = topic.fork === undefined ? start.replayStart : start.sourceStart;
  if (checkpoint !== undefined) log.restoreCheckpoint(checkpoint, replayStart);
  return { log, replayStart };
}

function cutRanges(ranges: readonly RangeEntry[], fromOffset: number): readonly RangeEntry[] {
  const rest = ranges.filter(({ endOffset }) => endOffset > fromOffset);
  return rest.map((range) => ({ ...range, baseOffset: Math.max(range.baseOffset, fromOffset) }));
}

function sumBytes(ranges: readonly RangeEntry[]): number {
  return ranges.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
}
