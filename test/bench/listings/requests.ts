/** The requests of `listings.ts`, and what they list beyond the topics, groups and ACLs of `large-cluster.ts`. */

import type { ApiDefinition } from "../../../src/protocol/api-definition.ts";
import { alterClientQuotasApi, newAlterClientQuotasRequest } from "../../../src/protocol/messages/alter-client-quotas.ts";
import {
  alterUserScramCredentialsApi,
  newAlterUserScramCredentialsRequest,
} from "../../../src/protocol/messages/alter-user-scram-credentials.ts";
import { consumerGroupDescribeApi, newConsumerGroupDescribeRequest } from "../../../src/protocol/messages/consumer-group-describe.ts";
import { createAclsApi, newCreateAclsRequest } from "../../../src/protocol/messages/create-acls.ts";
import { describeAclsApi, newDescribeAclsRequest } from "../../../src/protocol/messages/describe-acls.ts";
import { describeClientQuotasApi, newDescribeClientQuotasRequest } from "../../../src/protocol/messages/describe-client-quotas.ts";
import { describeConfigsApi, newDescribeConfigsRequest } from "../../../src/protocol/messages/describe-configs.ts";
import { describeGroupsApi, newDescribeGroupsRequest } from "../../../src/protocol/messages/describe-groups.ts";
import { describeLogDirsApi, newDescribeLogDirsRequest } from "../../../src/protocol/messages/describe-log-dirs.ts";
import { describeProducersApi, newDescribeProducersRequest } from "../../../src/protocol/messages/describe-producers.ts";
import {
  describeShareGroupOffsetsApi,
  newDescribeShareGroupOffsetsRequest,
} from "../../../src/protocol/messages/describe-share-group-offsets.ts";
import { describeTopicPartitionsApi, newDescribeTopicPartitionsRequest } from "../../../src/protocol/messages/describe-topic-partitions.ts";
import { describeTransactionsApi, newDescribeTransactionsRequest } from "../../../src/protocol/messages/describe-transactions.ts";
import {
  describeUserScramCredentialsApi,
  newDescribeUserScramCredentialsRequest,
} from "../../../src/protocol/messages/describe-user-scram-credentials.ts";
import { electLeadersApi, newElectLeadersRequest } from "../../../src/protocol/messages/elect-leaders.ts";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../src/protocol/messages/find-coordinator.ts";
import { initProducerIdApi, newInitProducerIdRequest } from "../../../src/protocol/messages/init-producer-id.ts";
import { listConfigResourcesApi, newListConfigResourcesRequest } from "../../../src/protocol/messages/list-config-resources.ts";
import { listGroupsApi, newListGroupsRequest } from "../../../src/protocol/messages/list-groups.ts";
import { listOffsetsApi, newListOffsetsRequest } from "../../../src/protocol/messages/list-offsets.ts";
import {
  listPartitionReassignmentsApi,
  newListPartitionReassignmentsRequest,
} from "../../../src/protocol/messages/list-partition-reassignments.ts";
import { listTransactionsApi, newListTransactionsRequest } from "../../../src/protocol/messages/list-transactions.ts";
import { metadataApi, newMetadataRequest } from "../../../src/protocol/messages/metadata.ts";
import { newOffsetCommitRequest, offsetCommitApi } from "../../../src/protocol/messages/offset-commit.ts";
import { newOffsetFetchRequest, offsetFetchApi } from "../../../src/protocol/messages/offset-fetch.ts";
import { newOffsetForLeaderEpochRequest, offsetForLeaderEpochApi } from "../../../src/protocol/messages/offset-for-leader-epoch.ts";
import { newShareGroupDescribeRequest, shareGroupDescribeApi } from "../../../src/protocol/messages/share-group-describe.ts";
import { newStreamsGroupDescribeRequest, streamsGroupDescribeApi } from "../../../src/protocol/messages/streams-group-describe.ts";
import { ZERO_UUID } from "../../../src/protocol/reader.ts";
import { encodeRequest, KafkaConnection } from "../../support/kafka-connection.ts";
import { nameTopic } from "../long-turns/large-cluster.ts";

const LARGE_GROUP = "reads-everything";
const INDEXES = [...Array(10).keys()];
const AT_ONCE = 500;
const ANY_ACL = {
  resourceTypeFilter: 1,
  resourceNameFilter: null,
  patternTypeFilter: 1,
  principalFilter: null,
  hostFilter: null,
  operation: 1,
  permissionType: 1,
};

/** It is the name of a group, a transactional id and a user. */
const nameService = (index: number): string => `service-${index}`;

function check(results: readonly { readonly errorCode: number }[]): void {
  const failed = results.find(({ errorCode }) => errorCode !== 0);
  if (failed !== undefined) throw new Error(`the set-up has failed with error code ${failed.errorCode}`);
}

export async function allowEverything(kafka: KafkaConnection): Promise<void> {
  const acl = {
    resourceType: 2,
    resourceName: "*",
    resourcePatternType: 3,
    principal: "User:ANONYMOUS",
    host: "*",
    operation: 2,
    permissionType: 3,
  };
  check((await kafka.request(createAclsApi, 3, newCreateAclsRequest({ creations: [acl] }))).results);
}

/** Adds `count` users, quotas and transactional ids, and a group with an offset for every partition. */
export async function addListedThings(kafka: KafkaConnection, port: number, count: number): Promise<void> {
  const partitions = INDEXES.map((partitionIndex) => ({
    partitionIndex,
    committedOffset: 0n,
    committedLeaderEpoch: -1,
    committedMetadata: "",
  }));
  const secret = { mechanism: 1, iterations: 4096, salt: new Uint8Array(16), saltedPassword: new Uint8Array(32) };
  const ops = [{ key: "producer_byte_rate", value: 1e6, remove: false }];
  for (let first = 0; first < count; first += AT_ONCE) {
    const indexes = Array.from({ length: Math.min(AT_ONCE, count - first) }, (_, at) => first + at);
    const topics = indexes.map((index) => ({ name: nameTopic(index), topicId: ZERO_UUID, partitions }));
    check((await kafka.request(offsetCommitApi, 9, newOffsetCommitRequest({ groupId: LARGE_GROUP, topics }))).topics[0]!.partitions);
    const upsertions = indexes.map((index) => ({ name: nameService(index), ...secret }));
    check((await kafka.request(alterUserScramCredentialsApi, 0, newAlterUserScramCredentialsRequest({ upsertions }))).results);
    const entries = indexes.map((index) => ({ entity: [{ entityType: "user", entityName: nameService(index) }], ops }));
    check((await kafka.request(alterClientQuotasApi, 1, newAlterClientQuotasRequest({ entries }))).entries);
  }
  check((await kafka.request(findCoordinatorApi, 4, newFindCoordinatorRequest({ keyType: 1, coordinatorKeys: ["any"] }))).coordinators);
  let next = 0;
  const addTransactionalIds = async (): Promise<void> => {
    using own = await KafkaConnection.open(port);
    while (next < count) {
      const request = newInitProducerIdRequest({ transactionalId: nameService(next++), transactionTimeoutMs: 60_000 });
      check([await own.request(initProducerIdApi, 4, request)]);
    }
  };
  await Promise.all(Array.from({ length: 50 }, addTransactionalIds));
}

const row = <Request>(api: ApiDefinition<Request, unknown>, version: number, request: Request, note?: string) =>
  [note === undefined ? api.name : `${api.name}, ${note}`, encodeRequest(api, version, request, 1)] as const;

/** The first round of ListOffsets also opens all partitions. */
export function* listRequests(count: number): Generator<readonly [name: string, request: Uint8Array]> {
  const names = Array.from({ length: count }, (_, index) => nameTopic(index));
  const named = names.map((name) => ({ name, topicId: ZERO_UUID }));
  const groupIds = names.map((_, index) => nameService(index));
  const groups = groupIds.map((groupId) => ({ groupId, memberId: null, memberEpoch: -1, topics: null }));
  const indexed = names.map((name) => ({ name, partitionIndexes: INDEXES }));
  const resources = names.map((resourceName) => ({ resourceType: 2, resourceName, configurationKeys: null }));
  const ends = INDEXES.map((partitionIndex) => ({ partitionIndex, currentLeaderEpoch: -1, timestamp: -1n }));
  const epochs = INDEXES.map((partition) => ({ partition, currentLeaderEpoch: -1, leaderEpoch: 0 }));
  yield row(metadataApi, 12, newMetadataRequest({ topics: null }), "all");
  yield row(metadataApi, 12, newMetadataRequest({ topics: named, includeTopicAuthorizedOperations: true }), "by name");
  yield row(describeTopicPartitionsApi, 0, newDescribeTopicPartitionsRequest(), "all");
  yield row(describeTopicPartitionsApi, 0, newDescribeTopicPartitionsRequest({ topics: named }), "by name");
  yield row(describeConfigsApi, 4, newDescribeConfigsRequest({ resources, includeSynonyms: true }));
  yield row(listConfigResourcesApi, 1, newListConfigResourcesRequest());
  yield row(describeLogDirsApi, 4, newDescribeLogDirsRequest({ topics: null }));
  yield row(electLeadersApi, 2, newElectLeadersRequest({ topicPartitions: null }));
  yield row(listPartitionReassignmentsApi, 0, newListPartitionReassignmentsRequest({ topics: indexed }));
  yield row(describeAclsApi, 3, newDescribeAclsRequest(ANY_ACL));
  yield row(describeAclsApi, 3, newDescribeAclsRequest({ ...ANY_ACL, principalFilter: "User:u1-1" }), "one user");
  yield row(describeClientQuotasApi, 1, newDescribeClientQuotasRequest());
  yield row(describeUserScramCredentialsApi, 0, newDescribeUserScramCredentialsRequest());
  yield row(findCoordinatorApi, 4, newFindCoordinatorRequest({ coordinatorKeys: groupIds }));
  yield row(listGroupsApi, 5, newListGroupsRequest());
  yield row(describeGroupsApi, 5, newDescribeGroupsRequest({ groups: groupIds }));
  yield row(consumerGroupDescribeApi, 1, newConsumerGroupDescribeRequest({ groupIds }), "not found");
  yield row(shareGroupDescribeApi, 1, newShareGroupDescribeRequest({ groupIds }), "not found");
  yield row(streamsGroupDescribeApi, 0, newStreamsGroupDescribeRequest({ groupIds }), "not found");
  yield row(describeShareGroupOffsetsApi, 1, newDescribeShareGroupOffsetsRequest({ groups }), "not found");
  yield row(offsetFetchApi, 8, newOffsetFetchRequest({ groups }), "all groups");
  yield row(offsetFetchApi, 7, newOffsetFetchRequest({ groupId: LARGE_GROUP, topics: null }), "a group with all topics");
  yield row(offsetFetchApi, 7, newOffsetFetchRequest({ groupId: LARGE_GROUP, topics: indexed }), "the same by name");
  yield row(listTransactionsApi, 2, newListTransactionsRequest());
  yield row(listTransactionsApi, 2, newListTransactionsRequest({ transactionalIdPattern: ".*-1.*" }), "by pattern");
  yield row(describeTransactionsApi, 0, newDescribeTransactionsRequest({ transactionalIds: groupIds }));
  yield row(listOffsetsApi, 7, newListOffsetsRequest({ topics: groupIds.map((name) => ({ name, partitions: ends })) }), "unknown topics");
  yield row(listOffsetsApi, 7, newListOffsetsRequest({ topics: names.map((name) => ({ name, partitions: ends })) }));
  yield row(offsetForLeaderEpochApi, 4, newOffsetForLeaderEpochRequest({ topics: names.map((topic) => ({ topic, partitions: epochs })) }));
  yield row(describeProducersApi, 0, newDescribeProducersRequest({ topics: indexed }));
}
