/** Validates and appends the batches that a cluster link has fetched for one partition. It reads headers and checksums, and no records. */
import { dropWholeGaps } from "../../base/collections/offset-gaps.ts";
import type { LinkStop } from "../../metadata/topics/copied-topics.ts";
import { type CopiedBatch, checkCopiedBatch } from "../../partition/copies/copied-batch.ts";
import { getInt32, getInt64Number } from "../../protocol/big-endian.ts";
import { BATCH_HEADER_BYTES, BATCH_LOG_OVERHEAD, CONTROL_BIT, LAST_OFFSET_DELTA_AT, LENGTH_AT } from "../../protocol/record-batch.ts";
import { FOLLOWING_LAG_MS } from "../link-ports.ts";
import type { CopiedPartition } from "./copied-partition.ts";
import type { CopyOptions } from "./copy-context.ts";
import { type GapHooks, getGapEnd, LostMarkers } from "./lost-markers.ts";
import { compactedAway } from "./stops.ts";

export interface AppendHooks extends GapHooks {
  /** This is awaited after about each MiB of batches, so that other work can run on the event loop. */
  pause(): Promise<void>;
  countBytes(bytes: number): void;
  /** Identifies this writer while it waits in the queue for WAL space (`Storage.reserve`). */
  readonly sender: object | undefined;
  readonly signal: AbortSignal;
}

const SHARE_BYTES = 1024 * 1024;
/**
 * Appending yields to the event loop after each MiB of batches (`SHARE_BYTES`). Each batch counts as at least this many bytes, so it yields
 * after at most 512 batches, however small they are.
 */
const LEAST_BATCH_BYTES = 2_048;

/**
 * Returns the offset after the last complete batch of a Fetch response. The batches are not validated here, so the result is right only if
 * all of them are appended later.
 */
export function findNextOffset(records: Uint8Array, fetchOffset: number): number {
  let next = fetchOffset;
  for (let at = 0; at + BATCH_HEADER_BYTES <= records.length;) {
    const sizeBytes = BATCH_LOG_OVERHEAD + getInt32(records, at + LENGTH_AT);
    if (sizeBytes < BATCH_HEADER_BYTES || at + sizeBytes > records.length) break;
    const endOffset = getInt64Number(records, at) + getInt32(records, at + LAST_OFFSET_DELTA_AT) + 1;
    if (endOffset > next && Number.isSafeInteger(endOffset)) next = endOffset;
    at += sizeBytes;
  }
  return next;
}

/**
 * Validates the batches that were fetched from the source, and appends them to the partition's log. Rejects with an operational error
 * (`Trouble`) if the WAL or the source has failed, and with `signal.reason` after an abort.
 */
export async function appendFetched(
  options: CopyOptions,
  copy: CopiedPartition,
  records: Uint8Array,
  hooks: AppendHooks,
): Promise<"done" | "not-owner" | LinkStop> {
  const { storage, clock, crc32c, config } = options;
  const { sender, signal } = hooks;
  const log = copy.log!;
  const context = { crc32c, largestBatchBytes: config.sizeLimits.largestBatchBytes };
  const [nowMs, wallMs] = [clock.monotonicMs(), clock.latestWallMs()];
  const exceededMs = findExceededRetention(options, copy);
  let [bytes, offsets, shareBytes] = [0, 0, 0];
  const lostMarkers = new LostMarkers(options, copy, hooks);
  try {
    for (let at = 0; ;) {
      const batch = checkCopiedBatch(records, at, context);
      if (batch === "incomplete") return "done";
      if (batch.kind === "refused") return batch;
      if (exceededMs !== undefined && showsCompaction(batch, copy)) return compactedAway(copy, exceededMs);
      const passing = lostMarkers.passGap(getGapEnd(batch));
      const passed = passing === undefined ? "done" : await passing;
      if (passed !== "done") return passed;
      const sizeBytes = batch.end - at;
      at = batch.end;
      const reservation = storage.tryReserve(sizeBytes, 1, sender) ?? (await storage.reserve(sizeBytes, 1, signal, sender));
      const fromOffset = Math.max(log.logEndOffset, copy.sourceStartOffset ?? 0);
      let outcome: ReturnType<typeof log.appendCopy>;
      try {
        outcome = hooks.isWanted() ? log.appendCopy(batch, reservation, wallMs) : "not-owner";
      } finally {
        reservation.release();
      }
      if (outcome !== "appended" && outcome !== "known") return outcome;
      if (outcome === "appended") {
        bytes += sizeBytes;
        offsets += Math.max(1, dropWholeGaps(batch.lastOffset + 1 - fromOffset));
        const isWrite = batch.baseOffset >= copy.watchedFromOffset && batch.recordCount > 0 && (batch.attributes & CONTROL_BIT) === 0;
        if (isWrite) copy.directWrites.noteCopied(batch.baseOffset, batch.lastOffset + 1, nowMs);
      }
      shareBytes += Math.max(sizeBytes, LEAST_BATCH_BYTES);
      if (shareBytes >= SHARE_BYTES && at < records.length) {
        shareBytes = 0;
        await hooks.pause();
      }
    }
  } finally {
    copy.countCopied(bytes, offsets);
    hooks.countBytes(bytes);
  }
}

/**
 * Returns the `delete.retention.ms` of a compacted topic if the copy has been behind its source for longer than that. The source may then
 * have removed tombstones that the copy needs. Otherwise it returns undefined.
 */
function findExceededRetention({ metadata, topicRules, clock }: CopyOptions, copy: CopiedPartition): number | undefined {
  const topic = metadata.image.getTopicById(copy.topicId);
  const rules = topic === undefined ? undefined : topicRules.get(topic);
  if (rules?.isCompacted !== true) return undefined;
  // The copy's lag is counted only from when it got its first record. While the copy is empty, a missed tombstone does no harm, because
  // there is no record to delete.
  if (copy.log!.logEndOffset <= (copy.sourceStartOffset ?? 0)) copy.begunAtMs = clock.monotonicMs();
  const { followingAtMs, changedAtMs } = copy.entry;
  const backfillMs = copy.begunAtMs === undefined ? undefined : clock.monotonicMs() - copy.begunAtMs;
  const ownMs = Math.min(copy.ownLagMs ?? Number.POSITIVE_INFINITY, backfillMs ?? Number.POSITIVE_INFINITY);
  const behindMs = Number.isFinite(ownMs) ? ownMs : clock.earliestWallMs() - (followingAtMs ?? changedAtMs);
  const { deleteRetentionMs } = rules.compaction;
  return behindMs > Math.max(deleteRetentionMs, FOLLOWING_LAG_MS) ? deleteRetentionMs : undefined;
}

/**
 * Whether the batch shows that the source has compacted its log: offsets are missing before the batch or inside it. As long as every offset
 * has its record, the source has removed nothing.
 */
function showsCompaction({ baseOffset, lastOffset, recordCount }: CopiedBatch, { log }: CopiedPartition): boolean {
  return lastOffset >= log!.logEndOffset && (baseOffset > log!.logEndOffset || recordCount <= lastOffset - baseOffset);
}
