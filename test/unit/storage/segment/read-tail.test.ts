/** How much of an object's end is read for its index. */
import { expect, test } from "bun:test";
import { MemoryStore } from "../../../../src/objectstore/memory-store.ts";
import { readTail, SHORT_TAIL_BYTES } from "../../../../src/storage/segment/read-index.ts";
import { SegmentIndex } from "../../../../src/storage/segment/segment-index.ts";
import { writeSegment } from "../../../../src/storage/segment/segment-writer.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { crc32c } from "../storage-harness.ts";
import { finishBlock } from "./segment-samples.ts";

test.each([
  [100, SHORT_TAIL_BYTES],
  [1_000, 64_112],
])("the index of %d blocks comes with a tail of %d bytes", async (blockCount, tailBytes) => {
  const block = (offset: number) => finishBlock([{ baseOffset: offset, lastOffset: offset, maxTimestampMs: 0, length: 3_000 }], 0, false);
  const blocks = Array.from({ length: blockCount }, (_, offset) => block(offset));
  const store = new MemoryStore(new ManualClock());
  await store.put(
    "data/a",
    writeSegment([{ stream: { topicId: "AQEBAQEBAQEBAQEBAQEBAQ", partition: 0 }, blocks, checkpoint: undefined }], crc32c),
  );
  const tail = (await readTail(store, "data/a", SHORT_TAIL_BYTES, {}))!;
  expect(tail.bytes.length).toBe(tailBytes);
  expect(SegmentIndex.open("data/a", tail.bytes, tail.sizeBytes, crc32c).blockCount).toBe(blockCount);
});
