/**
 * DescribeTopicPartitions (key 75), version 0 (KIP-966): topics in order of name, at most `max.request.partition.size.limit` partitions a
 * response, the rest by cursor. Replicas are those of `replicas.ts`. All are in sync, so there are no further eligible leaders.
 */

import type { TopicView } from "../../metadata/cluster-metadata.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  type DescribeTopicPartitionsRequest,
  type DescribeTopicPartitionsResponse,
  type DescribeTopicPartitionsResponsePartition,
  type DescribeTopicPartitionsResponseTopic,
  describeTopicPartitionsApi,
  newDescribeTopicPartitionsResponse,
  newDescribeTopicPartitionsResponsePartition,
  newDescribeTopicPartitionsResponseTopic,
} from "../../protocol/messages/describe-topic-partitions.ts";
import { AclResource } from "../../security/authorizer.ts";
import { listAuthorized } from "../authorized-operations.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import { Replicas } from "../topics/replicas.ts";
import { findTopicNameError, isInternalTopicName } from "../topics/topic-names.ts";

export class DescribeTopicPartitionsHandler extends BaseHandler<DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse> {
  readonly api = describeTopicPartitionsApi;
  readonly minVersion = 0;
  readonly maxVersion = 0;

  handle(request: DescribeTopicPartitionsRequest, context: RequestContext): DescribeTopicPartitionsResponse {
    const { metadata, config } = this.services;
    const { image } = metadata;
    const { cursor } = request;
    const isAll = request.topics.length === 0;
    const from = cursor?.topicName ?? "";
    const asked = isAll ? Array.from(image.topics(), (topic) => topic.name) : request.topics.map((topic) => topic.name);
    const names = [...new Set(asked)].filter((name) => name >= from).sort();
    if (cursor !== null && ((!isAll && !names.includes(from)) || cursor.partitionIndex < 0)) return refuseAll(request);
    const response = newDescribeTopicPartitionsResponse();
    const refused: DescribeTopicPartitionsResponseTopic[] = [];
    const mayDescribe = (name: string): boolean => {
      const isRight = isAllowed(this.services, context, PERMISSIONS[75].topic, name, isAll);
      if (!isRight && !isAll) refused.push(newDescribeTopicPartitionsResponseTopic({ errorCode: PERMISSIONS[75].topic.refusal, name }));
      return isRight;
    };
    const operationsOn = (name: string): number => listAuthorized(this.services, context, AclResource.TOPIC, name);
    const replicas = new Replicas(image, this.services.admin);
    const maxLimit = config.getNumber("max.request.partition.size.limit");
    let left = Math.max(Math.min(maxLimit, request.responsePartitionLimit), 1);
    for (const name of names.filter(mayDescribe)) {
      const first = cursor !== null && name === from ? cursor.partitionIndex : 0;
      if (left === 0) {
        response.nextCursor = { topicName: name, partitionIndex: first };
        break;
      }
      const topic = image.getTopic(name);
      if (topic === undefined) {
        if (!isAll) response.topics.push(describeUnknown(name, operationsOn(name)));
        continue;
      }
      const end = Math.min(topic.partitionCount, first + left);
      response.topics.push({ ...describeTopic(replicas, topic, first, end), topicAuthorizedOperations: operationsOn(name) });
      left -= Math.max(0, end - first);
      if (end < topic.partitionCount) {
        response.nextCursor = { topicName: name, partitionIndex: end };
        break;
      }
    }
    response.topics.push(...refused);
    return response;
  }
}

/** The cursor's topic is not in the list, or its partition cannot be. */
function refuseAll(request: DescribeTopicPartitionsRequest): DescribeTopicPartitionsResponse {
  const topics = request.topics.map(({ name }) => newDescribeTopicPartitionsResponseTopic({ name, errorCode: ErrorCodes.INVALID_REQUEST }));
  return newDescribeTopicPartitionsResponse({ topics });
}

function describeUnknown(name: string, topicAuthorizedOperations: number) {
  const errorCode = findTopicNameError(name) === undefined ? ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION : ErrorCodes.INVALID_TOPIC_EXCEPTION;
  const isInternal = isInternalTopicName(name);
  return newDescribeTopicPartitionsResponseTopic({ errorCode, name, isInternal, topicAuthorizedOperations });
}

function describeTopic(replicas: Replicas, topic: TopicView, first: number, end: number) {
  const partitions: DescribeTopicPartitionsResponsePartition[] = [];
  for (let partitionIndex = first; partitionIndex < end; partitionIndex++) {
    const described = replicas.describe(topic, partitionIndex);
    partitions.push(
      newDescribeTopicPartitionsResponsePartition({
        ...described,
        errorCode: described.leaderId < 0 ? ErrorCodes.LEADER_NOT_AVAILABLE : ErrorCodes.NONE,
        partitionIndex,
        eligibleLeaderReplicas: [],
        lastKnownElr: [],
      }),
    );
  }
  return newDescribeTopicPartitionsResponseTopic({
    name: topic.name,
    topicId: topic.topicId,
    isInternal: topic.isInternal,
    partitions,
  });
}
