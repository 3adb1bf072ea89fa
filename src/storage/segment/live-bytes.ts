/**
 * Computes how many bytes of a segment object are still in use, which means that the metadata log refers to them. The code has no side
 * effects.
 */
import { type StreamId, streamKey } from "../types.ts";
import { BLOCK_ENTRY_BYTES, STREAM_ENTRY_BYTES } from "./segment-format.ts";
import type { BlockEntry, SegmentIndex } from "./segment-index.ts";

export interface UsedPart {
  /** The partition under whose id the object stores this data. For a cloned topic, that is the source's partition. */
  readonly storedAs: StreamId;
  readonly isCheckpoint: boolean;
  /** Records in [fromOffset, endOffset) are in use. */
  readonly fromOffset: number;
  readonly endOffset: number;
}

/**
 * Identifies unused data of one partition in a segment object. `offset` is the base offset of the partition's first block that holds
 * records to which the metadata no longer refers.
 */
export interface UnusedRecord {
  readonly stream: StreamId;
  readonly offset: number;
}

export interface Liveness {
  /**
   * How many of the object's bytes are still in use. It equals the object's size if nothing is unused. A block that is partly in use counts
   * in proportion to its used offsets.
   */
  readonly liveBytes: number;
  /** True if a block of the object holds both records that are in use and records that are not. */
  readonly hasCutBlock: boolean;
  readonly unused: readonly UnusedRecord[];
}

export function measureObject(index: SegmentIndex, parts: readonly UsedPart[]): Liveness {
  const byStream = Map.groupBy(parts, ({ storedAs }) => streamKey(storedAs));
  const unused: UnusedRecord[] = [];
  let deadBytes = 0;
  let hasCutBlock = false;
  for (let at = 0; at < index.streamCount; at += 1) {
    const { stream, firstBlock, blockCount, checkpoint } = index.getStream(at);
    const own = byStream.get(streamKey(stream)) ?? [];
    const spans = own.filter(({ isCheckpoint }) => !isCheckpoint).sort((left, right) => left.fromOffset - right.fromOffset);
    if (own.length === 0) deadBytes += STREAM_ENTRY_BYTES;
    if (spans.length === own.length) deadBytes += checkpoint?.sizeBytes ?? 0;
    for (let number = firstBlock; number < firstBlock + blockCount; number += 1) {
      const block = index.getBlock(number);
      const share = countUsedOffsets(block, spans) / (block.endOffset - block.baseOffset);
      if (share === 1) continue;
      deadBytes += share === 0 ? block.storedBytes + BLOCK_ENTRY_BYTES : Math.floor(block.storedBytes * (1 - share));
      hasCutBlock ||= share > 0;
      if (unused.at(-1)?.stream !== stream) unused.push({ stream, offset: block.baseOffset });
    }
  }
  return { liveBytes: index.objectSizeBytes - deadBytes, hasCutBlock, unused };
}

/**
 * Counts the offsets of a block that at least one of `spans` covers. `spans` must be sorted by their first offset. They can overlap,
 * because a topic and its clones use the same records.
 */
function countUsedOffsets({ baseOffset, endOffset }: BlockEntry, spans: readonly UsedPart[]): number {
  let count = 0;
  let countedEnd = baseOffset;
  for (const span of spans) {
    const from = Math.max(span.fromOffset, countedEnd);
    const to = Math.min(span.endOffset, endOffset);
    if (to <= from) continue;
    count += to - from;
    countedEnd = to;
  }
  return count;
}
