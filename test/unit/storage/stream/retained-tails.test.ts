import { expect, test } from "bun:test";
import { RetainedTails } from "../../../../src/storage/stream/retained-tails.ts";
import { StreamLog } from "../../../../src/storage/stream/stream-log.ts";
import type { Lsn } from "../../../../src/storage/types.ts";
import type { Wal } from "../../../../src/storage/wal/wal.ts";

/** Its row in the index, and its run, because each batch is uploaded by itself. */
const BYTES_OF_A_BATCH = 48 + 96;

/** A WAL of `capacity` blocks, one for each batch. */
function made(capacity: number, maxBatches: number) {
  let headLsn = 0;
  const wal = { isOnDevice: (lsn: number) => lsn >= headLsn - capacity } as unknown as Wal;
  const tails = new RetainedTails(wal, maxBatches * BYTES_OF_A_BATCH);
  const commit = (log: StreamLog): void => {
    const { index } = log;
    const offset = index.endSequence;
    index.push(offset, offset, 0, { lsn: headLsn++ as Lsn, ringBlock: -1, offset: 0, length: 1 });
    tails.noteCommitted(log, index.endSequence, 1);
  };
  return { tails, commit };
}

const newLog = (partition: number) => new StreamLog({ topicId: "AAAAAAAAAAAAAAAAAAAAAA", partition }, 0, 0, 0);

test("references go when the WAL has reused their place, or when they are too many", () => {
  for (const [capacity, maxBatches] of [
    [50, 1_000],
    [1_000, 50],
  ] as const) {
    const { tails, commit } = made(capacity, maxBatches);
    const log = newLog(0);
    for (let batch = 0; batch < 10_000; batch++) commit(log);
    expect(tails.batchCount).toBeWithin(49, 52);
    expect(log.index.endSequence - log.index.headSequence).toBe(tails.batchCount);
    expect(tails.heldCount).toBeLessThan(1_000);
  }
});

test("streams that are deleted leave nothing behind, long before the WAL comes round", () => {
  const { tails, commit } = made(Number.MAX_SAFE_INTEGER, Number.MAX_SAFE_INTEGER);
  const steady = newLog(0);
  commit(steady);
  for (let partition = 1; partition <= 20_000; partition++) {
    const log = newLog(partition);
    commit(log);
    commit(log);
    tails.forget(log);
    expect(tails.batchCount).toBe(1);
    expect(tails.heldCount).toBeLessThan(600);
  }
  expect(steady.index.holds(0)).toBe(true);
});
