import { expect, test } from "bun:test";
import { checkpointBytesAtMost } from "../../../src/partition/checkpoint-format.ts";
import {
  CHECKPOINT_BATCHES,
  CHECKPOINT_UPLOADS,
  CheckpointSchedule,
  REPLAYED_UPLOADS,
} from "../../../src/partition/checkpoint-schedule.ts";

const BATCH_BYTES = 69;

/** Each batch comes from a new producer. Returns the uploads with a checkpoint. */
function upload(uploadCount: number, batchesInUpload: number, producerCount = 0): { at: number; sizeBytes: number }[] {
  const schedule = new CheckpointSchedule(CHECKPOINT_BATCHES, () => false);
  return Array.from({ length: uploadCount }, (_, at) => {
    for (let batch = 0; batch < batchesInUpload; batch++) {
      schedule.countBatch(BATCH_BYTES);
      schedule.countNewProducer();
    }
    const count = producerCount + (at + 1) * batchesInUpload;
    const sizeBytes = checkpointBytesAtMost(1, count, count, 0);
    return schedule.tryTake(sizeBytes, false) ? [{ at, sizeBytes }] : [];
  }).flat();
}

test("checkpoints do not outweigh the records of an application that makes a producer for each batch", () => {
  const taken = upload(60, 400);
  expect(taken.length).toBeGreaterThan(1);
  expect(taken.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)).toBeLessThanOrEqual(60 * 400 * BATCH_BYTES);
});

test("a large checkpoint is taken after a limited number of uploads, so that opening needs few requests", () => {
  expect(upload(2 * CHECKPOINT_UPLOADS, 5, 40_000).map(({ at }) => at + 1)).toEqual([CHECKPOINT_UPLOADS, 2 * CHECKPOINT_UPLOADS]);
});

/** Returns after how many uploads of one record a slow partition takes a checkpoint. */
function countSlowUploads(producerCount: number, earlierUploads = 0): number {
  const schedule = new CheckpointSchedule(CHECKPOINT_BATCHES, () => false);
  for (let count = 0; count < earlierUploads; count++) schedule.countUpload();
  for (let count = 1; ; count++) {
    schedule.countBatch(370);
    if (schedule.tryTake(checkpointBytesAtMost(1, producerCount, 5 * producerCount, 0), false)) return count;
  }
}

test("a slow partition with many producers takes a checkpoint after few uploads, unless it would outweigh their records", () => {
  expect({ 20: countSlowUploads(20), 200: countSlowUploads(200) }).toEqual({ 20: REPLAYED_UPLOADS, 200: 87 });
});

test("the uploads that a new owner has replayed count towards its first checkpoint", () => {
  expect(countSlowUploads(20, REPLAYED_UPLOADS - 3)).toBe(3);
});
