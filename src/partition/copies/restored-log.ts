/**
 * Writes the partitions of a topic that is being restored from a backup (`api/own/restore-request.ts`). Each step may be repeated, even by
 * two restore commands at once.
 *
 * The batches alone do not show the outcome of every transaction. A forked topic may end before a commit marker, and log compaction removes
 * markers. So the restore command also sends the producer and transaction state, which is stored as the partition's checkpoint. A
 * checkpoint can be uploaded only together with a batch, so an empty batch is appended after the restored ones. The last step of the
 * restore drops that batch, by forking (cloning) the topic up to the offset before it.
 */
import type { Clock } from "../../base/clock.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import { compareInSteps } from "../../base/pieced-bytes.ts";
import { messageOf, nonRetryable, type Trouble } from "../../base/trouble.ts";
import { runSteps } from "../../base/work/steps.ts";
import type { Config } from "../../config/config.ts";
import type { ClusterMetadata } from "../../metadata/cluster-metadata.ts";
import { BATCH_HEADER_BYTES } from "../../protocol/record-batch.ts";
import type { RestorePiece } from "../../protocol/topics/restore-call.ts";
import type { Storage } from "../../storage/storage.ts";
import type { Reservation } from "../../storage/types.ts";
import { decodeCheckpoint, type PartitionCheckpoint } from "../checkpoint-format.ts";
import type { PartitionLog } from "../partition-log.ts";
import { checkCopiedBatch } from "./copied-batch.ts";
import type { CopyOutcome } from "./log-copy.ts";

export interface RestoreStep {
  readonly storage: Pick<Storage, "tryReserve" | "reserve" | "flushToObjects" | "readCheckpoint">;
  readonly metadata: Pick<ClusterMetadata, "advanceLogStarts">;
  readonly config: Config;
  readonly clock: Clock;
  readonly crc32c: Crc32c;
  /** An object that identifies the client to admission control when WAL space is reserved (see `Storage.tryReserve`). */
  readonly sender: object;
  readonly signal: AbortSignal;
  readonly deadlineMs: number;
}

export interface RestoredPart extends RestorePiece {
  readonly log: PartitionLog;
}

/** The number of bytes after which the restore yields to other work. Each batch counts as at least `LEAST_BATCH_BYTES`. */
const SHARE_BYTES = 1024 * 1024;
const LEAST_BATCH_BYTES = 2_048;

const RESTORING = "restoring a topic";

const refuse = (message: string): Trouble => nonRetryable("restore-refused", message);

/**
 * Appends the restored batches. Returns false if a log is closed, or is moving to another leader. Rejects with the error "restore-refused",
 * with an error of the WAL, or with `signal.reason`.
 */
export async function appendRestored(parts: readonly RestoredPart[], step: RestoreStep): Promise<boolean> {
  const { clock, crc32c, config } = step;
  const context = { crc32c, largestBatchBytes: config.sizeLimits.largestBatchBytes };
  const nowMs = clock.latestWallMs();
  let shareBytes = 0;
  for (const { log, fromOffset, endOffset, bytes } of parts) {
    // Earlier batches of the restore are missing, because a broker has lost its memory or its WAL. This part is skipped, because appending
    // it would turn the missing offsets into a permanent gap.
    if (log.logEndOffset < fromOffset) continue;
    for (let at = 0; at < bytes.length;) {
      const batch = checkCopiedBatch(bytes, at, context);
      if (batch === "incomplete") throw refuse("A batch is incomplete.");
      if (batch.kind === "refused") throw refuse(batch.code === "batch-too-large" ? `${batch.message} ${batch.remedy}` : batch.message);
      if (!(await store(batch.end - at, step, (room) => log.appendCopy(batch, room, nowMs)))) return false;
      shareBytes += Math.max(batch.end - at, LEAST_BATCH_BYTES);
      at = batch.end;
      if (shareBytes < SHARE_BYTES) continue;
      shareBytes = 0;
      await clock.sleep(0);
    }
    if (log.logEndOffset < endOffset && !(await store(BATCH_HEADER_BYTES, step, (room) => log.skipCopyTo(endOffset, room)))) return false;
  }
  return true;
}

async function store(
  sizeBytes: number,
  { storage, sender, signal }: RestoreStep,
  append: (room: Reservation) => CopyOutcome,
): Promise<boolean> {
  const room = storage.tryReserve(sizeBytes, 1, sender) ?? (await storage.reserve(sizeBytes, 1, signal, sender));
  try {
    const outcome = append(room);
    if (typeof outcome === "object") throw refuse(outcome.message);
    return outcome !== "not-owner";
  } finally {
    room.release();
  }
}

/**
 * Uploads each completely restored log with its checkpoint, and advances its log start offset. Returns false if a log is closed or is
 * moving to another leader, or if its checkpoint or log start was not stored. Rejects as `appendRestored` does.
 */
export async function storeCheckpoints(all: readonly RestoredPart[], step: RestoreStep): Promise<boolean> {
  const { storage, metadata, signal, deadlineMs } = step;
  const parts = all.filter(({ log, endOffset }) => endOffset > 0 && log.logEndOffset >= endOffset);
  for (const part of parts) {
    const { log } = part;
    const { copy } = log;
    copy!.restoredState = await readState(part, step);
    // If the backup's checkpoint is already stored, no batch may be appended. A concurrent restore command may have reported success by
    // now. After a crash, an extra batch would be recovered from the WAL and uploaded without the backup's producer state.
    if (await isStored(part, step)) continue;
    const isAppended = await store(BATCH_HEADER_BYTES, step, (room) => {
      log.requireCheckpoint();
      return log.skipCopyTo(log.logEndOffset + 1, room);
    });
    if (!isAppended) return false;
  }
  if (parts.some(({ log }) => log.stream.committedEndOffset < log.logEndOffset)) await storage.flushToObjects(signal);
  for (const part of parts) if (!(await isStored(part, step))) return false;
  const starts = parts.flatMap(({ log: { topicId, partition, leaderEpoch, logStartOffset }, fromOffset: offset }) =>
    offset > logStartOffset ? [{ topicId, partition, leaderEpoch, offset, releaseBelow: 0 }] : [],
  );
  if (starts.length > 0) await metadata.advanceLogStarts(starts, deadlineMs);
  return parts.every(({ log, fromOffset }) => log.logStartOffset >= fromOffset);
}

async function isStored({ log, endOffset }: RestoredPart, { storage, clock }: RestoreStep): Promise<boolean> {
  if (log.logEndOffset === endOffset) return false;
  const stored = await storage.readCheckpoint(log);
  if (!log.isServing || stored === undefined) return false;
  const { logEndOffset } = log;
  const isEqual = await runSteps(clock, RESTORING, compareInSteps(log.encodeState(), stored));
  return isEqual && log.isServing && log.logEndOffset === logEndOffset;
}

/**
 * Decodes and validates the checkpoint from the backup. If its leader epochs were out of order, the restored partition could not be opened.
 */
async function readState({ log, bytes, endOffset }: RestoredPart, { clock, crc32c }: RestoreStep): Promise<PartitionCheckpoint> {
  let state: PartitionCheckpoint;
  try {
    const decoded = await runSteps(clock, RESTORING, decodeCheckpoint(bytes, crc32c));
    // The state outlives the request that has `bytes`.
    state = { ...decoded, producers: [...decoded.producers] };
  } catch (error) {
    throw refuse(messageOf(error));
  }
  const epochs = [...state.leaderEpochs, { epoch: log.leaderEpoch, startOffset: endOffset }];
  const isOrdered = epochs
    .slice(1)
    .every(({ epoch, startOffset }, at) => epoch > epochs[at]!.epoch && startOffset >= epochs[at]!.startOffset);
  if (state.endOffset !== endOffset || !isOrdered)
    throw refuse(`The checkpoint of partition ${log.partition} does not fit its end or its leader epoch.`);
  return state;
}
