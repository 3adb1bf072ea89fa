/**
 * The records of streams groups in __consumer_offsets, in Kafka 4.4's formats, value version 0 each:
 *
 *     key type 17  StreamsGroupMetadata                   the group's epoch, the hash of its topics, whether they fit, its settings
 *     key type 19  StreamsGroupMemberMetadata             a member's process, endpoint and client details
 *     key type 20  StreamsGroupTargetAssignmentMetadata   the epoch of the target, and when it was made
 *     key type 21  StreamsGroupTargetAssignmentMember     a member's target
 *     key type 22  StreamsGroupCurrentMemberAssignment    a member's current assignment
 *     key type 23  StreamsGroupTopology                   the topology of the first member
 */
import {
  streamsGroupCurrentMemberAssignmentRecord as progressRecord,
  type StreamsGroupCurrentMemberAssignmentValue,
  type TaskIds,
} from "../../protocol/messages/records/streams-group-current-member-assignment.ts";
import { streamsGroupMemberMetadataRecord as memberRecord } from "../../protocol/messages/records/streams-group-member-metadata.ts";
import {
  streamsGroupMetadataRecord as epochRecord,
  newStreamsGroupMetadataValue,
} from "../../protocol/messages/records/streams-group-metadata.ts";
import { streamsGroupTargetAssignmentMemberRecord as targetRecord } from "../../protocol/messages/records/streams-group-target-assignment-member.ts";
import { streamsGroupTargetAssignmentMetadataRecord as targetEpochRecord } from "../../protocol/messages/records/streams-group-target-assignment-metadata.ts";
import { streamsGroupTopologyRecord as topologyRecord } from "../../protocol/messages/records/streams-group-topology.ts";
import type { GroupRecord } from "../group-types.ts";
import { encode, fromTargetEpoch, makeDecoder, toTargetEpoch } from "../members/member-records.ts";
import type { Decoded } from "../members/member-types.ts";
import { MEMBER_STATES, type MemberState, type StreamsChange, type StreamsProgress, type StreamsWords } from "./streams-group-types.ts";
import { fromTaskLists, type HeldTasks, toTaskId, toTaskLists } from "./tasks.ts";

export function encodeStreamsChange(groupId: string, change: StreamsChange): GroupRecord {
  switch (change.kind) {
    case "group-epoch":
      return encode(epochRecord, { groupId }, change.value, ({ assignmentConfigs, ...rest }) =>
        newStreamsGroupMetadataValue({ ...rest, lastAssignmentConfigs: [...assignmentConfigs] }),
      );
    case "topology":
      return encode(topologyRecord, { groupId }, change.value, (topology) => topology);
    case "member":
      return encode(memberRecord, { groupId, memberId: change.memberId }, change.value, ({ endpoint, ...rest }) => ({
        ...rest,
        instanceId: rest.instanceId ?? null,
        rackId: rest.rackId ?? null,
        userEndpoint: endpoint ?? null,
        clientTags: [...rest.clientTags],
      }));
    case "target-epoch":
      return encode(targetEpochRecord, { groupId }, change.value, toTargetEpoch);
    case "target":
      return encode(targetRecord, { groupId, memberId: change.memberId }, change.value, ({ active, standby }) => ({
        activeTasks: toTaskLists(active),
        standbyTasks: toTaskLists(standby),
        warmupTasks: [],
      }));
    case "progress":
      return encode(progressRecord, { groupId, memberId: change.memberId }, change.value, toProgress);
  }
}

function toProgress({
  epoch,
  previousEpoch,
  state,
  assigned,
  pendingRevocation,
}: StreamsProgress): StreamsGroupCurrentMemberAssignmentValue {
  const toActive = ({ active }: HeldTasks): TaskIds[] =>
    toTaskLists(active.keys()).map((list) => ({
      ...list,
      assignmentEpochs: list.partitions.map((partition) => active.get(toTaskId(list.subtopologyId, partition))!),
    }));
  const toStandby = ({ standby }: HeldTasks): TaskIds[] => toTaskLists(standby).map((list) => ({ ...list, assignmentEpochs: null }));
  return {
    memberEpoch: epoch,
    previousMemberEpoch: previousEpoch,
    state: MEMBER_STATES[state],
    activeTasks: toActive(assigned),
    standbyTasks: toStandby(assigned),
    warmupTasks: [],
    activeTasksPendingRevocation: toActive(pendingRevocation),
    standbyTasksPendingRevocation: toStandby(pendingRevocation),
    warmupTasksPendingRevocation: [],
  };
}

/** Returns undefined if the record does not belong to a streams group. Throws DecodeError if it is not in Kafka's format. */
export function decodeStreamsChange(type: number, key: Uint8Array, bytes: Uint8Array | null): Decoded<StreamsWords> | undefined {
  const decode = makeDecoder(key, bytes);
  switch (type) {
    case epochRecord.type: {
      const { groupId, value } = decode(epochRecord, ({ epoch, metadataHash, validatedTopologyEpoch, lastAssignmentConfigs }) => {
        return { epoch, metadataHash, validatedTopologyEpoch, assignmentConfigs: lastAssignmentConfigs ?? [] };
      });
      return { groupId, change: { kind: "group-epoch", value } };
    }
    case topologyRecord.type: {
      const { groupId, value } = decode(topologyRecord, (topology) => topology);
      return { groupId, change: { kind: "topology", value } };
    }
    case memberRecord.type: {
      const { groupId, memberId, value } = decode(memberRecord, ({ userEndpoint, instanceId, rackId, ...rest }) => {
        return { ...rest, instanceId: instanceId ?? undefined, rackId: rackId ?? undefined, endpoint: userEndpoint ?? undefined };
      });
      return { groupId, change: { kind: "member", memberId, value } };
    }
    case targetEpochRecord.type: {
      const { groupId, value } = decode(targetEpochRecord, fromTargetEpoch);
      return { groupId, change: { kind: "target-epoch", value } };
    }
    case targetRecord.type: {
      const { groupId, memberId, value } = decode(targetRecord, ({ activeTasks, standbyTasks }) => {
        return { active: fromTaskLists(activeTasks), standby: fromTaskLists(standbyTasks) };
      });
      return { groupId, change: { kind: "target", memberId, value } };
    }
    case progressRecord.type: {
      const { groupId, memberId, value } = decode(progressRecord, fromProgress);
      return { groupId, change: { kind: "progress", memberId, value } };
    }
    default:
      return undefined;
  }
}

function fromProgress(value: StreamsGroupCurrentMemberAssignmentValue): StreamsProgress {
  // Older records of Kafka have no assignment epochs, so the member epoch is used instead.
  const toHeld = (active: readonly TaskIds[], standby: readonly TaskIds[]): HeldTasks => ({
    active: new Map(
      active.flatMap(({ subtopologyId, partitions, assignmentEpochs }) =>
        partitions.map((partition, index) => [toTaskId(subtopologyId, partition), assignmentEpochs?.[index] ?? value.memberEpoch] as const),
      ),
    ),
    standby: fromTaskLists(standby),
  });
  return {
    epoch: value.memberEpoch,
    previousEpoch: value.previousMemberEpoch,
    state: (Object.keys(MEMBER_STATES) as MemberState[]).find((state) => MEMBER_STATES[state] === value.state) ?? "unknown",
    assigned: toHeld(value.activeTasks, value.standbyTasks),
    pendingRevocation: toHeld(value.activeTasksPendingRevocation, value.standbyTasksPendingRevocation),
  };
}
