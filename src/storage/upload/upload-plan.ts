/**
 * Plans an upload of the WAL. It divides what was appended up to one moment (the *cut*) into parts of bounded size. Each part becomes one
 * segment object. The code has no side effects. It uses only the partitions' indexes, and reads no records.
 */
import { assert } from "../../base/assert.ts";
import { BLOCK_TARGET_BYTES, INDEX_MAX_BYTES } from "../segment/segment-format.ts";
import { compareStreams, indexBytes } from "../segment/segment-writer.ts";
import type { StreamLog } from "../stream/stream-log.ts";
import type { CheckpointBytes } from "../types.ts";

/**
 * The batches of one partition that go into an upload. There is at least one. They have the sequence numbers [firstSequence, endSequence)
 * in the partition's batch index, and cover the offsets [baseOffset, endOffset).
 */
export interface CutRun {
  readonly log: StreamLog;
  readonly firstSequence: number;
  readonly endSequence: number;
  readonly baseOffset: number;
  readonly endOffset: number;
  readonly sizeBytes: number;
  /**
   * The partition's producer state exactly at `endOffset`, if a checkpoint is due. It was taken synchronously with the choice of the
   * batches.
   */
  readonly checkpoint: CheckpointBytes | undefined;
}

export interface PlannedBlock {
  readonly firstSequence: number;
  readonly endSequence: number;
  readonly payloadBytes: number;
}

/**
 * One partition's records in one object of an upload. If a partition is spread over several objects, their offset ranges follow each other
 * without a gap.
 */
export interface PartRun extends CutRun {
  readonly maxTimestampMs: number;
  readonly blocks: readonly PlannedBlock[];
}

export interface PlannedPart {
  readonly runs: readonly PartRun[];
  readonly payloadBytes: number;
  readonly largestBlockBytes: number;
}

/**
 * Plans the objects of an upload so that each partition with at least `largeBytes` gets objects of its own. The smaller partitions share
 * objects, which come last.
 *
 * If `pieceBytes` is given, the objects have about that size. Each shared object then holds partitions that are adjacent in sort order. A
 * later merge works through the partitions in that order, and so needs no additional GET requests.
 */
export function planDividedParts(runs: readonly CutRun[], objectBytes: number, largeBytes: number, pieceBytes?: number): PlannedPart[] {
  const large = runs.filter(({ sizeBytes }) => sizeBytes >= largeBytes);
  const small = runs.filter(({ sizeBytes }) => sizeBytes < largeBytes);
  const parts = large.flatMap((run) => planParts([run], run.sizeBytes, pieceBytes ?? objectBytes, INDEX_MAX_BYTES, largeBytes));
  if (small.length === 0 && parts.length > 0) return parts;
  const groups = pieceBytes === undefined ? [small] : divideEvenly(small, pieceBytes);
  return [...parts, ...groups.flatMap((group) => planParts(group, sizeOf(group), objectBytes))];
}

const sizeOf = (runs: readonly CutRun[]): number => runs.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);

/** Sorts the partitions of an upload, and divides them into groups of about `groupBytes` each. */
function divideEvenly(runs: readonly CutRun[], groupBytes: number): CutRun[][] {
  const totalBytes = sizeOf(runs);
  const evenBytes = totalBytes / Math.max(Math.round(totalBytes / groupBytes), 1);
  const groups: CutRun[][] = [[]];
  let bytes = 0;
  for (const run of runs.toSorted((left, right) => compareStreams(left.log.id, right.log.id))) {
    if (bytes >= groups.length * evenBytes) groups.push([]);
    groups.at(-1)!.push(run);
    bytes += run.sizeBytes;
  }
  return groups;
}

/**
 * Plans the objects of an upload. An upload of up to twice `objectBytes` becomes one object. A larger one is divided into objects of about
 * `objectBytes`. A remainder of less than `minRestBytes` is added to the previous object instead of getting its own.
 */
export function planParts(
  runs: readonly CutRun[],
  totalBytes: number,
  objectBytes: number,
  indexLimitBytes = INDEX_MAX_BYTES,
  minRestBytes = 0,
): PlannedPart[] {
  const blockBytes = Math.min(BLOCK_TARGET_BYTES, Math.ceil(objectBytes / 4));
  const limitBytes = totalBytes <= 2 * objectBytes ? Number.POSITIVE_INFINITY : objectBytes;
  const parts: PlannedPart[] = [];
  let partRuns: PartRun[] = [];
  let payloadBytes = 0;
  let largestBlockBytes = 0;
  let blockCount = 0;
  let restBytes = totalBytes;
  const closePart = () => {
    parts.push({ runs: partRuns, payloadBytes, largestBlockBytes });
    partRuns = [];
    payloadBytes = 0;
    largestBlockBytes = 0;
    blockCount = 0;
  };
  for (const run of runs) {
    let open = new OpenRun(run, run.baseOffset);
    for (let sequence = run.firstSequence; sequence < run.endSequence;) {
      const block = planBlock(run, sequence, blockBytes);
      const isFull = payloadBytes + block.payloadBytes > limitBytes && restBytes >= minRestBytes;
      const isOver = isFull || indexBytes(partRuns.length + 1, blockCount + 1) > indexLimitBytes;
      if (isOver && blockCount > 0) {
        if (open.blocks.length > 0) partRuns.push(open.close(false));
        closePart();
        open = new OpenRun(run, open.endOffset);
      }
      open.add(block);
      payloadBytes += block.payloadBytes;
      largestBlockBytes = Math.max(largestBlockBytes, block.payloadBytes);
      blockCount += 1;
      restBytes -= block.payloadBytes;
      sequence = block.endSequence;
    }
    partRuns.push(open.close(true));
  }
  assert(restBytes === 0, "the parts of a cut do not add up to its size", restBytes, totalBytes);
  if (partRuns.length > 0 || parts.length === 0) closePart();
  return parts;
}

class OpenRun {
  readonly blocks: PlannedBlock[] = [];
  readonly #run: CutRun;
  readonly #baseOffset: number;
  #maxTimestampMs = Number.NEGATIVE_INFINITY;
  #sizeBytes = 0;
  endOffset: number;

  constructor(run: CutRun, baseOffset: number) {
    this.#run = run;
    this.#baseOffset = baseOffset;
    this.endOffset = baseOffset;
  }

  add(block: PlannedBlock): void {
    const index = this.#run.log.index;
    this.blocks.push(block);
    this.#sizeBytes += block.payloadBytes;
    for (let sequence = block.firstSequence; sequence < block.endSequence; sequence += 1) {
      this.#maxTimestampMs = Math.max(this.#maxTimestampMs, index.maxTimestampMs(sequence));
    }
    this.endOffset = index.lastOffset(block.endSequence - 1) + 1;
  }

  close(isLast: boolean): PartRun {
    assert(!isLast || this.endOffset === this.#run.endOffset, "the blocks of a run reach its end");
    return {
      log: this.#run.log,
      firstSequence: this.blocks[0]!.firstSequence,
      endSequence: this.blocks.at(-1)!.endSequence,
      baseOffset: this.#baseOffset,
      endOffset: this.endOffset,
      maxTimestampMs: this.#maxTimestampMs,
      sizeBytes: this.#sizeBytes,
      blocks: this.blocks,
      checkpoint: isLast ? this.#run.checkpoint : undefined,
    };
  }
}

function planBlock(run: CutRun, firstSequence: number, blockBytes: number): PlannedBlock {
  const index = run.log.index;
  let payloadBytes = index.lengthBytes(firstSequence);
  let sequence = firstSequence + 1;
  for (; sequence < run.endSequence; sequence += 1) {
    const length = index.lengthBytes(sequence);
    if (payloadBytes + length > blockBytes) break;
    payloadBytes += length;
  }
  return { firstSequence, endSequence: sequence, payloadBytes };
}
