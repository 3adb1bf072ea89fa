/** A segment object gets its checkpoints in short steps, however large they are. */
import { expect, test } from "bun:test";
import type { Crc32c } from "../../../../src/base/crc32c.ts";
import { PIECE_BYTES } from "../../../../src/base/pieced-bytes.ts";
import { SegmentWriter, segmentBytes } from "../../../../src/storage/segment/segment-writer.ts";
import type { CheckpointBytes } from "../../../../src/storage/types.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { verifySegment } from "../../support/verify-segment.ts";
import { crc32c, STREAM_A, syncJobs } from "../storage-harness.ts";

/** Returns the object, and the most bytes that one step has checksummed. */
function write(checkpoints: readonly CheckpointBytes[]): { object: Uint8Array; mostBytes: number } {
  let [stepBytes, mostBytes] = [0, 0];
  const counting: Crc32c = (bytes, start, end, seed) => {
    stepBytes += end - start;
    mostBytes = Math.max(mostBytes, stepBytes);
    return crc32c(bytes, start, end, seed);
  };
  const totalBytes = checkpoints.reduce((sum, { length }) => sum + length, 0);
  const writer = new SegmentWriter(new Uint8Array(segmentBytes(checkpoints.length, 0, 0, totalBytes)), counting);
  for (const [partition, bytes] of checkpoints.entries()) writer.beginStream({ ...STREAM_A, partition }, { bytes, endOffset: 7 });
  for (const steps = writer.finishInSteps(); ; stepBytes = 0) {
    const step = steps.next();
    if (step.done === true) return { object: step.value, mostBytes };
  }
}

const CONTENT = new SeededRandom(5).fillBytes(new Uint8Array(8 * PIECE_BYTES + 11));

function inPieces(bytes: Uint8Array, length = bytes.length): CheckpointBytes {
  function* encodePieces(): Generator<Uint8Array> {
    const reused = new Uint8Array(1_000);
    for (let at = 0; at < bytes.length; at += reused.length) {
      const piece = bytes.subarray(at, at + reused.length);
      reused.set(piece);
      yield reused.subarray(0, piece.length);
    }
  }
  return { length, encodePieces };
}

test("a checkpoint in pieces is stored like the same bytes in one array", async () => {
  const { object } = write([inPieces(CONTENT), CONTENT.subarray(0, 9)]);
  expect(Buffer.compare(object, write([CONTENT, CONTENT.subarray(0, 9)]).object)).toBe(0);
  expect(Buffer.from(object).includes(Buffer.from(CONTENT))).toBe(true);
  expect(await verifySegment("k", object, crc32c, syncJobs)).toMatchObject({ checkpoints: 2 });
});

test("no step handles much more than a piece, of one large checkpoint or of many small ones", () => {
  expect(write([CONTENT]).mostBytes).toBeLessThan(2 * PIECE_BYTES);
  expect(write(Array.from({ length: 100 }, () => CONTENT.subarray(0, 5_000))).mostBytes).toBeLessThan(2 * PIECE_BYTES);
});

test("pieces of another length than announced are a bug", () => {
  expect(() => write([inPieces(CONTENT, CONTENT.length + 1)])).toThrow("announced length");
});
