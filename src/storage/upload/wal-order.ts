/**
 * Plans the upload of a backlog that has left the ring. Each object then takes one stretch of the WAL, with the batches of all partitions in
 * it, so the device is read once and in order.
 *
 * The usual plan gives each object a few partitions (`upload-plan.ts`). Suppose that 1,000 partitions get batches of 1 kB in turn. The
 * batches of one partition then lie 1 MB apart, and each would cost a read of its own.
 */
import { assert } from "../../base/assert.ts";
import type { StreamLog } from "../stream/stream-log.ts";
import type { Wal } from "../wal/wal.ts";
import { WAL_BLOCK_BYTES } from "../wal/wal-device.ts";
import { type CutRun, type PlannedPart, planParts } from "./upload-plan.ts";

/**
 * An upload keeps its usual plan while at most this many of its batches have left the ring. A volume with 3,000 IOPS reads them in a third
 * of a second, and the usual plan writes large ranges that need no merging (decision 0028).
 */
const FEW_BATCHES = 1_024;
/** A stretch grows in steps of this share of an object's size, until it has enough batches. */
const STEP_SHARE = 1 / 4;

export interface WalOrderOptions {
  readonly wal: Pick<Wal, "isInRing">;
  readonly uploadSizeBytes: number;
  /** For tests: a value in place of FEW_BATCHES. */
  readonly fewBatches?: number | undefined;
}

/** Returns whether so much of an upload has left the ring that it should follow the WAL's order. */
export function hasLeftRing(runs: readonly CutRun[], { wal, uploadSizeBytes, fewBatches = FEW_BATCHES }: WalOrderOptions): boolean {
  let [batches, bytes] = [0, 0];
  for (const { log, firstSequence, endSequence } of runs) {
    for (let sequence = firstSequence; sequence < endSequence; sequence += 1) {
      const location = log.index.location(sequence);
      if (wal.isInRing(location)) break;
      batches += 1;
      bytes += location.length;
      if (batches > fewBatches || bytes > 2 * uploadSizeBytes) return true;
    }
  }
  return false;
}

/** Joins the runs that each partition has in the objects of one upload, so that they can be planned again. */
export function joinRuns(runs: readonly CutRun[]): CutRun[] {
  const joined = new Map<StreamLog, CutRun>();
  for (const run of runs) {
    const before = joined.get(run.log);
    if (before === undefined) {
      joined.set(run.log, run);
      continue;
    }
    assert(before.endSequence === run.firstSequence, "the runs of a partition follow each other", run.log.key);
    const { firstSequence, baseOffset, sizeBytes } = before;
    joined.set(run.log, { ...run, firstSequence, baseOffset, sizeBytes: sizeBytes + run.sizeBytes });
  }
  return [...joined.values()];
}

/** Plans objects of about `objectBytes`, each for the next stretch of the WAL. A partition's checkpoint goes with its last batches. */
export class WalOrderPlanner {
  readonly #objectBytes: number;
  /** The partitions that have batches behind the planned stretches. */
  #cursors: RunCursor[];
  /** The rest of the last stretch. A stretch has several objects only if its index would be too large for one. */
  #planned: PlannedPart[] = [];

  /** There must be at least one run. */
  constructor(runs: readonly CutRun[], objectBytes: number) {
    this.#objectBytes = objectBytes;
    this.#cursors = runs.map((run) => new RunCursor(run));
  }

  get isDone(): boolean {
    return this.#cursors.length + this.#planned.length === 0;
  }

  planNext(): PlannedPart {
    assert(!this.isDone, "an object is planned behind the end of a backlog");
    if (this.#planned.length === 0) this.#planned = this.#planStretch();
    return this.#planned.shift()!;
  }

  #planStretch(): PlannedPart[] {
    const [cursors, objectBytes] = [this.#cursors, this.#objectBytes];
    const stepBlocks = Math.ceil((STEP_SHARE * objectBytes) / WAL_BLOCK_BYTES);
    let bytes = 0;
    while (bytes < (1 - STEP_SHARE / 2) * objectBytes) {
      const fromLsn = cursors.reduce((least, { nextLsn }) => Math.min(least, nextLsn), Number.POSITIVE_INFINITY);
      if (fromLsn === Number.POSITIVE_INFINITY) break;
      for (const cursor of cursors) bytes += cursor.advanceTo(fromLsn + stepBlocks);
    }
    const stretch = cursors.flatMap((cursor) => cursor.take() ?? []);
    this.#cursors = cursors.filter(({ isDone }) => !isDone);
    return planParts(stretch, bytes, objectBytes);
  }
}

/** Divides one partition's run among the stretches. */
class RunCursor {
  readonly #run: CutRun;
  /** The batches [#firstSequence, #endSequence) belong to the stretch that is being planned. They have `#sizeBytes`. */
  #firstSequence: number;
  #endSequence: number;
  #baseOffset: number;
  #sizeBytes = 0;

  constructor(run: CutRun) {
    this.#run = run;
    this.#firstSequence = run.firstSequence;
    this.#endSequence = run.firstSequence;
    this.#baseOffset = run.baseOffset;
  }

  get isDone(): boolean {
    return this.#endSequence === this.#run.endSequence;
  }

  get nextLsn(): number {
    return this.isDone ? Number.POSITIVE_INFINITY : this.#run.log.index.lsn(this.#endSequence);
  }

  /** Adds the batches below `lsn` to the stretch, and returns their size. */
  advanceTo(lsn: number): number {
    let bytes = 0;
    for (; this.nextLsn < lsn; this.#endSequence += 1) bytes += this.#run.log.index.lengthBytes(this.#endSequence);
    this.#sizeBytes += bytes;
    return bytes;
  }

  /** Ends the stretch. Returns undefined if the partition has no batch in it. */
  take(): CutRun | undefined {
    const [firstSequence, endSequence, baseOffset, sizeBytes] = [this.#firstSequence, this.#endSequence, this.#baseOffset, this.#sizeBytes];
    if (firstSequence === endSequence) return undefined;
    const { log, checkpoint } = this.#run;
    const endOffset = log.index.lastOffset(endSequence - 1) + 1;
    this.#firstSequence = endSequence;
    this.#baseOffset = endOffset;
    this.#sizeBytes = 0;
    return { log, firstSequence, endSequence, baseOffset, endOffset, sizeBytes, checkpoint: this.isDone ? checkpoint : undefined };
  }
}
