import { expect, test } from "bun:test";
import { findCause } from "../../../../src/api/applications/error-notes.ts";
import type { ErrorCause } from "../../../../src/protocol/causes/error-causes.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import {
  consumerGroupHeartbeatApi,
  newConsumerGroupHeartbeatRequest,
  newConsumerGroupHeartbeatResponse,
} from "../../../../src/protocol/messages/consumer-group-heartbeat.ts";
import { endTxnApi, newEndTxnRequest, newEndTxnResponse } from "../../../../src/protocol/messages/end-txn.ts";
import {
  fetchApi,
  newFetchableTopicResponse,
  newFetchRequest,
  newFetchResponse,
  newPartitionData,
} from "../../../../src/protocol/messages/fetch.ts";
import {
  findCoordinatorApi,
  newFindCoordinatorRequest,
  newFindCoordinatorResponse,
} from "../../../../src/protocol/messages/find-coordinator.ts";
import {
  incrementalAlterConfigsApi,
  newIncrementalAlterConfigsRequest,
  newIncrementalAlterConfigsResponse,
} from "../../../../src/protocol/messages/incremental-alter-configs.ts";
import {
  initProducerIdApi,
  newInitProducerIdRequest,
  newInitProducerIdResponse,
} from "../../../../src/protocol/messages/init-producer-id.ts";
import {
  metadataApi,
  newMetadataRequest,
  newMetadataResponse,
  newMetadataResponseTopic,
} from "../../../../src/protocol/messages/metadata.ts";
import { AclResource, Operation } from "../../../../src/security/authorizer.ts";
import { type Client, ORDERS, Rig } from "./rig.ts";

const latestError = (rig: Rig) => rig.find("shop").errors[0]!;

test("a topic that a Fetch gives by its id is named, and so is the partition that it lacks", () => {
  const rig = new Rig();
  const partitions = [newPartitionData({ partitionIndex: 7, errorCode: ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION })];
  const response = newFetchResponse({ responses: [newFetchableTopicResponse({ topicId: ORDERS.topicId, partitions })] });
  rig.connect("shop").answer(fetchApi, newFetchRequest(), response);
  expect(rig.find("shop")).toMatchObject({ topics: [], errors: [{ topic: "orders", reason: "orders has no partition 7, only 0 to 2" }] });
});

test("a batch just above the limit gets both sizes in bytes", () => {
  const rig = new Rig();
  rig.applications.topics!.topicRules.get = () => ({ ...rig.rules, maxMessageBytes: 1_048_588 });
  rig.connect("shop").produce({ records: new Uint8Array(1_048_600), codes: [ErrorCodes.MESSAGE_TOO_LARGE] });
  expect(latestError(rig).reason).toBe("a batch of 1048600 bytes is above `max.message.bytes` of orders, 1048588 bytes");
});

test("a batch above the broker's own limit is not blamed on max.message.bytes", () => {
  const rig = new Rig();
  rig.applications.topics!.topicRules.get = () => ({ ...rig.rules, maxMessageBytes: 1000, brokerLimit: "1000, a quarter of the WAL" });
  rig.connect("shop").produce({ records: new Uint8Array(2000), codes: [ErrorCodes.MESSAGE_TOO_LARGE] });
  expect(latestError(rig)).toMatchObject({
    reason: "a batch of 2000 bytes is above 1000, a quarter of the WAL",
    remedy: expect.stringContaining("does not raise this limit"),
  });
});

test("the checker's words about a value are left out also if a link's source sends them, because they may quote it", () => {
  const rig = new Rig();
  const errorMessage = 'Record 0 of the batch is invalid. The value does not match schema 3. "4111" is not a number';
  rig.connect("shop").produce({ codes: [ErrorCodes.INVALID_RECORD], errorMessage });
  expect(latestError(rig).reason).toBe("orders accepts only records with a registered schema. The link's source has rejected one.");
});

test.each<[string, ErrorCause]>([
  ["message='Compacted topic cannot accept message without key in topic partition t-0'", { kind: "key-missing" }],
  [
    "Unable to verify the partition has been added to the transaction. Underlying error: NOT_COORDINATOR",
    { kind: "transaction-unverified", underlying: "NOT_COORDINATOR" },
  ],
])("Kafka's message %p has the cause %j", (errorMessage, cause) => {
  expect(findCause({ errorMessage })).toEqual(cause);
});

test("the message about a rejected setting is left out, because it may repeat the value", () => {
  const rig = new Rig();
  const responses = [{ errorCode: ErrorCodes.INVALID_CONFIG, errorMessage: "hunter2 is invalid", resourceType: 2, resourceName: "orders" }];
  rig
    .connect("shop")
    .answer(incrementalAlterConfigsApi, newIncrementalAlterConfigsRequest(), newIncrementalAlterConfigsResponse({ responses }));
  expect(latestError(rig)).toMatchObject({ topic: "orders", reason: "Configuration is invalid." });
});

test("a denial names its topic although the response does not, and quotes names for the shell", () => {
  const rig = new Rig();
  const client = rig.connect("shop", { principal: "User:CN=a b" });
  client.activity.noteDenial({ operation: Operation.DESCRIBE, type: AclResource.TOPIC, name: "a;b", isOutsideTenant: false });
  const response = newConsumerGroupHeartbeatResponse({ errorCode: ErrorCodes.TOPIC_AUTHORIZATION_FAILED });
  client.answer(consumerGroupHeartbeatApi, newConsumerGroupHeartbeatRequest({ groupId: "billing" }), response);
  expect(latestError(rig)).toMatchObject({ topic: "a;b", group: "billing" });
  expect(latestError(rig).remedy).toContain("--allow-principal 'User:CN=a b' --operation DESCRIBE --topic 'a;b'");
});

test.each([
  ["the same user", { principal: "User:alice" }, 1, "the client other at 10.0.0.1 took it"],
  ["another user, who is not named", { principal: "User:bob" }, 1, "ledger: another user took it"],
  ["no later producer", {}, 0, "this broker has not seen why"],
])("a fenced producer's reason with %s", (_, other, producerEpoch, words) => {
  const rig = new Rig();
  const request = newInitProducerIdRequest({ transactionalId: "ledger" });
  rig.connect("other", other).answer(initProducerIdApi, request, newInitProducerIdResponse({ producerEpoch }));
  const response = newEndTxnResponse({ errorCode: ErrorCodes.PRODUCER_FENCED });
  rig.connect("shop").answer(endTxnApi, newEndTxnRequest({ transactionalId: "ledger", producerEpoch: 0 }), response);
  expect(latestError(rig).reason).toContain(words);
});

test("a topic that Metadata did not know is a problem only until it is created", () => {
  const rig = new Rig();
  const topics = [newMetadataResponseTopic({ name: "counts-repartition", errorCode: ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION })];
  rig.connect("shop").answer(metadataApi, newMetadataRequest(), newMetadataResponse({ topics }));
  expect(latestError(rig)).toMatchObject({ isRoutine: false, reason: "the topic counts-repartition does not exist" });
  rig.applications.topics!.metadata.image.getTopic = (name) => ({ ...ORDERS, name });
  expect(latestError(rig)).toMatchObject({ isRoutine: true, reason: "counts-repartition did not exist yet", remedy: null });
});

const findGroup = (client: Client) => client.answer(findCoordinatorApi, newFindCoordinatorRequest(), newFindCoordinatorResponse());
const deny = (client: Client): Client => {
  client.activity.noteDenial({ operation: Operation.DESCRIBE, type: AclResource.TOPIC, name: "pay", isOutsideTenant: false });
  const topics = [newMetadataResponseTopic({ name: "pay", errorCode: ErrorCodes.TOPIC_AUTHORIZATION_FAILED })];
  return client.answer(metadataApi, newMetadataRequest(), newMetadataResponse({ topics }));
};

test.each<[string, string[], (connect: () => Client) => unknown]>([
  ["a consumer", ["READ"], (connect) => deny(findGroup(connect()))],
  ["a consumer that looks for its group afterwards", ["READ"], (connect) => findGroup(deny(connect()))],
  ["a producer", ["WRITE"], (connect) => deny(connect().produce())],
  ["an unknown client", ["READ", "WRITE"], (connect) => deny(connect())],
  ["a client with a producer's client id", ["READ", "WRITE"], (connect) => [connect().produce(), deny(connect())]],
  ["a client that does both", ["READ", "WRITE"], (connect) => deny(findGroup(connect().produce()))],
])("after a denied Metadata, %s is offered %p", (_, operations, act) => {
  const rig = new Rig();
  act(() => rig.connect("shop"));
  expect(latestError(rig).remedy!.match(/(?<=--operation )\w+/g)).toEqual(operations as RegExpMatchArray);
});
