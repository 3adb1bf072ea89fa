// Slow: `npm test` leaves this file to CI.
/** Undoing a deletion or a shortened retention: a whole broker under the virtual clock, judged by its clients and its bucket. */
import { expect, test } from "bun:test";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { deleteTopicsApi, newDeleteTopicState, newDeleteTopicsRequest } from "../../../src/protocol/messages/delete-topics.ts";
import { describeClusterApi, newDescribeClusterRequest } from "../../../src/protocol/messages/describe-cluster.ts";
import { DELETED_TOPICS_CALL, PURGE } from "../../../src/protocol/topics/deleted-topics.ts";
import { AgingBroker, HOUR_MS, labelOf, MINUTE_MS } from "../../bench/storage-cost/aging-broker.ts";
import { setConfigs } from "../../conformance/kafka/admin/config-requests.ts";
import { createTopicRaw, deleteRecordsRaw, deleteTopicRaw, fetchAll, listOffset, produceBatch } from "../../support/raw-client.ts";
import { makeBatch } from "../support/record-batches.ts";

const [TOPIC, BROKER] = [2, 4];
const UPLOAD_MS = 11_000;
const PASS_MS = 6 * MINUTE_MS;
const INTERVAL_MS = 10 * MINUTE_MS;
const REMOVAL_MS = 3 * HOUR_MS;
/** This leaves 110 minutes for an undeletion, instead of a day. */
const SHORT = [
  `deleted.records.removal.ms=${REMOVAL_MS}`,
  `replaced.object.retention.ms=${HOUR_MS / 2}`,
  `merge.interval.ms=${INTERVAL_MS}`,
];
const UNDELETE_MS = 110 * MINUTE_MS;

const read = async ({ connection }: AgingBroker, topic: string, offset = 0): Promise<string[]> =>
  (await fetchAll(connection, topic, 0, offset)).map(({ value }) => labelOf(value));
const findStart = async ({ connection }: AgingBroker, topic: string): Promise<number> =>
  Number((await listOffset(connection, topic, 0, -2n)).offset);
const getTopic = ({ running }: AgingBroker, name: string) => running.metadata.image.getTopic(name)!;

async function write(broker: AgingBroker, topic: string, ...labels: string[]): Promise<void> {
  for (const label of labels) {
    await broker.produce(topic, { values: [`${label};`] });
    await broker.clock.sleep(UPLOAD_MS);
  }
}

async function listDeleted({ connection }: AgingBroker) {
  const request = { ...newDescribeClusterRequest(), unknownTaggedFields: DELETED_TOPICS_CALL.request.write(null) };
  return DELETED_TOPICS_CALL.answer.read(await connection.request(describeClusterApi, 1, request))!;
}

function undelete({ connection }: AgingBroker, source: string, name: string, more: Record<string, string> = {}) {
  return createTopicRaw(connection, name, { partitions: -1, configs: { "weir.undelete.source": source, ...more } });
}

async function purge({ connection }: AgingBroker, topic: { name: string } | { topicId: string }): Promise<number> {
  const request = newDeleteTopicsRequest({ topics: [newDeleteTopicState({ name: null, ...topic })], timeoutMs: 30_000 });
  return (await connection.request(deleteTopicsApi, 6, { ...request, unknownTaggedFields: PURGE.write(null) })).responses[0]!.errorCode;
}

test("a deleted topic comes back with its settings, a new id and the record that was written last", () =>
  AgingBroker.run([], async (broker) => {
    await broker.createTopic("orders", { "max.message.bytes": "5000" });
    const before = getTopic(broker, "orders");
    await write(broker, "orders", "one");
    await broker.produce("orders", { values: ["two;"] });
    await deleteTopicRaw(broker.connection, "orders");
    await broker.clock.sleep(HOUR_MS);
    await broker.restart([]);
    expect((await listDeleted(broker)).topics).toMatchObject([{ name: "orders", topicId: before.topicId, cause: "deletion" }]);
    expect((await undelete(broker, "orders", "orders")).errorCode).toBe(0);
    expect(getTopic(broker, "orders").topicId).not.toBe(before.topicId);
    expect(getTopic(broker, "orders").configs).toEqual(before.configs);
    await broker.produce("orders", { values: ["three;"] });
    expect((await undelete(broker, "orders", "twice")).errorCode).toBe(ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION);
    await deleteTopicRaw(broker.connection, "orders");
    await undelete(broker, "orders", "again");
    expect(await read(broker, "again")).toEqual(["one", "two", "three"]);
  }));

test("of several with one name the newest comes back, unless an id chooses another, and a purge removes one", () =>
  AgingBroker.run([], async (broker) => {
    for (const label of ["a", "b", "c", "d", "live"]) {
      await broker.createTopic("t");
      await write(broker, "t", label);
      if (label !== "live") await deleteTopicRaw(broker.connection, "t");
    }
    const [, , b, a] = (await listDeleted(broker)).topics;
    expect((await undelete(broker, "t", "t")).errorCode).toBe(ErrorCodes.TOPIC_ALREADY_EXISTS);
    expect((await undelete(broker, "other", "x", { "weir.undelete.id": a!.topicId })).errorCode).toBe(
      ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION,
    );
    await undelete(broker, "t", "newest");
    await undelete(broker, "t", "chosen", { "weir.undelete.id": a!.topicId });
    expect([await read(broker, "newest"), await read(broker, "chosen")]).toEqual([["d"], ["a"]]);
    expect(await purge(broker, { topicId: b!.topicId })).toBe(0);
    expect((await listDeleted(broker)).topics).toHaveLength(1);
    expect(await read(broker, "t")).toEqual(["live"]);
    expect(await purge(broker, { name: "t" })).toBe(0);
    expect((await listDeleted(broker)).topics).toHaveLength(1);
    expect(await purge(broker, { name: "t" })).toBe(0);
    expect(await purge(broker, { name: "t" })).toBe(ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION);
    await broker.clock.sleep(PASS_MS);
    expect(await broker.listStoredLabels()).toEqual(["a", "d"]);
  }));

test("a deletion does not wait for an upload that hangs, and records stay deleted if the log start was above the uploaded end", () =>
  AgingBroker.run([], async (broker) => {
    await broker.createTopic("t");
    await write(broker, "t", "uploaded");
    const { store } = broker;
    const createOnce = store.createOnce.bind(store);
    store.createOnce = async (key, bytes) => {
      if (key.includes("/data/")) await broker.clock.sleep(20_000);
      return createOnce(key, bytes);
    };
    await broker.produce("t", { values: ["tail-1;", "tail-2;"] });
    expect((await deleteRecordsRaw(broker.connection, "t", 2))?.errorCode).toBe(0);
    expect(await deleteTopicRaw(broker.connection, "t")).toBe(0);
    expect(broker.running.logger.names()).toContain("topic.last-upload-failed");
    expect((await undelete(broker, "t", "t")).errorCode).toBe(0);
    expect(await findStart(broker, "t")).toBe(1);
    await broker.produce("t", { values: ["next;"] });
    expect(await read(broker, "t", 1)).toEqual(["next"]);
  }));

test("a shared object is not rewritten while the deleted topic is kept, and its records still leave in time", () =>
  AgingBroker.run(SHORT, async (broker) => {
    for (const topic of ["secret", "other"]) await broker.createTopic(topic);
    await broker.produce("secret", { values: [broker.makeValue("secret", 1_000)] });
    await broker.produce("other", { values: [broker.makeValue("other", 50_000)] });
    await broker.clock.sleep(HOUR_MS);
    await deleteTopicRaw(broker.connection, "secret");
    await broker.clock.sleep(UNDELETE_MS - MINUTE_MS);
    expect(await listDeleted(broker)).toMatchObject({ undeleteMs: UNDELETE_MS, topics: [{ name: "secret" }] });
    expect(broker.running.logger.names()).not.toContain("merge.reclaimed");
    await broker.clock.sleep(REMOVAL_MS - UNDELETE_MS + MINUTE_MS);
    expect(await broker.listStoredLabels()).toEqual(["other"]);
    expect(broker.running.logger.names()).toContain("topic.undelete-expired");
  }));

test("the records of a deleted topic leave in time from an object that gets another deletion meanwhile", () =>
  AgingBroker.run([...SHORT, `deleted.topic.retention.ms=${HOUR_MS}`], async (broker) => {
    for (const topic of ["first", "second", "other"]) await broker.createTopic(topic);
    for (const topic of ["first", "second"]) await broker.produce(topic, { values: [`${topic};`] });
    await broker.produce("other", { values: [broker.makeValue("other", 50_000)] });
    await broker.clock.sleep(HOUR_MS);
    await deleteTopicRaw(broker.connection, "first");
    await broker.clock.sleep(55 * MINUTE_MS);
    await purge(broker, { name: "second" });
    await broker.clock.sleep(REMOVAL_MS - 55 * MINUTE_MS);
    expect(await broker.listStoredLabels()).toEqual(["other"]);
  }));

for (const minutes of [30, 45, 100, 125]) {
  test(`records below the log start leave in time, if their topic is deleted ${minutes} minutes later`, () =>
    AgingBroker.run(SHORT, async (broker) => {
      await broker.createTopic("t");
      await broker.produce("t", { values: ["secret;", broker.makeValue("rest", 50_000)] });
      await broker.clock.sleep(HOUR_MS);
      await deleteRecordsRaw(broker.connection, "t", 1);
      await broker.clock.sleep(minutes * MINUTE_MS);
      await deleteTopicRaw(broker.connection, "t");
      await broker.clock.sleep(REMOVAL_MS - minutes * MINUTE_MS);
      expect(await broker.listStoredLabels()).not.toContain("secret");
    }));
}

const MISTAKES: Record<string, { own?: Record<string, string>; make: (broker: AgingBroker) => Promise<unknown> }> = {
  "retention.ms": { make: ({ connection }) => setConfigs(connection, TOPIC, "t", { "retention.ms": "1000" }) },
  "retention.bytes": { make: ({ connection }) => setConfigs(connection, TOPIC, "t", { "retention.bytes": "0" }) },
  "cleanup.policy": {
    own: { "cleanup.policy": "compact", "retention.ms": "1000" },
    make: ({ connection }) => setConfigs(connection, TOPIC, "t", { "cleanup.policy": "delete" }),
  },
  "the cluster's default": { make: ({ connection }) => setConfigs(connection, BROKER, "", { "log.retention.ms": "1000" }) },
  "the default in the file": { make: (broker) => broker.restart(["log.retention.ms=1000"]) },
};

for (const [what, { own = {}, make }] of Object.entries(MISTAKES)) {
  test(`records come back after a mistake in ${what}, and retention does not delete them again`, () =>
    AgingBroker.run([], async (broker) => {
      await createTopicRaw(broker.connection, "t", { configs: own });
      const records = ["one", "two"].map((key) => ({ key, value: `${key};` }));
      await produceBatch(broker.connection, "t", 0, makeBatch({ records, baseTimestamp: BigInt(Math.floor(broker.clock.wallMs())) }));
      await broker.clock.sleep(UPLOAD_MS);
      await make(broker);
      await broker.clock.sleep(2 * PASS_MS);
      expect(await findStart(broker, "t")).toBe(2);
      expect((await listDeleted(broker)).topics).toMatchObject([{ name: "t", cause: "retention" }]);
      expect((await undelete(broker, "t", "back")).errorCode).toBe(0);
      await broker.clock.sleep(2 * PASS_MS);
      expect(await read(broker, "back")).toEqual(["one", "two"]);
    }));
}

test("ordinary retention and a change that deletes nothing make no fork, and repeated mistakes keep the first and the last three", () =>
  AgingBroker.run([], async (broker) => {
    await broker.createTopic("short", { "retention.ms": "1000" });
    await broker.createTopic("t");
    await write(broker, "short", "gone");
    await write(broker, "t", "round-0");
    await setConfigs(broker.connection, TOPIC, "t", { "retention.ms": String(100 * HOUR_MS) });
    await broker.clock.sleep(PASS_MS);
    expect(await findStart(broker, "short")).toBe(1);
    expect((await listDeleted(broker)).topics).toEqual([]);
    for (let round = 1; round <= 6; round++) {
      for (const retentionMs of ["1000", "-1"]) {
        await setConfigs(broker.connection, TOPIC, "t", { "retention.ms": retentionMs });
        await broker.clock.sleep(PASS_MS);
      }
      await write(broker, "t", `round-${round}`);
    }
    const kept: string[] = [];
    for (const { topicId } of (await listDeleted(broker)).topics) {
      const name = `back-${kept.length}`;
      await undelete(broker, "t", name, { "weir.undelete.id": topicId });
      kept.push(...(await read(broker, name, await findStart(broker, name))));
    }
    expect(kept).toEqual(["round-5", "round-4", "round-3", "round-0"]);
  }));

test("a deleted topic stays after an undeletion whose retention deletes the records at once", () =>
  AgingBroker.run([], async (broker) => {
    await broker.createTopic("t", { "retention.ms": String(HOUR_MS) });
    await write(broker, "t", "old");
    await deleteTopicRaw(broker.connection, "t");
    await broker.clock.sleep(2 * HOUR_MS);
    expect((await undelete(broker, "t", "t")).configs).toContainEqual(expect.objectContaining({ name: "weir.undelete.past.retention" }));
    await broker.clock.sleep(PASS_MS);
    await undelete(broker, "t", "kept", { "retention.ms": "-1" });
    expect(await read(broker, "kept")).toEqual(["old"]);
    expect((await listDeleted(broker)).topics).toEqual([]);
  }));

test("it also stays if retention.bytes deletes records at once", () =>
  AgingBroker.run([], async (broker) => {
    await broker.createTopic("t");
    await write(broker, "t", "old", "new");
    await deleteTopicRaw(broker.connection, "t");
    await undelete(broker, "t", "small", { "retention.bytes": "10" });
    await broker.clock.sleep(PASS_MS);
    expect(await findStart(broker, "small")).toBe(1);
    expect((await undelete(broker, "t", "large", { "retention.bytes": "10000" })).errorCode).toBe(0);
    expect(await read(broker, "large")).toEqual(["old", "new"]);
    expect((await listDeleted(broker)).topics).toEqual([]);
  }));

test("a topic comes back that has more partitions than one request may create", () =>
  AgingBroker.run([], async ({ connection, running }) => {
    await createTopicRaw(connection, "wide", { partitions: 10_000 });
    const { topicId } = running.metadata.image.getTopic("wide")!;
    await running.metadata.createPartitions([{ topicId, totalCount: 17_000 }], MINUTE_MS);
    await deleteTopicRaw(connection, "wide");
    const answer = await createTopicRaw(connection, "wide", { partitions: -1, configs: { "weir.undelete.source": "wide" } });
    expect(answer).toMatchObject({ errorCode: 0, numPartitions: 17_000 });
  }));

test("the setting turns it off, also for what is kept already", () =>
  AgingBroker.run([], async (broker) => {
    for (const topic of ["before", "after"]) {
      await broker.createTopic(topic);
      await write(broker, topic, topic);
    }
    await deleteTopicRaw(broker.connection, "before");
    await broker.restart(["deleted.topic.retention.ms=0"]);
    await deleteTopicRaw(broker.connection, "after");
    expect((await undelete(broker, "after", "after")).errorMessage).toContain("deleted.topic.retention.ms is 0");
    await broker.clock.sleep(PASS_MS);
    expect(await broker.listObjects()).toEqual([]);
  }));
