/**
 * Joins several blocks of record batches into one, when small segment objects are merged. The batches do not change. If Weir had compressed
 * an input block, the joined block is compressed too. Blocks that an upload left uncompressed for lack of CPU time are compressed if there
 * is CPU time now.
 *
 * Records outside the requested offsets are left out. They are either below the log start offset, or beyond the offset at which a cloned
 * topic was cloned from its source.
 */
import { assert } from "../../base/assert.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import { Trouble } from "../../base/trouble.ts";
import type { DataBlock, IsBatchCompressed } from "../segment/data-block.ts";
import { openBlock, type StoredBlock } from "../segment/open-block.ts";
import { type RepackedBatch, type RepackedBlock, type RepackOptions, repackBlock } from "../segment/repack-block.ts";
import { CODEC_ZSTD, segmentDamaged } from "../segment/segment-format.ts";
import { describeBlock } from "../segment/segment-index.ts";
import type { StreamId } from "../types.ts";
import { isYieldedKey } from "../upload/object-keys.ts";
import type { PlannedJoin } from "./merge-plan.ts";

/** A function that returns a record batch without its records below `offset`. The result still covers the same offsets as the original. */
export type TrimBatch = (batch: Uint8Array, offset: number) => Uint8Array;

export interface BlockJoinerOptions extends RepackOptions {
  readonly trimBatch: TrimBatch;
  readonly isBatchCompressed: IsBatchCompressed;
  readonly crc32c: Crc32c;
}

/** An input block for a merge. Only its records in [fromOffset, endOffset) are copied. */
export interface JoinSource extends StoredBlock {
  readonly fromOffset: number;
  readonly endOffset: number;
}

/** The error for an input block of a merge that is damaged, or that does not match the index of its segment object. */
export class DamagedSource extends Error {
  override readonly name = "DamagedSource";
  readonly objectKey: string;

  constructor(objectKey: string, message: string) {
    super(message);
    this.objectKey = objectKey;
  }
}

/**
 * Returns true if the input blocks of a merge are all uncompressed, and at least one comes from an upload that was short of CPU time for
 * compression.
 */
export function hasYielded(join: PlannedJoin): boolean {
  return join.every(({ entry }) => entry.codec !== CODEC_ZSTD) && join.some(({ index }) => isYieldedKey(index.objectKey));
}

/**
 * Joins the blocks `join` of one partition into a new block. Returns undefined if there is only one block and it can be copied unchanged.
 * `isOwed` says that an upload left the blocks uncompressed for lack of CPU time, and that they should be compressed now. Every input block
 * is verified, and a damaged one makes the call reject with DamagedSource.
 */
export async function joinBlocks(
  stream: StreamId,
  join: readonly JoinSource[],
  isOwed: boolean,
  options: BlockJoinerOptions,
): Promise<RepackedBlock | undefined> {
  const { jobs, crc32c, buffers, trimBatch, isBatchCompressed } = options;
  const [first] = join;
  assert(first !== undefined, "a block is made of at least one");
  const isCopied = !isOwed && join.length === 1 && first.entry.baseOffset >= first.fromOffset && first.entry.endOffset <= first.endOffset;
  const batches: RepackedBatch[] = [];
  const opened: Uint8Array[] = [];
  for (const source of join) {
    const { objectKey, entry, stored } = source;
    try {
      if (!isCopied) {
        const memory = buffers.take(entry.rawBytes);
        opened.push(memory);
        takeBatches(await openBlock(stream, source, jobs, memory), source, trimBatch, batches);
      } else if (crc32c(stored, 0, stored.length) !== entry.crc)
        throw segmentDamaged(objectKey, describeBlock(stream, entry), "wrong CRC32C");
    } catch (error) {
      if (error instanceof Trouble && error.code === "segment-damaged") throw new DamagedSource(objectKey, error.message);
      throw error;
    }
  }
  if (isCopied) return undefined;
  if (batches.length === 0)
    throw new DamagedSource(first.objectKey, `${describeBlock(stream, first.entry)} has no batch that the metadata log names`);
  const plainLead = batches.reduce((sum, { bytes }) => sum + (isBatchCompressed(bytes, 0) ? -bytes.length : bytes.length), 0);
  const isCompressed = isOwed ? plainLead > 0 : join.some(({ entry }) => entry.codec === CODEC_ZSTD);
  const joined = repackBlock(batches, first.entry.leaderEpoch, isCompressed, options);
  for (const memory of opened) buffers.give(memory);
  return await joined;
}

/**
 * Adds the block's record batches in [fromOffset, endOffset) to `batches`. A batch that begins below `fromOffset` loses its earlier
 * records.
 */
function takeBatches(block: DataBlock, { fromOffset, endOffset }: JoinSource, trimBatch: TrimBatch, batches: RepackedBatch[]): void {
  for (let at = block.findBatch(fromOffset); at < block.batchCount && block.baseOffset(at) < endOffset; at += 1) {
    const whole = block.bytes.subarray(block.batchStart(at), block.batchStart(at + 1));
    const bytes = block.baseOffset(at) < fromOffset ? trimBatch(whole, fromOffset) : whole;
    // If a batch has lost its records below `fromOffset`, the new block lists it as beginning at `fromOffset`. So the object's index alone
    // shows that no earlier record is left.
    const baseOffset = Math.max(block.baseOffset(at), fromOffset);
    batches.push({ bytes, baseOffset, lastOffset: block.lastOffset(at), maxTimestampMs: block.maxTimestampMs(at) });
  }
}
