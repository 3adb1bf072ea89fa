import { expect, test } from "bun:test";
import { AcknowledgeType, findAcquired, planAcknowledgements } from "../../../src/client/share-session.ts";
import { loadAddon } from "../../../src/native/load-addon.ts";
import { newPartitionData } from "../../../src/protocol/messages/share-fetch.ts";
import { encodeBatch } from "../../support/record-batch.ts";

const range = (first: number, last: number, deliveryCount = 1) => ({ firstOffset: BigInt(first), lastOffset: BigInt(last), deliveryCount });

function batchAt(offset: number, values: readonly string[], attributes = 0): Buffer {
  const batch = encodeBatch({ values, attributes });
  batch.writeBigInt64BE(BigInt(offset));
  return batch;
}

const acquire = (batches: readonly Buffer[], acquiredRecords: ReturnType<typeof range>[]) =>
  findAcquired(newPartitionData({ records: Buffer.concat(batches), acquiredRecords }), loadAddon());

test("of a whole batch only the acquired records are delivered, each with its count", () => {
  const { records } = acquire([batchAt(0, ["a", "b", "c", "d"])], [range(3, 3), range(1, 1, 4)]);
  expect(records.map(({ offset, deliveryCount }) => [offset, deliveryCount])).toEqual([
    [1n, 4],
    [3n, 1],
  ]);
});

test("acquired offsets without a record are acknowledged as gaps, and offsets of others not at all", () => {
  const CONTROL = 0x30;
  const acquired = acquire(
    [batchAt(2, ["a", "b", "c"]), batchAt(5, ["marker"], CONTROL), batchAt(8, ["d", "e"])],
    [range(0, 6), range(9, 10)],
  );
  const batches = planAcknowledgements(acquired, ({ offset }) => (offset === 4n ? AcknowledgeType.release : AcknowledgeType.accept));
  expect(batches.map((each) => `${each.firstOffset}-${each.lastOffset}:${each.acknowledgeTypes}`)).toEqual([
    "0-1:0",
    "2-3:1",
    "4-4:2",
    "5-6:0",
    "9-9:1",
    "10-10:0",
  ]);
});

test("a batch that cannot be decoded is an error, so that its records are not acknowledged as gaps", () => {
  const LZ4 = 3;
  const error = expect.objectContaining({
    code: "batch-damaged",
    message: expect.stringContaining("the batch at offset 1 in partition 0"),
  });
  expect(() => acquire([batchAt(0, ["a"]), batchAt(1, ["not compressed"], LZ4)], [range(0, 1)])).toThrow(error);
});
