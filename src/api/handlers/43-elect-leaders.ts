/**
 * ElectLeaders (key 43), versions 0-2. There is never anything to elect. A partition's leader is always listed as its first replica, so it
 * is already the preferred leader. If a leader stops, its partitions get new ones automatically.
 */
import type { ImageView } from "../../metadata/cluster-metadata.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { indexedList, type Lazy, lazyList } from "../../protocol/lists/lazy-list.ts";
import {
  type ElectLeadersRequest,
  type ElectLeadersResponse,
  electLeadersApi,
  newElectLeadersResponse,
} from "../../protocol/messages/elect-leaders.ts";
import { type ApiError, errorFieldsOf } from "../answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import type { ApiServices } from "../services.ts";
import { Replicas } from "../topics/replicas.ts";

type Services = Pick<ApiServices, "admin" | "clock" | "metadata">;

const PREFERRED = 0;
const UNCLEAN = 1;

export class ElectLeadersHandler extends BaseHandler<Services, ElectLeadersRequest, Lazy<ElectLeadersResponse>> {
  readonly api = electLeadersApi;
  readonly minVersion = 0;
  readonly maxVersion = 2;

  handle({ electionType, topicPartitions }: ElectLeadersRequest): Lazy<ElectLeadersResponse> {
    const { image } = this.services.metadata;
    const replicas = new Replicas(image, this.services);
    const isKnownType = electionType === PREFERRED || electionType === UNCLEAN;
    const unknownType = { code: ErrorCodes.INVALID_REQUEST, message: `Unknown election type ${electionType}` };
    const elect = (topic: string, partition: number): ApiError =>
      isKnownType ? electLeader(image, replicas, topic, partition, electionType) : unknownType;
    const describe = (topic: string, count: number, indexes?: readonly number[]) => {
      const partitionResult = indexedList(count, (at) => {
        const partitionId = indexes?.[at] ?? at;
        const error = elect(topic, partitionId);
        // If all partitions are requested, Kafka leaves out those that need no election.
        if (indexes === undefined && error.code === ErrorCodes.ELECTION_NOT_NEEDED) return undefined;
        return { partitionId, errorCode: error.code, errorMessage: error.message };
      });
      return { topic, partitionResult };
    };
    const replicaElectionResults =
      topicPartitions === null
        ? lazyList(isKnownType ? image.topics() : [], ({ name, partitionCount }) => describe(name, partitionCount))
        : lazyList(topicPartitions, ({ topic, partitions }) => describe(topic, partitions.length, partitions));
    return { ...newElectLeadersResponse({ errorCode: isKnownType ? ErrorCodes.NONE : unknownType.code }), replicaElectionResults };
  }

  override refuse({ topicPartitions }: ElectLeadersRequest, error: ApiError, { apiVersion }: RequestContext): Lazy<ElectLeadersResponse> {
    const replicaElectionResults = lazyList(topicPartitions ?? [], ({ topic, partitions }) => ({
      topic,
      partitionResult: lazyList(partitions, (partitionId) => ({ partitionId, ...errorFieldsOf(error) })),
    }));
    // Version 0 has no top-level error code.
    return { ...newElectLeadersResponse({ errorCode: apiVersion === 0 ? ErrorCodes.NONE : error.code }), replicaElectionResults };
  }
}

function electLeader(image: ImageView, replicas: Replicas, topicName: string, partition: number, electionType: number): ApiError {
  const topic = image.getTopic(topicName);
  if (topic === undefined) return { code: ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION, message: `No such topic as ${topicName}` };
  const view = image.getPartition(topic.topicId, partition);
  if (view === undefined) return { code: ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION, message: `No such partition as ${topicName}-${partition}` };
  if (replicas.describe(topic, partition).leaderId >= 0)
    return { code: ErrorCodes.ELECTION_NOT_NEEDED, message: "Leader election not needed for topic partition." };
  return electionType === PREFERRED
    ? { code: ErrorCodes.PREFERRED_LEADER_NOT_AVAILABLE, message: "The preferred leader was not available." }
    : { code: ErrorCodes.ELIGIBLE_LEADERS_NOT_AVAILABLE, message: "Eligible topic partition leaders are not available." };
}
