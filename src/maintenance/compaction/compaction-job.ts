/**
 * The two passes of log compaction (`partition-compaction.ts`) over the batches. They run as a background job, which also holds the map
 * from keys to their newest offsets.
 */
import { assert } from "../../base/assert.ts";
import type { JobKind } from "../../base/jobs.ts";
import { TimeSlices } from "../../base/time-slices.ts";
import { finishSteps } from "../../base/work/steps.ts";
import type { KeyTables } from "../../native/addon.ts";
import { readStoredBatch, type StoredBatch, toEntryTime } from "../../partition/batch/batch-layout.ts";
import { readMarker } from "../../partition/batch/control-batch.ts";
import { NO_TIMESTAMP } from "../../partition/batch/empty-batch.ts";
import type { Compress, Decompress } from "../../partition/batch/record-content.ts";
import { getWalkPosition, nextRecord, startWalk } from "../../partition/batch/record-walk.ts";
import { decodeAborted } from "../../partition/checkpoint-format.ts";
import { AbortedTransactions } from "../../partition/producers/aborted-transactions.ts";
import { getInt64Number, viewOf } from "../../protocol/big-endian.ts";
import { CONTROL_BIT, MAX_TIMESTAMP_AT, TRANSACTIONAL_BIT } from "../../protocol/record-batch.ts";
import { type BatchRules, type NewBatch, type RewriteInput, RewriteJob, type RewriteTools } from "../../storage/compaction/rewrite-job.ts";
import { type BatchCompactionOptions, compactBatch, emptyBatch, openRecords } from "./batch-compaction.ts";
import { KeyMap, malformedRecords } from "./key-map.ts";

export interface CompactionTools extends RewriteTools {
  readonly compress: Compress;
  readonly decompress: Decompress;
  readonly keyTables: KeyTables;
}

/** The offsets and settings that decide which records and batches one run of log compaction removes. */
export interface BatchPlan {
  /** The offset below which the previous run has compacted the log. */
  readonly compactedEnd: number;
  /** The offset up to which this run compacts the log. It equals `compactedEnd` for a run that only removes expired tombstones. */
  readonly endOffset: number;
  /**
   * The last offset of the partition's log. As in Kafka, the batch with this offset keeps its tombstones or its transaction marker. The
   * value is Infinity if the last batch is compacted like any other.
   */
  readonly keptOffset: number;
  /**
   * The offset of the partition's newest checkpoint of producer state. A new leader rebuilds that state from the headers of the batches
   * above this offset, so compaction must keep those headers.
   */
  readonly stateEnd: number;
  /** All transactions with records in the compacted ranges have ended by this offset: their commit or abort markers lie below it. */
  readonly decidedEnd: number;
  /**
   * Transactions that were aborted below this offset are no longer listed in Fetch responses, by this leader or any later one. So
   * compaction may remove their abort markers.
   */
  readonly purgedEnd: number;
  readonly deleteRetentionMs: number;
  /**
   * `nowMs` is a lower bound for the current wall time, and `latestMs` an upper bound. They differ if this machine's clock may be wrong.
   */
  readonly nowMs: number;
  readonly latestMs: number;
  readonly mapBytes: number;
}

export interface CompactionInput extends BatchPlan, RewriteInput {
  /** The random secret for hashing record keys, so that no client can construct a collision. */
  readonly secret: Uint8Array;
}

export interface CompactionCounts {
  readonly keyCount: number;
  /** The number of records that log compaction has removed because they have no key. */
  readonly keylessCount: number;
  readonly mapBytes: number;
  /** The earliest time at which one of the remaining tombstones may be removed (its delete horizon), or Infinity if there is none. */
  readonly horizonMs: number;
}

/**
 * One run of log compaction, as a background job. The caller invokes its methods in this order:
 * 1. `prepare` faults in the memory of the map from keys to their newest offsets. `addAborted` passes the aborted transactions.
 * 2. `scan` fills that map from the records that are not compacted yet (the first pass). `endFirstPass` ends it.
 * 3. The methods of `RewriteJob` copy the log without its superseded records (the second pass).
 * 4. `count` returns statistics.
 */
export class CompactionJob extends RewriteJob {
  readonly #plan: BatchPlan;
  readonly #tools: CompactionTools;
  readonly #map: KeyMap;
  readonly #aborted = new AbortedTransactions();
  readonly #isAborted = this.#aborted.makeSearch();
  /** The ids of the producers with an open transaction, as of the last batch that compaction's first pass has read. */
  readonly #open = new Set<number>();
  /**
   * The offset at which the map from keys to their newest offsets became full, or undefined if it has not. This compaction run then ends
   * there, which may be in the middle of a batch.
   */
  #fullAt: number | undefined;
  #rules: BatchRules | undefined;
  #horizonMs = Number.POSITIVE_INFINITY;

  constructor(input: CompactionInput, tools: CompactionTools) {
    super(input, tools);
    this.#plan = input;
    this.#tools = tools;
    this.#map = new KeyMap(input.mapBytes, input.endOffset - input.compactedEnd, input.secret, tools.keyTables);
  }

  prepare(): Promise<void> {
    return this.#map.prepare(new TimeSlices(this.#tools.clock, "log compaction"));
  }

  /** Adds a piece of `encodeAborted`. They are not part of the job's input, because copying millions at once would block the event loop. */
  addAborted(piece: Uint8Array): void {
    finishSteps(decodeAborted(piece, this.#aborted));
  }

  protected visit(bytes: Uint8Array): boolean {
    const { compactedEnd } = this.#plan;
    const batch = readStoredBatch(viewOf(bytes), 0);
    const isControl = (batch.attributes & CONTROL_BIT) !== 0;
    if (isControl) this.#open.delete(batch.producerId);
    else if ((batch.attributes & TRANSACTIONAL_BIT) !== 0) this.#open.add(batch.producerId);
    const isPassed = batch.lastOffset < compactedEnd || isControl || batch.recordCount === 0 || this.#isAborted(batch);
    if (!isPassed) this.#fullAt = noteBatch(this.#map, openRecords(bytes, batch.attributes, this.#tools.decompress), batch, compactedEnd);
    return this.#fullAt === undefined;
  }

  /**
   * Ends the first pass of log compaction, which has collected the newest offset of each key. The returned `endOffset` is where this run
   * stops compacting. It is the planned end, or the offset at which the key map became full.
   */
  endFirstPass(): { readonly endOffset: number; readonly forkLimit: number } {
    const plan = this.#plan;
    // If the key map became full in the middle of a batch, it may also have keys of records at or above `#fullAt`. That does no harm. Older
    // records of those keys are removed, and the newer ones are kept.
    const hasKeysBehind = this.#fullAt !== undefined;
    const endOffset = this.#fullAt ?? Math.max(plan.endOffset, plan.compactedEnd);
    // `forkLimit` is the lowest offset at which a clone of the topic may end after this run. For example, a transaction writes a key at
    // offset 90 and commits at 110, and compaction removes the key's older record. A clone that ends at 100 would abort the transaction,
    // and so lose the key completely. That can happen if a transaction is open at `endOffset`, or if the key map has keys from above
    // `endOffset`. The limit is then an offset by which all those transactions have ended.
    const forkLimit = this.#open.size > 0 || hasKeysBehind ? plan.decidedEnd : endOffset;
    const onHorizon = (horizonMs: number): void => {
      this.#horizonMs = Math.min(this.#horizonMs, horizonMs);
    };
    this.#rules = makeRules(plan, { ...this.#tools, ...plan, map: this.#map, isAborted: this.#isAborted, endOffset, onHorizon });
    return { endOffset, forkLimit };
  }

  protected getRules(): BatchRules {
    assert(this.#rules !== undefined, "the first pass has ended");
    return this.#rules;
  }

  count(): CompactionCounts {
    const map = this.#map;
    return { keyCount: map.size, keylessCount: map.keylessCount, mapBytes: map.sizeBytes, horizonMs: this.#horizonMs };
  }

  override close(): void {
    super.close();
    this.#map.free();
  }
}

export const COMPACTION_JOB: JobKind<CompactionInput, CompactionJob, CompactionTools> = {
  name: "compaction",
  begin: (input, tools) => new CompactionJob(input, tools),
};

/**
 * Adds the keys of a batch's records, from `fromOffset` on, to compaction's map of newest offsets. Returns undefined if all keys fit. If
 * the map fills up, it returns an offset below which all keys were added. An empty map accepts at least one key, so every run makes
 * progress.
 */
function noteBatch(map: KeyMap, records: Uint8Array, { baseOffset, recordCount }: StoredBatch, fromOffset: number): number | undefined {
  const nextOffset = (): number => {
    const record = nextRecord(records, records.length);
    if (record === undefined) throw malformedRecords();
    return baseOffset + record.offsetDelta;
  };
  let start = 0;
  let count = recordCount;
  startWalk(0);
  for (; baseOffset < fromOffset && count > 0 && nextOffset() < fromOffset; count--) start = getWalkPosition();
  const { room } = map;
  if (count === 0 || map.note(records.subarray(start), count, baseOffset)) return undefined;
  startWalk(start);
  for (let index = 0; index < room; index++) nextOffset();
  return nextOffset();
}

/**
 * Returns the functions for the second pass of log compaction, which decide for each batch whether it is kept, reduced or removed. They
 * must be called in offset order.
 */
function makeRules({ stateEnd, purgedEnd }: BatchPlan, options: BatchCompactionOptions): BatchRules {
  const { endOffset, keptOffset, crc32c } = options;
  /**
   * The ids of the producers whose current transaction has records that compaction has kept. That transaction's marker must be kept too.
   */
  const remaining = new Set<number>();
  let lastEpoch = -1;
  const empty = (old: Uint8Array): NewBatch => ({ bytes: emptyBatch(old, crc32c), maxTimestampMs: NO_TIMESTAMP });
  const compact = (old: Uint8Array): NewBatch | undefined => {
    const view = viewOf(old);
    const batch = readStoredBatch(view, 0);
    if (batch.baseOffset >= endOffset) return { bytes: old, maxTimestampMs: toEntryTime(batch.maxTimestampMs) };
    const isReplayed = batch.lastOffset >= stateEnd && (batch.producerId >= 0 || batch.leaderEpoch !== lastEpoch);
    lastEpoch = batch.leaderEpoch;
    let bytes = compactBatch(old, options);
    if ((batch.attributes & CONTROL_BIT) !== 0) {
      const isTold = batch.baseOffset >= purgedEnd && readMarker(old, view, batch)?.isCommit === false;
      const isNeeded = isTold || isReplayed || batch.baseOffset >= keptOffset;
      if (!remaining.delete(batch.producerId) && !isNeeded) bytes = undefined;
    } else if (bytes !== undefined && (batch.attributes & TRANSACTIONAL_BIT) !== 0) remaining.add(batch.producerId);
    if (bytes !== undefined) return { bytes, maxTimestampMs: toEntryTime(getInt64Number(bytes, MAX_TIMESTAMP_AT)) };
    // This batch has no records left. It is still kept as an empty batch in two cases:
    // - A new leader needs the batch's header to rebuild producer state.
    // - It is the last batch of this compaction run. A clone of the topic may end there, and a stored offset range must not end with
    //   missing offsets.
    return isReplayed || batch.lastOffset + 1 >= endOffset ? empty(old) : undefined;
  };
  return { compact, empty };
}
