// Slow: `npm test` leaves this file to CI.
/** Settings that Kafka accepts and describes, and the broker's own limit for a batch. */
import { expect, test } from "bun:test";
import { describeBrokerConfigs } from "../../../src/api/config-answers.ts";
import { deriveSizeLimits } from "../../../src/config/limits.ts";
import { findTopicConfigError } from "../../../src/config/topic-settings.ts";
import { getMaxJsonBytes } from "../../../src/console/api/records/json-size.ts";
import type { UserScope } from "../../../src/console/api/scope.ts";
import { ConfigResourceType } from "../../../src/protocol/config-resource.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { alterConfigsApi, newAlterConfigsRequest } from "../../../src/protocol/messages/alter-configs.ts";
import { createTopicsApi, newCreatableTopic, newCreateTopicsRequest } from "../../../src/protocol/messages/create-topics.ts";
import { newProduceRequest, newTopicProduceData, produceApi } from "../../../src/protocol/messages/produce.ts";
import { ApiHarness } from "../support/api-harness.ts";
import { makeBatch } from "../support/record-batches.ts";

const { TOPIC, BROKER } = ConfigResourceType;
const HIGHEST = "2147483647";
const LIMIT = "12288, the largest record batch that this broker can store (a quarter of the WAL)";

async function createWithSmallWal(value: string, settings: Record<string, string> = {}): Promise<ApiHarness> {
  const api = new ApiHarness(settings);
  const sizeLimits = deriveSizeLimits({ ringCapacityBytes: 1 << 20, walCapacityBytes: 1 << 16, maxFrameBytes: 1 << 20 });
  Object.assign(api.services.config, { sizeLimits });
  const topics = [
    newCreatableTopic({ name: "t", numPartitions: 1, replicationFactor: 1, configs: [{ name: "max.message.bytes", value }] }),
  ];
  const created = await api.callOverWire(createTopicsApi, 7, newCreateTopicsRequest({ topics, timeoutMs: 1000 }));
  expect(created.topics[0]?.errorCode).toBe(ErrorCodes.NONE);
  return api;
}

async function produce(api: ApiHarness, sizeBytes: number) {
  const records = makeBatch({ records: [{ value: "x".repeat(sizeBytes) }] });
  const topicData = [newTopicProduceData({ name: "t", partitionData: [{ index: 0, records }] })];
  const response = await api.call(produceApi, 9, newProduceRequest({ acks: -1, timeoutMs: 1000, topicData }));
  return response!.responses[0]!.partitionResponses[0]!;
}

test("the highest max.message.bytes is accepted with a warning, and a batch that is too large is told the real limit", async () => {
  const api = await createWithSmallWal(HIGHEST);
  expect(api.logger.events).toContainEqual(expect.objectContaining({ message: `max.message.bytes=${HIGHEST} is above ${LIMIT}` }));
  expect((await produce(api, 12_000)).errorCode).toBe(ErrorCodes.NONE);
  expect(await produce(api, 13_000)).toMatchObject({
    errorCode: ErrorCodes.MESSAGE_TOO_LARGE,
    errorMessage: expect.stringContaining(LIMIT),
  });
});

test("a batch above the topic's own limit gets no message, as in Kafka", async () => {
  const api = await createWithSmallWal("1000");
  expect(await produce(api, 2_000)).toMatchObject({ errorCode: ErrorCodes.MESSAGE_TOO_LARGE, errorMessage: null });
});

test.each([
  [TOPIC, "t", "max.message.bytes"],
  [BROKER, "", "message.max.bytes"],
  [BROKER, "1", "message.max.bytes"],
])("resource %d %p can be altered to the highest %s", async (resourceType, resourceName, name) => {
  const api = await createWithSmallWal("1000");
  const resources = [{ resourceType, resourceName, configs: [{ name, value: HIGHEST }] }];
  const { responses } = await api.callOverWire(alterConfigsApi, 2, newAlterConfigsRequest({ resources }));
  expect(responses[0]?.errorCode).toBe(ErrorCodes.NONE);
});

test("a generous setting does not let the HTTP API parse more than can be stored", async () => {
  const api = await createWithSmallWal(HIGHEST, { "message.max.bytes": HIGHEST });
  const scope = { services: api.services, user: api.connection } as unknown as UserScope;
  expect(getMaxJsonBytes(scope, "t", false)).toBeLessThan(2 * 1024 ** 2);
});

test("broker.id and node.id both describe the id in force", () => {
  const config = { ...new ApiHarness().services.config, nodeId: 7 };
  const ids = describeBrokerConfigs(config, new Map()).filter(({ name }) => name === "broker.id" || name === "node.id");
  expect(ids).toMatchObject(["broker.id", "node.id"].map((name) => ({ name, value: "7", source: 4 })));
});

test("a list of throttled replicas may end with a comma", () => {
  const { config } = new ApiHarness().services;
  const isValid = (value: string) =>
    findTopicConfigError(config, new Map([["leader.replication.throttled.replicas", value]])) === undefined;
  expect(["0:1,1:2,", "0:1,x", ",0:1"].map(isValid)).toEqual([true, false, false]);
});
