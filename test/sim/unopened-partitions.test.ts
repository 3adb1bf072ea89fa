/** A partition that is not open delays only itself, and an ordinary start rejects no record. All times are virtual. */
import { expect, test } from "bun:test";
import { ErrorCodes } from "../../src/protocol/error-codes.ts";
import { fetchApi } from "../../src/protocol/messages/fetch.ts";
import { listOffsetsApi, newListOffsetsPartition, newListOffsetsRequest } from "../../src/protocol/messages/list-offsets.ts";
import { produceApi } from "../../src/protocol/messages/produce.ts";
import type { KafkaConnection } from "../support/kafka-connection.ts";
import { createTopicRaw, fetchRequest, produceRequest } from "../support/raw-client.ts";
import { encodeBatch } from "../support/record-batch.ts";
import { ScriptedCluster } from "./scripted-cluster.ts";
import { NEVER_MS, SCRIPTED_SIZES } from "./scripted-world.ts";
import { isOfSegment, isPut, type StoreFate } from "./world/store-rules.ts";

const { NOT_LEADER_OR_FOLLOWER, KAFKA_STORAGE_ERROR } = ErrorCodes;
const OUTAGE_MS = 70_000;
const FAILURES: readonly [string, StoreFate][] = [
  ["silent", { kind: "hold-request" }],
  ["rejecting", { kind: "refuse" }],
];

/** One request with a record for each topic. Returns their error codes. */
async function produceTo(connection: KafkaConnection, topics: readonly string[]): Promise<number[]> {
  const topicData = topics.flatMap((topic) => produceRequest(topic, 0, encodeBatch({ values: ["v"] })).topicData);
  const { responses } = await connection.request(produceApi, 12, { ...produceRequest("", 0, null), topicData });
  return responses.map(({ partitionResponses }) => partitionResponses[0]!.errorCode);
}

/** A broker that has just restarted. Each topic has one record, in an object of its own. */
function restartWith(topics: readonly string[], settings: readonly string[] = []): ScriptedCluster {
  const sizes = { ...SCRIPTED_SIZES, uploadIntervalMs: 100, settings: ["merge.interval.ms=-1", ...settings] };
  const cluster = new ScriptedCluster({ machines: ["a"], sizes });
  for (const topic of topics) {
    cluster.ask(1, (connection) => createTopicRaw(connection, topic));
    cluster.produce(topic, "first");
    const { topicId } = cluster.image.getTopic(topic)!;
    cluster.runUntil("the record is uploaded", () => cluster.image.getPartitionState(topicId, 0)?.committedEndOffset === 1);
  }
  const { process } = cluster.getNode(1).current!;
  cluster.drain(1);
  cluster.runUntil("the broker has stopped", () => process.state !== "running");
  cluster.start(1);
  cluster.runUntil("the broker serves", () => cluster.brokers.isWhole);
  return cluster;
}

function time<Answer>(cluster: ScriptedCluster, talk: (connection: KafkaConnection) => Promise<Answer>) {
  const startMs = cluster.scheduler.nowMs;
  const answer = cluster.ask(1, talk, NEVER_MS);
  return { answer, tookMs: cluster.scheduler.nowMs - startMs };
}

/** Returns the function that ends the outage. */
function failBucket(cluster: ScriptedCluster, fate: StoreFate): () => void {
  const rule = () => fate;
  cluster.faults.storeRules.add(rule);
  return () => cluster.faults.storeRules.delete(rule);
}

test("a rare topic takes records while the bucket is silent, although no client has used it since the start", () => {
  const cluster = restartWith(["rare", "busy"]);
  cluster.run(3_000);
  failBucket(cluster, { kind: "hold-request" });
  const { answer, tookMs } = time(cluster, (connection) => produceTo(connection, ["busy", "rare"]));
  expect(answer).toEqual([0, 0]);
  expect(tookMs).toBeLessThan(200);
});

test.each(FAILURES)("a rare topic that cannot be opened holds up a producer once, while the bucket is %s", (_, fate) => {
  const cluster = restartWith(["rare", "busy"]);
  cluster.produce("busy", "second");
  const heal = failBucket(cluster, fate);
  const waitsMs: number[] = [];
  for (const endMs = cluster.scheduler.nowMs + OUTAGE_MS; cluster.scheduler.nowMs < endMs; cluster.run(400)) {
    const { answer, tookMs } = time(cluster, (connection) => produceTo(connection, ["busy", "rare"]));
    expect(answer).toEqual([0, NOT_LEADER_OR_FOLLOWER]);
    waitsMs.push(tookMs);
  }
  const [firstMs, ...laterMs] = waitsMs;
  expect(firstMs).toBeLessThan(6_500);
  expect(Math.max(...laterMs)).toBeLessThan(700);
  expect(laterMs.reduce((sum, ms) => sum + ms)).toBeLessThan(OUTAGE_MS / 5);
  heal();
  cluster.run(35_000);
  cluster.produce("rare", "last");
  expect(cluster.fetch("rare")).toEqual([["first", "last"]]);
});

test.each(FAILURES)("a Fetch serves its open partition and keeps its long poll, while the bucket is %s", (_, fate) => {
  const cluster = restartWith(["rare", "busy"]);
  cluster.produce("busy", "second");
  failBucket(cluster, fate);
  const fetch = (offsets: Readonly<Record<string, number>>) =>
    time(cluster, async (connection) => {
      const topics = Object.entries(offsets).flatMap(([topic, offset]) => fetchRequest(topic, 0, offset).topics);
      const { responses } = await connection.request(fetchApi, 12, { ...fetchRequest("", 0, 0, { maxWaitMs: 2_000 }), topics });
      return responses.map(({ partitions: [part] }) => part!.errorCode || ((part!.records as Uint8Array).length > 0 ? "records" : "none"));
    });
  for (const withinMs of [6_500, 700, 700]) {
    const { answer, tookMs } = fetch({ rare: 0, busy: 1 });
    expect(answer).toEqual([KAFKA_STORAGE_ERROR, "records"]);
    expect(tookMs).toBeLessThan(withinMs);
  }
  for (const offsets of [{ rare: 0, busy: 2 }, { rare: 0 }]) {
    const { answer, tookMs } = fetch(offsets);
    expect(answer).toEqual("busy" in offsets ? [KAFKA_STORAGE_ERROR, "none"] : [KAFKA_STORAGE_ERROR]);
    expect(tookMs).toBeGreaterThanOrEqual(2_000);
  }
});

/** Each read of a segment object takes so much longer. */
function delayReads(cluster: ScriptedCluster, delayMs: number): void {
  cluster.faults.storeRules.add((request) => {
    if (!isOfSegment(request) || isPut(request)) return undefined;
    const until = new Promise<void>((resolve) => cluster.scheduler.post(undefined, delayMs, "test.read", resolve));
    return { kind: "hold-reply", until };
  });
}

const TOPICS = Array.from({ length: 40 }, (_, index) => `quiet-${index}`);

test("a start with a slow bucket rejects no record, although its partitions wait long behind each other", () => {
  // This memory allows four reads at a time.
  const cluster = restartWith(TOPICS, ["catch.up.memory.bytes=4194304"]);
  delayReads(cluster, 2_500);
  const { answer, tookMs } = time(cluster, (connection) => produceTo(connection, TOPICS));
  expect(answer).toEqual(TOPICS.map(() => 0));
  expect(tookMs).toBeGreaterThan(20_000);
});

test.each([-1n, 0n])(
  "ListOffsets for cold topics takes the time of a few reads, and not of one for each topic: timestamp %d",
  (timestamp) => {
    const cluster = restartWith(TOPICS, ["catch.up.memory.bytes=134217728"]);
    delayReads(cluster, 100);
    const topics = TOPICS.map((name) => ({ name, partitions: [newListOffsetsPartition({ timestamp })] }));
    const { answer, tookMs } = time(cluster, (connection) => connection.request(listOffsetsApi, 7, newListOffsetsRequest({ topics })));
    expect(answer.topics.map(({ partitions }) => partitions[0]!.offset)).toEqual(TOPICS.map(() => (timestamp === 0n ? 0n : 1n)));
    expect(tookMs).toBeGreaterThan(100);
    expect(tookMs).toBeLessThan(600);
  },
);
