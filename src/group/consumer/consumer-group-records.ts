/**
 * The records of consumer groups in __consumer_offsets (KIP-848), in Kafka 4.4's formats, value version 0 each:
 *
 *     key type 3   ConsumerGroupMetadata                   the group's epoch and the hash of its topics' metadata
 *     key type 5   ConsumerGroupMemberMetadata             a member's subscription and client details
 *     key type 6   ConsumerGroupTargetAssignmentMetadata   the epoch of the target, and when it was made
 *     key type 7   ConsumerGroupTargetAssignmentMember     a member's target
 *     key type 8   ConsumerGroupCurrentMemberAssignment    a member's current assignment
 *     key type 16  ConsumerGroupRegularExpression          the topics that a pattern matched
 *
 * Key type 4 (ConsumerGroupPartitionMetadata) was written before Kafka 4.1. The hash has replaced it, so it is ignored.
 */
import { copyBytes } from "../../base/copy-bytes.ts";
import { decodeRecordKey } from "../../protocol/coordinator-record.ts";
import {
  type ConsumerGroupCurrentMemberAssignmentValue,
  consumerGroupCurrentMemberAssignmentRecord,
  type TopicPartitions,
} from "../../protocol/messages/records/consumer-group-current-member-assignment.ts";
import {
  type ConsumerGroupMemberMetadataValue,
  consumerGroupMemberMetadataRecord,
} from "../../protocol/messages/records/consumer-group-member-metadata.ts";
import { consumerGroupMetadataRecord, newConsumerGroupMetadataValue } from "../../protocol/messages/records/consumer-group-metadata.ts";
import { consumerGroupPartitionMetadataRecord } from "../../protocol/messages/records/consumer-group-partition-metadata.ts";
import { consumerGroupRegularExpressionRecord } from "../../protocol/messages/records/consumer-group-regular-expression.ts";
import { consumerGroupTargetAssignmentMemberRecord } from "../../protocol/messages/records/consumer-group-target-assignment-member.ts";
import { consumerGroupTargetAssignmentMetadataRecord } from "../../protocol/messages/records/consumer-group-target-assignment-metadata.ts";
import type { GroupRecord } from "../group-types.ts";
import { encode, fromTargetEpoch, makeDecoder, toTargetEpoch } from "../members/member-records.ts";
import type { Decoded } from "../members/member-types.ts";
import { ASSIGNORS } from "./assignors.ts";
import {
  type ConsumerWords,
  type GroupChange,
  MEMBER_STATES,
  type MemberProgress,
  type MemberState,
  type MemberSubscription,
  type OwnedPartitions,
} from "./consumer-group-types.ts";

// --- encode ---

export function encodeChange(groupId: string, change: GroupChange): GroupRecord {
  switch (change.kind) {
    case "member":
      return encode(consumerGroupMemberMetadataRecord, { groupId, memberId: change.memberId }, change.value, toMember);
    case "group-epoch":
      return encode(consumerGroupMetadataRecord, { groupId }, change.value, newConsumerGroupMetadataValue);
    case "target-epoch":
      return encode(consumerGroupTargetAssignmentMetadataRecord, { groupId }, change.value, toTargetEpoch);
    case "target":
      return encode(consumerGroupTargetAssignmentMemberRecord, { groupId, memberId: change.memberId }, change.value, (value) => ({
        topicPartitions: Array.from(value, ([topicId, partitions]) => ({ topicId, partitions: [...partitions] })),
      }));
    case "progress":
      return encode(consumerGroupCurrentMemberAssignmentRecord, { groupId, memberId: change.memberId }, change.value, toProgress);
    case "pattern":
      return encode(consumerGroupRegularExpressionRecord, { groupId, regularExpression: change.pattern }, change.value, (value) => ({
        topics: [...value.topics],
        version: value.version,
        timestamp: BigInt(value.timestampMs),
      }));
  }
}

function toMember(subscription: MemberSubscription): ConsumerGroupMemberMetadataValue {
  const { classic } = subscription;
  return {
    instanceId: subscription.instanceId ?? null,
    rackId: subscription.rackId ?? null,
    clientId: subscription.clientId,
    clientHost: subscription.clientHost,
    subscribedTopicNames: [...subscription.topics],
    subscribedTopicRegex: subscription.pattern,
    rebalanceTimeoutMs: subscription.rebalanceTimeoutMs,
    serverAssignor: subscription.serverAssignor ?? null,
    classicMemberMetadata:
      classic === undefined
        ? null
        : {
            sessionTimeoutMs: classic.sessionTimeoutMs,
            supportedProtocols: classic.protocols.map(({ name, metadata }) => ({ name, metadata })),
          },
  };
}

function toProgress(progress: MemberProgress): ConsumerGroupCurrentMemberAssignmentValue {
  return {
    memberEpoch: progress.epoch,
    previousMemberEpoch: progress.previousEpoch,
    state: MEMBER_STATES[progress.state],
    assignedPartitions: toTopicPartitions(progress.assigned),
    partitionsPendingRevocation: toTopicPartitions(progress.pendingRevocation),
  };
}

function toTopicPartitions(owned: OwnedPartitions): TopicPartitions[] {
  return Array.from(owned, ([topicId, epochs]) => ({ topicId, partitions: [...epochs.keys()], assignmentEpochs: [...epochs.values()] }));
}

// --- decode ---

/** Returns undefined if the record does not belong to a consumer group. Throws DecodeError if it is not in Kafka's format. */
export function decodeChange(type: number, key: Uint8Array, bytes: Uint8Array | null): Decoded<ConsumerWords> | undefined {
  const decode = makeDecoder(key, bytes);
  switch (type) {
    case consumerGroupMetadataRecord.type: {
      const { groupId, value } = decode(consumerGroupMetadataRecord, (stored) => stored);
      return { groupId, change: { kind: "group-epoch", value } };
    }
    case consumerGroupPartitionMetadataRecord.type:
      return { groupId: decodeRecordKey(consumerGroupPartitionMetadataRecord, key).groupId, change: undefined };
    case consumerGroupMemberMetadataRecord.type: {
      const { groupId, memberId, value } = decode(consumerGroupMemberMetadataRecord, fromMember);
      return { groupId, change: { kind: "member", memberId, value } };
    }
    case consumerGroupTargetAssignmentMetadataRecord.type: {
      const { groupId, value } = decode(consumerGroupTargetAssignmentMetadataRecord, fromTargetEpoch);
      return { groupId, change: { kind: "target-epoch", value } };
    }
    case consumerGroupTargetAssignmentMemberRecord.type: {
      const { groupId, memberId, value } = decode(consumerGroupTargetAssignmentMemberRecord, ({ topicPartitions }) => {
        return new Map(topicPartitions.map(({ topicId, partitions }) => [topicId, partitions.sort((a, b) => a - b)]));
      });
      return { groupId, change: { kind: "target", memberId, value } };
    }
    case consumerGroupCurrentMemberAssignmentRecord.type: {
      const { groupId, memberId, value } = decode(consumerGroupCurrentMemberAssignmentRecord, fromProgress);
      return { groupId, change: { kind: "progress", memberId, value } };
    }
    case consumerGroupRegularExpressionRecord.type: {
      const { groupId, regularExpression, value } = decode(consumerGroupRegularExpressionRecord, ({ topics, version, timestamp }) => {
        return { topics, version, timestampMs: Number(timestamp) };
      });
      return { groupId, change: { kind: "pattern", pattern: regularExpression, value } };
    }
    default:
      return undefined;
  }
}

function fromMember(value: ConsumerGroupMemberMetadataValue): MemberSubscription {
  const { classicMemberMetadata: classic } = value;
  return {
    instanceId: value.instanceId ?? undefined,
    rackId: value.rackId ?? undefined,
    clientId: value.clientId,
    clientHost: value.clientHost,
    topics: value.subscribedTopicNames,
    pattern: value.subscribedTopicRegex ?? "",
    rebalanceTimeoutMs: value.rebalanceTimeoutMs,
    // A stored assignor name that Weir does not know is ignored. The record may come from Apache Kafka, where it can name a plug-in
    // assignor.
    serverAssignor: ASSIGNORS.has(value.serverAssignor ?? "") ? (value.serverAssignor ?? undefined) : undefined,
    classic:
      classic === null
        ? undefined
        : {
            sessionTimeoutMs: classic.sessionTimeoutMs,
            protocols: classic.supportedProtocols.map(({ name, metadata }) => ({ name, metadata: copyBytes(metadata) })),
          },
  };
}

function fromProgress(value: ConsumerGroupCurrentMemberAssignmentValue): MemberProgress {
  return {
    epoch: value.memberEpoch,
    previousEpoch: value.previousMemberEpoch,
    state: stateOf(value.state),
    assigned: fromTopicPartitions(value.assignedPartitions, value.memberEpoch),
    pendingRevocation: fromTopicPartitions(value.partitionsPendingRevocation, value.memberEpoch),
  };
}

/**
 * Converts a stored member state number to its name. A number from a newer Kafka version becomes "unknown". The member must then rejoin.
 */
function stateOf(value: number): MemberState {
  for (const [name, number] of Object.entries(MEMBER_STATES)) if (number === value) return name as MemberState;
  return "unknown";
}

/** Records from before Kafka 4.4 have no assignment epochs, so the member epoch is used instead. */
function fromTopicPartitions(topics: readonly TopicPartitions[], memberEpoch: number): OwnedPartitions {
  return new Map(
    topics.map(({ topicId, partitions, assignmentEpochs }) => [
      topicId,
      new Map(partitions.map((partition, index) => [partition, assignmentEpochs?.[index] ?? memberEpoch])),
    ]),
  );
}
