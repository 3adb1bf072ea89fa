/** Computes how many bytes of a segment object the metadata log still refers to. Pure. */
import { type StreamId, streamKey } from "../types.ts";
import { BLOCK_ENTRY_BYTES, STREAM_ENTRY_BYTES } from "./segment-format.ts";
import type { BlockEntry, SegmentIndex } from "./segment-index.ts";

export interface UsedPart {
  /** The stream under which the object holds the part. */
  readonly storedAs: StreamId;
  readonly isCheckpoint: boolean;
  /** Records in [fromOffset, endOffset) are in use. */
  readonly fromOffset: number;
  readonly endOffset: number;
}

/** The first record of a stream that the object holds for nobody. */
export interface UnusedRecord {
  readonly stream: StreamId;
  readonly offset: number;
}

export interface Liveness {
  /** The object's size, if all of it is in use. A block that is partly in use counts by its share of offsets. */
  readonly liveBytes: number;
  /** A block holds used and unused records. */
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

/** `spans` are in the order of their first offsets. Those of a topic and its forks overlap. */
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
