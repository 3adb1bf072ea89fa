/**
 * One run of log compaction over one partition (`cleanup.policy=compact`): of the records with the same key, the newest stays. Two passes. The first notes the newest
 * offset of each key in the part that no run has seen yet. The second writes the log anew from its start to the end of that part, without what is superseded.
 *
 * Only this removes records. What it may not touch: anything that is not in objects, above the newest checkpoint (producers' sequences would be lost), above the last stable
 * offset, or younger than `min.compaction.lag.ms`. Aborted records go. The marker that commits a transaction goes with the last of its records. The marker of an aborted one goes
 * in a later run, when readers are no longer told of the transaction: without the marker they would skip all that its producer has committed since.
 */
import { assert } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import type { Random } from "../../base/random.ts";
import { Turns } from "../../base/turns.ts";
import type { KeyTables } from "../../native/addon.ts";
import { CONTROL_BIT, TRANSACTIONAL_BIT } from "../../protocol/record-batch.ts";
import type { NewBatch, RewriteResult, Rewriter } from "../../storage/clean/rewriter.ts";
import type { RangeLimits } from "../../storage/merge/merge-plan.ts";
import type { CommittedRange } from "../../storage/ports.ts";
import type { StreamId } from "../../storage/types.ts";
import { readStoredBatch, type StoredBatch, viewOf } from "../batch-layout.ts";
import { readMarker } from "../control-batch.ts";
import type { Compress, Decompress } from "../record-content.ts";
import { type AbortedTransaction, findMarkerFrom } from "../transaction-state.ts";
import { cleanBatch, emptyBatch, openRecords } from "./batch-cleaner.ts";
import { KeyMap } from "./key-map.ts";

export interface PartitionCleanerOptions {
  readonly rewriter: Rewriter;
  readonly compress: Compress;
  readonly decompress: Decompress;
  readonly crc32c: Crc32c;
  readonly random: Random;
  readonly keyTables: KeyTables;
  readonly clock: Clock;
}

/** What is to be cleaned, as planned. */
export interface CleaningPlan {
  readonly stream: StreamId;
  /** From the log's start. */
  readonly ranges: readonly CommittedRange[];
  /** Below it, the last run has been. */
  readonly cleanedEnd: number;
  /** All transactions with records in the ranges have ended below it. */
  readonly decidedEnd: number;
  readonly aborted: readonly AbortedTransaction[];
  /** No owner tells readers of transactions that were aborted below it, now or later. */
  readonly purgedEnd: number;
  readonly deleteRetentionMs: number;
  readonly nowMs: number;
  readonly mapBytes: number;
  readonly policy: string | undefined;
  /** What becomes one range: retention keeps or drops it whole. */
  readonly limits: RangeLimits;
  /** The topic is still compacted. */
  readonly isWanted: () => boolean;
  /** Objects are about to hold fewer records below `endOffset`. */
  readonly onReplacing: (endOffset: number) => void;
}

export interface CleaningResult extends RewriteResult {
  readonly keyCount: number;
  /** Records that were removed because they have no key. */
  readonly keylessCount: number;
  readonly mapBytes: number;
  readonly endOffset: number;
}

export async function cleanPartition(plan: CleaningPlan, options: PartitionCleanerOptions, signal: AbortSignal): Promise<CleaningResult> {
  const newOffsets = (plan.ranges.at(-1)?.endOffset ?? 0) - plan.cleanedEnd;
  const map = new KeyMap(plan.mapBytes, newOffsets, options.random, options.keyTables);
  try {
    await map.prepare(new Turns(options.clock));
    return await cleanWith(map, plan, options, signal);
  } finally {
    map.free();
  }
}

async function cleanWith(map: KeyMap, plan: CleaningPlan, options: PartitionCleanerOptions, signal: AbortSignal): Promise<CleaningResult> {
  const { rewriter, decompress, crc32c } = options;
  const { stream, cleanedEnd, aborted, nowMs, deleteRetentionMs, policy, limits, isWanted } = plan;
  const isAborted = makeAbortedSearch(aborted);
  /** Producers whose transaction goes on behind the last range. */
  const open = new Set<number>();
  const noteKeys = (bytes: Uint8Array): boolean => {
    const batch = readStoredBatch(viewOf(bytes), 0);
    const isControl = (batch.attributes & CONTROL_BIT) !== 0;
    if (isControl) open.delete(batch.producerId);
    else if ((batch.attributes & TRANSACTIONAL_BIT) !== 0) open.add(batch.producerId);
    const isPassed = batch.lastOffset < cleanedEnd || isControl || batch.recordCount === 0 || isAborted(batch);
    return isPassed || map.note(openRecords(bytes, batch.attributes, decompress), batch.recordCount, batch.baseOffset);
  };
  const firstNew = plan.ranges.findIndex((range) => range.endOffset > cleanedEnd);
  assert(firstNew >= 0, "a run has something new");
  // When the map is full, what it has of the next range is no harm: these keys have newer records, which stay where they are.
  const noted = await rewriter.scan(stream, plan.ranges.slice(firstNew), noteKeys, signal);
  const ranges = plan.ranges.slice(0, firstNew + noted);
  const hasKeysBehind = ranges.length < plan.ranges.length;
  const endOffset = ranges.at(-1)?.endOffset ?? 0;
  const mapped = { keyCount: map.size, keylessCount: 0, mapBytes: map.sizeBytes, endOffset };
  if (endOffset <= cleanedEnd) return { ...mapped, isComplete: false, readBytes: 0, writtenBytes: 0, objectCount: 0, bufferBytes: 0 };
  const rules = { ...options, map, isAborted, nowMs, deleteRetentionMs };
  /** Producers of which records are left in a transaction that has not ended yet. */
  const remaining = new Set<number>();
  const clean = (old: Uint8Array): NewBatch | undefined => {
    const bytes = cleanBatch(old, rules);
    if (bytes === undefined) return undefined;
    const view = viewOf(bytes);
    const batch = readStoredBatch(view, 0);
    if ((batch.attributes & CONTROL_BIT) !== 0) {
      const isNeeded = batch.baseOffset >= plan.purgedEnd && readMarker(bytes, view, batch)?.isCommit === false;
      if (!remaining.delete(batch.producerId) && !isNeeded) return undefined;
    } else if ((batch.attributes & TRANSACTIONAL_BIT) !== 0) remaining.add(batch.producerId);
    return { bytes, maxTimestampMs: batch.maxTimestampMs };
  };
  const empty = (old: Uint8Array): NewBatch => {
    const bytes = emptyBatch(old, crc32c);
    return { bytes, maxTimestampMs: readStoredBatch(viewOf(bytes), 0).maxTimestampMs };
  };
  const onReplacing = (): void => plan.onReplacing(endOffset);
  // A fork that ends within a transaction aborts it, and needs the records that this one has superseded.
  const forkLimit = open.size > 0 || hasKeysBehind ? plan.decidedEnd : endOffset;
  const cleaning = { policy, endOffset, forkLimit };
  const result = await rewriter.rewrite(stream, ranges, { clean, empty, limits, isWanted, onReplacing }, cleaning, signal);
  return { ...result, ...mapped, keylessCount: map.keylessCount };
}

/** Transactions of a producer follow each other, so that at most one of them covers an offset. */
function makeAbortedSearch(aborted: readonly AbortedTransaction[]): (batch: StoredBatch) => boolean {
  const byProducer = Map.groupBy(aborted, ({ producerId }) => producerId);
  return ({ producerId, baseOffset }) => {
    const own = byProducer.get(producerId);
    const next = own?.[findMarkerFrom(own, baseOffset)];
    return next !== undefined && next.firstOffset <= baseOffset;
  };
}
