import { expect, test } from "bun:test";
import type { ProcessListener } from "../../../../src/machine/confined-process.ts";
import { prefixSchemaId } from "../../../../src/schema/wire-format.ts";
import { createRowBuilder } from "../../../../src/table/rows/create-row-builder.ts";
import { WORKER_KINDS } from "../../../../src/table/worker/messages.ts";
import { interceptRecords, readValue } from "./intercept.ts";
import { JobRig, large, quiesce, register, type Sent, strip } from "./job-rig.ts";

const exhaust = (): never => {
  throw new RangeError("Out of memory");
};

/** A value that ends in "BOMB" exhausts the worker. */
function arm(rig: JobRig): JobRig {
  interceptRecords(rig, (record) => readValue(record).endsWith("BOMB") && exhaust());
  return rig;
}

const listErrorOffsets = (rig: JobRig): number[] => rig.rows.flatMap(({ offset, error }) => (error === null ? [] : [offset]));

/** The first `count` workers do nothing after their order of batches, and `meter` plays the system. */
function stall(rig: JobRig, count: number, meter: { readProcessorMs?(): number; readMemoryBytes?(): number } = {}): ProcessListener[] {
  const listeners: ProcessListener[] = [];
  rig.wrapWorker = (start, listener) => {
    if (listeners.push(listener) > count) return start(listener);
    let answers = 0;
    const onOutput = (chunk: Uint8Array): void => {
      answers += Number(WORKER_KINDS[chunk[4]!] === "answer");
      if (answers <= 2) listener.onOutput(chunk);
    };
    return { ...start({ ...listener, onOutput }), ...meter };
  };
  return listeners;
}

test("a record that exhausts the worker alone becomes an error row, and its neighbours do not", async () => {
  const rig = arm(new JobRig());
  await rig.produce([large("a")]);
  await rig.produce([large("b"), "BOMB", "c", "BOMB", "d"]);
  await rig.produce([large("e")]);
  const results = await rig.catchUp();
  expect(rig.values.map(strip)).toEqual(["a", "b", "BOMB", "c", "BOMB", "d", "e"]);
  expect(listErrorOffsets(rig)).toEqual([2, 4]);
  expect(results[0]).toMatchObject({
    errorRows: 2,
    lastError: "Decoding the record needs more than 512 MiB of memory (table.worker.memory.bytes).",
  });
  expect(rig.api.logger.events.filter(({ event }) => event === "table.record-too-costly").map(({ fields }) => fields.offset)).toEqual([
    2, 4,
  ]);
  expect(rig.startCount - rig.killCount).toBe(1);
});

test("a bug that one record meets makes an error row, and its stack is logged", async () => {
  const rig = new JobRig();
  interceptRecords(rig, (record) => readValue(record) === "odd" && JSON.parse("{"));
  await rig.produce(["a", "odd", "b"]);
  expect((await rig.run()).lastError).toContain("a bug in Weir");
  expect(listErrorOffsets(rig)).toEqual([1]);
  expect(rig.api.logger.events.find(({ event }) => event === "table.worker-failed")!.fields.stack).toContain("JSON");
});

test("memory that earlier records have left is not counted against a record", async () => {
  const rig = new JobRig();
  const counts = new WeakMap<object, Set<number>>();
  interceptRecords(rig, ({ offset }, options) => {
    const seen = counts.getOrInsert(options, new Set()).add(offset);
    if (seen.size > 3) exhaust();
  });
  await rig.produce([..."abcdefgh"]);
  for (const value of "ijklm") await rig.produce([large(value)]);
  await rig.catchUp();
  expect({ values: rig.values.map(strip).join(""), errorOffsets: listErrorOffsets(rig) }).toEqual({
    values: "abcdefghijklm",
    errorOffsets: [],
  });
});

test("many costly records need few processes, and other schemas and later records are still decoded", async () => {
  const rig = arm(new JobRig());
  const framed = (id: number, text: string): Sent => [null, prefixSchemaId(id, Buffer.from(text))];
  await rig.produce(Array.from({ length: 2_000 }, (_, index) => (index % 2 === 0 ? framed(1, "BOMB") : framed(2, "good"))));
  await rig.catchUp();
  await rig.produce([framed(1, "good")]);
  await rig.catchUp();
  expect(listErrorOffsets(rig)).toEqual(Array.from({ length: 1_000 }, (_, index) => 2 * index));
  expect(rig.rows).toHaveLength(2_001);
  expect(rig.startCount).toBeLessThan(32);
});

test("a schema that exhausts the worker is found once, and then refused", async () => {
  const rig = new JobRig();
  const [costly, cheap] = [await register(rig, "t-value", '"string"'), await register(rig, "t-value", '"bytes"')];
  interceptRecords(rig, (record, { findSchema }) => {
    const found = findSchema("value", record.bytes[record.valueStart + 4]);
    if (found !== undefined && "source" in found && found.source.text.includes("string")) exhaust();
  });
  await rig.produce([cheap, costly, cheap, costly].map((id) => [null, prefixSchemaId(id, Uint8Array.of(2, 65))]));
  await rig.catchUp();
  const blamed = rig.api.logger.events.filter(({ event }) => event === "table.record-too-costly");
  expect(blamed.map(({ message }) => message)).toEqual([expect.stringContaining("Preparing the record's schema needs more than")]);
  expect(rig.rows).toHaveLength(4);
});

test("an update that cannot be decoded replaces the old row, and such a tombstone still deletes", async () => {
  const rig = new JobRig("upsert");
  interceptRecords(rig, (record) => record.offset >= 2 && exhaust());
  await rig.produce([
    ["a", "old"],
    ["b", "old"],
  ]);
  await rig.run();
  await rig.produce([
    ["a", "BOMB"],
    ["b", null],
  ]);
  await rig.catchUp();
  expect(rig.rows).toMatchObject([{ key: "a", value: "BOMB", error: expect.stringContaining("memory") }]);
});

test.each([
  ["processor time", (rig: JobRig) => ({ readProcessorMs: () => rig.api.clock.monotonicMs() })],
  ["memory", () => ({ readMemoryBytes: () => 513 * 1024 ** 2 })],
])("a worker above its %s is replaced, and nothing is blamed if that does not repeat", async (word, makeMeter) => {
  const rig = new JobRig();
  stall(rig, 1, makeMeter(rig));
  await rig.produce(["a"]);
  const running = rig.run();
  await quiesce();
  await rig.api.clock.advance(5_300);
  await quiesce();
  expect(await running).toMatchObject({ errorRows: 0, added: [{ rowCount: 1 }] });
  expect(rig.api.logger.events.find(({ event }) => event === "table.worker-failed")!.message).toContain(word);
});

test("a kill from outside and a starved worker blame no record", async () => {
  const rig = new JobRig();
  const listeners = stall(rig, 2);
  await rig.produce(["a"]);
  for (const strike of [async () => listeners[0]!.onEnd("SIGKILL"), () => rig.api.clock.advance(61_000)]) {
    const failing = rig.fail();
    await quiesce();
    await strike();
    expect(await failing).toMatchObject({ code: "table-worker-failed", retryable: true });
  }
  expect({ errorRows: (await rig.run()).errorRows, starts: rig.startCount }).toEqual({ errorRows: 0, starts: 3 });
});

test("a worker that always fails outside the records makes the table wait, with a remedy", async () => {
  const rig = new JobRig();
  rig.tools.createRowBuilder = exhaust;
  await rig.produce(["a"]);
  expect(await rig.fail()).toMatchObject({ retryable: true, remedy: expect.stringContaining("table.worker.memory.bytes") });
  expect(rig.startCount).toBe(rig.killCount);
});

test("row groups get smaller if they keep exhausting the worker", async () => {
  const rig = new JobRig("append", { parts: { limits: { memoryBytes: 16 * 1024 ** 2, recordMs: 5_000 } } });
  rig.tools.createRowBuilder = (options) => {
    const builder = createRowBuilder(options);
    const take = builder.takeRowGroup.bind(builder);
    builder.takeRowGroup = () => (builder.sizeBytes > 500_000 ? exhaust() : take());
    return builder;
  };
  await rig.produce(Array.from({ length: 9 }, () => "v".repeat(100_000)));
  expect((await rig.run()).added).toMatchObject([{ rowCount: 9, splitOffsets: { length: 3 } }]);
});
