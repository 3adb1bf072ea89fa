/**
 * The records of share groups in __consumer_offsets, in Kafka 4.4's formats, value version 0 each:
 *
 *     key type 10  ShareGroupMemberMetadata             a member's subscription and client details
 *     key type 11  ShareGroupMetadata                   the group's epoch and the hash of its topics' metadata
 *     key type 12  ShareGroupTargetAssignmentMetadata   the epoch of the target, and when it was made
 *     key type 13  ShareGroupTargetAssignmentMember     a member's target
 *     key type 14  ShareGroupCurrentMemberAssignment    a member's current assignment
 *     key type 15  ShareGroupStatePartitionMetadata     which partitions have state
 */

import { shareGroupCurrentMemberAssignmentRecord } from "../../protocol/messages/records/share-group-current-member-assignment.ts";
import { shareGroupMemberMetadataRecord } from "../../protocol/messages/records/share-group-member-metadata.ts";
import { shareGroupMetadataRecord } from "../../protocol/messages/records/share-group-metadata.ts";
import {
  shareGroupStatePartitionMetadataRecord,
  type TopicPartitionsInfo,
} from "../../protocol/messages/records/share-group-state-partition-metadata.ts";
import {
  shareGroupTargetAssignmentMemberRecord,
  type TopicPartition,
} from "../../protocol/messages/records/share-group-target-assignment-member.ts";
import { shareGroupTargetAssignmentMetadataRecord } from "../../protocol/messages/records/share-group-target-assignment-metadata.ts";
import { type Assignment, MEMBER_STATES } from "../consumer/consumer-group-types.ts";
import type { GroupRecord } from "../group-types.ts";
import { sortedUnique } from "../members/member-plans.ts";
import { encode, fromTargetEpoch, makeDecoder, toTargetEpoch } from "../members/member-records.ts";
import type { Decoded } from "../members/member-types.ts";
import type { NamedPartitions, ShareChange, ShareWords } from "./share-group-types.ts";

export function encodeShareChange(groupId: string, change: ShareChange): GroupRecord {
  switch (change.kind) {
    case "member":
      return encode(shareGroupMemberMetadataRecord, { groupId, memberId: change.memberId }, change.value, (value) => ({
        rackId: value.rackId ?? null,
        clientId: value.clientId,
        clientHost: value.clientHost,
        subscribedTopicNames: [...value.topics],
      }));
    case "group-epoch":
      return encode(shareGroupMetadataRecord, { groupId }, change.value, (value) => value);
    case "target-epoch":
      return encode(shareGroupTargetAssignmentMetadataRecord, { groupId }, change.value, toTargetEpoch);
    case "target":
      return encode(shareGroupTargetAssignmentMemberRecord, { groupId, memberId: change.memberId }, change.value, (value) => ({
        topicPartitions: toTopicPartitions(value),
      }));
    case "progress":
      return encode(shareGroupCurrentMemberAssignmentRecord, { groupId, memberId: change.memberId }, change.value, (value) => ({
        memberEpoch: value.epoch,
        previousMemberEpoch: value.previousEpoch,
        state: MEMBER_STATES.stable,
        assignedPartitions: toTopicPartitions(value.assigned),
      }));
    case "state-index":
      return encode(shareGroupStatePartitionMetadataRecord, { groupId }, change.value, (value) => ({
        initializingTopics: toInfos(value.initializing),
        initializedTopics: toInfos(value.initialized),
        deletingTopics: Array.from(value.deleting, ([topicId, topicName]) => ({ topicId, topicName })),
      }));
  }
}

/** Returns undefined if the record does not belong to a share group. Throws DecodeError if it is not in Kafka's format. */
export function decodeShareChange(type: number, key: Uint8Array, bytes: Uint8Array | null): Decoded<ShareWords> | undefined {
  const decode = makeDecoder(key, bytes);
  switch (type) {
    case shareGroupMemberMetadataRecord.type: {
      const { groupId, memberId, value } = decode(shareGroupMemberMetadataRecord, (stored) => ({
        rackId: stored.rackId ?? undefined,
        clientId: stored.clientId,
        clientHost: stored.clientHost,
        topics: sortedUnique(stored.subscribedTopicNames),
      }));
      return { groupId, change: { kind: "member", memberId, value } };
    }
    case shareGroupMetadataRecord.type: {
      const { groupId, value } = decode(shareGroupMetadataRecord, ({ epoch, metadataHash }) => ({ epoch, metadataHash }));
      return { groupId, change: { kind: "group-epoch", value } };
    }
    case shareGroupTargetAssignmentMetadataRecord.type: {
      const { groupId, value } = decode(shareGroupTargetAssignmentMetadataRecord, fromTargetEpoch);
      return { groupId, change: { kind: "target-epoch", value } };
    }
    case shareGroupTargetAssignmentMemberRecord.type: {
      const { groupId, memberId, value } = decode(shareGroupTargetAssignmentMemberRecord, (stored) => toAssignment(stored.topicPartitions));
      return { groupId, change: { kind: "target", memberId, value } };
    }
    case shareGroupCurrentMemberAssignmentRecord.type: {
      const { groupId, memberId, value } = decode(shareGroupCurrentMemberAssignmentRecord, (stored) => ({
        epoch: stored.memberEpoch,
        previousEpoch: stored.previousMemberEpoch,
        assigned: toAssignment(stored.assignedPartitions),
      }));
      return { groupId, change: { kind: "progress", memberId, value } };
    }
    case shareGroupStatePartitionMetadataRecord.type: {
      const { groupId, value } = decode(shareGroupStatePartitionMetadataRecord, (stored) => ({
        initializing: fromInfos(stored.initializingTopics),
        initialized: fromInfos(stored.initializedTopics),
        deleting: new Map(stored.deletingTopics.map(({ topicId, topicName }) => [topicId, topicName])),
      }));
      return { groupId, change: { kind: "state-index", value } };
    }
    default:
      return undefined;
  }
}

function toTopicPartitions(assignment: Assignment): TopicPartition[] {
  return Array.from(assignment, ([topicId, partitions]) => ({ topicId, partitions: [...partitions] }));
}

function toAssignment(topics: readonly TopicPartition[]): Assignment {
  return new Map(topics.filter(hasPartitions).map(({ topicId, partitions }) => [topicId, ascending(partitions)]));
}

function toInfos(topics: ReadonlyMap<string, NamedPartitions>): TopicPartitionsInfo[] {
  return Array.from(topics, ([topicId, { name, partitions }]) => ({ topicId, topicName: name, partitions: [...partitions] }));
}

function fromInfos(topics: readonly TopicPartitionsInfo[]): ReadonlyMap<string, NamedPartitions> {
  return new Map(
    topics.filter(hasPartitions).map((topic) => [topic.topicId, { name: topic.topicName, partitions: ascending(topic.partitions) }]),
  );
}

function hasPartitions({ partitions }: TopicPartition): boolean {
  return partitions.length > 0;
}

function ascending(partitions: readonly number[]): number[] {
  return [...new Set(partitions)].sort((a, b) => a - b);
}
