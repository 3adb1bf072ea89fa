/** What a member's Kafka client sends and sees, beside what is stored. */
import { describe, expect, test } from "bun:test";
import { parseMessage } from "../../../../scripts/protocol/definitions.ts";
import { emitApiFile } from "../../../../scripts/protocol/emit-files.ts";
import { DecodeError } from "../../../../src/protocol/codec-error.ts";
import { ConfigResourceType } from "../../../../src/protocol/config-resource.ts";
import { readAssignment, readSubscription, renameSubscription } from "../../../../src/protocol/consumer-protocol.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import { alterConfigsApi } from "../../../../src/protocol/messages/alter-configs.ts";
import { alterUserScramCredentialsApi } from "../../../../src/protocol/messages/alter-user-scram-credentials.ts";
import { consumerGroupHeartbeatApi, newConsumerGroupHeartbeatRequest } from "../../../../src/protocol/messages/consumer-group-heartbeat.ts";
import { createAclsApi } from "../../../../src/protocol/messages/create-acls.ts";
import { createDelegationTokenApi } from "../../../../src/protocol/messages/create-delegation-token.ts";
import { createTopicsApi, newCreatableTopic, newCreateTopicsRequest } from "../../../../src/protocol/messages/create-topics.ts";
import { deleteAclsApi } from "../../../../src/protocol/messages/delete-acls.ts";
import { describeAclsApi } from "../../../../src/protocol/messages/describe-acls.ts";
import { describeConfigsApi, newDescribeConfigsRequest } from "../../../../src/protocol/messages/describe-configs.ts";
import { describeDelegationTokenApi } from "../../../../src/protocol/messages/describe-delegation-token.ts";
import { describeGroupsApi, newDescribeGroupsRequest } from "../../../../src/protocol/messages/describe-groups.ts";
import {
  type DescribeTopicPartitionsRequest,
  describeTopicPartitionsApi,
} from "../../../../src/protocol/messages/describe-topic-partitions.ts";
import { describeUserScramCredentialsApi } from "../../../../src/protocol/messages/describe-user-scram-credentials.ts";
import { fetchApi, newFetchPartition, newFetchRequest, newFetchTopic, newForgottenTopic } from "../../../../src/protocol/messages/fetch.ts";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../../src/protocol/messages/find-coordinator.ts";
import { incrementalAlterConfigsApi } from "../../../../src/protocol/messages/incremental-alter-configs.ts";
import { initProducerIdApi, newInitProducerIdRequest } from "../../../../src/protocol/messages/init-producer-id.ts";
import { joinGroupApi, newJoinGroupRequest } from "../../../../src/protocol/messages/join-group.ts";
import { listTransactionsApi, newListTransactionsRequest } from "../../../../src/protocol/messages/list-transactions.ts";
import { metadataApi, newMetadataRequest, newMetadataRequestTopic } from "../../../../src/protocol/messages/metadata.ts";
import { newSyncGroupRequest, syncGroupApi } from "../../../../src/protocol/messages/sync-group.ts";
import { Writer } from "../../../../src/protocol/writer.ts";
import { PatternType, Permission } from "../../../../src/security/acl.ts";
import { readAcls } from "../../../../src/security/acl-store.ts";
import { AclResource, Operation } from "../../../../src/security/authorizer.ts";
import type { Ask } from "../../../conformance/kafka/security/acl-requests.ts";
import {
  newConsumerProtocolAssignment,
  writeConsumerProtocolAssignment,
} from "../../protocol/fixtures/messages/consumer-protocol-assignment.ts";
import {
  newConsumerProtocolSubscription,
  writeConsumerProtocolSubscription,
} from "../../protocol/fixtures/messages/consumer-protocol-subscription.ts";
import { settle } from "../../support/manual-clock.ts";
import { OPERATOR, startTenants } from "./tenant-harness.ts";

const { LITERAL, PREFIXED, ANY, MATCH } = PatternType;

async function start(settings: Readonly<Record<string, string>> = {}) {
  const { api, as } = await startTenants({ "group.initial.rebalance.delay.ms": "0", ...settings });
  const client =
    (principal: string, namePrefix: string): Ask =>
    (...words) => {
      api.connection.namePrefix = namePrefix;
      return as(principal)(...words);
    };
  const [shop, bank, root] = [client("User:shop.alice", "shop."), client("User:bank.boss", "bank."), client(OPERATOR, "")];
  const ids = new Map(
    ["orders", "shop.orders", "shop.offers", "bank.orders"].map((name) => [name, api.metadata.addTopic(name, 2).topicId]),
  );
  for (const keyType of [0, 1]) await root(findCoordinatorApi, 4, newFindCoordinatorRequest({ keyType, coordinatorKeys: ["any"] }));
  /** For an answer that waits for a timer. */
  const soon = async <Answer>(answer: Promise<Answer>): Promise<Answer> => {
    await settle();
    await api.clock.advance(1);
    return answer;
  };
  return { api, shop, bank, root, ids, soon };
}

async function create(ask: Ask, name: string, settings: Readonly<Record<string, string>> = {}) {
  const configs = Object.entries(settings).map(([key, value]) => ({ name: key, value }));
  const topics = [newCreatableTopic({ name, numPartitions: -1, replicationFactor: -1, configs })];
  return (await ask(createTopicsApi, 7, newCreateTopicsRequest({ topics, timeoutMs: 1000 }))).topics[0];
}

test("the generator refuses a string that nobody has decided about", () => {
  const emit = (field: { name: string; entityType?: string }) => {
    const shared = { apiKey: 99, validVersions: "0", listeners: ["broker"], fields: [{ type: "string", versions: "0+", ...field }] };
    const request = parseMessage({ ...shared, type: "request", name: "NewRequest" })!;
    return emitApiFile({ request, response: parseMessage({ ...shared, type: "response", name: "NewResponse" })! }, "");
  };
  expect(() => emit({ name: "Queue" })).toThrow("NewRequest.queue may hold a name of a tenant");
  // Both messages are read and written: by a broker, and in the other direction by a link into a tenant.
  const renamings = emit({ name: "Queue", entityType: "topicName" }).match(/to(Stored|Short)Name/g);
  expect(renamings).toEqual(["toStoredName", "toShortName", "toStoredName", "toShortName"]);
});

describe("topics", () => {
  test("the names of internal topics are ordinary names", async () => {
    const { api, shop } = await start();
    for (const name of ["__consumer_offsets", "_schemas", "bank.orders"]) {
      expect(await create(shop, name)).toMatchObject({ name, errorCode: 0 });
      expect(api.metadata.image.getTopic(`shop.${name}`)?.isInternal).toBe(false);
    }
    const { topics } = await shop(metadataApi, 12, newMetadataRequest({ topics: null }));
    expect(topics.map(({ name }) => name).sort()).toEqual(["__consumer_offsets", "_schemas", "bank.orders", "offers", "orders"]);
  });

  test("a name must be valid with its prefix and without it", async () => {
    const { shop, root } = await start();
    expect((await create(shop, "x".repeat(244)))?.errorCode).toBe(0);
    const name = "x".repeat(245);
    const errorMessage = expect.stringContaining(`'shop.${name}' is longer`);
    expect(await create(shop, name)).toMatchObject({ name, errorCode: ErrorCodes.INVALID_TOPIC_EXCEPTION, errorMessage });
    for (const refused of [await create(shop, ".."), await create(root, "shop.")])
      expect(refused?.errorCode).toBe(ErrorCodes.INVALID_TOPIC_EXCEPTION);
    const longest = newFindCoordinatorRequest({ key: "é".repeat(16_383) });
    await expect(shop(findCoordinatorApi, 3, longest)).rejects.toThrow(DecodeError);
  });

  test("an empty or missing name gets no prefix", async () => {
    const { shop, ids } = await start();
    expect(await create(shop, "")).toMatchObject({ name: "", errorCode: ErrorCodes.TOPIC_AUTHORIZATION_FAILED });
    for (const name of ["", null]) {
      const topics = [newMetadataRequestTopic({ name, topicId: ids.get("shop.orders")! })];
      expect((await shop(metadataApi, 12, newMetadataRequest({ topics }))).topics).toMatchObject([{ name: "orders", errorCode: 0 }]);
    }
  });

  test("a cursor leads through the tenant's topics, and ends with them", async () => {
    const { api, shop } = await start();
    api.metadata.addTopic("zoo", 1);
    const pages: string[] = [];
    let cursor: DescribeTopicPartitionsRequest["cursor"] = null;
    do {
      const request: DescribeTopicPartitionsRequest = { topics: [], responsePartitionLimit: 1, cursor };
      const { topics, nextCursor } = await shop(describeTopicPartitionsApi, 0, request);
      pages.push(`${topics[0]?.name} ${topics[0]?.partitions[0]?.partitionIndex}`);
      cursor = nextCursor;
    } while (cursor !== null);
    expect(pages).toEqual(["offers 0", "offers 1", "orders 0", "orders 1"]);
  });

  test("a fetch session names, and forgets, short names", async () => {
    const { shop } = await start();
    const topics = ["orders", "offers"].map((topic) =>
      newFetchTopic({ topic, partitions: [newFetchPartition({ partitionMaxBytes: 1000 })] }),
    );
    const first = await shop(fetchApi, 12, newFetchRequest({ sessionEpoch: 0, topics }));
    expect(first.responses.map(({ topic }) => topic)).toEqual(["orders", "offers"]);
    // A partition with an error is in every answer of the session.
    const missing = topics.map((each) => ({ ...each, partitions: [newFetchPartition({ partition: 9 })] }));
    await shop(fetchApi, 12, newFetchRequest({ sessionId: first.sessionId, sessionEpoch: 1, topics: missing }));
    const forgottenTopicsData = [newForgottenTopic({ topic: "orders", partitions: [9] })];
    const last = await shop(fetchApi, 12, newFetchRequest({ sessionId: first.sessionId, sessionEpoch: 2, forgottenTopicsData }));
    expect(last.responses.map(({ topic }) => topic)).toEqual(["offers"]);
  });

  test.each(["weir.fork.source", "weir.undelete.source"])("%s names a topic of the tenant", async (setting) => {
    const { shop } = await start();
    const errorMessage = expect.stringContaining("topic shop.bank.orders");
    expect(await create(shop, "copy", { [setting]: "bank.orders" })).toMatchObject({ errorCode: 3, errorMessage });
  });
});

test.each([
  [ConfigResourceType.TOPIC, "retention.ms"],
  [ConfigResourceType.GROUP, "consumer.session.timeout.ms"],
])("settings of resource type %d are the tenant's own", async (resourceType, name) => {
  const { shop, root } = await start();
  const resource = { resourceType, resourceName: "orders" };
  const read = async (ask: Ask, resourceName: string) => {
    const resources = [{ resourceType, resourceName, configurationKeys: [name] }];
    const [result] = (await ask(describeConfigsApi, 4, newDescribeConfigsRequest({ resources }))).results;
    return [result?.resourceName, result?.configs[0]?.value];
  };
  const before = await read(root, "orders");
  for (const [api, value] of [
    [alterConfigsApi, "50000"],
    [incrementalAlterConfigsApi, "55000"],
  ] as const) {
    const request = { validateOnly: false, resources: [{ ...resource, configs: [{ name, value, configOperation: 0 }] }] };
    const { responses } = await shop(api as typeof incrementalAlterConfigsApi, 1, request);
    expect(responses).toMatchObject([{ ...resource, errorCode: 0 }]);
    expect([await read(shop, "orders"), await read(root, "shop.orders")]).toEqual([
      ["orders", value],
      ["shop.orders", value],
    ]);
  }
  expect(await read(root, "orders")).toEqual(before);
});

describe("rights", () => {
  const acl = (resourceType: number, resourceName: string, resourcePatternType: number, principal = "User:bob") => ({
    ...{ resourceType, resourceName, resourcePatternType, principal },
    ...{ host: "*", operation: Operation.ALL, permissionType: Permission.ALLOW },
  });
  const creations = [
    acl(AclResource.TOPIC, "*", LITERAL),
    acl(AclResource.TOPIC, "ord", PREFIXED),
    acl(AclResource.GROUP, "billing", LITERAL, "Group:readers"),
    acl(AclResource.USER, "User:app", LITERAL),
  ];
  const filter = (resourceNameFilter: string | null, patternTypeFilter: number, principalFilter: string | null = null) => ({
    ...{ resourceNameFilter, patternTypeFilter, principalFilter },
    ...{ resourceTypeFilter: 1, hostFilter: null, operation: 1, permissionType: 1 },
  });

  test("ACLs are stored with the prefix, and filters find what they find on an empty cluster", async () => {
    const [inside, empty] = [await start(), await start()];
    await inside.bank(createAclsApi, 3, { creations });
    for (const ask of [inside.shop, empty.root]) await ask(createAclsApi, 3, { creations });
    const stored = [...readAcls(inside.api.metadata.image)].map((each) => `${each.principal} ${each.resourceName} ${each.patternType}`);
    expect(stored.filter((line) => line.includes("shop.")).sort()).toEqual([
      `Group:shop.readers shop.billing ${LITERAL}`,
      `User:shop.bob User:shop.app ${LITERAL}`,
      `User:shop.bob shop. ${PREFIXED}`,
      `User:shop.bob shop.ord ${PREFIXED}`,
    ]);
    const filters = [null, "*", "ord", "orders", "billing", ""].flatMap((name) =>
      [ANY, MATCH, LITERAL, PREFIXED].flatMap((type) => [null, "User:bob", "User:*"].map((principal) => filter(name, type, principal))),
    );
    for (const each of [...filters, { ...filter("User:app", LITERAL), resourceTypeFilter: AclResource.USER }])
      expect(await inside.shop(describeAclsApi, 3, each), JSON.stringify(each)).toEqual(await empty.root(describeAclsApi, 3, each));
    for (const each of [filter(null, PREFIXED), filter("*", LITERAL, "User:bob"), filter(null, ANY)])
      expect(await inside.shop(deleteAclsApi, 3, { filters: [each] })).toEqual(await empty.root(deleteAclsApi, 3, { filters: [each] }));
    expect([...readAcls(inside.api.metadata.image)]).toHaveLength(creations.length);
  });

  test("all users and the cluster are refused, not renamed", async () => {
    const { shop } = await start();
    const refused = [acl(AclResource.TOPIC, "orders", LITERAL, "User:*"), acl(AclResource.CLUSTER, "kafka-cluster", LITERAL)];
    const { results } = await shop(createAclsApi, 3, { creations: refused });
    expect(results.map(({ errorCode }) => errorCode)).toEqual(refused.map(() => ErrorCodes.CLUSTER_AUTHORIZATION_FAILED));
  });

  test("users, and the owners and renewers of tokens", async () => {
    const { api, shop } = await start({ "delegation.token.secret.key": "secret" });
    const upsertions = [{ name: "bob", mechanism: 1, iterations: 4096, salt: new Uint8Array(8), saltedPassword: new Uint8Array(32) }];
    await shop(alterUserScramCredentialsApi, 0, { upsertions, deletions: [] });
    expect(api.services.credentials.users()).toEqual(["shop.bob"]);
    expect((await shop(describeUserScramCredentialsApi, 0, { users: null })).results).toMatchObject([{ user: "bob" }]);

    Object.assign(api.connection, { login: { isByToken: false } });
    const user = (principalName: string) => ({ principalType: "User", principalName });
    const request = { ownerPrincipalType: "User", ownerPrincipalName: "bob", renewers: [user("app")], maxLifetimeMs: -1n };
    const short = { ...user("bob"), tokenRequesterPrincipalName: "alice" };
    expect(await shop(createDelegationTokenApi, 3, request)).toMatchObject({ ...short, errorCode: 0 });
    expect([...api.services.tokens.list()]).toMatchObject([[expect.any(String), { owner: "User:shop.bob", renewers: ["User:shop.app"] }]]);
    const { tokens } = await shop(describeDelegationTokenApi, 3, { owners: [user("bob")] });
    expect(tokens).toMatchObject([{ ...short, renewers: [user("app")] }]);
  });
});

describe("groups", () => {
  const userData = Buffer.from("orders");
  function encode(version: number, write: (writer: Writer) => void): Buffer<ArrayBuffer> {
    const writer = new Writer();
    writer.writeInt16(version);
    write(writer);
    return Buffer.from(writer.toBytes());
  }
  const subscription = (topic: string, version = 3, owned = [0], data: Uint8Array | null = userData) => {
    const fields = { topics: [topic], userData: data, ownedPartitions: [{ topic, partitions: owned }], rackId: "b" };
    return encode(version, (writer) =>
      writeConsumerProtocolSubscription(writer, newConsumerProtocolSubscription(fields), Math.min(version, 3)),
    );
  };
  const assignment = (topic: string, data: Uint8Array | null = userData) => {
    const fields = { assignedPartitions: [{ topic, partitions: [0, 1] }], userData: data };
    return encode(1, (writer) => writeConsumerProtocolAssignment(writer, newConsumerProtocolAssignment(fields), 1));
  };
  const heartbeat = (fields: Parameters<typeof newConsumerGroupHeartbeatRequest>[0]) =>
    newConsumerGroupHeartbeatRequest({ groupId: "g", memberId: "new", rebalanceTimeoutMs: 20_000, topicPartitions: [], ...fields });

  async function joinAndSync({ shop, soon }: Awaited<ReturnType<typeof start>>, protocolType: string, metadata: Buffer, given: Buffer) {
    const fields = { groupId: "g", protocolType, sessionTimeoutMs: 10_000, rebalanceTimeoutMs: 20_000 };
    const joined = await soon(shop(joinGroupApi, 3, newJoinGroupRequest({ ...fields, protocols: [{ name: "range", metadata }] })));
    const { memberId, generationId } = joined;
    const sync = newSyncGroupRequest({ groupId: "g", memberId, generationId, assignments: [{ memberId, assignment: given }] });
    return { metadata: joined.members[0]?.metadata, assignment: (await shop(syncGroupApi, 3, sync)).assignment };
  }

  test.each([
    ["consumer", "shop.orders"],
    ["connect", "orders"],
  ])("a classic group of the type %s stores %s", async (protocolType, stored) => {
    const world = await start();
    const [metadata, given] = [subscription("orders"), assignment("orders")];
    expect(await joinAndSync(world, protocolType, metadata, given)).toEqual({ metadata, assignment: given });
    const describeAs = async (ask: Ask, groupId: string) =>
      (await ask(describeGroupsApi, 5, newDescribeGroupsRequest({ groups: [groupId] }))).groups[0]?.members;
    expect(await describeAs(world.shop, "g")).toMatchObject([{ memberMetadata: metadata, memberAssignment: given }]);
    const storedBytes = { memberMetadata: subscription(stored), memberAssignment: assignment(stored) };
    expect(await describeAs(world.root, "shop.g")).toMatchObject([storedBytes]);
  });

  test("a subscription keeps all other bytes, also of later versions and where it is cut short", () => {
    const rename = (bytes: Uint8Array) => Buffer.from(renameSubscription(bytes, (topic) => `shop.${topic}`));
    const more = Buffer.from("more");
    for (const version of [0, 1, 2, 3, 9]) {
      const [short, stored] = ["orders", "shop.orders"].map((topic) => Buffer.concat([subscription(topic, version), more]));
      expect(rename(short!)).toEqual(stored!);
    }
    const whole = subscription("orders");
    for (let length = 0; length < whole.length; length++) {
      const part = whole.subarray(0, length);
      expect(Buffer.from(renameSubscription(rename(part), (topic) => topic.slice("shop.".length)))).toEqual(part);
    }
    const withoutOwned = subscription("orders", 0).fill(1, 1, 2);
    expect(rename(withoutOwned)).toEqual(subscription("shop.orders", 0).fill(1, 1, 2));
    expect(readSubscription(rename(whole))?.owned).toEqual(new Map([["shop.orders", [0]]]));
  });

  test("a member of the consumer protocol gets no partition that a classic member still has", async () => {
    const world = await start();
    const synced = await joinAndSync(world, "consumer", subscription("orders", 3, [], null), assignment("orders", null));
    expect(readAssignment(synced.assignment)?.partitions).toEqual(new Map([["orders", [0, 1]]]));
    const joined = await world.shop(consumerGroupHeartbeatApi, 1, heartbeat({ subscribedTopicNames: ["orders"] }));
    expect(joined).toMatchObject({ errorCode: 0, assignment: { topicPartitions: [] } });
  });

  test("a pattern matches the short names of the group's tenant", async () => {
    const { shop, bank, root, ids } = await start();
    const match = async (ask: Ask, groupId: string, subscribedTopicRegex: string) => {
      const answer = await ask(consumerGroupHeartbeatApi, 1, heartbeat({ groupId, subscribedTopicRegex }));
      const assigned = answer.assignment?.topicPartitions.map(({ topicId }) => topicId);
      return [...ids].flatMap(([name, id]) => (assigned?.includes(id) === true ? [name] : []));
    };
    expect(await match(shop, "a", "^o.*")).toEqual(["shop.orders", "shop.offers"]);
    expect(await match(bank, "a", "^o.*")).toEqual(["bank.orders"]);
    expect(await match(root, "a", "^o.*")).toEqual(["orders"]);
    expect(await match(root, "bank.b", ".*")).toEqual(["bank.orders"]);
    expect(await match(shop, "b", "shop.*")).toEqual([]);
  });
});

test("coordinators are found, and transactions listed, by short names", async () => {
  const { shop, bank, root } = await start();
  const found = await shop(findCoordinatorApi, 4, newFindCoordinatorRequest({ keyType: 1, coordinatorKeys: ["pay"] }));
  expect(found.coordinators).toMatchObject([{ key: "pay", errorCode: 0 }]);
  for (const ask of [shop, bank, root])
    await ask(initProducerIdApi, 4, newInitProducerIdRequest({ transactionalId: "pay", transactionTimeoutMs: 1000 }));
  const list = async (ask: Ask, transactionalIdPattern: string) => {
    const { transactionStates } = await ask(listTransactionsApi, 2, newListTransactionsRequest({ transactionalIdPattern }));
    return transactionStates.map(({ transactionalId }) => transactionalId);
  };
  expect([await list(shop, "^pay"), await list(shop, "shop.*"), await list(root, "shop.*")]).toEqual([["pay"], [], ["shop.pay"]]);
});
