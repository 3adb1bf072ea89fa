// Slow: `npm test` leaves this file to CI.
/** What a client without permissions is told, for every API and version, beside the recorded answers of Apache Kafka 4.4. */
import { describe, expect, test } from "bun:test";
import type { ApiHandler } from "../../../src/api/handler.ts";
import { guardHandlers } from "../../../src/api/permissions.ts";
import { STANDARD_AUTHORIZER } from "../../../src/config/security/authorizer-settings.ts";
import type { ApiDefinition } from "../../../src/protocol/api-definition.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import {
  addPartitionsToTxnApi,
  newAddPartitionsToTxnRequest,
  newAddPartitionsToTxnTopic,
} from "../../../src/protocol/messages/add-partitions-to-txn.ts";
import { consumerGroupHeartbeatApi, newConsumerGroupHeartbeatRequest } from "../../../src/protocol/messages/consumer-group-heartbeat.ts";
import { createAclsApi, newAclCreation, newCreateAclsRequest } from "../../../src/protocol/messages/create-acls.ts";
import { createTopicsApi, newCreatableTopic, newCreateTopicsRequest } from "../../../src/protocol/messages/create-topics.ts";
import { deleteAclsApi, newDeleteAclsFilter, newDeleteAclsRequest } from "../../../src/protocol/messages/delete-acls.ts";
import { deleteTopicsApi, newDeleteTopicState, newDeleteTopicsRequest } from "../../../src/protocol/messages/delete-topics.ts";
import { describeTopicPartitionsApi, newDescribeTopicPartitionsRequest } from "../../../src/protocol/messages/describe-topic-partitions.ts";
import { type FetchRequest, fetchApi, newFetchPartition, newFetchRequest, newFetchTopic } from "../../../src/protocol/messages/fetch.ts";
import { getTelemetrySubscriptionsApi } from "../../../src/protocol/messages/get-telemetry-subscriptions.ts";
import { initProducerIdApi, newInitProducerIdRequest } from "../../../src/protocol/messages/init-producer-id.ts";
import { metadataApi, newMetadataRequest, newMetadataRequestTopic } from "../../../src/protocol/messages/metadata.ts";
import {
  newOffsetCommitRequest,
  newOffsetCommitRequestPartition,
  newOffsetCommitRequestTopic,
  offsetCommitApi,
} from "../../../src/protocol/messages/offset-commit.ts";
import { newPartitionProduceData, newProduceRequest, newTopicProduceData, produceApi } from "../../../src/protocol/messages/produce.ts";
import { pushTelemetryApi } from "../../../src/protocol/messages/push-telemetry.ts";
import { AclResource, ALLOW_ALL, Operation } from "../../../src/security/authorizer.ts";
import { type AclAnswers, type Ask, aclAnswersPath, askEverything, KNOWN_TOPIC } from "../../conformance/kafka/security/acl-requests.ts";
import { ASK_FOR_ALL, REQUESTS } from "../../support/every-request.ts";
import { ApiHarness } from "../support/api-harness.ts";
import { makeBatch } from "../support/record-batches.ts";

const SETTINGS = { "authorizer.class.name": STANDARD_AUTHORIZER, "super.users": "User:admin" };

const EVERY_ACL = {
  resourceTypeFilter: 1,
  resourceNameFilter: null,
  patternTypeFilter: 1,
  principalFilter: null,
  hostFilter: null,
  operation: 1,
  permissionType: 1,
};

function askAs(api: ApiHarness, principal: string): Ask {
  return (definition, version, request) => {
    api.connection.principal = principal;
    return api.callOverWire(definition, version, request);
  };
}

test("every API and version refuses and serves as Apache Kafka 4.4, without an ACL, with an allow and with a deny", async () => {
  const recorded: AclAnswers = await Bun.file(aclAnswersPath).json();
  const api = new ApiHarness(SETTINGS);
  api.metadata.addTopic(KNOWN_TOPIC, 2);
  // The recorded broker received no metrics of clients. Where Kafka does, it takes them from everybody.
  const handlers = [...api.handlers.values()].filter(
    ({ api: { key } }) => key !== getTelemetrySubscriptionsApi.key && key !== pushTelemetryApi.key,
  );
  const served = handlers.map((handler) => ({ key: handler.api.key, ...handler }));
  const answers = await askEverything(served, askAs(api, "User:ANONYMOUS"), askAs(api, "User:admin"));
  const different = Object.keys(answers).filter((row) => !Bun.deepEquals(answers[row], recorded[row]));
  expect(different.map((row) => `${row}: ${answers[row]?.join(", ")}; Kafka: ${recorded[row]?.join(", ")}`)).toEqual([]);
});

/** A broker with two topics, of which User:ANONYMOUS may do `operations` on "open" and nothing on "secret". */
async function start(...operations: (keyof typeof Operation)[]) {
  const api = new ApiHarness(SETTINGS);
  const topics = { open: api.metadata.addTopic("open", 1), secret: api.metadata.addTopic("secret", 1) };
  const ask = askAs(api, "User:ANONYMOUS");
  const asAdmin = askAs(api, "User:admin");
  const allow = (resourceName: string, operation: keyof typeof Operation, resourceType: number = AclResource.TOPIC) => {
    const acl = { resourceType, resourceName, resourcePatternType: 3, principal: "User:ANONYMOUS", host: "*", permissionType: 3 };
    return asAdmin(createAclsApi, 3, newCreateAclsRequest({ creations: [newAclCreation({ ...acl, operation: Operation[operation] })] }));
  };
  for (const operation of operations) await allow("open", operation);
  return { api, topics, ask, asAdmin, allow };
}

describe("no answer names a topic that the client may not describe", () => {
  test("where all topics are asked for", async () => {
    const { ask } = await start("DESCRIBE");
    const all = await ask(metadataApi, 12, newMetadataRequest({ topics: null }));
    expect(all.topics.map(({ name }) => name)).toEqual(["open"]);
    const described = await ask(describeTopicPartitionsApi, 0, newDescribeTopicPartitionsRequest({ responsePartitionLimit: 1 }));
    expect(described).toMatchObject({ topics: [{ name: "open" }], nextCursor: null });
  });

  test("where the id is given", async () => {
    const { ask, topics } = await start();
    const { topicId } = topics.secret;
    const told = await ask(metadataApi, 12, newMetadataRequest({ topics: [newMetadataRequestTopic({ name: null, topicId })] }));
    expect(told.topics).toMatchObject([{ errorCode: 29, name: null, topicId, partitions: [] }]);
    const deleted = await ask(deleteTopicsApi, 6, newDeleteTopicsRequest({ topics: [newDeleteTopicState({ name: null, topicId })] }));
    expect(deleted.responses).toMatchObject([{ errorCode: 29, name: null, topicId }]);
  });

  test("where a new topic collides with it", async () => {
    const { ask, api, allow } = await start();
    api.metadata.addTopic("a_secret");
    await allow("a.secret", "CREATE");
    const topics = [newCreatableTopic({ name: "a.secret", numPartitions: 1, replicationFactor: 1 })];
    const [result] = (await ask(createTopicsApi, 7, newCreateTopicsRequest({ topics }))).topics;
    expect(result).toMatchObject({ errorCode: 17, errorMessage: "Topic 'a.secret' collides with an existing topic" });
  });
});

/** Metadata, OffsetFetch, DescribeLogDirs, ElectLeaders, DescribeTransactions, ConsumerGroupDescribe, ListConfigResources, DescribeTopicPartitions. */
const NAMING_TOPICS = [3, 9, 35, 43, 65, 69, 74, 75];

async function listTelling(api: ApiHarness, ask: Ask, topicId: string): Promise<readonly number[]> {
  const telling = new Set<number>();
  for (const { api: definition, minVersion, maxVersion } of api.handlers.values()) {
    for (let version = minVersion; version <= maxVersion; version++) {
      const requests = [REQUESTS.get(definition.key)?.(version, "?", topicId), ASK_FOR_ALL[definition.key]?.(version)];
      for (const request of requests.filter((one) => one !== undefined)) {
        const answer = await ask(definition as ApiDefinition<unknown, unknown>, version, request);
        // Not the setting delegation.token.secret.key.
        if (/(?<!\.)secret/.test(toText(answer))) telling.add(definition.key);
      }
    }
  }
  return [...telling];
}

for (const permissions of ["no permissions", "all permissions on other topics, and on the group and the transactional id that use it"]) {
  test(`no API or version names a topic to a client with ${permissions}`, async () => {
    const { api, ask, asAdmin, allow, topics } = await start();
    const hasPermissions = permissions !== "no permissions";
    if (hasPermissions) {
      await allow("open", "ALL");
      for (const name of ["g", "c"]) await allow(name, "ALL", AclResource.GROUP);
      await allow("x", "ALL", AclResource.TRANSACTIONAL_ID);
    }
    await api.services.groups.findCoordinator("g");
    await api.services.transactions.findCoordinator("x");
    const offsets = [
      newOffsetCommitRequestTopic({ name: "secret", partitions: [newOffsetCommitRequestPartition({ committedOffset: 1n })] }),
    ];
    await asAdmin(offsetCommitApi, 9, newOffsetCommitRequest({ groupId: "g", topics: offsets }));
    const joining = { memberId: "m", rebalanceTimeoutMs: 60_000, subscribedTopicNames: ["secret"], topicPartitions: [] };
    await asAdmin(consumerGroupHeartbeatApi, 1, newConsumerGroupHeartbeatRequest({ groupId: "c", ...joining }));
    const producer = await asAdmin(initProducerIdApi, 4, newInitProducerIdRequest({ transactionalId: "x", transactionTimeoutMs: 60_000 }));
    const v3AndBelowTopics = [newAddPartitionsToTxnTopic({ name: "secret", partitions: [0] })];
    const { producerId: v3AndBelowProducerId, producerEpoch: v3AndBelowProducerEpoch } = producer;
    const adding = { v3AndBelowTransactionalId: "x", v3AndBelowProducerId, v3AndBelowProducerEpoch, v3AndBelowTopics };
    const added = await asAdmin(addPartitionsToTxnApi, 3, newAddPartitionsToTxnRequest(adding));
    expect(added.resultsByTopicV3AndBelow[0]?.resultsByPartition[0]?.partitionErrorCode).toBe(0);

    expect(await listTelling(api, ask, topics.secret.topicId)).toEqual([]);
    if (!hasPermissions) expect(await listTelling(api, asAdmin, topics.secret.topicId)).toEqual(NAMING_TOPICS);
  });
}

function toText(answer: unknown): string {
  return JSON.stringify(answer, (_name, value) => {
    if (value instanceof Uint8Array) return Buffer.from(value).toString("latin1");
    return typeof value === "bigint" ? `${value}` : value;
  });
}

test("an unknown topic is not created by a client that may not describe or create it", async () => {
  const { ask, api, allow } = await start();
  const request = newMetadataRequest({ topics: [newMetadataRequestTopic({ name: "new" })], allowAutoTopicCreation: true });
  const askOnce = async () => (await ask(metadataApi, 12, request)).topics[0]?.errorCode;
  expect([await askOnce(), api.metadata.topics.has("new")]).toEqual([29, false]);
  await allow("new", "DESCRIBE");
  expect([await askOnce(), api.metadata.topics.has("new")]).toEqual([29, false]);
  await allow("new", "CREATE");
  expect([await askOnce(), api.metadata.topics.has("new")]).toEqual([0, true]);
});

describe("a fetch", () => {
  const fetchOf = (topicId: string, fields: Partial<FetchRequest> = {}) =>
    newFetchRequest({
      sessionEpoch: 0,
      maxBytes: 1000,
      topics: [newFetchTopic({ topicId, partitions: [newFetchPartition({ partitionMaxBytes: 1000 })] })],
      ...fields,
    });

  test("of a session is checked each time; a session that somebody else began is not found, since its answers name topics", async () => {
    const { ask, asAdmin, topics } = await start("READ");
    const { sessionId } = await ask(fetchApi, 13, fetchOf(topics.open.topicId));
    const goOn = newFetchRequest({ sessionId, sessionEpoch: 1, maxBytes: 1000 });
    expect(await asAdmin(fetchApi, 13, goOn)).toMatchObject({ errorCode: ErrorCodes.FETCH_SESSION_ID_NOT_FOUND, responses: [] });
    await asAdmin(deleteAclsApi, 3, newDeleteAclsRequest({ filters: [newDeleteAclsFilter(EVERY_ACL)] }));
    expect((await ask(fetchApi, 13, goOn)).responses[0]?.partitions).toMatchObject([{ errorCode: 29, highWatermark: -1n }]);
  });

  test("of a session is checked also for partitions that have had no news", async () => {
    const { ask, asAdmin, topics } = await start("READ");
    const { sessionId } = await ask(fetchApi, 13, fetchOf(topics.open.topicId));
    const goOn = (sessionEpoch: number) => ask(fetchApi, 13, newFetchRequest({ sessionId, sessionEpoch, maxBytes: 1000 }));
    expect((await goOn(1)).responses).toEqual([]);
    await asAdmin(deleteAclsApi, 3, newDeleteAclsRequest({ filters: [newDeleteAclsFilter(EVERY_ACL)] }));
    expect((await goOn(2)).responses[0]?.partitions).toMatchObject([{ errorCode: 29 }]);
  });

  test("that waits is checked again before it answers", async () => {
    const { ask, asAdmin, api, topics } = await start("READ");
    const waiting = ask(fetchApi, 13, fetchOf(topics.open.topicId, { minBytes: 1, maxWaitMs: 60_000 }));
    while (api.waiters.size === 0) await api.clock.endTurn();
    await asAdmin(deleteAclsApi, 3, newDeleteAclsRequest({ filters: [newDeleteAclsFilter(EVERY_ACL)] }));
    api.connection.principal = "User:ANONYMOUS";
    await api.clock.advance(60_000);
    expect((await waiting).responses[0]?.partitions[0]?.errorCode).toBe(29);
  });

  test("is checked for each of its topics, also when they alternate", async () => {
    const { ask, topics } = await start("READ");
    const parts = [topics.open, topics.secret, topics.open].map(({ topicId }, partition) =>
      newFetchTopic({ topicId, partitions: [newFetchPartition({ partition: partition >> 1, partitionMaxBytes: 1000 })] }),
    );
    const { responses } = await ask(fetchApi, 13, newFetchRequest({ sessionEpoch: -1, maxBytes: 1000, topics: parts }));
    expect(responses.map(({ partitions }) => partitions[0]?.errorCode === 29)).toEqual([false, true, false]);
  });

  test("or a produce of an internal topic needs a permission on the cluster too", async () => {
    const { ask, api, allow } = await start();
    const { topicId } = api.metadata.addTopic("__consumer_offsets");
    await allow("*", "ALL");
    const read = async () => (await ask(fetchApi, 13, fetchOf(topicId, { sessionEpoch: -1 }))).responses[0]?.partitions[0]?.errorCode;
    const write = async () => {
      const partitionData = [newPartitionProduceData({ records: makeBatch() })];
      const request = newProduceRequest({ acks: -1, topicData: [newTopicProduceData({ topicId, partitionData })] });
      return (await ask(produceApi, 13, request)).responses[0]?.partitionResponses[0]?.errorCode;
    };
    expect([await read(), await write()]).toEqual([29, 29]);
    await allow("kafka-cluster", "DESCRIBE", AclResource.CLUSTER);
    expect([await read(), await write()]).toEqual([0, 29]);
    await allow("kafka-cluster", "ALTER", AclResource.CLUSTER);
    // As without an authorizer: only the admin client's id may write there.
    expect(await write()).toBe(17);
  });
});

test("a handler without an entry in the table, or of a newer version than its entry, stops the start", () => {
  const { handlers } = new ApiHarness();
  const [handler] = handlers.values();
  const newer = { ...handler, api: handler!.api, maxVersion: 99 } as ApiHandler;
  const unknown = { ...newer, api: { ...newer.api, key: 999, name: "New" }, maxVersion: 0 } as ApiHandler;
  expect(() => guardHandlers(ALLOW_ALL, [newer])).toThrow("has no entry in the table of permissions");
  expect(() => guardHandlers(ALLOW_ALL, [unknown])).toThrow("New 0 has no entry in the table of permissions");
});

test("a pattern stands for the topics that its member may describe, also beside a member that may describe more", async () => {
  const { ask, asAdmin, api, topics, allow } = await start("DESCRIBE");
  await allow("g", "READ", AclResource.GROUP);
  await api.services.groups.findCoordinator("g");
  const given = new Map<string, Set<string>>();
  const beat = async (who: Ask, memberId: string, memberEpoch: number): Promise<number> => {
    const joining = { rebalanceTimeoutMs: 60_000, subscribedTopicRegex: ".*", topicPartitions: [] };
    const request = newConsumerGroupHeartbeatRequest({ groupId: "g", memberId, memberEpoch, ...(memberEpoch === 0 ? joining : {}) });
    const answer = await who(consumerGroupHeartbeatApi, 1, request);
    expect(answer.errorCode).toBe(0);
    if (answer.assignment !== null) given.set(memberId, new Set(answer.assignment.topicPartitions.map(({ topicId }) => topicId)));
    return answer.memberEpoch;
  };
  let limited = await beat(ask, "limited", 0);
  expect(given.get("limited")).toEqual(new Set([topics.open.topicId]));
  let full = await beat(asAdmin, "full", 0);
  for (let round = 0; round < 4; round++) {
    await api.clock.advance(2_000);
    limited = await beat(ask, "limited", limited);
    full = await beat(asAdmin, "full", full);
  }
  expect(given.get("limited")?.has(topics.secret.topicId)).toBe(false);
  expect(given.get("full")?.has(topics.secret.topicId)).toBe(true);
});
