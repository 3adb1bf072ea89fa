/** ListPartitionReassignments (key 46), version 0 (KIP-455). It lists the ongoing partition moves of all brokers that respond. */

import type { OngoingMove } from "../../cluster/cluster-admin.ts";
import type { ImageView, TopicView } from "../../metadata/cluster-metadata.ts";
import { getAssignment } from "../../metadata/replica-assignments.ts";
import { type Lazy, lazyList } from "../../protocol/lists/lazy-list.ts";
import {
  type ListPartitionReassignmentsRequest,
  type ListPartitionReassignmentsResponse,
  listPartitionReassignmentsApi,
  newListPartitionReassignmentsResponse,
  type OngoingPartitionReassignment,
} from "../../protocol/messages/list-partition-reassignments.ts";
import { type ApiError, clampDeadline } from "../answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { unlessEmpty, visitAll } from "../listings/split-work.ts";
import type { ApiServices } from "../services.ts";
import { Replicas } from "../topics/replicas.ts";

type Services = Pick<ApiServices, "admin" | "clock" | "metadata">;

export class ListPartitionReassignmentsHandler extends BaseHandler<
  Services,
  ListPartitionReassignmentsRequest,
  Lazy<ListPartitionReassignmentsResponse>
> {
  readonly api = listPartitionReassignmentsApi;
  readonly minVersion = 0;
  readonly maxVersion = 0;

  async handle(
    { topics: wanted, timeoutMs }: ListPartitionReassignmentsRequest,
    context: RequestContext,
  ): Promise<Lazy<ListPartitionReassignmentsResponse>> {
    const { clock, metadata, admin } = this.services;
    const moves = wanted?.length === 0 ? [] : await admin.listMoves(clampDeadline(timeoutMs));
    const wantedPartitions = new Map<string, readonly number[]>();
    await visitAll(clock, context, wanted ?? [], ({ name, partitionIndexes }) => wantedPartitions.set(name, partitionIndexes));
    const byTopic = new Map<string, OngoingMove[]>();
    await visitAll(clock, context, moves, (move) => byTopic.getOrInsert(move.topicId, []).push(move));
    const { image } = metadata;
    const replicas = new Replicas(image, this.services);
    const topics = lazyList(byTopic, ([topicId, ofTopic]) => {
      const topic = image.getTopicById(topicId);
      if (topic === undefined) return undefined;
      const { name } = topic;
      const indexes = wanted === null ? undefined : new Set(wantedPartitions.get(name));
      const describe = (move: OngoingMove) =>
        indexes?.has(move.partition) === false ? undefined : describeMove(image, replicas, topic, move);
      return unlessEmpty(clock, context, ofTopic.values(), describe, (partitions) => ({ name, partitions }));
    });
    return { ...newListPartitionReassignmentsResponse({ errorMessage: null }), topics };
  }

  override refuse(_request: ListPartitionReassignmentsRequest, { code, message }: ApiError): ListPartitionReassignmentsResponse {
    return newListPartitionReassignmentsResponse({ errorCode: code, errorMessage: message });
  }
}

/** Describes one ongoing reassignment. As in Kafka, `replicas` has the target replicas, followed by the replicas that are being removed. */
function describeMove(
  image: ImageView,
  replicas: Replicas,
  topic: TopicView,
  { partition, toNodeId }: OngoingMove,
): OngoingPartitionReassignment {
  const { leaderEpoch, replicaNodes: before } = replicas.describe(topic, partition);
  const assignment = getAssignment(image, topic.topicId, partition, leaderEpoch);
  const assigned = assignment.target ?? assignment.replicas;
  const after = replicas.list(toNodeId, assigned?.length ?? topic.replicationFactor, assigned ?? []);
  const removingReplicas = before.filter((nodeId) => !after.includes(nodeId));
  return {
    partitionIndex: partition,
    replicas: [...after, ...removingReplicas],
    addingReplicas: after.filter((nodeId) => !before.includes(nodeId)),
    removingReplicas,
  };
}
