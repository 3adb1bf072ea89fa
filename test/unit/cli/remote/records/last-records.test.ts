import { expect, test } from "bun:test";
import { findLast, putInOrder, type Ranges, type RecordPlace } from "../../../../../src/cli/remote/records/last-records.ts";

/** `logs`: the timestamp at each offset. Null is a gap. */
async function find(logs: readonly (readonly (number | null)[])[], count: number) {
  let readOffsets = 0;
  async function* read(windows: Ranges): AsyncGenerator<RecordPlace[]> {
    for (const [partition, { start, end }] of windows)
      for (let offset = start; offset < end; offset++, readOffsets++) {
        const time = logs[partition]![Number(offset)] ?? null;
        if (time !== null) yield [{ partition, offset, timestamp: BigInt(time) }];
      }
  }
  const places = await findLast(new Map(logs.map((log, partition) => [partition, { start: 0n, end: BigInt(log.length) }])), count, read);
  return { places: places.map(({ partition, offset }) => `${partition}@${offset}`).join(" "), readOffsets };
}

test("gaps do not count, and all records can be of one partition", async () => {
  const gaps = Array<null>(100).fill(null);
  expect((await find([[10, ...gaps, 11, null, 13, ...gaps], [1, 2, 12], []], 4)).places).toBe("0@0 0@101 1@2 0@103");
  expect((await find([[1, 2], [3, 4, 5, 6, 7, 8], [1]], 5)).places).toBe("1@1 1@2 1@3 1@4 1@5");
  expect((await find([[1], gaps], 5)).places).toBe("0@0");
});

test("a partition keeps its order, also with equal times and with times that go back", async () => {
  expect((await find([[9, 1, 1, 5], [3]], 4)).places).toBe("0@1 0@2 1@0 0@3");
});

test("it reads little of long partitions", async () => {
  const logs = Array.from({ length: 50 }, (_, partition) => Array.from({ length: 1000 }, (_, offset) => 50 * offset + partition));
  expect((await find(logs, 100)).readOffsets).toBeLessThan(300);
});

test("records that wait for their order keep no fetch in memory, and too many bytes do not wait", async () => {
  const fetched = Buffer.alloc(100_000);
  const records = [0, 1, 2].map((partition) => ({
    partition,
    offset: 0n,
    timestamp: 0n,
    key: null,
    value: fetched.subarray(0, 100),
    headers: [],
  }));
  async function* read() {
    for (const record of records) yield [record];
  }
  const order = async (bytes: number) => (await Array.fromAsync(putInOrder(records.toReversed(), read(), { records: 3, bytes }))).flat();
  expect((await order(1000)).map(({ partition, value }) => `${partition} ${value?.buffer.byteLength}`)).toEqual([
    "2 100",
    "1 100",
    "0 100",
  ]);
  expect((await order(200)).map(({ partition }) => partition)).toEqual([0, 1, 2]);
});
