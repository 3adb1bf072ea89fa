/** The Kafka requests and Weir's own calls that need more than one generic request. */
import { deleteTopic } from "../../../src/client/admin/topic-changes.ts";
import type { ClientConnection } from "../../../src/client/client-connection.ts";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../src/protocol/messages/find-coordinator.ts";
import { encodeOtlp } from "../../support/otlp.ts";
import { makeBatch } from "../../unit/support/record-batches.ts";
import { fetchOnce } from "../aging/client-steps.ts";
import type { Caller, Fields } from "./caller.ts";
import { configure, connectRelayed, createOwnTopic, insist } from "./furnish.ts";
import { type Scenes, serial } from "./scene.ts";
import { PATIENCE_MS } from "./stage.ts";

const TOPIC_RESOURCE = 2;
const [TRANSACTION_KEY, SHARE_KEY] = [1, 2];
export const [ACCEPT, REJECT] = [1, 3];
const TIMEOUT = { timeoutMs: PATIENCE_MS };

export const findId = async ({ client }: Caller, topic: string): Promise<string> => (await client.topics([topic]))[0]!.topicId;
export const own = ({ broker }: Caller, name: string): string => `${name}${broker.nodeId}`;

async function findCoordinator({ client }: Caller, keyType: number, key: string): Promise<ClientConnection> {
  const request = newFindCoordinatorRequest({ keyType, coordinatorKeys: [key] });
  const [found] = (await (await client.any()).request(findCoordinatorApi, request)).coordinators;
  if (found?.errorCode !== 0) throw new Error(`${key} has no coordinator: ${found?.errorCode}`);
  return client.broker(found.nodeId);
}

/** Returns a function that sends requests about a group to its coordinator. */
async function openGroup(caller: Caller, groupId: string) {
  const coordinator = await caller.client.coordinator(groupId);
  // While a cluster link is created, new members are told to try again.
  return (api: string, fields: Fields = {}, maxVersion?: number) =>
    insist(() => caller.kafka(api, { groupId, groupIds: [groupId], groupsNames: [groupId], ...fields }, coordinator, maxVersion));
}

/** A member of a share group that takes one new record of the topic with the group's name, and acknowledges it with `type`. */
export async function takeFromQueue(caller: Caller, queue: string, memberId: string, type: number): Promise<void> {
  const [ask, topicId] = [await openGroup(caller, queue), await findId(caller, queue)];
  await ask("ShareGroupHeartbeat", { memberId, subscribedTopicNames: [queue] });
  await caller.kafka("Produce", { topicData: [{ topicId, partitionData: [{ index: 0, records: makeBatch() }] }], ...TIMEOUT });
  const session = (acknowledgementBatches: object[]) => ({
    groupId: queue,
    memberId,
    topics: [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }],
  });
  const { responses } = await caller.kafka("ShareFetch", { ...session([]), maxWaitMs: 10_000, minBytes: 1, maxRecords: 100 });
  const acquired: object[] = responses[0].partitions[0].acquiredRecords;
  await caller.kafka("ShareAcknowledge", {
    ...session(acquired.map((range) => ({ ...range, acknowledgeTypes: [type] }))),
    shareSessionEpoch: -1,
  });
  await ask("ShareGroupDescribe");
  await ask("ShareGroupHeartbeat", { memberId, memberEpoch: -1, subscribedTopicNames: null });
}

export const KAFKA_SCENES: Scenes = {
  async "records are written, read and deleted"(caller) {
    const [name, topicId] = [own(caller, "written"), await findId(caller, own(caller, "written"))];
    const topicData = [{ topicId, partitionData: [{ index: 0, records: makeBatch() }] }];
    const { responses } = await caller.kafka("Produce", { topicData, ...TIMEOUT });
    await fetchOnce(caller.client, [name, 0], responses[0].partitionResponses[0].baseOffset);
    await caller.kafka("DeleteRecords", { topics: [{ name, partitions: [{ partitionIndex: 0, offset: 0n }] }], ...TIMEOUT });
  },
  async "records pass a relay"(caller) {
    const topic = `relayed${3 - caller.broker.nodeId}`;
    const topicId = await findId(caller, topic);
    using relay = await connectRelayed(caller);
    const topicData = [{ topicId, partitionData: [{ index: 0, records: makeBatch() }] }];
    const { responses } = await caller.kafka("Produce", { topicData, ...TIMEOUT }, relay);
    const fetchOffset = responses[0].partitionResponses[0].baseOffset;
    const partition = {
      partition: 0,
      currentLeaderEpoch: -1,
      fetchOffset,
      lastFetchedEpoch: -1,
      logStartOffset: -1n,
      partitionMaxBytes: 1000,
    };
    await caller.kafka(
      "Fetch",
      { sessionEpoch: -1, maxWaitMs: 10_000, minBytes: 1, topics: [{ topic, partitions: [partition] }] },
      relay,
      11,
    );
  },
  async "a fetch session begins and ends"(caller) {
    const { sessionId } = await caller.kafka("Fetch");
    await caller.kafka("Fetch", { sessionId, sessionEpoch: -1 });
  },
  async "a topic is created, changed and deleted"(caller, name) {
    await createOwnTopic(caller, name);
    await caller.kafka("CreatePartitions", { topics: [{ name, count: 2, assignments: null }], ...TIMEOUT });
    const resources = [{ resourceType: TOPIC_RESOURCE, resourceName: name, configs: [{ name: "retention.ms", value: "3600000" }] }];
    await caller.kafka("AlterConfigs", { resources });
    await configure(caller, TOPIC_RESOURCE, name, { "retention.ms": null });
    await deleteTopic(caller.client, name, true);
  },
  "a partition moves": serial(async (caller, _, turn) => {
    const name = own(caller, "moved");
    const leaderId = 1 + (turn % 2);
    const topics = [{ name, partitions: [{ partitionIndex: 0, replicas: [leaderId] }] }];
    await caller.kafka("AlterPartitionReassignments", { topics, ...TIMEOUT });
    const list = { topics: [{ name, partitionIndexes: [0] }] };
    const leader = await caller.client.broker(leaderId);
    while ((await caller.kafka("ListPartitionReassignments", list)).topics.length > 0);
    await insist(() => caller.kafka("DescribeProducers", list, leader));
  }),
  async "a classic group lives"(caller, groupId) {
    const ask = await openGroup(caller, groupId);
    const timeouts = { sessionTimeoutMs: 60_000, rebalanceTimeoutMs: 60_000, protocolType: "other" };
    const { memberId, generationId } = await ask("JoinGroup", timeouts, 3);
    const member = { memberId, generationId };
    await ask("SyncGroup", { ...member, assignments: [{ memberId, assignment: new Uint8Array(8) }] }, 4);
    await ask("Heartbeat", member);
    await ask("OffsetCommit", { memberId, generationIdOrMemberEpoch: generationId });
    await ask("OffsetFetch", {}, 7);
    await ask("DescribeGroups", { groups: [groupId] });
    await ask("LeaveGroup", { memberId }, 2);
    await ask("OffsetDelete");
    await ask("DeleteGroups");
  },
  async "a consumer group lives"(caller, groupId) {
    const ask = await openGroup(caller, groupId);
    const { memberEpoch } = await ask("ConsumerGroupHeartbeat", { memberId: groupId });
    await ask("OffsetCommit", { memberId: groupId, generationIdOrMemberEpoch: memberEpoch });
    await ask("ConsumerGroupDescribe");
    await ask("ConsumerGroupHeartbeat", { memberId: groupId, memberEpoch: -1 });
    await ask("DeleteGroups");
  },
  async "a streams group lives"(caller, groupId) {
    const ask = await openGroup(caller, groupId);
    await ask("StreamsGroupHeartbeat");
    await ask("StreamsGroupTopologyDescriptionUpdate");
    await ask("StreamsGroupDescribe");
    await ask("StreamsGroupHeartbeat", { memberEpoch: -1, topology: null });
    await ask("DeleteGroups");
  },
  "a member of a share group takes a record": serial((caller, memberId) => takeFromQueue(caller, own(caller, "jobs"), memberId, ACCEPT)),
  async "the offsets of a share group are set and deleted"(caller, groupId) {
    const ask = await openGroup(caller, groupId);
    await ask("AlterShareGroupOffsets", { topics: [{ topicName: caller.topic, partitions: [{ partitionIndex: 0, startOffset: 1n }] }] });
    await ask("DescribeShareGroupOffsets", { groups: [{ groupId, topics: null }] });
    await ask("DeleteShareGroupOffsets");
    await ask("DeleteGroups");
  },
  async "the state of a share-partition is written and deleted"(caller, groupId) {
    const coordinator = await findCoordinator(caller, SHARE_KEY, `${groupId}:${caller.topicId}:0`);
    for (const api of [
      "InitializeShareGroupState",
      "ReadShareGroupState",
      "WriteShareGroupState",
      "ReadShareGroupStateSummary",
      "DeleteShareGroupState",
    ])
      await caller.kafka(api, { groupId }, coordinator);
  },
  "a transaction commits records and offsets": serial(async (caller) => {
    const [transactionalId, groupId, name] = [own(caller, "writer"), own(caller, "billing"), own(caller, "written")];
    const coordinator = await findCoordinator(caller, TRANSACTION_KEY, transactionalId);
    const ask = (api: string, fields: Fields, maxVersion?: number) => insist(() => caller.kafka(api, fields, coordinator, maxVersion));
    const { producerId, producerEpoch } = await ask("InitProducerId", { transactionalId, transactionTimeoutMs: 60_000 });
    const producer = { transactionalId, producerId, producerEpoch, groupId };
    const topics = [{ name, partitions: [0] }];
    const old = { v3AndBelowTransactionalId: transactionalId, v3AndBelowProducerId: producerId, v3AndBelowProducerEpoch: producerEpoch };
    await ask("AddPartitionsToTxn", { ...old, v3AndBelowTopics: topics }, 3);
    await ask("AddOffsetsToTxn", producer);
    await caller.kafka("TxnOffsetCommit", producer, await caller.client.coordinator(groupId), 4);
    await ask("DescribeTransactions", { transactionalIds: [transactionalId] });
    await ask("EndTxn", producer, 4);
  }),
  async "an ACL is created and deleted"(caller, resourceName) {
    const acl = { resourceType: TOPIC_RESOURCE, operation: 3, permissionType: 3 };
    await caller.kafka("CreateAcls", {
      creations: [{ ...acl, resourceName, resourcePatternType: 3, principal: "User:nobody", host: "*" }],
    });
    const filter = { resourceTypeFilter: TOPIC_RESOURCE, resourceNameFilter: resourceName, patternTypeFilter: 3 };
    await caller.kafka("DeleteAcls", { filters: [{ ...acl, ...filter, principalFilter: null, hostFilter: null }] });
  },
  async "a quota is set and removed"(caller, entityName) {
    for (const remove of [false, true]) {
      const entries = [{ entity: [{ entityType: "user", entityName }], ops: [{ key: "producer_byte_rate", value: 1e6, remove }] }];
      await caller.kafka("AlterClientQuotas", { entries });
    }
  },
  async "a password is set and removed"(caller, name) {
    const secret = { iterations: 4096, salt: new Uint8Array(16), saltedPassword: new Uint8Array(32) };
    await caller.kafka("AlterUserScramCredentials", { deletions: [], upsertions: [{ name, mechanism: 1, ...secret }] });
    await caller.kafka("DescribeUserScramCredentials", { users: [{ name }] });
    await caller.kafka("AlterUserScramCredentials", { deletions: [{ name, mechanism: 1 }] });
  },
  async "a delegation token lives"(caller) {
    const { hmac } = await caller.kafka("CreateDelegationToken", { maxLifetimeMs: -1n });
    await caller.kafka("RenewDelegationToken", { hmac, renewPeriodMs: 60_000n });
    await caller.kafka("DescribeDelegationToken", { owners: null });
    await caller.kafka("ExpireDelegationToken", { hmac, expiryTimePeriodMs: -1n });
  },
  async "a client pushes its metrics"(caller) {
    using connection = await caller.connect();
    const { clientInstanceId, subscriptionId } = await caller.kafka("GetTelemetrySubscriptions", {}, connection);
    const metrics = encodeOtlp({ name: "m", values: [1] });
    await caller.kafka("PushTelemetry", { clientInstanceId, subscriptionId, metrics, terminating: true }, connection);
  },
  async AlterReplicaLogDirs(caller) {
    const [{ logDir }] = (await caller.kafka("DescribeLogDirs")).results;
    await caller.kafka("AlterReplicaLogDirs", { dirs: [{ path: logDir, topics: [{ name: caller.topic, partitions: [0] }] }] });
  },
  AddRaftVoter: (caller) => caller.kafka("AddRaftVoter", { clusterId: null }),
  RemoveRaftVoter: (caller) => caller.kafka("RemoveRaftVoter", { clusterId: null }),
  DescribeTopicPartitions: (caller) => caller.kafka("DescribeTopicPartitions", { topics: [{ name: caller.topic }] }),
  DescribeQuorum: (caller) =>
    caller.kafka("DescribeQuorum", { topics: [{ topicName: "__cluster_metadata", partitions: [{ partitionIndex: 0 }] }] }),
  REGISTRY_SERVICE: (caller) => caller.own("REGISTRY_SERVICE", { method: "GET", target: "/schemas/ids/1", body: new Uint8Array() }),
  LINK_SERVICE: (caller) => caller.own("LINK_SERVICE", { verb: "status", name: null }),
  TENANT_SERVICE: (caller) => caller.own("TENANT_SERVICE", { verb: "list" }),
  EVENTS_SERVICE: (caller) => caller.own("EVENTS_SERVICE", { limit: 10 }),
  STATS_SERVICE: (caller) => caller.own("STATS_SERVICE", { topics: "all", isSurveyed: true, hasMoves: true, hasSummaries: true }),
  // A connection serves these calls in turn. On a saturated broker, each scrape takes seconds, and would use up the time of those behind it.
  BUG_REPORT_SERVICE: serial(async (caller) => {
    for (const part of ["process", "metrics", "connectors"]) await caller.own("BUG_REPORT_SERVICE", { part });
  }),
  GAPS_SERVICE: (caller) => caller.own("GAPS_SERVICE", { topicId: caller.topicId, partitions: [0] }),
  TRANSACTION_OUTCOME_SERVICE: (caller) => caller.own("TRANSACTION_OUTCOME_SERVICE", { topic: caller.topic, partition: 0, firstOffset: 3 }),
  TABLES_SERVICE: (caller) => caller.own("TABLES_SERVICE", { topics: null, hasDetail: true }),
  OPEN_TRANSACTIONS_SERVICE: (caller) => caller.own("OPEN_TRANSACTIONS_SERVICE", { topics: null }),
  DROP_TABLE_SERVICE: (caller) => caller.own("DROP_TABLE_SERVICE", { topic: "lake", isDryRun: true }),
  RESUME_TABLE_SERVICE: (caller) => caller.own("RESUME_TABLE_SERVICE", { topic: "lake", isDryRun: true }),
  async "a group's lag and history are read"(caller) {
    const group = own(caller, "billing");
    const coordinator = await caller.client.coordinator(group);
    await caller.own("GROUP_LAG_SERVICE", { groups: [group], hasPartitions: true }, coordinator);
    await caller.own("GROUP_HISTORY_SERVICE", { group }, coordinator);
  },
  async "a topic is restored"(caller, name) {
    const size = { leaderEpoch: 1, partitionCount: 1, replicationFactor: 1 };
    const { topicId } = await caller.own("RESTORE_SERVICE", { verb: "begin", name, source: "a backup", ...size, settings: {} });
    await caller.own("RESTORE_SERVICE", { verb: "finish", topicId, endOffsets: [0], settings: {} });
    await deleteTopic(caller.client, name, true);
  },
};
