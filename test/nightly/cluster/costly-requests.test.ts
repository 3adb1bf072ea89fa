// Watches: src/api/work-memory.ts src/api/produce/costly-batches.ts src/partition/batch src/protocol/compression.ts src/protocol/own-tags.ts src/api/own/own-calls.ts test/chaos/request-limits
/** Small requests that cost much, and crowds of them, against a broker with 1 GiB. `request-limits.test.ts` has the long lists. */
import { expect } from "bun:test";
import { connect } from "node:net";
import { gzipSync, zstdCompressSync } from "node:zlib";
import { OWN_SERVICES } from "../../../src/api/own/own-calls.ts";
import { loadAddon } from "../../../src/native/load-addon.ts";
import type { ApiDefinition } from "../../../src/protocol/api-definition.ts";
import { Codec, compress } from "../../../src/protocol/compression.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { consumerGroupDescribeApi, newConsumerGroupDescribeRequest } from "../../../src/protocol/messages/consumer-group-describe.ts";
import { consumerGroupHeartbeatApi, newConsumerGroupHeartbeatRequest } from "../../../src/protocol/messages/consumer-group-heartbeat.ts";
import { createAclsApi, newAclCreation } from "../../../src/protocol/messages/create-acls.ts";
import { deleteAclsApi, newDeleteAclsFilter } from "../../../src/protocol/messages/delete-acls.ts";
import { describeClusterApi, newDescribeClusterRequest } from "../../../src/protocol/messages/describe-cluster.ts";
import { describeConfigsApi } from "../../../src/protocol/messages/describe-configs.ts";
import { describeGroupsApi, newDescribeGroupsRequest } from "../../../src/protocol/messages/describe-groups.ts";
import { fetchApi, newFetchPartition, newFetchRequest, newFetchTopic } from "../../../src/protocol/messages/fetch.ts";
import { joinGroupApi, newJoinGroupRequest } from "../../../src/protocol/messages/join-group.ts";
import { listOffsetsApi, newListOffsetsPartition, newListOffsetsRequest } from "../../../src/protocol/messages/list-offsets.ts";
import { metadataApi, newMetadataRequest } from "../../../src/protocol/messages/metadata.ts";
import {
  newOffsetCommitRequest,
  newOffsetCommitRequestPartition,
  newOffsetCommitRequestTopic,
  offsetCommitApi,
} from "../../../src/protocol/messages/offset-commit.ts";
import { newOffsetFetchRequest, newOffsetFetchRequestGroup, offsetFetchApi } from "../../../src/protocol/messages/offset-fetch.ts";
import { newProduceRequest, newTopicProduceData, produceApi } from "../../../src/protocol/messages/produce.ts";
import { newSyncGroupRequest, syncGroupApi } from "../../../src/protocol/messages/sync-group.ts";
import { LimitedBroker, WORK_BYTES } from "../../chaos/request-limits/limited-broker.ts";
import { decodeResponse, encodeRequest, frame } from "../../support/kafka-connection.ts";
import { canLimitMemory, noLimitedMemory } from "../../support/limited-memory.ts";
import { askUntil } from "../../support/local-brokers.ts";
import { createTopicRaw } from "../../support/raw-client.ts";
import { encodeBatch } from "../../support/record-batch.ts";
import { testIf } from "../../support/tools.ts";

const MEBIBYTE = 1024 ** 2;
const addon = loadAddon();
const count = <Item>(length: number, make: (index: number) => Item): Item[] => Array.from({ length }, (_, index) => make(index));

function take(title: string, run: (broker: LimitedBroker) => Promise<void>): void {
  const withBroker = async (): Promise<void> => {
    await using broker = await LimitedBroker.start();
    await run(broker);
  };
  testIf(canLimitMemory, noLimitedMemory)(title, withBroker, 600_000);
}

/** Returns the response of the first connection, or undefined for a rejection. */
async function send<Request, Response>(
  broker: LimitedBroker,
  api: ApiDefinition<Request, Response>,
  version: number,
  request: Request,
  connections = 1,
): Promise<Response | undefined> {
  const bodies = await broker.send(api.name, encodeRequest(api, version, request, 1), connections);
  expect(new Set(bodies.map((body) => body === undefined)).size).toBe(1);
  return bodies[0] && decodeResponse(api, version, bodies[0], 1);
}

/** Clears the flag for independent blocks, so that the broker compresses the batch again. */
function linkedLz4(content: Uint8Array): Uint8Array {
  const linked = Buffer.from(compress(Codec.lz4, content, addon));
  linked[4]! &= ~0x20;
  linked[6] = Bun.hash.xxHash32(linked.subarray(4, 6)) >>> 8;
  return linked;
}

const PACKERS = {
  lz4: linkedLz4,
  zstd: (content: Uint8Array) => zstdCompressSync(content),
  gzip: (content: Uint8Array) => gzipSync(content),
  snappy: (content: Uint8Array) => compress(Codec.snappy, content, addon),
};

interface ProduceCase {
  readonly codec: keyof typeof PACKERS;
  readonly partitions: number;
  readonly records: number;
  /** The length of each value. */
  readonly chars?: number;
  readonly configs?: Record<string, string>;
  readonly connections?: number;
  readonly codes: readonly number[];
}

const { NONE, MESSAGE_TOO_LARGE, INVALID_RECORD } = ErrorCodes;
const UNCOMPRESSED = { "compression.type": "uncompressed" };
const PRODUCES: readonly ProduceCase[] = [
  { codec: "lz4", partitions: 20, records: 2_000, codes: [NONE] },
  { codec: "lz4", partitions: 200, records: 170, codes: [NONE] },
  { codec: "lz4", partitions: 1, records: 2_000, connections: 20, codes: [NONE] },
  { codec: "zstd", partitions: 1_000, records: 16, configs: UNCOMPRESSED, codes: [NONE, MESSAGE_TOO_LARGE] },
  { codec: "zstd", partitions: 40, records: 16, configs: UNCOMPRESSED, connections: 30, codes: [NONE] },
  { codec: "zstd", partitions: 12, records: 2_000, configs: UNCOMPRESSED, codes: [MESSAGE_TOO_LARGE] },
  { codec: "zstd", partitions: 12, records: 2_000, configs: { "compression.type": "snappy" }, codes: [MESSAGE_TOO_LARGE] },
  { codec: "gzip", partitions: 2, records: 2_000, configs: { "compression.type": "zstd", "compression.zstd.level": "22" }, codes: [NONE] },
  {
    codec: "snappy",
    partitions: 12,
    records: 2_000,
    configs: { "compression.type": "lz4", "max.message.bytes": "9000000" },
    codes: [NONE],
  },
  { codec: "lz4", partitions: 12, records: 2_000, configs: { "confluent.value.schema.validation": "true" }, codes: [INVALID_RECORD] },
  {
    codec: "zstd",
    partitions: 2_000,
    records: 10_000,
    chars: 0,
    configs: { "cleanup.policy": "compact" },
    codes: [INVALID_RECORD, MESSAGE_TOO_LARGE],
  },
];

for (const { codec, partitions, records, codes, configs = {}, connections = 1, chars = 60_000 } of PRODUCES) {
  take(`Produce of ${connections} x ${partitions} ${codec} batches of ${records} records, ${JSON.stringify(configs)}`, async (broker) => {
    await createTopicRaw(broker.admin, "t", { partitions, configs });
    const values = Array(records).fill("0".repeat(chars));
    const batch = encodeBatch({ values, attributes: Codec[codec], compress: PACKERS[codec], timestampMs: Date.now() });
    const topicData = [newTopicProduceData({ name: "t", partitionData: count(partitions, (index) => ({ index, records: batch })) })];
    const response = await send(broker, produceApi, 12, newProduceRequest({ acks: -1, timeoutMs: 300_000, topicData }), connections);
    expect([...new Set(response!.responses[0]!.partitionResponses.map(({ errorCode }) => errorCode))]).toEqual([...codes]);
    const byTime = count(partitions, (partitionIndex) => newListOffsetsPartition({ partitionIndex, timestamp: 1n }));
    const listed = await send(broker, listOffsetsApi, 7, newListOffsetsRequest({ topics: [{ name: "t", partitions: byTime }] }));
    expect(listed!.topics[0]!.partitions[0]!.offset).toBe(codes[0] === NONE ? 0n : -1n);
  });
}

const describeBroker = (times: number) => ({
  resources: count(times, () => ({ resourceType: 4, resourceName: "1", configurationKeys: null })),
  includeSynonyms: true,
  includeDocumentation: true,
});

take("DescribeConfigs with huge responses, from a crowd, and from clients that do not read", async (broker) => {
  expect(await send(broker, describeConfigsApi, 4, describeBroker(100_000), 3)).toBeUndefined();
  expect((await send(broker, describeConfigsApi, 4, describeBroker(200), 20))?.results).toHaveLength(200);
  const request = frame(encodeRequest(describeConfigsApi, 4, describeBroker(500), 1));
  const sockets = count(40, () => connect(broker.process.kafkaPort, "127.0.0.1").on("error", () => {}));
  for (const socket of sockets) socket.pause().write(request);
  await broker.produceDuring("clients that do not read", broker.process.waitForLog("made no progress", 300_000));
  for (const socket of sockets) socket.destroy();
  expect((await send(broker, describeConfigsApi, 4, describeBroker(200)))?.results).toHaveLength(200);
});

take("tools are served on a cluster with 40,000 partitions, and repeating their requests is rejected", async (broker) => {
  const names = count(4, (index) => `wide-${index}`);
  for (const name of names) await createTopicRaw(broker.admin, name, { partitions: 10_000 });
  const metadata = await send(broker, metadataApi, 12, newMetadataRequest({ topics: null }), 50);
  expect(metadata!.topics.flatMap(({ partitions }) => partitions).length).toBeGreaterThan(40_000);
  const partitions = count(10_000, (partitionIndex) => newOffsetCommitRequestPartition({ partitionIndex, committedOffset: 1n }));
  for (const name of names) {
    const commit = newOffsetCommitRequest({ groupId: "g", topics: [newOffsetCommitRequestTopic({ name, partitions })] });
    const isCommitted = async () => (await broker.admin.request(offsetCommitApi, 9, commit)).topics[0]!.partitions[0]!.errorCode === NONE;
    await askUntil(isCommitted, Boolean);
  }
  const fetchOffsets = (times: number) =>
    newOffsetFetchRequest({ groups: count(times, () => newOffsetFetchRequestGroup({ groupId: "g", topics: null })) });
  expect((await send(broker, offsetFetchApi, 9, fetchOffsets(1), 10))!.groups[0]!.topics).toHaveLength(4);
  const ends = count(10_000, (partitionIndex) => newListOffsetsPartition({ partitionIndex, timestamp: -1n }));
  const listed = await send(
    broker,
    listOffsetsApi,
    7,
    newListOffsetsRequest({ topics: names.map((name) => ({ name, partitions: ends })) }),
    4,
  );
  expect(listed!.topics.flatMap((topic) => topic.partitions)).toHaveLength(40_000);
  const topics = names.map((topic) => newFetchTopic({ topic, partitions: count(10_000, (partition) => newFetchPartition({ partition })) }));
  const fetched = await send(broker, fetchApi, 12, newFetchRequest({ topics, minBytes: 1, maxWaitMs: 500 }), 20);
  expect(fetched!.responses).toHaveLength(4);
  expect(await send(broker, offsetFetchApi, 9, fetchOffsets(10_000))).toBeUndefined();
});

take("large members, and their groups described many times", async (broker) => {
  const join = (groupId: string, metadata: Uint8Array) =>
    newJoinGroupRequest({
      groupId,
      sessionTimeoutMs: 300_000,
      rebalanceTimeoutMs: 1_000,
      protocolType: "consumer",
      protocols: [{ name: "range", metadata }],
    });
  let joined = { errorCode: -1, memberId: "", generationId: 0 };
  const isJoined = async () => {
    joined = await broker.admin.request(joinGroupApi, 3, join("classic", new Uint8Array(MEBIBYTE)));
    return joined.errorCode === NONE;
  };
  await askUntil(isJoined, Boolean);
  const { memberId, generationId } = joined;
  const sync = (assignment: Uint8Array) =>
    newSyncGroupRequest({ groupId: "classic", memberId, generationId, assignments: [{ memberId, assignment }] });
  await send(broker, syncGroupApi, 3, sync(new Uint8Array(MEBIBYTE)));
  expect(await send(broker, describeGroupsApi, 5, newDescribeGroupsRequest({ groups: Array(100_000).fill("classic") }))).toBeUndefined();
  await send(broker, syncGroupApi, 3, sync(new Uint8Array(99 * MEBIBYTE)));
  // As a subscription, these bytes have 983,055 topics.
  const subscription = Buffer.alloc(99 * MEBIBYTE, Buffer.from([0, 15]));
  await send(broker, joinGroupApi, 3, join("huge", subscription), 3);
  const subscribedTopicNames = count(20_000, (index) => `topic-${index}`);
  for (let member = 0; member < 30; member++) {
    const fields = { groupId: "new", memberId: `m${member}`, rebalanceTimeoutMs: 60_000, subscribedTopicNames, topicPartitions: [] };
    const heartbeat = newConsumerGroupHeartbeatRequest(fields);
    await askUntil(async () => (await broker.admin.request(consumerGroupHeartbeatApi, 1, heartbeat)).errorCode === NONE, Boolean);
  }
  const describe = newConsumerGroupDescribeRequest({ groupIds: Array(100_000).fill("new") });
  expect(await send(broker, consumerGroupDescribeApi, 1, describe)).toBeUndefined();
});

take("DeleteAcls whose filters each match all ACLs", async (broker) => {
  const acl = { resourceType: 2, principal: "User:u", host: "*", operation: 3, permissionType: 3 };
  await send(broker, createAclsApi, 3, { creations: count(2_000, (index) => newAclCreation({ ...acl, resourceName: `t${index}` })) });
  const any = { resourceTypeFilter: 1, patternTypeFilter: 1, operation: 1, permissionType: 1 };
  const filter = newDeleteAclsFilter({ ...any, resourceNameFilter: null, principalFilter: null, hostFilter: null });
  expect(await send(broker, deleteAclsApi, 3, { filters: Array(10_000).fill(filter) })).toBeUndefined();
  expect((await send(broker, deleteAclsApi, 3, { filters: [filter] }))!.filterResults[0]!.matchingAcls).toHaveLength(2_000);
});

take("Weir's own calls with the largest JSON, and with far more", async (broker) => {
  const fill = (bytes: number, make: (index: number) => string) => count(Math.floor(bytes / (make(0).length + 1)), make).join(",");
  const largestBytes = WORK_BYTES / 32 - 1_000;
  const names = fill(largestBytes / 4, (index) => `"n${index + 100_000}"`);
  const bodies = {
    objects: Buffer.from(`{"x":[${fill(largestBytes, () => "{}")}]}`),
    names: Buffer.from(`{"groups":[${names}],"topics":[${names}],"ids":[${names}],"partitions":[${fill(largestBytes / 4, () => "0")}]}`),
    "far more": Buffer.concat([Buffer.from("["), Buffer.alloc(60 * MEBIBYTE, "{},"), Buffer.from("{}]")]),
  };
  for (const { call } of OWN_SERVICES) {
    for (const [name, data] of Object.entries(bodies)) {
      const request = newDescribeClusterRequest({ unknownTaggedFields: [{ tag: call.tag, data }] });
      await broker.send(`call ${call.tag}: ${name}`, encodeRequest(describeClusterApi, 2, request, 1));
    }
  }
});
