/**
 * Checks every byte of a segment object, for `weir audit` and `weir object inspect`. It verifies the checksums, the position of each part
 * and the list of batches in each block. It also checks that there are no bytes between the parts. It reports all damaged parts, not only
 * the first.
 */
import { allocateUnfilled, freeNow } from "../../base/buffer-pool.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import type { BlockJobs } from "../../base/jobs.ts";
import { Trouble } from "../../base/trouble.ts";
import { streamKey } from "../types.ts";
import { openBlock } from "./open-block.ts";
import * as format from "./segment-format.ts";
import { describeBlock, SegmentIndex, type StreamEntry } from "./segment-index.ts";

export interface CheckedSegment {
  /** The object's index. It is undefined if the footer or the index is damaged, in which case nothing in the object can be read. */
  readonly index: SegmentIndex | undefined;
  /** One error for each damaged part of the object. Its message names that part. */
  readonly damage: readonly Trouble[];
  readonly damagedBlocks: ReadonlySet<number>;
  /** The partitions whose producer state checkpoint is damaged, by their position in the object's index. */
  readonly damagedCheckpoints: ReadonlySet<number>;
}

export async function checkSegment(objectKey: string, bytes: Uint8Array, crc32c: Crc32c, jobs: BlockJobs): Promise<CheckedSegment> {
  const damage: Trouble[] = [];
  const damagedBlocks = new Set<number>();
  const damagedCheckpoints = new Set<number>();
  const attempt = async (check: () => unknown): Promise<boolean> => {
    try {
      await check();
      return true;
    } catch (error) {
      if (!(error instanceof Trouble)) throw error;
      damage.push(error);
      return false;
    }
  };

  await attempt(() => verifyHeader(objectKey, bytes, crc32c));
  let index: SegmentIndex | undefined;
  await attempt(() => {
    index = SegmentIndex.open(objectKey, bytes, bytes.length, crc32c);
  });
  if (index === undefined) return { index, damage, damagedBlocks, damagedCheckpoints };

  const opened = index;
  let position = format.HEADER_BYTES;
  let memory: Uint8Array = new Uint8Array(0);
  const streams: StreamEntry[] = Array.from({ length: opened.streamCount }, (_, i) => opened.getStream(i));
  for (const { stream, firstBlock, blockCount } of streams) {
    for (let number = firstBlock; number < firstBlock + blockCount; number += 1) {
      const entry = opened.getBlock(number);
      const isWhole = await attempt(async () => {
        if (entry.position !== position) throw misplaced(objectKey, describeBlock(stream, entry));
        const stored = bytes.subarray(entry.position, entry.position + entry.storedBytes);
        if (memory.length < entry.rawBytes) memory = allocateUnfilled(Math.max(entry.rawBytes, 2 * memory.length));
        await openBlock(stream, { objectKey, entry, stored }, jobs, memory);
      });
      if (!isWhole) damagedBlocks.add(number);
      position = entry.position + entry.storedBytes;
    }
  }
  freeNow(memory);
  for (const [i, { stream, checkpoint }] of streams.entries()) {
    if (checkpoint === undefined) continue;
    const part = `checkpoint of ${streamKey(stream)}`;
    const end = checkpoint.position + checkpoint.sizeBytes;
    const isWhole = await attempt(() => {
      if (checkpoint.position !== position) throw misplaced(objectKey, part);
      if (crc32c(bytes, checkpoint.position, end) !== checkpoint.crc) throw format.segmentDamaged(objectKey, part, "wrong CRC32C");
    });
    if (!isWhole) damagedCheckpoints.add(i);
    position = end;
  }
  if (position !== opened.position)
    damage.push(format.segmentDamaged(objectKey, "index", "there are bytes before it that it does not name"));
  return { index, damage, damagedBlocks, damagedCheckpoints };
}

function misplaced(objectKey: string, part: string): Trouble {
  return format.segmentDamaged(objectKey, part, "it does not begin where the last one ends");
}

function verifyHeader(objectKey: string, bytes: Uint8Array, crc32c: Crc32c): void {
  if (bytes.length < format.HEADER_BYTES || !format.hasMagic(bytes, 0, format.HEADER_MAGIC))
    throw format.segmentDamaged(objectKey, "header", "wrong magic");
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (crc32c(bytes, 0, 12) !== view.getUint32(12)) throw format.segmentDamaged(objectKey, "header", "wrong CRC32C");
  if (view.getUint16(8) !== format.SEGMENT_VERSION) throw format.segmentVersionUnknown(objectKey, view.getUint16(8));
}
