/** Ways out of a tenant that ACLs do not close in Kafka. */
import { describe, expect, test } from "bun:test";
import { writeAssignment } from "../../../../src/group/consumer/embedded-protocol.ts";
import { readAssignment, readSubscription } from "../../../../src/protocol/consumer-protocol.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import { alterConfigsApi } from "../../../../src/protocol/messages/alter-configs.ts";
import { createDelegationTokenApi, newCreateDelegationTokenRequest } from "../../../../src/protocol/messages/create-delegation-token.ts";
import { createPartitionsApi, newCreatePartitionsRequest } from "../../../../src/protocol/messages/create-partitions.ts";
import {
  type CreatableTopic,
  createTopicsApi,
  newCreatableTopic,
  newCreateTopicsRequest,
} from "../../../../src/protocol/messages/create-topics.ts";
import { deleteTopicsApi, newDeleteTopicsRequest } from "../../../../src/protocol/messages/delete-topics.ts";
import { describeDelegationTokenApi } from "../../../../src/protocol/messages/describe-delegation-token.ts";
import { describeGroupsApi } from "../../../../src/protocol/messages/describe-groups.ts";
import { getTelemetrySubscriptionsApi } from "../../../../src/protocol/messages/get-telemetry-subscriptions.ts";
import { incrementalAlterConfigsApi } from "../../../../src/protocol/messages/incremental-alter-configs.ts";
import { joinGroupApi, newJoinGroupRequest } from "../../../../src/protocol/messages/join-group.ts";
import { newPushTelemetryRequest, pushTelemetryApi } from "../../../../src/protocol/messages/push-telemetry.ts";
import {
  newStreamsGroupHeartbeatRequest,
  newSubtopology,
  streamsGroupHeartbeatApi,
} from "../../../../src/protocol/messages/streams-group-heartbeat.ts";
import { newSyncGroupRequest, syncGroupApi } from "../../../../src/protocol/messages/sync-group.ts";
import {
  newTxnOffsetCommitRequest,
  newTxnOffsetCommitRequestPartition,
  newTxnOffsetCommitRequestTopic,
  txnOffsetCommitApi,
} from "../../../../src/protocol/messages/txn-offset-commit.ts";
import { ZERO_UUID } from "../../../../src/protocol/reader.ts";
import { Writer } from "../../../../src/protocol/writer.ts";
import type { Ask } from "../../../conformance/kafka/security/acl-requests.ts";
import { settle } from "../../support/manual-clock.ts";
import { OPERATOR, startTenants } from "./tenant-harness.ts";
import { startTwin } from "./twin-brokers.ts";

const ALICE = "User:shop.alice";
const { POLICY_VIOLATION, TOPIC_AUTHORIZATION_FAILED } = ErrorCodes;

async function create(ask: Ask, name: string, fields: Partial<CreatableTopic> = {}): Promise<number | undefined> {
  const topics = [newCreatableTopic({ name, numPartitions: -1, replicationFactor: -1, ...fields })];
  return (await ask(createTopicsApi, 7, newCreateTopicsRequest({ topics }))).topics[0]?.errorCode;
}

test("an administrator cannot delete a foreign topic by its id, even as a super user", async () => {
  const { api, as } = await startTenants({ "super.users": ALICE });
  const topics = ["bank.loans", "shop.orders"].map((name) => ({ name: null, topicId: api.metadata.addTopic(name).topicId }));
  const { responses } = await as(ALICE)(deleteTopicsApi, 6, newDeleteTopicsRequest({ topics }));
  expect(responses).toMatchObject([
    { errorCode: TOPIC_AUTHORIZATION_FAILED, name: null },
    { errorCode: 0, name: "shop.orders" },
  ]);
  expect([...api.metadata.topics.keys()]).toEqual(["bank.loans"]);
});

test("names collide only with those of the same owner", async () => {
  const { as } = await startTenants();
  expect([await create(as(OPERATOR), "shop_a_b"), await create(as(ALICE), "shop.a_b"), await create(as(ALICE), "shop.c")]).toEqual([
    0, 0, 0,
  ]);
  expect([await create(as(ALICE), "shop.a.b"), await create(as(OPERATOR), "shop_a.b"), await create(as(OPERATOR), "shop_c")]).toEqual([
    17, 17, 0,
  ]);
});

describe("only an operator places a tenant's partitions", () => {
  test.each([
    ["weir.zone", "a"],
    ["weir.zone.parcels", "true"],
    ["weir.balance", "false"],
  ])("with %s", async (name, value) => {
    const { api, as } = await startTenants();
    const resource = { resourceType: 2, resourceName: "shop.orders" };
    const set = async (ask: Ask, config: { name: string; value: string }) => {
      const resources = [{ ...resource, configs: [{ ...config, configOperation: 0 }] }];
      return (await ask(incrementalAlterConfigsApi, 1, { resources, validateOnly: false })).responses[0]?.errorCode;
    };
    for (const admin of [ALICE, "User:olga"])
      expect(await create(as(admin), "shop.orders", { configs: [{ name, value }] })).toBe(POLICY_VIOLATION);
    await create(as(ALICE), "shop.orders");
    expect([await set(as(ALICE), { name, value }), await set(as(OPERATOR), { name, value })]).toEqual([POLICY_VIOLATION, 0]);
    expect(await set(as(ALICE), { name: "retention.ms", value: "1000" })).toBe(0);
    const emptied = await as(ALICE)(alterConfigsApi, 2, { resources: [{ ...resource, configs: [] }], validateOnly: false });
    expect(emptied.responses[0]?.errorCode).toBe(POLICY_VIOLATION);
    expect(api.metadata.topics.get("shop.orders")?.configs.get(name)).toBe(value);
  });

  test("with assignments", async () => {
    const { as } = await startTenants();
    const assigned = { assignments: [{ partitionIndex: 0, brokerIds: [1] }] };
    expect([await create(as(ALICE), "shop.a", assigned), await create(as(OPERATOR), "shop.a", assigned)]).toEqual([POLICY_VIOLATION, 0]);
    const grow = async (assignments: { brokerIds: number[] }[] | null) =>
      (await as(ALICE)(createPartitionsApi, 3, newCreatePartitionsRequest({ topics: [{ name: "shop.a", count: 2, assignments }] })))
        .results[0]?.errorCode;
    expect([await grow([{ brokerIds: [1] }]), await grow(null)]).toEqual([POLICY_VIOLATION, 0]);
  });

  test("with the topology of a streams group", async () => {
    const { api, as } = await startTwin("lonely", {});
    const changelog = { name: "shop.log", partitions: 0, replicationFactor: 0, topicConfigs: [{ key: "weir.balance", value: "false" }] };
    const subtopologies = [newSubtopology({ subtopologyId: "0", sourceTopics: ["shop.orders"], stateChangelogTopics: [changelog] })];
    const joining = { memberId: "m", rebalanceTimeoutMs: 1000, processId: "p", activeTasks: [], standbyTasks: [], warmupTasks: [] };
    const request = newStreamsGroupHeartbeatRequest({ groupId: "shop.app", topology: { epoch: 0, subtopologies }, ...joining });
    const { status } = await as(ALICE)(streamsGroupHeartbeatApi, 0, request);
    expect(JSON.stringify(status)).toContain("To change weir.balance in a tenant needs ALTER_CONFIGS on the cluster");
    expect(api.metadata.topics.has("shop.log")).toBe(false);
  });
});

test("the bytes of a classic member cannot name a foreign topic", async () => {
  const { as } = await startTwin("crowded", {});
  const join = async (topic: string) => {
    const writer = new Writer();
    writer.writeInt16(0);
    writer.writeInt32(1);
    writer.writeString(topic, "topic");
    writer.writeInt32(-1);
    const protocols = [{ name: "range", metadata: writer.toBytes() }];
    const timeouts = { sessionTimeoutMs: 30_000, rebalanceTimeoutMs: 30_000 };
    return (await as(ALICE)(joinGroupApi, 3, newJoinGroupRequest({ groupId: "shop.c", protocolType: "consumer", protocols, ...timeouts })))
      .errorCode;
  };
  const sync = async (topic: string) => {
    const assignments = [{ memberId: "m", assignment: writeAssignment(new Map([[topic, [0]]]), 0, String) }];
    return (await as(ALICE)(syncGroupApi, 3, newSyncGroupRequest({ groupId: "shop.g", memberId: "m", assignments }))).errorCode;
  };
  expect([await join("bank.orders"), await join("shop.orders")]).toEqual([TOPIC_AUTHORIZATION_FAILED, 0]);
  expect([await sync("bank.orders"), await sync("shop.orders")]).toEqual([TOPIC_AUTHORIZATION_FAILED, ErrorCodes.UNKNOWN_MEMBER_ID]);
});

test("a member does not see the foreign topics of an ordinary user in its classic group", async () => {
  const { api, as } = await startTwin("crowded", { "group.initial.rebalance.delay.ms": "0" });
  const [groupId, both] = ["shop.mixed", ["bank.orders", "shop.orders"]];
  const join = (user: string, topics: readonly string[], memberId = "") => {
    const writer = new Writer();
    writer.writeInt16(0);
    writer.writeInt32(topics.length);
    for (const topic of topics) writer.writeString(topic, "topic");
    // The user data of a sticky assignor has names too.
    writer.writeInt32(topics.join().length);
    writer.writeRaw(Buffer.from(topics.join()));
    const protocols = [{ name: "range", metadata: writer.toBytes() }];
    const timeouts = { sessionTimeoutMs: 30_000, rebalanceTimeoutMs: 30_000 };
    return as(user)(joinGroupApi, 3, newJoinGroupRequest({ groupId, memberId, protocolType: "consumer", protocols, ...timeouts }));
  };
  const first = join(ALICE, ["shop.orders"]);
  await settle();
  await api.clock.advance(1);
  const { memberId } = await first;
  const joining = join(OPERATOR, both);
  await settle();
  const describe = async (user: string) =>
    (await as(user)(describeGroupsApi, 5, { groups: [groupId], includeAuthorizedOperations: false })).groups[0]!.members;
  expect(await describe(OPERATOR)).toHaveLength(2);
  const [{ members, generationId }, outsider] = await Promise.all([join(ALICE, ["shop.orders"], memberId), joining]);
  expect(members.map(({ metadata }) => readSubscription(metadata)?.topics)).toEqual([["shop.orders"], ["shop.orders"]]);

  // Some assignors give each topic of the group to any member.
  const assignment = writeAssignment(new Map(both.map((topic) => [topic, [0]])), 0, String);
  const assignments = [memberId, outsider.memberId].map((memberId) => ({ memberId, assignment }));
  await as(OPERATOR)(syncGroupApi, 3, newSyncGroupRequest({ groupId, generationId, memberId, assignments }));
  const synced = await as(ALICE)(syncGroupApi, 3, newSyncGroupRequest({ groupId, generationId, memberId }));
  expect(readAssignment(synced.assignment)?.partitions).toEqual(new Map([["shop.orders", [0]]]));

  const readBytes = async (user: string) =>
    Buffer.concat((await describe(user)).flatMap((each) => [each.memberMetadata, each.memberAssignment])).toString();
  expect(await readBytes(OPERATOR)).toContain("bank");
  expect(await readBytes(ALICE)).toContain("shop.orders");
  expect(await readBytes(ALICE)).not.toContain("bank");
});

test("a member with an older topology learns nothing of an ordinary user's topology with foreign topics", async () => {
  const { as } = await startTwin("lonely", {});
  const join = (user: string, groupId: string, topic: string, epoch: number) => {
    const topology = { epoch, subtopologies: [newSubtopology({ subtopologyId: "0", sourceTopics: [topic] })] };
    const joining = { memberId: user, rebalanceTimeoutMs: 1000, processId: user, activeTasks: [], standbyTasks: [], warmupTasks: [] };
    return as(user)(streamsGroupHeartbeatApi, 0, newStreamsGroupHeartbeatRequest({ groupId, topology, ...joining }));
  };
  expect(JSON.stringify((await join(OPERATOR, "shop.mixed", "bank.plans", 1)).status)).toContain("bank.plans");
  expect(await join(ALICE, "shop.mixed", "shop.orders", 0)).toMatchObject({ errorCode: TOPIC_AUTHORIZATION_FAILED, status: [] });
  await join(OPERATOR, "shop.own", "shop.plans", 1);
  expect(JSON.stringify((await join(ALICE, "shop.own", "shop.orders", 0)).status)).toContain("shop.plans");
});

test("the stored name of a dead-letter topic is refused, because it would get the prefix twice", async () => {
  const { as } = await startTenants();
  const set = async (user: string, resourceName: string, value: string) => {
    const configs = [{ name: "errors.deadletterqueue.topic.name", configOperation: 0, value }];
    const request = { resources: [{ resourceType: 32, resourceName, configs }], validateOnly: false };
    return (await as(user)(incrementalAlterConfigsApi, 1, request)).responses[0]?.errorCode;
  };
  expect(await set(ALICE, "shop.workers", "shop.dlq.jobs")).toBe(ErrorCodes.INVALID_CONFIG);
  expect([await set(ALICE, "shop.workers", "dlq.jobs"), await set(OPERATOR, "plain.workers", "plain.dlq")]).toEqual([0, 0]);
});

test.each(["true", "false"])(
  "a guessed producer id neither joins nor fences a foreign transaction, with verification %s",
  async (isVerified) => {
    const { as, shop, others } = await startTwin("crowded", { "transaction.partition.verification.enable": isVerified });
    const commit = async (ask: Ask, prefix: string, producerId: bigint, producerEpoch: number) => {
      const topics = [newTxnOffsetCommitRequestTopic({ name: `${prefix}orders`, partitions: [newTxnOffsetCommitRequestPartition()] })];
      const request = newTxnOffsetCommitRequest({
        transactionalId: `${prefix}x`,
        groupId: `${prefix}g`,
        producerId,
        producerEpoch,
        topics,
      });
      return (await ask(txnOffsetCommitApi, 3, request)).topics[0]?.partitions[0]?.errorCode;
    };
    const { producerId } = others[0]!;
    expect(await commit(as("User:bank.boss"), "bank.", producerId, 0)).toBe(0);
    for (const epoch of [0, 9]) expect(await commit(as(ALICE), "shop.", producerId, epoch)).toBe(ErrorCodes.INVALID_PRODUCER_ID_MAPPING);
    expect([await commit(as(ALICE), "shop.", shop.producerId, 0), await commit(as("User:bank.boss"), "bank.", producerId, 0)]).toEqual([
      0, 0,
    ]);
  },
);

test("a member sees and names only members in delegation tokens, also as a renewer of others", async () => {
  const { as } = await startTwin("crowded", {});
  const { tokens } = await as("User:shop.bob")(describeDelegationTokenApi, 3, { owners: null });
  const renewers = ["shop.alice", "shop.bob"].map((principalName) => ({ principalName }));
  expect(tokens).toMatchObject([{ principalName: "shop.app", tokenRequesterPrincipalName: "", renewers }]);
  const createFor = async (principalName: string) =>
    (
      await as(ALICE)(
        createDelegationTokenApi,
        3,
        newCreateDelegationTokenRequest({ ownerPrincipalName: null, renewers: [{ principalType: "User", principalName }] }),
      )
    ).errorCode;
  expect([await createFor("carol"), await createFor("shop.bob")]).toEqual([ErrorCodes.DELEGATION_TOKEN_AUTHORIZATION_FAILED, 0]);
});

test("a member cannot end the metrics of another user's client", async () => {
  const { as } = await startTenants();
  const { clientInstanceId, subscriptionId } = await as("User:bank.boss")(getTelemetrySubscriptionsApi, 0, { clientInstanceId: ZERO_UUID });
  const push = (ask: Ask, terminating: boolean) =>
    ask(pushTelemetryApi, 0, newPushTelemetryRequest({ clientInstanceId, subscriptionId, terminating }));
  await push(as(ALICE), true);
  expect((await push(as("User:bank.boss"), false)).errorCode).toBe(0);
});
