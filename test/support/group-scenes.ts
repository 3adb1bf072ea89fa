/** Groups of all types and dead letters for the console's tests, made through Kafka's protocol on a listener without a login. */

import { loadAddon } from "../../src/native/load-addon.ts";
import { consumerGroupHeartbeatApi, newConsumerGroupHeartbeatRequest } from "../../src/protocol/messages/consumer-group-heartbeat.ts";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../src/protocol/messages/find-coordinator.ts";
import {
  newOffsetCommitRequest,
  newOffsetCommitRequestPartition,
  newOffsetCommitRequestTopic,
  offsetCommitApi,
} from "../../src/protocol/messages/offset-commit.ts";
import { buildBatch } from "../../src/protocol/records.ts";
import type { KafkaConnection } from "./kafka-connection.ts";
import { connectTo, createQueue } from "./queues.ts";
import { createTopicRaw, listOffset, produceBatch, produceValues } from "./raw-client.ts";
import { mustRunTool } from "./tools.ts";
import { weirExecutable } from "./weir-process.ts";

export const ODD_GROUP_IDS = [
  "<img src=x onerror=alert(1)>",
  "\u202eשלום مرحبا",
  "a\u0000\u0007\n\r\tb",
  "a/b/../members",
  "100%25 %zz?#&+",
  ".",
  "..",
  "~",
  "",
];

export const groupPathOf = (groupId: string): string => `/groups/${/^(?:~|\.*$)/.test(groupId) ? "~" : ""}${encodeURIComponent(groupId)}`;

async function until(isDone: () => Promise<boolean>): Promise<void> {
  while (!(await isDone())) await Bun.sleep(20);
}

/** Each partition has `records` records. */
export async function fillTopic(connection: KafkaConnection, topic: string, partitions: number, records: number): Promise<void> {
  await createTopicRaw(connection, topic, { partitions });
  const values = Array.from({ length: records }, (_, index) => `record-${index}`);
  for (let partition = 0; partition < partitions; partition++) {
    await until(async () => (await produceValues(connection, topic, partition, values)).errorCode === 0);
  }
}

/** `offsets` are those of the partitions 0, 1, ... It waits for the coordinator. */
export async function commitRaw(connection: KafkaConnection, groupId: string, topic: string, offsets: readonly bigint[]): Promise<void> {
  const partitions = offsets.map((committedOffset, partitionIndex) => newOffsetCommitRequestPartition({ partitionIndex, committedOffset }));
  const request = newOffsetCommitRequest({ groupId, topics: [newOffsetCommitRequestTopic({ name: topic, partitions })] });
  await until(async () => {
    await connection.request(findCoordinatorApi, 4, newFindCoordinatorRequest({ coordinatorKeys: [groupId] }));
    return (await connection.request(offsetCommitApi, 9, request)).topics[0]?.partitions[0]?.errorCode === 0;
  });
}

/** The member stays until its session ends, or until the returned function is called. */
export async function joinConsumerGroup(connection: KafkaConnection, groupId: string, topics: string[]): Promise<() => Promise<unknown>> {
  const member = { groupId, memberId: "member-of-the-test" };
  const join = newConsumerGroupHeartbeatRequest({
    ...member,
    rebalanceTimeoutMs: 60_000,
    subscribedTopicNames: topics,
    topicPartitions: [],
  });
  await until(async () => (await connection.request(consumerGroupHeartbeatApi, 1, join)).errorCode === 0);
  return () => connection.request(consumerGroupHeartbeatApi, 1, newConsumerGroupHeartbeatRequest({ ...member, memberEpoch: -1 }));
}

/** A queue of one partition whose records are all rejected into `dlq.TOPIC`, without copies. Each has the header `trace`. */
export async function fillDeadLetters(bootstrap: string, group: string, topic: string, letters: number): Promise<void> {
  using connection = await connectTo(bootstrap);
  await createTopicRaw(connection, `dlq.${topic}`, { partitions: 1, configs: { "errors.deadletterqueue.group.enable": "true" } });
  await createQueue(bootstrap, { group, topic, partitions: 1 }, { "errors.deadletterqueue.topic.name": `dlq.${topic}` });
  const records = Array.from({ length: letters }, (_, index) => ({ value: `job-${index}`, headers: { trace: String(index) } }));
  await until(async () => (await produceBatch(connection, topic, 0, encodeRecords(records))).errorCode === 0);
  const reject = ["consume", topic, "--share-group", group, "--max-messages", String(letters), "--acknowledge", "reject"];
  await mustRunTool([weirExecutable, ...reject, "--bootstrap-server", bootstrap]);
  await until(async () => (await listOffset(connection, `dlq.${topic}`, 0, -1n)).offset >= letters);
}

export function encodeRecords(records: readonly { value: string; headers: Readonly<Record<string, string>> }[]): Uint8Array {
  const inputs = records.map(({ value, headers }) => ({
    timestamp: BigInt(Date.now()),
    key: null,
    value: Buffer.from(value),
    headers: Object.entries(headers).map(([key, text]) => ({ key, value: Buffer.from(text) })),
  }));
  return buildBatch({ records: inputs }, loadAddon().crc32c);
}
