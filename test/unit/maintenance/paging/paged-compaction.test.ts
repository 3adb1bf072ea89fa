// Slow: `npm test` leaves this file to CI.
/** Log compaction of logs with pages. */
import { expect, spyOn, test } from "bun:test";
import { type AgingBroker, HOUR_MS, MINUTE_MS } from "../../../bench/storage-cost/aging-broker.ts";
import { RawTransactionalProducer } from "../../../conformance/kafka/transactions-raw.ts";
import { fetchAll, produceBatch } from "../../../support/raw-client.ts";
import { makeBatch, type RecordSpec } from "../../support/record-batches.ts";
import {
  configure,
  depthsOf,
  expectRest,
  labelsOf,
  REMOVAL_MS,
  read,
  runPaged,
  SETTINGS,
  stateOf,
  UPLOAD_MS,
  VALUE_BYTES,
} from "./paged-broker.ts";

const LABELS = labelsOf("log", 0, 32);
const EAGER = { "min.cleanable.dirty.ratio": "0", "segment.ms": String(10 * MINUTE_MS), "delete.retention.ms": String(6 * HOUR_MS) };

const recordOf = (label: string, key = label): RecordSpec => ({ key, value: `${label};`.padEnd(VALUE_BYTES) });

async function produce(broker: AgingBroker, records: readonly RecordSpec[]): Promise<void> {
  const batch = makeBatch({ records, baseTimestamp: BigInt(Math.floor(broker.clock.wallMs())) });
  expect((await produceBatch(broker.connection, "log", 0, batch)).errorCode).toBe(0);
}

/** One range for each batch. */
async function upload(broker: AgingBroker, batches: readonly (readonly RecordSpec[])[]): Promise<void> {
  for (const records of batches) {
    await produce(broker, records);
    await broker.clock.sleep(UPLOAD_MS);
  }
  await broker.clock.sleep(5 * MINUTE_MS);
}

/** The topic is paged out first, and compacted afterwards. */
async function compactLater(broker: AgingBroker, batches: readonly (readonly RecordSpec[])[]): Promise<void> {
  await broker.createTopic("log", EAGER);
  await upload(broker, batches);
  expect(broker.countRanges("log")).toBeLessThan(10);
  await configure(broker, "log", "cleanup.policy", "compact");
  await broker.clock.sleep(20 * MINUTE_MS);
}

test("a topic that becomes compacted after it was paged out is compacted completely, and can be restored", () =>
  runPaged([], async (broker) => {
    await compactLater(
      broker,
      LABELS.map((label, at) => [recordOf(label, `key-${at % 4}`)]),
    );
    expect(await read(broker, "log")).toEqual(LABELS.slice(-4));
    await broker.createTopic("restored", {
      "weir.fork.source": "log",
      "weir.fork.at": "32",
      "weir.fork.uncleaned": "true",
      "cleanup.policy": "delete",
    });
    expect(await read(broker, "restored")).toEqual(LABELS);
  }));

test("a run pages in only what it changes, and the rest can still be restored with it", () =>
  runPaged([], async (broker) => {
    const pageIn = spyOn(broker.running.metadata, "pageIn");
    await compactLater(
      broker,
      LABELS.map((label, at) => [recordOf(label, at === 31 ? LABELS[16] : label)]),
    );
    expect(await read(broker, "log")).toEqual(LABELS.toSpliced(16, 1));
    expect(
      pageIn.mock.calls.map(([, , members]) => members.some(({ baseOffset, endOffset }) => baseOffset <= 17 && endOffset > 16)),
    ).not.toContain(false);
    await broker.createTopic("restored", {
      "weir.fork.source": "log",
      "weir.fork.at": "32",
      "weir.fork.uncleaned": "true",
      "cleanup.policy": "delete",
    });
    expect(await read(broker, "restored")).toEqual(LABELS);
    await expectRest(broker);
  }));

test("a clean topic stays in its pages while new keys arrive, also where a range ends without records", () =>
  runPaged([], async (broker) => {
    const batches = LABELS.map((label) => [recordOf(label)]);
    await broker.createTopic("log", EAGER);
    await upload(broker, batches.slice(0, 12));
    // Both batches go into one range. The second one is superseded.
    await produce(broker, batches[12]!);
    await upload(broker, [[{ key: LABELS[20]!, value: "old;" }], ...batches.slice(13)]);
    await configure(broker, "log", "cleanup.policy", "compact");
    await broker.clock.sleep(2 * HOUR_MS);
    await upload(broker, [[recordOf("first")]]);
    await broker.clock.sleep(2 * HOUR_MS);
    const pageIn = spyOn(broker.running.metadata, "pageIn");
    const countRuns = (): number => broker.running.logger.names().filter((name) => name === "compaction.done").length;
    const runCount = countRuns();
    for (const label of ["second", "third"]) {
      await upload(broker, [[recordOf(label)]]);
      await broker.clock.sleep(2 * HOUR_MS);
    }
    expect([countRuns() - runCount, pageIn.mock.calls.length]).toEqual([2, 0]);
    expect(broker.countRanges("log")).toBeLessThan(16);
  }));

test("a tombstone expires inside a page, also for a new process", () =>
  runPaged([], async (broker) => {
    await compactLater(
      broker,
      LABELS.map((label, at) => (at === 16 ? [recordOf(label), { key: LABELS[1]!, value: null }] : [recordOf(label)])),
    );
    await broker.clock.sleep(3 * HOUR_MS);
    const left = LABELS.toSpliced(1, 1);
    expect(await read(broker, "log")).toEqual(left.toSpliced(16, 0, ""));
    expect(stateOf(broker, "log").ranges.find(17)!.object.page, depthsOf(broker, "log")).toBeDefined();
    await broker.restart(SETTINGS);
    await broker.clock.sleep(4 * HOUR_MS + REMOVAL_MS);
    expect(await read(broker, "log")).toEqual(left);
    expect(await broker.listStoredLabels()).toEqual(left);
    await expectRest(broker);
  }));

test("an aborted transaction inside a page loses its records, and in a later run its marker", () =>
  runPaged([], async (broker) => {
    await broker.createTopic("log", EAGER);
    const batches = LABELS.map((label) => [recordOf(label)]);
    await upload(broker, batches.slice(0, 10));
    const producer = new RawTransactionalProducer(broker.connection, "writer", 2);
    await producer.init();
    await producer.produce("log", ["aborted;".padEnd(VALUE_BYTES)], { timestampMs: Math.floor(broker.clock.wallMs()) });
    await producer.end(false);
    await upload(broker, batches.slice(10));
    expect(stateOf(broker, "log").ranges.find(11)!.object.page).toBeDefined();
    await configure(broker, "log", "cleanup.policy", "compact");
    await broker.clock.sleep(3 * HOUR_MS);
    const readOffsets = async (): Promise<number[]> =>
      (await fetchAll(broker.connection, "log", 0, 9)).slice(0, 2).map(({ offset }) => offset);
    expect(await readOffsets()).toEqual([9, 11]);
    await upload(broker, [[recordOf("later")]]);
    await broker.clock.sleep(HOUR_MS);
    expect(await readOffsets()).toEqual([9, 12]);
  }));
