/**
 * The "not leader" or "not coordinator" response of each API, for a broker that may have been fenced (`answer-rules.ts`). Every client
 * retries it.
 */
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { lazyList } from "../../protocol/lists/lazy-list.ts";
import { newAddOffsetsToTxnResponse } from "../../protocol/messages/add-offsets-to-txn.ts";
import type { AddPartitionsToTxnRequest } from "../../protocol/messages/add-partitions-to-txn.ts";
import { newAlterShareGroupOffsetsResponse } from "../../protocol/messages/alter-share-group-offsets.ts";
import {
  type ConsumerGroupDescribeRequest,
  newDescribedGroup as newConsumerGroup,
  newConsumerGroupDescribeResponse,
} from "../../protocol/messages/consumer-group-describe.ts";
import { newConsumerGroupHeartbeatResponse } from "../../protocol/messages/consumer-group-heartbeat.ts";
import { type DeleteGroupsRequest, newDeletableGroupResult, newDeleteGroupsResponse } from "../../protocol/messages/delete-groups.ts";
import {
  type DeleteRecordsPartition,
  type DeleteRecordsRequest,
  newDeleteRecordsPartitionResult,
  newDeleteRecordsResponse,
} from "../../protocol/messages/delete-records.ts";
import { newDeleteShareGroupOffsetsResponse } from "../../protocol/messages/delete-share-group-offsets.ts";
import { newPartitionResult as newDeleteStateResult } from "../../protocol/messages/delete-share-group-state.ts";
import { type DescribeGroupsRequest, newDescribedGroup, newDescribeGroupsResponse } from "../../protocol/messages/describe-groups.ts";
import {
  type DescribeProducersRequest,
  newDescribeProducersResponse,
  newPartitionResponse,
} from "../../protocol/messages/describe-producers.ts";
import {
  type DescribeShareGroupOffsetsRequest,
  newDescribeShareGroupOffsetsResponse,
  newDescribeShareGroupOffsetsResponseGroup,
} from "../../protocol/messages/describe-share-group-offsets.ts";
import {
  type DescribeTransactionsRequest,
  newDescribeTransactionsResponse,
  newTransactionState,
} from "../../protocol/messages/describe-transactions.ts";
import { newEndTxnResponse } from "../../protocol/messages/end-txn.ts";
import { newHeartbeatResponse } from "../../protocol/messages/heartbeat.ts";
import { type InitProducerIdRequest, newInitProducerIdResponse } from "../../protocol/messages/init-producer-id.ts";
import { newPartitionResult as newInitializeStateResult } from "../../protocol/messages/initialize-share-group-state.ts";
import { type JoinGroupRequest, newJoinGroupResponse } from "../../protocol/messages/join-group.ts";
import { newLeaveGroupResponse } from "../../protocol/messages/leave-group.ts";
import { newListGroupsResponse } from "../../protocol/messages/list-groups.ts";
import {
  type ListOffsetsPartition,
  type ListOffsetsRequest,
  newListOffsetsPartitionResponse,
  newListOffsetsResponse,
} from "../../protocol/messages/list-offsets.ts";
import { newListTransactionsResponse } from "../../protocol/messages/list-transactions.ts";
import type { OffsetCommitRequest } from "../../protocol/messages/offset-commit.ts";
import { newOffsetDeleteResponse } from "../../protocol/messages/offset-delete.ts";
import type { OffsetFetchRequest } from "../../protocol/messages/offset-fetch.ts";
import {
  newEpochEndOffset,
  newOffsetForLeaderEpochResponse,
  type OffsetForLeaderEpochRequest,
  type OffsetForLeaderPartition,
} from "../../protocol/messages/offset-for-leader-epoch.ts";
import { newPartitionResult as newReadStateResult } from "../../protocol/messages/read-share-group-state.ts";
import { newPartitionResult as newReadStateSummaryResult } from "../../protocol/messages/read-share-group-state-summary.ts";
import {
  newDescribedGroup as newShareGroup,
  newShareGroupDescribeResponse,
  type ShareGroupDescribeRequest,
} from "../../protocol/messages/share-group-describe.ts";
import { newShareGroupHeartbeatResponse } from "../../protocol/messages/share-group-heartbeat.ts";
import {
  newDescribedGroup as newStreamsGroup,
  newStreamsGroupDescribeResponse,
  type StreamsGroupDescribeRequest,
} from "../../protocol/messages/streams-group-describe.ts";
import { newStreamsGroupHeartbeatResponse } from "../../protocol/messages/streams-group-heartbeat.ts";
import { newStreamsGroupTopologyDescriptionUpdateResponse } from "../../protocol/messages/streams-group-topology-description-update.ts";
import { newSyncGroupResponse } from "../../protocol/messages/sync-group.ts";
import type { TxnOffsetCommitRequest } from "../../protocol/messages/txn-offset-commit.ts";
import { newPartitionResult as newWriteStateResult } from "../../protocol/messages/write-share-group-state.ts";
import type { WriteTxnMarkersRequest } from "../../protocol/messages/write-txn-markers.ts";
import type { ErrorFields } from "../group-answers.ts";
import { refuseCommit } from "../handlers/08-offset-commit.ts";
import { refuseOffsetFetch } from "../handlers/09-offset-fetch.ts";
import { refuseAdditions } from "../handlers/24-add-partitions-to-txn.ts";
import { refuseMarkers } from "../handlers/27-write-txn-markers.ts";
import { refuseTxnCommit } from "../handlers/28-txn-offset-commit.ts";
import { refusePartitions, type StateRequest } from "../share/state-requests.ts";

const NOT_LEADER = { errorCode: ErrorCodes.NOT_LEADER_OR_FOLLOWER };
const NOT_COORDINATOR = { errorCode: ErrorCodes.NOT_COORDINATOR };
/**
 * The error with which a possibly fenced broker rejects requests that admin clients send to every broker, such as ListGroups. Clients retry
 * it at the same broker.
 */
const LOADING = { errorCode: ErrorCodes.COORDINATOR_LOAD_IN_PROGRESS };

// --- partitions ---

export function listOffsets({ topics }: ListOffsetsRequest) {
  const refuse = ({ partitionIndex }: ListOffsetsPartition) => newListOffsetsPartitionResponse({ partitionIndex, ...NOT_LEADER });
  return {
    ...newListOffsetsResponse(),
    topics: lazyList(topics, ({ name, partitions }) => ({ name, partitions: lazyList(partitions, refuse) })),
  };
}

export function offsetForLeaderEpoch({ topics }: OffsetForLeaderEpochRequest) {
  const refuse = ({ partition }: OffsetForLeaderPartition) => newEpochEndOffset({ partition, ...NOT_LEADER });
  return {
    ...newOffsetForLeaderEpochResponse(),
    topics: lazyList(topics, ({ topic, partitions }) => ({ topic, partitions: lazyList(partitions, refuse) })),
  };
}

export function deleteRecords({ topics }: DeleteRecordsRequest) {
  const refuse = ({ partitionIndex }: DeleteRecordsPartition) =>
    newDeleteRecordsPartitionResult({ partitionIndex, lowWatermark: -1n, ...NOT_LEADER });
  return newDeleteRecordsResponse({
    topics: topics.map(({ name, partitions }) => ({ name, partitions: partitions.map(refuse) })),
  });
}

export function describeProducers({ topics }: DescribeProducersRequest) {
  const refuse = (partitionIndex: number) => newPartitionResponse({ partitionIndex, ...NOT_LEADER });
  return {
    ...newDescribeProducersResponse(),
    topics: lazyList(topics, ({ name, partitionIndexes }) => ({ name, partitions: lazyList(partitionIndexes, refuse) })),
  };
}

export function writeTxnMarkers(request: WriteTxnMarkersRequest) {
  return refuseMarkers(request, NOT_LEADER.errorCode);
}

// --- groups ---

export function offsetCommit(request: OffsetCommitRequest) {
  return refuseCommit(request, NOT_COORDINATOR.errorCode);
}

export function offsetFetch(request: OffsetFetchRequest, apiVersion: number) {
  return refuseOffsetFetch(request, apiVersion, NOT_COORDINATOR.errorCode);
}

export function joinGroup({ memberId }: JoinGroupRequest, apiVersion: number) {
  return newJoinGroupResponse({ memberId, protocolName: apiVersion >= 7 ? null : "", ...NOT_COORDINATOR });
}

export const heartbeat = () => newHeartbeatResponse(NOT_COORDINATOR);
export const leaveGroup = () => newLeaveGroupResponse(NOT_COORDINATOR);
export const syncGroup = () => newSyncGroupResponse(NOT_COORDINATOR);
export const consumerGroupHeartbeat = () => newConsumerGroupHeartbeatResponse(NOT_COORDINATOR);
export const offsetDelete = () => newOffsetDeleteResponse(NOT_COORDINATOR);
export const listGroups = () => newListGroupsResponse(LOADING);

export function describeGroups({ groups }: DescribeGroupsRequest) {
  return { ...newDescribeGroupsResponse(), groups: lazyList(groups, (groupId) => newDescribedGroup({ groupId, ...NOT_COORDINATOR })) };
}

export function consumerGroupDescribe({ groupIds }: ConsumerGroupDescribeRequest) {
  return {
    ...newConsumerGroupDescribeResponse(),
    groups: lazyList(groupIds, (groupId) => newConsumerGroup({ groupId, ...NOT_COORDINATOR })),
  };
}

export const shareGroupHeartbeat = () => newShareGroupHeartbeatResponse(NOT_COORDINATOR);
export const alterShareGroupOffsets = () => newAlterShareGroupOffsetsResponse(NOT_COORDINATOR);
export const deleteShareGroupOffsets = () => newDeleteShareGroupOffsetsResponse(NOT_COORDINATOR);

export function shareGroupDescribe({ groupIds }: ShareGroupDescribeRequest) {
  return { ...newShareGroupDescribeResponse(), groups: lazyList(groupIds, (groupId) => newShareGroup({ groupId, ...NOT_COORDINATOR })) };
}

export function describeShareGroupOffsets(request: DescribeShareGroupOffsetsRequest) {
  const groups = request.groups.map(({ groupId }) => newDescribeShareGroupOffsetsResponseGroup({ groupId, ...NOT_COORDINATOR }));
  return newDescribeShareGroupOffsetsResponse({ groups });
}

export const streamsGroupHeartbeat = () => newStreamsGroupHeartbeatResponse(NOT_COORDINATOR);
export const streamsGroupTopologyDescriptionUpdate = () => newStreamsGroupTopologyDescriptionUpdateResponse(NOT_COORDINATOR);

export function streamsGroupDescribe({ groupIds }: StreamsGroupDescribeRequest) {
  return {
    ...newStreamsGroupDescribeResponse(),
    groups: lazyList(groupIds, (groupId) => newStreamsGroup({ groupId, ...NOT_COORDINATOR })),
  };
}

export function deleteGroups({ groupsNames }: DeleteGroupsRequest) {
  const results = [...new Set(groupsNames)].map((groupId) => newDeletableGroupResult({ groupId, ...NOT_COORDINATOR }));
  return newDeleteGroupsResponse({ results });
}

// --- transactions ---

export function initProducerId({ transactionalId }: InitProducerIdRequest) {
  // A producer without a transactional id has no coordinator to look for.
  return newInitProducerIdResponse({ producerId: -1n, producerEpoch: -1, ...(transactionalId === null ? LOADING : NOT_COORDINATOR) });
}

export function addPartitionsToTxn(request: AddPartitionsToTxnRequest, apiVersion: number) {
  return refuseAdditions(request, apiVersion, NOT_COORDINATOR.errorCode);
}

export function txnOffsetCommit(request: TxnOffsetCommitRequest) {
  return refuseTxnCommit(request, NOT_COORDINATOR.errorCode);
}

export const addOffsetsToTxn = () => newAddOffsetsToTxnResponse(NOT_COORDINATOR);
export const endTxn = () => newEndTxnResponse({ producerId: -1n, producerEpoch: -1, ...NOT_COORDINATOR });
export const listTransactions = () => newListTransactionsResponse(LOADING);

export function describeTransactions({ transactionalIds }: DescribeTransactionsRequest) {
  const transactionStates = transactionalIds.map((transactionalId) => newTransactionState({ transactionalId, ...NOT_COORDINATOR }));
  return newDescribeTransactionsResponse({ transactionStates });
}

// --- the state of share groups ---

const refuseStates =
  <Result>(newResult: (fields: { partition: number } & ErrorFields) => Result) =>
  (request: StateRequest<{ partition: number }>) =>
    refusePartitions(request, newResult, { code: ErrorCodes.NOT_COORDINATOR, message: null });

export const initializeShareGroupState = refuseStates(newInitializeStateResult);
export const readShareGroupState = refuseStates(newReadStateResult);
export const writeShareGroupState = refuseStates(newWriteStateResult);
export const deleteShareGroupState = refuseStates(newDeleteStateResult);
export const readShareGroupStateSummary = refuseStates(newReadStateSummaryResult);
