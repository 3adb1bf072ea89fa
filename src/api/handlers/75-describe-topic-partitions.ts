/**
 * DescribeTopicPartitions (key 75), version 0 (KIP-966).
 *
 * It describes topics in order of name. A response has at most `max.request.partition.size.limit` partitions, and a cursor for the rest.
 * `replicas.ts` says which replicas are listed. All running replicas count as in sync, so the list of eligible leader replicas is empty.
 */

import { sortInSteps } from "../../base/work/steps.ts";
import { findTopicNameError, isInternalTopicName } from "../../config/topics/topic-names.ts";
import type { TopicView } from "../../metadata/cluster-metadata.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { indexedList, type Lazy, lazyList } from "../../protocol/lists/lazy-list.ts";
import {
  type DescribeTopicPartitionsRequest,
  type DescribeTopicPartitionsResponse,
  type DescribeTopicPartitionsResponsePartition,
  type DescribeTopicPartitionsResponseTopic,
  describeTopicPartitionsApi,
  newDescribeTopicPartitionsResponse,
  newDescribeTopicPartitionsResponseTopic,
} from "../../protocol/messages/describe-topic-partitions.ts";
import { AclResource } from "../../security/authorizer.ts";
import { listAuthorized } from "../authorized-operations.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { runSplit, visitAll } from "../listings/split-work.ts";
import { isAllowed, mayList, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";
import { Replicas } from "../topics/replicas.ts";

type Services = Pick<ApiServices, "admin" | "authorizer" | "clock" | "config" | "metadata">;

/** The partitions of one topic that fit into the response, from `first` (inclusive) to `end` (exclusive). */
interface PagePart {
  readonly name: string;
  readonly topic: TopicView | undefined;
  readonly first: number;
  readonly end: number;
}

export class DescribeTopicPartitionsHandler extends BaseHandler<
  Services,
  DescribeTopicPartitionsRequest,
  Lazy<DescribeTopicPartitionsResponse>
> {
  readonly api = describeTopicPartitionsApi;
  readonly minVersion = 0;
  readonly maxVersion = 0;

  async handle(request: DescribeTopicPartitionsRequest, context: RequestContext): Promise<Lazy<DescribeTopicPartitionsResponse>> {
    const { clock, metadata, config } = this.services;
    const { image } = metadata;
    const { cursor } = request;
    const isAll = request.topics.length === 0;
    const from = cursor?.topicName ?? "";
    const names = new Set<string>();
    await visitAll<{ readonly name: string }>(
      clock,
      context,
      isAll ? image.topics() : request.topics,
      ({ name }) => name >= from && names.add(name),
    );
    if (cursor !== null && ((!isAll && !names.has(from)) || cursor.partitionIndex < 0)) return refuseAll(request);
    const response = newDescribeTopicPartitionsResponse();
    const right = PERMISSIONS[75].topic;
    const [page, refused]: [PagePart[], string[]] = [[], []];
    let left = Math.max(Math.min(config.getNumber("max.request.partition.size.limit"), request.responsePartitionLimit), 1);
    await visitAll(clock, context, await runSplit(clock, context, sortInSteps([...names])), (name) => {
      if (isAll && response.nextCursor !== null) return;
      const mayDescribe = isAll ? mayList(this.services, context, right, name) : isAllowed(this.services, context, right, name);
      if (!mayDescribe && !isAll) refused.push(name);
      if (!mayDescribe || response.nextCursor !== null) return;
      const first = cursor !== null && name === from ? cursor.partitionIndex : 0;
      if (left === 0) {
        response.nextCursor = { topicName: name, partitionIndex: first };
        return;
      }
      const topic = image.getTopic(name);
      const end = Math.min(topic?.partitionCount ?? 0, first + left);
      page.push({ name, topic, first, end });
      left -= Math.max(0, end - first);
      if (topic !== undefined && end < topic.partitionCount) response.nextCursor = { topicName: name, partitionIndex: end };
    });
    const replicas = new Replicas(image, this.services);
    const topics = lazyList([...page, ...refused], (part): Lazy<DescribeTopicPartitionsResponseTopic> => {
      if (typeof part === "string") return newDescribeTopicPartitionsResponseTopic({ errorCode: right.refusal, name: part });
      const { name, topic, first, end } = part;
      const topicAuthorizedOperations = listAuthorized(this.services, context, AclResource.TOPIC, name);
      if (topic === undefined) return describeUnknown(name, topicAuthorizedOperations);
      return { ...describeTopic(replicas, topic, first, end), topicAuthorizedOperations };
    });
    return { ...response, topics };
  }
}

/** Rejects the request, because the cursor's topic is not in the list or its partition is invalid. */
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
  const partitions = indexedList(end - first, (at): DescribeTopicPartitionsResponsePartition => {
    const partitionIndex = first + at;
    const described = replicas.describe(topic, partitionIndex);
    const errorCode = described.leaderId < 0 ? ErrorCodes.LEADER_NOT_AVAILABLE : ErrorCodes.NONE;
    return { ...described, errorCode, partitionIndex, eligibleLeaderReplicas: [], lastKnownElr: [] };
  });
  return {
    ...newDescribeTopicPartitionsResponseTopic({ name: topic.name, topicId: topic.topicId, isInternal: topic.isInternal }),
    partitions,
  };
}
