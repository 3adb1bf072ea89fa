// Slow: `npm test` leaves this file to CI.
/** Dead data leaves the bucket: a whole broker under the virtual clock, judged by what its bucket holds and what its clients read. */
import { expect, test } from "bun:test";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../../src/protocol/messages/find-coordinator.ts";
import {
  newOffsetCommitRequest,
  newOffsetCommitRequestPartition,
  newOffsetCommitRequestTopic,
  offsetCommitApi,
} from "../../../../src/protocol/messages/offset-commit.ts";
import { AgingBroker, DAY_MS, HOUR_MS, labelOf, MINUTE_MS } from "../../../bench/storage-cost/aging-broker.ts";
import { deleteRecordsRaw, deleteTopicRaw, fetchAll, initProducerId, listOffset, produceBatch } from "../../../support/raw-client.ts";
import { makeBatch } from "../../support/record-batches.ts";

const UPLOAD_MS = 11_000;
/** Most tests wait hours instead of days. */
const REMOVAL_MS = 6 * HOUR_MS;
const SHORT = [`deleted.records.removal.ms=${REMOVAL_MS}`, `replaced.object.retention.ms=${HOUR_MS}`];
const NO_WAY_BACK = ["replaced.object.retention.ms=0", "deleted.topic.retention.ms=0"];

const labelsOf = (topic: string, from: number, to: number): string[] =>
  Array.from({ length: to - from }, (_, at) => `${topic}-${from + at}`);

async function read(broker: AgingBroker, topic: string, offset = 0): Promise<string[]> {
  return (await fetchAll(broker.connection, topic, 0, offset)).map(({ value }) => labelOf(value));
}

/** Six uploads, each with a record of each topic in the given size. */
async function fill(
  broker: AgingBroker,
  sizes: Record<string, number>,
  configs: Record<string, Record<string, string>> = {},
): Promise<void> {
  for (const topic of Object.keys(sizes)) await broker.createTopic(topic, configs[topic]);
  for (let upload = 0; upload < 6; upload++) {
    for (const [topic, bytes] of Object.entries(sizes))
      await broker.produce(topic, { values: [broker.makeValue(`${topic}-${upload}`, bytes)] });
    await broker.clock.sleep(UPLOAD_MS);
  }
}

/** A broker alone asks for the next slot once a minute, and for nothing else. */
async function expectRest(broker: AgingBroker): Promise<void> {
  await broker.clock.sleep(3 * HOUR_MS);
  const { requests } = broker.running.usage;
  const { reads, writes } = requests;
  await broker.clock.sleep(3 * HOUR_MS);
  expect(broker.running.usage.requests.writes).toBe(writes);
  expect(broker.running.usage.requests.reads - reads).toBeLessThanOrEqual(3 * 60);
  expect(broker.running.logger.events.filter(({ level }) => level === "error")).toEqual([]);
}

test("a deleted topic's bytes do not stay for a few records of another topic", () =>
  AgingBroker.run(NO_WAY_BACK, async (broker) => {
    await fill(broker, { busy: 100_000, quiet: 20 });
    await broker.clock.sleep(HOUR_MS);
    await deleteTopicRaw(broker.connection, "busy");
    await broker.clock.sleep(HOUR_MS + 5 * MINUTE_MS);
    expect(await broker.countDataBytes()).toBeLessThan(1_000);
    expect(await read(broker, "quiet")).toEqual(labelsOf("quiet", 0, 6));
    await expectRest(broker);
  }));

test("neither do those of records past retention, also where only a checkpoint is left", () =>
  AgingBroker.run(NO_WAY_BACK, async (broker) => {
    await fill(broker, { busy: 100_000 }, { busy: { "retention.ms": String(2 * HOUR_MS) } });
    await broker.clock.sleep(3 * HOUR_MS + 5 * MINUTE_MS);
    expect(await broker.listStoredLabels()).toEqual([]);
    expect(await broker.countDataBytes()).toBeLessThan(1_000);
    await broker.restart(NO_WAY_BACK);
    expect((await broker.produce("busy", { values: ["next;"] })).offset).toBe(6);
  }));

test("a single upload is rewritten too, for a partition that nobody opens after a restart", () =>
  AgingBroker.run(["merge.interval.ms=-1", "deleted.topic.retention.ms=0"], async (broker) => {
    for (const topic of ["busy", "quiet"]) await broker.createTopic(topic);
    await broker.produce("busy", { values: [broker.makeValue("busy-0", 100_000)] });
    await broker.produce("quiet", { values: ["quiet-0;"] });
    await broker.clock.sleep(UPLOAD_MS);
    await deleteTopicRaw(broker.connection, "busy");
    await broker.restart(NO_WAY_BACK);
    await broker.clock.sleep(HOUR_MS + 5 * MINUTE_MS);
    expect(await broker.listStoredLabels()).toEqual(["quiet-0"]);
  }));

test("a few deleted records in a live object leave the bucket within three days, and cause no rewrite on the first", () =>
  AgingBroker.run([], async (broker) => {
    await fill(broker, { large: 100_000, secret: 20 });
    await broker.clock.sleep(HOUR_MS);
    await deleteTopicRaw(broker.connection, "secret");
    await broker.clock.sleep(DAY_MS);
    expect(broker.running.logger.names()).not.toContain("merge.reclaimed");
    await broker.clock.sleep(2 * DAY_MS);
    expect(await broker.listStoredLabels()).toEqual(labelsOf("large", 0, 6));
  }));

test("restarts do not begin the wait for deleted records anew", () =>
  AgingBroker.run(SHORT, async (broker) => {
    await fill(broker, { large: 100_000, secret: 20 });
    await broker.clock.sleep(HOUR_MS);
    await deleteTopicRaw(broker.connection, "secret");
    for (let life = 0; life < 2; life++) {
      await broker.restart(SHORT);
      await broker.clock.sleep(REMOVAL_MS / 2);
    }
    expect(await broker.listStoredLabels()).toEqual(labelsOf("large", 0, 6));
  }));

for (const [name, compression] of Object.entries({ plain: {}, zstd: { attributes: 4, compress: Bun.zstdCompressSync } })) {
  test(`records below the log start leave their range, and the ${name} batch that contains the log start`, () =>
    AgingBroker.run(SHORT, async (broker) => {
      await broker.createTopic("log");
      for (let first = 0; first < 100; first += 10) {
        await broker.produce("log", {
          values: labelsOf("log", first, first + 10).map((label) => broker.makeValue(label, 2_000)),
          ...compression,
        });
        await broker.clock.sleep(UPLOAD_MS);
      }
      await broker.clock.sleep(HOUR_MS);
      for (const start of [13, 14]) {
        await deleteRecordsRaw(broker.connection, "log", start);
        await broker.clock.sleep(REMOVAL_MS);
        expect(await broker.listStoredLabels()).toEqual(labelsOf("log", start, 100).sort());
      }
      await broker.restart(SHORT);
      expect(await read(broker, "log", 14)).toEqual(labelsOf("log", 14, 100));
      await expectRest(broker);
    }));
}

test("deleted batches above the checkpoint leave the bucket, and their producer is still known", () =>
  AgingBroker.run(SHORT, async (broker) => {
    await broker.createTopic("log");
    await broker.produce("log", { values: [broker.makeValue("log-0", 50_000)] });
    await broker.clock.sleep(UPLOAD_MS);
    const batch = { ...(await initProducerId(broker.connection)), baseSequence: 0, values: ["log-1;"] };
    await broker.produce("log", batch);
    await broker.produce("log", { values: ["log-2;"] });
    await broker.clock.sleep(HOUR_MS);
    await deleteRecordsRaw(broker.connection, "log", 2);
    await broker.clock.sleep(REMOVAL_MS);
    expect(await broker.listStoredLabels()).toEqual(["log-2"]);
    await broker.restart(SHORT);
    expect((await broker.produce("log", batch)).offset).toBe(1);
    await broker.createTopic("fork", { "weir.fork.source": "log", "weir.fork.at": "2" });
    expect((await broker.produce("fork", batch)).offset).toBe(2);
  }));

test("deleted records of a partition without a checkpoint leave the bucket", () =>
  AgingBroker.run(SHORT, async (broker) => {
    await fill(broker, { part: 20, all: 20 });
    await broker.clock.sleep(HOUR_MS);
    await deleteRecordsRaw(broker.connection, "part", 4);
    await deleteRecordsRaw(broker.connection, "all", -1);
    await broker.clock.sleep(REMOVAL_MS);
    expect(await broker.listStoredLabels()).toEqual(labelsOf("part", 4, 6));
    await broker.createTopic("fork", { "weir.fork.source": "part", "weir.fork.at": "4" });
    await broker.restart(SHORT);
    expect(await read(broker, "part", 4)).toEqual(labelsOf("part", 4, 6));
    expect((await broker.produce("all", { values: ["all-6;"] })).offset).toBe(6);
    expect((await broker.produce("fork", { values: ["fork-4;"] })).offset).toBe(4);
    await expectRest(broker);
  }));

for (const cut of [2, 6]) {
  test(`a fork at offset ${cut} of 6 that is never written to keeps nothing else of its deleted source`, () =>
    AgingBroker.run(SHORT, async (broker) => {
      await fill(broker, { neighbour: 50_000 });
      await broker.createTopic("source");
      const producer = await initProducerId(broker.connection);
      for (const [baseSequence, label] of labelsOf("source", 0, 6).entries())
        await broker.produce("source", { ...producer, baseSequence, values: [broker.makeValue(label, 20_000)] });
      await broker.clock.sleep(HOUR_MS);
      await broker.createTopic("fork", { "weir.fork.source": "source", "weir.fork.at": String(cut) });
      for (const topic of ["source", "neighbour"]) await deleteTopicRaw(broker.connection, topic);
      await broker.clock.sleep(REMOVAL_MS);
      expect(await broker.listStoredLabels()).toEqual(labelsOf("source", 0, cut));
      await expectRest(broker);
      await broker.restart(SHORT);
      // The source's producer starts over in the fork.
      expect((await broker.produce("fork", { ...producer, baseSequence: 0, values: ["own;"] })).offset).toBe(cut);
      await broker.restart(SHORT);
      expect(await read(broker, "fork")).toEqual([...labelsOf("source", 0, cut), "own"]);
    }));
}

test("what a topic shares with a fork is not copied, and a deleted fork's own records leave", () =>
  AgingBroker.run(SHORT, async (broker) => {
    await fill(broker, { source: 50_000 });
    await broker.clock.sleep(HOUR_MS);
    await broker.createTopic("fork", { "weir.fork.source": "source", "weir.fork.at": "6" });
    for (const topic of ["source", "fork", "source"]) {
      await broker.produce(topic, { values: [broker.makeValue(`${topic}-6`, 1_000)] });
      await broker.clock.sleep(UPLOAD_MS);
    }
    await broker.clock.sleep(REMOVAL_MS);
    expect(await broker.countDataBytes()).toBeLessThan(310_000);
    await deleteTopicRaw(broker.connection, "fork");
    await broker.clock.sleep(REMOVAL_MS);
    expect(await broker.listStoredLabels()).toEqual(labelsOf("source", 0, 7));
  }));

test("an old copy that a second merge has left in a live object leaves when its topic is deleted", () =>
  AgingBroker.run(SHORT, async (broker) => {
    for (const topic of ["large", "quiet"]) await broker.createTopic(topic);
    for (let hour = 0; hour < 18; hour++) {
      await broker.produce("large", { values: [broker.makeValue("large", 300_000)] });
      for (let upload = 0; upload < 2; upload++) {
        await broker.produce("quiet", { values: ["quiet;"] });
        await broker.clock.sleep(HOUR_MS / 2);
      }
    }
    await broker.clock.sleep(REMOVAL_MS);
    expect(broker.countRanges("quiet")).toBeLessThan(6);
    expect(broker.running.logger.names()).not.toContain("merge.reclaimed");
    await deleteTopicRaw(broker.connection, "quiet");
    await broker.clock.sleep(REMOVAL_MS);
    expect(await broker.listStoredLabels()).toEqual(["large"]);
  }));

const COMPACTED = { "cleanup.policy": "compact", "max.compaction.lag.ms": String(2 * HOUR_MS) };

async function produceVersions(broker: AgingBroker, topic: string): Promise<void> {
  for (const label of labelsOf(topic, 0, 3)) {
    const baseTimestamp = BigInt(Math.floor(broker.clock.wallMs()));
    await produceBatch(broker.connection, topic, 0, makeBatch({ records: [{ key: "key", value: `${label};` }], baseTimestamp }));
    await broker.clock.sleep(UPLOAD_MS);
  }
}

test("values that log compaction has removed leave an object that another topic keeps alive", () =>
  AgingBroker.run(SHORT, async (broker) => {
    await fill(broker, { large: 50_000 });
    await broker.createTopic("table", COMPACTED);
    await produceVersions(broker, "table");
    // The lag, then the time for a restore.
    await broker.clock.sleep(3 * HOUR_MS + REMOVAL_MS);
    expect(await broker.listStoredLabels()).toEqual([...labelsOf("large", 0, 6), "table-2"]);
    await expectRest(broker);
  }));

test("what log compaction writes while its topic is deleted does not stay until the next restart", () =>
  AgingBroker.run(SHORT, async (broker) => {
    await broker.createTopic("table", COMPACTED);
    await produceVersions(broker, "table");
    const { store } = broker;
    const createOnce = store.createOnce.bind(store);
    store.createOnce = async (key, bytes) => {
      if (key.includes("/data/") && !key.endsWith("-merged")) await deleteTopicRaw(broker.connection, "table");
      return createOnce(key, bytes);
    };
    await broker.clock.sleep(REMOVAL_MS);
    expect(await broker.listObjects()).toEqual([]);
  }));

test("a group's committed offsets do not keep the objects of a deleted topic", () =>
  AgingBroker.run(NO_WAY_BACK, async (broker) => {
    await broker.connection.request(findCoordinatorApi, 2, newFindCoordinatorRequest({ key: "group" }));
    await broker.createTopic("quiet");
    await fill(broker, { busy: 100_000 });
    const topics = [newOffsetCommitRequestTopic({ name: "quiet", partitions: [newOffsetCommitRequestPartition({ committedOffset: 0n })] })];
    const answer = await broker.connection.request(offsetCommitApi, 8, newOffsetCommitRequest({ groupId: "group", topics }));
    expect(answer.topics[0]?.partitions[0]?.errorCode).toBe(0);
    await broker.clock.sleep(HOUR_MS);
    await deleteTopicRaw(broker.connection, "busy");
    await broker.clock.sleep(HOUR_MS + 5 * MINUTE_MS);
    expect(await broker.countDataBytes()).toBeWithin(1, 2_000);
  }));

test("a damaged part keeps its object until it is restored, lets the other parts go, and is not read again and again", () =>
  AgingBroker.run(NO_WAY_BACK, async (broker) => {
    await fill(broker, { busy: 100_000, damaged: 2_000, whole: 2_000 });
    await broker.clock.sleep(HOUR_MS);
    const [{ key } = { key: "" }] = await broker.listObjects();
    const bytes = Buffer.from((await broker.store.get(key))!);
    bytes[bytes.indexOf("damaged-3;") + 100]! ^= 1;
    await broker.store.put(key, bytes);
    await deleteTopicRaw(broker.connection, "busy");
    await broker.clock.sleep(2 * HOUR_MS);
    const { events } = broker.running.logger;
    expect(events.filter(({ event }) => event === "merge.damaged")).toHaveLength(1);
    expect(await broker.listObjects()).toHaveLength(2);
    events.length = 0;
    await expectRest(broker);
    bytes[bytes.indexOf("damaged-3;") + 100]! ^= 1;
    await broker.store.put(key, bytes);
    await broker.clock.sleep(DAY_MS);
    expect(await broker.listStoredLabels()).toEqual([...labelsOf("damaged", 0, 6), ...labelsOf("whole", 0, 6)]);
  }));

test("a partition that is merged 200 times has a few dozen ranges at most, and its bytes are written a few times", () =>
  AgingBroker.run([`merge.interval.ms=${MINUTE_MS}`, ...NO_WAY_BACK], async (broker) => {
    await broker.createTopic("log");
    let most = 0;
    for (const label of labelsOf("log", 0, 400)) {
      await broker.produce("log", { values: [broker.makeValue(label, 500)] });
      await broker.clock.sleep(MINUTE_MS / 2);
      most = Math.max(most, broker.countRanges("log"));
    }
    expect(most).toBeLessThan(40);
    const merges = broker.running.logger.events.filter(({ event }) => event === "merge.tiered");
    expect(merges.reduce((sum, { fields }) => sum + Number(fields.outputBytes), 0)).toBeLessThan(2.5 * 400 * 500);
    await broker.restart(NO_WAY_BACK);
    expect(await read(broker, "log")).toEqual(labelsOf("log", 0, 400));
    await expectRest(broker);
  }));

test("a partition whose segment.ms keeps its merged ranges apart still has no more than 600", () =>
  AgingBroker.run(["merge.interval.ms=60000", ...NO_WAY_BACK], async (broker) => {
    await broker.createTopic("log", { "segment.ms": "1000" });
    let most = 0;
    for (const label of labelsOf("log", 0, 1_300)) {
      await broker.produce("log", { values: [`${label};`] });
      await broker.clock.sleep(MINUTE_MS / 2);
      most = Math.max(most, broker.countRanges("log"));
    }
    expect(most).toBeWithin(590, 605);
    await broker.restart(NO_WAY_BACK);
    expect(await read(broker, "log")).toEqual(labelsOf("log", 0, 1_300));
  }));

test("a fork at the log start of a trimmed range is compacted, although none of the range's batches is stored", () =>
  AgingBroker.run(SHORT, async (broker) => {
    await broker.createTopic("source");
    for (const label of labelsOf("source", 0, 4)) await broker.produce("source", { values: [broker.makeValue(label, 2_000)] });
    await broker.clock.sleep(UPLOAD_MS);
    await deleteRecordsRaw(broker.connection, "source", 2);
    await broker.clock.sleep(REMOVAL_MS);
    expect(await broker.listStoredLabels()).toEqual(labelsOf("source", 2, 4));
    await broker.createTopic("fork", { ...COMPACTED, "max.compaction.lag.ms": "1000", "weir.fork.source": "source", "weir.fork.at": "2" });
    await produceVersions(broker, "fork");
    await broker.clock.sleep(MINUTE_MS);
    expect(broker.running.logger.names()).not.toContain("compaction.failed");
    expect(await read(broker, "fork", 2)).toEqual(["fork-2"]);
    for (const time of [0n, -3n]) expect(await listOffset(broker.connection, "fork", 0, time)).toMatchObject({ errorCode: 0, offset: 4n });
  }));
