/** What a short-lived application does with a topic. Each function rejects with a Trouble, and can be called again. */
import type { Crc32c } from "../../../src/base/crc32c.ts";
import { Transactions } from "../../../src/bench/load/transactions.ts";
import { expectNone } from "../../../src/client/client-troubles.ts";
import { fetchFrom } from "../../../src/client/consumer.ts";
import type { KafkaClient } from "../../../src/client/kafka-client.ts";
import { requestProducerId } from "../../../src/client/producer.ts";
import { ShareConsumer } from "../../../src/client/share-consumer.ts";
import { AcknowledgeType } from "../../../src/client/share-session.ts";
import { loadAddon } from "../../../src/native/load-addon.ts";
import { encodeAssignment } from "../../../src/protocol/consumer-protocol.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { consumerGroupHeartbeatApi, newConsumerGroupHeartbeatRequest } from "../../../src/protocol/messages/consumer-group-heartbeat.ts";
import { joinGroupApi, newJoinGroupRequest } from "../../../src/protocol/messages/join-group.ts";
import { leaveGroupApi, newLeaveGroupRequest } from "../../../src/protocol/messages/leave-group.ts";
import { newOffsetCommitRequest, newOffsetCommitRequestPartition, offsetCommitApi } from "../../../src/protocol/messages/offset-commit.ts";
import { produceApi } from "../../../src/protocol/messages/produce.ts";
import { newSyncGroupRequest, syncGroupApi } from "../../../src/protocol/messages/sync-group.ts";
import { buildBatch, type RecordInput } from "../../../src/protocol/records.ts";
import { produceRequest } from "../../support/raw-client.ts";
import { SESSION_MS } from "./stage.ts";

/** The last one before KIP-890, as in `Transactions`. */
const PRODUCE_VERSION = 11;
const addon = loadAddon();
const crc32c: Crc32c = (bytes, start, end) => addon.crc32c(bytes, start, end);

type Partition = readonly [topic: string, partition: number];

export interface Member {
  readonly groupId: string;
  readonly topics: string[];
  /** False: it vanishes, and its session expires. */
  readonly leaves: boolean;
}

export function toRecord(key: string | null, value: string | Uint8Array | null): RecordInput {
  const toBytes = (field: string | Uint8Array | null) => (typeof field === "string" ? Buffer.from(field) : field);
  return { timestamp: BigInt(Date.now()), key: toBytes(key), value: toBytes(value) };
}

async function findLeader(client: KafkaClient, topic: string, partition: number): Promise<number> {
  return (await client.topics([topic]))[0]!.partitions[partition]!.leaderId;
}

async function send(client: KafkaClient, [topic, partition]: Partition, batch: Uint8Array, transactionalId: string | null): Promise<void> {
  const leader = await client.broker(await findLeader(client, topic, partition));
  const request = { ...produceRequest(topic, partition, batch), transactionalId };
  const { responses } = await leader.request(produceApi, request, { max: PRODUCE_VERSION });
  expectNone(responses[0]!.partitionResponses[0]!.errorCode, `topic ${topic}`);
}

/** One batch, from a new idempotent producer. */
export async function produce(client: KafkaClient, partition: Partition, records: readonly RecordInput[]): Promise<void> {
  await send(client, partition, buildBatch({ records, ...(await requestProducerId(client)), baseSequence: 0 }, crc32c), null);
}

export async function fetchOnce(client: KafkaClient, [topic, partition]: Partition, offset = 0n): Promise<void> {
  const ask = { topic, maxWaitMs: 0, maxBytes: 1 << 18, partitionMaxBytes: 1 << 18, isCommitted: true };
  const { partitions } = await fetchFrom(client, await findLeader(client, topic, partition), { ...ask, offsets: [[partition, offset]] });
  expectNone(partitions[0]!.errorCode, `topic ${topic}`);
}

export async function transact(client: KafkaClient, transactionalId: string, topic: string, commits: boolean): Promise<void> {
  const transactions = new Transactions(transactionalId);
  const identity = await transactions.init(client);
  await transactions.addPartitions(client, identity, topic, [0]);
  const batch = buildBatch({ records: [toRecord(null, transactionalId)], ...identity, baseSequence: 0, transactional: true }, crc32c);
  await send(client, [topic, 0], batch, transactionalId);
  await transactions.end(client, identity, commits);
}

async function commit(client: KafkaClient, { groupId, topics }: Member, memberId: string, epoch: number): Promise<void> {
  const partitions = [newOffsetCommitRequestPartition({ partitionIndex: 0, committedOffset: 1n })];
  const offsets = topics.map((name) => ({ name, topicId: "", partitions }));
  const request = newOffsetCommitRequest({ groupId, memberId, generationIdOrMemberEpoch: epoch, topics: offsets });
  const response = await (await client.coordinator(groupId)).request(offsetCommitApi, request, { max: 9 });
  for (const { partitions } of response.topics) expectNone(partitions[0]!.errorCode, `group ${groupId}`);
}

/** Version 0 of the consumer's protocol, without user data. */
function encodeSubscription(topics: readonly string[]): Uint8Array {
  const names = topics.flatMap((topic) => [0, topic.length, ...Buffer.from(topic)]);
  return Uint8Array.of(0, 0, 0, 0, 0, topics.length, ...names, 0xff, 0xff, 0xff, 0xff);
}

export async function joinClassicGroup(client: KafkaClient, member: Member): Promise<void> {
  const { groupId, topics, leaves } = member;
  const coordinator = await client.coordinator(groupId);
  const protocol = { protocolType: "consumer", protocols: [{ name: "range", metadata: encodeSubscription(topics) }] };
  const times = { sessionTimeoutMs: SESSION_MS, rebalanceTimeoutMs: SESSION_MS };
  const join = (memberId: string) => coordinator.request(joinGroupApi, newJoinGroupRequest({ groupId, memberId, ...protocol, ...times }));
  const first = await join("");
  const { errorCode, memberId, generationId } = first.errorCode === ErrorCodes.MEMBER_ID_REQUIRED ? await join(first.memberId) : first;
  expectNone(errorCode, `group ${groupId}`);
  const assignment = encodeAssignment(
    topics.map((topic) => [topic, [0]]),
    0,
  );
  const sync = newSyncGroupRequest({ groupId, memberId, generationId, assignments: [{ memberId, assignment }] });
  expectNone((await coordinator.request(syncGroupApi, sync, { max: 4 })).errorCode, `group ${groupId}`);
  await commit(client, member, memberId, generationId);
  if (leaves) await coordinator.request(leaveGroupApi, newLeaveGroupRequest({ groupId, memberId }), { max: 2 });
}

export async function joinConsumerGroup(client: KafkaClient, member: Member): Promise<void> {
  const { groupId, topics, leaves } = member;
  const coordinator = await client.coordinator(groupId);
  const memberId = crypto.randomUUID();
  const subscription = { rebalanceTimeoutMs: SESSION_MS, subscribedTopicNames: topics, topicPartitions: [] };
  const join = newConsumerGroupHeartbeatRequest({ groupId, memberId, ...subscription });
  const { errorCode, memberEpoch } = await coordinator.request(consumerGroupHeartbeatApi, join);
  expectNone(errorCode, `group ${groupId}`);
  await commit(client, member, memberId, memberEpoch);
  const leave = newConsumerGroupHeartbeatRequest({ groupId, memberId, memberEpoch: -1 });
  if (leaves) await coordinator.request(consumerGroupHeartbeatApi, leave);
}

/** A share group begins at the end of its topic, so this writes until a record arrives. */
export async function joinShareGroup(client: KafkaClient, groupId: string, topic: string): Promise<void> {
  const consumer = new ShareConsumer(client, groupId, (await client.topics([topic]))[0]!, addon);
  try {
    for (let polls = 0; (await consumer.poll(200, 10)).length === 0; polls++) {
      if (polls === 100) throw new Error(`the share group ${groupId} receives nothing`);
      await produce(client, [topic, 0], [toRecord(null, groupId)]);
    }
    await consumer.acknowledge(() => AcknowledgeType.accept);
  } finally {
    await consumer.close();
  }
}
