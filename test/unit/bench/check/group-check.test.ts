import { expect, test } from "bun:test";
import { BufferPool } from "../../../../src/base/buffer-pool.ts";
import { GroupCheck } from "../../../../src/bench/check/group-check.ts";
import { ABORTED_SEQUENCE, RecordValues } from "../../../../src/bench/check/record-values.ts";
import { MAX_VIOLATIONS, Violations } from "../../../../src/bench/check/violations.ts";
import { WriteCounts } from "../../../../src/bench/check/write-counts.ts";
import { OutgoingBatch } from "../../../../src/bench/load/outgoing-batch.ts";
import { loadAddon } from "../../../../src/native/load-addon.ts";
import { setInt64Number } from "../../../../src/protocol/big-endian.ts";
import { Codec, decompress } from "../../../../src/protocol/compression.ts";
import { BATCH_HEADER_BYTES, patchCrc } from "../../../../src/protocol/record-batch.ts";
import { buildBatch, iterateRecords } from "../../../../src/protocol/records.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { LOAD } from "../bench-load.ts";

const codecs = loadAddon();
const values = new RecordValues(LOAD, 7);
const KEY = Buffer.from("key-1");

/** One writer, and one group that reads partition 1. The log begins at offset 100. */
class Partition {
  readonly writes = new WriteCounts(2);
  readonly writer = this.writes.addWriter();
  readonly violations = new Violations("t");
  readonly check = new GroupCheck("g", { ...this, values, codecs, measurements: { nowMs: 0, noteDelivered() {} } });
  #offset = 100;

  write(count: number, { codec = 0, state = "acknowledged" } = {}): Uint8Array {
    const { writer, writes } = this;
    const format = {
      producerId: 1n,
      producerEpoch: 0,
      writerId: writer.id,
      codec,
      isTransactional: false,
      maxBytes: 1 << 20,
      values,
      codecs,
    };
    const first = writer.written[1]!;
    const batch = new OutgoingBatch(
      { ...format, pool: new BufferPool({ clock: new ManualClock(), retainedBytes: 0, idleMs: 1 }) },
      1,
      first,
      5,
    );
    for (let record = 0; record < count; record++) batch.add(KEY, state === "aborted" ? ABORTED_SEQUENCE : writer.written[1]!++, 0);
    batch.seal(first);
    if (state === "acknowledged" || state === "sent") writer.readable[1] = writer.written[1]!;
    if (state === "acknowledged") {
      writes.noteAcknowledged(writer, { partition: 1, firstSequence: first, count, baseOffset: this.#offset, timestampMs: 5, bytes: 0 });
    }
    setInt64Number(batch.sealed!, 0, this.#offset);
    this.#offset += count;
    return batch.sealed!;
  }

  /** The violations after the group has read these batches, and nothing else. */
  read(...batches: Uint8Array[]): string[] {
    for (const batch of batches) this.check.checkBatch(1, batch);
    this.check.endPartition(1, this.#offset);
    this.check.reportMissing(Number.POSITIVE_INFINITY);
    return this.violations.list().map(({ kind, offset, records }) => `${kind} ${offset}+${records}`);
  }
}

test.each(Object.entries(Codec))("with the codec %s, Kafka's format is written, and a faithful log has no violation", (_, codec) => {
  const partition = new Partition();
  const batches = [1, 300].map((count) => partition.write(count, { codec }));
  const records = [...iterateRecords(batches[1]!, 0, (id, payload) => decompress(id, payload, 1 << 20, codecs))];
  expect(records.at(-1)).toMatchObject({ offset: 400n, timestamp: 5n, key: new Uint8Array(KEY), headers: [] });
  expect({ violations: partition.read(...batches), readCount: partition.check.readCount }).toEqual({ violations: [], readCount: 301 });
});

test.each<[string, number[], string[]]>([
  ["the first batch is dropped", [1, 2], ["lost 100+2"]],
  ["a batch in the middle is dropped", [0, 2], ["lost 102+2"]],
  ["the last batch is dropped", [0, 1], ["lost 104+2"]],
  ["a batch is repeated", [0, 1, 1, 2], ["duplicate 102+2"]],
  ["the last batch is repeated", [0, 1, 2, 2], ["duplicate 104+2"]],
  ["two batches are swapped", [0, 2, 1], ["out-of-order 102+2"]],
  ["one of two missing batches comes late", [2, 0], ["out-of-order 100+2", "lost 102+2"]],
])("it is named with its offset if %s", (_, order, violations) => {
  const partition = new Partition();
  const batches = [0, 1, 2].map(() => partition.write(2));
  expect(partition.read(...order.map((at) => batches[at]!))).toEqual(violations);
});

test("records that were sent and not acknowledged may be read, or be missing at the end", () => {
  for (const isStored of [true, false]) {
    const partition = new Partition();
    const [acknowledged, sent] = [partition.write(2), partition.write(2, { state: "sent" })];
    expect(partition.read(acknowledged, ...(isStored ? [sent] : []))).toEqual([]);
  }
});

test.each(["aborted", "uncommitted"])("a record of a transaction that is %s must not be read", (state) => {
  const partition = new Partition();
  expect(partition.read(partition.write(1), partition.write(2, { state }))).toEqual(["aborted 101+2"]);
});

test("a change of any bit of a key or a value is noticed at that record, also with a correct checksum", () => {
  const original = new Partition().write(3);
  const { key, value } = [...iterateRecords(original, 0)][1]!;
  const indexes = [key!, value!].flatMap((part) => Array.from(part, (_, at) => part.byteOffset - original.byteOffset + at));
  const partition = new Partition();
  partition.write(3);
  for (const index of indexes) {
    const violations = new Violations("t");
    const changed = original.slice();
    changed[index]! ^= 1 << (index % 8);
    patchCrc(changed, 0, codecs.crc32c);
    new GroupCheck("g", {
      writes: partition.writes,
      violations,
      values,
      codecs,
      measurements: { nowMs: 0, noteDelivered() {} },
    }).checkBatch(1, changed);
    expect(violations.list(), `byte ${index}`).toMatchObject([{ kind: "changed", partition: 1, offset: 101, records: 1 }]);
  }
});

test("damage anywhere in a batch's records is a violation, and never an exception", () => {
  const partition = new Partition();
  const original = partition.write(2);
  for (let index = BATCH_HEADER_BYTES; index < original.length; index++) {
    for (const byte of [0x00, 0x7f, 0xff].filter((each) => each !== original[index])) {
      const violations = new Violations("t");
      const options = { writes: partition.writes, violations, values, codecs, measurements: { nowMs: 0, noteDelivered() {} } };
      new GroupCheck("g", options).checkBatch(1, original.with(index, byte));
      expect(violations.count, `byte ${index}`).toBeGreaterThan(0);
    }
  }
});

test("a record with a header, a shorter value or none has changed", () => {
  const headers = [{ key: "a", value: null }];
  for (const change of [() => ({ headers }), (value: Uint8Array) => ({ value: value.subarray(0, -1) }), () => ({ value: null })]) {
    const partition = new Partition();
    const [record] = iterateRecords(partition.write(1), 0);
    const changed = buildBatch({ baseOffset: 100n, records: [{ ...record!, ...change(record!.value!) }] }, codecs.crc32c);
    expect(partition.read(changed)[0]).toBe("changed 100+1");
  }
});

test("a record in another partition has changed", () => {
  const partition = new Partition();
  partition.check.checkBatch(0, partition.write(1));
  expect(partition.violations.list()).toMatchObject([{ kind: "changed", partition: 0 }]);
});

test("thousands of violations are all counted, and the first ones are kept", () => {
  const partition = new Partition();
  const batches = Array.from({ length: 6_000 }, () => partition.write(1));
  expect(partition.read(...batches.filter((_, at) => at % 2 === 0))).toHaveLength(MAX_VIOLATIONS);
  expect(partition.violations.count).toBe(3_000);
});

test.each<[string, number, number[], string[]]>([
  ["the rest is there", 102, [1, 2, 3], []],
  ["nothing is left", 108, [], []],
  ["a later batch is missing", 102, [1, 3], ["lost 104+2"]],
  ["the rest is missing", 104, [], ["lost 104+4"]],
])("after a deletion, only the records below the log's start may be absent: %s", (_, start, order, violations) => {
  const partition = new Partition();
  const batches = [0, 1, 2, 3].map(() => partition.write(2));
  partition.check.skip(1, 100, start);
  expect(partition.read(...order.map((at) => batches[at]!))).toEqual(violations);
  expect(partition.check.skippedCount).toBe(start - 100);
});

test("a loss right behind a deletion is not taken for a part of it", () => {
  const partition = new Partition();
  const batches = [0, 1, 2].map(() => partition.write(2));
  partition.check.skip(1, 100, 102);
  partition.check.noteHole(1, 102, 104);
  expect(partition.read(batches[2]!)).toEqual(["lost 102+2"]);
});
