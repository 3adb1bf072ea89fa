/** A request for each API key and version that is served. */

import { newAddOffsetsToTxnRequest } from "../../src/protocol/messages/add-offsets-to-txn.ts";
import {
  newAddPartitionsToTxnRequest,
  newAddPartitionsToTxnTopic,
  newAddPartitionsToTxnTransaction,
} from "../../src/protocol/messages/add-partitions-to-txn.ts";
import { newAddRaftVoterRequest } from "../../src/protocol/messages/add-raft-voter.ts";
import {
  newAlterClientQuotasRequest,
  newAlterClientQuotasRequestEntityData,
  newAlterClientQuotasRequestEntryData,
} from "../../src/protocol/messages/alter-client-quotas.ts";
import {
  newAlterConfigsRequest,
  newAlterConfigsResource as newReplacedResource,
  newAlterableConfig as newReplacingConfig,
} from "../../src/protocol/messages/alter-configs.ts";
import {
  newAlterPartitionReassignmentsRequest,
  newReassignablePartition,
  newReassignableTopic,
} from "../../src/protocol/messages/alter-partition-reassignments.ts";
import {
  newAlterReplicaLogDir,
  newAlterReplicaLogDirsRequest,
  newAlterReplicaLogDirTopic,
} from "../../src/protocol/messages/alter-replica-log-dirs.ts";
import { newAlterShareGroupOffsetsRequest } from "../../src/protocol/messages/alter-share-group-offsets.ts";
import {
  newAlterUserScramCredentialsRequest,
  newScramCredentialDeletion,
} from "../../src/protocol/messages/alter-user-scram-credentials.ts";
import { newApiVersionsRequest } from "../../src/protocol/messages/api-versions.ts";
import { newConsumerGroupDescribeRequest } from "../../src/protocol/messages/consumer-group-describe.ts";
import { newConsumerGroupHeartbeatRequest } from "../../src/protocol/messages/consumer-group-heartbeat.ts";
import { newAclCreation, newCreateAclsRequest } from "../../src/protocol/messages/create-acls.ts";
import { newCreateDelegationTokenRequest } from "../../src/protocol/messages/create-delegation-token.ts";
import { newCreatePartitionsRequest, newCreatePartitionsTopic } from "../../src/protocol/messages/create-partitions.ts";
import { newCreatableTopic, newCreateTopicsRequest } from "../../src/protocol/messages/create-topics.ts";
import { newDeleteAclsFilter, newDeleteAclsRequest } from "../../src/protocol/messages/delete-acls.ts";
import { newDeleteGroupsRequest } from "../../src/protocol/messages/delete-groups.ts";
import { newDeleteRecordsPartition, newDeleteRecordsRequest, newDeleteRecordsTopic } from "../../src/protocol/messages/delete-records.ts";
import { newDeleteShareGroupOffsetsRequest } from "../../src/protocol/messages/delete-share-group-offsets.ts";
import { newDeleteTopicState, newDeleteTopicsRequest } from "../../src/protocol/messages/delete-topics.ts";
import { newDescribeAclsRequest } from "../../src/protocol/messages/describe-acls.ts";
import { newComponentData, newDescribeClientQuotasRequest } from "../../src/protocol/messages/describe-client-quotas.ts";
import { newDescribeClusterRequest } from "../../src/protocol/messages/describe-cluster.ts";
import { newDescribeConfigsRequest, newDescribeConfigsResource } from "../../src/protocol/messages/describe-configs.ts";
import { newDescribeDelegationTokenRequest } from "../../src/protocol/messages/describe-delegation-token.ts";
import { newDescribeGroupsRequest } from "../../src/protocol/messages/describe-groups.ts";
import { newDescribableLogDirTopic, newDescribeLogDirsRequest } from "../../src/protocol/messages/describe-log-dirs.ts";
import {
  newDescribeProducersRequest,
  newTopicRequest as newDescribeProducersTopic,
} from "../../src/protocol/messages/describe-producers.ts";
import {
  newDescribeQuorumRequest,
  newDescribeQuorumRequestPartitionData,
  newDescribeQuorumRequestTopicData,
} from "../../src/protocol/messages/describe-quorum.ts";
import { newDescribeShareGroupOffsetsRequest } from "../../src/protocol/messages/describe-share-group-offsets.ts";
import { newDescribeTopicPartitionsRequest, newTopicRequest } from "../../src/protocol/messages/describe-topic-partitions.ts";
import { newDescribeTransactionsRequest } from "../../src/protocol/messages/describe-transactions.ts";
import { newDescribeUserScramCredentialsRequest, newUserName } from "../../src/protocol/messages/describe-user-scram-credentials.ts";
import { newElectLeadersRequest, newTopicPartitions } from "../../src/protocol/messages/elect-leaders.ts";
import { newEndTxnRequest } from "../../src/protocol/messages/end-txn.ts";
import { newExpireDelegationTokenRequest } from "../../src/protocol/messages/expire-delegation-token.ts";
import { newFetchPartition, newFetchRequest, newFetchTopic } from "../../src/protocol/messages/fetch.ts";
import { newFindCoordinatorRequest } from "../../src/protocol/messages/find-coordinator.ts";
import { newGetTelemetrySubscriptionsRequest } from "../../src/protocol/messages/get-telemetry-subscriptions.ts";
import { newHeartbeatRequest } from "../../src/protocol/messages/heartbeat.ts";
import {
  newAlterableConfig,
  newAlterConfigsResource,
  newIncrementalAlterConfigsRequest,
} from "../../src/protocol/messages/incremental-alter-configs.ts";
import { newInitProducerIdRequest } from "../../src/protocol/messages/init-producer-id.ts";
import { newJoinGroupRequest, newJoinGroupRequestProtocol } from "../../src/protocol/messages/join-group.ts";
import { newLeaveGroupRequest, newMemberIdentity } from "../../src/protocol/messages/leave-group.ts";
import { newListConfigResourcesRequest } from "../../src/protocol/messages/list-config-resources.ts";
import { newListGroupsRequest } from "../../src/protocol/messages/list-groups.ts";
import { newListOffsetsPartition, newListOffsetsRequest, newListOffsetsTopic } from "../../src/protocol/messages/list-offsets.ts";
import {
  newListPartitionReassignmentsRequest,
  newListPartitionReassignmentsTopics,
} from "../../src/protocol/messages/list-partition-reassignments.ts";
import { newListTransactionsRequest } from "../../src/protocol/messages/list-transactions.ts";
import { newMetadataRequest, newMetadataRequestTopic } from "../../src/protocol/messages/metadata.ts";
import {
  newOffsetCommitRequest,
  newOffsetCommitRequestPartition,
  newOffsetCommitRequestTopic,
} from "../../src/protocol/messages/offset-commit.ts";
import {
  newOffsetDeleteRequest,
  newOffsetDeleteRequestPartition,
  newOffsetDeleteRequestTopic,
} from "../../src/protocol/messages/offset-delete.ts";
import {
  newOffsetFetchRequest,
  newOffsetFetchRequestGroup,
  newOffsetFetchRequestTopic,
  newOffsetFetchRequestTopics,
} from "../../src/protocol/messages/offset-fetch.ts";
import {
  newOffsetForLeaderEpochRequest,
  newOffsetForLeaderPartition,
  newOffsetForLeaderTopic,
} from "../../src/protocol/messages/offset-for-leader-epoch.ts";
import { newPartitionProduceData, newProduceRequest, newTopicProduceData } from "../../src/protocol/messages/produce.ts";
import { newPushTelemetryRequest } from "../../src/protocol/messages/push-telemetry.ts";
import { newRemoveRaftVoterRequest } from "../../src/protocol/messages/remove-raft-voter.ts";
import { newRenewDelegationTokenRequest } from "../../src/protocol/messages/renew-delegation-token.ts";
import { newSaslAuthenticateRequest } from "../../src/protocol/messages/sasl-authenticate.ts";
import { newSaslHandshakeRequest } from "../../src/protocol/messages/sasl-handshake.ts";
import { newShareAcknowledgeRequest } from "../../src/protocol/messages/share-acknowledge.ts";
import { newShareFetchRequest } from "../../src/protocol/messages/share-fetch.ts";
import { newShareGroupDescribeRequest } from "../../src/protocol/messages/share-group-describe.ts";
import { newShareGroupHeartbeatRequest } from "../../src/protocol/messages/share-group-heartbeat.ts";
import { newStreamsGroupDescribeRequest } from "../../src/protocol/messages/streams-group-describe.ts";
import { newStreamsGroupHeartbeatRequest, newSubtopology } from "../../src/protocol/messages/streams-group-heartbeat.ts";
import { newStreamsGroupTopologyDescriptionUpdateRequest } from "../../src/protocol/messages/streams-group-topology-description-update.ts";
import { newSyncGroupRequest } from "../../src/protocol/messages/sync-group.ts";
import {
  newTxnOffsetCommitRequest,
  newTxnOffsetCommitRequestPartition,
  newTxnOffsetCommitRequestTopic,
} from "../../src/protocol/messages/txn-offset-commit.ts";
import { newUnregisterBrokerRequest } from "../../src/protocol/messages/unregister-broker.ts";
import { newUnregisterControllerRequest } from "../../src/protocol/messages/unregister-controller.ts";
import { newFeatureUpdateKey, newUpdateFeaturesRequest } from "../../src/protocol/messages/update-features.ts";
import {
  newWritableTxnMarker,
  newWritableTxnMarkerTopic,
  newWriteTxnMarkersRequest,
} from "../../src/protocol/messages/write-txn-markers.ts";
import { makeBatch } from "../unit/support/record-batches.ts";
import { encodeOtlp } from "./otlp.ts";

/** For each key: a request of that version that is answered, once for what exists and once for what does not. */
export type MakeRequest = (version: number, topic: string, topicId: string) => unknown;
export const UNKNOWN_ID = "CQkJCQkJCQkJCQkJCQkJCQ";

export const REQUESTS: ReadonlyMap<number, MakeRequest> = new Map<number, MakeRequest>([
  [
    0,
    (version, name, topicId) =>
      newProduceRequest({
        acks: -1,
        topicData: [
          newTopicProduceData({
            name: version >= 13 ? "" : name,
            ...(version >= 13 ? { topicId } : {}),
            partitionData: [newPartitionProduceData({ records: makeBatch() }), newPartitionProduceData({ index: 1, records: null })],
          }),
        ],
      }),
  ],
  [
    1,
    (version, topic, topicId) =>
      newFetchRequest({
        sessionEpoch: version >= 7 ? 0 : -1,
        maxWaitMs: 0,
        topics: [
          newFetchTopic({
            ...(version >= 13 ? { topicId } : { topic }),
            partitions: [newFetchPartition({ partitionMaxBytes: 1000 }), newFetchPartition({ partition: 1, fetchOffset: 99n })],
          }),
        ],
      }),
  ],
  [
    2,
    (_version, name) =>
      newListOffsetsRequest({
        topics: [
          newListOffsetsTopic({
            name,
            partitions: [newListOffsetsPartition({ timestamp: -1n }), newListOffsetsPartition({ partitionIndex: 9, timestamp: -2n })],
          }),
        ],
      }),
  ],
  [3, (_version, name) => newMetadataRequest({ topics: [newMetadataRequestTopic({ name })] })],
  [
    8,
    (version, name, topicId) =>
      newOffsetCommitRequest({
        groupId: "g",
        memberId: "",
        generationIdOrMemberEpoch: -1,
        topics: [
          newOffsetCommitRequestTopic({
            ...(version >= 10 ? { topicId } : { name }),
            partitions: [newOffsetCommitRequestPartition({ committedOffset: 3n }), newOffsetCommitRequestPartition({ partitionIndex: 9 })],
          }),
        ],
      }),
  ],
  [
    9,
    (version, name, topicId) =>
      version < 8
        ? newOffsetFetchRequest({ groupId: "g", topics: [newOffsetFetchRequestTopic({ name, partitionIndexes: [0, 9] })] })
        : newOffsetFetchRequest({
            groups: [
              newOffsetFetchRequestGroup({
                groupId: "g",
                topics: [newOffsetFetchRequestTopics({ ...(version >= 10 ? { topicId } : { name }), partitionIndexes: [0, 9] })],
              }),
              newOffsetFetchRequestGroup({ groupId: "other", topics: null }),
            ],
          }),
  ],
  [10, (version) => newFindCoordinatorRequest(version < 4 ? { key: "g" } : { coordinatorKeys: ["g", ""] })],
  [
    // A session timeout out of bounds is answered at once; nobody waits for a rebalance here.
    11,
    () =>
      newJoinGroupRequest({
        groupId: "g",
        sessionTimeoutMs: 1,
        protocolType: "consumer",
        protocols: [newJoinGroupRequestProtocol({ name: "range" })],
      }),
  ],
  [12, () => newHeartbeatRequest({ groupId: "g", generationId: 1, memberId: "m" })],
  [
    13,
    (version) =>
      newLeaveGroupRequest(
        version < 3 ? { groupId: "g", memberId: "m" } : { groupId: "g", members: [newMemberIdentity({ memberId: "m" })] },
      ),
  ],
  [14, () => newSyncGroupRequest({ groupId: "g", generationId: 1, memberId: "m" })],
  [15, () => newDescribeGroupsRequest({ groups: ["g", ""] })],
  [16, (version) => newListGroupsRequest(version >= 4 ? { statesFilter: ["Stable"] } : {})],
  [18, () => newApiVersionsRequest({ clientSoftwareName: "a", clientSoftwareVersion: "1" })],
  [
    19,
    (version, name) =>
      newCreateTopicsRequest({
        topics: [
          newCreatableTopic({ name: `${name}-${version}`, numPartitions: 1, replicationFactor: 3 }),
          newCreatableTopic({ name: "a/b", numPartitions: 1, replicationFactor: 1 }),
        ],
      }),
  ],
  [
    20,
    (version, name) =>
      version >= 6
        ? newDeleteTopicsRequest({ topics: [newDeleteTopicState({ topicId: UNKNOWN_ID }), newDeleteTopicState({ name: `x${name}` })] })
        : newDeleteTopicsRequest({ topicNames: [`x${name}`] }),
  ],
  [22, (version) => newInitProducerIdRequest({ transactionalId: version % 2 === 0 ? null : "tx" })],
  [
    23,
    (_version, topic) =>
      newOffsetForLeaderEpochRequest({
        topics: [
          newOffsetForLeaderTopic({ topic, partitions: [newOffsetForLeaderPartition({}), newOffsetForLeaderPartition({ partition: 7 })] }),
        ],
      }),
  ],
  [
    29,
    (_version, resourceNameFilter) =>
      newDescribeAclsRequest({ resourceTypeFilter: 2, resourceNameFilter, patternTypeFilter: 1, operation: 1, permissionType: 1 }),
  ],
  [
    30,
    (_version, resourceName) =>
      newCreateAclsRequest({
        creations: [
          newAclCreation({ resourceType: 2, resourceName, principal: "User:nobody", host: "*", operation: 3, permissionType: 3 }),
          newAclCreation({ resourceType: 4, resourceName, principal: "User:nobody", host: "*", operation: 3, permissionType: 3 }),
        ],
      }),
  ],
  [
    31,
    (_version, resourceNameFilter) =>
      newDeleteAclsRequest({
        filters: [
          newDeleteAclsFilter({
            resourceTypeFilter: 2,
            resourceNameFilter,
            patternTypeFilter: 3,
            principalFilter: "User:nobody",
            operation: 1,
            permissionType: 1,
          }),
        ],
      }),
  ],
  [
    32,
    (_version, resourceName) =>
      newDescribeConfigsRequest({
        resources: [
          newDescribeConfigsResource({ resourceType: 2, resourceName }),
          newDescribeConfigsResource({ resourceType: 4, resourceName: "1" }),
          newDescribeConfigsResource({ resourceType: 9, resourceName: "?" }),
        ],
        includeSynonyms: true,
      }),
  ],
  [
    33,
    (_version, resourceName) =>
      newAlterConfigsRequest({
        resources: [
          newReplacedResource({ resourceType: 2, resourceName, configs: [newReplacingConfig({ name: "retention.ms", value: "1" })] }),
          newReplacedResource({ resourceType: 4, resourceName: "?" }),
        ],
      }),
  ],
  [
    37,
    (version, name) =>
      newCreatePartitionsRequest({
        topics: [
          newCreatePartitionsTopic({ name, count: 5 + version, assignments: null }),
          newCreatePartitionsTopic({ name: "?", count: 1, assignments: null }),
        ],
      }),
  ],
  [42, () => newDeleteGroupsRequest({ groupsNames: ["g", ""] })],
  [
    44,
    (_version, resourceName) =>
      newIncrementalAlterConfigsRequest({
        resources: [
          newAlterConfigsResource({ resourceType: 2, resourceName, configs: [newAlterableConfig({ name: "retention.ms", value: "1" })] }),
          newAlterConfigsResource({ resourceType: 4, resourceName: "?" }),
        ],
      }),
  ],
  [
    47,
    (_version, name) =>
      newOffsetDeleteRequest({
        groupId: "g",
        topics: [newOffsetDeleteRequestTopic({ name, partitions: [newOffsetDeleteRequestPartition({})] })],
      }),
  ],
  [
    57,
    (version) =>
      newUpdateFeaturesRequest({
        featureUpdates: [
          newFeatureUpdateKey({ feature: "group.version", maxVersionLevel: 1 }),
          ...(version === 1 ? [newFeatureUpdateKey({ feature: "nosuch.version", maxVersionLevel: 1 })] : []),
        ],
      }),
  ],
  [60, () => newDescribeClusterRequest({ includeClusterAuthorizedOperations: true })],
  [
    21,
    (_version, name) =>
      newDeleteRecordsRequest({
        timeoutMs: 1000,
        topics: [newDeleteRecordsTopic({ name, partitions: [newDeleteRecordsPartition({ partitionIndex: 0, offset: -1n })] })],
      }),
  ],
  [
    24,
    (version, name) => {
      const topics = [newAddPartitionsToTxnTopic({ name, partitions: [0] })];
      return version >= 4
        ? newAddPartitionsToTxnRequest({
            transactions: [newAddPartitionsToTxnTransaction({ transactionalId: "x", producerId: 5n, topics })],
          })
        : newAddPartitionsToTxnRequest({ v3AndBelowTransactionalId: "x", v3AndBelowProducerId: 5n, v3AndBelowTopics: topics });
    },
  ],
  [25, () => newAddOffsetsToTxnRequest({ transactionalId: "x", producerId: 5n, producerEpoch: 0, groupId: "g" })],
  [26, () => newEndTxnRequest({ transactionalId: "x", producerId: 5n, producerEpoch: 0, committed: true })],
  [
    27,
    (version, name) => {
      const topics = [newWritableTxnMarkerTopic({ name, partitionIndexes: [0] })];
      const transactionVersion = version >= 2 ? 2 : 0;
      return newWriteTxnMarkersRequest({ markers: [newWritableTxnMarker({ producerId: 5n, topics, transactionVersion })] });
    },
  ],
  [
    28,
    (version, name, topicId) => {
      const partitions = [newTxnOffsetCommitRequestPartition({ committedOffset: 1n })];
      const topics = [newTxnOffsetCommitRequestTopic(version >= 6 ? { topicId, partitions } : { name, partitions })];
      return newTxnOffsetCommitRequest({ transactionalId: "x", groupId: "g", producerId: 5n, topics });
    },
  ],
  [65, () => newDescribeTransactionsRequest({ transactionalIds: ["x", ""] })],
  [66, () => newListTransactionsRequest({ stateFilters: ["Ongoing", "no such state"], producerIdFilters: [5n] })],
  [61, (_version, name) => newDescribeProducersRequest({ topics: [newDescribeProducersTopic({ name, partitionIndexes: [0, 9] })] })],
  [
    68,
    (version, name) =>
      newConsumerGroupHeartbeatRequest({
        groupId: "c",
        memberId: "m",
        rebalanceTimeoutMs: 1000,
        subscribedTopicNames: [name],
        subscribedTopicRegex: version >= 1 ? "k.*" : null,
        topicPartitions: [],
      }),
  ],
  [69, () => newConsumerGroupDescribeRequest({ groupIds: ["c", ""], includeAuthorizedOperations: true })],
  [76, (_version, name) => newShareGroupHeartbeatRequest({ groupId: "s", memberId: "m", subscribedTopicNames: [name] })],
  [77, () => newShareGroupDescribeRequest({ groupIds: ["s", ""], includeAuthorizedOperations: true })],
  [
    88,
    (_version, name) =>
      newStreamsGroupHeartbeatRequest({
        groupId: "k",
        memberId: "m",
        rebalanceTimeoutMs: 1000,
        processId: "p",
        topology: { epoch: 0, subtopologies: [newSubtopology({ subtopologyId: "0", sourceTopics: [name] })] },
        activeTasks: [],
        standbyTasks: [],
        warmupTasks: [],
      }),
  ],
  [
    89,
    (version) =>
      newStreamsGroupDescribeRequest({ groupIds: ["k", ""], includeAuthorizedOperations: true, includeTopologyDescription: version >= 1 }),
  ],
  [93, () => newStreamsGroupTopologyDescriptionUpdateRequest({ groupId: "k", memberId: "m" })],
  [
    90,
    (_version, topicName) =>
      newDescribeShareGroupOffsetsRequest({
        groups: [
          { groupId: "s", topics: null },
          { groupId: "e", topics: [{ topicName, partitions: [0, 9] }] },
        ],
      }),
  ],
  [
    91,
    (_version, topicName) =>
      newAlterShareGroupOffsetsRequest({
        groupId: "e",
        topics: [{ topicName, partitions: [0, 9].map((partitionIndex) => ({ partitionIndex, startOffset: 1n })) }],
      }),
  ],
  [92, (_version, topicName) => newDeleteShareGroupOffsetsRequest({ groupId: "e", topics: [{ topicName }] })],
  [71, () => newGetTelemetrySubscriptionsRequest()],
  [
    72,
    (_version, _name, clientInstanceId) => newPushTelemetryRequest({ clientInstanceId, metrics: encodeOtlp({ name: "m", values: [1] }) }),
  ],
  [74, (version) => newListConfigResourcesRequest({ resourceTypes: version === 0 ? [] : [2, 4, 32] })],
  [
    34,
    (_version, name) =>
      newAlterReplicaLogDirsRequest({
        dirs: [newAlterReplicaLogDir({ path: "/else", topics: [newAlterReplicaLogDirTopic({ name, partitions: [0, 9] })] })],
      }),
  ],
  [35, (_version, name) => newDescribeLogDirsRequest({ topics: [newDescribableLogDirTopic({ topic: name, partitions: [0, 9] })] })],
  [43, (_version, topic) => newElectLeadersRequest({ topicPartitions: [newTopicPartitions({ topic, partitions: [0, 9] })] })],
  [
    45,
    (_version, name) => {
      const partitions = [newReassignablePartition({ replicas: [1] }), newReassignablePartition({ partitionIndex: 9, replicas: null })];
      return newAlterPartitionReassignmentsRequest({ topics: [newReassignableTopic({ name, partitions })] });
    },
  ],
  [
    46,
    (_version, name) =>
      newListPartitionReassignmentsRequest({ topics: [newListPartitionReassignmentsTopics({ name, partitionIndexes: [0, 9] })] }),
  ],
  [
    55,
    (_version, name) => {
      const topicName = name === "known" ? "__cluster_metadata" : name;
      const partitions = [newDescribeQuorumRequestPartitionData()];
      return newDescribeQuorumRequest({ topics: [newDescribeQuorumRequestTopicData({ topicName, partitions })] });
    },
  ],
  [64, (_version, name) => newUnregisterBrokerRequest({ brokerId: name === "known" ? 1 : 2 })],
  [75, (_version, name) => newDescribeTopicPartitionsRequest({ topics: [newTopicRequest({ name }), newTopicRequest({ name: "??" })] })],
  [17, () => newSaslHandshakeRequest({ mechanism: "PLAIN" })],
  [36, () => newSaslAuthenticateRequest()],
  [38, () => newCreateDelegationTokenRequest({ ownerPrincipalType: "", ownerPrincipalName: "" })],
  [39, () => newRenewDelegationTokenRequest()],
  [40, () => newExpireDelegationTokenRequest()],
  [41, () => newDescribeDelegationTokenRequest()],
  [48, (_version, match) => newDescribeClientQuotasRequest({ components: [newComponentData({ entityType: "user", match })] })],
  [
    49,
    (_version, entityName) => {
      const entity = [newAlterClientQuotasRequestEntityData({ entityType: entityName === "known" ? "user" : "planet", entityName })];
      return newAlterClientQuotasRequest({ entries: [newAlterClientQuotasRequestEntryData({ entity })] });
    },
  ],
  [50, (_version, name) => newDescribeUserScramCredentialsRequest({ users: [newUserName({ name })] })],
  [51, (_version, name) => newAlterUserScramCredentialsRequest({ deletions: [newScramCredentialDeletion({ name, mechanism: 1 })] })],
  [
    78,
    (_version, _name, topicId) => {
      const topics = [{ topicId, partitions: [{ partitionIndex: 2, acknowledgementBatches: [] }] }];
      return newShareFetchRequest({ groupId: "g", memberId: "m", maxRecords: 1, topics });
    },
  ],
  [79, () => newShareAcknowledgeRequest({ groupId: "g", memberId: "m", shareSessionEpoch: 1 })],
  [80, () => newAddRaftVoterRequest()],
  [81, () => newRemoveRaftVoterRequest()],
  [83, (_version, _name, topicId) => aboutState(topicId, { stateEpoch: 1, startOffset: 0n })],
  [84, (_version, _name, topicId) => aboutState(topicId, { leaderEpoch: 0 })],
  [
    85,
    (_version, _name, topicId) =>
      aboutState(topicId, { stateEpoch: 1, leaderEpoch: 0, startOffset: 0n, deliveryCompleteCount: -1, stateBatches: [] }),
  ],
  [86, (_version, _name, topicId) => aboutState(topicId, {})],
  [87, (_version, _name, topicId) => aboutState(topicId, { leaderEpoch: 0 })],
  [94, (_version, name) => newUnregisterControllerRequest({ controllerId: name === "known" ? 1 : 2 })],
]);

function aboutState(topicId: string, fields: object) {
  return { groupId: "queue", topics: [{ topicId, partitions: [{ partition: 0, ...fields }] }] };
}

/** What asks for everything that there is, or for what others have to do with the group "g", the consumer group "c" and the transactional id "x". */
export const ASK_FOR_ALL: Readonly<Record<number, (version: number) => unknown>> = {
  3: (version) => newMetadataRequest({ topics: version === 0 ? [] : null }),
  9: (version) =>
    version < 8
      ? newOffsetFetchRequest({ groupId: "g", topics: version < 2 ? [] : null })
      : newOffsetFetchRequest({ groups: [newOffsetFetchRequestGroup({ groupId: "g", topics: null })] }),
  16: () => newListGroupsRequest(),
  29: () =>
    newDescribeAclsRequest({
      resourceNameFilter: null,
      principalFilter: null,
      hostFilter: null,
      resourceTypeFilter: 1,
      patternTypeFilter: 1,
      operation: 1,
      permissionType: 1,
    }),
  35: () => newDescribeLogDirsRequest({ topics: null }),
  43: () => newElectLeadersRequest({ topicPartitions: null }),
  46: () => newListPartitionReassignmentsRequest({ topics: null }),
  48: () => newDescribeClientQuotasRequest(),
  50: () => newDescribeUserScramCredentialsRequest({ users: null }),
  66: () => newListTransactionsRequest(),
  74: () => newListConfigResourcesRequest(),
  75: () => newDescribeTopicPartitionsRequest({ responsePartitionLimit: 2000 }),
};
