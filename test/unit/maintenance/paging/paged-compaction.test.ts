// Slow: `npm run check` leaves this file out.
/** Log compaction of logs with pages. */
import { expect, spyOn, test } from "bun:test";
import { type AgingBroker, HOUR_MS, MINUTE_MS } from "../../../bench/storage-cost/aging-broker.ts";
import { produceBatch } from "../../../support/raw-client.ts";
import { makeBatch, type RecordSpec } from "../../support/record-batches.ts";
import { configure, depthsOf, expectRest, labelsOf, REMOVAL_MS, read, runPaged, SETTINGS, UPLOAD_MS, VALUE_BYTES } from "./paged-broker.ts";

const LABELS = labelsOf("log", 0, 32);
const EAGER = { "min.cleanable.dirty.ratio": "0", "segment.ms": String(10 * MINUTE_MS), "delete.retention.ms": String(6 * HOUR_MS) };

const recordOf = (label: string, key = label): RecordSpec => ({ key, value: `${label};`.padEnd(VALUE_BYTES) });

/** One range for each batch. */
async function upload(broker: AgingBroker, batches: readonly (readonly RecordSpec[])[]): Promise<void> {
  for (const records of batches) {
    const batch = makeBatch({ records, baseTimestamp: BigInt(Math.floor(broker.clock.wallMs())) });
    expect((await produceBatch(broker.connection, "log", 0, batch)).errorCode).toBe(0);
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
    await compactLater(broker, batches.toSpliced(10, 1).toSpliced(20, 0, [recordOf("later", LABELS[12])]));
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
    const { image } = broker.running.metadata;
    expect(image.getPartitionState(image.getTopic("log")!.topicId, 0)!.ranges.find(17)!.object.page, depthsOf(broker, "log")).toBeDefined();
    await broker.restart(SETTINGS);
    await broker.clock.sleep(4 * HOUR_MS + REMOVAL_MS);
    expect(await read(broker, "log")).toEqual(left);
    expect(await broker.listStoredLabels()).toEqual(left);
    await expectRest(broker);
  }));
