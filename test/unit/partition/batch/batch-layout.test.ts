import { expect, test } from "bun:test";
import { patchOffsetAndEpoch, patchTimestamp } from "../../../../src/partition/batch/batch-layout.ts";
import { LOG_APPEND_TIME_BIT } from "../../../../src/protocol/record-batch.ts";
import { buildBatch, iterateRecords } from "../../../../src/protocol/records.ts";
import { batchCrcMatches, readBatchHeader } from "../../support/batch-header.ts";
import { tableCrc32c } from "../../support/table-crc32c.ts";

const makeBatch = () => new Uint8Array(buildBatch({ records: [{ timestamp: 3n, key: null, value: Buffer.from("v") }] }, tableCrc32c));

test("base offset and leader epoch lie outside the CRC", () => {
  const batch = makeBatch();
  patchOffsetAndEpoch(batch, 2 ** 53 - 1, 42);
  expect(readBatchHeader(batch, 0)).toMatchObject({ baseOffset: 2n ** 53n - 1n, partitionLeaderEpoch: 42 });
  expect(batchCrcMatches(batch, 0, tableCrc32c)).toBe(true);
});

test("the append time lies inside the CRC, and is the time of every record", () => {
  const batch = makeBatch();
  const { crc } = readBatchHeader(batch, 0);
  patchTimestamp(batch, 5, true, tableCrc32c);
  expect(readBatchHeader(batch, 0)).toMatchObject({ attributes: LOG_APPEND_TIME_BIT, maxTimestamp: 5n });
  expect(readBatchHeader(batch, 0).crc).not.toBe(crc);
  expect(batchCrcMatches(batch, 0, tableCrc32c)).toBe(true);
  expect([...iterateRecords(batch, 0)].map(({ timestamp }) => timestamp)).toEqual([5n]);
});
