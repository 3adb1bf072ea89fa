// Slow: `npm test` leaves this file to CI.
/** Old ranges leave the image and return, judged by what the bucket holds and what clients read. */
import { expect, mock, spyOn, test } from "bun:test";
import { CompressionBudget } from "../../../../src/storage/segment/compression-budget.ts";
import { type AgingBroker, HOUR_MS, MINUTE_MS } from "../../../bench/storage-cost/aging-broker.ts";
import { deleteRecordsRaw, deleteTopicRaw } from "../../../support/raw-client.ts";
import { NO_METRICS } from "../../support/recording-telemetry.ts";
import {
  configure,
  depthsOf,
  expectRest,
  fill,
  labelsOf,
  pagesOf,
  REMOVAL_MS,
  read,
  runPaged,
  SETTINGS,
  stateOf,
  UPLOAD_MS,
  VALUE_BYTES,
} from "./paged-broker.ts";

const NO_MERGING = ["merge.interval.ms=-1"];
const RETENTION_CHECK_MS = 5 * MINUTE_MS;

/** Offsets 3 to 29 are in one page of depth 3. A page settles with its writer's next change. */
async function fillDeep(broker: AgingBroker, configs: Record<string, string> = {}): Promise<void> {
  await broker.createTopic("log", configs);
  await fill(broker, "log", labelsOf("log", 0, 31));
  await fill(broker, "log", labelsOf("log", 31, 32));
  expect(depthsOf(broker, "log")).toBe("000300");
}

function storeKeyOf(broker: AgingBroker, key: string): string {
  return `${broker.running.metadata.image.clusterId}/${key}`;
}

/** Answers the function that reads a gauge of the next start. */
function watchGauges(broker: AgingBroker): (name: string) => number {
  const gauges = new Map<string, () => number>();
  broker.world = { ...broker.world, metrics: { ...NO_METRICS, observedGauge: (name, _help, observe) => void gauges.set(name, observe) } };
  return (name) => gauges.get(name)!();
}

test("old ranges leave the image, stay readable, and then cause no request", () =>
  runPaged([], async (broker) => {
    await fillDeep(broker);
    await expectRest(broker);
    await broker.restart(SETTINGS);
    expect(await read(broker, "log")).toEqual(labelsOf("log", 0, 32));
  }));

test("a new process counts the members as live bytes, and reads none of their indexes", () =>
  runPaged([], async (broker) => {
    await fillDeep(broker);
    const readGauge = watchGauges(broker);
    await broker.restart(SETTINGS);
    // The background opening of the partition reads an index too.
    await broker.clock.sleep(5_000);
    const tails = spyOn(broker.store, "getTail");
    await broker.clock.sleep(HOUR_MS + 5 * MINUTE_MS);
    expect(tails).toHaveBeenCalledTimes(5);
    expect(readGauge("weir_segment_live_bytes") + readGauge("weir_segment_dead_bytes")).toBe(await broker.countDataBytes());
  }));

test("paging out reads no index of an object that the process has surveyed or written", () =>
  runPaged([], async (broker) => {
    await broker.createTopic("log");
    await fill(broker, "log", labelsOf("log", 0, 5));
    await broker.restart(SETTINGS);
    await broker.clock.sleep(HOUR_MS + 5 * MINUTE_MS);
    await fill(broker, "log", labelsOf("log", 5, 6));
    const tails = spyOn(broker.store, "getTail");
    await fill(broker, "log", labelsOf("log", 6, 7));
    expect(depthsOf(broker, "log")).toBe("00010");
    expect(tails).toHaveBeenCalledTimes(0);
  }));

test("an object with records of a deleted source stays in the image until it is rewritten (rule P3)", () =>
  runPaged([...NO_MERGING, "deleted.topic.retention.ms=0"], async (broker) => {
    await broker.createTopic("log");
    await fill(broker, "log", labelsOf("log", 0, 4));
    for (const label of labelsOf("log", 4, 6)) await broker.produce("log", { values: [broker.makeValue(label, 2 * VALUE_BYTES)] });
    await broker.clock.sleep(UPLOAD_MS);
    await broker.createTopic("fork", { "weir.fork.source": "log", "weir.fork.at": "5" });
    await deleteTopicRaw(broker.connection, "log");
    await broker.clock.sleep(2 * HOUR_MS);
    await fill(broker, "fork", labelsOf("own", 0, 7));
    expect(depthsOf(broker, "fork")).toBe("00000110");
    await broker.restart(SETTINGS);
    await broker.clock.sleep(REMOVAL_MS);
    expect(await broker.listStoredLabels()).toEqual([...labelsOf("log", 0, 5), ...labelsOf("own", 0, 7)]);
  }));

test("an object whose index is damaged stays in the image, and its neighbours leave", () =>
  runPaged(NO_MERGING, async (broker) => {
    await broker.createTopic("log");
    await fill(broker, "log", labelsOf("log", 0, 6));
    const key = storeKeyOf(broker, stateOf(broker, "log").ranges.get(4).object.key);
    await broker.store.put(key, (await broker.store.get(key))!.slice().fill(0, -100));
    // The next process must read the indexes. Another upload settles the last object.
    await broker.createTopic("other");
    await fill(broker, "other", ["other"]);
    await broker.restart([...SETTINGS, ...NO_MERGING]);
    await fill(broker, "log", labelsOf("log", 6, 9));
    expect(depthsOf(broker, "log")).toBe("0000010");
  }));

test("records that are deleted inside a deep page leave the bucket in time (rule I4)", () =>
  runPaged([], async (broker) => {
    await fillDeep(broker);
    await deleteRecordsRaw(broker.connection, "log", 16);
    await broker.clock.sleep(REMOVAL_MS);
    expect(await broker.listStoredLabels()).toEqual(labelsOf("log", 16, 32));
    expect(await read(broker, "log", 16)).toEqual(labelsOf("log", 16, 32));
    await expectRest(broker);
  }));

test("deleted records inside a page leave the bucket also without merging and without retention (rule I4)", () =>
  runPaged([...NO_MERGING, `log.retention.check.interval.ms=${100 * HOUR_MS}`], async (broker) => {
    await fillDeep(broker);
    await deleteRecordsRaw(broker.connection, "log", 16);
    await broker.clock.sleep(2 * MINUTE_MS);
    expect(stateOf(broker, "log").ranges.get(0)).toMatchObject({ baseOffset: 16, endOffset: 17 });
  }));

test("a fork that ends inside a page keeps nothing else of its deleted source (rule I4)", () =>
  runPaged([], async (broker) => {
    await fillDeep(broker);
    await broker.createTopic("fork", { "weir.fork.source": "log", "weir.fork.at": "17" });
    await deleteTopicRaw(broker.connection, "log");
    await broker.clock.sleep(REMOVAL_MS);
    expect(await broker.listStoredLabels()).toEqual(labelsOf("log", 0, 17));
    expect(await read(broker, "fork")).toEqual(labelsOf("log", 0, 17));
    await expectRest(broker);
  }));

test("forks with different starts share their pages, and come to rest", () =>
  runPaged([], async (broker) => {
    await fillDeep(broker);
    await broker.createTopic("fork", { "weir.fork.source": "log", "weir.fork.at": "26" });
    await deleteRecordsRaw(broker.connection, "fork", 10);
    await fill(broker, "fork", labelsOf("own", 0, 8));
    await expectRest(broker);
    expect(broker.running.logger.names()).not.toContain("pages.refused");
    expect(await read(broker, "fork", 10)).toEqual([...labelsOf("log", 10, 26), ...labelsOf("own", 0, 8)]);
    expect(await read(broker, "log")).toEqual(labelsOf("log", 0, 32));
  }));

test("a shorter retention.bytes moves the start into a deep page in one pass", () =>
  runPaged([], async (broker) => {
    await fillDeep(broker);
    await configure(broker, "log", "retention.bytes", String(15 * stateOf(broker, "log").ranges.get(0).sizeBytes));
    await broker.clock.sleep(RETENTION_CHECK_MS);
    expect(stateOf(broker, "log").logStartOffset).toBe(17);
    await expectRest(broker);
    expect(await broker.listStoredLabels()).toEqual(labelsOf("log", 17, 32));
  }));

test("retention.ms deletes each range at its own time", () =>
  runPaged([], async (broker) => {
    await broker.createTopic("log", { "retention.ms": String(6 * HOUR_MS) });
    const firstMs = broker.clock.wallMs();
    for (const label of labelsOf("log", 0, 32)) {
      await broker.produce("log", { values: [broker.makeValue(label, VALUE_BYTES)] });
      await broker.clock.sleep(10 * MINUTE_MS);
    }
    expect(depthsOf(broker, "log")).toBe("00022200");
    for (let start = 1; start <= 32; start += 1) {
      await broker.clock.sleep(firstMs + 6 * HOUR_MS + (10 * start - 2) * MINUTE_MS - broker.clock.wallMs());
      expect(stateOf(broker, "log").logStartOffset).toBe(start);
    }
  }));

test("a missing page at the front is reported now and then, delays no other log, and is paged in when it is back", () =>
  runPaged([], async (broker) => {
    await fillDeep(broker);
    await broker.createTopic("other");
    await fill(broker, "other", labelsOf("other", 0, 8));
    const key = storeKeyOf(broker, pagesOf(broker, "log")[0]!.object.key);
    const bytes = (await broker.store.get(key))!;
    await broker.store.delete([key]);
    const readGauge = watchGauges(broker);
    await broker.restart(SETTINGS);
    for (const topic of ["log", "other"]) await deleteRecordsRaw(broker.connection, topic, 4);
    await broker.clock.sleep(25 * MINUTE_MS);
    expect(broker.running.logger.names().filter((name) => name === "pages.unreadable")).toHaveLength(3);
    expect([readGauge("weir_pages_unreadable"), depthsOf(broker, "log"), depthsOf(broker, "other")]).toEqual([1, "300", "0000"]);
    await broker.store.put(key, bytes);
    await broker.clock.sleep(12 * MINUTE_MS);
    expect([readGauge("weir_pages_unreadable"), depthsOf(broker, "log")[0]]).toEqual([0, "0"]);
  }));

test("what only a hidden fork has is paged out again, and comes back with an undelete", () =>
  runPaged([`deleted.records.removal.ms=${72 * HOUR_MS}`], async (broker) => {
    await fillDeep(broker);
    await configure(broker, "log", "retention.bytes", String(28 * stateOf(broker, "log").ranges.get(0).sizeBytes));
    await broker.clock.sleep(RETENTION_CHECK_MS);
    for (let from = 32; from < 62; from += 2) await fill(broker, "log", labelsOf("log", from, from + 2));
    const hidden = [...broker.running.metadata.image.topicsAndHidden()].filter(({ hidden }) => hidden !== undefined);
    expect(hidden.map(({ partitions }) => partitions[0]!.ranges.count <= 12)).toEqual([true]);
    await broker.createTopic("back", { "weir.undelete.source": "log" });
    expect(await read(broker, "back")).toEqual(labelsOf("log", 0, 32));
  }));

test("objects that were left uncompressed are paged in and compressed when processors are spare", async () => {
  const hasRoom = spyOn(CompressionBudget.prototype, "hasRoom").mockReturnValue(false);
  const chooseLevel = spyOn(CompressionBudget.prototype, "chooseLevel").mockReturnValue(0);
  await runPaged([], async (broker) => {
    await broker.createTopic("log");
    for (const label of labelsOf("log", 0, 14)) {
      await broker.produce("log", { values: [`${label};`.padEnd(VALUE_BYTES)] });
      await broker.clock.sleep(UPLOAD_MS);
    }
    await broker.clock.sleep(2 * HOUR_MS);
    expect(pagesOf(broker, "log")[0]?.object.page?.hasYielded).toBe(true);
    for (const spy of [hasRoom, chooseLevel]) spy.mockRestore();
    await expectRest(broker);
    expect(await broker.countDataBytes()).toBeLessThan(VALUE_BYTES);
    expect(await read(broker, "log")).toEqual(labelsOf("log", 0, 14));
  }).finally(() => mock.restore());
});
